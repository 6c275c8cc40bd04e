//! HTTP/1 (RFC 9112). A reply is reported with its head, since a caller may act on that alone.

use super::buffer::{Buffer, FRAME_BYTES_MAX};
use super::message::{Detection, Event, Framer, Framing, Outcome, Request, Unreadable};
use super::message::{extend_text, hash, literal, words};
use std::collections::VecDeque;

const METHOD_BYTES_MAX: usize = 12;
const HEADERS_MAX: usize = 128;
const PIPELINED_MAX: usize = 4096;
const WORD_BYTES_MAX: usize = 24;

pub(super) fn detect(data: &[u8]) -> Detection {
    let letters = data.iter().take(METHOD_BYTES_MAX).take_while(|it| it.is_ascii_uppercase());
    let method = std::iter::repeat_n(b'A'..=b'Z', letters.count().max(3));
    Detection::by_prefix(data, method.chain(literal(b" /")), Http1::default)
}

/// A request of either version.
pub(super) fn request(method: &str, target: &str, head: &[u8], stream: u32) -> Request {
    let parts = target.split('?').next().unwrap_or_default().split('/');
    let path = Vec::from_iter(parts.map(|part| if is_word(part) { part } else { "*" })).join("/");
    let is_read = matches!(method, "GET" | "HEAD" | "OPTIONS");
    Request {
        is_read,
        http_stream: Some(stream),
        ..Request::new(&format!("{method} {path}"), head)
    }
}

pub(super) fn with_body(mut request: Request, body: &[u8]) -> Request {
    extend_text(&mut request.text, body);
    Request { fingerprint: hash((request.fingerprint, words(body))), ..request }
}

/// Whether a part of a path is a name, such as `orders` or `shop.v1.Ledger`, and not an id or a
/// token, which would make each call a kind of its own and may be secret.
fn is_word(part: &str) -> bool {
    part.split(['.', '-', '_']).all(|word| {
        let letters = word.strip_suffix(|c: char| c.is_ascii_digit()).filter(|it| *it == "v");
        let letters = letters.unwrap_or(word);
        letters.len() <= WORD_BYTES_MAX && letters.bytes().all(|it| it.is_ascii_alphabetic())
    })
}

/// What a direction expects next.
#[derive(Clone, Copy, Default, PartialEq)]
enum Part {
    #[default]
    Head,
    Body(usize),
    ChunkSize,
    Chunk(usize),
    Trailer,
}

impl Part {
    /// Nothing if the headers give no length.
    fn after(headers: &[httparse::Header<'_>]) -> Option<Self> {
        let value = |name: &str| headers.iter().find(|it| it.name.eq_ignore_ascii_case(name));
        if value("transfer-encoding").is_some() {
            return Some(Self::ChunkSize);
        }
        let length = str::from_utf8(value("content-length")?.value).ok()?.trim().parse().ok()?;
        Some(if length == 0 { Self::Head } else { Self::Body(length) })
    }
}

#[derive(Default)]
struct Direction {
    buffer: Buffer,
    next: Part,
    head: Vec<u8>,
    body: Vec<u8>,
    messages: u64,
}

impl Direction {
    /// Returns a head once it is whole.
    fn read(&mut self, data: &mut &[u8]) -> Framing<Option<Vec<u8>>> {
        if let Part::Body(length) | Part::Chunk(length) = self.next {
            if let Some(bytes) = self.buffer.bytes(data, length) {
                extend_text(&mut self.body, &bytes);
                self.next =
                    if self.next == Part::Body(length) { Part::Head } else { Part::ChunkSize };
            }
            return Ok(None);
        }
        let Some(line) = self.buffer.line(data)? else { return Ok(None) };
        match (self.next, line.trim_ascii().is_empty()) {
            (Part::Head, true) if !self.head.is_empty() => {
                return Ok(Some([std::mem::take(&mut self.head), line].concat()));
            }
            (Part::Head, false) if self.head.len() > FRAME_BYTES_MAX => return Err(Unreadable),
            (Part::Head, false) => self.head.extend(line),
            (Part::ChunkSize, false) => {
                self.next = match httparse::parse_chunk_size(&line) {
                    Ok(httparse::Status::Complete((_, 0))) => Part::Trailer,
                    Ok(httparse::Status::Complete((_, size))) => Part::Chunk(size as usize),
                    _ => return Err(Unreadable),
                };
            }
            (Part::Trailer, true) => self.next = Part::Head,
            _ => {}
        }
        Ok(None)
    }
}

#[derive(Default)]
struct Http1 {
    caller: Direction,
    server: Direction,
    /// The request whose body is under way.
    begun: Option<Request>,
    /// For each request without a reply, whether its method is `HEAD`.
    unanswered: VecDeque<bool>,
    has_switched: bool,
}

impl Http1 {
    fn finish_request(&mut self, events: &mut Vec<Event>) {
        let request = self.begun.take().map(|it| with_body(it, &self.caller.body));
        events.extend(request.map(|it| Event::Request(self.caller.messages, it)));
    }
}

impl Framer for Http1 {
    fn read_caller(&mut self, data: &mut &[u8], events: &mut Vec<Event>) -> Framing {
        if self.has_switched || self.unanswered.len() > PIPELINED_MAX {
            return Err(Unreadable);
        }
        if let Some(head) = self.caller.read(data)? {
            let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
            let mut parsed = httparse::Request::new(&mut headers);
            parsed.parse(&head).map_err(|_| Unreadable)?;
            let (method, target) = parsed.method.zip(parsed.path).ok_or(Unreadable)?;
            self.begun = Some(request(method, target, &head, 0));
            self.unanswered.push_back(method == "HEAD");
            self.caller.next = Part::after(parsed.headers).unwrap_or_default();
            self.caller.body.clear();
            self.caller.messages += 1;
        }
        if self.caller.next == Part::Head {
            self.finish_request(events);
        }
        Ok(())
    }

    fn read_server(&mut self, data: &mut &[u8], events: &mut Vec<Event>) -> Framing {
        // A text protocol may have commands that only begin like a request.
        if self.has_switched || self.caller.messages == 0 {
            return Err(Unreadable);
        }
        let Some(head) = self.server.read(data)? else { return Ok(()) };
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut parsed = httparse::Response::new(&mut headers);
        parsed.parse(&head).map_err(|_| Unreadable)?;
        let status = parsed.code.ok_or(Unreadable)?;
        self.has_switched = status == 101;
        if status < 200 && !self.has_switched {
            return Ok(());
        }
        let has_body = self.unanswered.pop_front() != Some(true) && ![204, 304].contains(&status);
        // A server need not wait for the body.
        if self.unanswered.is_empty() {
            self.finish_request(events);
        }
        if has_body {
            self.server.next = Part::after(parsed.headers).unwrap_or(Part::Body(usize::MAX));
        }
        let digits =
            if let Part::Body(length) = self.server.next { length.to_string().len() } else { 0 };
        self.server.messages += 1;
        events.push(Event::Reply(self.server.messages, Outcome::Status(status, digits)));
        Ok(())
    }
}
