//! What there is as JSON with typed fields, for `--json` of `list`, `show` and `run`.

use crate::backends;
use crate::store::{RunDir, RunRecord};
use crate::verdict::judge::{CHECKERS, HistoryVerdict};
use nemesis::catalogue::{self as faults, Entry};
use serde_json::{Value, json};
use targets::catalogue::{Target, all};
use workloads::catalogue::{WORKLOADS, Workload, that_fit};

/// The thing of this name among faults, targets, workloads and checkers.
pub(crate) fn named(name: &str) -> Option<Value> {
    let target = all().find(|target| target.name == name).map(target);
    let workload = || WORKLOADS.iter().find(|workload| workload.name == name).map(workload);
    let checker = || {
        let checker = CHECKERS.iter().find(|checker| checker.name == name)?;
        Some(json!({ "kind": "checker", "name": checker.name, "decides_whether": checker.about }))
    };
    target.or_else(workload).or_else(|| fault(name)).or_else(checker)
}

pub(crate) fn target(target: &Target) -> Value {
    let claims = target.claims.iter();
    let claims =
        claims.map(|(interface, model)| json!({ "interface": interface.name(), "model": model }));
    let bugs = target.bugs.iter().map(|bug| {
        json!({
            "name": bug.name, "about": bug.about, "exposed_by": bug.exposed_by, "seen_in": bug.seen_in,
        })
    });
    let options = target.options.iter().map(|o| option([o.name, o.takes, o.default, o.about]));
    json!({
        "kind": "target",
        "name": target.name,
        "about": target.about,
        "claims": claims.collect::<Vec<_>>(),
        "breaks_its_claim_with": target.breaks_claim,
        "workloads": that_fit(target).iter().map(|workload| workload.name).collect::<Vec<_>>(),
        "options": options.collect::<Vec<_>>(),
        "bugs": bugs.collect::<Vec<_>>(),
    })
}

pub(crate) fn workload(workload: &Workload) -> Value {
    let options = workload.options.iter().map(|o| option([o.name, o.takes, o.default, o.about]));
    json!({
        "kind": "workload",
        "name": workload.name,
        "about": workload.about,
        "interface": workload.interface.name(),
        "functions": workload.functions,
        "checkers": workload.checkers,
        "options": options.collect::<Vec<_>>(),
    })
}

fn option([name, takes, default, about]: [&str; 4]) -> Value {
    json!({ "name": name, "takes": takes, "default": default, "about": about })
}

/// A fault, or a group with its members.
pub(crate) fn fault(name: &str) -> Option<Value> {
    if let Some(entry) = faults::fault(name) {
        return Some(one_fault(entry));
    }
    let group = faults::GROUPS.iter().find(|group| group.name == name)?;
    let members: Vec<&str> = faults::members(name).into_iter().map(|fault| fault.name).collect();
    Some(json!({ "kind": "group", "name": group.name, "about": group.about, "faults": members }))
}

fn one_fault(entry: &Entry) -> Value {
    json!({
        "kind": "fault",
        "name": entry.name,
        "class": entry.class.name(),
        "about": entry.about,
        "needs": entry.needs.iter().map(|need| need.name()).collect::<Vec<_>>(),
        "places": backends::supporting(entry),
        "min_nodes": entry.min_nodes,
        "observed_by": entry.class.observed(),
        "undone_by": entry.class.undo(),
    })
}

/// A stored run, as far as its record knows it.
pub(crate) fn run(run: &RunDir, record: &RunRecord) -> Value {
    let facts = &record.facts;
    let report = run.file("report.html");
    json!({
        "kind": "run",
        "name": run.name(),
        "folder": run.path(),
        "report": report.is_file().then_some(report),
        "target": facts.target,
        "bug": facts.bug,
        "workload": facts.workload,
        "faults": facts.faults,
        "seed": facts.seed,
        "nodes": facts.nodes,
        "clients": facts.clients,
        "started_at": facts.started_at,
        "simulated": facts.simulated,
        "claim": record.claim,
        "verdict": record.verdict,
        "exit_code": record.exit_code,
        "repeat_command": facts.repeat_command,
    })
}

/// A stored run with what its checkers say.
pub(crate) fn judged(run: &RunDir, record: &RunRecord, judged: &HistoryVerdict) -> Value {
    let mut document = self::run(run, record);
    document["verdict"] = json!(judged.verdict.word());
    document["reasons"] = json!(checkers::verdict::unknown_reasons(&judged.judgements));
    document["judgements"] = json!(judged.judgements);
    document
}
