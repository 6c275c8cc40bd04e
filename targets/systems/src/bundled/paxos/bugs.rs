//! Mistakes that can be planted, one at a time. Each is one small deviation at the place where the
//! mistake would be made; where such a bug was seen says [`crate::catalogue`].

use crate::named::named;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// A promise for an earlier round counts for the present one.
        StalePromise = "stale-promise",
        /// An acceptor compares an accept only with what it has promised.
        AcceptBelowAccepted = "accept-below-accepted",
        /// Accepted values are dropped after a time.
        AcceptedExpires = "accepted-expires",
        /// A read answers the newest value that it finds, chosen or not.
        ReadIgnoresMinority = "read-ignores-minority",
        /// A compare-and-set that finds another value settles nothing.
        FailedCasLeavesNoBallot = "failed-cas-leaves-no-ballot",
        /// A restarted node begins with the ballot that it had used last.
        BallotStartsAgain = "ballot-starts-again",
        /// A node that lost its disk votes as if it had never voted before.
        NewcomerVotes = "newcomer-votes",
        /// A proposer keeps its own value although a promise carried one.
        OwnValueFirst = "own-value-first",
        /// A refused proposer does not jump above the ballot that beat it.
        CountsUpByOne = "counts-up-by-one",
    }
}
