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

/// The checkers that a workload or its consistency model selects.
pub(super) const MODEL_CHECKERS: &[CheckerInfo] = &[
    CheckerInfo {
        name: "linearizable",
        about: "the operations on each key have a total order that explains every result and \
                respects real time (Herlihy and Wing 1990)",
    },
    CheckerInfo {
        name: "sequential",
        about: "all operations have a total order that explains every result and respects each \
                client's program order (Lamport 1979)",
    },
    CheckerInfo {
        name: "causal",
        about: "a client that observes an effect also observes its causes (Ahamad et al. 1995; \
                Bouajjani et al. 2017)",
    },
    CheckerInfo {
        name: "pram",
        about: "every client observes each other client's writes in the order they were issued \
                (Lipton and Sandberg 1988)",
    },
    CheckerInfo {
        name: "read-your-writes",
        about: "a client observes its own writes (Terry et al. 1994, as are the next three)",
    },
    CheckerInfo {
        name: "monotonic-reads",
        about: "a client never observes an older state than it has already observed",
    },
    CheckerInfo {
        name: "monotonic-writes",
        about: "a client's writes are observed in the order they were issued",
    },
    CheckerInfo {
        name: "writes-follow-reads",
        about: "a write is ordered after the writes that its client had already observed",
    },
    CheckerInfo {
        name: "agreement",
        about: "nodes converge, although an earlier write may win; used for an eventually \
                consistent kv",
    },
    CheckerInfo {
        name: "transactions",
        about: "the history is free of the anomalies that the claimed consistency models prohibit \
                (Adya 1999; Kingsbury and Alvaro 2020)",
    },
    CheckerInfo {
        name: "invariants",
        about: "the workload's order-independent invariant holds: totals, unique ids, no lost \
                elements (tribunal list models)",
    },
    CheckerInfo {
        name: "exactly-once",
        about: "transactions on a topic are atomic, and its consumer group consumes each record \
                exactly once",
    },
    CheckerInfo {
        name: "watch",
        about: "watches deliver each change once and in order; revisions and leases hold",
    },
    CheckerInfo {
        name: checkers_core::ranges::CHECKER,
        about: "scans are sorted and within their bounds; batches are atomic, and so are scans with `atomic-scans`",
    },
    CheckerInfo { name: "exec", about: "the command of `tribunal exec` succeeds" },
];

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
