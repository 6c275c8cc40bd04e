//! Whether the results of suites belong together. Pure.
//!
//! Different suites may be merged, and so may whole runs of one suite on several machines. All have
//! to be of one commit, and the shards of a suite have to divide the same tests in the same way.

use harness_config::shard::Shard;
use harness_store::origin::is_same_commit;
use reports::suite::SuiteFacts;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Mismatch {
    #[error(
        "{one} and {other} do not belong together: {why}; run the outdated one again, or leave it out"
    )]
    Parts { one: PathBuf, other: PathBuf, why: Difference },
    #[error(
        "{part} has the results of commit {commit}, but {variable} says that this job is for \
         {wanted}; run it again, or set {variable} to its commit"
    )]
    Outdated { part: PathBuf, commit: String, variable: &'static str, wanted: String },
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Difference {
    #[error("they are of the commits {0} and {1}")]
    Commits(String, String),
    #[error("they were made by the versions {0} and {1} of tribunal")]
    Versions(String, String),
    #[error("they are shards of different tests, because the file or --filter differs")]
    Selections,
    #[error("they are the shards {0} and {1}")]
    ShardCounts(Shard, Shard),
    #[error("both are the shard {0}")]
    SameShard(Shard),
}

/// `job` has the variable with the commit of the CI job that merges, and its value.
pub(super) fn check(
    parts: &[(&Path, &SuiteFacts)],
    job: Option<(&'static str, String)>,
) -> Result<(), Mismatch> {
    check_commits(parts, job)?;
    let (mut first_of_suite, mut owners) = (BTreeMap::new(), BTreeMap::new());
    for &(directory, facts) in parts {
        let Some(Ok(shard)) = facts.shard.as_deref().map(str::parse::<Shard>) else { continue };
        let suite = (&facts.suite, &facts.profile);
        let (first_directory, first, first_shard) =
            *first_of_suite.entry(suite).or_insert((directory, facts, shard));
        let (one, why) = if first.version != facts.version {
            (first_directory, Difference::Versions(first.version.clone(), facts.version.clone()))
        } else if first.selection != facts.selection {
            (first_directory, Difference::Selections)
        } else if first_shard.of != shard.of {
            (first_directory, Difference::ShardCounts(first_shard, shard))
        } else if let Some(owner) = owners.insert((suite, shard.part), directory) {
            (owner, Difference::SameShard(shard))
        } else {
            continue;
        };
        return Err(Mismatch::Parts { one: one.into(), other: directory.into(), why });
    }
    Ok(())
}

fn check_commits(
    parts: &[(&Path, &SuiteFacts)],
    job: Option<(&'static str, String)>,
) -> Result<(), Mismatch> {
    let mut commits =
        parts.iter().filter_map(|(directory, facts)| Some((*directory, facts.commit()?)));
    let Some((first, commit)) = commits.next() else { return Ok(()) };
    if let Some((other, its_commit)) = commits.find(|(_, it)| !is_same_commit(it, commit)) {
        let why = Difference::Commits(commit.to_owned(), its_commit.to_owned());
        return Err(Mismatch::Parts { one: first.into(), other: other.into(), why });
    }
    // A shard that never started leaves the results that were restored for its history.
    match job.filter(|(_, wanted)| !is_same_commit(wanted, commit)) {
        Some((variable, wanted)) => {
            Err(Mismatch::Outdated { part: first.into(), commit: commit.into(), variable, wanted })
        }
        None => Ok(()),
    }
}
