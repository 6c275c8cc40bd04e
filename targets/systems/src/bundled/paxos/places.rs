//! Interesting places of the protocol: a good test reaches each of them at least once.

use crate::named::named;

/// The names of all places that a node may note, each of which a good test reaches.
pub const PLACES: &[&str] = Place::NAMES;

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// An acceptor accepted in a round that it had not promised.
        AcceptedUnprepared = "accepted-unprepared",
        /// An answer came to a round that was over.
        AnswerToOldRound = "answer-to-old-round",
        /// A node that lost its disk found that it had voted before, and does not vote any more.
        DiskWasLost = "disk-was-lost",
        /// A later round of somebody else shut a round out before it proposed anything.
        DuelLostPreparing = "duel-lost-preparing",
        /// A later round of somebody else shut a round out when some may have accepted it.
        DuelLostAccepting = "duel-lost-accepting",
        /// A request found that a change of its own took effect in a round that it had lost.
        LostRoundTookEffect = "lost-round-took-effect",
        /// A request found that a change of its own took no effect, and proposed it again.
        LostRoundRepeated = "lost-round-repeated",
        /// So much has changed since that nobody can tell whether a lost round took effect.
        LostRoundForgotten = "lost-round-forgotten",
        /// No majority answered in time.
        NoMajority = "no-majority",
        /// A request was given up before it had proposed anything.
        RequestRefused = "request-refused",
        /// A request was given up when what it had proposed might still take effect.
        RequestLeftUnknown = "request-left-unknown",
        /// The log on disk was replaced by what it adds up to.
        SnapshotTaken = "snapshot-taken",
        /// A request that changes nothing found a value that may not be chosen, and let a majority
        /// accept it.
        ValueWrittenBack = "value-written-back",
    }
}
