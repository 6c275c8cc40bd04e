//! Tells requests and replies from what only opens or maintains a connection, and names them.
//! Pure. A fault begins in the middle of connections, so each segment is judged by itself.

use super::binary_requests::BinaryRequest;

pub(super) const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// So much of the beginning of a request is searched.
pub(super) const REQUEST_BYTES_MAX: usize = 4096;
const REDIS_HANDSHAKE: [&str; 5] = ["AUTH", "CLIENT", "HELLO", "PING", "SELECT"];
/// A statement may hold secrets, so only these words of it are recorded.
const KEYWORDS: [&str; 7] = ["COMMIT", "ROLLBACK", "BEGIN", "INSERT", "UPDATE", "DELETE", "SELECT"];
const KEYWORD_WITHIN_BYTES: usize = 24;
const NAME_CHARS_MAX: usize = 100;
pub(super) const UNNAMED: &str = "a request";

/// Whether a caller only logs in or negotiates with this data.
pub(super) fn is_handshake(data: &[u8]) -> bool {
    if let Some(request) = BinaryRequest::parse(data) {
        return request.is_handshake();
    }
    let has_length = |length: [u8; 4], bytes| u32::from_be_bytes(length) as usize == bytes;
    match *data {
        // TLS, and the header of AMQP.
        [0x16, 0x03, 0..=4, ..] | [b'A', b'M', b'Q', b'P', 0, _, _, _] => true,
        // PostgreSQL: the startup message, a request for encryption, and a password.
        [a, b, c, d, 0, 3, ..] | [a, b, c, d, 0x04, 0xd2, ..]
            if has_length([a, b, c, d], data.len()) =>
        {
            true
        }
        [b'p', a, b, c, d, ..] if has_length([a, b, c, d], data.len() - 1) => true,
        // MySQL: a command has the sequence number 0.
        [a, b, 0, 1..=5, ..] if has_length([0, 0, b, a], data.len() - 4) => true,
        _ => {
            let is_of_handshake =
                |name: &str| REDIS_HANDSHAKE.iter().any(|it| it.eq_ignore_ascii_case(name));
            let mut commands = redis_commands(data).peekable();
            commands.peek().is_some() && commands.all(is_of_handshake)
        }
    }
}

/// Whether the data consists of HTTP/2 frames that belong to no request (RFC 9113, section 6).
pub(super) fn is_http2_control(data: &[u8]) -> bool {
    let mut rest = data.strip_prefix(HTTP2_PREFACE).unwrap_or(data);
    while let [0, high, low, kind, _, s0, s1, s2, s3, payload @ ..] = rest {
        let (length, stream) = (u16::from_be_bytes([*high, *low]), [*s0, *s1, *s2, *s3]);
        let is_control = match (kind, stream == [0; 4]) {
            (2, false) => length == 5,
            (4, true) => length % 6 == 0,
            (6, true) => length == 8,
            (8, _) => length == 4,
            _ => false,
        };
        match payload.get(length.into()..).filter(|_| is_control) {
            Some(after) => rest = after,
            None => return false,
        }
    }
    rest.is_empty()
}

/// The command of a request, or its method and path.
pub(super) fn name(request: &[u8]) -> String {
    // Only the request line matters, so an error about its version or headers is ignored.
    let mut parsed = httparse::Request::new(&mut []);
    let _ = parsed.parse(request);
    if let (Some(method), Some(path)) =
        (parsed.method, parsed.path.filter(|it| it.starts_with('/')))
    {
        let parts = path.split('?').next().unwrap_or_default().split('/');
        let path = Vec::from_iter(parts.map(|part| if is_word(part) { part } else { "*" }));
        return format!("{method} {}", path.join("/")).chars().take(NAME_CHARS_MAX).collect();
    }
    if let Some(binary) = BinaryRequest::parse(request) {
        return binary.name.to_owned();
    } else if executed_statement(request).is_some() {
        return "EXECUTE".to_owned();
    }
    let start = &request[..request.len().min(KEYWORD_WITHIN_BYTES)];
    let keyword = || KEYWORDS.into_iter().find(|it| contains(start, it));
    redis_commands(request).next().or_else(keyword).unwrap_or(UNNAMED).to_owned()
}

/// Whether the request sends SQL to PostgreSQL or MySQL, to be executed or prepared.
pub(super) fn has_statement_text(request: &[u8]) -> bool {
    matches!(request, [b'Q' | b'P', 0, 0, ..] | [_, _, 0, 0, 0x03 | 0x16, ..])
        && KEYWORDS.iter().any(|it| contains(request, it))
}

/// Whether the request only prepares a statement of PostgreSQL or MySQL, for the next to execute.
pub(super) fn only_prepares_statement(request: &[u8]) -> bool {
    match request {
        [b'P', 0, ..] => !contains(request, "E\0\0\0\x09"),
        _ => matches!(request, [_, _, 0, 0, 0x16, ..]),
    }
}

/// The name or number of the prepared statement that a request of PostgreSQL or MySQL executes.
pub(super) fn executed_statement(request: &[u8]) -> Option<&[u8]> {
    match request {
        [low, high, 0, 0, 0x17, rest @ ..]
            if usize::from(u16::from_le_bytes([*low, *high])) == rest.len() + 1 =>
        {
            rest.get(..4)
        }
        [b'B', 0, _, _, _, portal_and_name @ ..] => portal_and_name.split(|it| *it == 0).nth(1),
        _ => None,
    }
}

/// Whether a part of a path is a name, such as `orders` or `shop.v1.Ledger`, and not an id or a
/// token, which would make each call a kind of its own and may be secret.
fn is_word(part: &str) -> bool {
    part.split(['.', '-', '_']).all(|word| {
        let letters = word.strip_suffix(|c: char| c.is_ascii_digit()).filter(|it| *it == "v");
        let letters = letters.unwrap_or(word);
        letters.len() <= KEYWORD_WITHIN_BYTES && letters.bytes().all(|it| it.is_ascii_alphabetic())
    })
}

pub(super) fn contains(bytes: &[u8], text: &str) -> bool {
    text.is_empty() || bytes.windows(text.len()).any(|it| it.eq_ignore_ascii_case(text.as_bytes()))
}

/// The names of the commands in a pipeline of RESP arrays.
fn redis_commands(mut data: &[u8]) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let mut name = None;
        for _ in 0..take_length(&mut data, b'*')? {
            let length = take_length(&mut data, b'$');
            // An argument may continue in the next segment.
            let Some((word, rest)) = length.and_then(|it| data.split_at_checked(it)) else {
                data = &[];
                break;
            };
            (name, data) = (name.or(Some(word)), rest.get(2..).unwrap_or_default());
        }
        let is_name =
            |it: &&[u8]| it.len() <= KEYWORD_WITHIN_BYTES && it.iter().all(u8::is_ascii_graphic);
        str::from_utf8(name.filter(is_name)?).ok()
    })
}

/// Takes a line such as `$12`.
fn take_length(data: &mut &[u8], marker: u8) -> Option<usize> {
    let rest = data.strip_prefix(&[marker])?;
    let (digits, rest) = rest.split_at(rest.iter().take_while(|it| it.is_ascii_digit()).count());
    *data = rest.strip_prefix(b"\r\n")?;
    str::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::{is_handshake, is_http2_control, name};
    use crate::seed::Seed;

    const SAMPLES: [(&[u8], bool); 17] = [
        (b"\0\0\0\x0d\0\x12\0\x02\0\0\0\x01\0\x03app", true),
        (b"\0\0\0\x0b\0\x03\0\x02\0\0\0\x01\0\x01a\0\0\0\x11\0\x0c\0\x02\0\0\0\x02\0\x03app\0\x02id", false),
        (b"%\0\0\0rand\0\0\0\0\xdd\x07\0\0\0\0\0\0\0\x10\0\0\0\x10hello\0\x01\0\0\0\0", true),
        (b"(\0\0\0rand\0\0\0\0\xdd\x07\0\0\0\0\0\0\0\x13\0\0\0\x02find\0\x04\0\0\0job\0\0", false),
        (b"*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n*1\r\n$4\r\nping\r\n", true),
        (b"*1\r\n$5\r\nHELLO\r\n*2\r\n$5\r\nRPUSH\r\n$900\r\ncut", false),
        (b"\0\0\0\x08\x04\xd2\x16\x2f", true),
        (b"\0\0\0\x0e\0\x03\0\0user\0\0", true),
        (b"Q\0\0\0\x0bCOMMIT\0", false),
        (b"\x03\0\0\x01abc", true),
        (b"\x07\0\0\0\x03COMMIT", false),
        (b"\x16\x03\x01\0\x01a", true),
        (b"\x17\x03\x03\0\x01a", false),
        (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0", true),
        (b"\0\0\x08\x06\x01\0\0\0\0pingpong\0\0\x04\x08\0\0\0\0\x01size", true),
        (b"\0\0\x08\x06\0\0\0\0\0pingpong\0\0\x01\x01\x04\0\0\0\x01h", false),
        (b"POST /orders HTTP/1.1\r\n", false),
    ];

    #[test]
    fn only_handshakes_and_control_frames_are_skipped() {
        for (data, is_skipped) in SAMPLES {
            let shown = data.escape_ascii();
            assert_eq!(is_handshake(data) || is_http2_control(data), is_skipped, "{shown}");
        }
    }

    #[test]
    fn a_name_has_no_argument_id_or_query() {
        for (request, expected) in [
            (&b"*2\r\n$5\r\nRPUSH\r\n$6\r\nsecret\r\n"[..], "RPUSH"),
            (b"Q\0\0\0\x0bcommit\0", "COMMIT"),
            (b"PUT /v2/line-items/7a1/pay?key=secret HTTP/1.1\r\n", "PUT /v2/line-items/*/pay"),
            (b"POST /shop.v1.Ledger/Charge HTTP/2\r\n", "POST /shop.v1.Ledger/Charge"),
            (SAMPLES[1].0, "Heartbeat"),
            (SAMPLES[3].0, "find"),
            (b"PUB secret 5\r\n", "a request"),
        ] {
            assert_eq!(name(request), expected);
        }
    }

    #[test]
    fn damaged_data_is_never_both_and_has_a_short_printable_name() {
        let mut stream = Seed(1).stream("damage");
        for (sample, _) in SAMPLES.iter().cycle().take(50_000) {
            let mut data = sample[..=stream.below(sample.len() as u64) as usize].to_vec();
            let at = stream.below(data.len() as u64) as usize;
            data[at] = stream.draw() as u8;
            assert!(!(is_handshake(&data) && is_http2_control(&data)));
            assert!(name(&data).len() <= 100 && !name(&data).contains(char::is_control));
        }
    }
}
