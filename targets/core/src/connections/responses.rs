//! The HTTP error that a caller gets in place of its server's reply. Pure.
//!
//! The connection is closed after it, so no later sequence number or header table has to be
//! adjusted.

use super::requests::HTTP2_PREFACE;

const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
/// `END_STREAM` and `END_HEADERS`.
const ENDS_RESPONSE: u8 = 0x05;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErrorResponse {
    status: u16,
    /// The stream of an HTTP/2 request.
    stream: Option<u32>,
}

impl ErrorResponse {
    /// Nothing unless this is the beginning of an unencrypted HTTP request.
    pub(super) fn to(request: &[u8], status: u16) -> Option<Self> {
        // Only the request line matters, so an error about its headers is ignored.
        let mut parsed = httparse::Request::new(&mut []);
        let _ = parsed.parse(request);
        let stream = if parsed.version.is_some() { None } else { Some(first_stream(request)?) };
        Some(Self { status, stream })
    }

    /// A gRPC client derives its own status from that of HTTP: 503 becomes `UNAVAILABLE`.
    pub fn bytes(self) -> Vec<u8> {
        let Self { status, stream } = self;
        let Some(stream) = stream else {
            let headers = "Content-Length: 0\r\nConnection: close";
            return format!("HTTP/1.1 {status} Injected Fault\r\n{headers}\r\n\r\n").into_bytes();
        };
        // `:status` as a literal that is not indexed (RFC 7541, section 6.2.2).
        let header = [b"\x08\x03", status.to_string().as_bytes()].concat();
        // The server's own settings may not have arrived. Other calls may have reached it, so
        // `GOAWAY` must not tell the caller that they can be repeated safely.
        let last_stream = [i32::MAX.to_be_bytes(), [0; 4]].concat();
        [
            frame(SETTINGS, 0, 0, &[]),
            frame(HEADERS, ENDS_RESPONSE, stream, &header),
            frame(GOAWAY, 0, 0, &last_stream),
        ]
        .concat()
    }
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&[0, 0, payload.len() as u8, kind, flags], &stream.to_be_bytes()[..], payload].concat()
}

/// The stream that the first `HEADERS` frame of a caller opens (RFC 9113, section 4.1).
fn first_stream(request: &[u8]) -> Option<u32> {
    let mut rest = request.strip_prefix(HTTP2_PREFACE).unwrap_or(request);
    while let [0, high, low, kind @ 0..=9, flags, s0 @ 0..=0x7f, s1, s2, s3, payload @ ..] = rest {
        let length = usize::from(u16::from_be_bytes([*high, *low]));
        let stream = u32::from_be_bytes([*s0, *s1, *s2, *s3]);
        if *kind == HEADERS {
            let is_request = stream % 2 == 1 && flags & 0x04 != 0 && length > 0;
            return is_request.then_some(stream);
        }
        rest = payload.get(length..)?;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::ErrorResponse;

    #[test]
    fn only_an_http_request_gets_a_response_in_its_own_version() {
        let response = |request: &[u8]| ErrorResponse::to(request, 429).map(ErrorResponse::bytes);
        let plain = response(b"POST /a HTTP/1.1\r\nHost: b\r\n\r\n").unwrap();
        assert_eq!(
            httparse::Response::new(&mut [httparse::EMPTY_HEADER; 2]).parse(&plain),
            Ok(httparse::Status::Complete(plain.len()))
        );
        let framed = response(b"\0\0\0\x04\x01\0\0\0\0\0\0\x01\x01\x04\0\0\0\x07h").unwrap();
        assert_eq!(&framed[9..23], b"\0\0\x05\x01\x05\0\0\0\x07\x08\x03429");
        for other in [&b""[..], b"GET key\r\n", b"\x17\x03\x03\0\x01a", b"Q\0\0\0\x0bCOMMIT\0"] {
            assert_eq!(response(other), None);
        }
    }
}
