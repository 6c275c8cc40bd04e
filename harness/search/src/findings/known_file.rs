//! Reads and writes the TOML files of findings, for `--known` and `verify`.

use super::finding::PANIC;
use super::known::KnownFinding;
use super::rate::Rate;
use crate::analysis::symptom::CRASHES;
use checkers::consistency::Consistency;
use checkers::invariants::Invariant;
use harness_config::exit::Failure;
use harness_config::terminal::screen::{harmless, harmless_lines};
use harness_config::terminal::{shell, suggest};
use harness_config::toml_error;
use harness_run::verdict::judge::CHECKERS;
use nemesis::registry;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use targets_core::user_input::read_settings_file;
use toml::{Spanned, Value};

/// What histories call the steps that are neither a verb nor a fault of the registry.
const STEP_NAMES: [&str; 6] =
    ["assert", "audit", "delay", "killed-caller", "lost-requests", "throttle"];

/// The keys of an entry, in the order in which they are written.
const KEYS: [&str; 22] = [
    "name",
    "title",
    "system",
    "target",
    "check",
    "message",
    "signature",
    "unidentified",
    "accept-unidentified",
    "until",
    "unfinished",
    "caused-by",
    "needs-events",
    "needs-operation",
    "causes",
    "also-under",
    "found-with",
    "flags",
    "scenario",
    "calls",
    "rate",
    "measured-with",
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document<T> {
    #[serde(default = "Vec::new")]
    finding: Vec<T>,
}

/// The entries of one file.
pub struct FindingFile {
    pub path: PathBuf,
    pub entries: Vec<KnownFinding>,
    text: String,
    /// Where the values of each entry stand.
    places: Vec<BTreeMap<String, Spanned<Value>>>,
}

/// The entries of `--known`, which have to be those of this system with these faults of its own.
pub fn read(
    path: &Path,
    system: &str,
    own_faults: &[String],
) -> Result<Vec<KnownFinding>, Failure> {
    let (files, mut names) = (FindingFile::read_all(path)?, BTreeSet::new());
    for file in &files {
        for (position, entry) in file.entries.iter().enumerate() {
            file.validate(position, system, own_faults)?;
            if !names.insert(&entry.name) {
                return Err(file.refuse(position, "name", "", "this name is used twice"));
            }
        }
    }
    Ok(files.into_iter().flat_map(|it| it.entries).collect())
}

/// Replaces the rate of an entry, and leaves the rest of its file as it is.
pub fn write_rate(
    path: &Path,
    position: usize,
    rate: Rate,
    fingerprint: &str,
) -> Result<(), Failure> {
    let FindingFile { mut text, places, .. } = FindingFile::read(path)?;
    let value = format!("{{ failed = {}, runs = {} }}", rate.failed, rate.runs);
    let span_of = |key| Some(places.get(position)?.get(key)?.span());
    let span = span_of("rate").filter(|it| text[it.clone()].starts_with('{'));
    let span =
        span.ok_or_else(|| refusal(path, &format!("add this line to the entry: rate = {value}")))?;
    let line_start = text[..span.start].rfind('\n').map_or(0, |at| at + 1);
    let of_settings = match span_of("measured-with") {
        Some(span) => (span, format!("\"{fingerprint}\"")),
        None => (line_start..line_start, format!("measured-with = \"{fingerprint}\"\n")),
    };
    let edits = BTreeMap::from([(span, value), of_settings].map(|edit| (edit.0.start, edit)));
    edits.into_values().rev().for_each(|(span, new)| text.replace_range(span, &new));
    harness_store::write_whole(path, text.as_bytes())
}

fn refusal(path: &Path, why: &dyn std::fmt::Display) -> Failure {
    Failure::Usage(format!("{}: {why}", shell::path(path)))
}

impl FindingFile {
    /// A file, or the `.toml` files of a directory.
    pub fn read_all(path: &Path) -> Result<Vec<Self>, Failure> {
        if !path.is_dir() {
            return Ok(vec![Self::read(path)?]);
        }
        let entries = fs::read_dir(path).and_then(|all| all.map(|it| Ok(it?.path())).collect());
        let paths: BTreeSet<PathBuf> = entries.map_err(|error| refusal(path, &error))?;
        let is_finding = |it: &&PathBuf| {
            it.extension().is_some_and(|it| it.eq_ignore_ascii_case("toml"))
                && it.file_name().is_some_and(|it| !it.as_encoded_bytes().starts_with(b"."))
        };
        paths.iter().filter(is_finding).map(|it| Self::read(it)).collect()
    }

    fn read(path: &Path) -> Result<Self, Failure> {
        let text = read_settings_file(path).map_err(|error| refusal(path, &error))?;
        // Files that were appended to each other may have several byte order marks.
        let lines = text.split_inclusive('\n').map(|line| line.trim_start_matches('\u{feff}'));
        let text = String::from_iter(lines);
        let malformed = |error| refusal(path, &toml_error::describe(&text, &error));
        let entries = toml::from_str::<Document<_>>(&text).map_err(malformed)?.finding;
        let places = toml::from_str::<Document<_>>(&text).map_err(malformed)?.finding;
        let file = Self { path: path.to_owned(), entries, text, places };
        (0..file.entries.len()).try_for_each(|position| file.validate_keys(position))?;
        Ok(file)
    }

    /// Refuses an entry of another system, and one that names something that does not exist.
    pub fn validate(
        &self,
        position: usize,
        system: &str,
        own_faults: &[String],
    ) -> Result<(), Failure> {
        let entry = &self.entries[position];
        let refuse = |key, word, why: &str| Err(self.refuse(position, key, word, why));
        if let Some(other) = entry.system.as_ref().filter(|it| *it != system) {
            return refuse("system", "", &format!("it is a finding of {other}, not of {system}"));
        }
        let faults = || fault_names().chain(own_faults.iter().map(String::as_str));
        let key = if self.places[position].contains_key("faults") { "faults" } else { "causes" };
        for (key, causes) in [(key, &entry.causes), ("also-under", &entry.also_under)] {
            if let Some(cause) = causes.iter().find(|it| !faults().any(|name| name == it.fault)) {
                return refuse(
                    key,
                    &cause.fault,
                    &suggest::unknown("fault", &cause.fault, faults(), "tribunal list faults"),
                );
            }
        }
        Ok(())
    }

    /// Refuses what is wrong with any system.
    fn validate_keys(&self, position: usize) -> Result<(), Failure> {
        let entry = &self.entries[position];
        let refuse = |key, word, why: &str| Err(self.refuse(position, key, word, why));
        if entry.name.trim().is_empty() {
            return refuse("name", "", "`name` is empty");
        }
        if !check_names().any(|it| it == entry.check) {
            return refuse(
                "check",
                "",
                &suggest::unknown("check", &entry.check, check_names(), "tribunal list checkers"),
            );
        }
        if entry.is_released() && !self.places[position].contains_key("causes") {
            return refuse("name", "", "missing field `caused-by`");
        }
        if entry.any_fault && entry.until.is_none() {
            return refuse("any-fault", "", "`any-fault` needs a date, as in `until = 2027-03-31`");
        }
        if entry.check == CRASHES && entry.message.is_none() && entry.signature.is_none() {
            return refuse("check", "", "a crash needs its `message` or a `signature`");
        }
        if entry.rate.failed > entry.rate.runs {
            return refuse("rate", "", "`failed` is greater than `runs`");
        }
        entry.all_settings().map_or_else(|why| refuse("flags", "", &why.to_string()), |_| Ok(()))
    }

    /// An error at this word in the value of a key.
    fn refuse(&self, position: usize, key: &str, word: &str, why: &str) -> Failure {
        let start = self.places[position].get(key).map_or(0, |it| it.span().start);
        let quoted = ['"', '\''].into_iter().filter(|_| !word.is_empty());
        let offset =
            quoted.filter_map(|mark| self.text[start..].find(&format!("{mark}{word}{mark}"))).min();
        let line = 1 + self.text[..start + offset.unwrap_or(0)].matches('\n').count();
        let name = harmless(&self.entries[position].name);
        refusal(&self.path, &format!("line {line}: finding {name}: {}", harmless_lines(why)))
    }
}

fn check_names<'a>() -> impl Iterator<Item = &'a str> {
    let models = Consistency::ALL.iter().map(|it| it.0).chain(Invariant::ALL.iter().map(|it| it.0));
    CHECKERS
        .iter()
        .map(|it| it.name)
        .chain(models)
        .chain([checkers::audit::CHECKER, PANIC])
        .chain(workloads::added::all().flat_map(|it| it.checkers).copied())
        .map(|it| it as &str)
}

fn fault_names<'a>() -> impl Iterator<Item = &'a str> {
    let faults = registry::all().iter().flat_map(|it| [it.name, it.class]);
    let verbs = registry::VERBS.iter().flat_map(|it| [it.name, it.word]);
    registry::names().chain(faults).chain(verbs).chain(STEP_NAMES)
}

impl KnownFinding {
    /// Its text in a file. Such texts can be appended to each other.
    pub(crate) fn to_toml(&self) -> String {
        let table =
            toml::Table::try_from(self).expect("an entry has only strings, numbers and tables");
        let lines = KEYS.iter().filter_map(|key| {
            let value = table.get(*key)?;
            let is_on_one_line = ["flags", "caused-by"].contains(key);
            let key = match *key {
                "causes" if !self.is_released() => "faults",
                "caused-by" if self.unfinished => "suspected-causes",
                key => key,
            };
            Some(match value {
                Value::Array(all) if !all.is_empty() && !is_on_one_line => {
                    format!(
                        "{key} = [\n{}]\n",
                        String::from_iter(all.iter().map(|it| format!("  {it},\n")))
                    )
                }
                value => format!("{key} = {value}\n"),
            })
        });
        format!("\n[[finding]]\n{}", String::from_iter(lines))
    }
}
