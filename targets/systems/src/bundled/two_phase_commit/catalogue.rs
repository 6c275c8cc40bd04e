//! What people are told of two-phase commit, and how its options become a configuration.

use super::{Bug, Config, Node, PLACES};
use crate::Of;
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// Two-phase commit as a bundled system.
pub const TARGET: Target = Target {
    name: "two-phase-commit",
    about: "Distributed transactions that any node can coordinate, with accounts partitioned \
            across all nodes.",
    claims: &[(Interface::Commit, "atomic"), (Interface::Bank, "serializable")],
    options: OPTIONS,
    bugs: BUGS,
    places: PLACES,
    breaks_claim: None,
    elects: false,
    system: &Of::<Node>::SYSTEM,
};

/// How long a coordinator waits for votes.
pub(crate) const VOTE_TIMEOUT: TargetOption = TargetOption {
    name: "vote-timeout",
    takes: "milliseconds",
    default: "400",
    about: "How long a coordinator waits for votes before it aborts.",
};

/// How long a participant waits for the decision.
pub(crate) const PATIENCE: TargetOption = TargetOption {
    name: "patience",
    takes: "milliseconds",
    default: "250",
    about: "How long a participant waits for the decision before querying the others.",
};

/// How often the log is replaced.
pub(crate) const CHECKPOINT_EVERY: TargetOption = TargetOption {
    name: "checkpoint-every",
    takes: "records",
    default: "5000",
    about: "Number of records written before the log is compacted into a checkpoint.",
};

/// How many accounts there are.
pub(crate) const ACCOUNTS: TargetOption = TargetOption {
    name: "accounts",
    takes: "a number",
    default: "10",
    about: "Number of accounts, assigned to nodes round-robin.",
};

/// What they hold.
pub(crate) const BALANCE: TargetOption = TargetOption {
    name: "balance",
    takes: "a number",
    default: "100",
    about: "Initial balance of each account.",
};

const OPTIONS: &[TargetOption] = &[ACCOUNTS, BALANCE, VOTE_TIMEOUT, PATIENCE, CHECKPOINT_EVERY];

const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: "forgotten-is-committed",
        breaks: Breaks::Safety,
        about: "A node reports an unknown transaction as committed.",
        exposed_by: "--faults kill,partition --time 30s",
        seen_in: "A Vitess tablet that had lost a prepared transaction reported it as committed: \
                  vitessio/vitess pull request 16576, 2024",
    },
    PlantedBug {
        name: "decides-in-two-places",
        breaks: Breaks::Safety,
        about: "A coordinator queried before it has all votes responds \"aborted\", but still \
                commits when the last vote arrives.",
        exposed_by: "--faults slow,pause --time 30s",
        seen_in: "ScalarDB's recovery wrote the abort where the slow coordinator did not check: \
                  scalar-labs/scalardb pull request 2135, 2024",
    },
    PlantedBug {
        name: "prepared-in-memory",
        breaks: Breaks::Safety,
        about: "A participant votes yes before persisting its prepared state.",
        exposed_by: "--workload bank --faults kill --time 30s",
        seen_in: "Prepared transactions were kept only in memory: \
                  MartinKalema/horizontal-scaling-convex issue 101, 2026",
    },
    PlantedBug {
        name: "aborts-alone",
        breaks: Breaks::Safety,
        about: "A participant that voted yes aborts unilaterally when the decision times out.",
        exposed_by: "--faults partition,pause --time 30s",
        seen_in: "Only the coordinator may time out a prepared transaction: redpanda-data/redpanda \
                  pull request 1572, 2021",
    },
    PlantedBug {
        name: "rolls-back-the-committed",
        breaks: Breaks::Safety,
        about: "A coordinator aborts a transaction when its commit is not acknowledged.",
        exposed_by: "--faults kill,lossy --time 30s",
        seen_in: "CockroachDB rolled back a committed transaction after a response was lost: \
                  cockroachdb/cockroach pull request 75601, 2022",
    },
    PlantedBug {
        name: "retries-half",
        breaks: Breaks::Safety,
        about: "The coordinator counts votes instead of voters, so a retried participant counts \
                twice and a transaction commits with a vote missing.",
        exposed_by: "--faults slow,pause --time 30s",
        seen_in: "CockroachDB retried a commit in parts while the first attempt could count as \
                  complete: cockroachdb/cockroach pull request 46596, 2020",
    },
    PlantedBug {
        name: "shown-before-all",
        breaks: Breaks::Safety,
        about: "Reads do not wait for a participant that has not yet received the commit.",
        exposed_by: "--workload bank --faults none --time 10s",
        seen_in: "Citus exposed a transaction before all of its nodes had committed: \
                  citusdata/citus issue 3780, 2020",
    },
    PlantedBug {
        name: "nobody-resolves",
        breaks: Breaks::Liveness,
        about: "A participant that misses the decision never queries for it, so its locks are \
                never released.",
        exposed_by: "--on sim --workload bank --faults kill --time 30s",
        seen_in: "Atomix never resolved the transactions of a failed client: atomix/atomix issue \
                  360, 2017",
    },
];

impl Config {
    /// What both systems that are built of this can be asked for.
    pub(crate) fn with(self, setup: &Setup<'_>) -> Result<Self, SetupError> {
        Ok(Self {
            vote_timeout_ms: setup.number(VOTE_TIMEOUT.name, self.vote_timeout_ms)?,
            patience_ms: setup.number(PATIENCE.name, self.patience_ms)?,
            checkpoint_every_records: setup
                .number(CHECKPOINT_EVERY.name, self.checkpoint_every_records)?,
            bug: setup.bug.and_then(Bug::named),
            ..self
        })
    }
}

/// Draws for a hunt what both systems that are built of this can be asked for.
pub(crate) fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
    let mut options = Vec::new();
    for name in [VOTE_TIMEOUT.name, PATIENCE.name] {
        if draw.pinned(name).is_none() {
            options.push((name, draw.stream(name).spread(150, 600).to_string()));
        }
    }
    if draw.pinned(CHECKPOINT_EVERY.name).is_none() {
        let every = draw.stream(CHECKPOINT_EVERY.name).spread(20, 5_000);
        options.push((CHECKPOINT_EVERY.name, every.to_string()));
    }
    options
}

impl Bundled for Node {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        let config = Config::of(setup.nodes).with(setup)?;
        Ok(Config {
            accounts: setup.number("accounts", config.accounts)?,
            balance: setup.number("balance", config.balance)?,
            ..config
        })
    }

    fn election_ms(config: &Config) -> u64 {
        config.vote_timeout_ms.max(config.patience_ms)
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let mut options = self::draw(draw);
        options.extend(draw.spread("accounts", 2, 40));
        options
    }
}
