//! The change at each revision, on which writes, watches and reads have to agree.

use super::Anomalies;
use super::operations::{Action, Operation, describe};
use crate::history::EventType;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::RangeInclusive;

pub(super) struct Change<'a> {
    pub(super) value: Option<i64>,
    /// Its write if that was acknowledged, or else a watch.
    pub(super) witness: &'a Operation<'a>,
    /// A watch has shown that the key had no other change from this revision on.
    unchanged_from: i64,
}

#[derive(Default)]
pub(super) struct Changes<'a> {
    /// By key and revision.
    known: BTreeMap<(&'a str, i64), Change<'a>>,
    /// The indeterminate writes that no watch has delivered, by key and value, the earliest last.
    unseen: BTreeMap<(&'a str, Option<i64>), Vec<&'a Operation<'a>>>,
}

impl<'a> Changes<'a> {
    pub(super) fn collect(operations: &'a [Operation<'a>], found: &mut Anomalies) -> Self {
        let mut changes = Self::default();
        for operation in operations.iter().rev().filter(|it| it.outcome == EventType::Info) {
            if let Action::Write(value) = operation.action {
                changes.unseen.entry((operation.key, value)).or_default().push(operation);
            }
        }
        let mut witnesses = Vec::from_iter(operations.iter().filter(|it| !it.changes.is_empty()));
        witnesses.sort_by_key(|it| (matches!(it.action, Action::Watch { .. }), it.completed));
        witnesses.into_iter().for_each(|it| changes.record(it, found));
        changes
    }

    fn record(&mut self, witness: &'a Operation<'a>, found: &mut Anomalies) {
        let key = witness.key;
        let mut cursor =
            if let Action::Watch { from } = witness.action { Some(from) } else { None };
        for &(revision, value) in &witness.changes {
            let entry = self.known.entry((key, revision));
            match &entry {
                Entry::Occupied(it) if it.get().value != value || cursor.is_none() => {
                    let (one, other) = (describe(it.get().value), describe(value));
                    let details =
                        format!("key {key} has both {one} and {other} at revision {revision}");
                    found.add("reused revision", &[it.get().witness, witness], details);
                }
                Entry::Vacant(_) if cursor.is_some() => {
                    let writes = self.unseen.get_mut(&(key, value));
                    if writes
                        .and_then(|all| all.pop_if(|it| it.invoked < witness.completed))
                        .is_none()
                    {
                        let details = format!(
                            "no write explains {} at revision {revision} of key {key}",
                            describe(value)
                        );
                        found.add("unexpected event", &[witness], details);
                    }
                }
                _ => {}
            }
            let change = entry.or_insert(Change { value, witness, unchanged_from: revision });
            if let Some(cursor) = &mut cursor {
                change.unchanged_from = change.unchanged_from.min(*cursor);
                *cursor = revision.saturating_add(1);
            }
        }
    }

    /// The range must not be empty.
    pub(super) fn within(
        &self,
        key: &'a str,
        revisions: RangeInclusive<i64>,
    ) -> impl DoubleEndedIterator<Item = (i64, &Change<'a>)> {
        let range = self.known.range((key, *revisions.start())..=(key, *revisions.end()));
        range.map(|((_, revision), change)| (*revision, change))
    }

    /// A delete that found nothing needs another delete after the last put before it.
    pub(super) fn check_empty_deletes(
        &self,
        operations: &'a [Operation<'a>],
        found: &mut Anomalies,
    ) {
        let writes =
            operations.iter().filter(|it| matches!(it.action, Action::Write(_)) && it.is_ok());
        let (empty, effective): (Vec<_>, Vec<_>) = writes.partition(|it| it.changes.is_empty());
        let by_completion =
            BTreeMap::from_iter(effective.iter().map(|it| ((it.key, it.completed), *it)));
        let deletes = self.known.iter().filter(|(_, it)| it.value.is_none());
        let deletes = BTreeMap::from_iter(deletes.map(|(at, it)| (*at, it.witness)));
        for delete in empty {
            let key = delete.key;
            let Some((_, put)) = by_completion.range((key, 0)..(key, delete.invoked)).next_back()
            else {
                continue;
            };
            let [(revision, Some(value))] = put.changes[..] else { continue };
            let next = deletes.range((key, revision)..=(key, i64::MAX)).next().map(|(_, it)| it);
            let unseen = self.unseen.get(&(key, None)).and_then(|all| all.last());
            let may_precede = |it: &&Operation<'_>| {
                it.invoked < delete.completed || matches!(it.action, Action::Watch { .. })
            };
            if !next.into_iter().chain(unseen).any(may_precede) {
                found.add(
                    "wrong value",
                    &[put, delete],
                    format!("a delete found key {key} absent after the put of {value}"),
                );
            }
        }
    }

    /// A read returns the last change up to its revision.
    pub(super) fn check_reads(&self, operations: &'a [Operation<'a>], found: &mut Anomalies) {
        check_values_do_not_return(operations, found);
        for read in operations {
            let (Action::Get(Some((revision, value))), key) = (read.action, read.key) else {
                continue;
            };
            let last = self.within(key, i64::MIN..=revision).next_back();
            let (changed_at, expected) = last.map_or((0, None), |(at, it)| (at, it.value));
            if value == expected {
                continue;
            }
            let unseen = self.unseen.get(&(key, value)).and_then(|all| all.last());
            let unseen = unseen.filter(|it| it.invoked < read.completed && changed_at < revision);
            let mut evidence =
                Vec::from_iter(last.map(|(_, it)| it.witness).into_iter().chain([read]));
            let show = |value: Option<i64>| value.map_or("nil".to_owned(), |it| it.to_string());
            let seen = format!("key {key} was read as {} at revision {revision}", show(value));
            let Some(write) = unseen else {
                found.add(
                    "wrong value",
                    &evidence,
                    format!("{seen}, where it held {}", show(expected)),
                );
                continue;
            };
            if let Some((_, next)) = self.within(key, revision..=i64::MAX).next()
                && next.unchanged_from <= changed_at + 1
            {
                evidence.extend([write, next.witness]);
                found.add(
                    "missing event",
                    &evidence,
                    format!("{seen}, but watches skipped that change"),
                );
            }
        }
    }
}

/// Values are unique, so one that was replaced is never read at a later revision. This covers the
/// indeterminate writes whose revisions are unknown.
fn check_values_do_not_return(operations: &[Operation<'_>], found: &mut Anomalies) {
    let mut versions = Vec::from_iter(operations.iter().filter_map(|it| match it.action {
        Action::Get(version) => Some((it.key, version?, it)),
        Action::Write(_) => Some((it.key, *it.changes.first()?, it)),
        _ => None,
    }));
    versions.sort_by_key(|(key, version, _)| (*key, *version));
    versions.dedup_by_key(|(key, (_, value), _)| (*key, *value));
    let mut first_seen = BTreeMap::new();
    for (at, &(key, (revision, value), operation)) in versions.iter().enumerate() {
        if let Some(value) = value
            && let Some(first) = first_seen.insert((key, value), operation)
        {
            let details = format!(
                "key {key} held {value} again at revision {revision}, after it was replaced"
            );
            found.add("wrong value", &[first, versions[at - 1].2, operation], details);
        }
    }
}
