//! What is wrong with a suite's file, and where it stands.

use harness_config::toml_error::{Location, shorten};
use std::ops::Range;

/// What is wrong with a suite, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{line}:{column}: {problem}\n{excerpt}")]
pub struct BadSuite {
    /// Counted from one.
    pub line: usize,
    /// In characters, counted from one.
    pub column: usize,
    /// What was expected.
    pub problem: String,
    /// The line, with a mark below the place.
    pub excerpt: String,
}

impl BadSuite {
    pub(super) fn at(text: &str, place: Range<usize>, problem: &str) -> Self {
        let Location { line, column, excerpt, .. } = Location::of(text, place);
        Self { line, column, problem: shorten(problem), excerpt }
    }
}
