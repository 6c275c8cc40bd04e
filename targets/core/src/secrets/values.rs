//! Masks the results of operations for storage, so that equal values stay equal and different ones
//! stay different.

use super::credentials::credentials_in;
use super::pattern::CUT_CHARS_MIN;
use super::{End, MASK, Secrets, mask, registered};
use parking_lot::Mutex;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

/// The label of each masked value, by a hash with a random key. The hash itself is not stored,
/// because a simulation has to store the same history each time.
static LABELS: LazyLock<Mutex<HashMap<u64, usize, RandomState>>> = LazyLock::new(Mutex::default);

/// Which parts of a value the system under test has chosen freely.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parts {
    /// Its numbers and field names are Tribunal's own, and equal a secret only by chance.
    Strings,
    All,
}

/// Replaces each part that has a secret by its masked text and a label, as in `token=***#7`. Says
/// whether there was any.
pub fn mask_value(value: &mut Value, parts: Parts) -> bool {
    let masked = match value {
        Value::String(text) => labelled(text),
        Value::Number(number) if parts == Parts::All => {
            let is_secret = mask(&number.to_string()) == MASK;
            is_secret.then(|| format!("{MASK}#{}", label_of(value)))
        }
        Value::Array(items) => {
            return items.iter_mut().fold(false, |any, item| mask_value(item, parts) | any);
        }
        Value::Object(fields) => {
            let mut has_secret = false;
            for (name, mut field) in std::mem::take(fields) {
                let masked_name = (parts == Parts::All).then(|| labelled(&name)).flatten();
                has_secret |= mask_value(&mut field, parts) | masked_name.is_some();
                fields.insert(masked_name.unwrap_or(name), field);
            }
            return has_secret;
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => None,
    };
    masked.map(|masked| *value = masked.into()).is_some()
}

/// A string as [`mask_value`] gives it, if it has a secret.
pub fn labelled(text: &str) -> Option<String> {
    let Cow::Owned(masked) = mask(text) else { return None };
    Some(format!("{masked}#{}", label_of(&text.into())))
}

fn label_of(value: &Value) -> usize {
    let mut labels = LABELS.lock();
    let (hash, next) = (labels.hasher().hash_one(value), labels.len() + 1);
    *labels.entry(hash).or_insert(next)
}

/// Masks sentences that quote values. A quotation may end within a credential, whose syntax then no
/// longer gives it away.
#[derive(Debug)]
pub struct QuotationMask(Secrets);

impl QuotationMask {
    /// `quoted` are the whole texts that the sentences may quote.
    pub fn new<'a>(quoted: impl Iterator<Item = &'a str>) -> Self {
        let mut values = registered().map_or_default(|secrets| secrets.values.clone());
        for text in quoted {
            values.extend(credentials_in(text).into_iter().map(|range| text[range].to_owned()));
        }
        Self(Secrets::new(values).unwrap_or_default())
    }

    /// A string that is quoted whole gets its label, so that two which differ still look different.
    pub fn apply(&self, sentence: &str) -> String {
        let whole = self.0.mask_with_credentials(sentence, End::Cut);
        let masked =
            String::from_iter(whole.split_inclusive("...").map(|it| self.mask_remnant(it)));
        // A secret may itself contain a quotation mark.
        if masked.matches('"').count() != sentence.matches('"').count() {
            return masked;
        }
        let with_label = |(position, (part, shown)): (usize, (&str, &str))| {
            let is_whole_quotation = position % 2 == 1 && !part.contains("...");
            match is_whole_quotation && part != shown {
                true => format!("{shown}#{}", label_of(&part.into())),
                false => shown.to_owned(),
            }
        };
        let parts = sentence.split('"').zip(masked.split('"'));
        Vec::from_iter(parts.enumerate().map(with_label)).join("\"")
    }

    /// Masks the beginning of a secret before a final `...`, also one that is too short to count as
    /// a secret elsewhere.
    fn mask_remnant<'a>(&self, piece: &'a str) -> Cow<'a, str> {
        let Some(kept) = piece.strip_suffix("...") else { return piece.into() };
        let beginnings = self.0.values.iter().flat_map(|value| {
            value.char_indices().take(CUT_CHARS_MIN).skip(2).map(|(end, _)| &value[..end])
        });
        match beginnings.filter_map(|it| kept.strip_suffix(it)).min_by_key(|it| it.len()) {
            Some(before) => format!("{before}{MASK}...").into(),
            None => piece.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Parts, QuotationMask, mask_value};
    use serde_json::{Value, json};

    fn masked(mut value: Value) -> Value {
        mask_value(&mut value, Parts::All);
        value
    }

    proptest::proptest! {
        #[test]
        fn masking_preserves_equality(one in "[ab]{1,2}", other in "[ab]{1,2}") {
            let link = |token: &str| json!({ format!("/?token={token}"): [format!("/?token={token}")] });
            proptest::prop_assert_eq!(masked(link(&one)) == masked(link(&other)), one == other);
            proptest::prop_assert!(!masked(link(&one)).to_string().contains(['a', 'b']));
        }
    }

    #[test]
    fn a_sentence_quotes_a_string_as_the_history_has_it() {
        let [one, other] = ["/?token=one", "/?token=other"].map(Value::from);
        let sentence = QuotationMask::new([].into_iter()).apply(&format!("{one}, but {other}"));
        assert_eq!(sentence, format!("{}, but {}", masked(one), masked(other)));
    }

    #[test]
    fn a_quotation_that_ends_within_a_password_does_not_show_it() {
        let mask = QuotationMask::new(["db://ann:made-up-password@host"].into_iter());
        assert_eq!(
            mask.apply("it read db://ann:made-up-p... twice"),
            "it read db://ann:***... twice"
        );
        assert_eq!(mask.apply("db://ann:mad..."), "db://ann:***...");
    }
}
