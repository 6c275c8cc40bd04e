//! The table of permitted exits and logged failures. The manual is generated from it.

use crate::history::model::Exit;
use crate::reason::Reason;
use serde::{Deserialize, Serialize};

/// A node may take this long after a fault of its disk to notice a failed write and stop.
pub(super) const DISK_GRACE_NS: u64 = 5_000_000_000;

/// The same for a supervised node and a fault of what it calls.
pub(super) const SUPERVISED_GRACE_NS: u64 = 10_000_000_000;

/// For a system to recover from a fault, and for the status of its pod to arrive.
pub(super) const PROBE_GRACE_S: u64 = 15;

/// What a runtime has reported in a log, or the kernel about a child process. The mildest is first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    /// As [`Self::ChildFailed`], for one that only works beside its node's program. Its code may be
    /// an ordinary result, such as the timeout of a poll.
    HelperFailed,
    /// A child process that was a permanent part of its node has ended with an error.
    ChildFailed,
    /// An exception that ended one request, and that the server's library has caught.
    InRequest,
    /// A panic or an exception that ended a thread, a task or a process.
    Uncaught,
    /// SIGABRT has ended a child process, which has not said why.
    ChildAborted,
    /// A signal of [`Exit::is_accident`] has.
    ChildCrashed,
    /// Of the program, or of its runtime.
    Assertion,
    /// A runtime has caught a segmentation fault, and has ended the process itself.
    MemoryFault,
    Sanitizer,
}

/// The mildest comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ruling {
    Note(Reason),
    Warning,
    Doubt(Reason),
    Violation,
}

/// What is known about one exit or logged failure.
#[derive(Debug, Default)]
pub(super) struct Facts {
    pub(super) exit: Option<Exit>,
    pub(super) logged: Option<FailureKind>,
    pub(super) is_unreachable: bool,
    pub(super) is_tracer_suspected: bool,
    pub(super) has_damaged_data: bool,
    pub(super) has_io_errors: bool,
    pub(super) may_stop_for_skew: bool,
    pub(super) reports_hang_up: bool,
    pub(super) is_outside_cluster: bool,
    pub(super) has_failed_probe_near_fault: bool,
    pub(super) is_supervised: bool,
    pub(super) follows_any_fault: bool,
    pub(super) is_hindered_by_fault: bool,
    /// The error exits of its process, including this one, since the grace period of all faults
    /// ended.
    pub(super) errors_since_heal: usize,
}

#[derive(Debug)]
pub struct Rule {
    pub condition: &'static str,
    pub ruling: Ruling,
    pub(super) applies: fn(&Facts) -> bool,
}

/// The first rule that applies decides.
pub const RULES: &[Rule] = &[
    Rule {
        condition: "a sanitizer or a race detector reports an error",
        applies: |it| it.logged == Some(FailureKind::Sanitizer),
        ruling: Ruling::Violation,
    },
    Rule {
        condition: "the connection to the node's host is lost",
        applies: |it| it.is_unreachable,
        ruling: Ruling::Doubt(Reason::ContactLost),
    },
    Rule {
        condition: "Tribunal's tracer may have caused the exit",
        applies: |it| it.is_tracer_suspected,
        ruling: Ruling::Doubt(Reason::EnvironmentLimit),
    },
    Rule {
        condition: "the node's data was damaged",
        applies: |it| it.has_damaged_data,
        ruling: Ruling::Note(Reason::NodeDied),
    },
    Rule {
        condition: "a process dies of SIGSEGV, SIGFPE or SIGILL, or its runtime reports that",
        applies: |it| {
            matches!(it.logged, Some(FailureKind::ChildCrashed | FailureKind::MemoryFault))
                || it.exit.is_some_and(Exit::is_accident)
        },
        ruling: Ruling::Violation,
    },
    Rule {
        condition: "the node's disk returns errors, or did up to 5 s ago",
        applies: |it| it.has_io_errors,
        ruling: Ruling::Note(Reason::NodeDied),
    },
    Rule {
        condition: "a fault kills the process again after its supervisor has restarted it",
        applies: |it| it.exit == Some(Exit::Replaced),
        ruling: Ruling::Note(Reason::NodeDied),
    },
    Rule {
        condition: "a child process dies of SIGABRT, which watchdogs send, during or up to 10 s \
                    after a fault",
        applies: |it| it.logged == Some(FailureKind::ChildAborted) && it.is_hindered_by_fault,
        ruling: Ruling::Warning,
    },
    Rule {
        condition: "an assertion fails, or a process dies of SIGABRT or SIGBUS",
        applies: |it| {
            it.logged > Some(FailureKind::Uncaught) || it.exit.is_some_and(Exit::is_program_error)
        },
        ruling: Ruling::Violation,
    },
    Rule {
        condition: "it is killed by a liveness probe that began to fail during or up to 15 s after \
                    any fault",
        applies: |it| it.has_failed_probe_near_fault,
        ruling: Ruling::Note(Reason::NodeDied),
    },
    Rule {
        condition: "it exits while it leaves or joins the cluster, except with a panic's code, \
                    2 or 101",
        applies: |it| it.is_outside_cluster && !matches!(it.exit, Some(Exit::Code(2 | 101))),
        ruling: Ruling::Note(Reason::NodeDied),
    },
    Rule {
        condition: "with `stops-on-skew`, it exits during or up to 10 s after a clock fault",
        applies: |it| it.may_stop_for_skew && matches!(it.exit, Some(Exit::Code(_))),
        ruling: Ruling::Note(Reason::NodeDied),
    },
    Rule {
        condition: "an exception only reports that the other end has closed a connection",
        applies: |it| it.reports_hang_up,
        ruling: Ruling::Note(Reason::UncaughtException),
    },
    Rule {
        condition: "a node, or a child process that is its program, exits with an error for the \
                    third time since all faults have been healed for 10 s",
        applies: |it| it.errors_since_heal >= 3 && it.logged != Some(FailureKind::HelperFailed),
        ruling: Ruling::Violation,
    },
    Rule {
        condition: "a helper process does that",
        applies: |it| it.errors_since_heal >= 3,
        ruling: Ruling::Warning,
    },
    Rule {
        condition: "a child process exits with an error",
        applies: |it| {
            matches!(it.logged, Some(FailureKind::ChildFailed | FailureKind::HelperFailed))
        },
        ruling: Ruling::Note(Reason::SupervisorRestart),
    },
    Rule {
        condition: "an exception ends only the handler of one request",
        applies: |it| it.logged == Some(FailureKind::InRequest),
        ruling: Ruling::Warning,
    },
    Rule {
        condition: "the role is not supervised, or any other signal ends the process",
        applies: |it| !it.is_supervised || !matches!(it.exit, None | Some(Exit::Code(_))),
        ruling: Ruling::Violation,
    },
    Rule {
        condition: "the exit code is 0",
        applies: |it| it.exit == Some(Exit::Code(0)),
        ruling: Ruling::Note(Reason::SupervisorRestart),
    },
    Rule {
        condition: "the node, or a role that it calls, has a fault or had one up to 10 s ago",
        applies: |it| it.is_hindered_by_fault,
        ruling: Ruling::Note(Reason::SupervisorRestart),
    },
    Rule {
        condition: "it exits before any fault",
        applies: |it| it.exit.is_some() && !it.follows_any_fault,
        ruling: Ruling::Violation,
    },
    Rule {
        condition: "any other exit or uncaught exception",
        applies: |_| true,
        ruling: Ruling::Warning,
    },
];
