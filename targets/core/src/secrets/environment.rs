//! Finds the credentials among the variables that Tribunal passes on to a system.

use super::credentials::names_credential;
use super::{register_literals, secrets_in_address};
use std::path::Path;

/// A shorter value is more likely a switch, as in `ALLOW_EMPTY_PASSWORD=false`.
const CREDENTIAL_BYTES_MIN: usize = 6;

/// A name that goes on after such a word, as `SECRET_KEY_BASE` and `TOKEN_LIFETIME` do, needs a
/// value of this length.
const POSSIBLE_CREDENTIAL_BYTES_MIN: usize = 16;

/// Usual in the names of variables, beside the words of [`names_credential`].
const ABBREVIATIONS: [&str; 6] = ["auth", "credentials", "pass", "passphrase", "passwd", "pwd"];

/// The values of a variable that are to be masked.
pub fn secrets_in_variable(name: &str, value: &str) -> Vec<String> {
    let is_credential_word =
        |word: &str| names_credential(word) || ABBREVIATIONS.contains(&&*word.to_ascii_lowercase());
    let bytes_min = match name.rsplit('_').position(is_credential_word) {
        Some(0) => CREDENTIAL_BYTES_MIN,
        Some(_) => POSSIBLE_CREDENTIAL_BYTES_MIN,
        None => usize::MAX,
    };
    // `PWD`, `SSH_AUTH_SOCK` and `TLS_KEY` name files.
    let is_file =
        || value.starts_with('/') && (name.ends_with("_FILE") || Path::new(value).exists());
    let is_credential = value.len() >= bytes_min && !is_file();
    secrets_in_address(value).into_iter().chain(is_credential.then(|| value.to_owned())).collect()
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
            ("TOKEN_LIFETIME", "3600000", None),
            ("ALLOW_EMPTY_PASSWORD", "false", None),
            ("DB_PASSWORD_FILE", "/run/secrets/db_password", None),
            ("LOG_LEVEL", "warning", None),
        ] {
            assert_eq!(secrets_in_variable(name, value), Vec::from_iter(expected), "{name}");
        }
    }
}
