//! History files: found, decompressed, recognised, read.
//!
//! ```text
//!   path --> a file, or the history of a store's folder --> gzip, zstd? --> UTF-16, byte-order mark?
//!        --> CSV? --> format? --> History
//! ```
//!
//! A file that needs no decompression and no decoding is read as it is, without a copy.

mod foreign;
mod frames;
mod limits;
pub mod memory;
mod table;
mod text;
mod unpack;

pub use limits::Limits;

use checkers_core::history::fields::FieldPolicy;
use checkers_core::history::import::{self, Format, ImportOptions};
use checkers_core::history::jsonl::Reading;
use harness_config::exit::Failure;
use harness_config::terminal::screen;
use limits::Limited;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

/// The name that stands for standard input.
pub const STANDARD_INPUT: &str = "-";

/// No more than who reads ahead asks for at once, so that it gets the file's bytes without a copy.
const BUFFER_BYTES: usize = 256 << 10;

/// What the histories in a store's folder are called: this program's, Jepsen's and Maelstrom's.
const NAMES: [&str; 11] = [
    "history.jsonl",
    "history.jsonl.zst",
    "history.edn",
    "history.edn.gz",
    "latest/history.edn",
    "history.json",
    "history.txt",
    "latest/history.txt",
    "jepsen.log",
    "latest/jepsen.log",
    "current/jepsen.log",
];

/// How a file is to be read.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReadAs {
    /// Its format; recognised if not given.
    pub format: Option<Format>,
    /// What differs between files of one format.
    pub options: ImportOptions,
}

/// A history from a file.
#[derive(Debug)]
pub struct Loaded {
    /// What was read.
    pub reading: Reading,
    /// A sentence if the file is torn, and then one for each remark of the reading.
    pub notes: Vec<String>,
    /// How it was written.
    pub format: Format,
}

/// The history file that a path names: itself, or the one in a store's folder.
pub fn locate(path: &Path) -> Result<PathBuf, Failure> {
    if !path.is_dir() {
        return Ok(path.to_owned());
    }
    let found = NAMES.iter().map(|name| path.join(name)).find(|file| file.is_file());
    found.ok_or_else(|| {
        Failure::Usage(format!(
            "{} contains no history: expected one of {}",
            path.display(),
            NAMES.join(", ")
        ))
    })
}

/// What to say if a directory was named, and only its log was found.
pub fn note_on_fallback(named: &Path, found: &Path) -> Option<String> {
    (named != found && found.ends_with("jepsen.log")).then(|| {
        let (named, found) = (named.display(), found.display());
        format!("{named} has no history file, so {found} was checked; the run may be incomplete")
    })
}

/// Reads a history; a torn end is dropped and said.
pub fn load(path: &Path, read_as: ReadAs) -> Result<Loaded, Failure> {
    load_within(path, read_as, u64::MAX)
}

/// The same for a program that may have so many bytes in memory: a file that makes it larger is
/// refused.
pub fn load_within(path: &Path, read_as: ReadAs, memory_max: u64) -> Result<Loaded, Failure> {
    let (reader, format) = open_within(path, read_as.format, memory_max)?;
    load_opened(reader, format, path, read_as.options)
}

/// Reads a history that was opened already.
pub fn load_opened(
    reader: impl BufRead,
    format: Format,
    path: &Path,
    options: ImportOptions,
) -> Result<Loaded, Failure> {
    load_with_fields(reader, format, path, options, &FieldPolicy::default())
}

/// The same with another policy for the fields of arguments and results.
pub fn load_with_fields(
    reader: impl BufRead,
    format: Format,
    path: &Path,
    options: ImportOptions,
    fields: &FieldPolicy,
) -> Result<Loaded, Failure> {
    let name = path.display().to_string();
    let reading = import::read_with_fields(reader, &name, format, options, fields)
        .map_err(|error| Failure::Usage(error.to_string()))?;
    let torn = reading.torn.map(|torn| format!("{name}: {torn}"));
    let remarks = reading.remarks.iter().map(|remark| format!("{name}: {remark}"));
    let notes = torn.into_iter().chain(remarks).collect();
    Ok(Loaded { reading, notes, format })
}

/// A history file, decompressed, and how it is written.
type Opened = (Box<dyn BufRead + Send>, Format);

/// Opens a history file, decompressed, and says how it is written.
pub fn open(path: &Path, format: Option<Format>) -> Result<Opened, Failure> {
    open_within(path, format, u64::MAX)
}

/// The same under the condition of [`load_within`].
pub fn open_within(
    path: &Path,
    format: Option<Format>,
    memory_max: u64,
) -> Result<Opened, Failure> {
    open_limited(path, format, Limits::new(memory_max, None))
}

/// The same with a limit of time.
pub fn open_limited(
    path: &Path,
    format: Option<Format>,
    limits: Limits,
) -> Result<Opened, Failure> {
    let name = path.display().to_string();
    let unreadable = |error| Failure::Usage(format!("{name} cannot be read: {error}"));
    let raw: Box<dyn Read + Send> = if name == STANDARD_INPUT {
        Box::new(std::io::stdin())
    } else {
        let opened = File::open(path);
        Box::new(opened.map_err(|e| Failure::Usage(format!("{name} cannot be opened: {e}")))?)
    };
    // A short file never reaches a look at the limits, and behind them the buffer has to be zeroed.
    let is_short = |it: std::fs::Metadata| it.is_file() && it.len() < limits::LOOK_BYTES as u64;
    let raw = match path != Path::new(STANDARD_INPUT) && path.metadata().is_ok_and(is_short) {
        true => raw,
        false => Box::new(Limited::new(raw, limits, "size in memory")),
    };
    let reader = Box::new(BufReader::with_capacity(BUFFER_BYTES, raw));
    let mut reader = unpack::unpacked(reader, BUFFER_BYTES, limits)
        .and_then(|reader| text::plain(reader, BUFFER_BYTES))
        .map_err(unreadable)?;
    let beginning = reader.fill_buf().map_err(unreadable)?;
    if let Some(delimiter) = table::delimiter(beginning) {
        let events = table::Table::new(reader, delimiter).map_err(unreadable)?;
        return Ok((Box::new(BufReader::with_capacity(BUFFER_BYTES, events)), Format::Json));
    }
    let format = match foreign::explain(beginning) {
        Some((what, help)) => Err(format!("{name} is not a history: it is {what}\n{help}")),
        None => {
            format.or_else(|| import::detect(beginning)).ok_or_else(|| unknown(&name, beginning))
        }
    };
    Ok((reader, format.map_err(Failure::Usage)?))
}

/// What to say of a file that begins like nothing that is known.
fn unknown(name: &str, beginning: &[u8]) -> String {
    const EXPECTED: &str = "expected JSON lines, EDN, elle-cli's JSON, or Jepsen's log or \
                            history.txt\nif it is one of these, specify it with --format\nfor a \
                            minimal example: tribunal check --help";
    if beginning.trim_ascii().is_empty() {
        return format!("{name} is empty: {EXPECTED}");
    }
    if beginning.iter().any(|&byte| byte < 0x20 && !byte.is_ascii_whitespace()) {
        return format!("{name} is not in a known history format: it is a binary file");
    }
    let line = beginning.trim_ascii_start().split(|&byte| byte == b'\n').next().unwrap_or_default();
    let separators = line.iter().filter(|byte| b",;\t".contains(byte)).count();
    let cause = match std::str::from_utf8(line) {
        Err(_) => "\nits text is not UTF-8: convert it with iconv",
        Ok(_) if separators > 1 => {
            "\nit looks like a table: its first line must name the columns process, type, f and value"
        }
        Ok(_) => "",
    };
    let line = String::from_utf8_lossy(&line[..line.len().min(60)]);
    let line = screen::harmless(line.trim_end());
    format!("{name} is not in a known history format: it begins with {line}{cause}\n{EXPECTED}")
}
