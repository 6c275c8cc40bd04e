//! What a file left open, and how it was understood.

/// A liberty that was taken with a file of others. It is said, because a verdict may hang on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remark {
    /// Events without a time. They are one nanosecond later than the event before.
    Untimed {
        /// How many.
        events: usize,
    },
    /// Events with a time before that of an earlier event got that event's time. Jepsen's clients
    /// read the clock before their events are put in order.
    TimeRaised {
        /// How many.
        events: usize,
        /// The most by which a time was raised, in nanoseconds.
        most_ns: u64,
    },
    /// No event has a process. A completion belongs to the one open operation of its function.
    NoProcess,
    /// Events without a function are transactions, `txn`.
    NoFunction {
        /// How many.
        events: usize,
    },
    /// Processes have names, not numbers.
    Names {
        /// Which number the first of them have.
        processes: String,
    },
    /// Operations that ended at the greatest time there is: nobody knows whether they happened.
    NeverReturned {
        /// How many.
        events: usize,
    },
    /// Operations that began no later than the last one of their client ended are concurrent with
    /// it.
    Overlapping {
        /// How many.
        operations: usize,
    },
    /// No event is an invocation: each operation began at some time since the completion before it
    /// of its process. Nothing that real time promises can be judged.
    NoInvocation,
}

impl std::fmt::Display for Remark {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Untimed { events } => {
                write!(
                    f,
                    "{} without a time, assumed to be 1 ns after the preceding event",
                    n(*events)
                )
            }
            Self::TimeRaised { events, most_ns } => write!(
                f,
                "{} timestamped out of order, by up to {most_ns} ns: file order is used",
                n(*events)
            ),
            Self::NoProcess => f.write_str(
                "no event has a process: each completion is matched to the only open operation \
                 with its f",
            ),
            Self::NoFunction { events } => {
                write!(f, "{} without an f, treated as transactions (txn)", n(*events))
            }
            Self::Names { processes } => write!(f, "processes have names: {processes}"),
            Self::NeverReturned { events } => {
                write!(f, "{} with the maximum timestamp, treated as never returned", n(*events))
            }
            Self::Overlapping { operations } => write!(
                f,
                "operations that began no later than their client's previous one ended, treated as \
                 concurrent with it: {operations}"
            ),
            Self::NoInvocation => f.write_str(
                "the history has no invocations: each operation is assumed to begin at some time \
                 after the previous one of its process",
            ),
        }
    }
}

fn n(events: usize) -> String {
    format!("{events} event{}", if events == 1 { "" } else { "s" })
}
