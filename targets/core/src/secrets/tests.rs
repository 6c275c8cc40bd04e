//! Secrets in every encoding, split at every position.

use super::{End, MaskingWriter, Secrets};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use checkers_core::integrity::unreadable;
use std::io::Write;
use std::sync::Arc;

const SECRET: &str = "k9/\"Ü %+~>?z";

fn secrets(values: &[&str]) -> Arc<Secrets> {
    let values = values.iter().map(|value| (*value).to_owned()).collect();
    Arc::new(Secrets::new(values).expect("a value is long enough"))
}

fn written<'a>(secrets: &Arc<Secrets>, pieces: impl IntoIterator<Item = &'a [u8]>) -> String {
    let mut log = Vec::new();
    let mut writer = MaskingWriter::with(&mut log, Some(Arc::clone(secrets)));
    for piece in pieces {
        writer.write_all(piece).expect("memory can be written");
    }
    drop(writer);
    String::from_utf8_lossy(&log).into_owned()
}

#[test]
fn every_encoding_is_masked_wherever_the_output_is_split() {
    let secrets = secrets(&[SECRET]);
    for form in [
        SECRET,
        "k9%2F%22%C3%9C%20%25%2B~%3E%3Fz",
        "k9/%22%c3%9c+%25%2b%7e%3e%3fz",
        "k9%252F%2522%25C3%259C%2520%2525%252B~%253E%253Fz",
        r#"k9/\"Ü %+~>?z"#,
        r#"k9\/\"\u00dc %+~\u003e?z"#,
        r#"k9/\\\"\\u00DC %+~>?z"#,
        r#"k9/"\xc3\x9c %+~>?z"#,
        "k9/&quot;Ü %+~&gt;?z",
    ] {
        let line = format!("kk9 <{form}> k9\n");
        for at in 0..line.len() {
            let pieces: [&[u8]; 2] = line.as_bytes().split_at(at).into();
            assert_eq!(written(&secrets, pieces), "kk9 <***> k9\n", "{form} split at {at}");
        }
        assert_eq!(written(&secrets, line.as_bytes().chunks(1)), "kk9 <***> k9\n", "{form}");
    }
}

#[test]
fn base64_is_masked_at_every_alignment_and_when_it_is_wrapped() {
    let secrets = secrets(&[SECRET]);
    for user in ["", "a:", "ab:", "abc:"] {
        let login = format!("{user}{SECRET}");
        // What encodes the user, and one character at each edge of the secret, may stay.
        let left_max = (user.len() * 8).div_ceil(6) + 1;
        let left = |masked: &str| masked.replace(['*', '=', '\n'], "").len();
        for encoded in [STANDARD.encode(&login), URL_SAFE_NO_PAD.encode(&login)] {
            let escaped = encoded.replace('+', "%2B").replace('/', "\\/");
            let masked = written(&secrets, escaped.as_bytes().chunks(3));
            assert!(left(&masked) <= left_max, "{encoded}: {masked}");
            for at in 1..encoded.len() {
                let wrapped = format!("{}\n{}", &encoded[..at], &encoded[at..]);
                let masked = written(&secrets, [wrapped.as_bytes()]);
                assert!(left(&masked) <= left_max + 3, "{wrapped}: {masked}");
            }
        }
    }
}

#[test]
fn parts_and_overlaps_of_secrets_are_masked() {
    let secrets = secrets(&["Bearer 0123456789abcdef\n", "left-shared", "shared-right"]);
    for (text, masked) in [
        ("token=0123456789abcdef.", "token=***."),
        ("got 0123456789abc (cut)", "got *** (cut)"),
        ("got 0123456… and 0123456...", "got ***… and ***..."),
        ("left-shared-right", "***"),
        ("Bearer 0123 left", "Bearer 0123 left"),
    ] {
        assert_eq!(secrets.mask(text, End::Whole), masked);
    }
    assert_eq!(written(&secrets, [&b"killed in 0123456"[..]]), "killed in ***");
}

#[test]
fn a_whole_line_is_written_at_once() {
    let secrets = secrets(&[SECRET]);
    for last in (b' '..=b'~').map(char::from) {
        let line = format!("fatal: {last}\n");
        let mut writer = MaskingWriter::with(Vec::new(), Some(Arc::clone(&secrets)));
        writer.write_all(line.as_bytes()).unwrap();
        assert_eq!(writer.inner, line.as_bytes());
    }
}

#[test]
fn very_short_values_are_no_secrets() {
    assert!(Secrets::new(vec![String::new(), "3".into(), "yes".into()]).is_none());
}

#[test]
fn an_error_keeps_its_label_and_loses_secrets_that_were_cut() {
    let secrets = secrets(&["append", "response", "80808080"]);
    assert_eq!(secrets.mask_error("500: append or 808080"), "500: *** or ***");
    assert_eq!(secrets.mask_error(&unreadable("no response")), unreadable("no ***"));
    assert_eq!(secrets.mask_error("key 808080...; try again"), "key ***...; try again");
    assert_eq!(secrets.shorten_error("key 80808080", 7), "key ...");
    assert_eq!(secrets.shorten_error("db://ann:made-up-password@host", 15), "db://ann:...");
}
