//! `[effects]`: how to list the values that took effect, and what the service guarantees of them.

use super::steps::{Step, Timeout};
use checkers_core::service::listing::Guarantee;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use targets_clients::description::Command;
use targets_clients::roles::one_or_several;

/// The table `[effects]`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Effects {
    /// Exactly-once by default.
    #[serde(deserialize_with = "one_or_several")]
    #[schemars(with = "targets_clients::description::OneOrSeveral<Guarantee>")]
    pub expect: Vec<Guarantee>,
    /// A command that prints one value per line.
    run: Option<Command>,
    /// A request that returns the values.
    request: Option<String>,
    /// A node, or a role to list on each of its nodes.
    on: Option<String>,
    /// The timeout of one listing.
    timeout: Option<Timeout>,
    /// Whether it may reach a cluster that outlives the run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    safe: bool,
    /// A JSON Pointer to the values of a page, in which `*` stands for every element.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) pointer: Option<String>,
    /// A JSON Pointer to the URL of the next page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) next: Option<String>,
    /// Whether a response without a reference to a next page has all values.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) complete: bool,
    /// Whether each node lists only its own effects.
    #[serde(skip_serializing_if = "Option::is_none")]
    separate: Option<bool>,
    /// Whether values that no client has submitted may appear during a run.
    #[serde(rename = "other-values", skip_serializing_if = "std::ops::Not::not")]
    pub allows_other_values: bool,
    /// Prints the messages that a broker still holds.
    #[serde(deserialize_with = "super::steps::steps", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "super::steps::WrittenSteps")]
    pub(super) pending: Vec<Step>,
}

impl Effects {
    pub(super) fn step(&self) -> Step {
        let Self { run, request, on, timeout, safe, .. } = self.clone();
        Step { run, request, on, timeout, safe, ..Step::default() }
    }

    /// Whether each node lists only its own effects. By default, one that reads its data does.
    pub fn is_separate(&self) -> bool {
        let words = self.run.as_ref().and_then(|it| it.words().ok()).unwrap_or_default();
        self.separate.unwrap_or_else(|| words.iter().any(|word| word.contains("{data}")))
    }

    /// Whether it can list what a broker still holds.
    pub fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }
}
