//! A command of `[workload]`, whose answer may have any type of RESP2 or RESP3.
//!
//! Source: <https://redis.io/docs/latest/develop/reference/protocol-spec/>

use super::super::wire::{NoReply, Wire};
use super::answer::{ANSWER_BYTES_MAX, malformed, read_bulk, read_line, short, write_commands};
use crate::answer::text_of_bytes;
use checkers_core::sorting::SharedSort;
use serde_json::{Value, json};
use tokio::io::{AsyncBufRead, AsyncReadExt};

/// `COMMAND DOCS` has the deepest answers of Redis.
const DEPTH_MAX: u32 = 32;

/// The first byte of a message that answers no command.
const PUSH: u8 = b'>';

/// A result, or the error with which the server has answered.
type Reply = Result<Value, String>;

/// The words of the command are separated and quoted as in a shell.
pub(super) async fn send(wire: &mut Wire, command: &str) -> Result<Reply, NoReply> {
    let Some(words) = shlex::split(command).filter(|words| !words.is_empty()) else {
        return Ok(Err("the command is empty, or has an unclosed quote".to_owned()));
    };
    write_commands(wire, &[words]).await?;
    let reply = read(&mut wire.take(ANSWER_BYTES_MAX), DEPTH_MAX).await?;
    match wire.buffer() {
        [] | [PUSH, ..] => Ok(reply),
        // Every later command would get the answer to the one before it.
        more => Err(NoReply::Unreadable(format!("a second reply: {}", text_of_bytes(more)))),
    }
}

async fn read<R: AsyncBufRead + Unpin + Send>(from: &mut R, depth: u32) -> Result<Reply, NoReply> {
    loop {
        let line = read_line(from).await?;
        let whole = line.strip_suffix(b"\r\n").and_then(<[u8]>::split_first);
        let Some((&kind, rest)) = whole else { return Err(malformed(&line)) };
        let text = text_of_bytes(rest);
        let number = || text.parse::<i64>().map_err(|_| malformed(&line));
        return Ok(Ok(match kind {
            // Doubles and big numbers keep their digits.
            b'+' | b',' | b'(' => text.into(),
            b'-' => return Ok(Err(short(&text))),
            b':' => number()?.into(),
            b'#' => (text == "t").into(),
            b'_' => Value::Null,
            b'$' | b'*' if number()? < 0 => Value::Null,
            b'$' | b'=' => {
                let bytes = read_bulk(from, number()?.unsigned_abs()).await?;
                // A verbatim string begins with its format, such as `txt:`.
                text_of_bytes(bytes.get(if kind == b'=' { 4 } else { 0 }..).unwrap_or_default())
                    .into()
            }
            b'!' => {
                let error = read_bulk(from, number()?.unsigned_abs()).await?;
                return Ok(Err(short(&text_of_bytes(&error))));
            }
            b'*' | b'~' | b'%' | b'|' | PUSH if depth > 0 => {
                let width = if matches!(kind, b'%' | b'|') { 2 } else { 1 };
                let mut items = Vec::new();
                for _ in 0..number()?.saturating_mul(width) {
                    let item = Box::pin(read(from, depth - 1)).await?;
                    items.push(item.unwrap_or_else(|why| json!({ "error": why })));
                }
                // Attributes and pushes precede the reply.
                let Some(value) = aggregate(kind, items) else { continue };
                value
            }
            _ => return Err(malformed(&line)),
        }));
    }
}

fn aggregate(kind: u8, mut items: Vec<Value>) -> Option<Value> {
    match kind {
        b'*' => Some(items.into()),
        b'~' => {
            items.shared_sort_by_key(Value::to_string);
            Some(items.into())
        }
        b'%' => {
            let name = |key: &Value| key.as_str().map_or_else(|| key.to_string(), str::to_owned);
            Some(items.chunks(2).map(|pair| (name(&pair[0]), pair[1].clone())).collect())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{DEPTH_MAX, NoReply, Reply, json, read};
    use futures_util::FutureExt;
    use targets_core::seed::Seed;

    fn heard(bytes: &[u8]) -> Result<Reply, NoReply> {
        read(&mut &bytes[..], DEPTH_MAX).now_or_never().unwrap()
    }

    #[test]
    fn maps_get_their_names_and_sets_an_order() {
        let bytes = b">1\r\n+push\r\n%3\r\n+set\r\n~2\r\n:2\r\n:1\r\n:7\r\n$1\r\n\xff\r\n+list\r\n\
                      *4\r\n_\r\n,1.50\r\n#t\r\n-ERR inner\r\n";
        let list = json!([null, "1.50", true, { "error": "ERR inner" }]);
        assert_eq!(heard(bytes).unwrap(), Ok(json!({ "set": [1, 2], "7": "\\xff", "list": list })));
        assert_eq!(heard(b"-ERR no such key\r\n").unwrap(), Err("ERR no such key".to_owned()));
    }

    #[test]
    fn arbitrary_bytes_cost_neither_memory_nor_stack() {
        for hostile in ["%1\r\n".repeat(100_000), "%9223372036854775807\r\n".to_owned()] {
            assert!(heard(hostile.as_bytes()).is_err());
        }
        let mut stream = Seed(1).stream("replies");
        let pieces = ["*", "%", "~", "|", ">", "$", "!", ":", "_", "-", "1", "2", "\r\n", "1\r\n"];
        let replies = (0..20_000).map(|_| {
            String::from_iter((0..stream.below(12)).map(|_| *stream.pick(&pieces).unwrap()))
        });
        let readable = replies.filter(|reply| heard(reply.as_bytes()).is_ok()).count();
        assert!((1..20_000).contains(&readable));
    }
}
