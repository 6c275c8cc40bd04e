//! Finds credentials that nobody declared: by their syntax, or because a login returned them.

use super::MASK;
use parking_lot::{Mutex, RwLock};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::{Bound, Range};

/// Shorter words follow "Bearer" in prose, as in "bearer token".
const BEARER_BYTES_MIN: usize = 7;
/// A shorter part of a token could occur by chance.
const ISSUED_BYTES_MIN: usize = 12;
/// As in `access_token` (RFC 6750), `client_secret` (RFC 6749) and the URLs of SQL drivers.
const PARAMETER_SUFFIXES: [&str; 3] = ["token", "secret", "password"];

/// `a://:b@` is the shortest text with a credential.
const TEXT_BYTES_MIN: usize = 7;

static ISSUED: RwLock<BTreeSet<String>> = RwLock::new(BTreeSet::new());
static NEW_TOKENS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Masks a token that a server has issued to this process, from now on.
pub fn register_token(token: &str) {
    let parts = words(token).map(|word| &token[word]).filter(|it| it.len() >= ISSUED_BYTES_MIN);
    let mut issued = ISSUED.write();
    let new = parts.filter(|part| issued.insert((*part).to_owned())).map(str::to_owned);
    NEW_TOKENS.lock().extend(new);
}

/// The tokens since the last call, for a process whose run another one stores.
pub fn take_new_tokens() -> Vec<String> {
    std::mem::take(&mut NEW_TOKENS.lock())
}

pub(super) fn has_tokens() -> bool {
    !ISSUED.read().is_empty()
}

/// Whether the name of a header or field says that its value is a credential.
pub(super) fn names_credential(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    PARAMETER_SUFFIXES.iter().chain(&["key", "authorization"]).any(|it| name.ends_with(it))
}

/// Masks passwords and tokens in URLs, bearer tokens, and the tokens of logins.
pub fn mask_credentials(text: &str) -> Cow<'_, str> {
    let (mut masked, mut copied) = (String::new(), 0);
    for secret in credentials_in(text) {
        masked.extend([&text[copied..secret.start], MASK]);
        copied = secret.end;
    }
    if copied == 0 { Cow::Borrowed(text) } else { Cow::Owned(masked + &text[copied..]) }
}

/// Each printable part is searched alone, or any byte 64 after an address would make it a login.
pub(super) fn contains_credential(data: &[u8]) -> bool {
    data.split(|byte| !matches!(byte, b' '..=b'~'))
        .filter(|text| text.len() >= TEXT_BYTES_MIN)
        .any(|text| str::from_utf8(text).is_ok_and(|text| !credentials_in(text).is_empty()))
}

/// The positions of the credentials that are not masked yet, in order.
pub(super) fn credentials_in(text: &str) -> Vec<Range<usize>> {
    let issued = ISSUED.read();
    let mut found: Vec<Range<usize>> = Vec::new();
    for word in words(text) {
        if found.last().is_some_and(|last| word.start < last.end) {
            continue;
        }
        let secret = match contains_token(&text[word.clone()], &issued) {
            true => Some(word),
            false => credential_after(text, word),
        };
        // A placeholder says where a secret comes from, which is what the reader needs to know.
        found.extend(secret.filter(|it| {
            let is_placeholder =
                ["{env:", "{saved:"].iter().any(|name| text[it.start..].starts_with(name));
            !it.is_empty() && text[it.clone()] != *MASK && !is_placeholder
        }));
    }
    found
}

/// Threads that share a log can join a token to other text.
fn contains_token(word: &str, tokens: &BTreeSet<String>) -> bool {
    let starts_with_token = |text: &str| {
        let mut candidates = tokens.range::<str, _>((Bound::Unbounded, Bound::Included(text)));
        candidates.next_back().is_some_and(|token| text.starts_with(token.as_str()))
    };
    let mut starts = 0..word.len().saturating_sub(ISSUED_BYTES_MIN - 1);
    !tokens.is_empty() && starts.any(|start| starts_with_token(&word[start..]))
}

fn words(text: &str) -> impl Iterator<Item = Range<usize>> {
    let mut start = 0;
    let is_separator = |byte: &u8| !byte.is_ascii_alphanumeric() && !matches!(byte, b'-' | b'_');
    text.as_bytes().split(is_separator).filter_map(move |word| {
        let range = start..start + word.len();
        start = range.end + 1;
        (!word.is_empty()).then_some(range)
    })
}

/// The credential that a word introduces, as the scheme of a URL, a parameter or "Bearer".
fn credential_after(text: &str, word: Range<usize>) -> Option<Range<usize>> {
    let (name, rest) = (&text[word.clone()], &text[word.end..]);
    let span = |tail: &str, delimiters: &str| {
        let end = tail.find(|c: char| c.is_whitespace() || delimiters.contains(c));
        let start = text.len() - tail.len();
        start..start + end.unwrap_or(tail.len())
    };
    // Some encoders of JSON escape slashes.
    if let Some(tail) = rest.strip_prefix("://").or_else(|| rest.strip_prefix(r":\/\/")) {
        let authority = span(tail, "/\"");
        let (login, _) = text[authority.clone()].rsplit_once('@')?;
        return Some(authority.start + login.find(':')? + 1..authority.start + login.len());
    }
    if let Some(tail) = rest.strip_prefix('=') {
        // Go's encoder of JSON writes an ampersand as \u0026.
        let is_in_query = text[..word.start].ends_with(['?', '&']) || name.starts_with("u0026");
        let is_secret = |suffix: &&str| name.to_ascii_lowercase().ends_with(suffix);
        return (is_in_query && PARAMETER_SUFFIXES.iter().any(is_secret))
            .then(|| span(tail, "&?\"'\\"));
    }
    let tail = rest.strip_prefix(' ').filter(|_| name.eq_ignore_ascii_case("bearer"))?;
    Some(span(tail, "\"',;])\\")).filter(|token| token.len() >= BEARER_BYTES_MIN)
}

#[cfg(test)]
mod tests {
    use super::{mask_credentials, register_token};

    #[test]
    fn credentials_are_masked_and_the_rest_of_the_line_stays() {
        for line in [
            "cannot reach postgres://shop:SECRET@db/shop: refused",
            "redis://:p@SECRET@10.0.0.1:6379 und größer amqps://a:SECRET@mq",
            r#"{"url":"mysql:\/\/root:SECRET@db\/x"}"#,
            "GET /kv/1?access_token=SECRET&a=1",
            r#"{"dsn":"jdbc:postgresql://db/x?user=a\u0026Password=SECRET"}"#,
            "map[Authorization:[Bearer SECRET]]",
            "{'authorization': 'bearer SECRET'}",
        ] {
            let expected = line.replace("p@SECRET", "***").replace("SECRET", "***");
            assert_eq!(mask_credentials(&line.replace("SECRET", "made-up.Pass%41")), expected);
        }
    }

    #[test]
    fn text_that_only_resembles_a_credential_stays() {
        for line in [
            "http://db:8080/users/ann@example.com",
            r#"{"url":"http://db:8080","by":"ann@example.com"}"#,
            "postgres://shop@db:5432/shop",
            "redis://ann:{env:PASSWORD}@{ip}",
            "lock granted, token=17",
            "missing bearer token.",
        ] {
            assert_eq!(mask_credentials(line), line);
        }
    }

    #[test]
    fn a_token_from_a_login_is_masked_in_any_context() {
        register_token("Bearer qWeRtYuIoPaSdFgH.17");
        assert_eq!(mask_credentials("17: deleted qWeRtYuIoPaSdFgH.17"), "17: deleted ***.17");
        assert_eq!(mask_credentials("idqWeRtYuIoPaSdFgHERROR x"), "*** x");
    }

    proptest::proptest! {
        #[test]
        fn no_text_before_a_url_hides_its_password(noise in "(a://|[:@/?&= é\"]|token|Bearer){0,30}") {
            let line = format!("{noise} db://ann:hunter2@host {noise}");
            proptest::prop_assert!(!mask_credentials(&line).contains("hunter2"));
        }
    }
}
