//! Errors in TOML files, cut to what a screen can show.

use std::ops::Range;

/// So many characters of a line are shown on each side of the error.
const CONTEXT_CHARS: usize = 80;

/// So many characters are kept at each end of a message, which may quote a key or a value.
const MESSAGE_END_CHARS: usize = 500;

/// A place in a text.
#[derive(Debug)]
pub(crate) struct Location {
    /// Counted from one.
    pub(crate) line: usize,
    /// In characters, counted from one.
    pub(crate) column: usize,
    /// The line around the place, with a mark below it.
    pub(crate) excerpt: String,
    is_cut: bool,
}

impl Location {
    pub(crate) fn of(text: &str, place: Range<usize>) -> Self {
        let (before, after) = text.split_at(text.floor_char_boundary(place.start.min(text.len())));
        let line = before.matches('\n').count() + 1;
        let before = before.rsplit('\n').next().unwrap_or_default();
        let after = after.lines().next().unwrap_or_default();
        let column = before.chars().count() + 1;
        let hidden = (column - 1).saturating_sub(CONTEXT_CHARS);
        let mut left = if hidden > 0 { "...".to_owned() } else { String::new() };
        left.extend(before.chars().skip(hidden));
        let right: String = after.chars().take(CONTEXT_CHARS).collect();
        let more = if right.len() < after.len() { "..." } else { "" };
        let marked = place.len().clamp(1, right.chars().count().max(1));
        let mark = format!("{}{}", " ".repeat(left.chars().count()), "^".repeat(marked));
        let excerpt = format!("  {left}{right}{more}\n  {mark}");
        Self { line, column, excerpt, is_cut: hidden > 0 || !more.is_empty() }
    }
}

/// The message, without its middle if it is long.
pub(crate) fn shorten(message: &str) -> String {
    let length = message.chars().count();
    if length <= 2 * MESSAGE_END_CHARS {
        return message.to_owned();
    }
    let start: String = message.chars().take(MESSAGE_END_CHARS).collect();
    let end: String = message.chars().skip(length - MESSAGE_END_CHARS).collect();
    format!("{start}...{end}")
}

/// What the parser says of this text, with a long line cut around the error.
pub(crate) fn describe(text: &str, error: &toml::de::Error) -> String {
    // serde says: unknown field `a`, expected one of `b`, `c`
    let mut names = error.message().split('`').skip(1).step_by(2);
    let unknown = names.next().filter(|_| error.message().starts_with("unknown "));
    let nearest = unknown.and_then(|name| targets::user_input::nearest(name, names));
    let hint = nearest.map(|name| format!("\ndid you mean `{name}`?")).unwrap_or_default();
    located(text, error) + &hint
}

fn located(text: &str, error: &toml::de::Error) -> String {
    let message = shorten(error.message());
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
    use std::collections::BTreeMap;

    #[test]
    fn neither_a_long_line_nor_a_long_value_is_echoed() {
        let long = "é".repeat(50_000);
        for text in [format!("a = 1\nb = \"{long}\" oops {long}"), format!("a = 1\nb = \"{long}\"")]
        {
            let error = toml::from_str::<BTreeMap<String, u8>>(&text).unwrap_err();
            let message = super::describe(&text, &error);
            assert!(message.contains("line 2") && message.len() < 3000, "{}", message.len());
            let message = crate::suite::read(&text).unwrap_err().to_string();
            assert!(message.len() < 3000, "{}", message.len());
        }
        let text = format!("[[test]]\n\"{long}\" = 1");
        assert!(crate::suite::read(&text).unwrap_err().to_string().len() < 3000);
    }
}
