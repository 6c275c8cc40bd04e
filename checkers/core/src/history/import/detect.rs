//! Which format a file is in, from how it begins.
//!
//! ```text
//!   {"index":0,"time":...        our own lines, if processes are numbers and begin with an invoke
//!   {"...   [{"...               JSON
//!   {:...   [{:...   (  #  ;     EDN
//!   ... INFO ... or a logger     a Jepsen log
//!   0  :invoke  :read            its history.txt
//! ```

use super::{Format, log};

/// So much of a log must be seen before it says which logger wrote it; more is not looked at.
const BEGINNING_BYTES_MAX: usize = 64 << 10;

/// The format of a file that begins with these bytes; nothing if it is none that is known.
///
/// Some kilobytes are enough. A wrong guess does no harm: every reader refuses what is not its own.
pub fn detect(beginning: &[u8]) -> Option<Format> {
    let beginning = &beginning[..beginning.len().min(BEGINNING_BYTES_MAX)];
    if beginning.contains(&0) {
        return None;
    }
    if logged(beginning) || log::begins(beginning.trim_ascii_start()) {
        return Some(Format::JepsenLog);
    }
    let mut words = beginning.iter().copied().filter(|byte| !b" \t\r\n\x0b\x0c,".contains(byte));
    match words.next()? {
        b'{' => map(words).map(|format| match format {
            Format::Jsonl if !ours(beginning) => Format::Json,
            other => other,
        }),
        b'[' => match words.next() {
            Some(b'{') => map(words).map(|format| match format {
                Format::Jsonl => Format::Json,
                other => other,
            }),
            _ => Some(Format::Edn),
        },
        b'(' | b'#' | b';' => Some(Format::Edn),
        _ => None,
    }
}

/// Whether these lines, which have our fields, say with them what ours say: others give names to
/// processes, or record completions only. The last line may be cut off.
fn ours(beginning: &[u8]) -> bool {
    let mut first = true;
    for line in beginning.split_inclusive(|&byte| byte == b'\n').filter(|l| l.ends_with(b"\n")) {
        let Some(process) = behind(line, b"\"process\":") else { return true };
        if process.starts_with(b"\"nemesis\"") {
            continue;
        }
        let invoked =
            || behind(line, b"\"type\":").is_none_or(|kind| kind.starts_with(b"\"invoke\""));
        if process.starts_with(b"\"") || first && !invoked() {
            return false;
        }
        first = false;
    }
    true
}

/// What stands behind the first field of this name.
fn behind<'a>(line: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    let at = line.windows(name.len()).position(|part| part == name)? + name.len();
    Some(line[at..].trim_ascii_start())
}

/// A map whose brace was read.
fn map(mut words: impl Iterator<Item = u8>) -> Option<Format> {
    match words.next() {
        Some(b'"') => {}
        Some(_) => return Some(Format::Edn),
        None => return None,
    }
    if !b"index\":".iter().all(|&byte| words.next() == Some(byte)) {
        return Some(Format::Json);
    }
    let mut words = words.skip_while(u8::is_ascii_digit);
    // White space and commas are left out.
    let ours = b"\"time\":".iter().all(|&byte| words.next() == Some(byte));
    Some(if ours { Format::Jsonl } else { Format::Json })
}

/// A line that neither EDN nor JSON begins with, of a logger; or one in JSON that names its logger.
fn logged(beginning: &[u8]) -> bool {
    let first = beginning.split(|&byte| byte == b'\n').next().unwrap_or_default();
    let first = log::without_colours(first);
    let contains = |word: &[u8]| first.windows(word.len()).any(|part| part == word);
    match &*first {
        [b'{', ..] => contains(b"\"logger_name\""),
        [b'[', b'0'..=b'9', ..] => log::names_a_logger(beginning),
        [first, ..] if first.is_ascii_alphanumeric() => {
            contains(b"INFO") || log::names_a_logger(beginning)
        }
        _ => false,
    }
}
