//! What an error says of the operation that it ended.
//!
//! A transaction whose COMMIT was never sent is rolled back, whatever went wrong: "for either
//! normal or abnormal termination, any open transaction is rolled back, not committed"
//! (<https://www.postgresql.org/docs/current/protocol-flow.html>). Behind a COMMIT only the errors
//! in the table below are definite.

use super::stream::NO_POSTGRES;
use checkers_core::client_error::ErrorCode;
use checkers_core::integrity;
use std::error::Error;
use std::fmt;
use targets_core::secrets;

/// The longest text of a server's that is kept.
const TEXT_CHARS_MAX: usize = 200;

/// Errors that leave nothing of a transaction although its COMMIT was sent, as codes or as classes
/// (<https://www.postgresql.org/docs/current/errcodes-appendix.html>). All others leave the
/// question open: who is told of a shutdown (57P01), a full disk (53100), a broken server (XX000)
/// or a pooler's lost connection (08P01) cannot know whether it came before the commit or after it.
///
/// | code | what it says | where that is said, in `https://www.postgresql.org/docs/current/` |
/// |---|---|---|
/// | 40001, 40P01 | others were in the way | `mvcc-serialization-failure-handling.html` |
/// | 23, 40002 | a constraint is broken, as only the COMMIT may find | `sql-set-constraints.html` |
/// | 25006 | a replica writes nothing | `hot-standby.html` |
/// | 0A, 22, 42, 25P02, 55P03 | a statement of the transaction failed | `protocol-flow.html` |
const DEFINITE: [&str; 10] =
    ["40001", "40P01", "23", "40002", "25006", "0A", "22", "42", "25P02", "55P03"];

/// Classes of errors of a login that no patience mends: a wrong password or user, a database that
/// is not there, a missing privilege.
const LOGIN_IN_VAIN: [&str; 3] = ["28", "3D", "42"];

/// The same of a statement: an unsupported feature, a syntax error, an unknown name, a missing
/// privilege.
const STATEMENT_IN_VAIN: [&str; 2] = ["0A", "42"];

/// Except for a table that a standby does not have yet, or that another client is creating.
const RACE_FOR_TABLE: [&str; 3] = ["42P01", "42P07", "42710"];

/// The driver's error if a server asks for a password that it does not have.
const NO_PASSWORD: &str = "password missing";

/// Errors of a login by their text. PgBouncer has one code for a wrong password and a server that
/// is down.
const LOGIN_IN_VAIN_TEXTS: [&str; 3] = [NO_POSTGRES, "authentication failed", "no such database"];

/// An error, as a server or the connection gave it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub(super) struct Refusal {
    pub(super) code: Option<String>,
    text: String,
}

impl Refusal {
    /// An error with its code, if the server has sent one.
    pub(super) fn new(code: Option<&str>, text: impl fmt::Display) -> Self {
        let plain = |c: &char| !c.is_control();
        let whole = match code {
            Some(code) => format!("{text} ({code})"),
            None => text.to_string(),
        };
        let text = whole.chars().filter(plain).take(TEXT_CHARS_MAX).collect();
        Self { code: code.map(str::to_owned), text }
    }

    /// A successful result that is not what the statement can return.
    pub(super) fn unreadable(body: &str) -> Self {
        Self { code: None, text: integrity::unreadable(&secrets::mask(body)) }
    }

    /// Whether the server sent it, with a code that begins with one of these.
    pub(super) fn has_code(&self, prefixes: &[&str]) -> bool {
        let matches = |code: &String| prefixes.iter().any(|prefix| code.starts_with(prefix));
        self.code.as_ref().is_some_and(matches)
    }

    /// What people are told: one line, of bounded length.
    pub(super) fn text(&self) -> &str {
        &self.text
    }

    /// Whether a COMMIT that was answered in this way has certainly not taken place.
    pub(super) fn is_definite(&self) -> bool {
        self.has_code(&DEFINITE)
    }

    /// The same error as the answer to a login.
    fn of_login(&self) -> String {
        if let Some(why) = super::super::transport::certificate_rejection(self) {
            return why.to_owned();
        }
        if self.code.is_none() && self.text.contains(NO_PASSWORD) {
            return ErrorCode::NoLogin
                .with(format_args!("the server asks for a password; write USER:{{env:NAME}}@"));
        }
        let in_vain = self.has_code(&LOGIN_IN_VAIN)
            || LOGIN_IN_VAIN_TEXTS.iter().any(|text| self.text.contains(text));
        if in_vain {
            ErrorCode::NoLogin.with(format_args!("{}", self.text))
        } else {
            self.text.clone()
        }
    }
}

/// The step at which a session could not be opened. The same code means different things in each.
#[derive(Debug, thiserror::Error)]
pub(super) enum OpenError {
    #[error(transparent)]
    Login(Refusal),
    /// The server has accepted the login, and the session works without these settings.
    #[error(transparent)]
    OptionalSetting(Refusal),
    #[error(transparent)]
    Schema(Refusal),
}

impl OpenError {
    /// The error of the operation that needed the session.
    pub(super) fn operation_error(&self) -> String {
        match self {
            Self::Login(refusal) => refusal.of_login(),
            Self::Schema(refusal)
                if refusal.has_code(&STATEMENT_IN_VAIN) && !refusal.has_code(&RACE_FOR_TABLE) =>
            {
                ErrorCode::SetUpRefused
                    .with(format_args!("{}; see `statements` in [client]", refusal.text))
            }
            Self::Schema(refusal) | Self::OptionalSetting(refusal) => refusal.text.clone(),
        }
    }

    pub(super) fn step(&self) -> &'static str {
        match self {
            Self::Login(_) => "login",
            Self::OptionalSetting(_) => "optional settings",
            Self::Schema(_) => "creation of the tables",
        }
    }
}

impl From<tokio_postgres::Error> for Refusal {
    fn from(error: tokio_postgres::Error) -> Self {
        match error.as_db_error() {
            Some(said) => Self::new(Some(said.code().code()), said.message()),
            None => match error.source() {
                Some(cause) => Self::new(None, format!("{error}: {cause}")),
                None => Self::new(None, error),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Refusal;

    #[test]
    fn a_commit_is_called_failed_only_after_errors_that_say_so() {
        for (code, definite) in [
            ("40001", true),  // serialization_failure
            ("40P01", true),  // deadlock_detected
            ("25006", true),  // read_only_sql_transaction
            ("23505", true),  // unique_violation
            ("40003", false), // statement_completion_unknown
            ("25P04", false), // transaction_timeout
            ("08P01", false), // protocol_violation, and any error of PgBouncer
            ("08006", false), // connection_failure
            ("08007", false), // transaction_resolution_unknown
            ("53100", false), // disk_full
            ("57014", false), // query_canceled
            ("57P01", false), // admin_shutdown
            ("58030", false), // io_error
            ("XX000", false), // internal_error
            ("", false),
        ] {
            assert_eq!(Refusal::new(Some(code), "").is_definite(), definite, "{code}");
        }
        assert!(!Refusal::new(None, "connection closed").is_definite());
    }

    #[test]
    fn what_a_server_says_is_short_and_stays_text() {
        let said = Refusal::new(Some("40001"), "\u{1b}[2J\0no\n".repeat(1000));
        assert_eq!(said.text().chars().count(), 200);
        assert!(!said.text().contains(char::is_control));
    }
}
