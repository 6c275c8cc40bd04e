//! How a trace shows the segments between nodes.

use super::tcp::Transmission;
use crate::virtual_time::{Content, Segment};
use serde_json::Value;
use targets_core::links::NodeId;
use targets_core::sim::tracing::Tracer;

/// So much of the data is masked, of which a trace keeps only the beginning.
const SHOWN_BYTES_MAX: usize = 2048;

pub(super) fn trace(tracer: &mut Tracer, now_ns: u64, nodes: usize, it: &Transmission<'_>) {
    match *it {
        Transmission::Sent { id, link: (from, to), segment } if from.max(to) < nodes => {
            let name = |at: usize| NodeId(at as u8).to_string();
            tracer.sent(now_ns, id, (name(from), name(to)), &format_args!("{}", describe(segment)));
        }
        Transmission::Sent { id, .. } => tracer.hide(id),
        Transmission::Arrived { id } => tracer.delivered(now_ns, id),
        Transmission::Lost { id, why } => tracer.lost(now_ns, id, format_args!("{why}")),
    }
}

/// `data: port 6379, 14 bytes: *1 $4 PING`. Each run of unprintable bytes becomes a space.
fn describe(Segment { from, to, content }: &Segment) -> String {
    // The other port is an ephemeral one.
    let port = from.port().min(to.port());
    let bytes = match content {
        Content::Data(bytes) | Content::Datagram(bytes) => bytes,
        Content::Line(line) => return describe_line(line),
        Content::Open => return format!("connect: port {port}"),
        Content::Accepted => return format!("accept: port {port}"),
        Content::Window(_) => return format!("window: port {port}"),
        Content::Probe => return format!("keepalive: port {port}"),
        Content::Finish => return format!("close: port {port}"),
        Content::Reset => return format!("reset: port {port}"),
    };
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(SHOWN_BYTES_MAX)]);
    let text = targets_core::secrets::mask_quoted(&text);
    let words = text.split(|it: char| !it.is_ascii_graphic()).filter(|word| !word.is_empty());
    format!("data: port {port}, {} bytes: {}", bytes.len(), Vec::from_iter(words).join(" "))
}

/// The body of a message in JSON: `read_ok: in_reply_to=7 value=3`.
fn describe_line(line: &str) -> String {
    let message: Value = serde_json::from_str(line).unwrap_or_default();
    let fields = message["body"].as_object().into_iter().flatten();
    let fields = fields.filter(|(name, _)| *name != "type");
    let fields: String = fields.map(|(name, value)| format!(" {name}={value}")).collect();
    let kind = message["body"]["type"].as_str().unwrap_or("message");
    targets_core::secrets::mask_quoted(&format!("{kind}:{fields}"))
}
