//! The settings of an image, on their way from the controller to a node's container.

use serde::{Deserialize, Serialize};

/// What a user's image says about its process. A node's first process is this program, which
/// applies it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ImageDefaults {
    pub user: String,
    pub entrypoint: Vec<String>,
    pub command: Vec<String>,
    pub directory: String,
    pub stop_signal: Option<String>,
}

impl ImageDefaults {
    const VARIABLE: &str = "TRIBUNAL_IMAGE";

    /// `NAME=VALUE` for a node's container.
    pub fn variable(&self) -> String {
        format!("{}={}", Self::VARIABLE, serde_json::to_string(self).unwrap_or_default())
    }

    /// Those of the image that this process runs in; empty outside of one.
    pub fn of_this_container() -> Self {
        serde_json::from_str(&std::env::var(Self::VARIABLE).unwrap_or_default()).unwrap_or_default()
    }
}
