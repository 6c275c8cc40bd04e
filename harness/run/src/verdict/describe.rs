//! What there is as JSON with typed fields, for `--json` of `list`, `show` and `run`.

use crate::verdict::judge::{CHECKERS, HistoryVerdict};
use harness_case::backends;
use harness_store::{RunDir, RunRecord};
use nemesis::catalogue::GROUPS;
use nemesis::registry::{self, FaultType, display_name, stored_name};
use serde_json::{Value, json};
use targets_bundled::catalogue::{Target, all};
use workloads::catalogue::{Workload, that_fit};

/// The thing of this name among faults, targets, workloads and checkers.
pub fn named(name: &str) -> Option<Value> {
    let target = all().find(|target| target.name == name).map(target);
    let workload =
        || workloads::catalogue::all().find(|workload| workload.name == name).map(workload);
    let checker = || {
        let checker = CHECKERS.iter().find(|checker| checker.name == name)?;
        Some(json!({ "kind": "checker", "name": checker.name, "decides_whether": checker.about }))
    };
    target.or_else(workload).or_else(|| fault(name)).or_else(checker)
}

pub fn target(target: &Target) -> Value {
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

pub fn workload(workload: &Workload) -> Value {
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
pub fn fault(name: &str) -> Option<Value> {
    let name = stored_name(name);
    let mut document = registry::find(name).map(one_fault).or_else(|| {
        let group = GROUPS.iter().find(|group| group.name == name)?;
        let members: Vec<&str> = registry::members(name).map(|fault| fault.name).collect();
        Some(json!({ "kind": "group", "name": name, "about": group.about, "faults": members }))
    })?;
    document["display_name"] = display_name(name).into();
    Some(document)
}

fn one_fault(fault: &FaultType) -> Value {
    json!({
        "kind": "fault",
        "name": fault.name,
        "class": fault.class,
        "about": fault.about,
        "needs": fault.needs.iter().map(|need| need.name()).collect::<Vec<_>>(),
        "places": backends::supporting(fault, &[false, true]),
        "places_for_bundled_systems": backends::supporting(fault, &[false]),
        "places_for_own_systems": backends::supporting(fault, &[true]),
        "includes": fault.includes,
        "may_need_repair": fault.may_need_repair,
        "min_nodes": fault.min_nodes,
        "observed_by": fault.observed_by,
        "undone_by": fault.undone_by,
    })
}

/// A stored run, as far as its record knows it.
pub fn run(run: &RunDir, record: &RunRecord) -> Value {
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
pub fn judged(run: &RunDir, record: &RunRecord, judged: &HistoryVerdict) -> Value {
    let mut document = self::run(run, record);
    document["verdict"] = json!(judged.verdict.word());
    let reasons = checkers_core::verdict::unknown_reasons(&judged.judgements);
    document["reasons"] = json!(checkers_core::verdict::reported(&reasons));
    document["judgements"] = json!(judged.judgements);
    document
}
