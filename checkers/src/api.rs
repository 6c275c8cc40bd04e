//! What this crate exports from the inner crates. An item of those is public only if it is listed.

/// Assertions that failed while a run went on.
pub mod assertions {
    pub use checkers_core::assertions::{Finding, check};
}

/// How much work a checker may do.
pub mod budget {
    pub use checkers_core::budget::Budget;
}

/// Crashes.
pub mod crashes {
    pub use checkers_core::crashes::{
        CONTACT_LOST, DiskFault, KILLED_AGAIN, KILLED_BY_PROBE, LOG_GAP_NOTE, LOG_MATCH_NOTE,
        RESTART_FAILED, check, each, is_clean_exit,
    };
}

/// The history.
pub mod history {
    pub use checkers_core::history::{
        Datum, Event, EventType, History, NilAnswer, Op, Outcome, Process, Symbol, Symbols, Value,
    };
    /// Reads that are recorded as failures because their key does not exist, as Maelstrom does.
    pub mod absent {
        pub use checkers_core::history::absent::is_absent_read;
    }
    /// Whether a history tests anything, decided event by event.
    pub mod activity {
        pub use checkers_core::history::activity::Activity;
    }
    /// Writes whose value the server completes, for example with an id or a version.
    pub mod completed {
        pub use checkers_core::history::completed::{AmbiguousWrite, CompletionWatch};
    }
    /// What a fault does, as data.
    pub mod fault_action {
        pub use checkers_core::history::fault_action::{FaultAction, FaultKind};
    }
    /// Histories in the formats of others.
    pub mod import {
        pub use checkers_core::history::import::{
            Events, Format, ImportOptions, Remark, detect, read,
        };
    }
    /// Keys that stand in the values, as Jepsen's `independent` and Maelstrom's `lin-kv` write
    /// them.
    pub mod independent {
        pub use checkers_core::history::independent::asks_for_a_key;
    }
    /// The history as a file: one event per line, as JSON.
    pub mod jsonl {
        pub use checkers_core::history::jsonl::{
            Events, LINE_BYTES_MAX, Raw, ReadError, Reading, Torn, Writer, read,
        };
    }
    /// What stands in the history besides operations: phases, faults, leaders, deaths.
    pub mod notes {
        pub use checkers_core::history::notes::{
            FaultNote, FaultStep, Note, Phase, is_same_fault_step, text_note,
        };
    }
    /// Invocations and their completions as operations.
    pub mod pairing {
        pub use checkers_core::history::pairing::{Misfit, Operation, Processes, Step, operations};
    }
    /// What nodes said to one another and became.
    pub mod trace {
        pub use checkers_core::history::trace::{Trace, TraceEvent, Traced};
    }
}

/// Integrity: every successful response has a value that the operation can return.
pub mod integrity {
    pub use checkers_core::integrity::{check, is_unreadable, unreadable};
}

/// Is there one order of the operations that explains every result and respects real time?.
pub mod linearizable {
    pub use checkers_linearizable::{
        Ending, Live, Model, Object, Observed, Semantics, Unfit, Violation, check, check_model,
        silent_reads_come_first, unfit,
    };
    /// What an engine may spend, and what it says.
    pub mod engine {
        pub use checkers_linearizable::engine::{Engine, Found, Limits, NEVER, Outcome};
    }
    /// A sequential specification.
    pub mod model {
        pub use checkers_linearizable::model::{
            Answer, Call, Misfit, Model, Monitored, Part, Timed,
        };
    }
    /// The objects that are known by name.
    pub mod object {
        pub use checkers_linearizable::object::Object;
    }
    /// The objects' sequential specifications, each with the procedure that decides it fast where
    /// its values allow that.
    pub mod objects {
        /// Consensus: one value is decided, and stays: `propose v`, `learn`.
        pub mod consensus {
            pub use checkers_linearizable::objects::consensus::{Consensus, ConsensusOp};
        }
        /// Queues, the stack, priority queues.
        pub mod container {
            pub use checkers_linearizable::objects::container::{
                Container, ContainerOp, Discipline,
            };
        }
        /// A counter: `add` of any whole number, `increment`, `decrement`, `read`.
        pub mod counter {
            pub use checkers_linearizable::objects::counter::{Counter, CounterOp};
        }
        /// Keys with values: get, put, append, delete, compare-and-set; each key alone.
        pub mod kv {
            pub use checkers_linearizable::objects::kv::{Content, Kv, KvOp};
        }
        /// Leaders.
        pub mod leader {
            pub use checkers_linearizable::objects::leader::{Leader, LeaderOp};
        }
        /// Locks: who may hold what, and until when.
        pub mod lock {
            pub use checkers_linearizable::objects::lock::{
                FencedLock, FencedOp, LockOp, OwnedMutex, OwnedOp, Owner, ReentrantMutex, Semaphore,
            };
        }
        /// An append-only log: `append` at the end, `read` what stands there.
        pub mod log {
            pub use checkers_linearizable::objects::log::{Log, LogOp};
        }
        /// A register that keeps the greatest: `write n`, `read`.
        pub mod max_register {
            pub use checkers_linearizable::objects::max_register::{MaxRegister, MaxRegisterOp};
        }
        /// Sets and multisets.
        pub mod set {
            pub use checkers_linearizable::objects::set::{Set, SetOp};
        }
    }
    /// Orders of whole histories, each verified by a second, tiny program.
    pub mod order {
        pub use checkers_linearizable::order::{
            Linearization, PartOrder, linearize, linearize_model, verify,
        };
    }
    /// What a recorded result means, where the field's tools differ.
    pub mod semantics {
        pub use checkers_linearizable::semantics::{FailedCas, NilRead, Open, Semantics};
    }
}

/// Where a value came from that no order explains.
pub mod provenance {
    pub use checkers_core::provenance::{behind, type_mismatch};
}

/// Why a verdict is unknown, a fault had no effect, or a run has a warning.
pub mod reason {
    pub use checkers_core::reason::{Reason, Reasons};
}

/// Checks of services.
pub mod service {
    pub use checkers_core::service::{Attempt, Record, output_excerpt};
    /// Compares the values that clients submitted with those that took effect.
    pub mod effects {
        pub use checkers_core::service::effects::{
            CHECKER, Comparison, SUBMIT, Submissions, check,
        };
    }
    /// The values that took effect, as a command prints them.
    pub mod listing {
        pub use checkers_core::service::listing::{Guarantee, Listing};
    }
    /// The verdict of the command that `tribunal exec` runs.
    pub mod test_command {
        pub use checkers_core::service::test_command::{
            CHECKER, CommandEnd, NamedTest, TestRun, check,
        };
    }
    /// Invariants that are commands.
    pub mod verify {
        pub use checkers_core::service::verify::{CHECKER, CommandResult, Evaluation, check};
    }
}

/// Counts of outcomes: per function, and per function in each phase of the run.
pub mod stats {
    pub use checkers_core::stats::{Counts, PhaseCounts, Stats, stats};
}

/// Kills and pauses that did not reach the server, because the node kept answering its clients.
pub mod still_answering {
    pub use checkers_core::still_answering::{
        Doubts, Identity, Probe, SUPERVISOR_RESTART, check, victims,
    };
}

/// Transactions.
pub mod transactions {
    pub use checkers_transactions::{
        CHECKER, Doubt, Kind, LeftOut, Misfit, Options, ReadError, Reading, Sources, Table,
        analyse, can_refute, check, check_table, has_acknowledged_read, read,
    };
    /// List-append.
    pub mod append {
        pub use checkers_transactions::append::{Append, infer};
    }
    /// Keys, values and elements as small numbers that are equal when what they stand for is.
    pub mod atom {
        pub use checkers_transactions::atom::{Atom, Atoms};
    }
    /// From events to the `Table`, one event at a time, so that no history need be held in memory.
    pub mod collect {
        pub use checkers_transactions::collect::{Collector, Kind, Misfit, table};
    }
    /// Cycles in the dependency graph, and which anomaly each is.
    pub mod cycles {
        pub use checkers_transactions::cycles::{Cycle, Found, Search, Step, search};
    }
    /// Cycles and findings as evidence: in words, in prose, and as DOT.
    pub mod explain {
        pub use checkers_transactions::explain::{
            Definition, definition, dot, evidence, key, name, op_name, plain,
        };
    }
    /// What an inference gives.
    pub mod finding {
        pub use checkers_transactions::finding::{Finding, Inferred, Reason, Reasons};
    }
    /// The dependency graph: who has to come before whom, and why.
    pub mod graph {
        pub use checkers_transactions::graph::{Components, Dep, Deps, Edges, Graph, components};
    }
    /// Which anomaly breaks which consistency model.
    pub mod lattice {
        pub use checkers_transactions::lattice::{
            Anomalies, Anomaly, Boundary, Model, Models, boundary, boundary_with, contained,
            implied, implying, impossible, is_judged, prohibited,
        };
    }
    /// What is asked of the transactions, under the names that Elle gives it.
    pub mod options {
        pub use checkers_transactions::options::{Options, Sources};
    }
    /// Edges that come from when a transaction ran, not from what it saw.
    pub mod order {
        pub use checkers_transactions::order::{last_tries, process, realtime};
    }
    /// Closed predicates: inserts, deletes, and reads of everything that matches.
    pub mod predicate {
        pub use checkers_transactions::predicate::{Closed, Predicates, infer};
    }
    /// A proof by construction: an order of the transactions that explains every read.
    pub mod prove {
        pub use checkers_transactions::prove::replay;
    }
    /// Registers.
    pub mod register {
        pub use checkers_transactions::register::{Register, infer};
    }
    /// What an analysis found, and what follows from it, before it is put into words.
    pub mod report {
        pub use checkers_transactions::report::{Analysis, Outcome};
    }
    /// The transactions of a history as columns.
    pub mod table {
        pub use checkers_transactions::table::{
            Closed, Doubt, KeyId, LeftOut, List, Mop, Stored, Table, Timestamps, Txn, TxnId,
        };
    }
    /// When the system tells its timestamps, one pass in their order decides.
    pub mod timestamps {
        pub use checkers_transactions::timestamps::{Isolation, asked, check};
    }
    /// Weak isolation of registers whose writes are unique, decided completely.
    pub mod weak {
        pub use checkers_transactions::weak::{Level, asked, check};
    }
}

/// No vacuous pass: a run that tested nothing is `unknown`.
pub mod vacuity {
    pub use checkers_core::vacuity::{
        Expected, UNTESTED, check, check_looks, check_only_faults, check_with_faults, untested,
    };
}

/// Verdicts and their evidence.
pub mod verdict {
    pub use checkers_core::verdict::{
        AnomalyEvidence, Evidence, EvidenceEdge, EvidenceMop, EvidenceOp, EvidenceStep,
        FoundAnomaly, Judgement, LeadersSeen, OrderEvidence, SilenceEvidence, Verdict, decisive,
        unknown_reasons,
    };
}

/// Checks a key-value store whose changes have revisions, and the watches that report them.
pub mod watch {
    pub use checkers_core::watch::{
        CHECKER, COMPACT, COMPACTED, DELETE, FUNCTIONS, GET, GRANT, KEEP_ALIVE, PUT, READS,
        REVISION, WATCH, check, each, kind_of,
    };
}

#[doc(hidden)]
pub mod sorting {
    pub use checkers_core::sorting::SharedSort;
}
