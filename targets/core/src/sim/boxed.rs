//! A protocol in a box, so that the code of the world is built once and not for every system.
//!
//! ```text
//!   World<Boxed> --- Input of parcels ---> Live<P>: opens them, steps P, packs what P wants
//!                <-- Effects of parcels --
//! ```
//!
//! A parcel never leaves the process: it is not encoded, and what is in it was put in by the same
//! protocol.

use super::speech::{Speech, encoded_size};
use crate::links::NodeId;
use crate::protocol::{Context, Effect, Input, Protocol};
use crate::service::Service;
use crate::vec_map::VecMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::any::Any;
use std::fmt;

/// A message, record, request or answer of some protocol.
pub(crate) struct Parcel(Box<dyn Content>);

trait Content: Any + fmt::Debug + Send {
    fn copy(&self) -> Parcel;
}

impl<T: Any + Clone + fmt::Debug + Send> Content for T {
    fn copy(&self) -> Parcel {
        Parcel::new(self.clone())
    }
}

impl Parcel {
    fn new<T: Content>(content: T) -> Self {
        Self(Box::new(content))
    }

    fn open<T: Any>(self) -> T {
        let content: Box<dyn Any> = self.0;
        *content.downcast().expect("a parcel is opened by the protocol that packed it")
    }

    fn look<T: Any>(&self) -> &T {
        let content: &dyn Any = &*self.0;
        content.downcast_ref().expect("a parcel is looked into by the protocol that packed it")
    }
}

impl Clone for Parcel {
    fn clone(&self) -> Self {
        self.0.copy()
    }
}

impl fmt::Debug for Parcel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Protocols have to say how their messages are written, for real nodes. A world writes none.
impl Serialize for Parcel {
    fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        Err(serde::ser::Error::custom("parcels do not leave the simulated world"))
    }
}

impl<'de> Deserialize<'de> for Parcel {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(serde::de::Error::custom("parcels do not come from outside the simulated world"))
    }
}

/// A protocol that runs in a box.
pub(crate) struct Boxed(Box<dyn Steps>);

trait Steps: Send {
    fn step(&mut self, context: Context, input: Input<Boxed>, effects: &mut Vec<Effect<Boxed>>);
    fn describe(&self) -> String;
    fn timer(&self, number: usize) -> String;
}

/// How nodes of a protocol are set up, and so which one it is.
#[derive(Debug)]
pub(crate) struct Setup(Box<dyn Kind>);

trait Kind: fmt::Debug + Send {
    fn copy(&self) -> Setup;
    fn recover(&self, me: NodeId, records: Vec<&Parcel>) -> Boxed;
    fn reads_wall_clock(&self) -> bool;
}

impl Clone for Setup {
    fn clone(&self) -> Self {
        self.0.copy()
    }
}

impl Protocol for Boxed {
    type Message = Parcel;
    type Record = Parcel;
    type Request = Parcel;
    type Response = Parcel;
    /// The place of a timer among those that the node has set, in the order of their first use.
    type Timer = usize;
    type Config = Setup;

    fn recover(me: NodeId, Setup(kind): Setup, records: Vec<Parcel>) -> Self {
        kind.recover(me, records.iter().collect())
    }

    fn reads_wall_clock(Setup(kind): &Setup) -> bool {
        kind.reads_wall_clock()
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        self.0.step(context, input, effects);
    }
}

/// The configuration of a protocol, which is the same for all its nodes.
struct Config<P: Protocol>(P::Config);

impl<P: Protocol> fmt::Debug for Config<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<P: Service + Send + 'static> Kind for Config<P> {
    fn copy(&self) -> Setup {
        Setup(Box::new(Self(self.0.clone())))
    }

    fn recover(&self, me: NodeId, records: Vec<&Parcel>) -> Boxed {
        let records =
            records.into_iter().map(|parcel| parcel.look::<P::Record>().clone()).collect();
        let protocol = P::recover(me, self.0.clone(), records);
        let timers = TimerNumbers { timers: Vec::new(), numbers: VecMap::new() };
        Boxed(Box::new(Live { protocol, timers, effects: Vec::new() }))
    }

    fn reads_wall_clock(&self) -> bool {
        P::reads_wall_clock(&self.0)
    }
}

/// A node that runs.
struct Live<P: Protocol> {
    protocol: P,
    timers: TimerNumbers<P::Timer>,
    /// Empty between two steps.
    effects: Vec<Effect<P>>,
}

impl<P: Service + Send> Steps for Live<P> {
    fn step(&mut self, context: Context, input: Input<Boxed>, effects: &mut Vec<Effect<Boxed>>) {
        let input = match input {
            Input::Start => Input::Start,
            Input::Message { from, message } => Input::Message { from, message: message.open() },
            Input::Request { id, request } => Input::Request { id, request: request.open() },
            Input::Timer(number) => Input::Timer(self.timers.timers[number]),
        };
        self.protocol.step(context, input, &mut self.effects);
        for effect in self.effects.drain(..) {
            // Most effects are messages, and these are written straight to their place.
            if let Effect::Send { to, message } = effect {
                let message = Parcel::new(message);
                effects.extend(std::iter::once_with(|| Effect::Send { to, message }));
            } else {
                effects.push(packed(effect, &mut self.timers));
            }
        }
    }

    fn describe(&self) -> String {
        self.protocol.describe()
    }

    fn timer(&self, number: usize) -> String {
        format!("{:?}", self.timers.timers[number])
    }
}

/// The timers that a node has set so far. It may set a new one for each request.
struct TimerNumbers<T> {
    timers: Vec<T>,
    numbers: VecMap<T, usize>,
}

#[inline]
fn packed<P: Protocol>(effect: Effect<P>, known: &mut TimerNumbers<P::Timer>) -> Effect<Boxed> {
    let all = |records: Vec<P::Record>| {
        // To collect would keep the larger memory of the records, or shrink it.
        let mut parcels = Vec::with_capacity(records.len());
        parcels.extend(records.into_iter().map(Parcel::new));
        parcels
    };
    let mut number = |timer| {
        *known.numbers.entry(timer).or_insert_with(|| {
            known.timers.push(timer);
            known.timers.len() - 1
        })
    };
    match effect {
        Effect::Send { to, message } => Effect::Send { to, message: Parcel::new(message) },
        Effect::Reply { id, response } => Effect::Reply { id, response: Parcel::new(response) },
        Effect::Persist { records, durable } => Effect::Persist { records: all(records), durable },
        Effect::Checkpoint(records) => Effect::Checkpoint(all(records)),
        Effect::SetTimer { timer, after_ns } => Effect::SetTimer { timer: number(timer), after_ns },
        Effect::CancelTimer(timer) => Effect::CancelTimer(number(timer)),
        Effect::Note(note) => Effect::Note(note),
    }
}

/// A protocol's configuration, for a world that does not know its type.
pub(super) fn setup<P: Service + Send + 'static>(config: P::Config) -> Setup {
    Setup(Box::new(Config::<P>(config)))
}

/// How clients speak with a protocol in a box.
pub(super) fn speech<P: Service>() -> Speech<Boxed> {
    Speech {
        recover: |me, Setup(kind), records| kind.recover(me, records),
        request: |session, through, op| P::request_in(session, through, op).map(Parcel::new),
        answer: |through, op, response| P::answer_through(through, op, response.open()),
        lost: P::lost_through,
        remember: |session, response| P::remember(session, response.look()),
        member_request: |change| P::member_request(change).map(Parcel::new),
        member_answer: |response| P::member_answer(response.open()),
        describe: |Boxed(node)| node.describe(),
        encoded_size: |message| encoded_size::<P::Message>(message.look()),
        timer: |Boxed(node), number| node.timer(number),
    }
}
