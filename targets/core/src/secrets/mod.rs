//! Knows the secrets of this process, and finds them in everything that a system under test says
//! or writes.
//!
//! ```text
//!   {env:NAME}, literals of [client], logins, variables --register--> the secrets of this process
//!   streams of output -------> MaskingWriter ------> log files
//!   errors ------------------> mask_error ---------> the stored history
//!   results -----------------> mask_value ---------> the stored history
//!   any other captured text -> mask ---------------> verdicts, findings and reports
//!   files of nodes ----------> contains_secret ----> kept, or withheld
//!   Tribunal's own text -----> mask_declared ------> terminal
//!   text that runs again ----> with_placeholders --> stored commands and steps
//! ```
//!
//! The secrets belong to the process, as the environment that they come from does. Output is masked
//! before it is written, so a run that is killed leaves no known value in its logs. Checks get
//! results, errors and log lines before they are masked, so that a secret changes no verdict.

mod credentials;
mod environment;
mod errors;
mod literals;
mod pattern;
mod placeholders;
mod values;

pub use credentials::{mask_credentials, register_token, take_new_tokens};
pub use environment::{inherited_secrets, register_inherited, secrets_in_variable};
pub use errors::{mask_error, shorten_error};
pub use literals::{secrets_in_address, secrets_in_field};
pub use placeholders::{fill_placeholders, with_placeholders};
pub use values::{Parts, QuotationMask, labelled, mask_value};

use parking_lot::RwLock;
use pattern::{Match, Pattern};
use serde::Deserialize;
use serde_json::Map;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::sync::Arc;

/// What replaces a secret.
pub const MASK: &str = "***";

/// Shorter values, such as a count or a flag, occur everywhere by chance and are not masked.
const SECRET_BYTES_MIN: usize = 4;

/// A word of a value that has several, such as the token of `Bearer TOKEN` or a line of a key, is
/// masked by itself from this length on.
const WORD_BYTES_MIN: usize = 8;

/// The values of `{env:NAME}`.
static DECLARED: Registry = Registry(RwLock::new(None));

/// Those, and the secrets that nobody has declared but whose values are known.
static REGISTERED: Registry = Registry(RwLock::new(None));

struct Registry(RwLock<Option<Arc<Secrets>>>);

impl Registry {
    fn get(&self) -> Option<Arc<Secrets>> {
        self.0.read().clone()
    }

    fn add(&self, values: impl IntoIterator<Item = String>) {
        let mut known = self.0.write();
        let mut all = known.as_ref().map_or_default(|secrets| secrets.values.clone());
        all.extend(values);
        *known = Secrets::new(all).map(Arc::new);
    }
}

/// Masks the value of every variable that this text names as `{env:NAME}`, from now on. Returns
/// these secrets.
pub fn register_named_in(text: &str) -> Vec<String> {
    placeholders::register(variables_in(text));
    let values = Vec::from_iter(variables_in(text).filter_map(|name| std::env::var(name).ok()));
    let in_addresses = values.iter().flat_map(|it| secrets_in_address(it));
    let secrets = Vec::from_iter(in_addresses.chain(values.clone()));
    REGISTERED.add(secrets.clone());
    DECLARED.add(values);
    secrets
}

/// Masks these values in the output of systems, from now on.
pub fn register_literals(values: Vec<String>) {
    REGISTERED.add(values);
}

/// The names in the `{env:NAME}` placeholders of a text.
pub fn variables_in(text: &str) -> impl Iterator<Item = &str> {
    text.split("{env:").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

/// The secrets of this process, if it has any.
pub fn registered() -> Option<Arc<Secrets>> {
    REGISTERED.get()
}

/// Whether this process knows the value of any secret.
pub fn knows_secrets() -> bool {
    registered().is_some() || credentials::has_tokens()
}

/// The text with [`MASK`] in place of every secret of this process, and of every credential that
/// its syntax gives away, such as a password in a URL.
pub fn mask(text: &str) -> Cow<'_, str> {
    match registered() {
        Some(secrets) => secrets.mask_with_credentials(text, End::Whole),
        None => mask_credentials(text),
    }
}

/// [`mask`] for text that is kept.
pub fn mask_quoted(text: &str) -> String {
    mask(text).into_owned()
}

/// Masks only the values of `{env:NAME}`. It is for text that is compared or run again, which a
/// wrong guess at a secret would break.
pub fn mask_declared(text: &str) -> Cow<'_, str> {
    DECLARED.get().map_or(Cow::Borrowed(text), |secrets| secrets.mask(text, End::Whole))
}

/// Whether data, which may be binary, has anything that [`mask`] would replace.
pub fn contains_secret(data: &[u8]) -> bool {
    registered().is_some_and(|secrets| secrets.occur_in(data))
        || credentials::contains_credential(data)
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
#[derive(Default)]
pub struct Secrets {
    values: Vec<String>,
    patterns: Vec<Pattern>,
    /// For each byte, the positions of the patterns that can start with it.
    by_first_byte: Vec<Vec<usize>>,
}

impl std::fmt::Debug for Secrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Secrets").finish_non_exhaustive()
    }
}

impl Secrets {
    /// Returns nothing if no value is long enough to be masked.
    fn new(mut values: Vec<String>) -> Option<Self> {
        // A system may echo a secret that is a JSON document as a structure.
        let documents = values.iter().filter_map(|it| serde_json::from_str::<Map<_, _>>(it).ok());
        let fields =
            documents.flat_map(Map::into_values).filter_map(|it| String::deserialize(it).ok());
        values.extend(Vec::from_iter(fields.filter(|it| it.len() >= WORD_BYTES_MIN)));
        // An error quotes a body on one line.
        let on_one_line = values.iter().map(|it| Vec::from_iter(it.split_whitespace()).join(" "));
        values.extend(Vec::from_iter(on_one_line));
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
        let mut by_first_byte = vec![Vec::new(); 256];
        for (position, pattern) in patterns.iter().enumerate() {
            for byte in BTreeSet::from_iter(pattern.first_bytes()) {
                by_first_byte[usize::from(byte)].push(position);
            }
        }
        (!patterns.is_empty()).then_some(Self { values, patterns, by_first_byte })
    }

    fn patterns_starting_with(&self, byte: u8) -> impl Iterator<Item = &Pattern> {
        let positions = self.by_first_byte.get(usize::from(byte)).map_or(&[][..], Vec::as_slice);
        positions.iter().map(|position| &self.patterns[*position])
    }

    fn occur_in(&self, data: &[u8]) -> bool {
        data.iter().enumerate().any(|(at, byte)| {
            self.patterns_starting_with(*byte)
                .any(|it| matches!(it.match_start(&data[at..], End::Whole), Match::Bytes(1..)))
        })
    }

    fn mask_with_credentials<'a>(&self, text: &'a str, end: End) -> Cow<'a, str> {
        let masked = self.mask(text, end);
        match mask_credentials(&masked) {
            Cow::Owned(further) => Cow::Owned(further),
            Cow::Borrowed(_) => masked,
        }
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
            for pattern in self.patterns_starting_with(*byte) {
                match pattern.match_start(&input[at..], end) {
                    Match::Undecided => return at,
                    Match::Bytes(bytes) => length = length.max(bytes),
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
    /// Steps save secrets after the logs of their nodes were opened.
    follows_registry: bool,
}

impl<W: Write> MaskingWriter<W> {
    /// Masks the secrets of this process.
    pub fn new(inner: W) -> Self {
        let mut writer = Self::with(inner, registered());
        writer.follows_registry = true;
        writer
    }

    fn with(inner: W, secrets: Option<Arc<Secrets>>) -> Self {
        Self { inner, secrets, held: Vec::new(), hidden: 0, follows_registry: false }
    }

    fn pass_on(&mut self, bytes: &[u8], end: End) -> io::Result<()> {
        if self.follows_registry {
            self.secrets = registered();
        }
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
