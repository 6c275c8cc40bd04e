//! HTTP/2 and gRPC (RFC 9113). A stream may never end, so a request is reported with its first
//! data, and a reply with its headers.
//!
//! HPACK replaces a header that was sent before by an index, so requests have names only if their
//! connection was followed from its preface.

use super::buffer::{Buffer, FRAME_BYTES_MAX, big_endian};
use super::http1::{request, with_body};
use super::message::{ANY, Detection, Event, Framer, Framing, Outcome, Request, UNNAMED};
use super::message::{Unreadable, ZERO, extend_text, literal};
use loona_hpack::Decoder;
use std::collections::BTreeMap;

pub(super) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;
const END_STREAM: u8 = 0x01;
const END_HEADERS: u8 = 0x04;
const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;
const FRAME_HEADER_BYTES: usize = 9;
const STREAMS_MAX: usize = 1024;

pub(super) fn detect(data: &[u8]) -> Detection {
    let from_preface = || {
        let mut decoder = Decoder::new();
        decoder.set_max_allowed_table_size(FRAME_BYTES_MAX);
        Http2 { decoder: Some(decoder), awaits_preface: true, ..Http2::default() }
    };
    let headers = [ZERO, ANY, ANY, HEADERS..=HEADERS, END_HEADERS..=0x2d, ZERO, ANY, ANY, ANY];
    let (ping, window_update) = (literal(b"\0\0\x08\x06"), literal(b"\0\0\x04\x08\0\0"));
    Detection::by_prefix(data, literal(PREFACE), from_preface)
        .or(Detection::by_prefix(data, headers, Http2::default))
        .or(Detection::by_prefix(data, ping.chain([0..=1, ZERO, ZERO, ZERO, ZERO]), Http2::default))
        .or(Detection::by_prefix(data, window_update, Http2::default))
}

#[derive(Default)]
struct Http2 {
    caller: Buffer,
    server: Buffer,
    awaits_preface: bool,
    decoder: Option<Decoder<'static>>,
    header_block: Vec<u8>,
    /// Whether that block ends its stream.
    is_bodiless: bool,
    last_stream: u32,
    /// The requests that have no data yet.
    begun: BTreeMap<u32, Request>,
}

fn next_frame(buffer: &mut Buffer, data: &mut &[u8]) -> Framing<Option<(u32, Vec<u8>)>> {
    let length = |header: [u8; FRAME_HEADER_BYTES]| Some(header.len() + big_endian(&header[..3]));
    Ok(buffer.frame(data, length)?.map(|it| (big_endian(&it[5..9]) as u32 & u32::MAX >> 1, it)))
}

impl Http2 {
    fn finish_request(&mut self, stream: u32, body: &[u8], events: &mut Vec<Event>) {
        events.extend(
            self.begun.remove(&stream).map(|it| Event::Request(stream.into(), with_body(it, body))),
        );
    }

    fn decode_headers(&mut self, stream: u32) -> Framing<Request> {
        let block = std::mem::take(&mut self.header_block);
        let Some(decoder) = &mut self.decoder else {
            return Ok(Request {
                http_stream: Some(stream),
                ..Request::unreadable(UNNAMED, &block)
            });
        };
        let (mut method, mut path, mut others) = (String::new(), String::new(), Vec::new());
        let decoded = decoder.decode_with_cb(&block, |name, value| match &*name {
            b":method" => method = String::from_utf8_lossy(&value).into_owned(),
            b":path" => path = String::from_utf8_lossy(&value).into_owned(),
            _ => {
                [&*name, b": ", &value, b"\r\n"].iter().for_each(|it| extend_text(&mut others, it));
            }
        });
        decoded.map_err(|_| Unreadable)?;
        let mut request =
            request(&method, &path, format!("{method} {path} HTTP/2\r\n").as_bytes(), stream);
        extend_text(&mut request.text, &others);
        Ok(request)
    }
}

impl Framer for Http2 {
    fn read_caller(&mut self, data: &mut &[u8], events: &mut Vec<Event>) -> Framing {
        if self.awaits_preface {
            self.awaits_preface = self.caller.bytes(data, PREFACE.len()).is_none();
            return Ok(());
        }
        let Some((stream, frame)) = next_frame(&mut self.caller, data)? else { return Ok(()) };
        let (kind, flags, payload) = (frame[3], frame[4], &frame[FRAME_HEADER_BYTES..]);
        match kind {
            HEADERS => self.is_bodiless = flags & END_STREAM != 0,
            CONTINUATION => {}
            DATA => {
                self.finish_request(stream, payload, events);
                return Ok(());
            }
            _ => return Ok(()),
        }
        if self.header_block.len() + frame.len() >= FRAME_BYTES_MAX
            || self.begun.len() > STREAMS_MAX
        {
            return Err(Unreadable);
        }
        let has = |flag| usize::from(kind == HEADERS && flags & flag != 0);
        let padding = has(PADDED) * usize::from(payload.first().copied().unwrap_or(0));
        let fragment = has(PADDED) + 5 * has(PRIORITY)..payload.len().saturating_sub(padding);
        self.header_block.extend(payload.get(fragment).ok_or(Unreadable)?);
        if flags & END_HEADERS != 0 {
            let request = self.decode_headers(stream)?;
            // Otherwise, these are trailers.
            if stream > self.last_stream {
                self.last_stream = stream;
                self.begun.insert(stream, request);
            }
            if self.is_bodiless {
                self.finish_request(stream, &[], events);
            }
        }
        Ok(())
    }

    fn read_server(&mut self, data: &mut &[u8], events: &mut Vec<Event>) -> Framing {
        if let Some((stream, frame)) = next_frame(&mut self.server, data)?
            && frame[3] == HEADERS
        {
            self.finish_request(stream, &[], events);
            events.push(Event::Reply(stream.into(), Outcome::Data));
        }
        Ok(())
    }
}
