//! Reads and validates the value of `--initial` for an invariant.

use crate::args::CheckArgs;
use checkers::invariants::Invariant;
use harness_config::exit::Failure;
use serde_json::Value as Json;

/// The function that puts an element into the collection of an invariant.
pub(super) fn adding_function(invariant: Invariant) -> Option<&'static str> {
    match invariant {
        Invariant::Set | Invariant::SetFull => Some("add"),
        Invariant::CausalReverse => Some("write"),
        Invariant::TotalQueue | Invariant::FifoOrder => Some("enqueue"),
        _ => None,
    }
}

pub(super) fn is_supported(invariant: Invariant) -> bool {
    use Invariant as I;
    adding_function(invariant).is_some()
        || matches!(invariant, I::Counter | I::Monotonic | I::LongFork | I::Bank)
}

pub(super) fn declared(args: &CheckArgs) -> Option<Json> {
    serde_json::from_str(args.initial.as_deref()?).ok()
}

/// The sum of the initial balances.
pub(super) fn total_of_balances(args: &CheckArgs) -> Option<i64> {
    let balances = match declared(args)? {
        Json::Array(balances) => balances,
        Json::Object(accounts) => accounts.into_values().collect(),
        _ => return None,
    };
    balances.iter().try_fold(0_i64, |total, balance| total.checked_add(balance.as_i64()?))
}

pub(super) fn validate(args: &CheckArgs, invariant: Invariant) -> Result<(), Failure> {
    let Some(text) = args.initial.as_deref().filter(|_| is_supported(invariant)) else {
        return Ok(());
    };
    let value = declared(args);
    let (fits, expected) = match invariant {
        Invariant::Counter | Invariant::Monotonic => {
            (text.parse::<i64>().is_ok(), "begins at an integer")
        }
        Invariant::LongFork => (value.is_some(), "begins with a JSON value in each key, such as 0"),
        Invariant::Bank => (
            total_of_balances(args)
                .is_some_and(|total| args.elle.total_amount.is_none_or(|it| it == total)),
            "begins with a list or a map of balances, whose sum is any --total-amount",
        ),
        _ => (value.is_some_and(|it| it.is_array()), "begins with a JSON list, such as [1,2]"),
    };
    let problem = || format!("--initial {text:?}: a {} {expected}", invariant.name());
    fits.then_some(()).ok_or_else(|| Failure::Usage(problem()))
}
