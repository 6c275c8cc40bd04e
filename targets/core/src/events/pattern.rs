//! Masks what differs between runs in paths and log lines, and matches the resulting patterns.
//!
//! A mask only replaces text by `*`, so it always matches its source. It has only printable ASCII,
//! and none of the characters that end a step of a scenario.

const LINE_CHARS_MAX: usize = 120;

/// Longer words are identifiers.
const WORD_CHARS_MAX: usize = 24;

const DATE_WORDS: [&str; 20] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec", "Mon",
    "Tue", "Wed", "Thu", "Fri", "Sat", "Sun", "UTC",
];

/// Words, and each character between them.
fn tokens(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let first = text.chars().next()?;
        let word = text.find(|c: char| !c.is_ascii_alphanumeric()).unwrap_or(text.len());
        let (token, rest) = text.split_at(word.max(first.len_utf8()));
        text = rest;
        Some(token)
    })
}

fn is_word(token: &str) -> bool {
    token.starts_with(|c: char| c.is_ascii_alphanumeric())
}

fn is_identifier(word: &str) -> bool {
    let is_hex = word.bytes().all(|byte| byte.is_ascii_hexdigit());
    let has_digit = word.bytes().any(|byte| byte.is_ascii_digit());
    is_hex && (has_digit || word.len() >= 8) || word.len() > WORD_CHARS_MAX
}

/// Whether a word of a file's name mixes cases, or digits and letters, as generated names do.
fn looks_random(word: &str) -> bool {
    let bytes = word.as_bytes();
    let has_inner_capital = bytes.iter().skip(1).any(u8::is_ascii_uppercase);
    let has_inner_digit =
        bytes.windows(2).any(|it| it[0].is_ascii_digit() && !it[1].is_ascii_digit());
    has_inner_capital && bytes.iter().any(u8::is_ascii_lowercase) && !is_camel_case(word)
        || has_inner_digit && bytes.len() >= 6
}

/// Whether it consists of words that are too long to be chance, as `currentEpoch` does.
fn is_camel_case(word: &str) -> bool {
    let mut parts = word.as_bytes()[1..].split(u8::is_ascii_uppercase);
    parts.all(|it| it.len() >= 4 && it.iter().all(u8::is_ascii_lowercase))
}

/// Appends a wildcard, which swallows the punctuation between it and an earlier one.
fn push_wildcard(masked: &mut String) {
    let before = masked.trim_end_matches(|c: char| !c.is_alphabetic() && c != '*');
    match before.ends_with('*') {
        true => masked.truncate(before.len()),
        false => masked.push('*'),
    }
}

/// `wal/0000-00a3.wal` becomes `wal/*.wal`. A secret becomes a wildcard too.
pub fn mask_path(path: &str) -> String {
    let mask_name = |name: &str| {
        let mut masked = String::new();
        for token in tokens(name) {
            // A group of a UUID may have no digit.
            let is_group = token.len() == 4
                && token.bytes().all(|byte| byte.is_ascii_hexdigit())
                && masked.ends_with("*-");
            let is_random = is_group || looks_random(token);
            if !is_word(token) && !".-_+=@".contains(token) || is_random || is_identifier(token) {
                push_wildcard(&mut masked);
                continue;
            }
            for c in token.chars() {
                if c.is_ascii_digit() { push_wildcard(&mut masked) } else { masked.push(c) }
            }
        }
        masked
    };
    crate::secrets::mask(path).split('/').map(mask_name).collect::<Vec<_>>().join("/")
}

/// `12:03:01 n2 became leader at term 7` becomes `became leader at term`.
pub fn mask_line(line: &str) -> String {
    mask_text(line, true)
}

/// The same for a message that identifies a failure. It is not cut, and keeps every alphabet.
pub fn mask_message(line: &str) -> String {
    mask_text(line, false)
}

fn mask_text(line: &str, is_for_step: bool) -> String {
    let line = &*crate::secrets::mask(line);
    let (mut masked, mut is_in_path, mut previous) = (String::new(), false, " ");
    for token in tokens(line) {
        // An absolute path names the run's directory, which the next run does not have.
        is_in_path |= token == "/" && " \"'=([".contains(previous);
        is_in_path &= !" \"')],".contains(token);
        previous = token;
        let is_kept = match token {
            _ if is_in_path => false,
            " " => !masked.ends_with(' '),
            _ if is_word(token) => {
                let has_digit = token.bytes().any(|byte| byte.is_ascii_digit());
                // The name of an exception may be longer than any word.
                let is_name = !is_for_step && token.len() > WORD_CHARS_MAX;
                !has_digit && (is_name || !is_identifier(token)) && !DATE_WORDS.contains(&token)
            }
            _ if token.starts_with(char::is_alphabetic) => !is_for_step,
            _ => token.starts_with(|c: char| c.is_ascii_graphic()) && !"\"#;*".contains(token),
        };
        if is_for_step && masked.len() + token.len() > LINE_CHARS_MAX {
            break;
        }
        if is_kept { masked.push_str(token) } else { push_wildcard(&mut masked) }
    }
    masked.trim_matches(|c: char| !c.is_alphabetic()).to_owned()
}

/// Whether a line contains the parts of the pattern, in order.
pub(super) fn line_matches(pattern: &str, line: &str) -> bool {
    let mut parts = pattern.split('*');
    parts.try_fold(line, |rest, part| Some(rest.split_once(part)?.1)).is_some()
}

/// Whether the whole path matches. `*` does not cross a slash, and an empty pattern is any path.
pub fn path_matches(pattern: &str, path: &str) -> bool {
    let name_matches = |(pattern, name): (&str, &str)| {
        let Some((first, rest)) = pattern.split_once('*') else { return pattern == name };
        let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
        let inner = name.strip_prefix(first).and_then(|name| name.strip_suffix(last));
        inner.is_some_and(|inner| line_matches(middle, inner))
    };
    pattern.is_empty()
        || pattern.split('/').count() == path.split('/').count()
            && pattern.split('/').zip(path.split('/')).all(name_matches)
}

#[cfg(test)]
mod tests {
    use super::{line_matches, mask_line, mask_path, path_matches};
    use proptest::prelude::{prop_assert, proptest};

    #[test]
    fn what_differs_between_runs_is_masked() {
        for (path, masked) in [
            ("member/wal/0000000000000000-00000000000003e8.wal", "member/wal/*.wal"),
            ("version-2/log.100000001", "version-*/log.*"),
            ("raft/S-R3F-hJk2Lq9x/msgs/12.blk", "raft/S-R*F-*/msgs/*.blk"),
            ("currentEpoch.tmp", "currentEpoch.tmp"),
            (".tmpAbcdef", ".*"),
            ("S-R3F-yG5N7K21/a", "S-R*F-*/a"),
            ("S-R3F-whn4kdxa/a", "S-R*F-*/a"),
            ("index-0b9f3c1e-edab-4c1d-aeec-93d1f2a07b55.wt", "index-*.wt"),
            ("temp-rewriteaof-bg-812.aof", "temp-rewriteaof-bg-*.aof"),
        ] {
            assert_eq!(mask_path(path), masked);
        }
        for (line, masked) in [
            ("raft2026/01/02 10:11:12 INFO: 8e9e05c5 became leader", "INFO: * became leader"),
            ("7:M 26 Dec 2026 10:00:01.123 # DB saved; 10.0.0.2:63 ok", "M * DB saved* ok"),
            ("reading /home/ci/store/calm/wal in r/w mode", "reading * in r/w mode"),
        ] {
            assert_eq!(mask_line(line), masked);
        }
    }

    #[test]
    fn a_path_matches_as_a_whole() {
        assert!(path_matches("snap/*.snap", "snap/12.snap") && path_matches("", "a/b"));
        for path in ["snap/12.snap.db", "snap/old/12.snap", "x/snap/1.snap", "snap/snap"] {
            assert!(!path_matches("snap/*.snap", path), "{path}");
        }
    }

    proptest! {
        #[test]
        fn a_mask_matches_its_source_and_fits_into_a_step(text in "[a-cA-C0-2 ./*#;\":é\\t-]{0,150}") {
            let (path, line) = (mask_path(&text), mask_line(&text));
            prop_assert!(path_matches(&path, &text) && line_matches(&line, &text));
            prop_assert!(!path.contains([' ', ':', '#', ';', '"']) && !line.contains(['#', ';', '"']));
            prop_assert!(line.is_ascii() && !line.contains("  "));
        }
    }
}
