//! Finds the secrets that a system file spells out in its secret keys, headers and requests.

use super::config::ClientConfig;
use super::http::is_public_header;
use super::request::Operation;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use targets_core::secrets::{secrets_in_address, secrets_in_field};

impl ClientConfig {
    /// The values that [`Self::redacted`] leaves out, and that a system may print or store.
    pub fn literal_secrets(&self) -> Vec<String> {
        // A key that is a single string is a credential, whatever its name.
        let of_keys = self.secret_values().flat_map(|value| literal_secrets("secret", value));
        let of_requests = self.operations().values().flat_map(Operation::literal_secrets);
        of_keys.chain(of_requests).collect()
    }
}

impl Operation {
    /// The credentials that are written into its requests.
    pub fn literal_secrets(&self) -> Vec<String> {
        let of_request = |Self { headers, request, .. }: &Self| {
            literal_secrets("", &json!([headers, { "send": request.send }]))
        };
        self.sequence().flat_map(of_request).collect()
    }
}

/// Removes the headers that have a literal credential.
pub fn remove_secret_headers(headers: &mut std::collections::BTreeMap<String, String>) {
    headers.retain(|name, value| {
        let literal = crate::template::fill(value, &[], &|_, _| Some(String::new()));
        literal.is_ok_and(|literal| secrets_in_text(name, &literal).is_empty())
    });
}

/// The secrets in a value that is left out of stored runs, and in all its fields.
fn literal_secrets(name: &str, value: &Value) -> Vec<String> {
    match value {
        Value::Object(fields) => {
            fields.iter().flat_map(|(name, value)| literal_secrets(name, value)).collect()
        }
        Value::Array(items) => items.iter().flat_map(|item| literal_secrets(name, item)).collect(),
        Value::String(text) => secrets_in_text(name, text),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

fn secrets_in_text(name: &str, text: &str) -> Vec<String> {
    if let Some(body) = serde_json::from_str(text).ok().filter(Value::is_object) {
        return literal_secrets(name, &body);
    }
    // The request line of a login and the region of a signature stand beside their credentials.
    if matches!(name, "send" | "region") || is_public_header(name) {
        return secrets_in_address(text);
    }
    // The fields of a form or a cookie.
    let pairs = text.split(['&', ';']).filter_map(|pair| pair.split_once('='));
    let in_pairs = pairs.flat_map(|(name, value)| {
        secrets_in_field(name, &percent_decode_str(value).decode_utf8_lossy())
    });
    in_pairs.chain(secrets_in_field(name, text)).chain(secrets_beside_placeholders(text)).collect()
}

/// A word that only introduces a placeholder, as in `transfer-{value}`, is none.
fn secrets_beside_placeholders(template: &str) -> Vec<String> {
    let literal = crate::template::fill(template, &[], &|_, _| Some(" ".to_owned()));
    let literal =
        literal.ok().filter(|it| it != template && !it.contains("://")).unwrap_or_default();
    let words =
        literal.split([' ', '&', ';']).map(|it| it.trim_matches(['-', '_', ':', '.', '/', '=']));
    words.flat_map(|word| secrets_in_field("", word)).collect()
}

#[cfg(test)]
mod tests {
    use crate::drivers::ClientConfig;
    use serde_json::json;

    #[test]
    fn credentials_are_found_in_every_secret_key_and_their_neighbours_are_not() {
        let client: ClientConfig = serde_json::from_value(json!({
            "http": "http://{ip}:8080",
            "headers": {"Cookie": "a={env:A}; b=in%2Dcookie", "Accept": "application/json"},
            "login": {"send": "POST /api/login", "session": {"X-Session": "{body:/token}"},
                      "body": r#"{"for": "http://shop", "password": "insidebody"}"#},
            "sigv4": {"access-key": "ann", "secret-key": "signingkey", "region": "us-east-1"},
            "read": {"send": "GET /{key}?token=in-query-1", "headers": {"X-A": "of-a-read"}},
            "write": {"send": "PUT /{key}",
                      "headers": {"X-B": "of-a-write:{name}", "X-Key": "transfer-{value}"}},
        }))
        .unwrap();
        let mut found = client.literal_secrets();
        found.sort();
        found.dedup();
        let expected = [
            "b=in%2Dcookie",
            "in-cookie",
            "in-query-1",
            "insidebody",
            "of-a-read",
            "of-a-write",
            "signingkey",
        ];
        assert_eq!(found, expected);
    }
}
