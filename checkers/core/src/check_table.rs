//! One row for each check. Headlines, signatures, the switches of `--check`, the schema and the
//! manual's list all come from these rows.

use serde::{Deserialize, Serialize};

/// What went wrong. The worst comes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Anomaly {
    NeverWritten,
    Lost,
    Unreadable,
    Duplicated,
    FailedWriteApplied,
    /// An answer has changed across something that should change nothing.
    Changed,
    Diverged,
    Crash,
    Invariant,
    Isolation,
    Stale,
    /// Any other violation of the consistency model.
    #[default]
    Inconsistent,
    Assertion,
    TwoLeaders,
    Outage,
}

impl Anomaly {
    /// What the name of a check says by itself.
    pub fn of_check(check: &str) -> Self {
        find(check).map_or(Self::Inconsistent, |row| row.anomaly)
    }

    /// Whether data was lost or corrupted.
    pub fn is_damage(self) -> bool {
        self <= Self::Diverged
    }
}

#[derive(Clone, Copy, Debug)]
pub struct CheckRow {
    pub name: &'static str,
    /// Completes "decides whether" in the manual.
    pub about: &'static str,
    /// What went wrong if it fails. A consistency model has none, since its claim says that.
    pub headline: Option<&'static str>,
    pub anomaly: Anomaly,
    /// Whether `--check NAME=false` turns it off.
    pub has_switch: bool,
    /// The records without which it cannot decide.
    pub needs: &'static [&'static str],
}

impl CheckRow {
    pub const fn new(name: &'static str, about: &'static str) -> Self {
        let anomaly = Anomaly::Inconsistent;
        Self { name, about, headline: None, anomaly, has_switch: false, needs: &[] }
    }

    pub const fn fails_as(self, anomaly: Anomaly, headline: &'static str) -> Self {
        Self { anomaly, headline: Some(headline), ..self }
    }

    const fn with_anomaly(self, anomaly: Anomaly) -> Self {
        Self { anomaly, ..self }
    }

    pub const fn with_switch(self) -> Self {
        Self { has_switch: true, ..self }
    }

    pub const fn needs(self, needs: &'static [&'static str]) -> Self {
        Self { needs, ..self }
    }
}

/// Passes the checks of a run to another macro, in the order of their results. Each row begins with
/// the path of its function in the harness, which this crate cannot depend on.
#[macro_export]
macro_rules! with_run_checks {
    ($receiver:ident) => {
        $receiver! {
            procedures::procedures => CheckRow::new("procedures",
                "each procedure finishes; otherwise the violations that follow it do not count"),
            data::model_program => CheckRow::new("model-program",
                "the operations of `[workload]` are linearizable with respect to its `model`")
                .fails_as(Anomaly::Inconsistent, "the history violates its model")
                .needs(&["model-program"]),
            data::views => CheckRow::new("views",
                "the read-only operations of `[workload]` have the same answers on all replicas, \
and across neutral operations, restarts and upgrades")
                .fails_as(Anomaly::Diverged, "a read had different answers for the same data")
                .needs(&["views"]),
            availability::liveness => CheckRow::new("liveness",
                "a healed cluster elects a leader and responds within a virtual-time bound (only \
in simulation, where a slow machine cannot be the cause)")
                .fails_as(Anomaly::Outage, "the system did not recover from its faults")
                .needs(&["phase", "fault", "died"]),
            nodes::elections => CheckRow::new("elections",
                "each term has at most one leader, for systems that report their leaders; also \
measures the time without a leader")
                .fails_as(Anomaly::TwoLeaders, "a term had two leaders")
                .needs(&["leader"]),
            nodes::assertions => CheckRow::new("assertions",
                "no Antithesis SDK assertion fails in a node, and no Maelstrom client check fails")
                .fails_as(Anomaly::Assertion, "an assertion failed")
                .needs(&["assertion", "evidence-complete"]),
            evidence::vacuity => CheckRow::new("vacuity",
                "the run was not vacuous: operations were acknowledged, faults took effect and \
final reads completed; otherwise the verdict is unknown")
                .needs(&["phase", "fault"]),
            data::durability => CheckRow::new("durability",
                "every acknowledged write appears in the final reads, regardless of the \
consistency model")
                .fails_as(Anomaly::Lost, "acknowledged writes were lost")
                .with_switch()
                .needs(&["phase"]),
            data::convergence => CheckRow::new("convergence",
                "after the faults are healed, all nodes that serve reads agree; as a consistency \
model for registers, they must also agree on a write that no later write has \
overwritten")
                .fails_as(Anomaly::Diverged, "the nodes did not converge")
                .with_switch()
                .needs(&["phase", "roll-call"]),
            data::verify => CheckRow::new("verify",
                "the commands of `verify` and of `assert` steps succeed")
                .fails_as(Anomaly::Invariant, "an invariant does not hold")
                .needs(&["invariant"]),
            data::effects => CheckRow::new("effects",
                "requests to a service take effect as often as guaranteed, and in order if asked")
                .fails_as(Anomaly::Inconsistent,
                    "a request's effect was lost, duplicated or out of place"),
            nodes::crashes => CheckRow::new("crashes",
                "no node crashes without an injected fault, fails to restart, or logs a \
configured pattern")
                .fails_as(Anomaly::Crash, "a node crashed or did not restart")
                .with_switch()
                .needs(&["fault", "died", "evidence-complete", "panic", "reached", "supervised"]),
            data::integrity => CheckRow::new("integrity",
                "every successful response has a readable value")
                .fails_as(Anomaly::Unreadable, "a successful response had an unreadable value")
                .with_switch(),
            availability::progress => CheckRow::new("progress",
                "enough reads and writes succeed between the faults, and they recover within the \
deadline if one is set")
                .fails_as(Anomaly::Outage, "an outage exceeded the recovery deadline")
                .with_switch()
                .needs(&["phase", "fault"]),
            availability::recovery => CheckRow::new("recovery",
                "after healing, every function works on as many nodes, about as reliably and for \
the same keys as before the faults, and so do workers")
                .fails_as(Anomaly::Outage, "the system did not recover from its faults")
                .with_switch()
                .needs(&["phase", "fault", "roll-call", "probes"]),
            availability::majority => CheckRow::new("majority",
                "a connected majority serves, if the system claims that")
                .fails_as(Anomaly::Outage, "a connected majority did not serve")
                .needs(&["fault", "died", "supervised"]),
            evidence::evidence => CheckRow::new("evidence",
                "the history is complete and readable, the baseline and the audit steps \
succeeded, and the environment did all that the run relies on"),
            procedures::upgrades => CheckRow::new("upgrades", "an upgraded node starts"),
        }
    };
}

macro_rules! rows {
    ($($function:path => $row:expr,)*) => { &[$($row),*] };
}

/// The checks that every run gets, as far as they apply.
pub const OF_RUNS: &[CheckRow] = with_run_checks!(rows);

/// The checkers that a workload or its consistency model selects.
pub const OF_WORKLOADS: &[CheckRow] = &[
    CheckRow::new(
        "linearizable",
        "the operations on each key have a total order that explains every result and \
         respects real time (Herlihy and Wing 1990)",
    ),
    CheckRow::new(
        "sequential",
        "all operations have a total order that explains every result and respects each \
         client's program order (Lamport 1979)",
    ),
    CheckRow::new(
        "causal",
        "a client that observes an effect also observes its causes (Ahamad et al. 1995; \
         Bouajjani et al. 2017)",
    ),
    CheckRow::new(
        "pram",
        "every client observes each other client's writes in the order they were issued \
         (Lipton and Sandberg 1988)",
    ),
    CheckRow::new(
        "read-your-writes",
        "a client observes its own writes (Terry et al. 1994, as are the next three)",
    ),
    CheckRow::new(
        "monotonic-reads",
        "a client never observes an older state than it has already observed",
    ),
    CheckRow::new(
        "monotonic-writes",
        "a client's writes are observed in the order they were issued",
    ),
    CheckRow::new(
        "writes-follow-reads",
        "a write is ordered after the writes that its client had already observed",
    ),
    CheckRow::new(
        "agreement",
        "nodes converge, although an earlier write may win; used for an eventually \
         consistent kv",
    )
    .with_anomaly(Anomaly::Diverged),
    CheckRow::new(
        "transactions",
        "the history is free of the anomalies that the claimed consistency models prohibit \
         (Adya 1999; Kingsbury and Alvaro 2020)",
    )
    .with_anomaly(Anomaly::Isolation),
    CheckRow::new(
        "invariants",
        "the workload's order-independent invariant holds: totals, unique ids, no lost \
         elements (tribunal list models)",
    ),
    CheckRow::new(
        "delivery",
        "a queue or a log delivers its messages as often and in the order that it claims",
    ),
    CheckRow::new(
        "exactly-once",
        "transactions on a topic are atomic, and its consumer group consumes each record \
         exactly once",
    ),
    CheckRow::new(
        "watch",
        "watches deliver each change once and in order; revisions and leases hold",
    )
    .fails_as(Anomaly::Inconsistent, "a watch, a revision or a lease broke its guarantee"),
    CheckRow::new(
        "ranges",
        "scans are sorted and within their bounds; batches are atomic, and so are scans with \
         `atomic-scans`",
    )
    .fails_as(Anomaly::Inconsistent, "a scan or a batch broke its guarantee"),
    CheckRow::new("exec", "the command of `tribunal exec` succeeds")
        .fails_as(Anomaly::Invariant, "the test command failed"),
    CheckRow::new("commands", "the test commands of a template succeed")
        .fails_as(Anomaly::Invariant, "a test command failed"),
    CheckRow::new("custom", "the `checker` of `[workload]` accepts the history")
        .fails_as(Anomaly::Invariant, "the custom checker found a violation"),
];

/// The name under which this version reports what a stored check has found.
pub fn current_name(check: &str) -> &str {
    // Until 0.3.0, the final roll call was a check of its own.
    if check == "audit" { "recovery" } else { check }
}

pub fn find(check: &str) -> Option<&'static CheckRow> {
    // A hunt reports the panic of a simulated protocol under this name.
    let name = if check == "panic" { "crashes" } else { current_name(check) };
    OF_RUNS.iter().chain(OF_WORKLOADS).find(|row| row.name == name)
}

/// The checks that can be turned off.
pub fn switches() -> impl Iterator<Item = &'static str> + Clone {
    OF_RUNS.iter().filter(|row| row.has_switch).map(|row| row.name)
}
