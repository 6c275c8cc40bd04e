//! Joins the hunts of several machines.

use super::directory::{self, cannot_use};
use super::journal::{Journal, Subject};
use super::runner::RUNS;
use super::shard::Shard;
use crate::exit::Failure;
use crate::store::copy_tree;
use crate::terminal::screen::harmless;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};

/// The hunt in a directory, or all of them if it is a store.
pub(crate) fn hunts_in(given: &Path) -> Vec<PathBuf> {
    Journal::file_in(given).map_or_else(|| directory::all_in(given), |_| vec![given.to_owned()])
}

/// Writes one hunt with the cases and the findings of all to `out`.
pub(crate) fn merge(inputs: &[PathBuf], out: &Path) -> Result<Journal, Failure> {
    let parts = read_parts(inputs, out)?;
    let first = &parts[0].0;
    let mut merged =
        Journal::new(Subject { shard: Shard::ALL, ..first.subject.clone() }, first.seed);
    let missing = Shard::missing(parts.iter().map(|(part, _)| part.subject.shard));
    let missing: Vec<String> = missing.map(|shard| shard.to_string()).collect();
    merged.incomplete =
        (!missing.is_empty()).then(|| format!("these shards are missing: {}", missing.join(", ")));
    let mut findings = Vec::new();
    for (position, (mut part, directory)) in (1..).zip(parts) {
        findings.extend(part.findings.drain(..).map(|it| (it.run_path(&directory), position, it)));
        merged.merge_counts(part);
    }
    // A minimized finding explains cases that other shards had no time for.
    findings.sort_by_key(|(.., finding)| !finding.is_minimized);
    fs::create_dir_all(out).map_err(|error| cannot_use(out, &error))?;
    for (from, position, mut finding) in findings {
        // A journal from elsewhere must not lead out of its store, nor out of the output.
        let is_below = |run: &&String| {
            Path::new(run).components().all(|it| matches!(it, Component::Normal(_)))
        };
        let run = finding.run.as_ref().filter(is_below).map(|it| it.trim_start_matches("runs/"));
        let run = run.filter(|_| from.as_ref().is_some_and(|it| it.join("run.json").is_file()));
        finding.run = run.map(|run| format!("{RUNS}/{position}-{run}"));
        if let (Some(from), Some(to), None) = (from, finding.run_path(out), merged.add(finding)) {
            copy_tree(&from, &to).map_err(|error| cannot_use(out, &error))?;
        }
    }
    merged.write(out).and_then(|()| merged.write_report(out))?;
    Ok(merged)
}

/// Each hunt once, with its directory.
fn read_parts(inputs: &[PathBuf], out: &Path) -> Result<Vec<(Journal, PathBuf)>, Failure> {
    let (mut parts, mut seen) = (Vec::new(), BTreeSet::new());
    for given in inputs {
        let hunts = hunts_in(given);
        if hunts.is_empty() {
            let given = given.display();
            return Err(Failure::Usage(format!(
                "{given} does not contain a hunt, unlike the other directories"
            )));
        }
        for directory in hunts.into_iter().filter(|it| seen.insert(fs::canonicalize(it).ok())) {
            parts.push((Journal::read(&directory)?, directory));
        }
    }
    if seen.contains(&fs::canonicalize(out).ok()) {
        let out = out.display();
        return Err(Failure::Usage(format!("--out {out} is also one of the hunts to merge")));
    }
    if parts.iter().any(|(part, _)| part.subject.system != parts[0].0.subject.system) {
        let line = |(part, at): &(Journal, PathBuf)| {
            format!("\n  {}: {}", at.display(), harmless(&part.headline()))
        };
        return Err(Failure::Usage(format!(
            "cannot merge hunts of different systems; name the directories of one:{}",
            parts.iter().map(line).collect::<String>()
        )));
    }
    Ok(parts)
}
