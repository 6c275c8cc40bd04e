//! Where a result was made: the commit and the job, as far as a CI server says them, and the
//! machine.

use std::fs;

/// By what it is called, the variables that CI servers set: GitHub, GitLab, Jenkins.
const VARIABLES: [(&str, &[&str]); 2] = [
    ("commit", &["GITHUB_SHA", "CI_COMMIT_SHA", "GIT_COMMIT"]),
    ("job", &["GITHUB_JOB", "CI_JOB_NAME", "JOB_NAME"]),
];

/// The commit, the job and the machine, those that are known.
pub fn known() -> Vec<(String, String)> {
    let of_server = VARIABLES.iter().filter_map(|(name, variables)| {
        let text = variables.iter().find_map(|variable| std::env::var(variable).ok())?;
        Some(((*name).to_owned(), text))
    });
    let host = fs::read_to_string("/proc/sys/kernel/hostname").ok();
    let host = host.map(|host| ("host".to_owned(), host.trim().to_owned()));
    of_server.chain(host).filter(|(_, text)| !text.is_empty()).collect()
}
