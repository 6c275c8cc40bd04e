//! What GitHub shows beside a change: lines on standard output that its runner obeys.

use super::{Outcome, SuiteFacts};
use crate::text::is_hidden;

/// GitHub shows no more errors of one step, and no more warnings.
const LINES_MAX: usize = 10;

impl SuiteFacts {
    /// The lines of [`annotations`], and a `::warning` for each distinct warning.
    pub fn annotations(&self) -> Vec<String> {
        let warnings = self.shared_warnings().into_iter().filter(super::SharedWarning::is_warning);
        let warnings = warnings.take(LINES_MAX).map(|warning| {
            let title = property(&warning.test_names());
            format!("::warning title={title}::{}", message(warning.text))
        });
        annotations(self).into_iter().chain(warnings).collect()
    }
}

/// A line for each test that failed: `::error title=...::...`.
pub fn annotations(suite: &SuiteFacts) -> Vec<String> {
    let bad = |outcome| matches!(outcome, Outcome::Failed | Outcome::Error);
    let tests = suite.worst_first().into_iter().filter(|test| bad(test.outcome));
    let lines = tests.take(LINES_MAX).map(|test| {
        let why = test.reason().unwrap_or_else(|| test.outcome.word().to_owned());
        let text = format!("{why}\nrepeat: {}", test.repeat_command);
        format!("::error title={}::{}", property(&test.name), message(&text))
    });
    lines.collect()
}

/// A text in which the runner finds the end of a line only where there is one.
fn message(text: &str) -> String {
    let text = text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    text.replace(is_hidden, "\u{fffd}")
}

/// The same between the signs of a command.
fn property(text: &str) -> String {
    message(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::{message, property};

    #[test]
    fn no_text_ends_its_line_or_its_place() {
        assert_eq!(message("100%\r\n::set-env"), "100%25%0D%0A::set-env");
        assert_eq!(property("a,file=b::c"), "a%2Cfile=b%3A%3Ac");
    }
}
