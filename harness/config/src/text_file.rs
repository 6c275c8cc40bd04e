//! Reads a file that a user has written, in bounded memory.

use std::io::{self, Read};
use std::path::Path;

const BYTES_MAX: u64 = 1 << 20;

/// Refuses more than 1 MiB, and anything but UTF-8.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > BYTES_MAX {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, "it is larger than 1 MiB"));
    }
    let text = String::from_utf8(bytes).ok().filter(|it| !it.contains('\0'));
    text.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "save it as UTF-8"))
}
