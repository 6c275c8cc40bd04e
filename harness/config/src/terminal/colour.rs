//! Colours of verdicts. They are always written; standard output takes them away where nobody can
//! see them or wants them (`NO_COLOR`, `--color`).

use std::borrow::Cow;

/// When there are colours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Color {
    /// On a terminal, unless NO_COLOR is set
    #[default]
    Auto,
    /// Always use color
    Always,
    /// Never use color
    Never,
}

impl Color {
    /// From now on, for everything that is printed.
    pub fn choose(self) {
        let choice = match self {
            Self::Auto => anstream::ColorChoice::Auto,
            Self::Always => anstream::ColorChoice::Always,
            Self::Never => anstream::ColorChoice::Never,
        };
        choice.write_global();
    }
}

/// How something ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// As it should.
    Good,
    /// As it should not.
    Bad,
    /// Nobody knows.
    Odd,
}

const GREEN: &str = "\u{1b}[1;32m";
const RED: &str = "\u{1b}[1;31m";
const YELLOW: &str = "\u{1b}[1;33m";
const RESET: &str = "\u{1b}[0m";

/// The only escape sequences that are printed.
pub(crate) const SEQUENCES: [&str; 4] = [GREEN, RED, YELLOW, RESET];

/// The text in the colour of how something ended.
pub fn paint(tone: Tone, text: &str) -> String {
    let colour = match tone {
        Tone::Good => GREEN,
        Tone::Bad => RED,
        Tone::Odd => YELLOW,
    };
    format!("{colour}{text}{RESET}")
}

/// The last lines that say a verdict, as every command words them. Nothing that a system on trial
/// said can begin a line.
const HEADLINES: [(&str, Tone); 3] =
    [("VALID", Tone::Good), ("INVALID", Tone::Bad), ("UNKNOWN", Tone::Odd)];

/// A text for the screen with its verdicts in colour.
pub(crate) fn verdicts(text: &str) -> Cow<'_, str> {
    let tone = |line: &str| {
        let (word, _) = line.split_once(':')?;
        HEADLINES.iter().find(|(headline, _)| *headline == word).map(|(_, tone)| *tone)
    };
    if !text.lines().any(|line| tone(line).is_some()) {
        return Cow::Borrowed(text);
    }
    let lines = text.split('\n').map(|line| match tone(line) {
        Some(tone) => Cow::Owned(paint(tone, line)),
        None => Cow::Borrowed(line),
    });
    Cow::Owned(lines.collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::verdicts;

    #[test]
    fn only_the_line_of_the_verdict_has_a_colour() {
        let text = "checker INVALID: x\n\nINVALID: raft claims it\n\n  report  x\n";
        let painted = verdicts(text);
        assert!(painted.contains("\n\u{1b}[1;31mINVALID: raft claims it\u{1b}[0m\n"), "{painted}");
        assert_eq!(painted.matches('\u{1b}').count(), 2);
        assert_eq!(verdicts("nothing\n"), "nothing\n");
    }
}
