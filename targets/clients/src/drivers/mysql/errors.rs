//! Errors of a MySQL server or of its connection, and what they mean for an operation or a login.

use super::super::login_refused;
use checkers_core::client_error::{ErrorCode, NOT_TRUSTED};
use mysql_async::{DriverError, Error};

/// The errors after which a transaction is rolled back although its commit was sent: a changed row
/// (1020), a lock timeout (1205), a deadlock or a lost Galera certification (1213), a read-only
/// server (1290, 1836), a missing table (1146), a Galera node outside the cluster (1047), and
/// TiDB's write conflicts (8002, 9007).
///
/// Group Replication's 3101 is not one: a member that leaves the group also returns it for
/// transactions that await certification, which the majority may commit.
const DEFINITE: [u16; 9] = [1020, 1047, 1146, 1205, 1213, 1290, 1836, 8002, 9007];

/// Errors of a login that waiting cannot resolve: access denied, unknown database, host not
/// allowed, unsupported authentication, expired password, locked account.
const LOGIN_DENIED: [u16; 11] = [1044, 1045, 1049, 1130, 1251, 1524, 1698, 1820, 1862, 3118, 4151];

const TLS_REQUIRED: u16 = 3159;

/// TiDB has no `SERIALIZABLE`.
const UNSUPPORTED_ISOLATION: u16 = 8048;

#[derive(Debug, thiserror::Error)]
pub(super) enum SqlError {
    #[error("{message:.200} ({code})")]
    Server { code: u16, message: String },
    /// An error about the data, the constraints or the syntax of a user's statement.
    #[error("{message:.200} ({code})")]
    Statement { code: u16, message: String },
    #[error("{0:.200}")]
    Connection(String),
    #[error(
        "the authentication plugin {0:.40} is not supported; use an account with caching_sha2_password or mysql_native_password"
    )]
    AuthenticationPlugin(String),
    #[error("the server does not offer TLS")]
    NoTls,
    #[error("timeout")]
    Timeout,
    /// Rows that the statement cannot return.
    #[error("{0}")]
    Unreadable(String),
}

impl SqlError {
    pub(super) fn is_definite(&self) -> bool {
        matches!(self, Self::Server { code, .. } if DEFINITE.contains(code))
    }

    /// The error of a user's statement. Its SQLSTATE class says whether that is at fault.
    pub(super) fn of_statement(error: Error) -> Self {
        match error {
            Error::Server(it)
                if ["21", "22", "23", "42"].iter().any(|c| it.state.starts_with(c)) =>
            {
                Self::Statement { code: it.code, message: it.message }
            }
            other => other.into(),
        }
    }

    /// Whether a statement that commits by itself has failed as a whole.
    pub(super) fn rejects_statement(&self) -> bool {
        self.is_definite() || matches!(self, Self::Statement { .. })
    }

    /// The error of an operation whose session could not be opened.
    pub(super) fn login_failure(&self) -> String {
        let remedy = match self {
            Self::Server { code: TLS_REQUIRED, .. } => {
                "the server requires TLS, so set `ca` in [client]: "
            }
            Self::Server { code: UNSUPPORTED_ISOLATION, .. } => {
                return ErrorCode::SetUpRefused
                    .with(format_args!("{self}; set isolation = \"repeatable-read\" in [client]"));
            }
            Self::Server { code, .. } if LOGIN_DENIED.contains(code) => "",
            Self::AuthenticationPlugin(_) | Self::NoTls => "",
            _ => return self.to_string(),
        };
        login_refused(&format!("{remedy}{self}"))
    }
}

impl From<Error> for SqlError {
    fn from(error: Error) -> Self {
        if let Some(why) = super::super::transport::certificate_rejection(&error) {
            return Self::Connection(why.to_owned());
        }
        match error {
            Error::Server(error) => Self::Server { code: error.code, message: error.message },
            Error::Driver(DriverError::UnknownAuthPlugin { name }) => {
                Self::AuthenticationPlugin(name)
            }
            Error::Driver(DriverError::CleartextPluginDisabled) => {
                Self::AuthenticationPlugin("mysql_clear_password".to_owned())
            }
            Error::Driver(DriverError::MysqlOldPasswordDisabled) => {
                Self::AuthenticationPlugin("mysql_old_password".to_owned())
            }
            Error::Driver(DriverError::NoClientSslFlagFromServer) => Self::NoTls,
            #[cfg(feature = "tls")]
            Error::Io(mysql_async::IoError::Tls(_)) => Self::Connection(NOT_TRUSTED.to_owned()),
            other => Self::Connection(other.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{DriverError, Error, SqlError};
    use checkers_core::client_error::ErrorCode;

    fn server(code: u16) -> SqlError {
        SqlError::Server { code, message: String::new() }
    }

    #[test]
    fn a_rollback_by_group_replication_may_have_committed() {
        assert!(server(1213).is_definite() && !server(3101).is_definite());
    }

    #[test]
    fn a_login_is_retried_only_if_waiting_can_help() {
        let plugin =
            Error::Driver(DriverError::UnknownAuthPlugin { name: "sha256_password".to_owned() });
        for (error, remedy) in [
            (server(3159), "`ca`"),
            (server(8048), "repeatable-read"),
            (plugin.into(), "caching_sha2"),
        ] {
            let text = error.login_failure();
            assert!(ErrorCode::of(&text).is_permanent() && text.contains(remedy), "{text}");
        }
        assert!(
            !ErrorCode::of(&server(1040).login_failure()).is_permanent(),
            "too many connections"
        );
    }
}
