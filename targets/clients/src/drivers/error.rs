//! Why a system's file is refused.

use crate::template::UnknownPlace;

/// A mistake in a system's file. No message contains a secret.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// No driver is selected.
    #[error("[client] needs one of: {}; for example http = \"http://{{ip}}:8080\"", known.join(", "))]
    NoClient {
        /// The keys that select one.
        known: Vec<&'static str>,
    },
    /// More than one driver is selected.
    #[error("[client] has {}: choose one client type", names.join(" and "))]
    SeveralClients {
        /// Their keys.
        names: Vec<&'static str>,
    },
    /// `speaks` selects a driver, and `[client]` another.
    #[error("[client] is not used together with `speaks`")]
    NeedsNoClient,
    /// A key belongs to a driver that is not selected.
    #[error("[client] {key} is for {driver}, which is not selected")]
    UnusedKey {
        /// The key.
        key: &'static str,
        /// The driver that reads it.
        driver: &'static str,
    },
    /// The driver reads no operation tables.
    #[error("[client.{operation}] applies only to http; database clients have built-in queries")]
    UnusedRequest {
        /// The name of the table.
        operation: &'static str,
    },
    /// An address contains a password, which stored runs would lose.
    #[error(
        "{key}: passwords must come from an environment variable, as in \
         user:{{env:PASSWORD}}@{{ip}}"
    )]
    LiteralPassword {
        /// The key of the address.
        key: &'static str,
    },
    /// `serves` names nothing that the driver offers.
    #[error("serves = {name:?}: expected one of {}", known.join(", "))]
    UnknownInterface {
        /// What the file says.
        name: String,
        /// What it may say.
        known: Vec<&'static str>,
    },
    /// A text has an unknown placeholder, or names a variable that is not set.
    #[error(transparent)]
    Placeholder(#[from] UnknownPlace),
    /// The same in a table of which there may be several.
    #[error("{table} {unknown}")]
    InTable {
        /// Its heading.
        table: String,
        /// The placeholder.
        unknown: UnknownPlace,
    },
    /// A name that the file does not define.
    #[error("{}", targets_core::user_input::unknown_name(kind, name, known))]
    UnknownName {
        /// What it should name.
        kind: &'static str,
        /// What the file says.
        name: String,
        /// What it may say.
        known: Vec<String>,
    },
    /// Any other mistake, with what to write instead.
    #[error("{0}")]
    Invalid(String),
}

impl ConfigError {
    /// The text of the file that the error is about, if it is known.
    pub fn subject(&self) -> Option<String> {
        match self {
            Self::UnknownName { name, .. } | Self::UnknownInterface { name, .. } => {
                Some(name.clone())
            }
            Self::Placeholder(unknown) | Self::InTable { unknown, .. } => {
                Some(format!("{{{}", unknown.name))
            }
            _ => None,
        }
    }

    /// The same with the table that it is in.
    pub fn within(self, table: &str) -> Self {
        match self {
            Self::Invalid(message) => Self::Invalid(format!("{table} {message}")),
            Self::Placeholder(unknown) => Self::InTable { table: table.to_owned(), unknown },
            other => other,
        }
    }
}

impl From<String> for ConfigError {
    fn from(message: String) -> Self {
        Self::Invalid(message)
    }
}

impl From<&str> for ConfigError {
    fn from(message: &str) -> Self {
        Self::Invalid(message.to_owned())
    }
}
