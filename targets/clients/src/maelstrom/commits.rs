//! Checks the committed offsets of Maelstrom's `kafka` workload. Pure.
//!
//! A consumer resumes at the offset that `list_committed_offsets` returns. That may lag behind the
//! commits, but must not skip a message that no client has committed.
//!
//! Source: <https://github.com/jepsen-io/maelstrom/blob/main/doc/workloads.md#workload-kafka>

use std::collections::{BTreeMap, BTreeSet};

/// After so many requests without a useful response, commits count as untested.
const REQUESTS_MIN: u64 = 10;

#[derive(Debug, Default)]
pub(super) struct Commits {
    logs: BTreeMap<i64, Log>,
    sent: u64,
    acknowledged: u64,
    /// Requests for the offset of a key with an acknowledged commit.
    listed: u64,
    /// Responses to those that had an offset.
    found: u64,
}

#[derive(Debug, Default)]
struct Log {
    /// The greatest offset that a client tried to commit.
    committed: Option<i64>,
    has_acknowledged_commit: bool,
    /// The offsets of messages beyond `committed`.
    uncommitted: BTreeSet<i64>,
}

impl Commits {
    /// A node acknowledged a message at this offset.
    pub(super) fn note_message(&mut self, key: i64, offset: i64) {
        let log = self.logs.entry(key).or_default();
        if Some(offset) > log.committed {
            log.uncommitted.insert(offset);
        }
    }

    /// To be called before the request is sent, since it may take effect without a response.
    pub(super) fn note_commit(&mut self, key: i64, offset: i64) {
        self.sent += 1;
        let log = self.logs.entry(key).or_default();
        log.committed = log.committed.max(Some(offset));
        log.uncommitted.retain(|other| *other > offset);
    }

    pub(super) fn note_acknowledged(&mut self, key: i64) {
        self.acknowledged += 1;
        self.logs.entry(key).or_default().has_acknowledged_commit = true;
    }

    /// What is wrong with the offset that a node listed, if anything.
    pub(super) fn check_listed(&mut self, key: i64, listed: Option<i64>) -> Option<String> {
        let log = self.logs.get(&key)?;
        if log.has_acknowledged_commit {
            self.listed += 1;
            self.found += u64::from(listed.is_some());
        }
        let listed = listed?;
        let skipped = log.uncommitted.first().filter(|first| **first < listed)?;
        Some(format!(
            "list_committed_offsets returned {listed} for key {key}, so a consumer would skip the \
             message at offset {skipped}, which no client committed"
        ))
    }

    /// Why commits were not tested, if they were not.
    pub(super) fn untested(&self) -> Option<String> {
        let Self { sent, listed, .. } = self;
        if *sent >= REQUESTS_MIN && self.acknowledged == 0 {
            return Some(format!("none of {sent} commit_offsets requests was acknowledged"));
        }
        (*listed >= REQUESTS_MIN && self.found == 0)
            .then(|| format!("none of {listed} list_committed_offsets requests showed a commit"))
    }
}

#[cfg(test)]
mod tests {
    use super::Commits;

    #[test]
    fn a_listed_offset_may_lag_and_may_skip_no_message() {
        let mut commits = Commits::default();
        for offset in [10, 20, 30] {
            commits.note_message(1, offset);
        }
        assert_eq!(commits.check_listed(1, Some(10)), None);
        assert!(commits.check_listed(1, Some(11)).is_some());
        commits.note_commit(1, 20);
        commits.note_commit(1, 10);
        for listed in [None, Some(0), Some(20), Some(21), Some(30)] {
            assert_eq!(commits.check_listed(1, listed), None, "{listed:?}");
        }
        assert!(commits.check_listed(1, Some(31)).unwrap().contains("at offset 30"));
    }

    #[test]
    fn commits_that_are_never_acknowledged_or_never_listed_are_untested() {
        let mut commits = Commits::default();
        for offset in 0..10 {
            assert_eq!(commits.untested(), None);
            commits.note_commit(1, offset);
        }
        assert!(commits.untested().unwrap().contains("acknowledged"));
        commits.note_acknowledged(1);
        for _ in 0..10 {
            commits.check_listed(1, None);
        }
        assert!(commits.untested().unwrap().contains("showed a commit"));
        commits.check_listed(1, Some(9));
        assert_eq!(commits.untested(), None);
    }
}
