//! Reassembles one TCP connection, and pairs its replies with their requests. Pure.

use super::protocols::{Class, Conversation, Event, Outcome, Request, hash};
use super::responses::ErrorResponse;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;

/// Some requests never get a reply, so older ones are forgotten.
const UNANSWERED_MAX: usize = 256;

/// What matters of a packet.
#[derive(Clone, Copy, Debug)]
pub struct TcpSegment<'a> {
    pub from: SocketAddr,
    pub to: SocketAddr,
    pub opens: bool,
    pub finishes: bool,
    pub resets: bool,
    /// Nothing if data is never sent twice.
    pub sequence: Option<u32>,
    /// The sequence number that follows the data which its sender has received.
    pub acknowledgment: Option<u32>,
    pub payload: &'a [u8],
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Decision {
    #[default]
    Pass,
    /// Drop it, and reset both ends.
    Reset,
    /// Keep it until this fault ends.
    Hold(u32),
    /// Drop it, reset the server, and send the caller this response and the end of the stream.
    Respond {
        response: ErrorResponse,
        is_from_server: bool,
    },
    Drop,
}

/// A request that is being sent, or its reply.
#[derive(Clone, Debug)]
pub(super) struct Exchange {
    pub(super) request: Arc<Request>,
    pub(super) request_ns: u64,
    pub(super) reply: Option<Outcome>,
    /// False for the reply to a request that was reported before.
    pub(super) is_new: bool,
    /// Whether it was sent before the reply to an earlier request had reached the caller.
    pub(super) is_pipelined: bool,
    /// The time between the latest reply on its connection and the request.
    pub(super) pause_ns: u64,
    /// The number of the caller's segment that has completed the request.
    segment_number: u64,
    /// Whether the server has reported that no transaction is open after it.
    leaves_no_transaction: bool,
    /// The size classes of the request before it and of its own, which TLS does not hide.
    pub(super) sizes: (usize, usize),
}

impl Exchange {
    pub(super) fn fingerprint(&self) -> u64 {
        hash((self.request.fingerprint, self.reply))
    }

    /// A transaction is one call, which fails at its first statement or at its commit.
    pub(super) fn is_worth_a_step(&self) -> bool {
        self.request.class == Class::Call
            || self.request.class == Class::Opening && self.reply.is_none()
    }

    /// Whether it has committed a transaction although its text does not say so.
    pub(super) fn is_implicit_commit(&self) -> bool {
        self.leaves_no_transaction
            && matches!(self.request.class, Class::Opening | Class::InTransaction)
            && self.reply != Some(Outcome::Error)
            // In MySQL, a query without a transactional table opens no transaction.
            && (self.request.may_write || !self.request.is_read)
    }
}

#[derive(Debug, Default)]
pub(super) struct Connection {
    conversation: Conversation,
    /// The sequence numbers that follow the data of the caller and of the server.
    next_sequences: [Option<u32>; 2],
    unanswered: VecDeque<(u64, Exchange)>,
    previous_size: usize,
    /// Whether its first data is the reply to a request from before the first fault.
    pub(super) begins_with_reply: bool,
    pub(super) is_closed_by_caller: bool,
    pub(super) last_seen_ns: u64,
    pub(super) decision: Decision,
    /// Until then, a reset is put off: requests are delivered, and replies are lost.
    pub(super) reset_due_ns: Option<u64>,
    /// How many segments with new data the caller has sent.
    caller_segments: u64,
    /// Whether the caller sent more before the latest reply. The end of a pipeline that exceeds the
    /// congestion window leaves only after its first replies.
    is_in_pipeline: bool,
    /// The sequence number that follows the latest reply.
    reply_end: Option<u32>,
    last_reply_ns: Option<u64>,
}

impl Connection {
    pub(super) fn begin_observation(&mut self) {
        self.conversation.begin_observation();
        // No step loses an earlier reply, so the pause after it does not matter.
        self.last_reply_ns = None;
    }

    /// The messages that this segment completes.
    pub(super) fn read(
        &mut self,
        segment: TcpSegment<'_>,
        is_from_server: bool,
        now_ns: u64,
    ) -> Vec<Exchange> {
        let data @ [_, ..] = self.unseen_part(segment, is_from_server) else { return Vec::new() };
        self.caller_segments += u64::from(!is_from_server);
        // Nagle's algorithm may send a request just before an earlier reply reaches the caller.
        if !is_from_server && let Some((received, end)) = segment.acknowledgment.zip(self.reply_end)
        {
            self.is_in_pipeline |= received.wrapping_sub(end).cast_signed() < 0;
        }
        let mut events = self.conversation.read(data, is_from_server);
        events.extend(
            std::mem::take(&mut self.begins_with_reply).then(|| Event::Push(Request::default())),
        );
        events.into_iter().filter_map(|event| self.pair(event, now_ns)).collect()
    }

    fn pair(&mut self, event: Event, request_ns: u64) -> Option<Exchange> {
        let mut begin = |request: Request, reply| {
            let size = size_class(request.text.len());
            let sizes = (std::mem::replace(&mut self.previous_size, size), size);
            Exchange {
                request: request.into(),
                request_ns,
                reply,
                is_new: true,
                is_pipelined: self.is_in_pipeline,
                pause_ns: self.last_reply_ns.map_or(0, |it| request_ns.saturating_sub(it)),
                segment_number: self.caller_segments,
                leaves_no_transaction: false,
                sizes,
            }
        };
        Some(match event {
            Event::Push(request) => begin(request, Some(Outcome::Data)),
            Event::Request(number, request) => {
                let mut exchange = begin(request, None);
                self.unanswered.retain(|it| it.0 != number);
                // Requests in one segment count too, since a relay may have joined them by chance.
                exchange.is_pipelined |= !self.unanswered.is_empty();
                self.unanswered.truncate(UNANSWERED_MAX);
                self.unanswered.push_front((number, exchange.clone()));
                exchange
            }
            Event::NoTransaction(number) => {
                let (_, exchange) = self.unanswered.iter_mut().rfind(|it| it.0 == number)?;
                exchange.leaves_no_transaction = true;
                return None;
            }
            Event::Reply(number, outcome) => {
                let position = self.unanswered.iter().rposition(|it| it.0 == number)?;
                let answered = self.unanswered.remove(position)?.1;
                self.is_in_pipeline = self.caller_segments > answered.segment_number;
                (self.reply_end, self.last_reply_ns) = (self.next_sequences[1], Some(request_ns));
                Exchange { reply: Some(outcome), is_new: false, ..answered }
            }
        })
    }

    /// Leaves out what TCP sends again. Segments are seen before any fault of their link, so a gap
    /// is never filled.
    fn unseen_part<'a>(&mut self, segment: TcpSegment<'a>, is_from_server: bool) -> &'a [u8] {
        let TcpSegment { sequence: Some(sequence), payload: payload @ [_, ..], .. } = segment
        else {
            return segment.payload;
        };
        let next = &mut self.next_sequences[usize::from(is_from_server)];
        let repeated = next.unwrap_or(sequence).wrapping_sub(sequence).cast_signed();
        if repeated < 0 {
            (self.conversation, self.unanswered) = Default::default();
        }
        let unseen = payload.get(usize::try_from(repeated).unwrap_or(0)..).unwrap_or_default();
        if !unseen.is_empty() {
            *next = Some(sequence.wrapping_add(payload.len() as u32));
        }
        unseen
    }
}

/// The size of a large request says more about its values than about its kind.
fn size_class(bytes: usize) -> usize {
    if bytes < 128 { bytes } else { bytes.next_power_of_two() }
}
