//! Recognises one secret, however each of its characters is escaped.
//!
//! Encoders disagree about which characters they escape, so no list of encoded forms is complete.
//! Instead every character may appear as itself, percent-encoded, behind a backslash, or as an HTML
//! entity. Base64 is a pattern of its own, whose characters may be escaped in the same ways.

use super::End;
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;

/// So many leading characters of a secret are masked whatever follows them.
const PREFIX_CHARS_MIN: usize = 12;

/// So many are masked where the text was cut off behind them.
pub(super) const CUT_CHARS_MIN: usize = 6;

/// Base64 may be wrapped after so many characters of a secret. With fewer, the end of an ordinary
/// line would often have to wait for the next line.
const WRAP_AFTER_CHARS: usize = 4;

/// The result of comparing a pattern with the start of some input.
pub(super) enum Match {
    /// So many bytes are to be masked; zero if it does not match.
    Bytes(usize),
    /// It depends on input that has not arrived yet.
    Undecided,
}

/// One way to write a character.
struct Spelling {
    bytes: Vec<u8>,
    /// Hexadecimal digits come in either case.
    ignores_case: bool,
}

/// A secret, as the spellings of each of its characters.
pub(super) struct Pattern {
    characters: Vec<Vec<Spelling>>,
    may_wrap: bool,
}

impl Pattern {
    pub(super) fn text(secret: &str) -> Self {
        Self { characters: secret.chars().map(spellings).collect(), may_wrap: false }
    }

    /// The secret within longer base64, at each of the three alignments. Characters at its edges
    /// that also depend on the neighbouring bytes are left out.
    pub(super) fn base64(secret: &str) -> Vec<Self> {
        let mut patterns = Vec::new();
        for offset in 0..3_usize {
            let encoded = STANDARD_NO_PAD.encode([&[0; 2][..offset], secret.as_bytes()].concat());
            let own = &encoded[(offset * 8).div_ceil(6)..(offset + secret.len()) * 8 / 6];
            // A line may also end before the pattern allows it: the next one has the rest.
            let tails = (1..WRAP_AFTER_CHARS).map(|skipped| &own[skipped..]);
            for text in tails.filter(|tail| tail.len() >= PREFIX_CHARS_MIN).chain([own]) {
                let characters = text.chars().map(base64_spellings).collect();
                patterns.push(Self { characters, may_wrap: true });
            }
        }
        patterns
    }

    pub(super) fn first_bytes(&self) -> impl Iterator<Item = u8> {
        self.characters.iter().take(1).flatten().map(|spelling| spelling.bytes[0])
    }

    pub(super) fn match_start(&self, input: &[u8], end: End) -> Match {
        // Several spellings may fit, such as `%` and `%25`, so all ends so far are followed.
        let mut ends = smallvec::SmallVec::<usize, 4>::from([0]);
        let mut masked = 0;
        for (matched, spellings) in self.characters.iter().enumerate() {
            let mut next = smallvec::SmallVec::new();
            for mut at in ends {
                if self.may_wrap && matched >= WRAP_AFTER_CHARS {
                    at += input[at..].iter().take(2).take_while(|b| b"\r\n".contains(b)).count();
                }
                let rest = &input[at..];
                let mut is_cut = rest.starts_with(b"...") || rest.starts_with("…".as_bytes());
                for spelling in spellings.iter().filter(|spelling| spelling.agrees_with(rest)) {
                    match end {
                        _ if spelling.bytes.len() <= rest.len() => {
                            next.push(at + spelling.bytes.len());
                        }
                        End::Open => return Match::Undecided,
                        End::Cut => is_cut = true,
                        End::Whole => {}
                    }
                }
                if is_cut && matched >= CUT_CHARS_MIN {
                    masked = masked.max(at);
                }
            }
            next.sort_unstable();
            next.dedup();
            let Some(longest) = next.last() else { break };
            if matched + 1 >= PREFIX_CHARS_MIN.min(self.characters.len()) {
                masked = masked.max(*longest);
            }
            ends = next;
        }
        Match::Bytes(masked)
    }
}

impl Spelling {
    /// Whether it equals the start of the input, as far as both go.
    fn agrees_with(&self, input: &[u8]) -> bool {
        let length = self.bytes.len().min(input.len());
        let (own, other) = (&self.bytes[..length], &input[..length]);
        if self.ignores_case { own.eq_ignore_ascii_case(other) } else { own == other }
    }
}

fn spellings(character: char) -> Vec<Spelling> {
    let plain = character.to_string();
    let bytes = |prefix: &str| plain.bytes().map(|byte| format!("{prefix}{byte:02x}")).collect();
    let units = |prefix: &str| -> String {
        let mut buffer = [0; 2];
        let units = character.encode_utf16(&mut buffer).iter();
        units.map(|unit| format!("{prefix}{unit:04x}")).collect()
    };
    let mut hexadecimal: Vec<String> = vec![bytes("%"), units("\\u")];
    let mut exact = vec![plain.clone()];
    if !character.is_ascii_alphanumeric() {
        let code = u32::from(character);
        // Escaping is often done twice: a URL in a URL, JSON in JSON.
        hexadecimal.extend([bytes("%25"), units("\\\\u"), bytes("\\x"), format!("&#x{code:x};")]);
        let escaped = match character {
            '\n' => 'n',
            '\r' => 'r',
            '\t' => 't',
            other => other,
        };
        exact.extend((1..=3).map(|count| format!("{}{escaped}", "\\".repeat(count))));
        exact.push(format!("&#{code};"));
        let others = [(' ', "+"), ('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;")];
        exact.extend(others.iter().filter(|(of, _)| *of == character).map(|(_, s)| (*s).into()));
    }
    let exact = exact.into_iter().map(|text| (text, false));
    let all = exact.chain(hexadecimal.into_iter().map(|text| (text, true)));
    all.map(|(text, ignores_case)| Spelling { bytes: text.into_bytes(), ignores_case }).collect()
}

/// The same, in the standard alphabet and in that for URLs.
fn base64_spellings(character: char) -> Vec<Spelling> {
    let in_urls = match character {
        '+' => Some('-'),
        '/' => Some('_'),
        _ => None,
    };
    in_urls.into_iter().chain([character]).flat_map(spellings).collect()
}
