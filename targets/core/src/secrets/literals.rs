//! Decides which of the values that a system file spells out can be masked wherever they occur.

use super::credentials::{credentials_in, names_credential};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Nobody has declared these values secret, so masking must not hit other text by chance.
const LITERAL_BYTES_MIN: usize = 8;

/// The secrets in the value of a header or field that is not stored.
pub fn secrets_in_field(name: &str, value: &str) -> Vec<String> {
    if value.contains("://") {
        return secrets_in_address(value);
    }
    let login = value.strip_prefix("Basic ").and_then(|it| STANDARD.decode(it).ok());
    let login = String::from_utf8(login.unwrap_or_default()).unwrap_or_default();
    let password = login.split_once(':').map(|(_, password)| password);
    let certain = password.into_iter().chain(names_credential(name).then_some(value));
    let possible = value.split_whitespace().filter(|word| !is_ordinary_word(word));
    certain.chain(possible).filter(|it| is_maskable(it)).map(str::to_owned).collect()
}

/// The passwords and tokens in a URL or a request line, which a system may also print alone.
pub fn secrets_in_address(text: &str) -> Vec<String> {
    let credentials = credentials_in(text).into_iter().map(|range| &text[range]);
    credentials.filter(|it| is_maskable(it) && !is_ordinary_word(it)).map(str::to_owned).collect()
}

/// A template is not what is sent.
fn is_maskable(value: &str) -> bool {
    value.len() >= LITERAL_BYTES_MIN && !value.contains('{')
}

/// Masking `follower` or `postgres` would hide the lines that steps and checks look for.
fn is_ordinary_word(value: &str) -> bool {
    value.bytes().skip(1).all(|byte| byte.is_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::secrets_in_field;
    use std::collections::BTreeSet;

    #[test]
    fn a_literal_is_a_secret_unless_it_could_be_ordinary_text() {
        for (name, value, expected) in [
            ("X-Access", "made-up-17", &["made-up-17"][..]),
            ("X-Api-Key", "opensesame", &["opensesame"]),
            ("X-Login", "Basic YW5uOm9wZW5zZXNhbWU=", &["YW5uOm9wZW5zZXNhbWU=", "opensesame"]),
            ("X-Upstream", "redis://ann:made-up-17@db", &["made-up-17"]),
            ("X-Upstream", "postgres://postgres:postgres@db", &[]),
            ("Origin", "http://localhost:8080", &[]),
            ("X-Consistency", "linearizable", &[]),
            ("Idempotency-Key", "order-{value}", &[]),
            ("password", "admin", &[]),
        ] {
            let found = secrets_in_field(name, value);
            let found = BTreeSet::from_iter(found.iter().map(String::as_str));
            assert_eq!(Vec::from_iter(found), expected, "{name}: {value}");
        }
    }
}
