//! Masks the values of `{env:NAME}` in everything that a system under test says.
//!
//! ```text
//!   description --register--> the secrets of this process
//!   node and client output --> MaskingWriter --> log files
//!   results and errors ------> MaskingClient --> history
//!   text for people ---------> mask -----------> terminal
//!   quotations of logs ------> mask_quoted ----> verdicts, findings and reports
//!   text that runs again ----> with_placeholders --> stored commands and steps
//! ```
//!
//! The secrets belong to the process, as the environment that they come from does. Output is masked
//! before it is written, so a run that is killed leaves none on disk.

mod credentials;
mod pattern;
mod placeholders;

pub use credentials::{mask_credentials, register_token};
pub use placeholders::{fill_placeholders, with_placeholders};

use pattern::{Match, Pattern};
use std::borrow::Cow;
use std::io::{self, Write};
use std::sync::{Arc, PoisonError, RwLock};

/// What replaces a secret.
pub const MASK: &str = "***";

/// Shorter values, such as a count or a flag, occur everywhere by chance and are not masked.
const SECRET_BYTES_MIN: usize = 4;

/// A word of a value that has several, such as the token of `Bearer TOKEN` or a line of a key, is
/// masked by itself from this length on.
const WORD_BYTES_MIN: usize = 8;

static REGISTERED: RwLock<Option<Arc<Secrets>>> = RwLock::new(None);

/// Masks the value of every variable that this text names as `{env:NAME}`, from now on.
pub fn register_named_in(text: &str) {
    placeholders::register(variables_in(text));
    let values = variables_in(text).filter_map(|name| std::env::var(name).ok());
    let mut registered = REGISTERED.write().unwrap_or_else(PoisonError::into_inner);
    let mut all = registered.as_ref().map(|secrets| secrets.values.clone()).unwrap_or_default();
    all.extend(values);
    *registered = Secrets::new(all).map(Arc::new);
}

/// The names in the `{env:NAME}` placeholders of a text.
pub fn variables_in(text: &str) -> impl Iterator<Item = &str> {
    text.split("{env:").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

/// The secrets of this process, if it has any.
pub fn registered() -> Option<Arc<Secrets>> {
    REGISTERED.read().unwrap_or_else(PoisonError::into_inner).clone()
}

/// The text with every secret of this process replaced by [`MASK`].
pub fn mask(text: &str) -> Cow<'_, str> {
    registered().map_or(Cow::Borrowed(text), |secrets| secrets.mask(text, End::Whole))
}

/// The same for text that is quoted from a system's output, which may also hold credentials that
/// nobody declared. It is not for text that is compared or run again.
pub fn mask_quoted(text: &str) -> String {
    mask_credentials(&mask(text)).into_owned()
}

/// Copies a stream so that no secret of this process reaches `to`. Returns the bytes read.
///
/// # Errors
/// Those of reading and writing.
pub fn copy_masked(mut from: impl io::Read, to: impl Write) -> io::Result<u64> {
    io::copy(&mut from, &mut MaskingWriter::new(to))
}

/// What is known about the end of a piece of output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// More will follow, so what may be the start of a secret is held back.
    Open,
    /// It may have been cut off within a secret.
    Cut,
    /// Nothing is missing.
    Whole,
}

/// Values that must not be shown, and the patterns that find them.
pub struct Secrets {
    values: Vec<String>,
    patterns: Vec<Pattern>,
    /// The bytes with which some pattern can start.
    starts: [bool; 256],
}

impl std::fmt::Debug for Secrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Secrets").finish_non_exhaustive()
    }
}

impl Secrets {
    /// Returns nothing if no value is long enough to be masked.
    fn new(mut values: Vec<String>) -> Option<Self> {
        values.sort();
        values.dedup();
        let mut patterns = Vec::new();
        for value in values.iter().map(|value| value.trim()) {
            if value.len() >= SECRET_BYTES_MIN {
                patterns.push(Pattern::text(value));
                patterns.extend(Pattern::base64(value));
            }
            let words = value.split_whitespace().filter(|word| *word != value);
            patterns.extend(words.filter(|word| word.len() >= WORD_BYTES_MIN).map(Pattern::text));
        }
        let mut starts = [false; 256];
        for byte in patterns.iter().flat_map(Pattern::first_bytes) {
            starts[usize::from(byte)] = true;
        }
        (!patterns.is_empty()).then_some(Self { values, patterns, starts })
    }

    pub(super) fn mask<'a>(&self, text: &'a str, end: End) -> Cow<'a, str> {
        let mut masked = Vec::with_capacity(text.len());
        self.scan(text.as_bytes(), end, &mut 0, &mut masked);
        match masked == text.as_bytes() {
            true => Cow::Borrowed(text),
            false => Cow::Owned(String::from_utf8_lossy(&masked).into_owned()),
        }
    }

    /// Appends the masked input to `output`, and returns how many bytes of it are dealt with.
    /// `hidden` counts the next bytes that belong to a secret whose mask is already written: the
    /// search goes on within a secret, because another one may overlap it.
    fn scan(&self, input: &[u8], end: End, hidden: &mut usize, output: &mut Vec<u8>) -> usize {
        for (at, byte) in input.iter().enumerate() {
            let mut length = 0;
            if self.starts[usize::from(*byte)] {
                for pattern in &self.patterns {
                    match pattern.match_start(&input[at..], end) {
                        Match::Undecided => return at,
                        Match::Bytes(bytes) => length = length.max(bytes),
                    }
                }
            }
            match (*hidden, length) {
                (0, 0) => output.push(*byte),
                (0, _) => output.extend(MASK.as_bytes()),
                _ => {}
            }
            *hidden = length.max(*hidden).saturating_sub(1);
        }
        input.len()
    }
}

/// Masks one stream of output. It holds back only what may be the start of a secret, until the next
/// write decides it or the writer is dropped.
#[derive(Debug)]
pub struct MaskingWriter<W: Write> {
    inner: W,
    secrets: Option<Arc<Secrets>>,
    held: Vec<u8>,
    hidden: usize,
}

impl<W: Write> MaskingWriter<W> {
    /// Masks the secrets of this process.
    pub fn new(inner: W) -> Self {
        Self::with(inner, registered())
    }

    fn with(inner: W, secrets: Option<Arc<Secrets>>) -> Self {
        Self { inner, secrets, held: Vec::new(), hidden: 0 }
    }

    fn pass_on(&mut self, bytes: &[u8], end: End) -> io::Result<()> {
        let Some(secrets) = &self.secrets else { return self.inner.write_all(bytes) };
        self.held.extend(bytes);
        let mut masked = Vec::with_capacity(self.held.len());
        let done = secrets.scan(&self.held, end, &mut self.hidden, &mut masked);
        self.held.drain(..done);
        self.inner.write_all(&masked)
    }
}

impl<W: Write> Write for MaskingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.pass_on(bytes, End::Open).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl<W: Write> Drop for MaskingWriter<W> {
    fn drop(&mut self) {
        // The stream has ended, so nobody is left to hear of an error.
        let _ = self.pass_on(&[], End::Cut);
    }
}

#[cfg(test)]
mod tests;
