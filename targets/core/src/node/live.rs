//! A protocol as the driver sees it: bytes come in, and bytes leave. The loop with its sockets and
//! files is built once, and only this for each protocol.

use super::incoming::Callers;
use super::peers::Peers;
use super::status::Reporter;
use super::turn::{Output, OutputOf, TimerChange, Turn, Writes};
use super::wal::{DiskProbe, Recovery, Wal, WalError};
use super::wire;
use crate::links::NodeId;
use crate::protocol::{Context, Effect, Input, Protocol, RequestId};
use crate::timers::Timers;
use bytes::Bytes;
use std::path::Path;

/// What a node takes in.
#[derive(Debug)]
pub(super) enum Given {
    /// It begins.
    Start,
    /// A peer has sent this.
    Message(NodeId, Bytes),
    /// A client asks for this.
    Request(RequestId, Bytes),
    /// The first timer is due.
    Timer,
}

/// Where outputs go.
pub(super) struct Exits<'a> {
    pub(super) peers: &'a Peers,
    pub(super) callers: &'a Callers,
    pub(super) reporter: &'a mut Reporter,
    pub(super) now_ns: u64,
}

/// A protocol that runs, with its timers and its turn.
pub(super) trait Steps {
    /// Takes something in, and joins what follows to the turn. `false` if nobody can read it.
    fn step(&mut self, context: Context, given: Given) -> Result<bool, WalError>;

    /// When the first timer is due.
    fn next_timer_ns(&self) -> Option<u64>;

    /// What the turn writes.
    fn writes(&mut self) -> &mut Writes;

    /// Lets out what waits for nothing.
    fn let_out_at_once(&mut self, exits: &mut Exits<'_>);

    /// Lets out what has waited for the batch, which ends the turn.
    fn let_out_the_rest(&mut self, exits: &mut Exits<'_>);
}

/// What a node finds when it begins.
pub(super) struct Begun<'a> {
    pub(super) wal: Wal,
    pub(super) boot: u64,
    pub(super) recovered_records: usize,
    /// The length of the torn tail that was cut off the log.
    pub(super) torn_bytes: u64,
    pub(super) reads_wall_clock: bool,
    pub(super) node: Box<dyn Steps + 'a>,
}

/// Reads the disk of a node, and begins where its last life has ended.
pub(super) fn begin<'a, P: Protocol + 'a>(
    me: NodeId,
    config: P::Config,
    directory: &Path,
    probe: Option<DiskProbe>,
) -> Result<Begun<'a>, WalError> {
    let (wal, recovery) = Wal::open::<P::Record>(directory, probe)?;
    let Recovery { records, next_sequence, boot, torn_bytes } = recovery;
    let recovered_records = records.len();
    let reads_wall_clock = P::reads_wall_clock(&config);
    let node = Box::new(Live::<P> {
        protocol: P::recover(me, config, records),
        timers: Timers::default(),
        turn: Turn::new(next_sequence),
        effects: Vec::new(),
    });
    Ok(Begun { wal, boot, recovered_records, torn_bytes, reads_wall_clock, node })
}

struct Live<P: Protocol> {
    protocol: P,
    timers: Timers<P::Timer>,
    turn: Turn<P>,
    /// Empty between two steps.
    effects: Vec<Effect<P>>,
}

impl<P: Protocol> Live<P> {
    fn read(&mut self, context: Context, given: Given) -> Option<Input<P>> {
        Some(match given {
            Given::Start => Input::Start,
            Given::Message(from, payload) => {
                Input::Message { from, message: wire::decode(&payload)? }
            }
            Given::Request(id, payload) => Input::Request { id, request: wire::decode(&payload)? },
            Given::Timer => Input::Timer(self.timers.take_due(context.now_ns)?),
        })
    }
}

impl<P: Protocol> Steps for Live<P> {
    fn step(&mut self, context: Context, given: Given) -> Result<bool, WalError> {
        let Some(input) = self.read(context, given) else { return Ok(false) };
        self.protocol.step(context, input, &mut self.effects);
        let timers = &mut self.timers;
        self.turn.join(context.now_ns, self.effects.drain(..), |change| match change {
            TimerChange::Set { timer, deadline_ns } => timers.set(timer, deadline_ns),
            TimerChange::Cancel(timer) => timers.cancel(timer),
        })?;
        Ok(true)
    }

    fn next_timer_ns(&self) -> Option<u64> {
        self.timers.next_ns()
    }

    fn writes(&mut self) -> &mut Writes {
        &mut self.turn.writes
    }

    fn let_out_at_once(&mut self, exits: &mut Exits<'_>) {
        let_out::<P>(&mut self.turn.at_once, exits);
    }

    fn let_out_the_rest(&mut self, exits: &mut Exits<'_>) {
        let_out::<P>(&mut self.turn.then, exits);
        self.turn.clear();
    }
}

fn let_out<P: Protocol>(outputs: &mut Vec<OutputOf<P>>, exits: &mut Exits<'_>) {
    for output in outputs.drain(..) {
        match output {
            Output::Send { to, message } => exits.peers.send(to, &message),
            Output::Reply { id, response } => exits.callers.reply(id, &response),
            Output::Note(note) => exits.reporter.note(note, exits.now_ns),
        }
    }
}
