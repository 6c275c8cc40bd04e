//! Mistakes that can be planted, one at a time. Each is one small deviation at the place where the
//! mistake would be made; what each of them is, and where such a bug was seen, says
//! [`crate::catalogue`].

use crate::named::named;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// A new leader lines up the logs of its majority by their newest slots.
        LogsMergedAskew = "logs-merged-askew",
        /// A node applies what lies behind a slot that it missed.
        SkipsTheGap = "skips-the-gap",
        /// Acceptors note a leader's lease when it begins, and not when they renew it.
        OldLeaseUnknown = "old-lease-unknown",
        /// A node without records votes at once.
        EmptyDiskRejoins = "empty-disk-rejoins",
        /// Whoever treats a node that lost its disk as a member makes it one.
        SameNameAfterWipe = "same-name-after-wipe",
        /// A new leader prefers what it has accepted itself to a command of a higher ballot.
        OwnValueFirst = "own-value-first",
        /// A new leader reads by its lease before it knows what earlier leaders chose.
        ReadsTooEarly = "reads-too-early",
        /// What a node accepted in whatever ballot counts as chosen.
        ChosenByNumber = "chosen-by-number",
    }
}
