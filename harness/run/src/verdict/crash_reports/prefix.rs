//! The text that a process manager or a logger puts before each line of a program's output.

/// Two prefixes are equal if they differ only in their numbers, as time stamps do.
#[derive(Debug)]
pub(super) struct Prefix(String);

impl Prefix {
    pub(super) fn new(text: &str) -> Self {
        Self(text.to_owned())
    }

    /// The rest of a line that begins with it.
    pub(super) fn strip<'a>(&self, mut line: &'a str) -> Option<&'a str> {
        let is_digit = |character: char| character.is_ascii_digit();
        let mut expected = self.0.as_str();
        while let Some(character) = expected.chars().next() {
            // An empty line has lost the spaces at the end of its prefix.
            if line.is_empty() && expected.trim().is_empty() {
                break;
            }
            if is_digit(character) {
                line = line.strip_prefix(is_digit)?.trim_start_matches(is_digit);
                expected = expected.trim_start_matches(is_digit);
            } else {
                line = line.strip_prefix(character)?;
                expected = &expected[character.len_utf8()..];
            }
        }
        Some(line)
    }
}
