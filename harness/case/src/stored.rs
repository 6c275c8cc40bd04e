//! The case of a stored run, and the command that repeats it.

use super::{CaseDraft, TestCase};
use crate::control::UP_COMMAND;
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::screen::harmless_sentence;
use harness_config::{CaseSpec, PartialSpec};
use harness_store::RunRecord;
use serde::Deserialize;
use targets_core::environment::Capabilities;
use targets_system_file::SystemConfig;
use workloads::added;

impl TestCase {
    /// The checkers of its workload, if a program has brought its own.
    pub fn own_checkers(&self) -> Option<Vec<String>> {
        (!self.is_exec() && !added::has_bundled_checkers(self.workload))
            .then(|| self.workload.checkers.iter().map(ToString::to_string).collect())
    }

    /// Says which checkers of a stored run this program lacks, if any.
    pub fn missing_checkers(record: &RunRecord) -> Option<String> {
        let names = record.facts.own_checkers.as_ref()?;
        let test = &record.facts.workload;
        let is_present = |name| added::find(test).is_some_and(|it| it.checkers.contains(&name));
        let sentence =
            format!("this program lacks the checkers of the test {test} ({})", names.join(", "));
        (!names.iter().map(String::as_str).all(is_present)).then(|| harmless_sentence(&sentence))
    }

    /// The case of a stored run. It needs neither the system's file nor the environment.
    pub fn of_stored(record: &RunRecord, spec: Option<CaseSpec>) -> Result<Self, Failure> {
        let spec =
            spec.ok_or_else(|| Failure::Usage("run.json does not describe a case".into()))?;
        if let Some(missing) = Self::missing_checkers(record) {
            return Err(Failure::Usage(format!(
                "{missing}: use the program that recorded the run"
            )));
        }
        let system = match &record.system {
            None => SystemUnderTest::find(&spec.target)?,
            Some(stored) => {
                let configuration = SystemConfig::deserialize(stored).map_err(|error| {
                    Failure::Usage(format!("run.json: invalid system description: {error}"))
                })?;
                SystemUnderTest::described(&spec.target, configuration)?
            }
        };
        let draft = CaseDraft { system, spec };
        // A run that was replayed in another environment may name faults that this one lacks.
        let case = Self::validate(draft.clone(), &draft.environment()?.capabilities())
            .or_else(|_| Self::validate(draft, &Capabilities::ALL))?;
        Ok(Self { plan: record.plan.clone(), operations: record.operations.clone(), ..case })
    }

    /// The settings that determine the history, with no value left to a default that may change.
    pub fn stored_spec(&self) -> CaseSpec {
        let (workload, rate) = (self.workload.name.to_owned(), Some(self.rate_per_s()));
        let command = self
            .spec
            .command
            .iter()
            .map(|it| targets_core::secrets::with_placeholders(it))
            .collect();
        CaseSpec { workload, rate, command, seed: Some(self.seed.0), ..self.spec.portable() }
    }

    /// The command that repeats the run, word by word.
    pub fn words(&self) -> Vec<String> {
        self.words_of(&CaseSpec { store: self.spec.store.clone(), ..self.stored_spec() })
    }

    /// The same without the defaults that the system's file, as it is now, leaves in force.
    pub fn short_words(&self) -> Vec<String> {
        let spec = CaseSpec { store: self.spec.store.clone(), ..self.stored_spec() };
        let implied = CaseDraft::merge(self.system, PartialSpec::default());
        let Some(implied) = implied.ok().filter(|_| !self.is_exec()) else { return self.words() };
        let flags = spec.flags().into_iter().zip(implied.spec.flags());
        let overridden = flags.filter(|(own, implied)| own != implied && own.0 != "store");
        let overridden = Vec::from_iter(overridden.map(|(own, _)| own.0.replace('-', "_")));
        let always = Vec::from_iter(overridden.iter().map(String::as_str).chain(["faults"]));
        [vec!["tribunal".into(), "run".into(), spec.target.clone()], spec.words(&always)].concat()
    }

    /// The same for any machine: it names no store.
    pub fn portable_words(&self) -> Vec<String> {
        let mut spec = self.stored_spec();
        if let (Some(file), Ok(here)) = (&mut spec.compose, std::env::current_dir())
            && let Ok(relative) = file.strip_prefix(here)
        {
            *file = relative.to_owned();
        }
        self.words_of(&spec)
    }

    fn words_of(&self, spec: &CaseSpec) -> Vec<String> {
        if self.is_exec() {
            let CaseSpec { workload, rate, op_timeout, .. } = CaseSpec::default();
            let op_timeout = spec.attempt.map_or(op_timeout, |_| spec.op_timeout);
            let flags = CaseSpec { workload, rate, op_timeout, ..spec.clone() }
                .words(&["on", "faults", "time", "nodes", "settle"]);
            if spec.command == UP_COMMAND {
                return [spec.command.clone(), vec![spec.target.clone()], flags].concat();
            }
            let start = vec!["tribunal".into(), "exec".into(), spec.target.clone()];
            return [start, flags, spec.command_words()].concat();
        }
        // Without these flags, the system's file could override a default that the run had.
        let mut always =
            vec!["on", "faults", "time", "nodes", "clients", "ask", "op_timeout", "settle"];
        always.extend(self.workload.has("ops-per-key").then_some("ops_per_key"));
        always.extend(self.workload.has("mix").then_some("mix"));
        always.extend(["link_delay", "sync_delay"].iter().filter(|_| self.is_simulated()));
        [vec!["tribunal".into(), "run".into(), spec.target.clone()], spec.words(&always)].concat()
    }
}
