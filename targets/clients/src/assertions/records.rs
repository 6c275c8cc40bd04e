//! Which assertions failed, from the lines that the SDKs write.

use checkers_core::assertions::Finding;
use parking_lot::Mutex;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::sync::Arc;
use targets_core::secrets::mask_quoted;

/// The longest record that is read. The details of an assertion can be large.
const LINE_BYTES_MAX: usize = 8 << 20;

/// How many findings of one source are kept.
const FINDINGS_MAX: usize = 10;

/// How many satisfied assertions of one source are kept.
const SATISFIED_MAX: usize = 1000;

/// Hashes of the `Sometimes` and `Reachable` assertions that were satisfied.
pub type Satisfied = Arc<Mutex<BTreeSet<u32>>>;

const RECORD_KEY: &str = "\"antithesis_assert\"";

/// The fields that decide. Others are skipped, however deep their nesting.
#[derive(Debug, Deserialize)]
struct Assertion {
    assert_type: String,
    hit: bool,
    #[serde(default)]
    must_hit: bool,
    #[serde(default)]
    condition: bool,
    message: Option<String>,
    id: Option<String>,
}

impl Assertion {
    fn is_satisfied(&self) -> bool {
        match self.assert_type.as_str() {
            "sometimes" => self.hit && self.condition,
            "reachability" => self.hit && self.must_hit,
            _ => false,
        }
    }

    /// An assertion that has to hold only sometimes cannot fail in a single run.
    fn has_failed(&self) -> bool {
        match self.assert_type.as_str() {
            "always" => self.hit && !self.condition,
            "reachability" => self.hit && !self.must_hit,
            _ => false,
        }
    }
}

/// Splits a stream into lines of a bounded length.
#[derive(Debug, Default)]
pub struct Lines(Vec<u8>);

impl Lines {
    /// Gives `each` the lines that these bytes complete.
    pub fn push(&mut self, bytes: &[u8], mut each: impl FnMut(&str)) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let room = LINE_BYTES_MAX - self.0.len();
            self.0.extend_from_slice(&part[..part.len().min(room)]);
            if part.ends_with(b"\n") {
                self.flush(&mut each);
            }
        }
    }

    /// Gives `each` the unfinished line, if there is one.
    pub fn flush(&mut self, mut each: impl FnMut(&str)) {
        if !self.0.is_empty() {
            each(&String::from_utf8_lossy(&std::mem::take(&mut self.0)));
        }
    }
}

/// The distinct findings of one node, service or command.
#[derive(Debug)]
pub struct Findings {
    source: String,
    failed: Vec<Finding>,
    unchecked: Option<Finding>,
    pub satisfied: Satisfied,
}

impl Findings {
    pub fn new(source: &str) -> Self {
        Self {
            source: source.to_owned(),
            failed: Vec::new(),
            unchecked: None,
            satisfied: Arc::default(),
        }
    }

    /// Reads the records of a line, and says whether it has any. Other text may surround them,
    /// since a program's last output need not end with a newline.
    pub fn read_line(&mut self, line: &str) -> bool {
        let mut has_records = false;
        for record in line.split(RECORD_KEY).skip(1) {
            let Some(record) = record.trim_start().strip_prefix(':') else { continue };
            has_records = true;
            match parse(record).or_else(|| parse(&with_finite_numbers(record))) {
                Some(assertion) if assertion.has_failed() => {
                    let message = assertion.message.or(assertion.id).unwrap_or_default();
                    let finding = Finding::failed(&self.source, &mask_quoted(&message));
                    if self.failed.len() < FINDINGS_MAX && !self.failed.contains(&finding) {
                        self.failed.push(finding);
                    }
                }
                Some(assertion) if assertion.is_satisfied() => {
                    let name = assertion.id.or(assertion.message).unwrap_or_default();
                    let mut all = self.satisfied.lock();
                    if all.len() < SATISFIED_MAX {
                        all.insert(crc32fast::hash(name.as_bytes()));
                    }
                }
                Some(_) => {}
                None => self.note_unchecked("cannot parse an assertion record"),
            }
        }
        has_records
    }

    /// Notes that assertions may have been missed.
    pub fn note_unchecked(&mut self, why: &str) {
        self.unchecked.get_or_insert_with(|| Finding::unchecked(&self.source, why));
    }

    /// Removes and returns what was found so far.
    pub fn take(&mut self) -> Vec<Finding> {
        self.failed.drain(..).chain(self.unchecked.take()).collect()
    }
}

fn parse(text: &str) -> Option<Assertion> {
    Assertion::deserialize(&mut serde_json::Deserializer::from_str(text)).ok()
}

/// Python writes `NaN` and `Infinity` in details, which JSON does not have.
fn with_finite_numbers(text: &str) -> String {
    text.replace("NaN", "0").replace("Infinity", "0")
}
