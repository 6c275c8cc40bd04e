//! What a system can claim, and what one run claims.

use workloads::catalogue::{Settings, Workload};

/// A checker, for `tribunal list checkers`.
#[derive(Clone, Copy, Debug)]
pub struct CheckerInfo {
    /// Its name.
    pub name: &'static str,
    /// What it decides.
    pub about: &'static str,
}

/// What the checkers have to know besides the history.
#[derive(Clone, Debug)]
pub struct RunClaims<'a> {
    /// The target's name.
    pub target: &'a str,
    /// The consistency model that it claims.
    pub claim: &'a str,
    /// The workload.
    pub workload: &'static Workload,
    /// Whether the run was to end with final reads.
    pub final_reads: bool,
    /// How many faults were planned.
    pub faults_planned: usize,
    /// Within what time a healed cluster must answer, in milliseconds of the history's time;
    /// nothing where a slow machine could be the reason that it does not.
    pub answers_within_ms: Option<u64>,
    /// What the workload was asked for.
    pub settings: &'a Settings,
}

pub(super) fn served_functions(claims: &RunClaims<'_>) -> Vec<&'static str> {
    let unserved = &claims.settings.unserved;
    claims.workload.functions.iter().copied().filter(|f| !unserved.contains(f)).collect()
}

/// `a linearizable`, `an atomic`.
pub fn with_article(word: &str) -> String {
    let article = if word.starts_with(['a', 'e', 'i', 'o', 'u']) { "an" } else { "a" };
    format!("{article} {word}")
}
