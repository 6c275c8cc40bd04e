//! Turns the two byte streams of a connection into requests and replies. Pure.
//!
//! A message is reported with its last byte, so a fault that takes that segment keeps it from
//! arriving whole. To add a protocol, implement [`Framer`] in a file, and list it in `DETECTORS`.

mod amqp;
mod buffer;
mod http1;
mod http2;
mod kafka;
mod message;
mod mongodb;
mod mysql;
mod postgres;
mod redis;
mod sql;
#[cfg(test)]
pub(super) mod tests;
mod turns;

pub use message::UNNAMED;
pub(super) use message::{Class, Event, Outcome, Request, hash};

use message::{Detection, Framer, Unreadable};
use turns::Turns;

/// Each gets the beginning of a caller's turn. The first that does not rule it out decides.
const DETECTORS: [fn(&[u8]) -> Detection; 8] = [
    mysql::detect,
    postgres::detect,
    kafka::detect,
    http2::detect,
    amqp::detect,
    http1::detect,
    redis::detect,
    mongodb::detect,
];

/// Follows one connection. Without a known protocol it follows turns, and tries again with each,
/// because a fault may begin in the middle of a connection.
#[derive(Default)]
pub(super) struct Conversation {
    framer: Option<Box<dyn Framer>>,
    turns: Turns,
    /// The few bytes of the caller that do not show the protocol yet.
    undecided: Vec<u8>,
    /// The first bytes of a server that speaks first.
    greeting: Vec<u8>,
    has_caller_spoken: bool,
}

impl std::fmt::Debug for Conversation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Conversation").finish_non_exhaustive()
    }
}

impl Conversation {
    pub(super) fn read(&mut self, data: &[u8], is_from_server: bool) -> Vec<Event> {
        let (mut events, undecided) = (Vec::new(), std::mem::take(&mut self.undecided));
        let whole;
        let mut data = data;
        if !self.has_caller_spoken {
            self.note_greeting(data, is_from_server);
        }
        if is_from_server {
            self.turns.read(&undecided, false, &mut events);
        } else if self.framer.is_none() && !self.turns.awaits_reply() {
            whole = [&undecided, data].concat();
            data = &whole;
            match DETECTORS.iter().map(|it| it(data)).find(|it| !matches!(it, Detection::No)) {
                Some(Detection::Yes(framer)) => self.framer = Some(framer),
                Some(_) => {
                    self.undecided = whole;
                    return events;
                }
                None => {}
            }
        }
        while let (Some(framer), before @ [_, ..]) = (&mut self.framer, data) {
            let result = match is_from_server {
                true => framer.read_server(&mut data, &mut events),
                false => framer.read_caller(&mut data, &mut events),
            };
            if let Err(Unreadable) = result {
                (self.framer, data) = (None, before);
            }
        }
        self.turns.read(data, is_from_server, &mut events);
        events
    }

    fn note_greeting(&mut self, data: &[u8], is_from_server: bool) {
        if is_from_server {
            self.greeting.extend(data.iter().take(mysql::GREETING_BYTES - self.greeting.len()));
        } else {
            (self.framer, self.has_caller_spoken) = (mysql::detect_greeting(&self.greeting), true);
        }
    }

    /// Lets the next statement of an open transaction count as its first.
    pub(super) fn begin_observation(&mut self) {
        self.framer.iter_mut().for_each(|it| it.begin_observation());
    }
}
