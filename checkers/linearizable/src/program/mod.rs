//! Linearizability with respect to a model that is a program, in any language.

mod adapter;
mod hints;
mod lookahead;
mod operations;
mod protocol;
mod sanity;
#[cfg(test)]
mod tests;

pub use protocol::Transport;

use crate::calls::Calls;
use crate::engine::{Engine, Found, Limits, Outcome};
use crate::model::Part;
use crate::rounds::Rounds;
use crate::{Question, Semantics, conclude, frontier};
use adapter::{Adapter, Cache, Op};
use checkers_core::budget::Budget;
use checkers_core::history::{EventType, History};
use checkers_core::reason::Reason;
use checkers_core::vacuity::UNTESTED;
use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, Verdict};
use checkers_core::words::quoted;
use lookahead::Lookahead;
use parking_lot::Mutex;
use protocol::{CHARS_MAX, ModelError};
use rustc_hash::FxHashSet;
use std::sync::OnceLock;

/// The name of the check.
pub const CHECKER: &str = "model-program";
const UNCHECKED_FIGURE: &str = "results that the model ignores";
/// A hard part would otherwise hide the violation of an easy one for minutes.
const FIRST_SHARE: u64 = 1 << 15;
/// Each may cost a request, so the search for small evidence gets fewer than usual.
const EVIDENCE_CONFIGURATIONS_MAX: u64 = 1_000_000;

/// What the user has said about the operations outside the program.
#[derive(Debug, Default)]
pub struct Declarations {
    /// The functions that change nothing, unless the program says otherwise.
    pub read_only: Vec<String>,
    /// A JSON pointer to the revision in a result.
    pub order: Option<String>,
    /// Whether each key has a state of its own, whatever the program says.
    pub has_independent_keys: bool,
}

/// A model program, with what it has answered so far. It checks one history at a time.
pub struct ProgramModel {
    transport: Box<dyn Transport>,
    declared: Declarations,
    cache: Mutex<Cache>,
}

impl std::fmt::Debug for ProgramModel {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.declared.fmt(f)
    }
}

impl ProgramModel {
    /// Nothing is asked before the first check.
    pub fn new(transport: Box<dyn Transport>, declared: Declarations) -> Self {
        Self { transport, declared, cache: Mutex::new(Cache::new()) }
    }

    /// Starts the program and asks for its initial state. Gives its failure, if it fails.
    pub fn try_start(&self) -> Option<Judgement> {
        let error = protocol::init(&*self.transport).err()?;
        let question = Question { claim: "", semantics: &Semantics::STRICT };
        Some(self.describe_failure(&question, &error, "its initial state"))
    }

    /// Whether the program asks for the fields beside the values.
    pub fn takes_fields(&self) -> bool {
        protocol::init(&*self.transport).is_ok_and(|greeting| greeting.with_fields)
    }

    /// Judges a history. If the program misbehaves, the verdict is `unknown`.
    pub fn check(&mut self, claim: &str, history: &History, budget: &Budget<'_>) -> Judgement {
        // The cache and the search get half of the memory each.
        let budget = &Budget { bytes_max: budget.bytes_max / 2, ..*budget };
        let cache = self.cache.get_mut();
        if cache.bytes() > budget.bytes_max / 4 {
            *cache = Cache::new();
        }
        let question = Question { claim, semantics: &Semantics::STRICT };
        let mut judgement = match protocol::init(&*self.transport) {
            Ok(greeting) => {
                let adapter = Adapter {
                    program: self,
                    greeting,
                    budget,
                    failure: OnceLock::new(),
                    changed_state: OnceLock::new(),
                    has_rejected: OnceLock::new(),
                };
                adapter.judge(&question, history)
            }
            Err(error) => self.describe_failure(&question, &error, "its initial state"),
        };
        judgement.figures.retain(|(name, _)| name != "semantics");
        Judgement { checker: CHECKER.to_owned(), ..judgement }
    }

    fn describe_failure(
        &self,
        question: &Question<'_>,
        error: &ModelError,
        request: &str,
    ) -> Judgement {
        let mut why = format!("the model {error}; it was asked for {request}");
        let output = self.transport.error_output();
        if !output.is_empty() {
            why += &format!("; its error output ends with: {}", quoted(&output, usize::MAX));
        }
        let reason = match error {
            ModelError::OutOfTime => Reason::CheckTimedOut,
            ModelError::TooManyStates(_) => Reason::Undecided,
            _ => Reason::ModelFailed,
        };
        question.judgement(Verdict::unknown(reason, why), Vec::new())
    }
}

impl Adapter<'_> {
    /// After a failure of the program, nothing is decided.
    fn search(&self, part: &Part<Op>, history: &History, limits: &Limits<'_>) -> Found {
        let undecided = Found {
            outcome: Outcome::Spent { placed: 0 },
            engine: Engine::Search,
            configurations: 0,
            order: None,
        };
        if self.failure.get().is_some() {
            return undecided;
        }
        let hints = hints::of(part, history, self.program.declared.order.as_deref());
        let found = frontier::search_with_hints(&Lookahead::new(self, part), part, &hints, limits);
        if self.failure.get().is_some() && found.outcome == Outcome::Illegal {
            undecided
        } else {
            found
        }
    }

    fn judge(&self, question: &Question<'_>, history: &History) -> Judgement {
        let count =
            |kind| history.operations().iter().filter(|it| it.outcome(history) == kind).count();
        if count(EventType::Ok) == 0 {
            let verdict = Verdict::unknown(Reason::TooFewOperations, UNTESTED);
            return question.judgement(verdict, Vec::new());
        }
        let parts = self.partition(history, &self.read_operations(history));
        let calls = Calls { parts, indeterminate: count(EventType::Info) };
        let search =
            |number: usize, limits: &Limits<'_>| self.search(&calls.parts[number], history, limits);
        let rounds = Rounds::run_from(FIRST_SHARE, calls.parts.len(), self.budget, false, &search);
        let budget = Budget { configurations_max: EVIDENCE_CONFIGURATIONS_MAX, ..*self.budget };
        let mut judgement =
            conclude(question, history, self, &calls.parts, calls.counts(), &rounds, &budget);
        let sample = self.take_sample();
        self.verify_determinism(&sample);
        match (self.failure.get(), &mut judgement.verdict) {
            (Some((ModelError::OutOfTime, _)), Verdict::Unknown { .. }) => {}
            // The refutation was complete, but its reduction was not.
            (
                Some((ModelError::OutOfTime | ModelError::TooManyStates(_), _)),
                Verdict::Invalid { evidence },
            ) => {
                let key = rounds.illegal().find_map(|part| calls.parts[part].name.clone());
                let sentence = "no order of the operations explains their results; the budget did \
                    not suffice to find a small counterexample";
                **evidence = Evidence::Order(OrderEvidence::of(key, Vec::new(), sentence.into()));
            }
            (Some((error, request)), _) => {
                return self.program.describe_failure(question, error, request);
            }
            (None, Verdict::Invalid { evidence }) => {
                self.state_where_it_begins(evidence);
                self.add_reasons(evidence, rounds.illegal().map(|part| &calls.parts[part]));
                judgement.violated.extend(impossible_function(evidence));
            }
            (None, _) => {
                let names = quoted(&self.unchecked_functions(&sample).join(", "), CHARS_MAX);
                judgement
                    .figures
                    .extend((!names.is_empty()).then(|| (UNCHECKED_FIGURE.into(), names)));
            }
        }
        let lacking = match judgement.verdict {
            Verdict::Valid if self.changed_state.get().is_none() => {
                "no operation changed the state of the model, so nothing was tested"
            }
            Verdict::Valid if !self.has_evidence(&calls.parts) => {
                "no result depends on the state of the model, so any system would pass; record \
                 successful reads, and reject wrong ones in the model"
            }
            _ => return judgement,
        };
        judgement.verdict =
            Verdict::unknown(Reason::TooFewOperations, format!("vacuous: {lacking}"));
        judgement
    }

    /// Adds what the program has said about the steps that it has rejected.
    fn add_reasons<'a>(
        &self,
        evidence: &mut Evidence,
        illegal: impl Iterator<Item = &'a Part<Op>>,
    ) {
        let Evidence::Order(OrderEvidence { ops, steps, other_orders, sentence, .. }) = evidence
        else {
            return;
        };
        let timed = illegal.flat_map(|part| &part.ops);
        let ids = FxHashSet::from_iter(timed.map(|it| (it.invoke as usize, it.op.id)));
        let mut first = None;
        for step in steps.iter_mut().chain(other_orders.iter_mut().flatten()) {
            let (Some(why_not), Some(op)) = (&mut step.why_not, ops.get(step.op)) else { continue };
            // The evidence shortens a long state.
            let is_state = |text: &str| quoted(text, step.before.chars().count()) == step.before;
            let of_op =
                Vec::from_iter(self.cache().reasons.iter().filter_map(|((state, id), why)| {
                    ids.contains(&(op.invoke_index, *id)).then_some((*state, *why))
                }));
            if let Some((_, why)) = of_op.into_iter().filter(|it| is_state(&self.text(it.0))).min()
            {
                *why_not = format!("{why_not}: {}", self.text(why));
                first.get_or_insert(why);
            }
        }
        sentence.extend(first.map(|why| format!("; the model says: {}", self.text(why))));
    }

    /// A counterexample from the middle of a history would look wrong without its first state.
    fn state_where_it_begins(&self, evidence: &mut Evidence) {
        let Evidence::Order(OrderEvidence { steps, sentence, .. }) = evidence else { return };
        let initial = self.greeting.initial.get();
        if let Some(first) =
            steps.first().filter(|it| !protocol::is_same_state(&it.before, initial))
        {
            sentence
                .push_str(&format!(" (before these operations, the state was {})", first.before));
        }
    }
}

/// The function of the first operation to return that the longest order cannot include.
fn impossible_function(evidence: &Evidence) -> Option<String> {
    let Evidence::Order(OrderEvidence { ops, steps, .. }) = evidence else { return None };
    let left = steps.iter().filter(|it| it.after.is_none()).filter_map(|it| ops.get(it.op));
    let first = left.filter(|it| it.outcome != "info").min_by_key(|it| it.complete_index);
    first.map(|op| quoted(&op.f, CHARS_MAX))
}

/// The warning about a model that has accepted deliberately changed results.
pub fn warning(judgement: &Judgement) -> Option<String> {
    let (_, names) = judgement.figures.iter().find(|(name, _)| name == UNCHECKED_FIGURE)?;
    Some(format!("the model also accepts changed results of {names}, so it may miss wrong ones"))
}
