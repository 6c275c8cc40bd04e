//! The summary in Markdown, which CI servers show on the page of a job.

use super::{Outcome, SuiteFacts, TestFacts};
use crate::text::is_hidden;

/// Rows of the table: servers refuse a page that is too long.
const ROWS_MAX: usize = 100;

/// The most that is told of one test.
const TEXT_CHARS_MAX: usize = 900;

impl SuiteFacts {
    /// The file `summary.md`: the result, what failed with the sentence that says why, and the
    /// warnings.
    pub fn markdown(&self) -> String {
        let mut text = format!("## {}: {}\n", plain(&self.suite), self.counts());
        text.push_str(&failures(self));
        let shared = self.shared_warnings();
        if !shared.is_empty() {
            text.push_str("\n| | what | tests |\n|---|---|---|\n");
        }
        for one in shared.iter().take(ROWS_MAX) {
            let (what, tests) = (plain(&one.text.replace('\n', "; ")), plain(&one.test_names()));
            text.push_str(&format!("| {} | {what} | {tests} |\n", one.kind.label()));
        }
        text + &more(shared.len())
    }
}

/// Says how many of so many rows a table leaves out.
fn more(rows: usize) -> String {
    match rows.saturating_sub(ROWS_MAX) {
        0 => String::new(),
        more => format!("\n{more} more are in `index.html`.\n"),
    }
}

/// The table of the tests that did not pass at once.
fn failures(suite: &SuiteFacts) -> String {
    let mut text = String::new();
    let worth_telling =
        |test: &&TestFacts| test.outcome != Outcome::Passed || !test.retried.is_empty();
    let bad: Vec<&TestFacts> = suite.worst_first().into_iter().filter(worth_telling).collect();
    if !bad.is_empty() {
        text.push_str("\n| test | | why | again |\n|---|---|---|---|\n");
    }
    for test in bad.iter().take(ROWS_MAX) {
        let why = test.reason().or_else(|| test.retried.last().cloned()).unwrap_or_default();
        let attempt = test.attempt().map_or(String::new(), |attempt| format!(", {attempt}"));
        let word = format!("{}{attempt}", test.outcome.word());
        let (name, why) = (plain(&test.name), plain(&why));
        text.push_str(&format!("| {name} | {word} | {why} | {} |\n", code(&test.repeat_command)));
    }
    text + &more(bad.len())
}

/// The start of a text, as [`escaped`] gives it.
fn plain(text: &str) -> String {
    match text.char_indices().nth(TEXT_CHARS_MAX) {
        Some((end, _)) => escaped(&text[..end]) + "…",
        None => escaped(text),
    }
}

/// Text that is no Markdown, HTML or link, in one line.
fn escaped(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\\' | '`' | '*' | '_' | '{' | '}' | '[' | ']' | '(' | ')' | '#' | '!' | '|' | '~' => {
                plain.extend(['\\', c]);
            }
            '<' => plain.push_str("&lt;"),
            '>' => plain.push_str("&gt;"),
            '&' => plain.push_str("&amp;"),
            // Else a server makes a link or a mention of it.
            '@' => plain.push_str("&#64;"),
            ':' => plain.push_str("&#58;"),
            // GitHub renders text between two of these as a formula.
            '$' => plain.push_str("&#36;"),
            c if is_hidden(c) => plain.push(' '),
            c => plain.push(c),
        }
    }
    plain
}

/// A command in a cell of a table. Markdown is still interpreted between the tags.
fn code(command: &str) -> String {
    format!("<code>{}</code>", escaped(command))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_command_keeps_the_characters_of_markdown() {
        let command = super::code("a/*.wal b/* [x](y) `z` | <i>");
        assert_eq!(command, r"<code>a/\*.wal b/\* \[x\]\(y\) \`z\` \| &lt;i&gt;</code>");
    }
}
