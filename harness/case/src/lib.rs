//! A case: everything that determines a run. Two simulated runs of one case are identical.
//!
//! ```text
//!   flags, suite --> PartialSpec --+
//!                                  +--merge--> CaseDraft --resolve--> TestCase --> run
//!   system file ---> PartialSpec --+               ^                      |
//!                                                  '-- CaseSpec as JSON --'  run.json, child process
//! ```

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod backends;
pub mod control;
mod disks;
mod draft;
pub mod gate;
pub mod leader_faults;
mod merge;
mod nodes;
mod opening;
pub(crate) mod resolve;
mod scenarios;
mod service;
mod stored;
pub mod suite;
mod user_calls;
pub mod yaml;

pub use draft::CaseDraft;
pub use harness_store::scripted::{RunPart, ScriptedOp};
pub use merge::{settings_of, take_defaults_of_program};
pub use resolve::{bug, last_value, random_seed, stands_for, workload};
pub use user_calls::TRANSITIONS;

use crate::backends::{Launch, Preparation, Selection, Site, registry};
use harness_config::CaseSpec;
use harness_config::exit::{Ending, Failure, conclude};
use harness_config::system_file::SystemUnderTest;
use harness_store::RunDir;
use nemesis::catalogue::Entry;
use nemesis::plan::PlannedFault;
use nemesis::sweep;
use std::process::ExitCode;
use std::time::Duration;
use targets_bundled::catalogue::{PlantedBug, Target};
use targets_core::seed::Seed;
use workloads::catalogue::Workload;

/// What a cluster is given to recover between two rounds of a repeated schedule.
const ROUND_REST_MS: u64 = 1_000;

/// How far the keys of two rounds are apart: more than a workload ever uses.
const ROUND_KEYS: i64 = 1_000_000;

/// A case whose settings are valid, with what their names refer to.
#[derive(Clone, Debug)]
pub struct TestCase {
    pub spec: CaseSpec,
    pub system: SystemUnderTest,
    pub environment: Selection,
    pub seed: Seed,
    pub target: &'static Target,
    /// The consistency model that the history is checked against.
    pub claim: &'static str,
    pub bug: Option<&'static PlantedBug>,
    /// The target's options that were set, as (name, value).
    pub options: Vec<(&'static str, String)>,
    /// The configuration of the nodes, in the target's own form.
    pub config: serde_json::Value,
    pub workload: &'static Workload,
    pub workload_options: Vec<(&'static str, String)>,
    /// The faults that a plan is drawn from.
    pub faults: Vec<&'static Entry>,
    pub plan: Vec<PlannedFault>,
    /// What clients do, if the workload does not generate it.
    pub operations: Option<Vec<ScriptedOp>>,
    /// Where the plan and the operations come from, if the settings do not determine them.
    pub origin: Option<String>,
}

impl TestCase {
    /// The same case with the plan that its seed gives.
    pub fn planned(self) -> Result<Self, Failure> {
        Ok(Self { plan: self.draw_plan(&self.faults)?, ..self })
    }

    /// Its settings, to be changed and resolved again.
    pub fn draft(&self) -> CaseDraft {
        CaseDraft { system: self.system, spec: self.spec.clone() }
    }

    pub fn is_simulated(&self) -> bool {
        self.environment.is_simulated()
    }

    /// Whether it needs no process and no file: the simulation of a bundled system.
    pub fn runs_in_memory(&self) -> bool {
        self.is_simulated() && !self.target.system.is_a_program()
    }

    /// Whether its clients can pad values. Only a run shows which sizes the system accepts.
    pub fn supports_value_size(&self) -> bool {
        self.system.configuration.is_some_and(|it| it.with_value_size(Some((1, 1))).is_ok())
    }

    /// The same run in another environment, whose flags alone are kept.
    pub fn move_to(&mut self, environment: Selection) -> Result<(), Failure> {
        let spec = &mut self.spec;
        let nodes = spec.nodes;
        spec.on = environment.to_string();
        let default = CaseSpec::default();
        if !environment.is_simulated() {
            if !spec.branch.is_empty() {
                let text = "a run with --branch needs --on sim; for its faults: tribunal scenario";
                return Err(Failure::Usage(text.to_owned()));
            }
            (spec.link_delay, spec.sync_delay) = (default.link_delay, default.sync_delay);
        }
        if !environment.backend.flags().contains(&"fabric") {
            spec.fabric = default.fabric;
        }
        if !environment.backend.flags().contains(&"compose") {
            (spec.compose, spec.running_project) = (None, false);
            spec.services.clear();
        }
        environment.configure(self.system, spec)?;
        if spec.nodes != nodes {
            let there = spec.nodes;
            let text = format!("--on {environment} has {there} nodes, but the run has {nodes}");
            return Err(Failure::Usage(text));
        }
        self.environment = environment;
        Ok(())
    }

    /// The run's directory: a new one, unless this process was started for one that exists.
    pub fn run_dir(&self) -> Result<RunDir, Failure> {
        match self.environment.backend.inherited_run() {
            Some(run) => Ok(run),
            None => RunDir::create(&self.spec.store, &self.name()),
        }
    }

    /// Prepares the environment and calls `body` there. If the backend makes another process the
    /// controller, `body` runs in that one. No thread may have been started yet.
    pub fn launch(
        &self,
        run: &RunDir,
        body: impl FnOnce(&Site) -> Result<Ending, Failure>,
    ) -> ExitCode {
        self.install_node_names();
        let _active = registry::mark_active(run);
        let launch = Launch {
            argument: self.environment.argument(),
            system: self.system,
            spec: &self.spec,
            run,
            // It names the process that the user started, so it is taken before any fork.
            tag: &sweep::tag(&run.name()),
            needs_disks: self.needs(nemesis::fault::Need::Disk),
            needs_clocks: self.needs(nemesis::fault::Need::Clock),
        };
        // A replay does not come from a draft, which has passed the gate already.
        let admitted = self.admit().and_then(|()| self.check_command_grants());
        let (ending, finish) =
            match admitted.and_then(|()| self.environment.backend.prepare(&launch)) {
                Ok(Preparation::Delegated(code)) => return code,
                Ok(Preparation::Here { site, finish }) => {
                    // Guard rails apply to steps as they do to random faults.
                    let allowed = self.check_steps(|fault| site.why_not(fault.entry()?));
                    (allowed.map_err(Failure::SetUp).and_then(|()| body(&site)), finish)
                }
                Err(failure) => (Err(failure), None),
            };
        // This precedes `finish`, which may end the process.
        if ending.is_err() && !registry::is_unhealed(run) {
            run.remove_if_unused();
        }
        if let Some(finish) = finish {
            finish();
        }
        if registry::is_unhealed(run) {
            harness_config::exit::note_remaining_faults(&self.spec.store);
        } else if ending.is_err() {
            run.remove_if_unused();
        }
        conclude(ending)
    }

    /// The same schedule so many times in one run, one after the other: on real processes, where
    /// chance has a say, once may not be enough. Every round has keys of its own, so that what one
    /// round wrote means nothing to another.
    pub fn repeated(&self, rounds: u32) -> Self {
        let mut case = self.clone();
        let last_stop_ms = self.plan.iter().map(|planned| planned.stop_ms).max().unwrap_or(0);
        let main_ms = self.spec.time.as_millis() as u64;
        let round_ms = main_ms.max(last_stop_ms) + ROUND_REST_MS;
        for round in 1..u64::from(rounds) {
            let later_ms = round * round_ms;
            let shifted = self.plan.iter().map(|planned| PlannedFault {
                start_ms: planned.start_ms + later_ms,
                stop_ms: planned.stop_ms + later_ms,
                ..planned.clone()
            });
            case.plan.extend(shifted);
            let Some(script) = &mut case.operations else { continue };
            let interface = self.workload.interface;
            script.extend(self.operations.iter().flatten().cloned().map(|mut op| {
                if op.part == RunPart::Main {
                    op.at_ns += later_ms * 1_000_000;
                }
                let mut moved = |key, _: &mut _| key + round as i64 * ROUND_KEYS;
                interface.rename_keys(&mut op.key, &mut op.value, &mut moved);
                op
            }));
        }
        for (planned, id) in case.plan.iter_mut().zip(1..) {
            planned.id = id;
        }
        case.spec.time = Duration::from_millis(round_ms * u64::from(rounds.max(1)));
        if let Some(script) = &mut case.operations {
            script.sort_by_key(|op| (op.part, op.at_ns));
        }
        case
    }

    /// Whether the final state is read even after a wrong result. A hunt has to tell a stale read
    /// or a duplicate from a loss.
    pub fn audits_after_violation(&self) -> bool {
        (self.spec.stop_on.is_some() || self.spec.restart_crashed)
            && !self.runs_in_memory()
            && self.checks().enforces(checkers::audit::CHECKER)
    }

    /// When a scripted run's main phase is over: its operations may end before its faults do.
    /// Nothing for a run whose generator decides.
    pub fn script_ends_ms(&self) -> Option<u64> {
        self.operations.as_ref()?;
        let last_ms = self.plan.iter().map(|planned| planned.stop_ms).max().unwrap_or(0);
        let last_ms = if self.scenarios().is_empty() { last_ms } else { u64::MAX };
        Some(last_ms.min(self.spec.time.as_millis() as u64))
    }
}

#[cfg(test)]
mod checks_tests;

#[cfg(test)]
harness_config::define_version!("test");
