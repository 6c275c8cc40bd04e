//! Orders of whole histories, each verified by a second, tiny program.
//!
//! ```text
//!   history --> the engine, asked for an order --> positions --> verify, a model --> invocations
//! ```

use super::calls::Unfit;
pub use super::linearization::{Linearization, PartOrder, verify};
use super::linearization::{orders, verified};
use super::model::Model;
use super::objects::{self, WithModel};
use super::rounds::Rounds;
use super::{Object, Semantics, calls, check, check_model, decide, register};
use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::verdict::Verdict;

/// An order for every part of a history of this object, each of them verified.
///
/// # Errors
/// The verdict on a history that has none, or for which none was found.
pub fn linearize(
    history: &History,
    object: Object,
    semantics: &Semantics,
    budget: &Budget<'_>,
) -> Result<Linearization, Verdict> {
    let with_cas = object != Object::Register;
    let others = ByModel { history, semantics, budget };
    let found = match objects::with_model(object, semantics, others) {
        Ok(Some(linearization)) => return linearization,
        Ok(None) => register::linearize(history, with_cas, semantics, budget),
        Err(misfit) => Err(Unfit::from(misfit).to_string()),
    };
    found.map_err(|why| without_order(check("", history, object, semantics, budget).verdict, &why))
}

/// The question, for an object that is no register.
struct ByModel<'a> {
    history: &'a History,
    semantics: &'a Semantics,
    budget: &'a Budget<'a>,
}

impl WithModel for ByModel<'_> {
    type Out = Result<Linearization, Verdict>;

    fn with<M: Model>(self, model: &M) -> Self::Out {
        linearize_model(self.history, model, self.semantics, self.budget)
    }
}

/// An order for every part of a history with a specification of one's own, each of them verified.
///
/// # Errors
/// The verdict on a history that has none, or for which none was found.
pub fn linearize_model<M: Model>(
    history: &History,
    model: &M,
    semantics: &Semantics,
    budget: &Budget<'_>,
) -> Result<Linearization, Verdict> {
    let order = || -> Result<Linearization, String> {
        let calls = calls::read(history, model, semantics).map_err(|unfit| unfit.to_string());
        let parts = calls?.parts;
        let rounds = Rounds::run(parts.len(), budget, true, &|part, limits| {
            decide(model, &parts[part], limits)
        });
        let orders = orders(rounds)?;
        let verified = parts.iter().zip(orders).map(|(part, order)| verified(model, part, &order));
        Ok(Linearization { parts: verified.collect::<Result<_, String>>()? })
    };
    order().map_err(|why| {
        without_order(check_model("", history, model, semantics, budget).verdict, &why)
    })
}

/// A history may be linearizable although nobody can say in which order.
fn without_order(of_check: Verdict, why: &str) -> Verdict {
    of_check.merge(Verdict::unknown(Reason::Undecided, format!("it is linearizable, but {why}")))
}

#[cfg(test)]
mod tests;
