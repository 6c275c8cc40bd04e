//! What the program prints, and how untrusted text is kept from controlling a terminal.

pub mod activity;
pub mod colour;
pub mod inert;
pub mod output;
pub mod preferences;
pub mod progress;
pub mod remedies;
pub mod screen;
pub mod shell;
pub mod suggest;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// How progress is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Progress {
    /// A live status line on a terminal; in a log, a line after each long silence
    Auto,
    /// One line per phase and every ten seconds
    Plain,
    /// No progress output
    None,
}
