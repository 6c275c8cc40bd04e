//! Collects the lines and frames of one direction, in bounded memory.

use super::message::{Framing, Unreadable};

/// The rest of a longer frame is skipped, and a longer line is unreadable.
pub(super) const FRAME_BYTES_MAX: usize = 64 << 10;

/// Each method consumes data up to the end of its unit, and returns that unit once it is whole.
#[derive(Default)]
pub(super) struct Buffer {
    kept: Vec<u8>,
    consumed: usize,
}

impl Buffer {
    fn fill_to(&mut self, data: &mut &[u8], length: usize) -> bool {
        let taken;
        (taken, *data) = data.split_at(length.saturating_sub(self.consumed).min(data.len()));
        self.kept.extend_from_slice(&taken[..taken.len().min(FRAME_BYTES_MAX - self.kept.len())]);
        self.consumed += taken.len();
        self.consumed >= length
    }

    pub(super) fn bytes(&mut self, data: &mut &[u8], length: usize) -> Option<Vec<u8>> {
        self.fill_to(data, length).then(|| std::mem::take(self).kept)
    }

    /// `length_of` gives the length of the frame with its header, unless that is malformed.
    pub(super) fn frame<const N: usize>(
        &mut self,
        data: &mut &[u8],
        length_of: impl Fn([u8; N]) -> Option<usize>,
    ) -> Framing<Option<Vec<u8>>> {
        self.fill_to(data, N);
        let Some(header) = self.kept.first_chunk() else { return Ok(None) };
        let length = length_of(*header).filter(|it| *it >= N).ok_or(Unreadable)?;
        Ok(self.bytes(data, length))
    }

    /// It includes its line break.
    pub(super) fn line(&mut self, data: &mut &[u8]) -> Framing<Option<Vec<u8>>> {
        let end = data.iter().position(|it| *it == b'\n').unwrap_or(data.len());
        let length = Some(self.consumed + end + 1).filter(|it| *it <= FRAME_BYTES_MAX);
        Ok(self.bytes(data, length.ok_or(Unreadable)?))
    }
}

pub(super) fn big_endian(bytes: &[u8]) -> usize {
    bytes.iter().fold(0, |number, byte| number << 8 | usize::from(*byte))
}

pub(super) fn little_endian(bytes: &[u8]) -> usize {
    bytes.iter().rfold(0, |number, byte| number << 8 | usize::from(*byte))
}

/// Takes a string that ends with a zero byte, or with the data.
pub(super) fn take_string<'a>(data: &mut &'a [u8]) -> &'a [u8] {
    let mut parts = data.splitn(2, |it| *it == 0);
    let string = parts.next().unwrap_or_default();
    *data = parts.next().unwrap_or_default();
    string
}
