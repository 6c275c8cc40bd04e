//! `[workload]`: operations of a user's own domain, and the program that checks their history.

use crate::argument_template::{self, Pools};
use crate::description::{Command, Meanings, Request};
use crate::drivers::{ClientConfig, ClientDriver, ConfigError, Operation, Source, one_or_several};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// The function that the workload of such operations needs of a system.
pub const ANY_OPERATION: &str = "(those of [workload])";

/// The option of that workload which holds the operations, as JSON.
pub const OPERATIONS_OPTION: &str = "operations";

/// The option that holds its pools, as JSON.
pub const POOLS_OPTION: &str = "pools";

/// The clients that send the text of `send` as it is.
pub const TEXT_CLIENTS: [&str; 3] = ["redis", "postgres", "mysql"];

/// The statuses with which a server rejects a request (RFC 9110, section 15.5). A timeout (408) and
/// a rejected login (401, 403) are left to the client.
const REJECTIONS: [u16; 11] = [400, 404, 405, 406, 409, 410, 412, 413, 415, 422, 429];

/// What clients do, and who checks it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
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
    /// The values that `{NAME}` stands for in a request or an argument.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pools: Pools,
    /// The fields that are left out of the answers of all operations.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignore: Vec<String>,
    /// By name.
    pub operations: BTreeMap<String, UserOperation>,
}

/// One kind of operation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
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
    /// Whether it does work, such as a compaction, that must not change any answer.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub neutral: bool,
    /// Whether the order of the lists in its answer is unspecified.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unordered: bool,
    /// The fields that are left out of its answer, as names or JSON pointers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ignore: Vec<String>,
    /// Whether it may be sent to a cluster that outlives the run. By default that follows from what
    /// it can write.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub safe: Option<bool>,
    /// Whether it is also done after the faults are healed.
    #[serde(rename = "final", skip_serializing_if = "std::ops::Not::not")]
    pub is_final: bool,
    /// Whether it gets one of the workload's keys.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keyed: bool,
    /// What is saved under each name: by a JSON pointer a part of its result, for the arguments of
    /// other operations, or by a template a part of the first response, for its later requests.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    saves: BTreeMap<String, Source>,
    /// The request line, or the whole text for a client that does not speak HTTP.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub send: Option<String>,
    /// The request body.
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<String>,
    /// Responses that mean the operation took effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    ok: Option<Meanings>,
    /// Responses that mean the operation definitely did not take effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    fail: Option<Meanings>,
    /// Headers of this request.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    headers: BTreeMap<String, String>,
    /// How often it is repeated while its outcome is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry: Option<u8>,
    /// Responses after which the request is repeated.
    #[serde(skip_serializing_if = "Option::is_none")]
    again: Option<Meanings>,
    /// Responses with which the operation succeeds at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    done: Option<Meanings>,
    /// The requests that follow this one.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "one_or_several")]
    #[schemars(with = "crate::drivers::LaterRequests")]
    then: Vec<Operation>,
}

impl UserOperation {
    /// Its requests, as the HTTP client takes those of any operation.
    pub fn http_operation(&self) -> Option<Operation> {
        let Self { send, body, ok, fail, headers, again, done, mut saves, mut then, .. } =
            self.clone();
        let request = Request {
            send: send?,
            body,
            ok: ok.unwrap_or_default(),
            fail: fail.unwrap_or_default(),
        };
        saves.retain(|_, source| source.as_pointer().is_none());
        for later in &mut then {
            later.read_only |= self.read_only;
        }
        let first = Operation::with_headers(request, headers);
        Some(Operation { read_only: self.read_only, saves, again, done, then, ..first })
    }

    /// The names under which other arguments use parts of its result, each with its JSON pointer.
    pub fn saved_parts(&self) -> impl Iterator<Item = (&str, &str)> {
        self.saves.iter().filter_map(|(name, source)| Some((name.as_str(), source.as_pointer()?)))
    }

    pub fn saves_parts(&self) -> bool {
        self.saved_parts().next().is_some()
    }

    /// The request line and the body of each of its requests.
    pub fn sent_texts(&self) -> impl Iterator<Item = &String> {
        let later =
            self.then.iter().flat_map(|it| [&it.request.send].into_iter().chain(&it.request.body));
        self.send.iter().chain(&self.body).chain(later)
    }

    /// Removes what must not be stored from its HTTP requests.
    pub fn redact(&mut self) {
        if let Some(mut requests) = self.http_operation() {
            requests.redact();
            self.send = Some(requests.request.send);
        }
        self.headers.clear();
        self.then.iter_mut().for_each(Operation::redact);
    }

    /// The same without its requests.
    fn without_requests(&self) -> Self {
        let mut saves = self.saves.clone();
        saves.retain(|_, source| source.as_pointer().is_some());
        Self {
            saves,
            send: None,
            body: None,
            ok: None,
            fail: None,
            headers: BTreeMap::new(),
            again: None,
            done: None,
            then: Vec::new(),
            ..self.clone()
        }
    }

    fn has_keys_of_sequences(&self) -> bool {
        let saves_for_requests = self.saves.values().any(|it| it.as_pointer().is_none());
        saves_for_requests || self.again.is_some() || self.done.is_some() || !self.then.is_empty()
    }

    /// Whether it is neither read-only nor neutral.
    pub fn changes_data(&self) -> bool {
        !self.read_only && !self.neutral
    }

    /// Moves what is drawn into `value`, which is all that a generator and a history see.
    pub fn move_draws_to_value(&mut self, pools: &Pools, is_http: bool) {
        if !is_http {
            self.value = self.send.take().map_or(self.value.take(), Value::from);
            return;
        }
        let mut arguments = self.value.as_object().cloned().unwrap_or_default();
        let later = self.then.iter_mut().map(|it| &mut it.request);
        let later = later.flat_map(|it| [&mut it.send].into_iter().chain(&mut it.body));
        for text in self.send.iter_mut().chain(&mut self.body).chain(later) {
            *text = argument_template::extract_arguments(text, pools, &mut arguments);
        }
        if !arguments.is_empty() {
            self.value = arguments.into();
        }
        // Which response leads to the next request cannot be guessed.
        if self.ok.is_none() && !self.has_keys_of_sequences() {
            let absent = self.read_only.then_some(("404", "nil"));
            let results = [("2xx", "{body}")].into_iter().chain(absent);
            self.ok = Some(Meanings::Results(results.map(|(a, b)| (a.into(), b.into())).collect()));
            let rejections = REJECTIONS.into_iter().filter(|it| *it != 404 || !self.read_only);
            self.fail.get_or_insert(Meanings::Many(rejections.map(Value::from).collect()));
        }
    }

    /// Declares a body as JSON if it is, unless the request has a type already.
    pub fn add_content_type(&mut self, client: &ClientConfig) {
        let common: BTreeMap<String, Value> = client.get("headers").unwrap_or_default();
        let later = self.then.iter_mut().map(|it| (&it.request.body, &mut it.headers));
        for (body, headers) in [(&self.body, &mut self.headers)].into_iter().chain(later) {
            let mut names = headers.keys().chain(common.keys());
            if body.as_deref().is_some_and(crate::template::is_json)
                && !names.any(|name| name.eq_ignore_ascii_case("content-type"))
            {
                headers.insert("Content-Type".to_owned(), "application/json".to_owned());
            }
        }
    }

    pub fn check_templates(&self, pools: &Pools, is_http: bool) -> Result<(), ConfigError> {
        let requests = Vec::from_iter(self.sent_texts().map(String::as_str));
        let of_client: &[&str] = if is_http { &["key", "value"] } else { &[] };
        let (mut drawn, check) = (serde_json::Map::new(), |text, others| {
            argument_template::check_text(text, pools, others).map_err(|error| error.to_string())
        });
        for text in &requests {
            check(text, of_client)?;
            argument_template::extract_arguments(text, pools, &mut drawn);
        }
        argument_template::texts_in(&self.value).into_iter().try_for_each(|it| check(it, &[]))?;
        let wrong = match self {
            Self { read_only: true, neutral: true, .. } => "cannot be both read-only and neutral",
            _ if is_http
                && !drawn.is_empty()
                && !self.value.is_null()
                && !self.value.is_object() =>
            {
                "`value` has to be a table if the request has pools"
            }
            Self { send: Some(_), .. } if !is_http && !self.value.is_null() => {
                "has either `send` or `value`, except with the http client"
            }
            Self { body, ok, fail, .. }
                if !is_http && (body, ok, fail) != (&None, &None, &None) =>
            {
                "`body`, `ok` and `fail` apply only to the http client"
            }
            _ if !is_http && self.has_keys_of_sequences() => {
                "several requests need the http client"
            }
            _ => return Ok(()),
        };
        Err(wrong.into())
    }
}

impl UserWorkload {
    pub fn has_no_program(&self) -> bool {
        self.checker.is_missing() && self.model.is_missing()
    }

    /// With a model, the read-only operations are final unless others are declared so.
    pub fn is_final(&self, operation: &UserOperation) -> bool {
        operation.is_final
            || operation.read_only
                && !self.model.is_missing()
                && self.operations.values().all(|it| !it.is_final)
    }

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
                    ignore: [&it.ignore[..], &self.ignore].concat(),
                    ..it.without_requests()
                },
            )
        };
        let operations: BTreeMap<_, _> = self.operations.iter().map(generated).collect();
        serde_json::to_string(&operations).unwrap_or_default()
    }

    pub fn check(&self, driver: &dyn ClientDriver) -> Result<(), ConfigError> {
        if !self.checker.is_missing() {
            self.checker.words().map_err(|error| format!("[workload] checker: {error}"))?;
        }
        if !self.model.is_missing() {
            self.model.words().map_err(|error| format!("[workload] model: {error}"))?;
        } else if self.order.is_some() {
            return Err("[workload] order needs a model".into());
        }
        let saved = self.operations.values().flat_map(UserOperation::saved_parts);
        let mut pointers = saved.map(|(_, pointer)| pointer).chain(self.order.as_deref());
        if let Some(wrong) = pointers.find(|it| !it.is_empty() && !it.starts_with('/')) {
            return Err(
                format!("[workload] {wrong:?} is not a JSON pointer; write \"/{wrong}\"").into()
            );
        }
        if self.operations.values().all(|operation| operation.weight == Some(0)) {
            return Err("[workload] needs an operation with a weight above 0".into());
        }
        let speaks_lines = driver.starts_processes() || driver.name() == crate::drivers::STDIO;
        let sends_text = TEXT_CLIENTS.contains(&driver.name());
        if !speaks_lines && !sends_text && driver.name() != "http" {
            let clients = "an http, redis, postgres, mysql, program or stdio client";
            return Err(format!("[workload] needs {clients}").into());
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
                        && operation.sent_texts().any(|it| it.contains("{key}")) =>
                {
                    Err("{key} needs keyed = true".into())
                }
                Some(requests)
                    if operation.has_keys_of_sequences()
                        && requests.sequence().any(|it| it.request.ok == Meanings::default()) =>
                {
                    Err("each of several requests needs `ok`".into())
                }
                Some(requests) if requests.sequence().any(|it| it.version.is_some()) => {
                    Err("`version` belongs in [client.read]; use `saves`".into())
                }
                Some(requests) => requests.check(),
                None if operation.has_keys_of_sequences() => {
                    Err("`then`, `again` and `done` need send".into())
                }
                None if !operation.headers.is_empty() => Err("headers needs send".into()),
                None if speaks_lines || sends_text && operation.value.is_string() => Ok(()),
                None if sends_text => Err("needs a command or a statement as `send`".into()),
                None => Err("needs a request, such as send = \"POST /seats\"".into()),
            };
            checked.map_err(|error: ConfigError| {
                error.within(&format!("[workload.operations.{name}]"))
            })?;
        }
        Ok(())
    }
}
