//! Where a result was made: the commit, the CI job and the machine.

use std::fs;
use std::path::PathBuf;

/// The names under which a run's settings say what was tested.
pub const COMMIT: &str = "commit";
pub const BUILD: &str = "build under test";

const COMMIT_VARIABLES: [&str; 3] = ["GITHUB_SHA", "CI_COMMIT_SHA", "GIT_COMMIT"];

/// By what it is called, the variables that CI servers set: GitHub, GitLab, Jenkins.
const VARIABLES: [(&str, &[&str]); 2] =
    [(COMMIT, &COMMIT_VARIABLES), ("job", &["GITHUB_JOB", "CI_JOB_NAME", "JOB_NAME"])];

/// The commit, the job and the machine, those that are known.
pub fn known() -> Vec<(String, String)> {
    let of_server = VARIABLES.iter().filter_map(|(name, variables)| {
        let text = variables.iter().find_map(|variable| std::env::var(variable).ok());
        let text = text.or_else(|| (*name == COMMIT).then(checked_out_commit)?)?;
        Some(((*name).to_owned(), text))
    });
    let host = host_name().map(|host| ("host".to_owned(), host));
    of_server.chain(host).filter(|(_, text)| !text.is_empty()).collect()
}

/// The variable with which a CI server names the commit of this job, and its value.
pub fn commit_of_job() -> Option<(&'static str, String)> {
    let named = COMMIT_VARIABLES.into_iter().find_map(|it| Some((it, std::env::var(it).ok()?)));
    named.filter(|(_, commit)| !commit.is_empty())
}

/// Either hash may be abbreviated.
pub fn is_same_commit(one: &str, other: &str) -> bool {
    one.starts_with(other) || other.starts_with(one)
}

pub fn host_name() -> Option<String> {
    Some(fs::read_to_string("/proc/sys/kernel/hostname").ok()?.trim().to_owned())
}

/// The commit of the repository around the current directory. It reads Git's files, because the
/// controller's container has no Git, and a hunt would start it for every case.
fn checked_out_commit() -> Option<String> {
    let read = |path: PathBuf| Some(fs::read_to_string(path).ok()?.trim().to_owned());
    let here = std::env::current_dir().ok()?;
    let root = here.ancestors().find(|directory| directory.join(".git").exists())?;
    let link = read(root.join(".git")).unwrap_or_default();
    let own = root.join(link.strip_prefix("gitdir: ").unwrap_or(".git"));
    let (head, common) =
        (read(own.join("HEAD"))?, own.join(read(own.join("commondir")).unwrap_or_default()));
    let commit = match head.strip_prefix("ref: ") {
        None => head,
        Some(branch) => read(common.join(branch)).or_else(|| {
            let packed = read(common.join("packed-refs"))?;
            packed.lines().find_map(|it| Some(it.strip_suffix(branch)?.strip_suffix(' ')?.into()))
        })?,
    };
    commit.bytes().all(|it| it.is_ascii_hexdigit()).then_some(commit)
}
