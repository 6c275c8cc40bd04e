//! Reads the methods and paths that an HTTP/2 caller sends. Pure.
//!
//! HPACK replaces a header that was sent before by an index, so a connection can be read only if
//! it was followed from its preface.

use super::requests::HTTP2_PREFACE;
use loona_hpack::Decoder;

const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;
const END_HEADERS: u8 = 0x04;
const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;
const FRAME_HEADER_BYTES: usize = 9;
/// Of a header block, and of the table of earlier headers.
const BYTES_MAX: usize = 64 << 10;

/// The connection has a malformed frame or oversized headers.
#[derive(Debug)]
pub(super) struct Unreadable;

pub(super) struct RequestReader {
    decoder: Decoder<'static>,
    /// The rest of the preface, or of a frame without headers.
    bytes_to_skip: usize,
    partial_frame: Vec<u8>,
    header_block: Vec<u8>,
}

impl std::fmt::Debug for RequestReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RequestReader").finish_non_exhaustive()
    }
}

impl RequestReader {
    /// Nothing unless this data begins an HTTP/2 connection.
    pub(super) fn for_connection(data: &[u8]) -> Option<Self> {
        data.starts_with(HTTP2_PREFACE).then(|| {
            let mut decoder = Decoder::new();
            decoder.set_max_allowed_table_size(BYTES_MAX);
            let (partial_frame, header_block) = Default::default();
            let bytes_to_skip = HTTP2_PREFACE.len();
            Self { decoder, bytes_to_skip, partial_frame, header_block }
        })
    }

    /// Returns a request line, as in HTTP/1.1, for each request that begins in this data.
    pub(super) fn read(&mut self, data: &[u8]) -> Result<Vec<String>, Unreadable> {
        let mut buffer = std::mem::take(&mut self.partial_frame);
        buffer.extend(data);
        let (mut rest, mut lines) = (&buffer[..], Vec::new());
        loop {
            let skipped = self.bytes_to_skip.min(rest.len());
            (rest, self.bytes_to_skip) = (&rest[skipped..], self.bytes_to_skip - skipped);
            let Some((&[a, b, c, kind, flags, ..], payload)) =
                rest.split_first_chunk::<FRAME_HEADER_BYTES>()
            else {
                break;
            };
            let length = u32::from_be_bytes([0, a, b, c]) as usize;
            if [HEADERS, CONTINUATION].contains(&kind) {
                if self.header_block.len() + length > BYTES_MAX {
                    return Err(Unreadable);
                }
                let Some(payload) = payload.get(..length) else { break };
                lines.extend(self.read_headers(kind, flags, payload)?);
            }
            self.bytes_to_skip = FRAME_HEADER_BYTES + length;
        }
        self.partial_frame = rest.to_vec();
        Ok(lines)
    }

    /// RFC 9113, sections 6.2 and 6.10. Trailers have no request line.
    fn read_headers(
        &mut self,
        kind: u8,
        flags: u8,
        payload: &[u8],
    ) -> Result<Option<String>, Unreadable> {
        let has = |flag| usize::from(kind == HEADERS && flags & flag != 0);
        let padding = has(PADDED) * usize::from(payload.first().copied().unwrap_or(0));
        let fragment = has(PADDED) + 5 * has(PRIORITY)..payload.len().saturating_sub(padding);
        self.header_block.extend(payload.get(fragment).ok_or(Unreadable)?);
        if flags & END_HEADERS == 0 {
            return Ok(None);
        }
        let (mut method, mut path) = (None, None);
        let block = std::mem::take(&mut self.header_block);
        let decoded = self.decoder.decode_with_cb(&block, |name, value| {
            let field = match &*name {
                b":method" => &mut method,
                b":path" => &mut path,
                _ => return,
            };
            field.get_or_insert_with(|| String::from_utf8_lossy(&value).into_owned());
        });
        decoded.map_err(|_| Unreadable)?;
        Ok(method.zip(path).map(|(method, path)| format!("{method} {path} HTTP/2\r\n")))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::{HTTP2_PREFACE, RequestReader};
    use crate::seed::Seed;

    /// The preface, and a `HEADERS` and a `DATA` frame for each path.
    pub(in crate::connections) fn segments(paths: &[&str]) -> Vec<Vec<u8>> {
        let mut encoder = loona_hpack::Encoder::new();
        let request = |path: &&str| {
            let block =
                encoder.encode([(&b":method"[..], &b"POST"[..]), (b":path", path.as_bytes())]);
            let header = [0, 0, block.len() as u8, 1, 4, 0, 0, 0, 1];
            [&header[..], &block, b"\0\0\x02\0\x01\0\0\0\x01hi"].concat()
        };
        [HTTP2_PREFACE.to_vec()].into_iter().chain(paths.iter().map(request)).collect()
    }

    #[test]
    fn requests_are_read_however_they_are_split() {
        let data = segments(&["/Ledger/Charge", "/Ledger/List", "/Ledger/Charge"]).concat();
        for size in 1..data.len() {
            let (mut reader, mut lines) =
                (RequestReader::for_connection(&data).unwrap(), Vec::new());
            for chunk in data.chunks(size) {
                lines.extend(reader.read(chunk).unwrap());
            }
            assert_eq!((lines.len(), lines[2].as_str()), (3, "POST /Ledger/Charge HTTP/2\r\n"));
        }
    }

    #[test]
    fn damaged_data_never_has_more_requests_than_frames() {
        let (original, mut stream) = (segments(&["/a", "/a"]).concat(), Seed(1).stream("damage"));
        for _ in 0..20_000 {
            let mut data = original.clone();
            for _ in 0..3 {
                data[stream.below(original.len() as u64) as usize] = stream.draw() as u8;
            }
            let lines = RequestReader::for_connection(&original).unwrap().read(&data);
            assert!(lines.unwrap_or_default().len() <= 4);
        }
    }
}
