//! Lines that were read ahead, as rows of a history but for their symbols.
//!
//! ```text
//!   block    {..}\n{..}\n{...}\n  ???\n  {..}\n{..}\n      each line one event that says who did what
//!   runs     |-- rows, starts --|        |-- rows --|      with the block's own symbols
//! ```
//!
//! Whoever takes the events in order takes a run at once: what is left to do for each is to look up
//! its symbols, and to ask the rules that look at more than one event.

use super::fast::{Names, Plain};
use crate::history::{Event, EventType, Shape, Symbol, Symbols, Value};

/// The lines of a block that can be taken in runs.
#[derive(Debug, Default)]
pub(super) struct Lines {
    rows: Vec<Event>,
    /// Where each line begins in the block.
    starts: Vec<u32>,
    /// The rows that say in so many words that their value is nil, ascending.
    nils: Vec<u32>,
    runs: Vec<Run>,
    /// The first run that was not passed yet.
    next: usize,
}

/// Lines that follow on each other, and have a time and an index or have none.
#[derive(Clone, Copy, Debug)]
struct Run {
    first: usize,
    end: usize,
    end_bytes: usize,
    /// The index of the first line; those of the others count up from it.
    index: Option<u64>,
    timed: bool,
}

impl Lines {
    pub(super) fn clear(&mut self) {
        self.rows.clear();
        self.starts.clear();
        self.nils.clear();
        self.runs.clear();
        self.next = 0;
    }

    /// Adds the line from `start` to `end` if its event is complete; says whether it is.
    pub(super) fn push(
        &mut self,
        (start, end): (usize, usize),
        event: &Plain,
        value_text: &[u8],
        names: &mut impl Names,
    ) -> bool {
        let (Some(process), Some(kind), Some(f)) = (event.process, event.kind, event.f) else {
            return false;
        };
        let value = match event.value {
            Shape::Small(value) => value,
            Shape::Text => match names.symbol(value_text) {
                Some(value) => Value::Interned(value),
                None => return false,
            },
        };
        let row = self.rows.len();
        let timed = event.time_ns.is_some();
        match self.runs.last_mut() {
            Some(run)
                if run.end_bytes == start
                    && run.timed == timed
                    && event.index == run.index.map(|index| index + (row - run.first) as u64) =>
            {
                (run.end, run.end_bytes) = (row + 1, end);
            }
            _ => {
                let index = event.index;
                self.runs.push(Run { first: row, end: row + 1, end_bytes: end, index, timed });
            }
        }
        if kind == EventType::Ok && event.says_nil() {
            self.nils.push(row as u32);
        }
        let Plain { key, node, error, time_ns, .. } = *event;
        let time_ns = time_ns.unwrap_or_default();
        self.rows.push(Event { time_ns, value, process, f, key, node, error, kind });
        self.starts.push(start as u32);
        true
    }

    /// The lines from here on, if one begins here. Nobody asks for an earlier place afterwards.
    pub(super) fn from<'a>(
        &'a mut self,
        start: usize,
        symbols: BlockSymbols<'a>,
    ) -> Option<Known<'a>> {
        while self.runs.get(self.next)?.end_bytes <= start {
            self.next += 1;
        }
        let run = self.runs[self.next];
        let starts = &self.starts[run.first..run.end];
        let passed = starts.binary_search(&(start as u32)).ok()?;
        let first = run.first + passed;
        let nils = &self.nils[self.nils.partition_point(|&row| (row as usize) < first)..];
        Some(Known {
            rows: &self.rows[first..run.end],
            starts: &starts[passed..],
            end_bytes: run.end_bytes,
            index: run.index.map(|index| index + passed as u64),
            timed: run.timed,
            first,
            nils,
            symbols,
        })
    }
}

/// The names of a block, and the reader's symbols for them, once they were met.
#[derive(Debug)]
pub(super) struct BlockSymbols<'a> {
    pub(super) names: &'a Symbols,
    pub(super) known: &'a mut [Option<Symbol>],
    /// Whether a value's symbol comes before those of the other fields, as the reader has it.
    pub(super) value_first: bool,
}

impl BlockSymbols<'_> {
    #[inline(always)]
    fn of(&mut self, name: &mut Symbol, symbols: &mut Symbols) {
        let Self { names, known, .. } = self;
        *name = *known[name.place()].get_or_insert_with(|| symbols.intern(names.text(*name)));
    }

    #[inline(always)]
    fn of_some(&mut self, name: &mut Option<Symbol>, symbols: &mut Symbols) {
        if let Some(name) = name {
            self.of(name, symbols);
        }
    }
}

/// Lines that follow on each other, and are known.
#[derive(Debug)]
pub(in crate::history) struct Known<'a> {
    rows: &'a [Event],
    starts: &'a [u32],
    end_bytes: usize,
    /// The index of the first, if they have one.
    pub(in crate::history) index: Option<u64>,
    /// Whether they have a time.
    pub(in crate::history) timed: bool,
    first: usize,
    nils: &'a [u32],
    symbols: BlockSymbols<'a>,
}

impl Known<'_> {
    pub(in crate::history) fn len(&self) -> usize {
        self.rows.len()
    }

    /// The length of so many lines, in bytes.
    pub(in crate::history) fn bytes(&self, lines: usize) -> usize {
        let end = self.starts.get(lines).map_or(self.end_bytes, |&start| start as usize);
        end - self.starts[0] as usize
    }

    /// An event, with symbols of this table. They are made in the order in which the reader of
    /// single events makes them.
    #[inline(always)]
    pub(in crate::history) fn event(&mut self, at: usize, symbols: &mut Symbols) -> Event {
        let mut event = self.rows[at];
        let names = &mut self.symbols;
        if self.first + at == 0 {
            symbols.prefetch(names.names);
        }
        if names.value_first
            && let Value::Interned(value) = &mut event.value
        {
            names.of(value, symbols);
        }
        names.of(&mut event.f, symbols);
        names.of_some(&mut event.key, symbols);
        names.of_some(&mut event.node, symbols);
        names.of_some(&mut event.error, symbols);
        if !names.value_first
            && let Value::Interned(value) = &mut event.value
        {
            names.of(value, symbols);
        }
        event
    }

    /// Which of the first so many say in so many words that their value is nil.
    pub(in crate::history) fn nils(&self, lines: usize) -> impl Iterator<Item = usize> {
        let rows = self.nils.iter().map(|&row| row as usize - self.first);
        rows.take_while(move |&at| at < lines)
    }
}
