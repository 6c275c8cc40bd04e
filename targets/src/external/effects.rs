//! `[effects]`: how to list the values that took effect, and what the service guarantees of them.

use super::description::Command;
use super::steps::{Step, Timeout};
use checkers::service::listing::Guarantee;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

/// The table `[effects]`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Effects {
    /// Exactly-once by default.
    #[serde(deserialize_with = "one_or_several")]
    pub expect: Vec<Guarantee>,
    run: Option<Command>,
    request: Option<String>,
    on: Option<String>,
    timeout: Option<Timeout>,
}

impl Effects {
    pub(super) fn step(&self) -> Step {
        let Self { run, request, on, timeout, .. } = self.clone();
        Step { run, request, contains: None, on, timeout }
    }
}

fn one_or_several<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Guarantee>, D::Error> {
    let value = Value::deserialize(deserializer)?;
    let list = if value.is_array() { value } else { Value::Array(vec![value]) };
    Vec::deserialize(&list).map_err(serde::de::Error::custom)
}
