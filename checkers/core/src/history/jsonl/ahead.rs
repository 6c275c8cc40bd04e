//! Reading ahead: other threads go over the next blocks of a file while this one is judged.
//!
//! ```text
//!   reader --> blocks, cut behind a line break --> plain events of each, on all cores
//!                 this thread: bytes in order  <--  and with them the events that are known
//! ```
//!
//! Whoever reads gets the same bytes as without this. Where an event begins, it may ask whether the
//! event is known already; if not, because it was not written plainly, it reads the bytes itself.
//! What is known of an event follows from its own text alone. So the rules, the messages and the
//! order of the symbols are those of the sequential reader, wherever the blocks are cut.

use super::fast::{self, Plain, Values};
use super::known::{BlockSymbols, Known, Lines};
use super::order::Order;
use super::recent::Recent;
use crate::history::{Shape, Symbol, Symbols, Value};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io::{self, BufRead, Read};
use std::sync::mpsc::{self, Receiver};

/// Large enough to forget what handing it over costs, and small enough for a core's own cache.
const BLOCK_BYTES: usize = 256 << 10;

/// What is asked for to see whether anything is left.
const PROBE_BYTES: usize = 64;

/// More threads than this have nothing to do: the one that takes the events has too much.
const THREADS_MAX: usize = 8;

/// A reader whose events may be known before they are reached.
#[derive(Debug)]
pub(in crate::history) struct Ahead<R> {
    reader: R,
    /// Nothing when there is nobody to read ahead.
    plan: Option<Plan>,
    /// Blocks at other threads, in the order of the file. The mutex is never locked: it keeps the
    /// public readers `Sync`.
    under_way: VecDeque<Mutex<Receiver<Block>>>,
    /// Blocks that came back; the last one is being given, up to `at`.
    back: VecDeque<Block>,
    at: usize,
    /// Blocks to be used again.
    spare: Vec<Block>,
    /// The beginning of a line whose end was not read yet.
    rest: Vec<u8>,
    offset_bytes: u64,
    at_end_of_file: bool,
    /// An error waits until the bytes before it were taken, and a reader need not repeat it.
    failure: Option<(io::ErrorKind, String)>,
}

#[derive(Clone, Copy, Debug)]
pub(in crate::history) struct Plan {
    pub(in crate::history) block_bytes: usize,
    pub(in crate::history) blocks_max: usize,
    pub(in crate::history) values: Values,
    /// Whether lines may be taken in runs.
    pub(in crate::history) in_runs: bool,
}

#[derive(Debug, Default)]
struct Block {
    /// Where it begins in the file.
    offset_bytes: u64,
    bytes: Vec<u8>,
    lines: Lines,
    /// The events that are not among these lines.
    events: Vec<(usize, Plain)>,
    /// The first event that was not passed yet.
    next: usize,
    names: Recent,
    /// The reader's symbols for these names, once they were met.
    symbols: Vec<Option<Symbol>>,
}

impl<R: BufRead> Ahead<R> {
    /// A reader that nothing is known of before.
    pub(in crate::history) fn alone(reader: R) -> Self {
        Self {
            reader,
            plan: None,
            under_way: VecDeque::new(),
            back: VecDeque::new(),
            at: 0,
            spare: Vec::new(),
            rest: Vec::new(),
            offset_bytes: 0,
            at_end_of_file: false,
            failure: None,
        }
    }

    /// A reader for which all cores read ahead, unless they have other files to read: then this is
    /// one of their threads, and must not wait for them.
    pub(in crate::history) fn new(reader: R, values: Values, in_runs: bool) -> Self {
        let threads = rayon::current_num_threads();
        if threads == 1 || rayon::current_thread_index().is_some() {
            return Self::alone(reader);
        }
        let blocks_max = threads.min(THREADS_MAX) + 6;
        Self::in_blocks(reader, Plan { block_bytes: BLOCK_BYTES, blocks_max, values, in_runs })
    }

    pub(in crate::history) fn in_blocks(reader: R, plan: Plan) -> Self {
        Self { plan: Some(plan), ..Self::alone(reader) }
    }

    /// The lines that are known from this place of the file on, if one begins here. Nobody asks for
    /// an earlier place afterwards.
    pub(in crate::history) fn known(&mut self, offset_bytes: u64) -> Option<Known<'_>> {
        let plan = self.plan.filter(|plan| plan.in_runs)?;
        let Block { offset_bytes: begins, lines, names, symbols, .. } = self.block(offset_bytes)?;
        let start = usize::try_from(offset_bytes.checked_sub(*begins)?).ok()?;
        let value_first = plan.values == Values::Interned;
        lines.from(start, BlockSymbols { names: &names.names, known: symbols, value_first })
    }

    /// The event that begins at this place of the file, with its text, if it is known and not
    /// longer than this. Nobody asks for an earlier place afterwards.
    pub(in crate::history) fn event(
        &mut self,
        offset_bytes: u64,
        bytes_max: usize,
        symbols: &mut Symbols,
    ) -> Option<(Plain, &[u8])> {
        let values = self.plan?.values;
        self.block(offset_bytes)?.event(offset_bytes, bytes_max, values, symbols)
    }

    /// The block that has this place of the file.
    fn block(&mut self, offset_bytes: u64) -> Option<&mut Block> {
        while self.back.front().is_none_or(|block| block.end() <= offset_bytes) {
            if self.back.len() < 2 && !self.next_block().ok()? {
                return None;
            }
            self.spare.extend(self.back.pop_front_if(|block| block.end() <= offset_bytes));
        }
        self.back.front_mut()
    }

    /// Gets the next block back, and keeps the other threads busy; says whether there is one.
    fn next_block(&mut self) -> io::Result<bool> {
        let Some(plan) = self.plan else { return Ok(false) };
        while self.under_way.len() < plan.blocks_max && !self.at_end_of_file {
            let block = match self.read_block() {
                Ok(block) => block,
                // It is reported once everything before it was taken.
                Err(_) if !self.under_way.is_empty() => break,
                Err(error) => return Err(error),
            };
            if block.bytes.is_empty() {
                break;
            }
            let (done, receiver) = mpsc::sync_channel(1);
            if block.offset_bytes == 0 && self.at_end_of_file {
                // Not worth a thread.
                let _ = done.send(block);
            } else {
                rayon::spawn(move || {
                    // Nobody may be there to take it any more.
                    let _ = done.send(block.read(plan));
                });
            }
            self.under_way.push_back(Mutex::new(receiver));
        }
        let Some(receiver) = self.under_way.pop_front() else { return Ok(false) };
        let receiver = receiver.into_inner();
        let block = receiver.recv().expect("a block comes back");
        // A reader that never asks for events must not keep the whole file in memory.
        let is_passed = |old: &mut Block| old.end() + (BLOCK_BYTES as u64) < block.offset_bytes;
        self.spare.extend(std::iter::from_fn(|| self.back.pop_front_if(is_passed)));
        self.back.push_back(block);
        self.at = 0;
        Ok(true)
    }

    /// The next bytes, up to a line break if there is one among them. Nothing only at the end.
    fn read_block(&mut self) -> io::Result<Block> {
        let mut block = self.spare.pop().unwrap_or_default();
        let bytes = &mut block.bytes;
        std::mem::swap(bytes, &mut self.rest);
        self.rest.clear();
        if let Err(error) = self.fill(bytes)
            && bytes.is_empty()
        {
            return Err(error);
        }
        if !self.at_end_of_file
            && let Some(last) = bytes.iter().rposition(|&byte| byte == b'\n')
        {
            self.rest.extend_from_slice(&bytes[last + 1..]);
            bytes.truncate(last + 1);
        }
        block.offset_bytes = self.offset_bytes;
        self.offset_bytes += bytes.len() as u64;
        Ok(block)
    }

    /// Appends about as many bytes as a block has. A whole block is asked for each time, since a
    /// buffered reader passes only large requests on to the file without a copy of its own.
    fn fill(&mut self, bytes: &mut Vec<u8>) -> io::Result<()> {
        if let Some((kind, message)) = &self.failure {
            return Err(io::Error::new(*kind, message.clone()));
        }
        let block_bytes = self.plan.map_or(BLOCK_BYTES, |plan| plan.block_bytes);
        let enough = bytes.len() + block_bytes.div_ceil(2);
        let mut wanted = block_bytes;
        while bytes.len() < enough && !self.at_end_of_file {
            let filled = bytes.len();
            match bytes.capacity() {
                // New memory is empty already; to fill it with zeros would cost more than to read
                // a short history.
                0 => *bytes = vec![0; wanted],
                _ => bytes.resize(filled + wanted, 0),
            }
            let read = self.reader.read(&mut bytes[filled..]);
            // Behind less than was asked for there is mostly nothing.
            let is_short = read.as_ref().is_ok_and(|length| *length < wanted);
            wanted = if is_short { PROBE_BYTES } else { block_bytes };
            bytes.truncate(filled + read.as_ref().copied().unwrap_or_default());
            match read {
                Ok(length) => self.at_end_of_file = length == 0,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    self.failure = Some((error.kind(), error.to_string()));
                    return Err(error);
                }
            }
        }
        Ok(())
    }
}

impl<R: BufRead> Read for Ahead<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(buffer)?;
        self.consume(length);
        Ok(length)
    }
}

impl<R: BufRead> BufRead for Ahead<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.plan.is_none() {
            return self.reader.fill_buf();
        }
        while self.back.back().is_none_or(|block| self.at == block.bytes.len()) {
            if !self.next_block()? {
                return Ok(&[]);
            }
        }
        Ok(self.back.back().map_or(&[], |block| &block.bytes[self.at..]))
    }

    fn consume(&mut self, length: usize) {
        match self.plan {
            None => self.reader.consume(length),
            Some(_) => self.at += length,
        }
    }
}

/// The length of what ends a line behind its event, if nothing else is there.
fn line_end(rest: &[u8], values: Values) -> Option<usize> {
    // Our own lines are no list, those of others may be one.
    let comma = values != Values::Interned && rest.first() == Some(&b',');
    match &rest[usize::from(comma)..] {
        [b'\n', ..] => Some(usize::from(comma) + 1),
        [b'\r', b'\n', ..] => Some(usize::from(comma) + 2),
        _ => None,
    }
}

impl Block {
    fn end(&self) -> u64 {
        self.offset_bytes + self.bytes.len() as u64
    }

    /// Finds the plain events.
    fn read(mut self, Plan { values, in_runs, .. }: Plan) -> Self {
        // What the block held before.
        self.lines.clear();
        self.events.clear();
        self.next = 0;
        self.names.clear();
        if values == Values::Edn {
            self.read_edn();
        } else {
            self.read_json(values, in_runs);
        }
        self.symbols.clear();
        self.symbols.resize(self.names.names.len(), None);
        self
    }

    /// Finds whole lines only: an event outside of a run has no place for its translated value.
    fn read_edn(&mut self) {
        let (mut at, mut maps, mut json) = (0, fast::edn::Maps::default(), Vec::new());
        while at < self.bytes.len() {
            let rest = &self.bytes[at..];
            if let Some(event) = maps.event(rest, &mut self.names, &mut json)
                && let Some(length) = line_end(&rest[event.length as usize..], Values::Edn)
            {
                let end = at + event.length as usize + length;
                self.lines.push((at, end), &event, &json, &mut self.names);
                at = end;
            } else {
                at += memchr::memchr(b'\n', rest).map_or(rest.len(), |length| length + 1);
            }
        }
    }

    fn read_json(&mut self, values: Values, in_runs: bool) {
        // Values become symbols only when they are taken, in the order of the file.
        let canonical = if values == Values::Any { Values::Any } else { Values::Canonical };
        let (mut at, mut order) = (0, Order::default());
        while at < self.bytes.len() {
            let rest = &self.bytes[at..];
            if let Some(event) = fast::event(rest, canonical, &mut order, &mut self.names) {
                let length = line_end(&rest[event.length as usize..], values);
                if in_runs
                    && let Some(end) = length.map(|length| at + event.length as usize + length)
                    && self.lines.push((at, end), &event, event.value_text(rest), &mut self.names)
                {
                    at = end;
                    continue;
                }
                self.events.push((at, event));
                at += event.length as usize;
                let between = |byte: &&u8| matches!(byte, b'\n' | b'\r' | b',' | b' ');
                at += self.bytes[at..].iter().take_while(between).count();
            } else {
                let line = rest.iter().position(|&byte| byte == b'\n');
                at += line.map_or(rest.len(), |length| length + 1);
            }
        }
    }

    fn event(
        &mut self,
        offset_bytes: u64,
        bytes_max: usize,
        values: Values,
        symbols: &mut Symbols,
    ) -> Option<(Plain, &[u8])> {
        let start = usize::try_from(offset_bytes.checked_sub(self.offset_bytes)?).ok()?;
        while self.events.get(self.next)?.0 < start {
            self.next += 1;
        }
        let (at, mut event) = *self.events.get(self.next)?;
        if at != start || event.length as usize > bytes_max {
            return None;
        }
        let text = &self.bytes[start..];
        if values == Values::Interned && event.value == Shape::Text {
            let value = symbols.intern_bytes(event.value_text(text))?;
            event.value = Shape::Small(Value::Interned(value));
        }
        let Self { names, symbols: known, .. } = self;
        let Plain { f, key, node, error, .. } = &mut event;
        for name in [f, key, node, error].into_iter().flatten() {
            let known = &mut known[name.place()];
            *name = *known.get_or_insert_with(|| symbols.intern(names.names.text(*name)));
        }
        Some((event, text))
    }
}
