//! The record of a run: what was asked, and the facts that head its report.

use super::{Trial, tested};
use crate::runner::Recorded;
use harness_case::TestCase;
use harness_case::backends::{Nodes, Site};
use harness_config::terminal::shell;
use harness_store::{FORMAT, RunDir, RunRecord};
use nemesis::scenario::Scenario;
use reports::{RunFacts, Warnings};

impl Trial<'_> {
    pub(super) fn record(&self, warnings: &Warnings) -> RunRecord {
        let case = self.case;
        let arguments = case.words();
        let repeat = repeat_command(&arguments, self.run, case.origin.as_deref());
        let mut facts = facts(self.case, self.run, self.site, self.faults.clone(), repeat);
        facts.statements = warnings.all().to_vec();
        RunRecord {
            format: FORMAT,
            facts,
            claim: case.claim.to_owned(),
            plan: self.case.plan.clone(),
            arguments,
            operations: self.case.operations.clone(),
            origin: case.origin.clone(),
            system: case.target.system.is_a_program().then(|| case.config.clone()),
            final_reads: false,
            has_masked_values: false,
            keeps_stored_verdict: false,
            verdict: None,
            exit_code: None,
        }
    }
}

pub(super) fn note_what_was_recorded(record: &mut RunRecord, recorded: &Recorded) {
    record.final_reads = recorded.final_reads;
    record.facts.interrupted = recorded.interrupted;
    record.facts.history_damage =
        recorded.file.as_ref().err().map(|error| format!("history.jsonl is incomplete: {error}"));
}

/// The command that repeats a run. What was taken out of a case stands in its record only.
pub(super) fn repeat_command(arguments: &[String], run: &RunDir, origin: Option<&str>) -> String {
    match origin {
        Some(_) => format!("tribunal replay {}", shell::path(run.path())),
        None => shell::command(arguments),
    }
}

fn facts(
    case: &TestCase,
    run: &RunDir,
    site: &Site,
    mut faults: Vec<String>,
    repeat_command: String,
) -> RunFacts {
    let args = &case.spec;
    for name in case.scenarios().iter().flat_map(Scenario::fault_names) {
        if !faults.iter().any(|known| known == name) {
            faults.push(name.to_owned());
        }
    }
    let own = [
        ("rate", format!("{} operations/s", case.rate_per_s())),
        ("node choice", args.ask.clone()),
        ("operation time-out", format!("{} ms", args.op_timeout.as_millis())),
    ];
    let options = case.options.iter().cloned().chain(own.into_iter().filter(|_| !case.is_exec()));
    let options = options
        .chain(tested::record_nodes(case, site, run).map(|it| (harness_store::origin::BUILD, it)));
    let options =
        options.map(|(name, value)| (name.to_owned(), value)).chain(harness_store::origin::known());
    RunFacts {
        run: run.name(),
        target: case.target.name.to_owned(),
        bug: case.bug.map(|bug| bug.name.to_owned()),
        workload: case.workload.name.to_owned(),
        faults,
        environment: site.name.clone(),
        statements: Vec::new(),
        enforced_checks: Some(case.checks().enforced()),
        own_checkers: case.own_checkers(),
        simulated: matches!(site.nodes, Nodes::Simulated),
        seed: case.seed.0,
        nodes: args.nodes,
        clients: if case.is_exec() { 0 } else { args.clients },
        main_phase_ms: args.time.as_millis() as u64,
        started_at: jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        version: harness_store::build_id::VERSION.to_owned(),
        interrupted: false,
        history_damage: None,
        repeat_command,
        check_command: format!("tribunal check {}", shell::path(run.path())),
        options: options.collect(),
    }
}
