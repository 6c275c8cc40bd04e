//! Keeps secrets out of text that is stored and run again, where a mask could not be reversed.

use super::{SECRET_BYTES_MIN, mask_declared};
use parking_lot::RwLock;
use std::collections::BTreeMap;

/// The value of each placeholder of the system file. A stored text can read no other variable.
static VALUES: RwLock<BTreeMap<String, String>> = RwLock::new(BTreeMap::new());

pub(super) fn register<'a>(names: impl Iterator<Item = &'a str>) {
    let values = names.filter_map(|it| Some((format!("{{env:{it}}}"), std::env::var(it).ok()?)));
    VALUES.write().extend(values);
}

/// Replaces each secret by its `{env:NAME}`. An encoded or partial one is masked.
pub fn with_placeholders(text: &str) -> String {
    let values = VALUES.read();
    let secrets = values.iter().filter(|(_, value)| value.len() >= SECRET_BYTES_MIN);
    let replacements = secrets.flat_map(|(name, value)| [(value, name), (name, name)]);
    replace_all(text, &replacements, |between| mask_declared(between).into_owned())
}

/// The reverse of [`with_placeholders`], with the values of this process.
pub fn fill_placeholders(text: &str) -> String {
    let values = VALUES.read();
    replace_all(text, &values.iter(), str::to_owned)
}

/// In one pass, so that no replacement is searched again. The longest match wins.
fn replace_all<'a>(
    mut text: &str,
    replacements: &(impl Iterator<Item = (&'a String, &'a String)> + Clone),
    convert_rest: fn(&str) -> String,
) -> String {
    let mut result = String::new();
    loop {
        let matches =
            replacements.clone().filter_map(|(from, to)| Some((text.find(from)?, from, to)));
        let first = matches.min_by_key(|(at, from, _)| (*at, std::cmp::Reverse(from.len())));
        let Some((at, from, to)) = first else { return result + &convert_rest(text) };
        result = result + &convert_rest(&text[..at]) + to;
        text = &text[at + from.len()..];
    }
}

#[cfg(test)]
mod tests {
    use super::{VALUES, fill_placeholders, with_placeholders};

    proptest::proptest! {
        #[test]
        fn a_stored_text_has_no_secret_and_reads_back(text in "(WORD|WORDS|é| |\\{env:HOME\\}){0,8}") {
            let values = [("{env:PASSWORD}", "WORD"), ("{env:B}", "WORDS")];
            VALUES.write().extend(values.map(|(name, value)| (name.into(), value.into())));
            let stored = with_placeholders(&text);
            assert!(!stored.replace("{env:PASSWORD}", "").contains("WORD"));
            assert_eq!((fill_placeholders(&stored), with_placeholders(&stored)), (text, stored));
        }
    }
}
