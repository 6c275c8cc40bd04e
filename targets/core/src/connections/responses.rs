//! The HTTP error that a caller gets in place of its server's reply. Pure.
//!
//! The connection is closed after it, so no later sequence number or header table has to be
//! adjusted.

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
    /// The stream is 0 in HTTP/1.
    pub(super) fn new(status: u16, stream: u32) -> Self {
        Self { status, stream: Some(stream).filter(|it| *it > 0) }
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

#[cfg(test)]
mod tests {
    use super::ErrorResponse;

    #[test]
    fn a_request_gets_a_response_in_its_own_version() {
        let [plain, framed] = [0, 7].map(|stream| ErrorResponse::new(429, stream).bytes());
        assert_eq!(
            httparse::Response::new(&mut [httparse::EMPTY_HEADER; 2]).parse(&plain),
            Ok(httparse::Status::Complete(plain.len()))
        );
        assert_eq!(&framed[9..23], b"\0\0\x05\x01\x05\0\0\0\x07\x08\x03429");
    }
}
