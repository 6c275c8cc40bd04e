//! `--corpus DIR`: carries a corpus, and a record of the findings, to later hunts and to other
//! shards.
//!
//! Each shard writes one file of each and reads all. So shards need no lock, and the directories of
//! a CI matrix can simply be copied together.

use super::journal::Journal;
use super::subject::Subject;
use crate::findings::finding_record::{FindingRecord, Sighting, join_records};
use crate::strategies::WorkList;
use crate::strategies::corpus::Corpus;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::{harmless, harmless_sentence};
use serde::{Deserialize, Serialize};
use std::fs::{self};
use std::io::{self};
use std::path::{Path, PathBuf};
use targets_core::user_input::read_settings_file_up_to;

/// Format 1 differs only in the entries of a corpus, which are migrated as they are read.
const FORMAT: u32 = 2;
const SUFFIX: &str = ".corpus.json";
const LIST_SUFFIX: &str = ".points.json";
const RECORD_SUFFIX: &str = ".findings.json";

/// More than the largest corpus takes.
const FILE_BYTES_MAX: u64 = 16 << 20;

pub struct CorpusDirectory {
    path: PathBuf,
    /// How the files of this test begin, before the number of their shard.
    prefix: String,
    shard: u64,
    system: String,
}

#[derive(Serialize, Deserialize)]
struct CorpusFile<C> {
    format: u32,
    system: String,
    corpus: C,
}

#[derive(Serialize, Deserialize)]
struct RecordFile {
    format: u32,
    system: String,
    findings: Vec<FindingRecord>,
    /// The last hunt of this shard that has passed.
    #[serde(default)]
    last_green: Option<Sighting>,
}

#[derive(Deserialize)]
struct Header {
    format: u32,
    system: String,
}

#[derive(Debug, thiserror::Error)]
enum SkipReason {
    #[error("it cannot be read: {0}")]
    Unreadable(#[from] io::Error),
    #[error("it is damaged: {0}")]
    Damaged(#[from] serde_json::Error),
    #[error("it exceeds the limits of a corpus")]
    TooLarge,
    #[error("it has format {0}, and this version reads up to {FORMAT}")]
    OtherFormat(u32),
    #[error("it belongs to another system, {0}")]
    OtherSystem(String),
}

impl CorpusDirectory {
    pub fn open(path: &Path, subject: &Subject) -> Result<Self, Failure> {
        fs::create_dir_all(path).and_then(|()| fs::read_dir(path)).map_err(|error| {
            Failure::Usage(format!("--corpus {}: not a usable directory: {error}", path.display()))
        })?;
        // Tests of one system with different flags may share a directory.
        let flags = crc32fast::hash(subject.flags.join(" ").as_bytes());
        let (prefix, shard) = (format!("{}-{flags:08x}-", subject.system), subject.shard.part + 1);
        Ok(Self { path: path.to_owned(), prefix, shard, system: subject.system.clone() })
    }

    fn files(&self, prefix: &str, suffix: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(&self.path).into_iter().flatten().flatten();
        let named = entries.filter(|it| {
            it.file_name().to_str().is_some_and(|it| it.starts_with(prefix) && it.ends_with(suffix))
        });
        named.map(|it| it.path()).filter(|it| it.is_file()).collect()
    }

    /// Gives a new hunt the findings of earlier ones. Returns a note for each file that it has set
    /// aside.
    pub fn read_findings(&self, journal: &mut Journal) -> Vec<String> {
        let (mut all, mut greens, mut notes) = (Vec::new(), Vec::new(), Vec::new());
        for file in self.files(&self.prefix, RECORD_SUFFIX) {
            match self.read_file::<RecordFile>(&file) {
                Ok(record) => {
                    all.extend(record.findings);
                    greens.push(record.last_green);
                }
                Err(why) => {
                    let aside = file.with_extension("json.unreadable");
                    let place = fs::rename(&file, &aside).map_or(file, |()| aside);
                    notes.push(harmless_sentence(&format!("a record of earlier findings was set aside as {}, so they count as new: {why}", place.display())));
                }
            }
        }
        // A resumed hunt would take its own findings for earlier ones.
        if journal.earlier.is_none() {
            // The whole hunt has passed only when every shard has.
            journal.last_green = greens.into_iter().min().flatten();
            journal.earlier = Some(join_records(all));
        }
        journal.resume_unfinished_entries();
        notes
    }

    pub fn write_findings(&self, journal: &Journal) -> Result<(), Failure> {
        let (system, findings) = (self.system.clone(), journal.updated_records());
        let has_passed = journal.ending() == Ending::Valid;
        let last_green = has_passed.then(|| journal.sighting()).or(journal.last_green.clone());
        self.write_file(RECORD_SUFFIX, &RecordFile { format: FORMAT, system, findings, last_green })
    }

    /// Adds the stored work lists of this test, and returns a note for each that was skipped.
    pub(crate) fn read_work_lists(&self, list: &mut WorkList) -> Vec<String> {
        let import = |file: PathBuf| {
            let stored = self.read_file::<CorpusFile<WorkList>>(&file);
            let why = stored.map(|it| list.import(&it.corpus)).err()?;
            Some(harmless_sentence(&format!("the work list {} was skipped: {why}", file.display())))
        };
        self.files(&self.prefix, LIST_SUFFIX).into_iter().filter_map(import).collect()
    }

    pub(crate) fn write_work_list(&self, corpus: &WorkList) -> Result<(), Failure> {
        self.write_file(
            LIST_SUFFIX,
            &CorpusFile { format: FORMAT, system: self.system.clone(), corpus },
        )
    }

    /// All files as one corpus, and a note for each that was skipped.
    pub(crate) fn read(&self) -> (Corpus, Vec<String>) {
        let (mut all, mut notes) = (Corpus::default(), Vec::new());
        for file in self.files("", SUFFIX) {
            let corpus = self.read_file::<CorpusFile<Corpus>>(&file).map(|it| it.corpus);
            match corpus
                .and_then(|it| it.is_within_limits().then_some(it).ok_or(SkipReason::TooLarge))
            {
                Ok(corpus) => all.merge(corpus),
                Err(why) => notes.push(harmless_sentence(&format!(
                    "the corpus {} was skipped: {why}",
                    file.display()
                ))),
            }
        }
        (all, notes)
    }

    fn read_file<T: serde::de::DeserializeOwned>(&self, file: &Path) -> Result<T, SkipReason> {
        let text = read_settings_file_up_to(file, FILE_BYTES_MAX)?;
        let header: Header = serde_json::from_slice(text.as_bytes())?;
        if !(1..=FORMAT).contains(&header.format) {
            return Err(SkipReason::OtherFormat(header.format));
        } else if header.system != self.system {
            return Err(SkipReason::OtherSystem(harmless(&header.system)));
        }
        Ok(serde_json::from_slice(text.as_bytes())?)
    }

    pub(crate) fn write(&self, corpus: &Corpus) -> Result<(), Failure> {
        self.write_file(SUFFIX, &CorpusFile { format: FORMAT, system: self.system.clone(), corpus })
    }

    fn write_file(&self, suffix: &str, contents: &impl Serialize) -> Result<(), Failure> {
        let json = serde_json::to_vec(contents).map_err(|it| Failure::Internal(it.to_string()))?;
        harness_store::write_whole(
            &self.path.join(format!("{}{}{suffix}", self.prefix, self.shard)),
            &json,
        )
    }
}
