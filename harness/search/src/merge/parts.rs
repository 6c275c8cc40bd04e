//! Reads the hunts that `merge` is given, and tells the current ones from leftovers in a store.

use super::JournalReader;
use crate::state::directory;
use crate::state::journal::Journal;
use checkers_core::sorting::SharedSort;
use harness_config::PartialSpec;
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless;
use std::fs;
use std::path::{Path, PathBuf};

/// A hunt or one of its shards.
pub(super) struct Part {
    pub(super) journal: Journal,
    pub(super) directory: PathBuf,
    pub(super) settings: Settings,
    /// Whether its cases count. Its findings always do.
    pub(super) is_current: bool,
}

/// What the shards of a hunt have in common. Each may have a seed of its own.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Settings {
    flags: Vec<String>,
    checksum: u32,
    build: Option<String>,
    shards: u64,
}

impl Part {
    fn read(directory: PathBuf, read_journal: JournalReader) -> Result<Self, Failure> {
        let journal = read_journal(&directory)?;
        if journal.knowledge.exploration.is_some() {
            let path = directory.display();
            return Err(Failure::Usage(format!(
                "{path} is an exploration; only hunts can be merged"
            )));
        }
        let subject = journal.subject.clone();
        // Each machine may have its own paths and hosts.
        let flags = PartialSpec::parse_stored(&subject.flags).map_or(subject.flags, |given| {
            let on = given.on.as_ref().and_then(|on| on.split(':').next()).map(String::from);
            PartialSpec { on, compose: None, seed: None, ..given }.words()
        });
        let (checksum, build, shards) = (subject.checksum, subject.build, subject.shard.of);
        let settings = Settings { flags, checksum, build, shards };
        Ok(Self { journal, directory, settings, is_current: true })
    }

    /// Whether this shard was run together with `old`, and not with `new`, which has replaced that.
    fn belongs_with(&self, old: &Self, new: &Self) -> bool {
        let [own, old_seed, new_seed] = [self, old, new].map(|it| it.journal.seed);
        let distance = |to: &Self| self.journal.started_ms.abs_diff(to.journal.started_ms);
        self.settings == old.settings
            && self.journal.subject.shard != old.journal.subject.shard
            && own != new_seed
            && (own == old_seed || distance(old) < distance(new))
    }
}

/// The hunt in a directory, or all of them if it is a store.
pub fn hunts_in(given: &Path) -> Vec<PathBuf> {
    Journal::file_in(given).map_or_else(|| directory::all_in(given), |_| vec![given.to_owned()])
}

/// Each hunt once, the current ones first.
pub(super) fn read(
    inputs: &[PathBuf],
    out: &Path,
    read_journal: JournalReader,
) -> Result<Vec<Part>, Failure> {
    let stores: Vec<_> =
        inputs.iter().map(|it| read_input(it, read_journal)).collect::<Result<_, _>>()?;
    let replaced = Vec::from_iter(stores.iter().filter_map(|store| {
        let new = store.last()?;
        Some((store.iter().rfind(|it| !it.is_current && it.settings == new.settings)?, new))
    }));
    // The store of a machine that has not run this time still has its previous shard.
    let is_stale = |part: &Part| {
        !inputs.contains(&part.directory)
            && replaced.iter().any(|(old, new)| part.belongs_with(old, new))
    };
    let stale = Vec::from_iter(stores.iter().flatten().map(is_stale));
    let mut parts = Vec::from_iter(stores.into_iter().flatten());
    parts.iter_mut().zip(stale).for_each(|(part, is_stale)| part.is_current &= !is_stale);
    parts.shared_sort_by_key(|part| !part.is_current);

    let mut seen = std::collections::BTreeSet::new();
    parts.retain(|part| seen.insert(fs::canonicalize(&part.directory).ok()));
    if seen.contains(&fs::canonicalize(out).ok()) {
        let out = out.display();
        return Err(Failure::Usage(format!("--out {out} is also one of the hunts to merge")));
    }
    if parts.iter().any(|part| part.journal.subject.system != parts[0].journal.subject.system) {
        let line = |part: &Part| {
            format!("\n  {}: {}", part.directory.display(), harmless(&part.journal.headline()))
        };
        return Err(Failure::Usage(format!(
            "cannot merge hunts of different systems; name the directories of one:{}",
            parts.iter().map(line).collect::<String>()
        )));
    }
    Ok(parts)
}

/// The latest hunt comes last. Only it and the shards with its seed and settings are current.
fn read_input(given: &Path, read_journal: JournalReader) -> Result<Vec<Part>, Failure> {
    let mut parts: Vec<_> = hunts_in(given)
        .into_iter()
        .map(|it| Part::read(it, read_journal))
        .collect::<Result<_, _>>()?;
    // Journals without a time stay in the order of their files' times.
    parts.shared_sort_by_key(|part| part.journal.started_ms);
    let Some((seed, settings)) = parts.last().map(|it| (it.journal.seed, it.settings.clone()))
    else {
        return Err(Failure::Usage(format!(
            "{} does not contain a hunt, unlike the other directories",
            given.display()
        )));
    };
    for part in &mut parts {
        part.is_current = part.journal.seed == seed && part.settings == settings;
    }
    Ok(parts)
}
