//! Reads of an absent key under the weaker consistency models.
//!
//! Their checkers have to know which write each read has seen, but all deletes look alike. So this
//! searches for a cause of each absence, with conflict-directed backjumping: a counterexample names
//! the reads whose causes do not fit together.

use super::accesses::Access;
use crate::consistency::OPS_SHOWN_MAX;
use checkers_core::budget::Budget;
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::{EventType, History};
use checkers_core::reason::Reason;
use checkers_core::verdict::{Evidence, OrderEvidence, Verdict};
use rustc_hash::FxHashMap;
use serde_json::Value;
use std::collections::BTreeSet;

/// Its causes are numbered: 0 is the initial state, and the deletes follow.
#[derive(Default)]
struct AbsentRead {
    invocation: usize,
    causes: usize,
    likeliest: usize,
    refuted: usize,
    /// The invocations of the counterexamples that have refuted them.
    refuted_by: BTreeSet<usize>,
    /// The positions of the earlier reads on whose present causes those counterexamples rest.
    depends_on: BTreeSet<usize>,
}

impl AbsentRead {
    /// The cause that is nearest to the likeliest one, of those that are left.
    fn cause(&self) -> usize {
        let around =
            (1..self.causes).flat_map(|it| [self.likeliest + it, self.likeliest.wrapping_sub(it)]);
        let mut all = [self.likeliest].into_iter().chain(around).filter(|it| *it < self.causes);
        all.nth(self.refuted).unwrap_or(0)
    }

    fn forget_refutations(&mut self) -> (BTreeSet<usize>, BTreeSet<usize>) {
        self.refuted = 0;
        (std::mem::take(&mut self.refuted_by), std::mem::take(&mut self.depends_on))
    }
}

/// `judge` checks the key, given the value that each absent read counts as.
pub(super) fn search(
    history: &History,
    accesses: &[&Access],
    budget: &Budget<'_>,
    judge: &dyn Fn(&[Value]) -> Verdict,
) -> Verdict {
    let deletes = Vec::from_iter(accesses.iter().copied().filter(|it| it.may_delete()));
    let mut reads = absent_reads(history, accesses, &deletes);
    let value_of = |read: &AbsentRead| deletes[read.cause().checked_sub(1)?].unique_value();
    while !budget.stopped() {
        let verdict =
            judge(&Vec::from_iter(reads.iter().map(|it| value_of(it).unwrap_or_default())));
        let Verdict::Invalid { evidence } = &verdict else { return verdict };
        let mut invocations = BTreeSet::from_iter(evidence.ops().iter().map(|op| op.invoke_index));
        let is_truncated = invocations.len() >= OPS_SHOWN_MAX;
        let is_involved = |it: &AbsentRead| {
            it.causes > 1 && (is_truncated || invocations.contains(&it.invocation))
        };
        let mut conflict =
            BTreeSet::from_iter((0..reads.len()).filter(|at| is_involved(&reads[*at])));
        if conflict.is_empty() {
            return verdict;
        }
        loop {
            let Some(last) = conflict.pop_last() else { return violation(history, invocations) };
            let mut changed = BTreeSet::from([last]);
            for (at, later) in reads.iter_mut().enumerate().skip(last) {
                if !later.depends_on.is_disjoint(&changed) {
                    later.forget_refutations();
                    changed.insert(at);
                }
            }
            let read = &mut reads[last];
            read.refuted += 1;
            read.refuted_by.append(&mut invocations);
            read.depends_on.append(&mut conflict);
            if read.refuted < read.causes {
                break;
            }
            (invocations, conflict) = read.forget_refutations();
        }
    }
    Verdict::unknown(Reason::Undecided, "time limit exceeded while matching reads with deletes")
}

/// The likeliest cause is the first one after all that the session has seen, because it constrains
/// the session's later reads least.
fn absent_reads(history: &History, accesses: &[&Access], deletes: &[&Access]) -> Vec<AbsentRead> {
    let writes =
        FxHashMap::from_iter(accesses.iter().filter_map(|it| Some((it.writes??, it.start()))));
    let (mut latest_seen, mut reads) = (FxHashMap::default(), Vec::new());
    for access in accesses.iter().filter(|it| it.outcome == EventType::Ok) {
        let session = history.events()[access.start()].process;
        match (access.reads, access.writes) {
            (Some(None), _) => {
                let deletes_before = |index| deletes.partition_point(|it| it.start() < index);
                let causes = 1 + deletes_before(access.end());
                let likeliest = latest_seen
                    .get(&session)
                    .map_or(0, |it| 1 + deletes_before(*it))
                    .min(causes - 1);
                reads.push(AbsentRead {
                    invocation: access.start(),
                    causes,
                    likeliest,
                    ..AbsentRead::default()
                });
            }
            (Some(Some(value)), None) => {
                latest_seen.extend(writes.get(&value).map(|it| (session, *it)));
            }
            _ => _ = latest_seen.insert(session, access.start()),
        }
    }
    reads
}

fn violation(history: &History, invocations: BTreeSet<usize>) -> Verdict {
    let sentence = "the key was read as absent, but neither its initial state nor any of its deletes \
        fits with what the clients have written and read";
    let omitted = invocations.len().saturating_sub(OPS_SHOWN_MAX);
    let ops = evidence_at(history, invocations.into_iter().skip(omitted).collect());
    Verdict::Invalid {
        evidence: Box::new(Evidence::Order(OrderEvidence::of(None, ops, sentence.to_owned()))),
    }
}
