//! Mistakes that can be planted, one at a time. Each is one small deviation at the place where the
//! mistake would be made; what each of them is, and where such a bug was seen, says
//! [`crate::catalogue`].

use crate::named::named;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// Who does not know a transaction says that it was committed.
        ForgottenIsCommitted = "forgotten-is-committed",
        /// A coordinator that is asked too early answers "aborted" and goes on collecting votes.
        DecidesInTwoPlaces = "decides-in-two-places",
        /// A participant votes yes before its promise is on disk.
        PreparedInMemory = "prepared-in-memory",
        /// A participant that voted yes aborts when its patience is over.
        AbortsAlone = "aborts-alone",
        /// A coordinator aborts what it committed if confirmations do not come in time.
        RollsBackTheCommitted = "rolls-back-the-committed",
        /// Votes are counted instead of voters, so one that is asked again counts twice.
        RetriesHalf = "retries-half",
        /// Reads do not wait for transactions of which a participant does not know the end.
        ShownBeforeAll = "shown-before-all",
        /// Nobody asks how a transaction ended.
        NobodyResolves = "nobody-resolves",
        /// With three phases: who returns decides by what it knew before it died.
        AloneAfterAllDied = "alone-after-all-died",
    }
}
