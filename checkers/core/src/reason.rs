//! Why a verdict is unknown, a fault had no effect, or a run has a warning. Messages may be
//! reworded; codes never change.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

macro_rules! reasons {
    ($($name:ident = $code:literal: $meaning:literal)*) => {
        /// A reason, which JSON represents by its code.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Reason {
            $(#[doc = $meaning] $name,)*
        }

        impl Reason {
            /// Every reason, in the order of the manual.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// Its stable name.
            pub fn code(self) -> &'static str {
                match self {
                    $(Self::$name => $code,)*
                }
            }

            /// Its sentence in the manual.
            pub fn meaning(self) -> &'static str {
                match self {
                    $(Self::$name => $meaning,)*
                }
            }
        }
    };
}

reasons! {
    // Unknown verdicts.
    Undecided = "undecided": "A checker could not decide, as when its time or memory ran out."
    CheckTimedOut = "check-timed-out": "Checking exceeded its time limit, or was cancelled."
    IncompleteRun = "incomplete-run": "The run ended before its last phase."
    TooFewOperations = "too-few-operations": "Too few operations succeeded to test the system."
    FinalReadsMissing = "final-reads-missing": "Some keys have no successful final read."
    ReplicationLag = "replication-lag":
        "Writes were still missing or arriving when reading stopped."
    NodeUnresponsive = "node-unresponsive": "A node answered no final read."
    NotRecovered = "not-recovered":
        "A function, a key, a node or a worker did not work again, or a final read is missing."
    SetupMayBeLost = "setup-may-be-lost":
        "A system without durability stayed down after a crash, which may have erased its schema."
    ContactLost = "contact-lost": "The connection to a host was lost."
    RestartFailed = "restart-failed": "The command that restarts a service failed."
    LogIncomplete = "log-incomplete": "Part of a log could not be searched for log patterns."

    CommandFailed = "command-failed": "A listing, an invariant or a test command could not run."
    NoRetries = "no-retries": "Operations have `retry`, but none was retried."
    WatchStalled = "watch-stalled": "A watch stopped delivering events although its node answered reads."
    LateExit = "late-exit": "A supervised node exited with an error that no fault explains."
    // Faults without effect.
    OutOfTime = "out-of-time": "The run or the fault's window ended before the fault began."
    Unsupported = "unsupported": "The environment does not support the fault."
    NoLeader = "no-leader": "The fault found no leader, or none with enough followers."
    MissedLeader = "missed-leader": "A leader fault hit a random node, because no leader was known."
    MaxDown = "max-down": "The fault would have exceeded `max-down`."
    NoTarget = "no-target": "The fault's nodes or links were absent, or taken by other faults."
    NotInjected = "not-injected":
        "The fault or scenario step could not be started, or its effect was not observed."
    Unconfirmed = "unconfirmed": "The fault was injected, but its effect was not observed."
    NoTraffic = "no-traffic": "The system sent no packet over the fault's links."
    CutBypassed = "cut-bypassed": "The system communicated across a link that was cut."
    KeptAnswering = "kept-answering": "A node kept answering while it was killed or paused."

    // Warnings and notes.
    EnvironmentLimit = "environment-limit":
        "The environment limits what faults do, or what can be verified."
    UnlistedServices = "unlisted-services":
        "Partitions do not affect some running services of a Compose project."
    ClockAssumption = "clock-assumption": "A clock fault exceeds the system's assumptions."
    AssertionsNotCollected = "assertions-not-collected":
        "The assertions of some services cannot be collected."
    SettingIgnored = "setting-ignored": "A setting has no effect in this mode."
    SlowRecovery = "slow-recovery": "In a hunt, the system took very long to recover."
    OtherBuild = "other-build": "A resumed hunt includes cases that another build ran."
    KnownFinding = "known-finding": "A note on whether a known finding of a hunt still occurs."
    EffectUnverified = "effect-unverified":
        "A process was killed or paused, but no probe could show that it was the node's server."
    DamagedNodeDown = "damaged-node-down": "A node refuses to run with its damaged files."
    FaultsShortened = "faults-shortened": "Faults were shorter than `--fault-length`."
    FaultsReplaced = "faults-replaced": "Random faults were retargeted or replaced."
    FaultEndedLate = "fault-ended-late": "The environment delayed the end of a fault."
    SupervisorRestart = "supervisor-restart": "A supervisor restarted a node."
    NodeDied = "node-died": "A node crashed or was lost without an injected fault."
    StoppedEarly = "stopped-early": "A guard rail stopped the run."
    CleanupFailed = "cleanup-failed": "A teardown step, or restoring the environment, failed."
    TestData = "test-data": "Test data was removed from an existing service, or left there."
    CrashStates = "crash-states": "The disk model of a run, and the crash states that it checked."
    CrashState = "crash-state": "What a power failure of an invalid run left on the disk."
    DiskLimit = "disk-limit": "A disk reached a limit, so some crash states were not possible."
    Repeatable = "repeatable": "A replay of the violation was identical."
    NotRepeatable = "not-repeatable": "A replay of the violation differed or failed."

    Other = "other": "Anything else, including a code from a later version."


    CredentialsRejected = "credentials-rejected": "A node rejected the credentials of the clients."
    UncaughtException = "uncaught-exception": "A node logged an exception that is no violation."
    DamagedHistory = "damaged-history": "A record that a check needs is missing or unreadable."
    TestPanicked = "test-panicked": "A check, a model or a fault of a test in Rust panicked."
    ModelFailed = "model-failed": "A model program crashed, hung or gave an unusable answer."
    LenientModel = "lenient-model": "A model program accepts deliberately changed results."
    KeptData = "kept-data": "Which data directories of an invalid run were kept as evidence."
    ResourceShortage = "resource-shortage":
        "Tribunal itself ran out of file descriptors, disk space or memory."
    AbsoluteDeadlines = "absolute-deadlines":
        "Some waits until an absolute time did not follow the clock faults of their node."
    ChildExitUnknown = "child-exit-unknown": "The kernel did not report how a child process ended."
    PodDeletion = "pod-deletion": "Deleting a pod erases data, or ignores its disruption budget."
    ConditionIgnored = "condition-ignored": "The server ignores the condition of a write."
    ExplorationGap = "exploration-gap": "An exploration lacks what one of its checks needs."
    NotSaved = "not-saved": "A file of a run or a hunt could not be written."
    NeverQuiet = "never-quiet": "The answers of a system kept changing after the writes had stopped."
    NothingCompared = "nothing-compared": "The views of a run were too large, or had nothing to compare."
}

impl Reason {
    /// The reason that a verdict gives for this one. Causes with one remedy share a code, and stay
    /// apart only for the checks and hunts that treat them differently.
    #[must_use]
    pub fn reported(self) -> Self {
        match self {
            Self::FinalReadsMissing | Self::NodeUnresponsive | Self::SetupMayBeLost => {
                Self::NotRecovered
            }
            Self::MissedLeader => Self::NoLeader,
            Self::Unconfirmed => Self::NotInjected,
            Self::DiskLimit => Self::EnvironmentLimit,
            Self::CheckTimedOut => Self::Undecided,
            other => other,
        }
    }

    /// What to do if it makes a verdict unknown. Nothing if it is only a warning or a note.
    pub fn remedy(self) -> Option<&'static str> {
        Some(match self.reported() {
            Self::Undecided => {
                "If a limit was reached, increase `--check-budget`, or run `tribunal check` with a \
                 larger `--budget` or `--mem`. Otherwise supply what the message names as missing, \
                 or record a longer history."
            }
            Self::IncompleteRun => "Repeat the run, and let it finish.",
            Self::TooFewOperations => {
                "Check the client with `tribunal try` and `--faults none`. If both pass, increase \
                 `--time`, `--fault-interval` or `--op-timeout`."
            }
            Self::ReplicationLag => "Allow more time with `--check converge-within=DURATION`.",
            Self::NotRecovered => {
                "Read the logs of the nodes. If they may only be slow, `--check recover-within=90s` \
                 waits longer, and then fails the run."
            }
            Self::ContactLost => "Check the host, and run `tribunal heal`.",
            Self::RestartFailed => "Correct `restart` in the system file, and run `tribunal heal`.",
            Self::LogIncomplete => {
                "Lower the log level, and turn off log rotation. On SSH hosts, set `logs` in the \
                 inventory."
            }
            Self::CommandFailed => {
                "Correct the command. Its output is in the directory of the run."
            }
            Self::TestPanicked => "Correct the test. A check reports a bug as a `Violation`.",
            Self::ModelFailed => {
                "Correct the model. `tribunal check --model` tries it on a stored run."
            }
            Self::NeverQuiet => {
                "If the system was still working, increase `--settle`. If the answer varies by \
                 design, add its field to `ignore`, or remove the operation."
            }
            Self::NothingCompared => {
                "Follow the message. `tribunal try` shows a call of each operation with its answer."
            }
            Self::NoRetries => "Add `lost-replies` to `--faults`, or increase `--time`.",
            Self::WatchStalled => {
                "Read the log of that node. If it is only slow, increase `--settle`."
            }
            Self::CredentialsRejected => {
                "Check the credentials with `tribunal try`. If a token expires, give the client a \
                 login. If a fault made the node forget its users, that is a bug in the system."
            }
            Self::DamagedHistory => {
                "Check the run with the version that recorded it, or repeat it."
            }
            Self::CleanupFailed => "Follow the message, and run `tribunal heal`.",
            Self::OutOfTime => "Increase `--time`, or request fewer kinds of fault.",
            Self::Unsupported => {
                "Run `tribunal doctor`, or exclude the fault with `--faults default,-NAME`."
            }
            Self::NoLeader => {
                "Check `[leader]` with `tribunal try`. If elections are slow, increase \
                 `--fault-interval`."
            }
            Self::MaxDown => "Increase `max-down`, or choose a fault that stops fewer nodes.",
            Self::NoTarget => "Add nodes, or choose faults that do not compete for the same node.",
            Self::NotInjected => {
                "The report says what was observed for each fault. Check the environment with \
                 `tribunal doctor`, and on a busy machine increase `--fault-length`."
            }
            Self::NoTraffic => {
                "Add what the nodes talk to as a role with `clients = false`. On SSH hosts, \
                 check `ports`."
            }
            Self::CutBypassed => {
                "The message names the path. Let the nodes talk to each other directly over the \
                 network, or make a relay a node. If it passes nothing on, list it in `monitors`. \
                 On SSH hosts, add the port to `ports`."
            }
            Self::KeptAnswering => {
                "Correct `runs` or `start`, so that faults hit the server and not a wrapper."
            }
            Self::EnvironmentLimit => {
                "Repeat the run without the feature that the message names, or in another \
                 environment."
            }
            Self::StoppedEarly => {
                "Restore the cluster with `tribunal heal`, and then use fewer or shorter faults."
            }
            Self::ResourceShortage => {
                "Raise the hard limit of open files (`ulimit -Hn`), or free memory or space in the \
                 store, as the message says. Then repeat the run."
            }
            _ => return None,
        })
    }

    /// The reason that has this code.
    pub fn with_code(code: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|reason| reason.code() == code)
    }

    pub(crate) fn from_code(code: &str) -> Self {
        Self::with_code(code).unwrap_or(Self::Other)
    }
}

/// The causes of an unknown verdict: at least one, each once, and the most important first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reasons(Vec<Reason>);

impl Reasons {
    /// Adds a less important cause.
    pub fn add(&mut self, reason: Reason) {
        if !self.0.contains(&reason) {
            self.0.push(reason);
        }
    }

    /// The causes in order.
    pub fn as_slice(&self) -> &[Reason] {
        &self.0
    }
}

impl From<Reason> for Reasons {
    fn from(reason: Reason) -> Self {
        Self(vec![reason])
    }
}

impl Serialize for Reason {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.code())
    }
}

impl<'de> Deserialize<'de> for Reason {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|code| Self::from_code(&code))
    }
}
