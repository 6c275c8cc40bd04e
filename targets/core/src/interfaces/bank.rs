//! The `bank` interface: accounts that money is moved between.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `transfer` | `{"from": 0, "to": 1, "amount": 5}` | the argument | nobody knows |
//! | `read` | | all balances: `{"0": 95, "1": 105}` | nothing happened |
//!
//! A transfer that would overdraw an account is refused. How many accounts there are, and what they
//! hold at first, is set up with the system.

use checkers_core::history::{Datum, Op};
use serde::{Deserialize, Serialize};

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BankRequest {
    /// Move money.
    Transfer {
        /// The account that pays.
        from: i64,
        /// The account that is paid.
        to: i64,
        /// How much.
        amount: i64,
    },
    /// All balances.
    Read,
}

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<BankRequest> {
    match (op.f, &op.value) {
        ("transfer", Datum::Json(json)) => {
            let number = |name: &str| json.get(name)?.as_i64();
            let (from, to) = (number("from")?, number("to")?);
            Some(BankRequest::Transfer { from, to, amount: number("amount")? })
        }
        ("read", _) => Some(BankRequest::Read),
        _ => None,
    }
}
