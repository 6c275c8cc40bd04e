//! Strategies propose the cases of a hunt. To add one, write a module and add it to [`STRATEGIES`].

mod at_event;
mod crash_states;
pub(crate) mod draw;
mod events;
mod extremes;
pub(crate) mod guided;
pub mod swarm;
mod sweeps;
#[cfg(test)]
mod toy;
mod variety;

use super::admission::Admission;
use super::coverage::Coverage;
use super::observation::Observation;
use super::profile::Profile;
use super::symptom::Cause;
use crate::case::{CaseDraft, TestCase};
use crate::config::PartialSpec;
use crate::exit::Failure;
use crate::terminal::suggest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use targets::seed::Seed;

/// By default, a hunt uses the first strategy that supports its system and environment.
const STRATEGIES: &[(&str, Create)] = &[
    ("swarm", swarm::create),
    ("mixed", crash_states::create::<false>),
    ("crash-states", crash_states::create::<true>),
    ("events", events::create),
    ("guided", guided::create),
    #[cfg(test)]
    ("toy", toy::create),
];

/// Gets the merged settings, their case, and the settings that the user has given, which hold for
/// every case. Returns nothing for a system or an environment that the strategy does not support.
type Create = fn(&CaseDraft, &TestCase, &PartialSpec) -> Result<Option<Box<dyn Strategy>>, Failure>;

/// What a run of the calibration means for the hunt.
#[derive(Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub enum Calibration {
    /// It is a case, and may be a finding.
    Counted,
    /// It tries a setting that the system need not support.
    Tentative,
}

/// Runs a case of the calibration. Returns nothing if the hunt was stopped.
pub(crate) type Measure<'a> =
    dyn Fn(&TestCase, Calibration) -> Result<Option<Observation>, Failure> + Sync + 'a;

/// What a strategy has learned. The journal stores it, so that a hunt can be resumed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Knowledge {
    pub profile: Option<Profile>,
    pub coverage: Coverage,
    #[serde(default)]
    pub(crate) crash_states: crash_states::CrashKnowledge,
    #[serde(default)]
    pub(crate) corpus: guided::corpus::Corpus,
    /// The events of the findings that need a case that reproduces better.
    #[serde(skip)]
    pub(crate) pursued_events: BTreeSet<String>,
}

#[doc(hidden)]
pub trait Strategy: Send + Sync {
    /// Finds out what faults the system can get, before the first case.
    fn calibrate(&self, _measure: &Measure<'_>) -> Result<Option<Profile>, Failure> {
        Ok(None)
    }

    /// The next case. `known` are the causes of the findings so far.
    fn propose(
        &self,
        seed: Seed,
        knowledge: &mut Knowledge,
        known: &[Cause],
    ) -> Result<TestCase, Failure>;

    fn observe(&self, _observation: &Observation, _knowledge: &mut Knowledge) {}

    fn keeps_corpus(&self) -> bool {
        false
    }

    /// Disables a part of it, to measure what that contributes. Returns false for an unknown one.
    fn disable(&mut self, _part: &str) -> bool {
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

/// The strategy of this name, or the default one. `NAME,-PART` disables a part of it.
pub fn create(
    name: Option<&str>,
    base: &CaseDraft,
    case: &TestCase,
    given: &PartialSpec,
) -> Result<Box<dyn Strategy>, Failure> {
    if let Some((name, part)) = name.and_then(|it| it.rsplit_once(",-")) {
        let mut strategy = create(Some(name), base, case, given)?;
        let unknown = format!("--strategy {name} has no part {part:?}; see docs/detection.md");
        return strategy.disable(part).then_some(strategy).ok_or(Failure::Usage(unknown));
    }
    let mut wanted = STRATEGIES.iter().filter(|it| name.is_none_or(|name| name == it.0)).peekable();
    let name = name.unwrap_or_default();
    if wanted.peek().is_none() {
        let known = STRATEGIES.iter().map(|it| it.0);
        return Err(Failure::Usage(suggest::unknown("strategy", name, known, "docs/hunting.md")));
    }
    wanted.find_map(|(_, create)| create(base, case, given).transpose()).unwrap_or_else(|| {
        let (system, on) = (base.system.argument, &base.spec.on);
        Err(Failure::Usage(format!("--strategy {name} does not support {system} with --on {on}")))
    })
}
