//! What a corpus directory remembers of a finding. Pure.

use super::known::Listed;
use checkers_core::sorting::SharedSort;
use harness_config::terminal::screen::harmless;
use serde::{Deserialize, Serialize};

/// The findings that were seen longest ago are forgotten first.
const RECORDS_MAX: usize = 200;

/// A hunt, by its start and the commit that it tested.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Sighting {
    pub(crate) unix_ms: u64,
    pub(crate) commit: Option<String>,
}

impl std::fmt::Display for Sighting {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let time =
            jiff::Timestamp::from_millisecond(self.unix_ms.cast_signed()).unwrap_or_default();
        write!(out, "{}", time.strftime("%Y-%m-%d %H:%M UTC"))?;
        self.commit.iter().try_for_each(|it| write!(out, ", commit {:.12}", harmless(it)))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum State {
    New,
    Ongoing,
    Fixed,
    Returned,
}

impl State {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Ongoing => "ongoing",
            Self::Fixed => "fixed",
            Self::Returned => "returned",
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FindingRecord {
    pub(crate) id: String,
    pub(crate) first: Sighting,
    pub(crate) last: Sighting,
    /// The hunt in which its scenario passed often enough, unless it has returned since.
    pub(crate) fixed: Option<Sighting>,
    pub(crate) scenario: Listed,
}

/// Keeps the latest record of each finding, with the first sighting of all of them.
pub(crate) fn join_records(mut all: Vec<FindingRecord>) -> Vec<FindingRecord> {
    all.shared_sort_by_key(|it| std::cmp::Reverse(it.fixed.as_ref().unwrap_or(&it.last).unix_ms));
    let mut joined: Vec<FindingRecord> = Vec::new();
    for record in all {
        if let Some(latest) = joined.iter_mut().find(|it| it.id == record.id) {
            latest.first = record.first.min(latest.first.clone());
            latest.scenario.is_rate_void |= record.scenario.is_rate_void;
            latest.scenario.passes = latest.scenario.passes.max(record.scenario.passes);
        } else if joined.len() < RECORDS_MAX {
            joined.push(record);
        }
    }
    joined
}
