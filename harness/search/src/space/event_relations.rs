//! How the file operations of one run belong together. Pure.

use std::collections::BTreeMap;
use targets_core::events::{Event, EventCount, FileOperation};

/// Two operations, each of which has an event before and after it.
const NEIGHBOR_DISTANCE: usize = 4;

/// The operations with which a node begins to use a file, the most telling first.
const ANCHORS: [FileOperation; 4] =
    [FileOperation::Create, FileOperation::Rename, FileOperation::Truncate, FileOperation::Open];

/// The pairs of events that are as frequent as each other, and of which the second follows the
/// first closely. Each has the name that a step gives it.
pub(crate) fn neighbors(all: &[EventCount]) -> Vec<[String; 2]> {
    let by_name =
        BTreeMap::from_iter(all.iter().map(|it| ((it.event.to_string(), it.while_starting), it)));
    let mut pairs = Vec::new();
    for first in all {
        let successors = first
            .successors
            .iter()
            .filter_map(|name| by_name.get(&(name.clone(), first.while_starting)))
            .filter(|it| it.times <= 2 * first.times && first.times <= 2 * it.times);
        pairs.extend(
            successors
                .take(NEIGHBOR_DISTANCE)
                .map(|second| [first, second].map(|it| it.event.in_step(it.while_starting))),
        );
    }
    pairs
}

/// The rare operation on the same file that precedes the many occurrences of an event of a ready
/// node, such as its creation.
pub(crate) fn anchor_of<'a>(all: &'a [EventCount], event: &Event) -> Option<&'a Event> {
    let count_of = |event: &Event| all.iter().find(|it| it.event == *event && !it.while_starting);
    let Event::File { path, .. } = event else { return None };
    let times = count_of(event)?.times;
    let mut anchors = ANCHORS.iter().filter_map(|it| count_of(&it.last_event(path)));
    anchors.find(|it| 2 * it.times <= times).map(|it| &it.event)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::{EventCount, anchor_of, neighbors};
    use serde_json::json;

    /// The count of an event such as `before write log`.
    pub(crate) fn count(name: &str, times: u64, successors: &[&str]) -> EventCount {
        let words = Vec::from_iter(name.split(' '));
        let event = json!({
            "kind": "file", "is_after": words[0] == "after", "operation": words[1], "path": words[2],
        });
        let count = json!({
            "event": event, "while_starting": false, "times": times, "bursts": times,
            "successors": successors,
        });
        serde_json::from_value(count).unwrap()
    }

    #[test]
    fn the_frequent_operations_of_another_thread_are_no_neighbors() {
        let all = [
            count("after rename snap", 5, &["before write log", "before fsync ."]),
            count("before write log", 500, &[]),
            count("before fsync .", 6, &[]),
        ];
        assert_eq!(neighbors(&all), [["after rename snap", "before fsync ."]]);
    }

    #[test]
    fn an_anchor_is_a_rarer_operation_on_the_same_file() {
        let all = [
            count("before write log", 500, &[]),
            count("before create log", 5, &[]),
            count("before write snap", 5, &[]),
            count("before create snap", 5, &[]),
        ];
        assert_eq!(anchor_of(&all, &all[0].event), Some(&all[1].event));
        assert_eq!(anchor_of(&all, &all[2].event), None);
    }
}
