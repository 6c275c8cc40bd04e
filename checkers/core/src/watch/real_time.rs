//! No operation has an older revision than one that completed before it began.

use super::Anomalies;
use super::operations::{Action, Operation, share_revisions};
use std::collections::BTreeMap;

pub(super) fn check(operations: &[Operation<'_>], reads_are_current: bool, found: &mut Anomalies) {
    let is_shared = share_revisions(operations);
    let mut completions = Vec::from_iter(operations.iter().filter(|it| it.is_ok()));
    completions.sort_by_key(|it| it.completed);
    let mut completions = completions.into_iter().peekable();
    // The newest change of each key, and under `None` the newest revision of the store.
    let mut newest = BTreeMap::<Option<&str>, (i64, &Operation<'_>)>::new();
    let mut newest_reads = BTreeMap::<&str, (i64, Option<i64>, &Operation<'_>)>::new();
    for operation in operations {
        while let Some(done) = completions.next_if(|it| it.completed < operation.invoked) {
            let Some(revision) = revision_of(done) else { continue };
            for scope in [None, (!done.changes.is_empty()).then_some(done.key)] {
                if newest.get(&scope).is_none_or(|it| it.0 < revision) {
                    newest.insert(scope, (revision, done));
                }
            }
            if let Action::Get(Some((_, value))) = done.action
                && newest_reads.get(done.key).is_none_or(|it| it.0 < revision)
            {
                newest_reads.insert(done.key, (revision, value, done));
            }
        }
        let (Some(revision), key) = (revision_of(operation), operation.key) else { continue };
        let newer = |scope| newest.get(&scope).copied().filter(|it| it.0 > revision);
        let (kind, earlier) = match operation.action {
            Action::Write(_) => (
                "revision went back",
                newest.get(&(!is_shared).then_some(key)).copied().filter(|it| it.0 >= revision),
            ),
            Action::Revision(_) if reads_are_current => ("revision went back", newer(None)),
            Action::Get(Some((_, value))) if reads_are_current => {
                // Only a read may have shown an indeterminate write.
                let read = newest_reads.get(key).filter(|it| it.0 > revision && it.1 != value);
                ("stale read", newer(Some(key)).or(read.map(|it| (it.0, it.2))))
            }
            _ => continue,
        };
        if let Some((seen, earlier)) = earlier {
            let details = format!(
                "{} returned revision {revision} to an operation that began after revision {seen} was observed",
                operation.node
            );
            found.add(kind, &[earlier, operation], details);
        }
    }
}

fn revision_of(operation: &Operation<'_>) -> Option<i64> {
    match operation.action {
        Action::Get(version) => Some(version?.0),
        Action::Revision(revision) => revision,
        _ => operation.changes.iter().map(|it| it.0).max(),
    }
}
