//! Notes that are known only when the nodes are gone, added to the end of a finished history.

use crate::run::runner::Recorded;
use crate::store::RunDir;
use checkers::history::jsonl::Writer;
use checkers::history::{Event, Symbols};
use std::fs::File;
use std::io;

/// Appends an event for each item, in memory and in the history's file.
pub(super) fn append<T>(
    run: &RunDir,
    recorded: &mut Recorded,
    items: &[T],
    to_event: impl Fn(&T, u64, &mut Symbols) -> Event,
) {
    let history = &mut recorded.history;
    let (first, time_ns) = (history.len(), history.events().last().map_or(0, |it| it.time_ns));
    for item in items {
        let event = to_event(item, time_ns, &mut history.symbols);
        history.push(event);
    }
    let write = || -> io::Result<()> {
        let mut writer = Writer::new(File::options().append(true).open(run.file("history.jsonl"))?);
        for (index, event) in history.events().iter().enumerate().skip(first) {
            writer.event(index, event, &history.symbols)?;
        }
        writer.flush()?;
        writer.get_mut().sync_all()
    };
    // Nothing may follow a torn line.
    if !items.is_empty() && recorded.file.is_ok() {
        recorded.file = write();
    }
}
