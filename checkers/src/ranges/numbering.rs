//! Numbers for the keys and values that are no integers, since the checks work on integers.

use rustc_hash::FxHashMap;
use serde_json::Value;

/// The numbers of other values begin here. Integers in that range are numbered too.
const FIRST_NUMBERED: i64 = i64::MIN + 1;
const NUMBERED_MAX: i64 = 1 << 32;

#[derive(Debug, Default)]
pub(super) struct Numbering {
    keys: Keys,
    values: Vec<Value>,
    numbers: FxHashMap<Value, i64>,
}

#[derive(Debug, Default)]
enum Keys {
    #[default]
    Integers,
    /// A first pass gathers the texts, and its numbers mean nothing.
    Gathering(Vec<String>),
    /// In the order of their bytes.
    Texts(Vec<String>),
}

impl Numbering {
    /// For a first pass over a history whose keys are texts.
    pub(super) fn gathering_texts() -> Self {
        Self { keys: Keys::Gathering(Vec::new()), ..Self::default() }
    }

    /// For the second pass, in which the numbers of the keys have their order.
    pub(super) fn with_ordered_keys(mut self) -> Self {
        if let Keys::Gathering(mut texts) = self.keys {
            texts.sort_unstable();
            texts.dedup();
            self.keys = Keys::Texts(texts);
        }
        self
    }

    /// Nothing if its type is not that of the other keys.
    pub(super) fn key(&mut self, key: &Value) -> Option<i64> {
        match &mut self.keys {
            Keys::Integers => key.as_i64(),
            Keys::Gathering(texts) => {
                texts.push(key.as_str()?.to_owned());
                Some(0)
            }
            Keys::Texts(texts) => {
                let text = key.as_str()?;
                texts.binary_search_by(|it| it.as_str().cmp(text)).ok()?.try_into().ok()
            }
        }
    }

    /// Nothing for nil, which is no value.
    pub(super) fn value(&mut self, value: &Value) -> Option<i64> {
        match value.as_i64() {
            _ if value.is_null() => None,
            Some(number) if number >= FIRST_NUMBERED + NUMBERED_MAX => Some(number),
            _ => Some(*self.numbers.entry(value.clone()).or_insert_with(|| {
                self.values.push(value.clone());
                FIRST_NUMBERED + (self.values.len() - 1) as i64
            })),
        }
    }

    /// The key as it was recorded.
    pub(super) fn recorded_key(&self, key: i64) -> Value {
        let text = match &self.keys {
            Keys::Texts(texts) => usize::try_from(key).ok().and_then(|at| texts.get(at)),
            _ => None,
        };
        text.map_or(key.into(), |text| text.as_str().into())
    }

    /// The value as it was recorded.
    pub(super) fn recorded_value(&self, value: Option<i64>) -> Value {
        let Some(value) = value else { return Value::Null };
        let position = value.checked_sub(FIRST_NUMBERED).and_then(|it| usize::try_from(it).ok());
        position.and_then(|at| self.values.get(at)).cloned().unwrap_or(value.into())
    }
}
