//! The store: one folder a run, and the record of what was asked and found.
//!
//! ```text
//!   store/latest                      -> raft-register/20261121T043000.123Z
//!   store/raft-register/latest        -> 20261121T043000.123Z
//!   store/raft-register/20261121T043000.123Z/
//!     run.json        what was asked and found; written at the start, again at the end
//!     history.jsonl   every event, written while the run goes on
//!     verdict.json    every judgement
//!     report.html     the page for people
//!     tested.json     hosts, programs and versions; counts of operations and faults
//!     faults.jsonl    the ledger of faults and their undoing
//!     nodes/n1/       a node's configuration and log
//! ```
//!
//! A run is named by its path below the store, by a unique prefix of its time, by any path that
//! leads to its folder, or as `latest`.

#![allow(missing_docs, reason = "for items that are not public API")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod artifacts;
pub mod build_id;
pub mod crash_states;
pub mod explanation;
pub mod export;
mod format_1;
pub mod history_file;
pub mod log_excerpts;
pub mod origin;
pub mod page_links;
pub mod portable_names;
pub mod scripted;
pub mod secret_search;
pub mod tested;
pub mod value_paths;

use checkers_core::sorting::SharedSort;
use harness_config::terminal::screen::harmless_sentence;
use reports::{Statement, StatementKind};

use crate::scripted::ScriptedOp;
use checkers_core::verdict::{Judgement, Verdict};
use harness_config::CaseSpec;
use harness_config::exit::Failure;
use harness_config::terminal::shell;
use nemesis::plan::PlannedFault;
use reports::RunFacts;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

/// The version of `run.json`. A reader refuses what it does not know.
pub const FORMAT: u32 = 2;

/// The version of `verdict.json`.
const VERDICT_FORMAT: u32 = 1;

/// What was asked and found. Everything a later command needs to judge and report the run again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunRecord {
    /// The version of this file's format.
    pub format: u32,
    /// What the report says of the run.
    pub facts: RunFacts,
    /// The consistency model that was claimed.
    pub claim: String,
    /// The faults with their windows and parameters, as drawn from the seed.
    pub plan: Vec<PlannedFault>,
    /// The command that asked for it, word by word; nothing if an earlier version made it.
    #[serde(default)]
    pub arguments: Vec<String>,
    /// What clients did, if they followed a script.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operations: Option<Vec<ScriptedOp>>,
    /// Where its case comes from, if not from a command line: `replayed from ...`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
    /// The description of the system, if it is somebody's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system: Option<serde_json::Value>,
    /// Whether the run got as far as its final reads.
    pub final_reads: bool,
    /// Whether the stored history has masks in place of values that the checks have seen.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_masked_values: bool,
    /// Whether its history lacks records that the current checks need.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_stored_verdict: bool,
    /// The verdict in a word, once there is one.
    pub verdict: Option<String>,
    /// The exit code, once the run has ended.
    pub exit_code: Option<u8>,
}

impl RunRecord {
    /// What a run is, without its statements.
    pub fn opening(&self, run: &RunDir) -> String {
        let is_imposed = self.arguments.iter().any(|word| word == "--claim");
        let path = run.path().display().to_string();
        harness_config::terminal::screen::opening(&self.facts, &path, &self.claim, is_imposed)
    }

    /// The same for a stored run, with its warnings and limits. Its file may have been edited.
    pub fn describe(&self, run: &RunDir) -> String {
        let warnings = self.facts.statements_of(StatementKind::Warning).map(Statement::with_code);
        let limits = self.facts.statements_of(StatementKind::NotTested).map(|it| it.text.clone());
        let lines = warnings.map(|it| ("WARNING", it)).chain(limits.map(|it| ("NOT TESTED", it)));
        lines.fold(self.opening(run), |text, (label, line)| {
            format!("{text}\n{label}: {}\n", harmless_sentence(&line.replace('\n', "; ")))
        })
    }
}

/// The fields of a record that decide a run. Whoever changes one by hand has the record of another
/// run, which is told apart by sums from one that was not played again as it should have been.
const DECIDING: [&str; 5] = ["case", "arguments", "plan", "operations", "system"];

/// A record as it is written.
#[derive(Serialize)]
struct Written<'a> {
    #[serde(flatten)]
    record: &'a RunRecord,
    #[serde(skip_serializing_if = "Option::is_none")]
    case: Option<&'a CaseSpec>,
    /// A checksum for each field that decides the run.
    sums: BTreeMap<&'static str, u32>,
}

/// The checksum of a field, however its text is laid out.
fn sum(record: &serde_json::Value, field: &str) -> u32 {
    crc32fast::hash(record[field].to_string().as_bytes())
}

/// A run's folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunDir(PathBuf);

impl RunDir {
    /// Makes the folder of a new run. `latest` points at it once its record is written.
    pub fn create(store: &Path, name: &str) -> Result<Self, Failure> {
        let path = Self::folder(&store.join(name))?;
        let nodes = path.join("nodes");
        fs::create_dir(&nodes).map_err(|error| refused(&nodes, &error))?;
        Ok(Self(path))
    }

    /// Makes a new folder there, named after the time.
    fn folder(parent: &Path) -> Result<PathBuf, Failure> {
        fs::create_dir_all(parent).map_err(|error| refused(parent, &error))?;
        loop {
            let time = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S%.3fZ").to_string();
            let path = parent.join(&time);
            match fs::create_dir(&path) {
                Ok(()) => return Ok(path),
                // Another run began in the same millisecond: the folder is its own.
                Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {
                    std::thread::sleep(std::time::Duration::from_millis(1));
                }
                Err(error) => return Err(refused(&path, &error)),
            }
        }
    }

    /// The folder of a run that somebody else has made.
    pub fn at(path: PathBuf) -> Self {
        Self(path)
    }

    /// Whether a run's folder could be made there, before hours are spent on what it is to hold.
    pub fn can_be_made(store: &Path, name: &str) -> Result<(), Failure> {
        let trial = Self::folder(&store.join(name))?;
        let _ = fs::remove_dir(trial);
        Ok(())
    }

    /// Takes the folder away again if the run never came to record anything.
    pub fn remove_if_unused(&self) {
        if !self.file("run.json").exists() {
            let _ = fs::remove_dir_all(&self.0);
        }
    }

    /// The folder of a run by name; see the module's head.
    pub fn find(store: &Path, name: &str) -> Result<Self, Failure> {
        let (path, flag) = (store.display(), shell::store(store));
        let missing = format!("no stored run {name:?} in {path}\nsee: tribunal list runs{flag}");
        Self::try_find(store, name)?.ok_or(Failure::Usage(missing))
    }

    pub fn try_find(store: &Path, name: &str) -> Result<Option<Self>, Failure> {
        let direct = Path::new(name);
        let candidates = [direct.to_owned(), store.join(name)];
        for candidate in &candidates {
            if candidate.join("run.json").is_file() {
                let path = fs::canonicalize(candidate).unwrap_or_else(|_| candidate.clone());
                return Ok(Some(Self(path)));
            }
        }
        if direct.join("history.jsonl").is_file() {
            return Err(Failure::Usage(format!(
                "{name} has no run.json\nto check only its history: tribunal check {}",
                shell::path(&direct.join("history.jsonl"))
            )));
        }
        let matches: Vec<Self> = Self::all(store)
            .into_iter()
            .filter(|run| run.time().starts_with(name) || run.name().starts_with(name))
            .collect();
        match <[Self; 1]>::try_from(matches) {
            Ok([run]) => Ok(Some(run)),
            // Only a whole name, as a report prints it, is worth a search.
            Err(matches)
                if matches.is_empty() && direct.iter().count() == 2 && direct.is_relative() =>
            {
                let record = artifacts::find_below_current_directory(&direct.join("run.json"));
                Ok(record.and_then(|it| fs::canonicalize(it.parent()?).ok()).map(Self))
            }
            Err(matches) if matches.is_empty() => Ok(None),
            Err(matches) => Err(Failure::Usage(format!(
                "{name:?} is ambiguous: it matches {} runs, such as {} and {}\nsee: tribunal list \
                 runs{}",
                matches.len(),
                matches[0].name(),
                matches[1].name(),
                shell::store(store)
            ))),
        }
    }

    /// Every run in the store, oldest first.
    pub fn all(store: &Path) -> Vec<Self> {
        let mut runs: Vec<Self> = subfolders(store)
            .into_iter()
            .flat_map(|test| subfolders(&test))
            .filter(|path| path.join("run.json").is_file())
            .map(Self)
            .collect();
        runs.shared_sort_by_key(Self::time);
        runs
    }

    /// A file of the run.
    pub fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// The file with everything that happened. A run that ended before anything did has none worth
    /// the name, and that is said.
    pub fn history(&self) -> Result<PathBuf, Failure> {
        let path = self.file("history.jsonl");
        let why = match fs::metadata(&path) {
            Ok(file) if file.len() > 0 => return Ok(path),
            Ok(_) => "it was killed before its first event, or has not recorded one yet".to_owned(),
            Err(error) => format!("{} cannot be read: {error}", path.display()),
        };
        Err(Failure::Usage(format!("{} has no history: {why}", self.name())))
    }

    /// The folder.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// `raft-register/20261121T043000.123Z`.
    pub fn name(&self) -> String {
        let test = self.0.parent().and_then(Path::file_name).unwrap_or_default();
        format!("{}/{}", test.to_string_lossy(), self.time())
    }

    /// `20261121T043000.123Z`.
    pub fn time(&self) -> String {
        self.0.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// What was asked and found.
    pub fn record(&self) -> Result<RunRecord, Failure> {
        Ok(self.record_and_case()?.0)
    }

    /// The same with the settings of its case, if they were stored.
    pub fn record_and_case(&self) -> Result<(RunRecord, Option<CaseSpec>), Failure> {
        let path = self.file("run.json");
        let text = fs::read_to_string(&path).map_err(|error| {
            Failure::Usage(format!("{} cannot be read: {error}", path.display()))
        })?;
        let bad = |error: serde_json::Error| {
            let history = shell::path(&self.file("history.jsonl"));
            Failure::Usage(format!(
                "{} is not a valid run record: {error}\nto check only the history: tribunal check \
                 {history} --semantics strict",
                path.display()
            ))
        };
        // The format is looked at alone first: a newer record may have any shape.
        let mut fields: serde_json::Value = serde_json::from_str(&text).map_err(bad)?;
        let format = fields["format"].as_u64();
        if format == Some(1) {
            format_1::upgrade_record(&mut fields);
        } else if format != Some(FORMAT.into()) {
            return Err(Failure::Usage(format!(
                "{} has format {}, but this version of tribunal reads formats 1 and {FORMAT}\n\
                 use the version that recorded the run",
                path.display(),
                format.map_or("none".to_owned(), |format| format.to_string()),
            )));
        }
        // Only the text can give an error its line.
        let record = match RunRecord::deserialize(&fields) {
            Err(_) if format == Some(FORMAT.into()) => serde_json::from_slice(text.as_bytes()),
            record => record,
        };
        Ok((record.map_err(bad)?, CaseSpec::deserialize(&fields["case"]).ok()))
    }

    /// The field that decides the run and was changed since the record was written, if there is
    /// one. A record that an earlier version wrote does not tell.
    pub fn changed_field(&self) -> Option<&'static str> {
        let text = fs::read(self.file("run.json")).ok()?;
        let record: serde_json::Value = serde_json::from_slice(&text).ok()?;
        let sums = record.get("sums")?;
        let now = |field: &str| u64::from(sum(&record, field));
        let changed = |field: &&str| sums[*field].as_u64().is_some_and(|was| was != now(field));
        DECIDING.into_iter().find(changed)
    }

    /// Writes what was asked and found: completely, or not at all.
    pub fn write_record(&self, record: &RunRecord) -> Result<(), Failure> {
        let stored = self.record_and_case().ok().filter(|it| it.0.arguments == record.arguments);
        self.write_record_with_case(record, stored.and_then(|(_, case)| case).as_ref())
    }

    pub fn write_record_with_case(
        &self,
        record: &RunRecord,
        case: Option<&CaseSpec>,
    ) -> Result<(), Failure> {
        let begins = !self.file("run.json").exists();
        // As it will be read, so that numbers are spelled alike.
        let text = serde_json::to_string(&Written { record, case, sums: BTreeMap::new() });
        let read = text.and_then(|text| serde_json::from_str::<serde_json::Value>(&text));
        let read = read.map_err(|error| Failure::Internal(format!("run.json: {error}")))?;
        let sums = DECIDING.map(|field| (field, sum(&read, field))).into();
        self.write_json("run.json", &Written { record, case, sums })?;
        if begins {
            self.become_latest();
        }
        Ok(())
    }

    /// Points `latest` at this run: of its kind, and of the store.
    fn become_latest(&self) {
        let Some(parent) = self.0.parent() else { return };
        let (time, name) = (self.time(), self.name());
        // A run without its `latest` is still a run: a file system without links is no reason to
        // stop.
        let _ = point(&parent.join("latest"), Path::new(&time));
        if let Some(store) = parent.parent() {
            let _ = point(&store.join("latest"), Path::new(&name));
        }
    }

    /// Every judgement, if the run was checked.
    pub fn judgements(&self) -> Option<Vec<Judgement>> {
        #[derive(Deserialize)]
        struct Verdicts {
            judgements: Vec<Judgement>,
        }
        let stored = fs::read(self.file("verdict.json")).ok()?;
        Some(serde_json::from_slice::<Verdicts>(&stored).ok()?.judgements)
    }

    /// Writes every judgement.
    pub fn write_judgements(
        &self,
        verdict: &Verdict,
        judgements: &[Judgement],
    ) -> Result<(), Failure> {
        let document = serde_json::json!({
            "format": VERDICT_FORMAT, "verdict": verdict.word(), "judgements": judgements,
            "reasons": checkers_core::verdict::reported(&checkers_core::verdict::unknown_reasons(judgements)),
        });
        self.write_json("verdict.json", &document)
    }

    /// Writes a file of the run through a neighbour, so that a crash leaves the old one or the new
    /// one.
    pub fn write(&self, name: &str, contents: &[u8]) -> Result<(), Failure> {
        write_whole(&self.file(name), contents)
    }

    fn write_json(&self, name: &str, value: &impl Serialize) -> Result<(), Failure> {
        let mut text = serde_json::to_vec_pretty(value)
            .map_err(|error| Failure::Internal(format!("{name}: {error}")))?;
        text.push(b'\n');
        self.write(name, &text)
    }
}

fn refused(path: &Path, error: &std::io::Error) -> Failure {
    Failure::SetUp(format!(
        "cannot create the run directory {}: {error}\nchoose a writable directory with --store DIR",
        path.display()
    ))
}

/// Writes a file through a neighbour, so that a crash leaves the old one or the new one.
pub fn write_whole(path: &Path, contents: &[u8]) -> Result<(), Failure> {
    let mut neighbour = path.as_os_str().to_owned();
    neighbour.push(".new");
    let write = || -> std::io::Result<()> {
        let mut file = fs::File::create(&neighbour)?;
        file.write_all(contents)?;
        file.sync_all()?;
        fs::rename(&neighbour, path)
    };
    write().map_err(|error| {
        let _ = fs::remove_file(&neighbour);
        Failure::ControlLost(format!("{} cannot be written: {error}", path.display()))
    })
}

/// Copies files and folders. Links are left out: in what comes from elsewhere they may lead
/// anywhere.
pub fn copy_tree(from: &Path, to: &Path) -> std::io::Result<()> {
    if !from.is_dir() || from.is_symlink() {
        return Ok(());
    }
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, to) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            copy_tree(&entry.path(), &to)?;
        } else if kind.is_file() {
            fs::copy(entry.path(), to)?;
        }
    }
    Ok(())
}

fn subfolders(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(path) else { return Vec::new() };
    let mut folders: Vec<PathBuf> = entries
        .filter_map(Result::ok)
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .map(|entry| entry.path())
        .collect();
    folders.sort();
    folders
}

fn point(link: &Path, target: &Path) -> std::io::Result<()> {
    let mut neighbour = link.as_os_str().to_owned();
    let run = target.file_name().unwrap_or_default();
    neighbour.push(".");
    neighbour.push(run);
    std::os::unix::fs::symlink(target, &neighbour)?;
    fs::rename(&neighbour, link).inspect_err(|_| {
        let _ = fs::remove_file(&neighbour);
    })
}
