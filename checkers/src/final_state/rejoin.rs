//! A node that does not serve again after the faults, while others do.

use super::FinalState;
use checkers_core::history::Symbol;

/// A node that answered no final read.
pub(crate) struct AbsentNode<'a> {
    pub(crate) name: &'a str,
    pub(crate) last_error: Option<Symbol>,
    /// The invocations of its first and last final reads, and the time between them.
    pub(crate) attempts: [usize; 2],
    pub(crate) silent_ns: u64,
    /// Whether it served before and none has taken its place. Otherwise it may be a standby.
    pub(crate) has_dropped_out: bool,
}

impl FinalState {
    /// The most suspect of the nodes that leave convergence undecided, after faults.
    pub(crate) fn absent_node(&self) -> Option<AbsentNode<'_>> {
        let do_others_serve = self.nodes.iter().any(|node| node.has_answered);
        if !(self.requirements.awaits_convergence && self.has_had_faults && do_others_serve) {
            return None;
        }
        let absent = self.missing_nodes().into_iter().filter_map(|number| {
            let node = &self.nodes[number];
            let [(first, from_ns), (last, until_ns)] = node.failed_reads?;
            Some(AbsentNode {
                name: &node.name,
                last_error: node.last_error,
                attempts: [first, last],
                silent_ns: until_ns.saturating_sub(from_ns),
                has_dropped_out: node.has_served_at_start && self.has_fewer_serving_nodes(),
            })
        });
        absent.max_by_key(|node| node.has_dropped_out)
    }

    /// Whether a node has dropped out, and has not yet been asked for as long as it may take.
    pub fn awaits_rejoin(&self) -> bool {
        let allowed_ns = self.requirements.rejoin_ms.saturating_mul(1_000_000);
        allowed_ns > 0
            && self
                .absent_node()
                .is_some_and(|node| node.has_dropped_out && node.silent_ns < allowed_ns)
    }
}
