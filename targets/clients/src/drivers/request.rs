//! The table of one operation of the HTTP client, with the keys that the released [`Request`]
//! lacks.

use super::error::ConfigError;
use crate::description::{Meanings, Request};
use crate::template;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What the placeholders of a request stand for.
const REQUEST_PLACEHOLDERS: &[&str] =
    &["key", "value", "from", "to", "last", "version", "encode:TEXT", "env:NAME"];

/// The same of a result.
const RESULT_PLACEHOLDERS: &[&str] = &["body", "decode:/PLACE", "header:NAME", "value"];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "Table")]
pub struct Operation {
    #[serde(flatten)]
    pub(super) request: Request,
    /// Beside those of `[client.headers]`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) headers: BTreeMap<String, String>,
    /// Of `read`: where its response has the version of the value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) version: Option<String>,
    /// Overrides `retry` of `[client]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) retry: Option<u8>,
}

/// `flatten` would accept unknown keys.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    send: String,
    body: Option<String>,
    #[serde(default)]
    ok: Meanings,
    #[serde(default)]
    fail: Meanings,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    version: Option<String>,
    retry: Option<u8>,
}

impl From<Table> for Operation {
    fn from(Table { send, body, ok, fail, headers, version, retry }: Table) -> Self {
        Self { request: Request { send, body, ok, fail }, headers, version, retry }
    }
}

impl From<Request> for Operation {
    fn from(request: Request) -> Self {
        Self { request, headers: BTreeMap::new(), version: None, retry: None }
    }
}

impl Operation {
    pub fn with_headers(request: Request, headers: BTreeMap<String, String>) -> Self {
        Self { headers, ..request.into() }
    }

    /// Whether a read has to fetch the version first.
    pub(super) fn needs_version(&self) -> bool {
        let mut texts =
            [&self.request.send].into_iter().chain(&self.request.body).chain(self.headers.values());
        texts.any(|text| text.contains("{version}"))
    }

    pub fn check(&self) -> Result<(), ConfigError> {
        for (name, value) in &self.headers {
            hyper::header::HeaderName::try_from(name)
                .map_err(|_| format!("{name:?} is not a valid header name"))?;
            check_placeholders(value, REQUEST_PLACEHOLDERS)?;
        }
        self.version.iter().try_for_each(|text| check_placeholders(text, RESULT_PLACEHOLDERS))?;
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
        let results = self.ok.rules()?.into_iter().filter_map(|rule| rule.result);
        results
            .into_iter()
            .try_for_each(|result| check_placeholders(&result, RESULT_PLACEHOLDERS))?;
        Ok(self.fail.rules().map(drop)?)
    }
}

fn check_placeholders(text: &str, known: &[&str]) -> Result<(), ConfigError> {
    let is_known = |name: &str| known.iter().any(|place| place.split(':').next() == Some(name));
    Ok(template::fill(text, known, &|name, _| is_known(name).then(String::new)).map(drop)?)
}
