//! The line protocol that client programs and `stdio` nodes speak.

use super::encoding::Encoding;
use crate::answer::{oversized, program_outcome};
use crate::exact_json;
use checkers_core::history::{Op, Outcome};
use checkers_core::ranges::{DELETE, SCAN};
use serde::Serialize;
use serde_json::{Value, json};
use targets_core::interfaces::Interface;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt};

/// The longest line that is read.
const LINE_BYTES_MAX: u64 = 1 << 20;

#[derive(Serialize)]
struct Request<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<u64>,
    f: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Value>,
    value: Value,
}

pub(super) fn request_line(id: Option<u64>, op: &Op, encoding: &Encoding) -> Vec<u8> {
    let key = op.key.map(|key| encoding.key_json(key));
    let request = Request { id, f: op.f, key, value: encoding.argument(op.f, op.value.to_json()) };
    let mut line = serde_json::to_vec(&request).expect("a request holds nothing but data");
    line.push(b'\n');
    line
}

/// The next line, or as much of it as the limit allows. Nothing at the end of the input.
pub(super) async fn read_line(input: &mut (impl AsyncBufRead + Unpin)) -> Option<Vec<u8>> {
    let mut line = Vec::new();
    let length = input.take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await.ok()?;
    (length > 0).then_some(line)
}

/// A response: its line, and its fields.
#[derive(Debug)]
pub(super) struct Heard {
    pub(super) line: String,
    pub(super) said: Value,
    pub(super) is_json: bool,
    /// Whether `line` is only the beginning of one that exceeds the limit.
    is_oversized: bool,
}

impl Heard {
    pub(super) fn parse(line: &[u8]) -> Option<Self> {
        let is_oversized = line.len() as u64 == LINE_BYTES_MAX && !line.ends_with(b"\n");
        // A program that dies while it writes leaves a partial line, which is not a response.
        let is_sent = is_oversized || line.ends_with(b"\n");
        let line = String::from_utf8_lossy(line).into_owned();
        let parsed = exact_json::parse(&line).ok();
        let is_json = parsed.is_some();
        let said = parsed.or_else(|| malformed_success(&line).filter(|_| is_sent))?;
        Some(Self { line, said, is_json, is_oversized })
    }

    pub(super) fn id(&self) -> Option<u64> {
        self.said["id"].as_u64()
    }

    /// A structured log line may have an `id` and a `type` too, but it also has a message.
    pub(super) fn follows_protocol(&self) -> bool {
        let mut fields = self.said.as_object().into_iter().flat_map(serde_json::Map::keys);
        matches!(self.said["type"].as_str(), Some("ok" | "fail" | "info" | "wrong"))
            && fields.all(|it| ["id", "type", "value", "error", "retry_after"].contains(&&**it))
    }

    pub(super) fn into_outcome(
        mut self,
        interface: Interface,
        op: &Op,
        encoding: &Encoding,
        has_revisions: bool,
    ) -> Outcome {
        if self.is_oversized {
            return oversized(interface, op, &self.line);
        }
        match (interface, op.f, self.said.as_object_mut()) {
            (Interface::Kv, DELETE, Some(fields)) if !has_revisions => {
                fields.insert("value".to_owned(), Value::Null);
            }
            (Interface::Kv, SCAN, Some(fields)) => {
                fields.get_mut("value").into_iter().for_each(|it| encoding.decode_entries(it));
            }
            _ => {}
        }
        self.said.get_mut("value").into_iter().for_each(|it| encoding.decode_json(it));
        program_outcome(interface, op, &self.said, &encoding.decode(&self.line))
    }
}

/// A line that reports success and is not JSON, as an answer without a value. Programs write such
/// lines when they pass on a damaged value, or a `NaN`.
fn malformed_success(line: &str) -> Option<Value> {
    let compact: String = line.split_whitespace().collect();
    let (_, rest) = compact.strip_prefix('{')?.split_once("\"id\":")?;
    let id: u64 = rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()?;
    compact.contains("\"type\":\"ok\"").then(|| json!({"id": id, "type": "ok"}))
}
