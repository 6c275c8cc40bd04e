//! Text that neither a terminal nor a CI server obeys.
//!
//! CI servers read commands from a job's output: GitHub at the start of a line (`::error::`), and
//! GitHub, Azure Pipelines and TeamCity anywhere in it (`##[error]`, `##vso[`, `##teamcity[`).

use crate::terminal::colour::SEQUENCES;
use regex::{Captures, Regex};
use std::sync::LazyLock;

/// What a terminal would obey: controls, and marks that turn the direction of what follows.
#[inline]
pub fn is_obeyed(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}')
        || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Replaces what a terminal would obey in one line.
pub fn without_controls(line: &str) -> String {
    line.replace(is_obeyed, "\u{fffd}")
}

/// Puts a space into the marker of every CI command in one line.
pub fn without_commands(line: &str) -> String {
    let mut inert = String::with_capacity(line.len());
    let mut previous = ' ';
    for (at, c) in line.char_indices() {
        inert.push(c);
        let rest = &line[at..];
        // Any word may come to start a line when the text is wrapped.
        let is_workflow_command = previous.is_whitespace()
            && rest.strip_prefix("::").is_some_and(|command| command.contains("::"));
        let is_service_message = rest.strip_prefix("##").is_some_and(|name| {
            name.trim_start_matches(|c: char| c.is_ascii_alphabetic()).starts_with('[')
        });
        if is_workflow_command || is_service_message {
            inert.push(' ');
        }
        previous = c;
    }
    inert
}

/// Everything that is printed passes here, in case some text of a system was not made harmless
/// where it was quoted. Line breaks, tabs and this program's own colours stay.
pub(crate) fn output(text: &str) -> String {
    let mut inert = String::with_capacity(text.len());
    for (number, line) in text.split('\n').enumerate() {
        if number > 0 {
            inert.push('\n');
        }
        let line = without_commands(line);
        let mut rest = line.as_str();
        while let Some(at) = rest.find(['\t', '\u{1b}']) {
            inert.push_str(&without_controls(&rest[..at]));
            rest = &rest[at..];
            let kept = SEQUENCES.into_iter().chain(["\t"]).find(|kept| rest.starts_with(kept));
            inert.push_str(kept.unwrap_or("\u{fffd}"));
            rest = &rest[kept.map_or(1, str::len)..];
        }
        inert.push_str(&without_controls(rest));
    }
    inert
}

/// The same for JSON, whose values must not change: what would be obeyed is escaped instead. No
/// line of a document starts with a colon.
pub(crate) fn json(document: &serde_json::Value) -> String {
    // This crate is not optimized, so a library passes over the ordinary characters.
    static SUSPECT: LazyLock<Regex> =
        LazyLock::new(|| Regex::new("##+|[^\n -~]").expect("the pattern is valid"));
    let escape = |found: &Captures<'_>| {
        String::from_iter(found[0].char_indices().map(|(at, c)| match at > 0 || is_obeyed(c) {
            true => format!("\\u{:04x}", u32::from(c)),
            false => c.to_string(),
        }))
    };
    SUSPECT.replace_all(&format!("{document:#}"), escape).into_owned()
}

#[cfg(test)]
mod tests {
    use super::{json, output};
    use crate::terminal::colour::{Tone, paint};

    #[test]
    fn no_command_of_a_ci_server_or_terminal_survives() {
        for (text, inert) in [
            ("ok\n  ::add-mask::x", "ok\n  : :add-mask::x"),
            ("a\r::error file=a::b", "a\u{fffd}: :error file=a::b"),
            ("12:00 ###[error]x", "12:00 ## #[error]x"),
            ("##vso[task.complete]", "# #vso[task.complete]"),
            ("x ##teamcity[buildStop]", "x # #teamcity[buildStop]"),
            ("\u{1b}]0;title\u{7}\u{9b}2J", "\u{fffd}]0;title\u{fffd}\u{fffd}2J"),
        ] {
            assert_eq!(output(text), inert);
        }
    }

    #[test]
    fn json_keeps_its_values() {
        let document = serde_json::json!({ "said": ["###[error]a \u{9b}2J", "\n::b::c"] });
        let text = json(&document);
        assert_eq!(output(&text), text);
        assert_eq!(serde_json::from_str::<serde_json::Value>(&text).unwrap(), document);
    }

    #[test]
    fn ordinary_text_and_own_colours_stay() {
        let text = format!("{}\tstd::io::Error on ::1\n## title [1]\n", paint(Tone::Bad, "failed"));
        assert_eq!(output(&text), text);
    }
}
