//! Joins the hunts of several machines.

mod parts;

pub(crate) use parts::hunts_in;

use super::directory::cannot_use;
use super::finding::stays_below;
use super::journal::{Journal, Subject};
use super::runner::RUNS;
use super::shard::Shard;
use crate::exit::Failure;
use crate::store::copy_tree;
use parts::Part;
use std::fs;
use std::path::{Path, PathBuf};

/// Writes one hunt to `out`, with the cases of the current hunts and the findings of all.
pub(crate) fn merge(inputs: &[PathBuf], out: &Path) -> Result<Journal, Failure> {
    let parts = parts::read(inputs, out)?;
    let current = Vec::from_iter(parts.iter().filter(|part| part.is_current));
    let mut merged = sum(&parts[0], &current);
    let gaps = gaps(&current);
    merged.incomplete = (!gaps.is_empty()).then(|| gaps.join("\n"));
    let mut findings = Vec::new();
    for (position, Part { journal, directory, is_current, .. }) in (1..).zip(parts) {
        let located =
            journal.findings.into_iter().map(|it| (it.run_path(&directory), position, it));
        findings.extend(located);
        if !is_current {
            // An unexplained outage may be a finding.
            merged.unrecovered += journal.unrecovered;
            merged.earlier_hunts.push(directory.display().to_string());
        }
    }
    // A minimized finding explains cases that other shards had no time for.
    findings.sort_by_key(|(.., finding)| !finding.is_minimized);
    fs::create_dir_all(out).map_err(|error| cannot_use(out, &error))?;
    for (from, position, mut finding) in findings {
        // A journal from elsewhere must not lead out of its store, nor out of the output.
        let run = finding.run.as_deref().filter(|run| stays_below(run));
        let run = run.map(|run| run.trim_start_matches("runs/"));
        let run = run.filter(|_| from.as_ref().is_some_and(|it| it.join("run.json").is_file()));
        finding.run = run.map(|run| format!("{RUNS}/{position}-{run}"));
        if let (Some(from), Some(to), None) = (from, finding.run_path(out), merged.add(finding)) {
            copy_tree(&from, &to).map_err(|error| cannot_use(out, &error))?;
        }
    }
    merged.write(out).and_then(|()| merged.write_report(out))?;
    Ok(merged)
}

/// The counts of these parts, under the subject of `first`.
fn sum(first: &Part, parts: &[&Part]) -> Journal {
    let subject = Subject { shard: Shard::ALL, ..first.journal.subject.clone() };
    let mut sum = Journal::new(subject, first.journal.seed);
    parts.iter().for_each(|part| sum.merge_counts(part.journal.clone()));
    sum
}

/// Why the parts cannot pass. Each hunt has to be complete and conclusive without the others.
fn gaps(parts: &[&Part]) -> Vec<String> {
    let (mut gaps, mut hunts) = (Vec::new(), Vec::<Vec<&Part>>::new());
    for part in parts {
        let is_shard = part.journal.subject.shard != Shard::ALL;
        match hunts.iter_mut().find(|shards| is_shard && shards[0].settings == part.settings) {
            Some(shards) => shards.push(part),
            None => hunts.push(vec![part]),
        }
    }
    let about = |part: &Part, why: &str| format!("{}: {why}", part.directory.display());
    for shards in &hunts {
        let known = gaps.len();
        let missing = Shard::missing(shards.iter().map(|part| part.journal.subject.shard));
        let missing = Vec::from_iter(missing.map(|shard| shard.to_string())).join(", ");
        if !missing.is_empty() {
            let same =
                if hunts.len() > 1 { " (with its flags, system file and build)" } else { "" };
            gaps.push(about(shards[0], &format!("these shards are missing: {missing}{same}")));
        }
        gaps.extend(shards.iter().filter_map(|it| Some(about(it, &why_lacking(&it.journal)?))));
        let has_findings = shards.iter().any(|part| !part.journal.findings.is_empty());
        if hunts.len() > 1 && gaps.len() == known && !has_findings {
            gaps.extend(sum(shards[0], shards).why_unknown().map(|why| about(shards[0], &why)));
        }
    }
    gaps
}

/// Why a shard has not done its share, however well the others did.
fn why_lacking(shard: &Journal) -> Option<String> {
    if shard.incomplete.is_some() || !shard.findings.is_empty() {
        shard.incomplete.clone()
    } else if shard.is_unfinished {
        Some("it was interrupted or is still running; finish it with --resume".to_owned())
    } else {
        shard.why_unknown().filter(|_| !shard.has_searched() || shard.is_mostly_inconclusive())
    }
}
