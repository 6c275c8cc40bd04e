//! What a workload's history is asked, and who answers.

use checkers::consistency::{self, Consistency};
use checkers::invariants::{self, DeliveryClaim, Invariant};
use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use checkers_linearizable::{Live, Object, Semantics};
use checkers_transactions::Kind;
use checkers_transactions::lattice::{Model, Models};

/// A question that a checker decides.
#[derive(Clone, Copy, Debug)]
pub enum Question {
    /// Is there one order of the operations on each key that explains them and respects real time?
    Linearizable(Object),
    /// Does this hold, whatever order the operations took?
    Invariant(Invariant, invariants::Options),
    /// Have the transactions an anomaly that the model prohibits which the target claims?
    Transactions(Kind),
    /// What is asked depends on what the target claims.
    OfClaim(fn(model: &str) -> Question),
    /// Something that only this workload wants to know.
    Own(fn(claim: &str, history: &History, budget: &Budget<'_>) -> Judgement),
}

impl Question {
    /// Judges a history. `claim` is the sentence on trial, `model` the consistency model in it.
    ///
    /// Clients of bundled workloads answer nil for what is absent and for nothing else, so their
    /// histories are judged strictly.
    pub fn judge(
        &self,
        claim: &str,
        model: &str,
        history: &History,
        budget: &Budget<'_>,
    ) -> Judgement {
        match self {
            Self::Linearizable(object) if let Some(delivery) = DeliveryClaim::from_name(model) => {
                match object {
                    Object::Log => delivery.check_logs(claim, history),
                    _ => delivery.check_queues(claim, history),
                }
            }
            Self::Linearizable(object) => match Consistency::from_name(model) {
                // A system of somebody's own may claim less than one order that respects real time.
                Some(weaker) => {
                    consistency::check(claim, history, weaker, &Semantics::STRICT, budget)
                }
                None => checkers_linearizable::check(
                    claim,
                    history,
                    *object,
                    &Semantics::STRICT,
                    budget,
                ),
            },
            // Whoever claims less than linearizability says nothing of real time.
            Self::Invariant(Invariant::Monotonic, _) if Consistency::from_name(model).is_some() => {
                invariants::check_sessions(claim, history)
            }
            Self::Invariant(invariant, options) => {
                invariants::check(claim, history, *invariant, options)
            }
            Self::Transactions(kind) => transactions_of(claim, model, history, *kind, budget),
            Self::OfClaim(question) => question(model).judge(claim, model, history, budget),
            Self::Own(judge) => judge(claim, history, budget),
        }
    }

    /// Whether a violation of the history so far is one of the whole, however it goes on. What was
    /// not seen yet may still come, so nothing can be called lost before the end, unless every read
    /// has to show it.
    pub fn holds_of_the_whole(&self) -> bool {
        match self {
            Self::Linearizable(_) | Self::Transactions(_) => true,
            Self::Invariant(invariant, options) => match invariant {
                Invariant::Bank
                | Invariant::LongFork
                | Invariant::CausalReverse
                | Invariant::Counter
                | Invariant::UniqueIds
                | Invariant::Monotonic
                | Invariant::FencedLocks => true,
                Invariant::SetFull => options.linearizable,
                Invariant::AtomicCommit => !options.nonblocking,
                Invariant::Set
                | Invariant::TotalQueue
                | Invariant::FifoOrder
                | Invariant::Kafka
                | Invariant::Broadcast => false,
            },
            // Whatever is claimed, what is asked is of one kind.
            Self::OfClaim(question) => question("").holds_of_the_whole(),
            Self::Own(_) => false,
        }
    }

    /// Who answers while the history is written, if somebody can: at most so many bytes are kept.
    pub fn watch(&self, bytes_max: u64) -> Option<Live> {
        match self {
            Self::Linearizable(object) => Some(Live::new(object, &Semantics::STRICT, bytes_max)),
            Self::Invariant(..) | Self::Transactions(_) | Self::OfClaim(_) | Self::Own(_) => None,
        }
    }
}

fn transactions_of(
    claim: &str,
    model: &str,
    history: &History,
    kind: Kind,
    budget: &Budget<'_>,
) -> Judgement {
    let Some(known) = Model::from_name(model) else {
        let why = format!("unknown transactional consistency model {model}");
        return Judgement::new(
            "transactions",
            claim,
            Verdict::unknown(Reason::Undecided, why),
            Vec::new(),
        );
    };
    let models = Models::default().with(known);
    let options =
        checkers_transactions::Options { models, ..checkers_transactions::Options::default() };
    checkers_transactions::check(claim, history, kind, &options, budget)
}
