//! Polls of several keys in Maelstrom's `kafka` workload. Pure.
//!
//! An operation of the history has one key. Its request also asks for the keys that were written
//! since the previous poll, and their records are checked here. The final polls follow no write,
//! so a node that limits the size of a response cannot appear to end a log early.

use std::collections::{BTreeMap, BTreeSet};

/// How many keys a poll asks for besides its own.
const EXTRA_KEYS_MAX: usize = 2;

/// An extra key is polled from so many acknowledged records before its end.
const RECORDS_BACK: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Polls {
    logs: BTreeMap<String, Log>,
    recently_written: BTreeSet<String>,
}

#[derive(Debug, Default)]
struct Log {
    /// Every message that was sent, with its offset once that is acknowledged.
    sent: BTreeMap<i64, Option<i64>>,
    offsets: BTreeSet<i64>,
}

impl Polls {
    pub(super) fn note_send(&mut self, key: i64, message: i64) {
        self.logs.entry(key.to_string()).or_default().sent.insert(message, None);
    }

    pub(super) fn note_offset(&mut self, key: i64, message: i64, offset: i64) {
        let log = self.logs.entry(key.to_string()).or_default();
        log.sent.insert(message, Some(offset));
        log.offsets.insert(offset);
        self.recently_written.insert(key.to_string());
    }

    /// The `offsets` of a request that polls this key.
    pub(super) fn offsets(&mut self, key: i64, from: i64) -> BTreeMap<String, i64> {
        let own = key.to_string();
        let others = std::mem::take(&mut self.recently_written).into_iter().filter(|it| *it != own);
        let others = others.take(EXTRA_KEYS_MAX).filter_map(|other| {
            let start = *self.logs.get(&other)?.offsets.iter().rev().take(RECORDS_BACK).min()?;
            Some((other, start))
        });
        others.chain([(own.clone(), from)]).collect()
    }

    /// What is wrong with the `(offset, message)` records of a key that was polled from an offset.
    pub(super) fn check(&self, key: &str, from: i64, records: &[(i64, i64)]) -> Option<String> {
        let unused = Log::default();
        let log = self.logs.get(key).unwrap_or(&unused);
        let wrong = records.iter().find_map(|&(offset, message)| {
            let problem = match log.sent.get(&message) {
                None => "it was never sent to that key".to_owned(),
                Some(at) => format!("it was acknowledged at {}", at.filter(|at| *at != offset)?),
            };
            Some(format!("message {message} at offset {offset}, but {problem}"))
        });
        wrong.or_else(|| self.check_offsets(key, from, records))
    }

    /// The same for the offsets alone: a response may end early, but must leave nothing out.
    pub(super) fn check_offsets(
        &self,
        key: &str,
        from: i64,
        records: &[(i64, i64)],
    ) -> Option<String> {
        let mut previous = None;
        records.iter().find_map(|&(offset, message)| {
            let problem = match previous.replace(offset) {
                _ if offset < from => format!("the poll began at {from}"),
                Some(before) if offset <= before => format!("it follows offset {before}"),
                before => {
                    let gap = before.map_or(from, |it| it + 1)..offset;
                    format!("offset {} was skipped", self.logs.get(key)?.offsets.range(gap).next()?)
                }
            };
            Some(format!("message {message} at offset {offset}, but {problem}"))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Polls;
    use serde_json::json;

    fn three_records() -> Polls {
        let mut polls = Polls::default();
        (1..=3).for_each(|message| polls.note_offset(7, message, message * 10));
        polls
    }

    #[test]
    fn a_poll_includes_the_keys_written_since_the_previous_one() {
        let mut polls = three_records();
        assert_eq!(json!(polls.offsets(8, 5)), json!({"7": 10, "8": 5}));
        assert_eq!(json!(polls.offsets(8, 5)), json!({"8": 5}));
    }

    #[test]
    fn records_may_lag_but_must_match_the_sends() {
        let mut polls = three_records();
        polls.note_send(7, 4);
        for records in [&[][..], &[(10, 1)], &[(10, 1), (15, 4), (20, 2)]] {
            assert_eq!(polls.check("7", 10, records), None);
        }
        for (key, from, records, problem) in [
            ("8", 0, &[(10, 1)][..], "never sent"),
            ("7", 0, &[(10, 2)], "acknowledged at 20"),
            ("7", 20, &[(10, 1)], "began at 20"),
            ("7", 0, &[(10, 1), (20, 2), (10, 1)], "follows offset 20"),
            ("7", 10, &[(20, 2), (30, 3)], "10 was skipped"),
            ("7", 0, &[(10, 1), (30, 3)], "20 was skipped"),
        ] {
            assert!(polls.check(key, from, records).unwrap().contains(problem), "{problem}");
        }
    }
}
