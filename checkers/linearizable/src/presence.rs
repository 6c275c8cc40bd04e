//! Sets and key-value stores whose updates return `true` only if they have added or removed
//! something. It follows only whether each element or key exists, so it complements their models.

use crate::model::{Answer, Call, Misfit, Model};
use checkers_core::history::Datum;

/// Whether one element or key exists. None does at first.
#[derive(Clone, Copy, Debug)]
pub struct Presence<'a> {
    /// The function whose result `true` reports a change.
    pub function: &'a str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Access {
    /// Whether the operation has found it.
    found: Option<bool>,
    exists_afterwards: bool,
}

impl Model for Presence<'_> {
    type Op = Access;
    type State = bool;

    fn read(&self, call: &Call<'_>) -> Result<Option<Access>, Misfit> {
        let result = match &call.answer {
            Answer::Fail(_) => return Ok(None),
            Answer::Ok(result) => result.to_json().as_bool(),
            Answer::Unknown => None,
        };
        let exists_afterwards = match (call.f, result) {
            ("contains", Some(found)) => {
                return Ok(Some(Access { found: result, exists_afterwards: found }));
            }
            ("remove" | "delete", _) => false,
            ("add" | "put" | "write" | "append" | "cas", _) => true,
            _ => return Ok(None),
        };
        let has_changed = call.f == self.function && result == Some(true);
        Ok(Some(Access { found: has_changed.then_some(!exists_afterwards), exists_afterwards }))
    }

    fn initial(&self) -> bool {
        false
    }

    fn step(&self, exists: &bool, op: &Access, next: &mut Vec<bool>) {
        next.extend(op.found.is_none_or(|found| found == *exists).then_some(op.exists_afterwards));
    }

    fn part(&self, call: &Call<'_>, _: &Access) -> Option<Datum> {
        let is_of_set = matches!(call.f, "add" | "remove" | "contains");
        let (key, element) =
            (call.key.map(Datum::to_json), is_of_set.then(|| call.argument.to_json()));
        Some(Datum::from_json(serde_json::json!([key, element])))
    }
}
