//! A validated run, as it was released.

pub use crate::resolve::{DEFAULT_WORKLOAD, bug, default_workload, random_seed, workload};
pub use harness_config::terminal::shell::quoted;

use super::cli::RunArgs;
use super::system_file::find;
use crate::{CaseDraft, TestCase};
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::shell;
use nemesis::catalogue::Entry;
use nemesis::plan::PlannedFault;
use targets_core::seed::Seed;
use targets_systems::catalogue::{PlantedBug, Target};
use workloads::catalogue::{Phases, Settings, Workload};
use workloads::choice::{Balancing, NodeChoice, Policy};

/// A run that can be tried.
#[derive(Clone, Debug)]
pub struct Request {
    /// The command line.
    pub args: RunArgs,
    /// The seed, drawn if none was given.
    pub seed: Seed,
    /// The target.
    pub target: &'static Target,
    /// The consistency model that it claims for the workload's interface.
    pub claim: &'static str,
    /// The planted bug.
    pub bug: Option<&'static PlantedBug>,
    /// The target's options that were set, as (name, value).
    pub options: Vec<(&'static str, String)>,
    /// How the nodes are set up, in the target's own form.
    pub config: serde_json::Value,
    /// The workload.
    pub workload: &'static Workload,
    /// The workload's options that were set by name, as (name, value).
    pub workload_options: Vec<(&'static str, String)>,
    /// The faults, groups resolved.
    pub faults: Vec<&'static Entry>,
    /// Which node a client asks, if that depends on nothing but the client; [`Request::choice`]
    /// knows every way.
    pub policy: Policy,
}

impl Request {
    /// Checks what was asked.
    pub fn new(args: RunArgs) -> Result<Self, Failure> {
        CaseDraft { system: find(&args.target)?, spec: args.into_spec() }
            .resolve_unplanned()
            .map(Self::from_case)
    }

    /// The command that repeats the run.
    pub fn repeat_command(&self) -> String {
        shell::command(&self.words())
    }

    /// The command that repeats the run, word by word.
    pub fn words(&self) -> Vec<String> {
        self.to_case().words()
    }

    /// The settings of the workload.
    pub fn settings(&self) -> Settings {
        self.to_case().settings()
    }

    /// The workload's generators.
    pub fn phases(&self) -> Result<Phases, Failure> {
        self.to_case().phases()
    }

    /// Which node each request is sent to.
    pub fn choice(&self) -> Result<NodeChoice, Failure> {
        self.to_case().choice()
    }

    /// `raft-register`.
    pub fn name(&self) -> String {
        self.to_case().name()
    }

    /// Operations a second over all clients; zero is unlimited.
    pub fn rate_per_s(&self) -> u32 {
        self.to_case().rate_per_s()
    }

    /// How soon a healed simulated cluster must answer; nothing if it is configured too slow.
    pub fn answers_within_ms(&self) -> Option<u64> {
        self.to_case().answers_within_ms()
    }

    /// The faults of the run, drawn from the seed among these.
    pub fn plan(&self, offered: &[&'static Entry]) -> Result<Vec<PlannedFault>, Failure> {
        self.to_case().draw_plan(offered)
    }

    /// The values of `--faults` that stand for none of the available faults.
    pub fn missing_claims(&self, is_available: impl Fn(&Entry) -> bool) -> Vec<&str> {
        let case = self.to_case();
        let missing = case.missing_claims(is_available);
        self.args.faults.iter().map(String::as_str).filter(|it| missing.contains(it)).collect()
    }

    #[doc(hidden)]
    pub fn from_case(case: TestCase) -> Self {
        let policy = match case.spec.ask.parse() {
            Ok(Balancing::Policy(policy)) => policy,
            _ => Policy::Random,
        };
        let TestCase { seed, target, claim, bug, options, config, workload, faults, .. } = case;
        let (args, workload_options) = (RunArgs::from_spec(case.spec), case.workload_options);
        Self {
            args,
            seed,
            target,
            claim,
            bug,
            options,
            config,
            workload,
            workload_options,
            faults,
            policy,
        }
    }

    #[doc(hidden)]
    pub fn to_case(&self) -> TestCase {
        let Self { args, seed, target, claim, bug, options, config, workload, faults, .. } =
            self.clone();
        let spec = args.into_spec();
        TestCase {
            // Only backends read the description, and no released function prepares one.
            system: SystemUnderTest::bundled(target),
            environment: spec.on.parse().expect("every variant of `On` has a backend"),
            workload_options: self.workload_options.clone(),
            spec,
            seed,
            target,
            claim,
            bug,
            options,
            config,
            workload,
            faults,
            plan: Vec::new(),
            operations: None,
            origin: None,
        }
    }
}

/// The target of this name.
pub fn target(name: &str) -> Result<&'static Target, Failure> {
    Ok(find(name)?.target)
}
