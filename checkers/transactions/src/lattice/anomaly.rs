//! The anomalies by name: what goes wrong in a history, as Adya (1999), Elle (VLDB 2020), Cerone,
//! Bernardi and Gotsman (CONCUR 2015) and Berenson et al. (SIGMOD 1995) call it.

use crate::sets::set_of;

macro_rules! anomalies {
    ($($variant:ident = $name:literal,)*) => {
        /// Something that goes wrong between transactions.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[expect(missing_docs, reason = "the names are the field's own; docs explain them")]
        pub enum Anomaly {
            $($variant,)*
        }

        impl Anomaly {
            /// All of them.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// The name, as Elle writes it where Elle has it.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

anomalies! {
    Internal = "internal",
    G1a = "G1a",
    G1b = "G1b",
    G1c = "G1c",
    G1 = "G1",
    DirtyUpdate = "dirty-update",
    DuplicateElements = "duplicate-elements",
    IncompatibleOrder = "incompatible-order",
    CyclicVersions = "cyclic-versions",
    FutureRead = "future-read",
    LostUpdate = "lost-update",
    WriteSkew = "write-skew",
    PredicateReadMiss = "predicate-read-miss",
    G0 = "G0",
    GSingleItem = "G-single-item",
    GSingle = "G-single",
    GNonadjacentItem = "G-nonadjacent-item",
    GNonadjacent = "G-nonadjacent",
    G2Item = "G2-item",
    G2 = "G2",
    G0Process = "G0-process",
    G1Process = "G1-process",
    G1cProcess = "G1c-process",
    GSingleItemProcess = "G-single-item-process",
    GSingleProcess = "G-single-process",
    GNonadjacentItemProcess = "G-nonadjacent-item-process",
    GNonadjacentProcess = "G-nonadjacent-process",
    G2ItemProcess = "G2-item-process",
    G2Process = "G2-process",
    G0Realtime = "G0-realtime",
    G1Realtime = "G1-realtime",
    G1cRealtime = "G1c-realtime",
    GSingleItemRealtime = "G-single-item-realtime",
    GSingleRealtime = "G-single-realtime",
    GNonadjacentItemRealtime = "G-nonadjacent-item-realtime",
    GNonadjacentRealtime = "G-nonadjacent-realtime",
    G2ItemRealtime = "G2-item-realtime",
    G2Realtime = "G2-realtime",
    GMSR = "G-MSR",
    GSi = "G-SI",
    GSib = "G-SIb",
    GCursor = "G-cursor",
    GMonotonic = "G-monotonic",
    GUpdate = "G-update",
    GSI = "GSI",
    GSIa = "GSIa",
    GSIb = "GSIb",
    PL1CycleExists = "PL-1-cycle-exists",
    PL2CycleExists = "PL-2-cycle-exists",
    PLSICycleExists = "PL-SI-cycle-exists",
    PL299CycleExists = "PL-2.99-cycle-exists",
    PL3CycleExists = "PL-3-cycle-exists",
    StrongSessionPL1CycleExists = "strong-session-PL-1-cycle-exists",
    StrongSessionPL2CycleExists = "strong-session-PL-2-cycle-exists",
    StrongSessionSnapshotIsolationCycleExists = "strong-session-snapshot-isolation-cycle-exists",
    StrongSessionSerializableCycleExists = "strong-session-serializable-cycle-exists",
    StrongPL1CycleExists = "strong-PL-1-cycle-exists",
    StrongPL2CycleExists = "strong-PL-2-cycle-exists",
    StrongSnapshotIsolationCycleExists = "strong-snapshot-isolation-cycle-exists",
    PLSSCycleExists = "PL-SS-cycle-exists",
    GarbageRead = "garbage-read",
    FracturedRead = "fractured-read",
    LongFork = "long-fork",
}

impl Anomaly {
    /// The anomaly of this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|anomaly| anomaly.name() == name)
    }

    /// Whether it only says that a cycle of some kind exists: `PL-2-cycle-exists`.
    pub fn says_cycle_exists(self) -> bool {
        self.name().ends_with("-cycle-exists")
    }
}

set_of! {
    /// A set of anomalies.
    Anomalies(u128) of Anomaly
}
