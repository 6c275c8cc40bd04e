//! `--corpus DIR`: carries a corpus to later hunts and to other shards.
//!
//! Each shard writes one file and reads all. So shards need no lock, and the directories of a CI
//! matrix can simply be copied together.

use super::strategies::guided::corpus::Corpus;
use super::subject::Subject;
use crate::exit::Failure;
use crate::terminal::screen::{harmless, harmless_sentence};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

const FORMAT: u32 = 1;
const SUFFIX: &str = ".corpus.json";

/// More than the largest corpus takes.
const FILE_BYTES_MAX: u64 = 16 << 20;

pub(crate) struct CorpusDirectory {
    path: PathBuf,
    own_file: PathBuf,
    system: String,
}

#[derive(Serialize, Deserialize)]
struct CorpusFile<C> {
    format: u32,
    system: String,
    corpus: C,
}

#[derive(Debug, thiserror::Error)]
enum SkipReason {
    #[error("it cannot be read: {0}")]
    Unreadable(#[from] io::Error),
    #[error("it is damaged: {0}")]
    Damaged(#[from] serde_json::Error),
    #[error("it exceeds the limits of a corpus")]
    TooLarge,
    #[error("it has format {0}, and this version reads {FORMAT}")]
    OtherFormat(u32),
    #[error("it belongs to another system, {0}")]
    OtherSystem(String),
}

impl CorpusDirectory {
    pub(crate) fn open(path: &Path, subject: &Subject) -> Result<Self, Failure> {
        fs::create_dir_all(path).and_then(|()| fs::read_dir(path)).map_err(|error| {
            Failure::Usage(format!("--corpus {}: not a usable directory: {error}", path.display()))
        })?;
        // Tests of one system with different flags may share a directory.
        let flags = crc32fast::hash(subject.flags.join(" ").as_bytes());
        let own_file =
            path.join(format!("{}-{flags:08x}-{}{SUFFIX}", subject.system, subject.shard.part + 1));
        Ok(Self { path: path.to_owned(), own_file, system: subject.system.clone() })
    }

    /// All files as one corpus, and a note for each that was skipped.
    pub(super) fn read(&self) -> (Corpus, Vec<String>) {
        let (mut all, mut notes) = (Corpus::default(), Vec::new());
        let files = fs::read_dir(&self.path).into_iter().flatten().flatten().map(|it| it.path());
        for file in files.filter(|it| it.to_string_lossy().ends_with(SUFFIX) && it.is_file()) {
            match self.read_file(&file) {
                Ok(corpus) => all.merge(corpus),
                Err(why) => notes.push(harmless_sentence(&format!(
                    "the corpus {} was skipped: {why}",
                    file.display()
                ))),
            }
        }
        (all, notes)
    }

    fn read_file(&self, file: &Path) -> Result<Corpus, SkipReason> {
        let mut text = String::new();
        if File::open(file)?.take(FILE_BYTES_MAX + 1).read_to_string(&mut text)? as u64
            > FILE_BYTES_MAX
        {
            return Err(SkipReason::TooLarge);
        }
        let text = text.trim_start_matches('\u{feff}');
        let header: CorpusFile<serde::de::IgnoredAny> = serde_json::from_str(text)?;
        if header.format != FORMAT {
            return Err(SkipReason::OtherFormat(header.format));
        } else if header.system != self.system {
            return Err(SkipReason::OtherSystem(harmless(&header.system)));
        }
        let corpus = serde_json::from_str::<CorpusFile<Corpus>>(text)?.corpus;
        corpus.is_within_limits().then_some(corpus).ok_or(SkipReason::TooLarge)
    }

    pub(super) fn write(&self, corpus: &Corpus) -> Result<(), Failure> {
        let file = CorpusFile { format: FORMAT, system: self.system.clone(), corpus };
        let json = serde_json::to_vec(&file).map_err(|it| Failure::Internal(it.to_string()))?;
        crate::store::write_whole(&self.own_file, &json)
    }
}
