//! Interesting places of the protocol: a good test reaches each of them at least once.
//!
//! A hunt counts them and names those that no run reached. So the list holds only what a correct
//! cluster can reach under random faults.

use crate::named::named;

/// The names of all places that a node may note, each of which a good test reaches.
pub const PLACES: &[&str] = Place::NAMES;

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A leader whose ballot is over sent something.
        AcceptRefused = "accept-refused",
        /// A command was accepted although an earlier slot is missing.
        AcceptedBehindGap = "accepted-behind-gap",
        /// A candidate or leader heard that an acceptor has promised a higher ballot.
        BallotRefused = "ballot-refused",
        /// A candidate did not get its promises in time.
        ElectionLost = "election-lost",
        /// A candidate was promised its ballot by a majority.
        ElectionWon = "election-won",
        /// A new leader found no command for a slot and filled it with a no-op.
        GapFilled = "gap-filled",
        /// A leader heard of a higher ballot from whoever proposed it.
        LeaderDeposed = "leader-deposed",
        /// A read came when the lease had run out, or before there was one.
        LeaseExpired = "lease-expired",
        /// A read was answered without asking anybody.
        LeaseRead = "lease-read",
        /// A message was late: its sender has lost its disk since, and returned.
        MessageOfFormerLife = "message-of-former-life",
        /// A leader heard no majority for too long.
        MajorityWasSilent = "majority-was-silent",
        /// A new leader waits until an earlier one cannot read any more.
        OldLeaseWaitedFor = "old-lease-waited-for",
        /// A poll was not answered because of a leader that was heard.
        PollHeldBack = "poll-held-back",
        /// A poll was not answered because the candidate lacks too much.
        PollLacksTooMuch = "poll-lacks-too-much",
        /// An acceptor had promised a higher ballot.
        PrepareRefused = "prepare-refused",
        /// A leader gave up, and nobody knows what becomes of a command that a client waits for.
        ProposalLeftUnknown = "proposal-left-unknown",
        /// A read came before the leader knew everything that earlier leaders chose.
        ReadBeforeSettled = "read-before-settled",
        /// A node had lost its disk and asks what it may have done.
        ReturnedWithoutDisk = "returned-without-disk",
        /// A node replaced its state by a leader's.
        SnapshotInstalled = "snapshot-installed",
        /// A node was sent a snapshot of what it has.
        SnapshotOld = "snapshot-old",
        /// A node was sent the whole state.
        SnapshotSent = "snapshot-sent",
        /// A snapshot was not answered.
        SnapshotSentAgain = "snapshot-sent-again",
        /// The log on disk was replaced by a snapshot.
        SnapshotTaken = "snapshot-taken",
        /// A leader sends what an acceptor misses once more.
        WentBack = "went-back",
    }
}
