//! What an invariant complains of: counted by kind, the first few of each with their operations.
//!
//! ```text
//!   lost        3   #12 add 7, #40 read -> [..]   "7 was acknowledged and is not in the last read"
//!   duplicated  1   ...
//! ```

use super::Invariant;
use super::functions::Unsupported;
use checkers_core::evidence_ops::evidence_op;
use checkers_core::history::History;
use checkers_core::history::pairing::Operation;
use checkers_core::reason::Reason;
use checkers_core::sorting::SharedSort;
use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, Verdict};

/// So many complaints of a kind are kept with their operations.
const SAMPLES_MAX: usize = 3;

/// Complaints while they are collected.
#[derive(Debug)]
pub(crate) struct Complaints<'a> {
    history: &'a History,
    kinds: Vec<Kind>,
}

#[derive(Debug)]
struct Kind {
    name: &'static str,
    count: u64,
    samples: Vec<Sample>,
}

#[derive(Debug)]
struct Sample {
    key: Option<String>,
    ops: Vec<Operation>,
    sentence: String,
}

impl<'a> Complaints<'a> {
    /// No complaints about this history.
    pub(crate) fn new(history: &'a History) -> Self {
        Self { history, kinds: Vec::new() }
    }

    /// One more of this kind (`lost`, `duplicated`, ...). `sentence` is asked for only while there
    /// are few, for it may be dear.
    pub(crate) fn add(
        &mut self,
        kind: &'static str,
        key: Option<String>,
        ops: Vec<Operation>,
        sentence: impl FnOnce() -> String,
    ) {
        if let Some(samples) = self.count(kind) {
            samples.push(Sample { key, ops, sentence: sentence() });
        }
    }

    /// Counts one of this kind, and gives its samples if they have room for another.
    fn count(&mut self, kind: &'static str) -> Option<&mut Vec<Sample>> {
        let at = self.kinds.iter().position(|known| known.name == kind).unwrap_or_else(|| {
            self.kinds.push(Kind { name: kind, count: 0, samples: Vec::new() });
            self.kinds.len() - 1
        });
        let kind = &mut self.kinds[at];
        kind.count += 1;
        (kind.samples.len() < SAMPLES_MAX).then_some(&mut kind.samples)
    }

    /// The judgement: invalid with the complaint of fewest operations, or what `otherwise` says.
    pub(crate) fn judgement(
        self,
        invariant: Invariant,
        claim: &str,
        figures: Vec<(String, String)>,
        otherwise: Verdict,
    ) -> Judgement {
        let unsupported = Unsupported::of(self.history, invariant);
        self.judgement_with(&unsupported, claim, figures, otherwise)
    }

    /// The same for the checker that does not support these operations.
    pub(super) fn judgement_with(
        self,
        unsupported: &Unsupported<'_>,
        claim: &str,
        mut figures: Vec<(String, String)>,
        otherwise: Verdict,
    ) -> Judgement {
        figures
            .extend(self.kinds.iter().map(|kind| (kind.name.to_owned(), kind.count.to_string())));
        let first = self.kinds.iter().flat_map(|kind| &kind.samples).next();
        let mut violated = Vec::new();
        let verdict = match (self.evidence(unsupported), first) {
            (Some(evidence), _) => {
                violated.extend(self.kinds.iter().map(|it| it.name.to_owned()));
                Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) }
            }
            (None, Some(Sample { sentence, .. })) => Verdict::unknown(
                Reason::Undecided,
                format!("{sentence}, but unsupported operations may explain that"),
            ),
            (None, None) => otherwise,
        };

        figures.extend(unsupported.figure());
        let verdict = unsupported.verdict(verdict);
        Judgement { violated, ..Judgement::new(unsupported.checker, claim, verdict, figures) }
    }

    fn evidence(&self, unsupported: &Unsupported<'_>) -> Option<OrderEvidence> {
        let samples = self.kinds.iter().flat_map(|kind| {
            kind.samples.iter().filter(|sample| !unsupported.may_explain(kind.name, &sample.ops))
        });
        let sample = samples.min_by_key(|sample| sample.ops.len())?;
        let mut sentence = sample.sentence.clone();
        let total: u64 = self.kinds.iter().map(|kind| kind.count).sum();
        if total > 1 {
            let kinds =
                self.kinds.iter().map(|kind| format!("{} of type {}", kind.count, kind.name));
            sentence.push_str(&format!(" (violations: {})", kinds.collect::<Vec<_>>().join(", ")));
        }
        let mut ops = sample.ops.clone();
        ops.shared_sort_by_key(|op| op.invoke_index());
        ops.dedup();
        let ops = ops.into_iter().map(|op| evidence_op(self.history, op)).collect();
        Some(OrderEvidence::of(sample.key.clone(), ops, sentence))
    }
}
