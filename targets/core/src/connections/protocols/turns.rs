//! The fallback for unknown and encrypted protocols: a request is the first data of a caller's
//! turn, and its reply is the next data of the server.

use super::message::{Event, Outcome, Request, SQL_VERBS, UNNAMED, contains, hash, words};

/// No framer gives a request this number.
const TURN: u64 = u64::MAX;
/// Version 0.2 named a request by a verb of SQL within so many bytes.
const VERB_WITHIN_BYTES: usize = 24;

#[derive(Default)]
pub(super) struct Turns {
    awaits_reply: bool,
    previous: u64,
}

impl Turns {
    pub(super) fn awaits_reply(&self) -> bool {
        self.awaits_reply
    }

    pub(super) fn read(&mut self, data: &[u8], is_from_server: bool, events: &mut Vec<Event>) {
        if data.is_empty() || self.awaits_reply != is_from_server {
            return;
        }
        self.awaits_reply = !is_from_server;
        let is_binary = data.iter().any(|it| it.is_ascii_control() && !it.is_ascii_whitespace())
            || str::from_utf8(data).is_err_and(|it| it.error_len().is_some());
        if is_from_server {
            let size =
                if is_binary { data.len() } else { data.split(u8::is_ascii_whitespace).count() };
            return events.push(Event::Reply(TURN, Outcome::Size(size)));
        }
        let word_count = if is_binary { 0 } else { words(data).len() };
        let mut request = if word_count == 0 {
            Request::unreadable(UNNAMED, data)
        } else {
            Request::new(UNNAMED, data)
        };
        // A lone word gets its meaning from the request before it.
        let previous = std::mem::replace(&mut self.previous, request.fingerprint);
        request.fingerprint = hash((request.fingerprint, (word_count == 1).then_some(previous)));
        let start = &data[..data.len().min(VERB_WITHIN_BYTES)];
        request.former_name = SQL_VERBS.into_iter().find(|it| contains(start, it.as_bytes()));
        let is_tls_handshake = matches!(data, [0x16, 0x03, 0..=4, ..]);
        events.push(Event::Request(TURN, request.handshake_if(is_tls_handshake)));
    }
}
