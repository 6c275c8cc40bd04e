//! Strategies propose the cases of a hunt. All but `swarm` and the exploration of a test are
//! selections of the rows of one grammar.

pub(crate) mod corpus;
pub mod explore;
mod grammar;
pub mod swarm;

use crate::analysis::observation::Observation;
use crate::analysis::symptom::Cause;
use crate::execution::scheduler::Scheduler;
use crate::space::admission::Admission;
use crate::space::coverage::Coverage;
use crate::space::profile::Profile;
use crate::strategies::corpus::Corpus;
use grammar::{CrashKnowledge, Grammar};
pub(crate) use grammar::{DISCOVERY, KnownDifference, Progress, WorkList};
use harness_case::{CaseDraft, TestCase};
use harness_config::PartialSpec;
use harness_config::exit::Failure;
use harness_config::terminal::suggest;
use serde::{Deserialize, Serialize};
use targets_core::seed::Seed;

const STRATEGIES: [&str; 5] = ["swarm", "mixed", "crash-states", "events", "guided"];

pub struct Proposal {
    pub case: TestCase,
    /// The row of the grammar that it was drawn from.
    pub row: Option<&'static str>,
}

/// What a run of the calibration means for the hunt.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Calibration {
    /// It is a case, and may be a finding.
    Counted,
    /// It tries a setting that the system need not support.
    Tentative,
    /// It tries a fault that the programs need not support.
    Uncounted,
}

/// Runs a case of the calibration. Returns nothing if the hunt was stopped.
pub(crate) type Measure<'a> =
    dyn Fn(&TestCase, Calibration) -> Result<Option<Observation>, Failure> + Sync + 'a;

/// Counts a tentative run as a case, once its setting has turned out to be supported.
pub(crate) type CountRun<'a> = dyn Fn(Observation) + Sync + 'a;

/// What a strategy has learned. The journal stores it, so that a hunt can be resumed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Knowledge {
    pub profile: Option<Profile>,
    pub coverage: Coverage,
    #[serde(default)]
    pub(crate) crash_states: CrashKnowledge,
    #[serde(default)]
    pub(crate) corpus: Corpus,
    #[serde(default)]
    pub(crate) rows: Scheduler,
    #[serde(default)]
    pub(crate) work_list: WorkList,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) exploration: Option<explore::Exploration>,
    /// Whether the hunt has `--corpus`.
    #[serde(skip)]
    pub(crate) uses_corpus: bool,
    /// What the findings so far need of the operations of `[workload]`.
    #[serde(skip)]
    pub(crate) differences: Vec<KnownDifference>,
    /// The disk space that one case may use, if that is known.
    #[serde(skip)]
    pub(crate) free_bytes: Option<u64>,
}

pub trait Strategy: Send + Sync {
    /// Finds out what faults the system can get, before the first case. `on_estimate` gets a
    /// profile that suffices for the opening, before the slow measurements begin.
    fn calibrate(
        &self,
        _measure: &Measure<'_>,
        _count_run: &CountRun<'_>,
        _on_estimate: &dyn Fn(&Profile),
    ) -> Result<Option<Profile>, Failure> {
        Ok(None)
    }

    /// How many cases it has next, once all earlier ones have ended. Nothing if they never run out.
    fn plan_round(&self, _knowledge: &mut Knowledge) -> Option<u64> {
        None
    }

    /// The next case. `known` are the causes of the findings so far.
    fn propose(
        &self,
        seed: Seed,
        knowledge: &mut Knowledge,
        known: &[Cause],
    ) -> Result<Proposal, Failure>;

    fn observe(&self, _observation: &Observation, _knowledge: &mut Knowledge) {}

    fn keeps_corpus(&self) -> bool {
        false
    }

    /// Disables a part of it, to measure what that contributes. Returns false for an unknown one.
    fn disable(&mut self, _part: &str) -> bool {
        false
    }

    /// Enables a part of it that is off by default. Returns false for an unknown one.
    fn enable(&mut self, _part: &str) -> bool {
        false
    }

    /// What also holds when its findings are minimized.
    fn admission(&self) -> Admission {
        Admission::default()
    }

    /// The settings that it overrides even if the user gives them.
    fn overridden_settings(&self) -> &'static [&'static str] {
        &[]
    }
}

/// The strategy of this name, or the default one. `NAME,-PART` disables a part of it, and
/// `NAME,PART` enables one.
pub fn create(
    name: Option<&str>,
    base: &CaseDraft,
    case: &TestCase,
    given: &PartialSpec,
) -> Result<Box<dyn Strategy>, Failure> {
    if let Some((name, part)) = name.and_then(|it| it.rsplit_once(',')) {
        let mut strategy = create(Some(name), base, case, given)?;
        let (part, is_known) = match part.strip_prefix('-') {
            Some(part) => (part, strategy.disable(part)),
            None => (part, strategy.enable(part)),
        };
        let unknown = format!("--strategy {name} has no part {part:?}; see docs/design/search.md");
        return is_known.then_some(strategy).ok_or(Failure::Usage(unknown));
    }
    let is_in_memory = case.runs_in_memory();
    let name = name.unwrap_or(if is_in_memory { "swarm" } else { "mixed" });
    match (STRATEGIES.into_iter().find(|it| *it == name), is_in_memory) {
        (None, _) => Err(Failure::Usage(suggest::unknown(
            "strategy",
            name,
            STRATEGIES,
            "docs/design/search.md",
        ))),
        (Some("swarm"), true) => swarm::create(base, given),
        (Some("swarm"), false) | (Some("mixed" | "crash-states"), true) => {
            let (system, on) = (base.system.argument, &base.spec.on);
            Err(Failure::Usage(format!(
                "--strategy {name} does not support {system} with --on {on}"
            )))
        }
        (Some(name), _) => Ok(Box::new(Grammar::new(name, base, case, given)?)),
    }
}
