//! Interesting places of the protocol: a good test reaches each of them at least once.
//!
//! A hunt counts them and names those that no run reached. So the list holds only what a correct
//! cluster can reach under random faults, and it cannot miss one: a place is noted by its variant.

use crate::named::named;

/// The names of all places that a node may note, each of which a good test reaches.
pub const PLACES: &[&str] = Place::NAMES;

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A participant that had not voted made sure that a transaction is aborted.
        AbortedForAnother = "aborted-for-another",
        /// A coordinator was asked for a transaction that it does not know, so it is aborted.
        AbortPresumed = "abort-presumed",
        /// A coordinator was asked about a transaction that it still collected votes for.
        AskedWhileVoting = "asked-while-voting",
        /// A commit was sent again to a participant that had not confirmed it.
        CommitSentAgain = "commit-sent-again",
        /// The log on disk was replaced by the state.
        CheckpointTaken = "checkpoint-taken",
        /// A participant that does not know the end of a transaction was asked for it.
        DoubtShared = "doubt-shared",
        /// A participant learnt the end of a transaction from another one than its coordinator.
        EndLearntFromAnother = "end-learnt-from-another",
        /// A vote did not come in time.
        VoteMissing = "vote-missing",
        /// A participant voted no.
        VotedNo = "voted-no",
        /// A participant was asked for its vote again.
        VotedAgain = "voted-again",
    }
}
