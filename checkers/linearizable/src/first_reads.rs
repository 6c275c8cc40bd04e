//! Reads of nothing that come before everything else.
//!
//! Many files do not say whether a read that was answered nil found nil or says nothing. If a
//! history is legal without these reads, and each of them began before anything else had ended on
//! its key, then it is legal with them, too: they stand first, when the register still holds what
//! it held at first.

use checkers_core::history::{EventType, History, Symbol};
use rustc_hash::FxHashMap;

/// More reads than this are not looked for one by one.
const READS_MAX: usize = 100_000;

/// Whether all reads that say nothing of what they found can have come first on their keys.
pub fn silent_reads_come_first(history: &History) -> bool {
    let Some(read) = history.symbols.get("read") else { return true };
    let silent: Vec<usize> = history.silent_answers(read).take(READS_MAX + 1).collect();
    if silent.len() > READS_MAX {
        return false;
    }
    let Some(&end) = silent.last() else { return true };
    // The last one to begin, by key.
    let mut last: FxHashMap<Option<Symbol>, usize> = FxHashMap::default();
    for operation in history.operations() {
        if operation.invoke_index() > end {
            break;
        }
        if operation.complete_index().is_some_and(|at| silent.binary_search(&at).is_ok()) {
            let invoke = operation.invoke_index();
            last.insert(history.events()[invoke].key, invoke);
        }
    }
    for (at, event) in history.events().iter().enumerate() {
        if last.is_empty() {
            break;
        }
        if event.kind == EventType::Ok
            && silent.binary_search(&at).is_err()
            && last.remove(&event.key).is_some_and(|invoke| invoke > at)
        {
            return false;
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::silent_reads_come_first;
    use checkers_core::history::import::{self, Format, ImportOptions};

    fn first(events: &[&str]) -> bool {
        let text: String = events
            .iter()
            .map(|event| {
                let [process, kind, f, value] =
                    <[&str; 4]>::try_from(event.split(' ').collect::<Vec<_>>()).unwrap();
                format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
            })
            .collect();
        let read = import::read(text.as_bytes(), "x", Format::Edn, ImportOptions::default());
        silent_reads_come_first(&read.unwrap().history)
    }

    #[test]
    fn a_read_that_began_before_anything_ended_may_stand_first() {
        let write = ["0 invoke write 1", "0 ok write 1"];
        let read = ["1 invoke read nil", "1 ok read nil"];
        assert!(first(&[read, write].concat()));
        assert!(first(&[write[0], read[0], write[1], read[1]]));
        assert!(!first(&[write, read].concat()));
        assert!(first(&write));
    }
}
