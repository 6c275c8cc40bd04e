//! `[workload]`: operations of a user's own domain, and the program that checks their history.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use targets_clients::description::{Command, Meanings, Request};
use targets_clients::drivers::{ClientDriver, ConfigError, Operation};

/// The function that the workload of such operations needs of a system.
pub const ANY_OPERATION: &str = "(those of [workload])";

/// The option of that workload which holds the operations, as JSON.
pub const OPERATIONS_OPTION: &str = "operations";

/// What clients do, and who checks it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct UserWorkload {
    /// Reads the operations on its standard input, and prints its verdict.
    #[serde(default)]
    pub checker: Command,
    /// A model program, against which the operations have to be linearizable.
    #[serde(default, skip_serializing_if = "Command::is_missing")]
    pub model: Command,
    /// A JSON pointer to the revision in a result. That order is tried first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<String>,
    /// By name.
    pub operations: BTreeMap<String, UserOperation>,
}

/// One kind of operation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct UserOperation {
    /// How often it is chosen, relative to the others; 1 by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub weight: Option<u32>,
    /// Its argument, in which `"1..9"`, `"unique"` and `{ one-of = [...] }` are generated.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub value: Value,
    /// Whether it changes nothing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    /// Whether it is also done after the faults are healed.
    #[serde(rename = "final", skip_serializing_if = "std::ops::Not::not")]
    pub is_final: bool,
    /// Whether it gets one of the workload's keys.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keyed: bool,
    /// JSON pointers into its result, by the names under which other arguments use those parts.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub saves: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    send: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ok: Option<Meanings>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fail: Option<Meanings>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) headers: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) retry: Option<u8>,
}

impl UserOperation {
    pub(super) fn http_operation(&self) -> Option<Operation> {
        Some(Operation::with_headers(self.request()?, self.headers.clone()))
    }

    /// Its request, for the HTTP client.
    pub fn request(&self) -> Option<Request> {
        let Self { send, body, ok, fail, .. } = self.clone();
        Some(Request {
            send: send?,
            body,
            ok: ok.unwrap_or_default(),
            fail: fail.unwrap_or_default(),
        })
    }
}

impl UserWorkload {
    /// With a model, the read-only operations are final unless others are declared so.
    fn is_final(&self, operation: &UserOperation) -> bool {
        operation.is_final
            || operation.read_only
                && !self.model.is_missing()
                && self.operations.values().all(|it| !it.is_final)
    }

    #[doc(hidden)]
    pub fn has_final(&self) -> bool {
        self.operations.values().any(|it| self.is_final(it))
    }

    /// The value of [`OPERATIONS_OPTION`]: what a generator has to know.
    pub fn option(&self) -> String {
        let generated = |(name, it): (&String, &UserOperation)| {
            (
                name.clone(),
                UserOperation {
                    is_final: self.is_final(it),
                    send: None,
                    body: None,
                    ok: None,
                    fail: None,
                    headers: BTreeMap::new(),
                    ..it.clone()
                },
            )
        };
        let operations: BTreeMap<_, _> = self.operations.iter().map(generated).collect();
        serde_json::to_string(&operations).unwrap_or_default()
    }

    pub(super) fn check(&self, driver: &dyn ClientDriver) -> Result<(), ConfigError> {
        if !self.checker.is_missing() {
            self.checker.words().map_err(|error| format!("[workload] checker: {error}"))?;
        }
        if !self.model.is_missing() {
            self.model.words().map_err(|error| format!("[workload] model: {error}"))?;
        } else if self.order.is_some() {
            return Err("[workload] order needs a model".into());
        }
        let mut pointers =
            self.operations.values().flat_map(|it| it.saves.values()).chain(&self.order);
        if let Some(wrong) = pointers.find(|it| !it.is_empty() && !it.starts_with('/')) {
            return Err(
                format!("[workload] {wrong:?} is not a JSON pointer; write \"/{wrong}\"").into()
            );
        }
        if self.operations.values().all(|operation| operation.weight == Some(0)) {
            return Err("[workload] needs an operation with a weight above 0".into());
        }
        let speaks_lines =
            driver.starts_processes() || driver.name() == targets_clients::drivers::STDIO;
        if !speaks_lines && driver.name() != "http" {
            return Err("[workload] needs an http, program or stdio client".into());
        }
        for (name, operation) in &self.operations {
            let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
            let checked = match operation.http_operation() {
                _ if name.is_empty() || !name.chars().all(is_plain) => {
                    Err("expected a name of letters, digits, '-' and '_'".into())
                }
                Some(_) if speaks_lines => Err("send applies only to the http client".into()),
                Some(_)
                    if !operation.keyed
                        && operation
                            .send
                            .iter()
                            .chain(&operation.body)
                            .any(|it| it.contains("{key}")) =>
                {
                    Err("{key} needs keyed = true".into())
                }
                Some(request) => request.check(),
                None if !operation.headers.is_empty() => Err("headers needs send".into()),
                None if speaks_lines => Ok(()),
                None => Err("needs a request, such as send = \"POST /seats\"".into()),
            };
            checked.map_err(|error: ConfigError| {
                error.within(&format!("[workload.operations.{name}]"))
            })?;
        }
        Ok(())
    }
}
