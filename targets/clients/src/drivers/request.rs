//! The HTTP requests of one operation, of `[client]` or of `[workload]`, or of one step.

use super::error::ConfigError;
use crate::answer::{Heard, best_rule};
use crate::description::{Meanings, Request};
use crate::template;
use schemars::JsonSchema;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use targets_core::saved_values;

/// What the placeholders of a request stand for.
const REQUEST_PLACEHOLDERS: &[&str] =
    &["key", "value", "from", "to", "last", "version", "encode:TEXT", "env:NAME", "saved:NAME"];

/// The same of a result.
const RESULT_PLACEHOLDERS: &[&str] =
    &["body", "decode:/PLACE", "header:NAME", "value", "saved:NAME"];

/// A request, and those that follow it in the same operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(from = "Table", rename_all = "kebab-case")]
pub struct Operation {
    #[serde(flatten)]
    pub request: Request,
    /// Beside those of `[client.headers]`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    /// Of `read`: where its response has the version of the value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) version: Option<Source>,
    /// Overrides `retry` of `[client]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) retry: Option<u8>,
    /// What later requests get as `{saved:NAME}`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub saves: BTreeMap<String, Source>,
    /// The responses after which this request is sent again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub again: Option<Meanings>,
    /// The responses with which the operation succeeds without its later requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub done: Option<Meanings>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) read_only: bool,
    /// Whether it may be sent to a cluster that outlives the run, whatever it writes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) safe: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub then: Vec<Operation>,
}

/// Where a response has a value, such as `{header:ETag}`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a text such as \"{body:/id}\", one for each status, or { pattern = 'REGEX' }"
)]
pub enum Source {
    Text(String),
    /// The first group of the first match in the body, or the whole match.
    Match {
        pattern: String,
    },
    ByResponse(BTreeMap<String, String>),
}

impl Source {
    /// A JSON pointer into an operation's result, unlike a template, has no placeholder.
    pub fn as_pointer(&self) -> Option<&str> {
        match self {
            Self::Text(text) if text.starts_with('/') || !text.contains('{') => Some(text),
            _ => None,
        }
    }

    /// Its value in a response. `fill` expands a template.
    pub fn find(
        &self,
        status: u16,
        body: &str,
        fill: impl FnOnce(&str) -> Option<String>,
    ) -> Option<String> {
        match self {
            Self::Text(template) => fill(template),
            Self::Match { pattern } => {
                let groups = regex::Regex::new(pattern).ok()?.captures(body)?;
                Some(groups.get(1).or(groups.get(0))?.as_str().to_owned())
            }
            Self::ByResponse(templates) => {
                let rules = Meanings::Results(templates.clone()).rules().ok()?;
                fill(best_rule(&rules, Heard { status, body: body.as_bytes() })?.result.as_ref()?)
            }
        }
    }

    /// Checks it, given the placeholders that its templates may have.
    pub fn check_with(&self, placeholders: &[&str]) -> Result<(), ConfigError> {
        match self {
            Self::Text(template) => check_placeholders(template, placeholders),
            Self::Match { pattern } => {
                regex::Regex::new(pattern).map(drop).map_err(|error| error.to_string().into())
            }
            Self::ByResponse(templates) => {
                Meanings::Results(templates.clone()).rules()?;
                templates
                    .values()
                    .try_for_each(|template| check_placeholders(template, placeholders))
            }
        }
    }

    fn check(&self) -> Result<(), ConfigError> {
        self.check_with(RESULT_PLACEHOLDERS)
    }
}

// `flatten` would accept unknown keys.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Table {
    /// The HTTP method and path.
    send: String,
    /// The request body.
    body: Option<String>,
    /// Responses that mean the operation took effect.
    #[serde(default)]
    ok: Meanings,
    /// Responses that mean the operation definitely did not take effect.
    #[serde(default)]
    fail: Meanings,
    /// Headers of this request.
    #[serde(default)]
    headers: BTreeMap<String, String>,
    /// For read: where to find the version in the response.
    version: Option<Source>,
    /// How often an indeterminate request is sent again.
    retry: Option<u8>,
    /// The parts of the response that become {saved:NAME}.
    #[serde(default)]
    saves: BTreeMap<String, Source>,
    /// Responses after which the request is repeated.
    again: Option<Meanings>,
    /// Responses with which the operation succeeds at once.
    done: Option<Meanings>,
    /// Whether this request has no effect.
    #[serde(default)]
    read_only: bool,
    /// Whether it may reach a cluster that outlives the run.
    #[serde(default)]
    safe: bool,
    /// The requests that follow this one.
    #[serde(default, deserialize_with = "one_or_several")]
    #[schemars(with = "LaterRequests")]
    then: Vec<Operation>,
}

/// The schema of `then`. Its tables are left open, because a schema of them would be recursive.
pub type LaterRequests = crate::description::OneOrSeveral<BTreeMap<String, serde_json::Value>>;

/// Unlike an untagged enum, it keeps the error of a table.
pub fn one_or_several<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<Operation>, D::Error> {
    struct Requests;

    impl<'de> Visitor<'de> for Requests {
        type Value = Vec<Operation>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a table with `send`, or a list of them")
        }

        fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
            Ok(vec![Operation::deserialize(MapAccessDeserializer::new(map))?])
        }

        fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Self::Value, A::Error> {
            Vec::deserialize(SeqAccessDeserializer::new(list))
        }
    }

    deserializer.deserialize_any(Requests)
}

impl From<Table> for Operation {
    fn from(table: Table) -> Self {
        let Table { send, body, ok, fail, headers, version, retry, .. } = table;
        let Table { saves, again, done, read_only, safe, then, .. } = table;
        let request = Request { send, body, ok, fail };
        Self { request, headers, version, retry, saves, again, done, read_only, safe, then }
    }
}

impl From<Request> for Operation {
    fn from(request: Request) -> Self {
        Self {
            request,
            headers: BTreeMap::new(),
            version: None,
            retry: None,
            saves: BTreeMap::new(),
            again: None,
            done: None,
            read_only: false,
            safe: false,
            then: Vec::new(),
        }
    }
}

impl Operation {
    pub fn with_headers(request: Request, headers: BTreeMap<String, String>) -> Self {
        Self { headers, ..request.into() }
    }

    /// This request, and those that follow it.
    pub fn sequence(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.then)
    }

    /// Removes what must not be stored, also from the requests that follow.
    pub(crate) fn redact(&mut self) {
        self.headers.clear();
        self.request.send =
            targets_core::secrets::mask_credentials(&self.request.send).into_owned();
        self.then.iter_mut().for_each(Self::redact);
    }

    fn sent_texts(&self) -> impl Iterator<Item = &String> {
        [&self.request.send].into_iter().chain(&self.request.body).chain(self.headers.values())
    }

    /// Whether a read has to fetch the version first.
    pub(super) fn needs_version(&self) -> bool {
        self.sequence().flat_map(Self::sent_texts).any(|text| text.contains("{version}"))
    }

    /// Whether this request returns the value that a compare-and-set has to compare.
    pub(super) fn reads_current_value(&self) -> bool {
        self.read_only && matches!(self.request.ok, Meanings::Results(_))
    }

    /// The names of `{saved:NAME}` that no earlier request saves, so that a step has to.
    pub fn unsaved_names(&self) -> Vec<String> {
        let (mut saved, mut unsaved) = (BTreeSet::new(), Vec::new());
        for it in self.sequence() {
            let text = serde_json::json!([it.request, it.headers, it.done, it.saves]).to_string();
            let names = saved_values::names_in(&text).filter(|name| !saved.contains(name));
            unsaved.extend(names.map(str::to_owned));
            saved.extend(it.saves.keys().map(String::as_str));
        }
        unsaved
    }

    /// A compare-and-set of several requests would be a plain write if none of them compared. This
    /// needs the headers, which a stored run lacks.
    pub(super) fn check_comparison(&self) -> Result<(), ConfigError> {
        let compares = |it: &Self| {
            it.reads_current_value() || it.sent_texts().any(|text| text.contains("{from}"))
        };
        if self.then.is_empty() || self.needs_version() || self.sequence().any(compares) {
            return Ok(());
        }
        Err("nothing is compared: send {from}, or begin with a read-only request whose `ok` gives \
             the current value"
            .into())
    }

    pub fn check(&self) -> Result<(), ConfigError> {
        if self.then.iter().any(|it| !it.then.is_empty() || it.retry.is_some()) {
            return Err("`then` and `retry` belong to the first request".into());
        }
        if !self.then.is_empty() && self.sequence().any(|it| it.version.is_some()) {
            return Err("`version` needs a read of one request; use `saves`".into());
        }
        let last = self.then.last().unwrap_or(self);
        if !last.saves.is_empty() || last.done.is_some() {
            return Err("`saves` and `done` need a later request under `then`".into());
        }
        let mut after_effect = self.sequence().skip_while(|it| it.read_only).skip(1);
        if after_effect.any(|it| it.request.fail != Meanings::default()) {
            return Err("a later request cannot have `fail`, because an earlier one may have had \
                        an effect; if it has none, give it read-only = true"
                .into());
        }
        self.sequence().try_for_each(Self::check_request)
    }

    /// A login has no outcome in the history, and its last request may save for its session.
    pub(super) fn check_as_login(&self) -> Result<(), ConfigError> {
        if self.then.iter().any(|it| !it.then.is_empty()) {
            return Err("`then` belongs to the first request".into());
        }
        let has_key_of_operations = |it: &Self| {
            it.version.is_some() || it.retry.is_some() || it.done.is_some() || it.read_only
        };
        if self.sequence().any(has_key_of_operations) {
            return Err(
                "`version`, `retry`, `done` and `read-only` apply only to operations".into()
            );
        }
        self.sequence().flat_map(|it| it.saves.values()).try_for_each(Source::check)
    }

    /// A step has no outcome in the history, and any of its requests may save for later steps.
    pub fn check_as_step(&self) -> Result<(), ConfigError> {
        let has_key_of_operations = |it: &Self| {
            it.version.is_some() || it.read_only || it.request.fail != Meanings::default()
        };
        if self.then.iter().any(|it| !it.then.is_empty() || it.retry.is_some() || it.safe) {
            return Err("`then`, `retry` and `safe` belong to the first request".into());
        }
        if self.then.iter().any(has_key_of_operations) {
            return Err("`version`, `fail` and `read-only` apply only to operations".into());
        }
        for it in self.sequence() {
            for responses in it.again.iter().chain(&it.done).chain([&it.request.ok]) {
                responses.rules()?;
            }
        }
        Ok(())
    }

    fn check_request(&self) -> Result<(), ConfigError> {
        for (name, value) in &self.headers {
            hyper::header::HeaderName::try_from(name)
                .map_err(|_| format!("{name:?} is not a valid header name"))?;
            check_placeholders(value, REQUEST_PLACEHOLDERS)?;
        }
        self.version.iter().chain(self.saves.values()).try_for_each(Source::check)?;
        self.again.iter().chain(&self.done).try_for_each(check_results)?;
        self.request.check()
    }
}

impl Request {
    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        let (_, path) = self.parts()?;
        [path]
            .into_iter()
            .chain(self.body.as_deref())
            .try_for_each(|it| check_placeholders(it, REQUEST_PLACEHOLDERS))?;
        check_results(&self.ok)?;
        Ok(self.fail.rules().map(drop)?)
    }
}

fn check_results(responses: &Meanings) -> Result<(), ConfigError> {
    let mut results = responses.rules()?.into_iter().filter_map(|rule| rule.result);
    results.try_for_each(|result| check_placeholders(&result, RESULT_PLACEHOLDERS))
}

fn check_placeholders(text: &str, known: &[&str]) -> Result<(), ConfigError> {
    let is_known = |name: &str| known.iter().any(|place| place.split(':').next() == Some(name));
    Ok(template::fill(text, known, &|name, _| is_known(name).then(String::new)).map(drop)?)
}
