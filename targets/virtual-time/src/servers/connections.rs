//! Carries out the decisions of the interceptor on simulated connections.

use super::ServerWorld;
use crate::virtual_time::{Content, Segment};
use targets_core::connections::{Decision, Hits, Interceptor, TcpSegment};
use targets_core::links::Endpoint;
use targets_core::markers::{PacketMarkers, Passage};

#[derive(Debug, Default)]
pub(super) struct Connections {
    pub(super) interceptor: Interceptor,
    /// With their faults and links. The window of each connection bounds them.
    held: Vec<(u32, (usize, usize), Segment)>,
    pub(super) markers: Option<PacketMarkers>,
}

fn as_tcp(Segment { from, to, content }: &Segment) -> TcpSegment<'_> {
    TcpSegment {
        from: (*from).into(),
        to: (*to).into(),
        opens: *content == Content::Open,
        finishes: *content == Content::Finish,
        resets: *content == Content::Reset,
        sequence: None,
        acknowledgment: None,
        payload: content.payload(),
    }
}

impl ServerWorld {
    pub(super) fn trace_markers(
        &mut self,
        passage: Passage,
        link: (usize, usize),
        segment: &Segment,
    ) {
        match (&mut self.connections.markers, &segment.content) {
            (None, _) => {}
            (Some(markers), content @ (Content::Datagram(_) | Content::Line(_))) => {
                markers.observe_datagram(passage, link, self.now_ns, content.payload());
            }
            (Some(markers), _) => {
                markers.observe_segment(passage, link, self.now_ns, &as_tcp(segment));
            }
        }
    }

    pub(super) fn send_unless_intercepted(&mut self, link: (usize, usize), segment: Segment) {
        self.trace_markers(Passage::Entry, link, &segment);
        let Segment { from, to, ref content } = segment;
        if self.connections.interceptor.is_idle()
            || matches!(content, Content::Datagram(_) | Content::Line(_))
        {
            return self.send_over(link, segment);
        }
        let ends = [link.0, link.1].map(|it| Endpoint::at(it, self.clients_at())).into();
        match self.connections.interceptor.inspect(ends, as_tcp(&segment), self.now_ns) {
            Decision::Pass => self.send_over(link, segment),
            Decision::Hold(id) => self.connections.held.push((id, link, segment)),
            Decision::Drop => {}
            Decision::Respond { response, is_from_server } => {
                let (link, from, to) =
                    if is_from_server { (link, from, to) } else { ((link.1, link.0), to, from) };
                for content in [Content::Data(response.bytes()), Content::Finish] {
                    self.send_over(link, Segment { from, to, content });
                }
                let reset = Segment { from: to, to: from, content: Content::Reset };
                self.send_over((link.1, link.0), reset);
            }
            Decision::Reset => {
                self.send_over(link, Segment { from, to, content: Content::Reset });
                self.send_over(
                    (link.1, link.0),
                    Segment { from: to, to: from, content: Content::Reset },
                );
            }
        }
    }

    pub(super) fn release_connections(&mut self, id: u32) -> Hits {
        for (_, link, segment) in
            Vec::from_iter(self.connections.held.extract_if(.., |it| it.0 == id))
        {
            self.send_over(link, segment);
        }
        self.connections.interceptor.end(id, self.now_ns)
    }

    fn send_over(&mut self, link: (usize, usize), segment: Segment) {
        self.with_tcp(|tcp, moment| tcp.send(moment, link, segment));
    }
}
