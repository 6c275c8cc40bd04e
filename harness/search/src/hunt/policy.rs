//! How the search loop treats its cases, which depends on whether they repeat exactly. Pure.

use crate::state::journal::Journal;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Policy {
    /// Cases run in memory, take milliseconds, and depend on their seeds alone.
    Exact,
    /// Cases are processes, which take seconds and may fail only sometimes.
    Statistical,
}

impl Policy {
    pub(super) fn of(journal: &Journal) -> Self {
        if journal.subject.build.is_some() { Self::Exact } else { Self::Statistical }
    }

    /// Otherwise the journal is saved periodically, and cases that a crash loses run again.
    pub(super) fn saves_each_case(self) -> bool {
        self == Self::Statistical
    }

    /// Whether cases leave a directory. Otherwise a failing one runs again, into the store.
    pub(super) fn has_run_directories(self) -> bool {
        self == Self::Statistical
    }

    /// Whether cases are counted by their numbers, so that a seed gives the same hunt on any number
    /// of threads.
    pub(super) fn counts_in_order(self) -> bool {
        self == Self::Exact
    }

    /// Whether further runs confirm, attribute and minimize a failure. That would take most of the
    /// time of a hunt whose cases take milliseconds.
    pub(super) fn follows_up_failures(self) -> bool {
        self == Self::Statistical
    }
}
