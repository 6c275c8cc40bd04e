//! Errors in TOML files, cut to what a screen can show.

use regex::{Captures, Regex};
use std::ops::Range;
use std::sync::LazyLock;

/// A word that announces a secret, and the rest of its line.
static SECRET: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"(?i)((?:sigv4|secret|passw|token|authorization|api.key)[\w-]*"?\s*=)(.*)|(://[^/:@]*:)([^/]*@)"#;
    Regex::new(pattern).expect("the pattern is valid")
});

/// The line with a star for each character of a value that may be secret. A file with a mistake
/// cannot be parsed to tell which are.
fn without_secrets(line: &str) -> String {
    let mask = |found: &Captures<'_>| {
        let (_, [start, rest]) = found.extract();
        let rest = rest.chars().map(|c| if " \"'@".contains(c) { c } else { '*' });
        start.chars().chain(rest).collect::<String>()
    };
    SECRET.replace_all(line, mask).into_owned()
}

/// So many characters of a line are shown on each side of the error.
const CONTEXT_CHARS: usize = 80;

/// So many characters are kept at each end of a message, which may quote a key or a value.
const MESSAGE_END_CHARS: usize = 500;

/// An error lists no more known keys than this, since the reference does that better.
const LISTED_KEYS_MAX: usize = 12;

/// A place in a text.
#[derive(Debug)]
pub struct Location {
    /// Counted from one.
    pub line: usize,
    /// In characters, counted from one.
    pub column: usize,
    /// The line around the place, with a mark below it.
    pub excerpt: String,
    is_cut: bool,
}

impl Location {
    pub fn of(text: &str, place: Range<usize>) -> Self {
        let (before, after) = text.split_at(text.floor_char_boundary(place.start.min(text.len())));
        let line = before.matches('\n').count() + 1;
        let before = before.rsplit('\n').next().unwrap_or_default();
        let after = after.lines().next().unwrap_or_default();
        let column = before.chars().count() + 1;
        let whole = [before, after].concat();
        let masked = without_secrets(&whole);
        let (before, after) =
            masked.split_at(masked.char_indices().nth(column - 1).map_or(masked.len(), |it| it.0));
        let hidden = (column - 1).saturating_sub(CONTEXT_CHARS);
        let mut left = if hidden > 0 { "...".to_owned() } else { String::new() };
        left.extend(before.chars().skip(hidden));
        let right: String = after.chars().take(CONTEXT_CHARS).collect();
        let more = if right.len() < after.len() { "..." } else { "" };
        let marked = place.len().clamp(1, right.chars().count().max(1));
        let mark = format!("{}{}", " ".repeat(left.chars().count()), "^".repeat(marked));
        let excerpt = format!("  {left}{right}{more}\n  {mark}");
        Self { line, column, excerpt, is_cut: hidden > 0 || !more.is_empty() || masked != whole }
    }
}

/// The message, without its middle if it is long.
pub fn shorten(message: &str) -> String {
    let length = message.chars().count();
    if length <= 2 * MESSAGE_END_CHARS {
        return message.to_owned();
    }
    let start: String = message.chars().take(MESSAGE_END_CHARS).collect();
    let end: String = message.chars().skip(length - MESSAGE_END_CHARS).collect();
    format!("{start}...{end}")
}

/// What the parser says of this text, with a long line cut around the error.
pub fn describe(text: &str, error: &toml::de::Error) -> String {
    // serde says: unknown field `a`, expected one of `b`, `c`
    let names = Vec::from_iter(error.message().split('`').skip(1).step_by(2));
    let Some((unknown, known)) =
        names.split_first().filter(|_| error.message().starts_with("unknown "))
    else {
        return located(text, error, error.message());
    };
    let message = match error.message().split_once(", expected one of ") {
        Some((start, _)) if known.len() > LISTED_KEYS_MAX => start,
        _ => error.message(),
    };
    let hint = suggestion(unknown, known).map(|name| format!("\ndid you mean `{name}`?"));
    located(text, error, message) + &hint.unwrap_or_default()
}

/// The key that was probably meant: by its spelling, or by the method that it is named after.
fn suggestion<'a>(unknown: &str, known: &[&'a str]) -> Option<&'a str> {
    let of_method = match unknown {
        "get" => "read",
        "put" | "set" | "post" => "write",
        _ => "",
    };
    // Two edits turn any word of three letters into many others.
    let is_close =
        |name: &&str| name.len() > 3 || unknown.chars().filter(|c| name.contains(*c)).count() > 1;
    let by_spelling =
        || targets_core::user_input::nearest(unknown, known.iter().copied()).filter(is_close);
    known.iter().copied().find(|name| *name == of_method).or_else(by_spelling)
}

fn located(text: &str, error: &toml::de::Error, message: &str) -> String {
    let message = shorten(message);
    match error.span().map(|place| Location::of(text, place)) {
        Some(Location { line, column, excerpt, is_cut })
            if is_cut || message != error.message() =>
        {
            format!("TOML parse error at line {line}, column {column}\n{excerpt}\n{message}")
        }
        Some(_) => error.to_string().trim_end().to_owned(),
        None => message,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_mistyped_key_gets_a_short_message_and_no_wild_guess() {
        for (key, suggested) in [("get", Some("read")), ("wirte", Some("write")), ("new", None)] {
            let text = format!("[client]\n{key} = 1");
            let error = toml::from_str::<targets_system_file::SystemFile>(&text).unwrap_err();
            let message = super::describe(&text, &error);
            let hint = message.split_once("did you mean `").map(|it| it.1.trim_end_matches("`?"));
            assert!(hint == suggested && message.len() < 150, "{message}");
        }
    }

    #[test]
    fn a_line_with_a_mistake_is_quoted_without_its_secrets() {
        for line in [
            r#"sigv4 = { secert-key = "hünter2", regoin }"#,
            r#"headers = { "Authorization" = "Bearer hünter2 }"#,
            "mysql = mysql://root:hünter2@{ip}/db",
        ] {
            let message = super::describe(line, &line.parse::<toml::Table>().unwrap_err());
            assert!(message.contains(&line[..8]) && !message.contains("nter2"), "{message}");
        }
    }
}
