//! `[client.headers]`: their values, and which of them the readiness probe of a node may have.

use super::super::{ClientConfig, ConfigError};
use crate::template;
use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use std::collections::BTreeMap;

pub(super) type Templates = BTreeMap<String, String>;

/// The headers by name, without the value if it may be a secret. Runs store what nodes are told.
pub type StorableHeaders = BTreeMap<String, Option<String>>;

/// Headers that never hold a secret.
const PUBLIC: [&str; 4] = ["accept", "content-type", "host", "user-agent"];

/// The headers of every request.
pub(super) fn resolve(client: &ClientConfig) -> Result<HeaderMap, ConfigError> {
    let templates = client.get::<Templates>("headers").unwrap_or_default();
    templates.iter().map(|(name, value)| resolve_one(name, value)).collect()
}

pub(super) fn resolve_one(
    name: &str,
    value: &str,
) -> Result<(HeaderName, HeaderValue), ConfigError> {
    let bad = |what: &str| format!("[client.headers] {name}: {what}");
    let value = template::fill(value, VARIABLES, &environment);
    let value = HeaderValue::from_str(&value.map_err(|error| bad(&error.to_string()))?);
    let mut value = value.map_err(|_| bad("the value contains an invalid character"))?;
    // So that nothing prints it.
    value.set_sensitive(true);
    let name = HeaderName::from_bytes(name.as_bytes());
    Ok((name.map_err(|_| bad("invalid header name"))?, value))
}

pub(super) fn may_hold_secret(client: &ClientConfig) -> bool {
    client.get::<Templates>("headers").unwrap_or_default().keys().any(|name| !is_public(name))
}

pub(crate) fn is_public(name: &str) -> bool {
    PUBLIC.contains(&name.to_ascii_lowercase().as_str())
}

/// The placeholders whose values are the same for all requests.
pub(super) const VARIABLES: &[&str] = &["env:NAME", "saved:NAME"];

/// The value of one of the [`VARIABLES`]. A file is validated before its steps have saved any.
pub(super) fn environment(name: &str, argument: Option<&str>) -> Option<String> {
    match name {
        "env" => std::env::var(argument?).ok(),
        "saved" => Some(targets_core::saved_values::get(argument?).unwrap_or_default()),
        _ => None,
    }
}

/// The headers as nodes are told them.
pub fn storable_headers(client: &ClientConfig) -> StorableHeaders {
    let templates = client.get::<Templates>("headers").unwrap_or_default();
    let storable = |(name, value): (String, String)| {
        let value = Some(value).filter(|value| is_public(&name) || only_names_a_variable(value));
        (name, value)
    };
    // A node cannot log in, so it lacks the headers of a session.
    let login = client.get::<serde_json::Value>("login").unwrap_or_default();
    let session = login["session"].as_object().into_iter().flatten();
    templates.into_iter().map(storable).chain(session.map(|it| (it.0.clone(), None))).collect()
}

/// One of the [`VARIABLES`], alone or after one word, as in `Bearer {env:TOKEN}`.
fn only_names_a_variable(value: &str) -> bool {
    let rest = value.strip_suffix('}').unwrap_or_default();
    let Some((prefix, name)) = rest.split_once("{env:").or(rest.split_once("{saved:")) else {
        return false;
    };
    let is_word = |word: &str| word.chars().all(|c| c.is_ascii_alphabetic() || "-_".contains(c));
    !name.contains('}')
        && (prefix.is_empty() || prefix.strip_suffix([' ', '=']).is_some_and(is_word))
}

#[cfg(test)]
mod tests {
    use super::storable_headers;
    use serde_json::json;

    #[test]
    fn a_value_that_may_be_a_secret_is_not_stored() {
        let headers = json!({"Authorization": "Bearer {env:T}", "Host": "kv.test",
                             "X-Key": "hunter2", "Cookie": "a=hunter2; b={env:B}"});
        let client = serde_json::from_value(json!({"headers": headers})).unwrap();
        let expected = json!({"Authorization": "Bearer {env:T}", "Host": "kv.test",
                              "X-Key": null, "Cookie": null});
        assert_eq!(json!(storable_headers(&client)), expected);
    }
}
