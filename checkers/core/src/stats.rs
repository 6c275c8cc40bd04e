//! Counts of outcomes: per function, and per function in each phase of the run.
//!
//! An operation belongs to the phase in which it was invoked. Without any phase in the history (it
//! was imported, say), everything belongs to the main phase.

use crate::history::notes::Phase;
use crate::history::{EventType, History, Symbol};
use crate::sorting::SharedSort;
use serde::{Deserialize, Serialize};

/// How the operations of one function ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// The function: `read`, `write`, `cas`, ...
    pub f: String,
    /// Acknowledged: certainly happened.
    pub ok: u64,
    /// Certainly did not happen.
    pub fail: u64,
    /// Nobody knows. Operations without completion are counted here.
    pub info: u64,
}

impl Counts {
    /// However they ended.
    pub fn all(&self) -> u64 {
        self.ok + self.fail + self.info
    }
}

/// The counts of one phase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhaseCounts {
    /// The phase.
    pub phase: Phase,
    /// In order of the function's first invocation in this phase.
    pub functions: Vec<Counts>,
}

/// The counts of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stats {
    /// In order of the function's first invocation.
    pub functions: Vec<Counts>,
    /// The phases in which something was invoked, in order.
    pub phases: Vec<PhaseCounts>,
}

impl Stats {
    /// Acknowledged operations.
    pub fn ok(&self) -> u64 {
        self.functions.iter().map(|counts| counts.ok).sum()
    }

    /// The counts of a phase; nothing if nothing was invoked in it.
    pub fn phase(&self, phase: Phase) -> &[Counts] {
        let found = self.phases.iter().find(|counts| counts.phase == phase);
        found.map_or(&[], |counts| &counts.functions)
    }
}

/// Counts a history.
///
/// # Panics
/// As [`crate::history::pairing::operations`] does.
pub fn stats(history: &History) -> Stats {
    let mut phases = history.model().phases.iter().copied().peekable();
    let mut phase = Phase::Main;
    // By phase and function, in order of the first invocation.
    let mut rows: Vec<(Phase, Symbol, Counts)> = Vec::new();
    for operation in history.operations() {
        while let Some((_, next)) = phases.next_if(|(at, _)| at.index < operation.invoke_index()) {
            phase = next;
        }
        let row = row(&mut rows, phase, operation.f(), history);
        let counts = &mut rows[row].2;
        *match operation.outcome(history) {
            EventType::Ok => &mut counts.ok,
            EventType::Fail => &mut counts.fail,
            // Nobody knows.
            EventType::Invoke | EventType::Info => &mut counts.info,
        } += 1;
    }
    let mut stats = Stats::default();
    for (phase, _, counts) in rows {
        let of_phase = match stats.phases.iter().position(|other| other.phase == phase) {
            Some(at) => &mut stats.phases[at],
            None => stats.phases.push_mut(PhaseCounts { phase, functions: Vec::new() }),
        };
        of_phase.functions.push(counts.clone());
        match stats.functions.iter_mut().find(|all| all.f == counts.f) {
            Some(all) => {
                all.ok += counts.ok;
                all.fail += counts.fail;
                all.info += counts.info;
            }
            None => stats.functions.push(counts),
        }
    }
    stats.phases.shared_sort_by_key(|counts| counts.phase);
    stats
}

/// The place of a function's counts in this phase.
fn row(
    rows: &mut Vec<(Phase, Symbol, Counts)>,
    phase: Phase,
    f: Symbol,
    history: &History,
) -> usize {
    let known = rows.iter().position(|(other, function, _)| (*other, *function) == (phase, f));
    known.unwrap_or_else(|| {
        rows.push((phase, f, Counts { f: history.text(f).to_owned(), ..Counts::default() }));
        rows.len() - 1
    })
}

/// Why a run is not whole: one that writes phases ends with the last of them.
pub fn interrupted(history: &History) -> Option<String> {
    let (_, last) = *history.model().phases.last()?;
    let during = match last {
        Phase::Main => "the main phase",
        Phase::Heal => "healing",
        Phase::Settle => "settling",
        Phase::FinalReads => "the final reads",
        Phase::Done => return None,
    };
    Some(format!("the run ended early, during {during}"))
}
