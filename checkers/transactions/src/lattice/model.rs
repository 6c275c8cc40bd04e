//! The consistency models by name, weak ones first.

use crate::sets::set_of;

macro_rules! models {
    (@friendly $canonical:literal) => { $canonical };
    (@friendly $canonical:literal $friendly:literal) => { $friendly };
    ($($variant:ident = $canonical:literal $($friendly:literal)?,)*) => {
        /// A consistency model: what a system promises of its transactions.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[expect(missing_docs, reason = "the names are the field's own; docs explain them")]
        pub enum Model {
            $($variant,)*
        }

        impl Model {
            /// All of them.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// Adya's name, where there is one: `PL-2`.
            pub fn canonical(self) -> &'static str {
                match self {
                    $(Self::$variant => $canonical,)*
                }
            }

            /// The name in words, as Elle gives it in verdicts: `read-committed`.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => models!(@friendly $canonical $($friendly)?),)*
                }
            }
        }
    };
}

models! {
    ReadUncommitted = "PL-1" "read-uncommitted",
    ReadCommitted = "PL-2" "read-committed",
    CursorStability = "PL-CS" "cursor-stability",
    MonotonicView = "PL-2L" "monotonic-view",
    MonotonicSnapshotRead = "PL-MSR" "monotonic-snapshot-read",
    ConsistentView = "PL-2+" "consistent-view",
    ForwardConsistentView = "PL-FCV" "forward-consistent-view",
    UpdateSerializable = "PL-3U" "update-serializable",
    MonotonicAtomicView = "monotonic-atomic-view",
    ReadAtomic = "read-atomic",
    CausalCerone = "causal-cerone",
    UpdateAtomic = "update-atomic",
    Prefix = "prefix",
    ParallelSnapshotIsolation = "parallel-snapshot-isolation",
    RepeatableRead = "PL-2.99" "repeatable-read",
    SnapshotIsolation = "PL-SI" "snapshot-isolation",
    ViewSerializable = "view-serializable",
    Serializable = "PL-3" "serializable",
    OneCopySerializable = "1SR",
    StrongSessionReadUncommitted = "strong-session-PL-1" "strong-session-read-uncommitted",
    StrongSessionReadCommitted = "strong-session-PL-2" "strong-session-read-committed",
    StrongReadUncommitted = "strong-PL-1" "strong-read-uncommitted",
    StrongReadCommitted = "strong-PL-2" "strong-read-committed",
    StrongSessionSnapshotIsolation = "strong-session-snapshot-isolation",
    StrongSnapshotIsolation = "strong-snapshot-isolation",
    SessionSerializable = "session-serializable",
    StrongSessionSerializable = "strong-session-serializable",
    ReadYourWrites = "read-your-writes",
    MonotonicReads = "monotonic-reads",
    MonotonicWrites = "monotonic-writes",
    WritesFollowReads = "writes-follow-reads",
    Pram = "PRAM",
    Causal = "causal",
    Sequential = "sequential",
    Linearizable = "linearizable",
    StrictSerializable = "PL-SS" "strong-serializable",
}

impl Model {
    /// The model of this name, be it Adya's or the one in words.
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "strict-serializable" => Some(Self::StrictSerializable),
            "conflict-serializable" => Some(Self::Serializable),
            _ => Self::ALL
                .iter()
                .copied()
                .find(|model| model.canonical() == name || model.name() == name),
        }
    }
}

set_of! {
    /// A set of models.
    Models(u64) of Model
}
