//! Which cases can have a disk model, stated survivors, and a check of their crash states.

use super::TestCase;
use harness_config::exit::Failure;
use nemesis::scenario::Scenario;
use targets_bundled::catalogue::Interface;
use targets_clients::user_workload::UserWorkload;
use targets_core::environment::Capabilities;

impl TestCase {
    /// Why its crash states cannot be checked from one recording.
    pub fn why_not_rewound(&self) -> Option<&'static str> {
        // Reads of the others consume data or depend on sessions, so they cannot be repeated.
        let is_readable = matches!(
            self.workload.interface,
            Interface::Kv
                | Interface::Txn
                | Interface::Set
                | Interface::Counter
                | Interface::Bank
                | Interface::Log
        ) || self.modelled_workload().is_some_and(UserWorkload::has_final);
        let why_not_rewindable = self.workload.why_not_rewindable;
        let reasons = [
            (!self.target.system.is_a_program(), "it needs a system file"),
            (!self.roster().spared.is_empty(), "it kills every node, and some are spared"),
            (!self.spare_members().is_empty(), "it starts every node, and some are not members"),
            (self.spec.compose.is_some(), "Compose projects are not supported"),
            (why_not_rewindable.is_some(), why_not_rewindable.unwrap_or_default()),
            (
                !is_readable,
                "it needs a kv, txn, set, counter, bank or log workload, or a model with a final operation",
            ),
        ];
        reasons.into_iter().find_map(|(applies, why)| applies.then_some(why))
    }

    pub(super) fn check_disk_settings(&self, supported: &Capabilities) -> Result<(), Failure> {
        let spec = &self.spec;
        if (spec.disk_model, spec.crash_states, &spec.scenario) == (None, None, &None) {
            return Ok(());
        }
        let (scenarios, model) = (self.scenarios(), spec.disk_model.unwrap_or_default());
        let no_files = self.runs_in_memory().then_some("a simulated bundled system has no files");
        for (step, survivors) in scenarios.iter().flat_map(Scenario::survivors) {
            no_files.map_or(Ok(()), |why| Err(Failure::Usage(self.refuse_step(step, why))))?;
            if survivors.required_model() > model {
                let needed = survivors.required_model();
                return Err(Failure::Usage(format!(
                    "`{step}` tears a block, which needs --disk-model {needed}"
                )));
            }
        }
        let has_faults =
            spec.faults != ["none"] || scenarios.iter().any(|it| !it.fault_names().is_empty());
        let why_not = self
            .why_not_rewound()
            .or(supported.disk.as_ref().err().map(String::as_str))
            .or(has_faults.then_some("it needs a run without faults"));
        match (spec.crash_states.and(why_not), spec.disk_model.and(no_files)) {
            (Some(why), _) => Err(Failure::Usage(format!(
                "--crash-states is not supported here: {why}\n`tribunal hunt` tries the crash states of any system with files"
            ))),
            (_, Some(why)) => {
                Err(Failure::Usage(format!("--disk-model has no effect with --on sim: {why}")))
            }
            _ => Ok(()),
        }
    }
}
