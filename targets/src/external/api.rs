//! What this module exports from the inner crates. An item of those is public only if it is listed.

/// What an answer of somebody's own system means for the operation.
pub mod answer {
    pub use targets_clients::answer::{Heard, Table, result, silence, told, unreadable};
}

/// A driver for each client protocol, and the table of them.
pub mod clients {
    pub use crate::external::test_commands::CommandClient;
    pub use targets_clients::drivers::{
        ClientConfig, ClientDriver, ConfigError, Connection, HttpClient, Key, LEADER, NOT_TRUSTED,
        PROGRAM_CANNOT_START, ProgramClient, REMOVE, SqlForms, VALUE_BYTES_MAX, add,
        database_interface, is_for_good, key_names, login_refused, operation_names, status_of,
    };
}

/// What somebody writes to put a system of his own on trial.
pub mod description {
    pub use targets_clients::description::{
        Command, Isolation, Meanings, NODE_PLACES, Need, REQUEST_PLACES, Ready, Request, Rule,
        Speaks, Start, without_password,
    };
}

/// What is wrong where a server answers something else than its description says, in one sentence
/// that says what to change.
pub mod diagnosis {
    pub use targets_clients::diagnosis::of_answer;
}

/// Texts with places that are filled in.
pub mod template {
    pub use targets_clients::template::{Fill, UnknownPlace, fill};
}
