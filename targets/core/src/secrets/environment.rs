//! Finds the credentials among the variables that Tribunal passes on to a system.

use super::credentials::names_credential;
use super::{register_literals, secrets_in_address};
use std::collections::BTreeSet;
use std::path::Path;

/// A shorter value is more likely a switch, as in `ALLOW_EMPTY_PASSWORD=false`.
const CREDENTIAL_BYTES_MIN: usize = 6;

/// A name that goes on after such a word, as `SECRET_KEY_BASE` and `TOKEN_LIFETIME` do, needs a
/// value of this length.
const POSSIBLE_CREDENTIAL_BYTES_MIN: usize = 16;

/// Usual in the names of variables, beside the words of [`names_credential`].
const ABBREVIATIONS: [&str; 8] =
    ["auth", "credentials", "pass", "passphrase", "passwd", "pat", "pw", "pwd"];

/// The values of a variable that are to be masked.
pub fn secrets_in_variable(name: &str, value: &str) -> Vec<String> {
    let is_credential_word =
        |word: &str| names_credential(word) || ABBREVIATIONS.contains(&&*word.to_ascii_lowercase());
    let bytes_min = match name.rsplit('_').position(is_credential_word) {
        Some(0) => CREDENTIAL_BYTES_MIN,
        Some(_) if name.to_ascii_lowercase().contains("password") && !is_setting(value) => {
            CREDENTIAL_BYTES_MIN
        }
        Some(_) => POSSIBLE_CREDENTIAL_BYTES_MIN,
        None => usize::MAX,
    };
    // `PWD`, `SSH_AUTH_SOCK` and `TLS_KEY` name files.
    let is_file =
        || value.starts_with('/') && (name.ends_with("_FILE") || Path::new(value).exists());
    let is_credential = value.len() >= bytes_min && !is_file();
    let parts = embedded_credentials(value).filter(|it| it.len() >= CREDENTIAL_BYTES_MIN);
    let found = parts.chain(is_credential.then_some(value)).map(str::to_owned);
    BTreeSet::from_iter(found.chain(secrets_in_address(value))).into_iter().collect()
}

/// A number or a plain word, such as `3600` or `disabled`.
fn is_setting(value: &str) -> bool {
    value.parse::<u64>().is_ok() || value.bytes().all(|byte| byte.is_ascii_lowercase())
}

/// The credentials in connection strings and options: `Password=X;`, `-Ddb.password=X`,
/// `user:X@tcp(host)`, and a long `https://X@host`.
fn embedded_credentials(value: &str) -> impl Iterator<Item = &str> {
    let assignments = value.split([' ', ';']).filter_map(|it| it.split_once('='));
    let assigned = assignments.filter(|(name, secret)| {
        let is_named = names_credential(name) || name.eq_ignore_ascii_case("pwd");
        is_named && !secret.starts_with('/')
    });
    let password = value.split_once("@tcp(").and_then(|(login, _)| Some(login.split_once(':')?.1));
    let token = value.split_once("://").and_then(|(_, rest)| Some(rest.split_once('@')?.0));
    let token =
        token.filter(|it| it.len() >= POSSIBLE_CREDENTIAL_BYTES_MIN && !it.contains([':', '/']));
    assigned.map(|(_, secret)| secret.trim_matches(['"', '\''])).chain(password).chain(token)
}

/// The credentials in the environment of this process.
pub fn inherited_secrets() -> Vec<String> {
    let variables = std::env::vars_os();
    let secrets = variables
        .filter_map(|(name, value)| Some(secrets_in_variable(name.to_str()?, value.to_str()?)));
    secrets.flatten().collect()
}

/// Masks the credentials that the child processes of this one inherit, from now on.
pub fn register_inherited() {
    register_literals(inherited_secrets());
}

#[cfg(test)]
mod tests {
    use super::secrets_in_variable;

    #[test]
    fn the_name_or_the_syntax_gives_a_credential_away() {
        for (name, value, expected) in [
            ("APP_API_KEY", "made-up", Some("made-up")),
            ("PGPASSWORD", "hunter2", Some("hunter2")),
            ("db_pass", "hunter2", Some("hunter2")),
            ("SECRET_KEY_BASE", "0123456789abcdef", Some("0123456789abcdef")),
            ("DATABASE_URL", "postgres://ann:made-up-17@db", Some("made-up-17")),
            ("DB_PASSWORD_PROD", "hunter2", Some("hunter2")),
            ("DB", "Server=db;Password=hunter2;", Some("hunter2")),
            ("JAVA_OPTS", "-Xmx1g -Ddb.password=hunter2", Some("hunter2")),
            ("DSN", "root:hunter2@tcp(db)/shop", Some("hunter2")),
            ("SENTRY_DSN", "https://0123456789abcdef@sentry/1", Some("0123456789abcdef")),
            ("PASSWORD_LIFETIME", "3600000", None),
            ("TOKEN_LIFETIME", "3600000", None),
            ("ALLOW_EMPTY_PASSWORD", "false", None),
            ("DB_PASSWORD_FILE", "/run/secrets/db_password", None),
            ("LOG_LEVEL", "warning", None),
        ] {
            assert_eq!(secrets_in_variable(name, value), Vec::from_iter(expected), "{name}");
        }
    }
}
