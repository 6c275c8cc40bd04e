//! Foreign text in messages: escaped and bounded.

/// The most that a message quotes of what was found, in characters.
const CHARS_MAX: usize = 40;
/// The escape of one character has up to ten, so the escaped text needs its own limit.
const ESCAPED_CHARS_MAX: usize = 2 * CHARS_MAX;

/// The beginning of a text, escaped.
pub(super) fn quote(text: &str) -> String {
    let (mut quoted, mut escaped_chars) = (String::new(), 0);
    for (index, escaped) in text.chars().map(char::escape_debug).enumerate() {
        escaped_chars += escaped.len();
        if index == CHARS_MAX || escaped_chars > ESCAPED_CHARS_MAX {
            quoted.push_str("...");
            break;
        }
        quoted.extend(escaped);
    }
    quoted.replace("\\\"", "\"").replace("\\'", "'")
}

/// The beginning of what should have been text.
pub(super) fn quote_bytes(bytes: &[u8]) -> String {
    // A character has at most four bytes, so this is enough to see that there is more.
    let beginning = &bytes[..bytes.len().min(4 * (CHARS_MAX + 1))];
    quote(&String::from_utf8_lossy(beginning))
}
