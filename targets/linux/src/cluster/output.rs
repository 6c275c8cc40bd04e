//! What nodes say: status lines on their standard output become news.
//!
//! They are data of a system under test and bounded. A status line ends at [`LINE_BYTES_MAX`]; what
//! a longer one holds beyond is skipped. At most [`NEWS_MAX`] news wait for the controller.

use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read};
use std::sync::OnceLock;
use std::thread::{self, Thread};
use targets_core::environment::{NodeEvent, NodeNews};
use targets_core::links::NodeId;
use targets_core::protocol::Note;

/// The longest status line.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// The most news that wait.
const NEWS_MAX: usize = 1 << 16;
/// No process is of this generation.
const NOBODY: u64 = 0;

/// Where news are collected.
#[derive(Debug)]
pub struct NewsDesk {
    parse: fn(&str) -> Option<NodeEvent>,
    state: Mutex<DeskState>,
    start_observer: OnceLock<Box<dyn StartObserver>>,
}

/// Is told of every start of a node's process, whoever has caused it. It must not block.
pub trait StartObserver: std::fmt::Debug + Send + Sync {
    fn node_started(&self, node: NodeId);
}

#[derive(Debug, Default)]
struct DeskState {
    news: VecDeque<NodeNews>,
    /// The running generation by node number.
    generations: Vec<u64>,
    lost: u64,
    /// The thread that last took news, which may be parked until there are more.
    reader: Option<Thread>,
}

impl NewsDesk {
    /// A desk for so many nodes, whose status lines `parse` understands.
    pub fn new(nodes: u8, parse: fn(&str) -> Option<NodeEvent>) -> Self {
        let generations = vec![0; usize::from(nodes)];
        let state = Mutex::new(DeskState { generations, ..DeskState::default() });
        Self { parse, state, start_observer: OnceLock::new() }
    }

    /// A desk keeps its first observer.
    pub(super) fn observe_starts(&self, observer: Box<dyn StartObserver>) {
        self.start_observer.get_or_init(|| observer);
    }

    /// A node's process was started for the so-manieth time.
    pub fn born(&self, node: NodeId, generation: u64) {
        self.lock().generations[usize::from(node.0)] = generation;
        self.start_observer.get().into_iter().for_each(|it| it.node_started(node));
    }

    /// Adds news. `Serving` of a process that has been replaced is old: its successor does not
    /// serve yet.
    pub fn add(&self, node: NodeId, generation: u64, what: NodeEvent) {
        let mut state = self.lock();
        let is_old = state.generations[usize::from(node.0)] != generation;
        if is_old && what == NodeEvent::Serving {
            return;
        }
        if state.news.len() == NEWS_MAX {
            state.lost += 1;
            return;
        }
        if let NodeEvent::Died(_) = what {
            // Its last words may still come.
            state.generations[usize::from(node.0)] = NOBODY;
        }
        // Coverage notes can come with every operation.
        if !matches!(what, NodeEvent::Note(Note::Sometimes { .. })) {
            state.reader.iter().for_each(Thread::unpark);
        }
        state.news.push_back(NodeNews { node, what });
    }

    /// Adds news of a node that do not come from its process.
    pub fn tell(&self, node: NodeId, what: NodeEvent) {
        let generation = self.lock().generations.get(usize::from(node.0)).copied();
        if let Some(generation) = generation {
            self.add(node, generation, what);
        }
    }

    /// Takes all news, oldest first. Later news unpark the calling thread.
    pub fn take(&self) -> Vec<NodeNews> {
        let mut state = self.lock();
        state.reader = Some(thread::current());
        std::mem::take(&mut state.news).into()
    }

    /// How many news were thrown away because nobody took them.
    pub(crate) fn lost(&self) -> u64 {
        self.lock().lost
    }

    fn lock(&self) -> MutexGuard<'_, DeskState> {
        self.state.lock()
    }
}

/// Reads a node's status lines until it closes them.
pub fn read_status(stdout: impl Read, node: NodeId, generation: u64, desk: &NewsDesk) {
    let mut reader = BufReader::new(stdout);
    let mut line = Vec::new();
    let mut is_tail = false;
    loop {
        line.clear();
        match reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line) {
            Ok(0) | Err(_) => return,
            Ok(_) => {}
        }
        let ends = line.last() == Some(&b'\n');
        if !is_tail
            && let Ok(text) = std::str::from_utf8(&line)
            && let Some(event) = (desk.parse)(text.trim_end())
        {
            desk.add(node, generation, event);
        }
        is_tail = !ends;
    }
}

#[cfg(test)]
mod tests {
    use super::{LINE_BYTES_MAX, NewsDesk, read_status};
    use targets_core::environment::NodeEvent;
    use targets_core::links::NodeId;

    fn parse(line: &str) -> Option<NodeEvent> {
        (line == "serving").then_some(NodeEvent::Serving)
    }

    fn heard(printed: &[u8]) -> usize {
        let desk = NewsDesk::new(1, parse);
        read_status(printed, NodeId(0), 0, &desk);
        desk.take().len()
    }

    #[test]
    fn a_status_line_is_heard_and_other_output_is_not() {
        assert_eq!(heard(b"hello\nserving\n\xff\xfe\nserving"), 2);
    }

    #[test]
    fn the_tail_of_an_endless_line_is_not_taken_for_a_line() {
        let mut printed = vec![b'x'; LINE_BYTES_MAX as usize];
        printed.extend(b"serving\nserving\n");
        assert_eq!(heard(&printed), 1);
    }

    #[test]
    fn the_last_words_of_a_replaced_process_do_not_count_as_serving() {
        let desk = NewsDesk::new(1, parse);
        desk.born(NodeId(0), 2);
        desk.add(NodeId(0), 1, NodeEvent::Serving);
        assert_eq!(desk.take(), []);
        desk.add(NodeId(0), 2, NodeEvent::Serving);
        assert_eq!(desk.take().len(), 1);
    }
}
