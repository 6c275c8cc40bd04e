//! An answer of a Redis server, read from its connection.
//!
//! ```text
//!   +OK   -ERR why   :12   $2 42   $-1   *2 ...      each line ends with a carriage return
//! ```
//!
//! Bounded in length and in depth, which is why no library reads it: those that there are go as
//! deep as the server says, until their stack is used up.

use super::super::wire::{NoReply, Wire};
use checkers_core::client_error::TOO_LONG;
use std::fmt;
use std::io::Error;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt};

type Result<T> = std::result::Result<T, NoReply>;

/// How much a server may answer to one command.
pub(super) const ANSWER_BYTES_MAX: u64 = 16 << 20;

/// How much of what a server complains about is kept.
const WHY_CHARS_MAX: usize = 200;

/// A list of a transaction's answers, which are lists.
const DEPTH_MAX: u32 = 2;

/// What a server says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// A text, also one that the protocol calls a status.
    Text(String),
    /// A number.
    Number(i64),
    /// Nothing is there.
    Nil,
    /// Several answers.
    List(Vec<Answer>),
    /// An error, which begins with its code.
    Error(String),
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => write!(f, "{text:?}"),
            Self::Number(number) => write!(f, "{number}"),
            Self::Nil => f.write_str("nil"),
            Self::Error(why) => write!(f, "(error) {why}"),
            Self::List(list) => {
                let elements: Vec<String> = list.iter().map(Self::to_string).collect();
                write!(f, "[{}]", elements.join(" "))
            }
        }
    }
}

pub(super) async fn write_commands(wire: &mut Wire, commands: &[Vec<String>]) -> Result<()> {
    let mut bytes = Vec::new();
    for words in commands {
        bytes.extend(format!("*{}\r\n", words.len()).into_bytes());
        for word in words {
            bytes.extend(format!("${}\r\n{word}\r\n", word.len()).into_bytes());
        }
    }
    if let Err(error) = wire.get_mut().write_all(&bytes).await {
        // A server that has closed the connection may have sent a TLS alert with its reason.
        return Err(wire.fill_buf().await.err().unwrap_or(error).into());
    }
    Ok(())
}

/// What a server complains about, as one line of bounded length.
pub(super) fn short(text: &str) -> String {
    text.chars().filter(|one| !one.is_control()).take(WHY_CHARS_MAX).collect()
}

/// Reads the next answer.
///
/// # Errors
/// The connection ends, or what comes is no answer of Redis.
pub(super) async fn read(from: &mut (impl AsyncBufRead + Unpin + Send)) -> Result<Answer> {
    let mut bounded = from.take(ANSWER_BYTES_MAX);
    one(&mut bounded, DEPTH_MAX).await
}

/// With its line break.
pub(super) async fn read_line(from: &mut (impl AsyncBufRead + Unpin)) -> Result<Vec<u8>> {
    let mut line = Vec::new();
    from.read_until(b'\n', &mut line).await?;
    if line.ends_with(b"\n") { Ok(line) } else { Err(closed()) }
}

async fn one<R: AsyncBufRead + Unpin + Send>(from: &mut R, depth: u32) -> Result<Answer> {
    let line = read_line(from).await?;
    let whole = line.strip_suffix(b"\r\n").and_then(<[u8]>::split_first);
    let Some((kind, rest)) = whole else { return Err(malformed(&line)) };
    let text = || String::from_utf8_lossy(rest).into_owned();
    let number = || text().parse::<i64>().map_err(|_| malformed(&line));
    match kind {
        b'+' => Ok(Answer::Text(text())),
        b'-' => Ok(Answer::Error(text())),
        b':' => Ok(Answer::Number(number()?)),
        b'$' | b'*' if number()? < 0 => Ok(Answer::Nil),
        b'$' => {
            let bytes = read_bulk(from, number()?.unsigned_abs()).await?;
            Ok(Answer::Text(String::from_utf8_lossy(&bytes).into_owned()))
        }
        b'*' if depth > 0 => {
            // The number is not trusted: room is made for what has come.
            let mut list = Vec::new();
            for _ in 0..number()? {
                list.push(Box::pin(one(from, depth - 1)).await?);
            }
            Ok(Answer::List(list))
        }
        _ => Err(malformed(&line)),
    }
}

pub(super) async fn read_bulk(from: &mut (impl AsyncRead + Unpin), length: u64) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(length.saturating_add(2)).read_to_end(&mut bytes).await?;
    if (bytes.len() as u64) < length.saturating_add(2) {
        return Err(closed());
    }
    Ok(bytes.strip_suffix(b"\r\n").ok_or_else(|| malformed(&bytes))?.to_vec())
}

fn closed() -> NoReply {
    Error::other(format!("the connection was closed, or {TOO_LONG}")).into()
}

pub(super) fn malformed(bytes: &[u8]) -> NoReply {
    let text = String::from_utf8_lossy(bytes);
    NoReply::Unreadable(format!("the server does not speak the Redis protocol: {text}"))
}

#[cfg(test)]
mod tests {
    use super::{Answer, NoReply, read};
    use targets_core::seed::Seed;

    fn heard(bytes: &[u8]) -> Result<Answer, NoReply> {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(read(&mut &bytes[..]))
    }

    /// As the protocol writes it.
    fn written(answer: &Answer) -> Vec<u8> {
        match answer {
            Answer::Text(text) => format!("${}\r\n{text}\r\n", text.len()).into_bytes(),
            Answer::Number(number) => format!(":{number}\r\n").into_bytes(),
            Answer::Nil => b"$-1\r\n".to_vec(),
            Answer::Error(text) => format!("-{text}\r\n").into_bytes(),
            Answer::List(list) => {
                let head = format!("*{}\r\n", list.len()).into_bytes();
                head.into_iter().chain(list.iter().flat_map(written)).collect()
            }
        }
    }

    #[test]
    fn what_a_server_writes_is_read_whole_or_not_at_all() {
        let mut stream = Seed(1).stream("answers");
        for _ in 0..200 {
            let list = (0..stream.below(5)).map(|_| match stream.below(5) {
                0 => Answer::Nil,
                1 => Answer::Error("ERR no".to_owned()),
                2 => Answer::Text("a\r\nb".repeat(stream.below(3) as usize)),
                3 => Answer::List(vec![Answer::Number(1)]),
                _ => Answer::Number(stream.below(1000) as i64 - 500),
            });
            let whole = Answer::List(list.collect());
            let bytes = written(&whole);
            assert_eq!(heard(&bytes).unwrap(), whole);
            let cut = stream.below(bytes.len() as u64) as usize;
            assert!(matches!(heard(&bytes[..cut]), Err(NoReply::Broken(_))), "{cut} of {bytes:?}");
        }
    }

    #[test]
    fn a_complete_reply_that_breaks_the_protocol_is_unreadable() {
        for reply in [":1.5\r\n", ":99999999999999999999\r\n", "$1\r\n123\r\n", "?7\r\n"] {
            assert!(matches!(heard(reply.as_bytes()), Err(NoReply::Unreadable(_))), "{reply}");
        }
    }

    #[test]
    fn a_hostile_server_gets_neither_memory_nor_stack() {
        for bytes in [
            "*1\r\n".repeat(100_000).into_bytes(),
            b"*9999999999999\r\n".to_vec(),
            b"$9223372036854775807\r\nx".to_vec(),
            vec![b'+'; 20 << 20],
            b"HTTP/1.1 400 Bad Request\r\n".to_vec(),
            b"\r\n".to_vec(),
            Vec::new(),
        ] {
            assert!(heard(&bytes).is_err());
        }
    }
}
