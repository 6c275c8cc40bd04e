//! Is there one order of the operations that explains every result and respects real time?
//!
//! ```text
//!   check(history, object, semantics, budget)
//!     |
//!     +-- registers --> register/    zones, search: small integers         (by far the most)
//!     +-- the others -> objects/     a Model each, with a monitor of its own where values allow
//!     |                 frontier/    and this for everything else
//!     '-- one's own --> check_model  the same, for whoever implements Model
//!                         |
//!   legal: order.rs       +--> evidence: the smallest contradiction of an illegal part
//! ```
//!
//! Sources: Herlihy & Wing 1990 (the definition, and locality: per key is enough); Wing & Gong 1993
//! (the search); Lowe 2017 (undo list, just-in-time linearization); Horn & Kroening 2015 (per key);
//! Gibbons & Korach 1997 (zones).

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]

mod calls;
pub mod engine;
mod evidence;
mod first_reads;
mod frontier;
mod intern;
mod linearization;
mod live;
pub mod model;
pub mod multi_register;
mod numbers;
pub mod object;
pub mod objects;
mod observed;
#[cfg(test)]
mod oracle;
pub mod order;
mod phantom;
pub mod presence;
pub mod program;
mod register;
mod rounds;
pub mod semantics;

pub use calls::Unfit;
pub use first_reads::silent_reads_come_first;
pub use live::{Ending, Live, Violation};
pub use model::Model;
pub use object::Object;
pub use observed::Observed;
pub use semantics::Semantics;

use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::verdict::{Evidence, Judgement, Verdict};
use engine::{Engine, Found, Outcome};
use model::{Monitored, Part};
use objects::WithModel;
use rounds::Rounds;

/// Judges whether a history of this object is linearizable; `claim` is the sentence on trial.
pub fn check(
    claim: &str,
    history: &History,
    object: Object,
    semantics: &Semantics,
    budget: &Budget<'_>,
) -> Judgement {
    if object == Object::Kv {
        return objects::kv::by_key::check(&Question { claim, semantics }, history, budget);
    }
    let with_cas = object != Object::Register;
    let others = ByModel { claim, history, semantics, budget };
    match objects::with_model(object, semantics, others) {
        Ok(Some(judgement)) => judgement,
        Ok(None) => register::check(claim, history, with_cas, semantics, budget),
        Err(misfit) => {
            let why = Unfit::from(misfit).to_string();
            Question { claim, semantics }
                .judgement(Verdict::unknown(Reason::Undecided, why), Vec::new())
        }
    }
}

/// Whether a history is one of this object at all: why not, if it is not. Of such a history
/// [`check`] says `unknown`; whoever reads files wants to name the place.
pub fn unfit(history: &History, object: Object, semantics: &Semantics) -> Option<Unfit> {
    let with_cas = object != Object::Register;
    match objects::with_model(object, semantics, Fits { history, semantics }) {
        Ok(Some(fits)) => fits,
        Ok(None) => register::unfit(history, with_cas, semantics),
        Err(misfit) => Some(misfit.into()),
    }
}

/// The question whether a history is one of an object that is no register.
struct Fits<'a> {
    history: &'a History,
    semantics: &'a Semantics,
}

impl WithModel for Fits<'_> {
    type Out = Option<Unfit>;

    fn with<M: Model>(self, model: &M) -> Option<Unfit> {
        calls::read(self.history, model, self.semantics).err()
    }
}

/// The question, for an object that is no register.
struct ByModel<'a> {
    claim: &'a str,
    history: &'a History,
    semantics: &'a Semantics,
    budget: &'a Budget<'a>,
}

impl WithModel for ByModel<'_> {
    type Out = Judgement;

    fn with<M: Model>(self, model: &M) -> Judgement {
        check_model(self.claim, self.history, model, self.semantics, self.budget)
    }
}

/// Judges whether a history is linearizable with respect to a specification of one's own.
///
/// A bank account that is never overdrawn:
///
/// ```
/// # mod checkers { pub use {checkers_core::*, checkers_linearizable as linearizable}; }
/// use checkers_core::budget::Budget;
/// use checkers_core::history::{Datum, jsonl};
/// use checkers_linearizable::model::{Answer, Call, Misfit};
/// use checkers_linearizable::{Model, Semantics, check_model};
///
/// struct Account;
///
/// #[derive(Clone, Debug, PartialEq, Eq, Hash)]
/// enum Op {
///     Deposit(i64),
///     Withdraw(i64),
///     Balance(i64),
/// }
///
/// impl Model for Account {
///     type Op = Op;
///     type State = i64;
///
///     fn read(&self, call: &Call<'_>) -> Result<Option<Op>, Misfit> {
///         Ok(match (call.f, &call.argument, &call.answer) {
///             // What failed did not happen; a balance that nobody saw says nothing.
///             (_, _, Answer::Fail(_)) | ("balance", _, Answer::Unknown) => None,
///             ("deposit", Datum::Int(sum), _) => Some(Op::Deposit(*sum)),
///             ("withdraw", Datum::Int(sum), _) => Some(Op::Withdraw(*sum)),
///             ("balance", _, Answer::Ok(Datum::Int(sum))) => Some(Op::Balance(*sum)),
///             ("deposit" | "withdraw" | "balance", ..) => return Err(Misfit::Shape("a sum")),
///             _ => return Err(Misfit::Function("deposit, withdraw, balance")),
///         })
///     }
///
///     fn initial(&self) -> i64 {
///         0
///     }
///
///     fn step(&self, balance: &i64, op: &Op, next: &mut Vec<i64>) {
///         match *op {
///             Op::Deposit(sum) => next.push(balance + sum),
///             Op::Withdraw(sum) if sum <= *balance => next.push(balance - sum),
///             Op::Balance(found) if found == *balance => next.push(found),
///             Op::Withdraw(_) | Op::Balance(_) => {}
///         }
///     }
///
///     fn observes_only(&self, op: &Op) -> bool {
///         matches!(op, Op::Balance(_))
///     }
/// }
///
/// let twice = r#"
/// {"index":0,"time":0,"process":0,"type":"invoke","f":"deposit","value":100}
/// {"index":1,"time":1,"process":0,"type":"ok","f":"deposit","value":100}
/// {"index":2,"time":2,"process":1,"type":"invoke","f":"withdraw","value":80}
/// {"index":3,"time":3,"process":2,"type":"invoke","f":"withdraw","value":80}
/// {"index":4,"time":4,"process":1,"type":"ok","f":"withdraw","value":80}
/// {"index":5,"time":5,"process":2,"type":"ok","f":"withdraw","value":80}
/// "#;
/// let judge = |text: &str| {
///     let history = jsonl::read(text.trim_start().as_bytes(), "example").unwrap().history;
///     let claim = "the account is never overdrawn";
///     check_model(claim, &history, &Account, &Semantics::default(), &Budget::default())
/// };
/// assert_eq!(judge(twice).verdict.word(), "invalid");
/// // Had the second one ended without a known result, it might not have happened.
/// let lost = twice.replace(r#""process":2,"type":"ok""#, r#""process":2,"type":"info""#);
/// assert_eq!(judge(&lost).verdict.word(), "valid");
/// ```
pub fn check_model<M: Model>(
    claim: &str,
    history: &History,
    model: &M,
    semantics: &Semantics,
    budget: &Budget<'_>,
) -> Judgement {
    let question = Question { claim, semantics };
    let calls = match calls::read(history, model, semantics) {
        Ok(calls) => calls,
        Err(unfit) => {
            let why = unfit.to_string();
            return question.judgement(Verdict::unknown(Reason::Undecided, why), Vec::new());
        }
    };
    let parts = &calls.parts;
    let rounds = Rounds::run(parts.len(), budget, false, &|part, limits| {
        decide(model, &parts[part], limits)
    });
    conclude(&question, history, model, parts, calls.counts(), &rounds, budget)
}

/// The judgement once the parts have been searched, with the evidence against an illegal one.
fn conclude<M: Model>(
    question: &Question<'_>,
    history: &History,
    model: &M,
    parts: &[Part<M::Op>],
    counts: [usize; 3],
    rounds: &Rounds,
    budget: &Budget<'_>,
) -> Judgement {
    let mut illegal = rounds
        .illegal()
        .map(|part| {
            Box::new(evidence::Named::new(model, &parts[part])) as Box<dyn evidence::Subject>
        })
        .peekable();
    let required = |part: &Part<M::Op>| part.ops.iter().filter(|op| !op.is_optional()).count();
    let verdict = if illegal.peek().is_some() {
        let mut evidence = evidence::find(history, &mut illegal, budget);
        checkers_core::provenance::explain(&mut evidence, history);
        Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) }
    } else {
        unknown(rounds, budget, |part| (parts[part].name.as_deref(), required(&parts[part])))
            .map_or(Verdict::Valid, |why| Verdict::unknown(Reason::Undecided, why))
    };
    question.judgement(verdict, figures(rounds, counts, |part| parts[part].name.as_deref()))
}

/// One part: at sight if the model can, else by search.
fn decide<M: Model>(model: &M, part: &Part<M::Op>, limits: &engine::Limits<'_>) -> Found {
    at_sight(model, part)
        .filter(|found| !limits.order || found.outcome == Outcome::Illegal)
        .unwrap_or_else(|| frontier::search(model, part, &[model.initial()], limits))
}

/// What the model's monitor decides. It gives no order.
fn at_sight<M: Model>(model: &M, part: &Part<M::Op>) -> Option<Found> {
    let outcome = match model.monitor(part) {
        Monitored::Legal => Outcome::Legal,
        Monitored::Illegal { .. } => Outcome::Illegal,
        Monitored::Unfit(_) => return None,
    };
    Some(Found { outcome, engine: Engine::Monitor, configurations: 0, order: None })
}

/// What is asked of a history.
struct Question<'a> {
    claim: &'a str,
    semantics: &'a Semantics,
}

impl Question<'_> {
    fn judgement(&self, verdict: Verdict, mut figures: Vec<(String, String)>) -> Judgement {
        figures.push(("semantics".to_owned(), self.semantics.to_string()));
        Judgement::new("linearizable", self.claim, verdict, figures)
    }
}

/// Why a history without an illegal part could not be decided, if it could not. `part` gives a
/// part's name and how many operations had to be put in order.
fn unknown<'a>(
    rounds: &Rounds,
    budget: &Budget<'_>,
    part: impl Fn(usize) -> (Option<&'a str>, usize),
) -> Option<String> {
    let (first, placed) = rounds.spent().next()?;
    let (name, required) = part(first);
    let parts = rounds.found.len();
    Some(format!(
        "{}: {} of {parts} keys are linearizable, the rest are undecided; on key {}, at most \
         {placed} of {required} operations could be linearized",
        if budget.stopped() { "time limit exceeded" } else { "budget exceeded" },
        parts - rounds.spent().count(),
        name.unwrap_or("(none)"),
    ))
}

/// Broken keys that are named; the others are counted.
const BROKEN_KEYS_MAX: usize = 20;

/// What is worth knowing beside the verdict. `counts`: operations, indeterminate ones, those of
/// them that matter. The evidence is of one key: where several are broken, `name` names them all.
fn figures<'a>(
    rounds: &Rounds,
    counts: [usize; 3],
    name: impl Fn(usize) -> Option<&'a str>,
) -> Vec<(String, String)> {
    let [operations, indeterminate, matter] = counts;
    let figures = [
        ("keys", rounds.found.len() as u64),
        ("keys not linearizable", rounds.illegal().count() as u64),
        ("operations", operations as u64),
        ("indeterminate operations", indeterminate as u64),
        ("indeterminate operations that matter", matter as u64),
        ("configurations explored", rounds.configurations),
    ];
    let mut figures: Vec<_> =
        figures.into_iter().map(|(name, figure)| (name.to_owned(), figure.to_string())).collect();
    let broken: Vec<&str> = rounds.illegal().filter_map(name).collect();
    if broken.len() > 1 {
        let (named, more) = broken.split_at(broken.len().min(BROKEN_KEYS_MAX));
        let more =
            if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
        figures.push(("broken keys".to_owned(), named.join(", ") + &more));
    }
    figures.push(("decided by".to_owned(), rounds.engines()));
    figures
}
