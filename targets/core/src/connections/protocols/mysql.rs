//! The protocol of MySQL and MariaDB. The packets of each command are numbered from 0, so its
//! reply begins with number 1. A reply ends with its last result, which has the state of the
//! transaction.

use super::buffer::{Buffer, little_endian};
use super::message::{Detection, Event, Framer, Framing, Outcome, Unreadable};
use super::sql::Session;
use std::collections::VecDeque;

pub(super) const GREETING_BYTES: usize = 6;
const QUIT: u8 = 0x01;
const QUERY: u8 = 0x03;
const PREPARE: u8 = 0x16;
const EXECUTE: u8 = 0x17;
const SEND_LONG_DATA: u8 = 0x18;
const CLOSE: u8 = 0x19;
const FETCH: u8 = 0x1c;
/// MariaDB's execution of a statement for many rows.
const BULK_EXECUTE: u8 = 0xfa;
/// `INIT_DB`, `PING`, `CHANGE_USER`, `STMT_RESET`, `SET_OPTION` and `RESET_CONNECTION`.
const HANDSHAKES: [u8; 6] = [0x02, 0x0e, 0x11, 0x1a, 0x1b, 0x1f];
/// The capabilities of TLS, zlib and zstd.
const UNREADABLE_CAPABILITIES: usize = 0x0800 | 0x20 | 1 << 26;
const IN_TRANSACTION: u8 = 1;
const AUTOCOMMIT: u8 = 2;
const MORE_RESULTS: u8 = 8;
const CURSOR_EXISTS: u8 = 0x40;
/// A packet of this length is continued by the next one.
const PACKET_BYTES_MAX: usize = 0xff_ffff;
/// MariaDB's id of the statement that was prepared last.
const LAST_PREPARED: &[u8] = &[0xff; 4];
const PIPELINED_MAX: usize = 4096;

pub(super) fn detect_greeting(greeting: &[u8]) -> Option<Box<dyn Framer>> {
    matches!(greeting, [_, 0, 0, 0, 10, b'0'..=b'9']).then(|| MySql::boxed(true))
}

pub(super) fn detect(data: &[u8]) -> Detection {
    match data {
        [_, _, _, 0, QUERY | PREPARE | EXECUTE, ..]
            if 4 + little_endian(&data[..3]) == data.len() =>
        {
            Detection::Yes(MySql::boxed(false))
        }
        _ => Detection::No,
    }
}

#[derive(Default)]
struct MySql {
    caller: Buffer,
    server: Buffer,
    awaits_login: bool,
    is_unreadable: bool,
    session: Session,
    /// The commands without a reply.
    unanswered: VecDeque<u8>,
    replies: u64,
    expected: Expected,
    /// Whether the current reply has returned or changed a row.
    has_data: bool,
    is_packet_continued: bool,
}

/// What the server sends next.
#[derive(Clone, Copy, Default, PartialEq)]
enum Expected {
    #[default]
    Reply,
    /// Of a procedure or of several statements, or after the upload of a file.
    FurtherResult,
    Columns,
    Rows,
}

fn next_packet(buffer: &mut Buffer, data: &mut &[u8]) -> Framing<Option<Vec<u8>>> {
    buffer.frame(data, |header: [u8; 4]| Some(4 + little_endian(&header[..3])))
}

/// The rest of the data after a length-encoded integer.
fn skip_integer(data: &[u8]) -> Option<&[u8]> {
    data.get([1, 3, 4, 9, 1][usize::from(data.first()?.saturating_sub(0xfb))]..)
}

/// The low byte of the status in an OK packet, or in the EOF packet that older clients get.
fn status_of(payload: &[u8]) -> Option<u8> {
    match payload {
        [0xfe, _, _, status, _] => Some(*status),
        _ => skip_integer(payload.get(1..)?).and_then(skip_integer)?.first().copied(),
    }
}

impl MySql {
    fn boxed(awaits_login: bool) -> Box<dyn Framer> {
        let mut framer = Self { awaits_login, ..Self::default() };
        (framer.session.has_escapes, framer.session.can_procedures_commit) = (true, true);
        Box::new(framer)
    }

    fn note_status(&mut self, status: u8, events: &mut Vec<Event>) {
        let is_open = status & IN_TRANSACTION != 0;
        events.extend((!is_open).then_some(Event::NoTransaction(self.replies + 1)));
        if self.unanswered.len() == 1 {
            self.session.set_in_transaction(is_open);
            // Without autocommit, the next statement opens a new transaction.
            self.session.set_in_transaction(is_open || status & AUTOCOMMIT == 0);
        }
    }

    /// Returns the outcome if this packet ends the reply.
    fn read_result(&mut self, payload: &[u8], events: &mut Vec<Event>) -> Option<Outcome> {
        let (command, status) = (*self.unanswered.front()?, status_of(payload));
        let has_flag = |flag: u8| status.is_some_and(|it| it & flag != 0);
        // A binary row begins like an OK packet, and those of a cursor come without columns.
        if command == FETCH {
            self.expected = Expected::Rows;
        }
        let begins_result = matches!(self.expected, Expected::Reply | Expected::FurtherResult);
        self.expected = match (self.expected, payload) {
            // MariaDB reports the progress of a statement with this error code.
            (Expected::Reply, [0xff, 0xff, 0xff, ..]) => Expected::FurtherResult,
            (expected, [0xff, 0xff, 0xff, ..]) => expected,
            (_, [0xff, ..]) => return Some(Outcome::Error),
            _ if command == PREPARE => {
                self.session.rename(LAST_PREPARED, payload.get(1..5));
                return Some(Outcome::Empty);
            }
            (_, [0, rows @ ..]) if begins_result => {
                self.has_data |= !rows.starts_with(&[0]);
                return self.end_result(status, events);
            }
            _ if ![QUERY, EXECUTE, BULK_EXECUTE, FETCH].contains(&command) => {
                return Some(Outcome::Data);
            }
            // The server asks for the file of `LOAD DATA LOCAL`.
            (_, [0xfb, ..]) if begins_result => Expected::FurtherResult,
            _ if begins_result => Expected::Columns,
            (Expected::Columns, [3, b'd', b'e', b'f', ..]) => Expected::Columns,
            (Expected::Columns, [0xfe, _, _, _, _]) if !has_flag(CURSOR_EXISTS) => Expected::Rows,
            // Only a row that needs several packets begins like the end of the rows.
            (_, [0xfe, ..]) if !self.is_packet_continued => return self.end_result(status, events),
            _ => {
                self.has_data = true;
                Expected::Rows
            }
        };
        None
    }

    fn end_result(&mut self, status: Option<u8>, events: &mut Vec<Event>) -> Option<Outcome> {
        match status {
            Some(status) if status & MORE_RESULTS != 0 => {
                self.expected = Expected::FurtherResult;
                return None;
            }
            Some(status) => self.note_status(status, events),
            None => {}
        }
        Some(if self.has_data { Outcome::Data } else { Outcome::Empty })
    }
}

impl Framer for MySql {
    fn read_caller(&mut self, data: &mut &[u8], events: &mut Vec<Event>) -> Framing {
        if self.is_unreadable || self.unanswered.len() > PIPELINED_MAX {
            return Err(Unreadable);
        }
        let Some(packet) = next_packet(&mut self.caller, data)? else { return Ok(()) };
        if std::mem::take(&mut self.awaits_login) {
            self.is_unreadable =
                little_endian(packet.get(4..8).ok_or(Unreadable)?) & UNREADABLE_CAPABILITIES != 0;
        }
        let [_, _, _, 0, command, body @ ..] = &packet[..] else { return Ok(()) };
        let id = body.get(..4).unwrap_or_default();
        match *command {
            QUERY => self.session.query(body),
            PREPARE => self.session.prepare(LAST_PREPARED, body),
            EXECUTE | BULK_EXECUTE => {
                self.session.execute(id);
                self.session.add_text(body);
            }
            CLOSE => self.session.rename(id, None),
            QUIT | SEND_LONG_DATA => {}
            code if HANDSHAKES.contains(&code) => {}
            code => self.session.run_command(&format!("command {code:#04x}"), body),
        }
        if ![QUIT, SEND_LONG_DATA, CLOSE].contains(command) {
            self.unanswered.push_back(*command);
            let request = self.session.finish_request(if *command == PREPARE {
                "PREPARE"
            } else {
                "other commands"
            });
            events.push(Event::Request(self.replies + self.unanswered.len() as u64, request));
        }
        Ok(())
    }

    fn read_server(&mut self, data: &mut &[u8], events: &mut Vec<Event>) -> Framing {
        let Some(packet) = next_packet(&mut self.server, data)? else { return Ok(()) };
        let is_continued = little_endian(&packet[..3]) == PACKET_BYTES_MAX;
        let is_continuation = std::mem::replace(&mut self.is_packet_continued, is_continued);
        if is_continuation || self.expected == Expected::Reply && packet[3] != 1 {
            return Ok(());
        }
        if let Some(outcome) = self.read_result(&packet[4..], events) {
            self.unanswered.pop_front();
            (self.expected, self.has_data) = (Expected::Reply, false);
            self.replies += 1;
            events.push(Event::Reply(self.replies, outcome));
        }
        Ok(())
    }

    fn begin_observation(&mut self) {
        self.session.has_opening = false;
    }
}
