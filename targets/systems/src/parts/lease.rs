//! Leases between nodes whose clocks may run up to a quarter too fast or too slow.

/// How much of the time that one node grants another one may rely on. A holder's clock that is slow
/// by a quarter stretches this to 80 %. A granter's clock that is fast by a quarter shortens the
/// whole grant to 80 %.
pub const LEASE_PERCENT: u64 = 60;

/// For how long a grant of this length may be relied on, counted from when it was asked for.
pub fn lease_ns(grant_ns: u64) -> u64 {
    grant_ns / 100 * LEASE_PERCENT
}
