//! Texts of a system under test, fit to be quoted: bounded, and without control characters.

/// At most so many characters of a text, control characters written out.
pub fn quoted(text: &str, chars_max: usize) -> String {
    text.chars().take(chars_max).flat_map(plain).collect()
}

/// The same with `...` after a cut, which lets masking find a secret that the cut has split.
pub fn shortened(text: &str, chars_max: usize) -> String {
    let ellipsis = if text.chars().nth(chars_max).is_some() { "..." } else { "" };
    quoted(text, chars_max) + ellipsis
}

/// Control characters, including those that change the direction of the text after them.
pub fn is_control(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}')
        || matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn plain(character: char) -> impl Iterator<Item = char> {
    let escape = is_control(character).then(|| character.escape_default());
    let as_it_is = escape.is_none().then_some(character);
    escape.into_iter().flatten().chain(as_it_is)
}

/// A time of the run in seconds: `12.340 s`.
pub fn seconds(ns: u64) -> String {
    let milliseconds = ns / 1_000_000;
    format!("{}.{:03} s", milliseconds / 1000, milliseconds % 1000)
}
