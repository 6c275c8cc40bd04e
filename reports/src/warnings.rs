//! What a reader must know about a run beside its verdict.

use checkers_core::reason::Reason;
use serde::{Deserialize, Serialize};

/// The warnings and notes of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Warnings {
    /// The run did not test what was requested, and the user can change that. `--deny-warnings`
    /// fails on these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Limits that cost no requested coverage. They are shown and never fail a run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// In a suite's results, why the test's verdict is unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<Reason>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    codes: Vec<Coded>,
}

/// The code of a warning or a note.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Coded {
    code: Reason,
    text: String,
}

impl Warnings {
    /// Adds warnings.
    pub fn warn(&mut self, code: Reason, texts: impl IntoIterator<Item = String>) {
        for text in texts {
            self.warnings.push(text.clone());
            self.codes.push(Coded { code, text });
        }
    }

    /// Adds notes.
    pub fn note(&mut self, code: Reason, texts: impl IntoIterator<Item = String>) {
        for text in texts {
            self.notes.push(text.clone());
            self.codes.push(Coded { code, text });
        }
    }

    /// The first warning or note with this code.
    pub fn find(&self, code: Reason) -> Option<&str> {
        self.labelled().map(|(_, text)| text).find(|text| self.code_of(text) == code)
    }

    /// The code of one of its warnings or notes.
    pub fn code_of(&self, text: &str) -> Reason {
        let coded = self.codes.iter().find(|coded| coded.text == text);
        coded.map_or_else(|| Reason::of_uncoded(text), |coded| coded.code)
    }

    /// Whether a warning or a note has this code.
    pub fn has(&self, code: Reason) -> bool {
        self.find(code).is_some()
    }

    /// Whether there is neither a warning nor a note.
    pub fn is_empty(&self) -> bool {
        self.warnings.is_empty() && self.notes.is_empty()
    }

    /// Adds those of another source.
    pub fn append(&mut self, other: Self) {
        self.warnings.extend(other.warnings);
        self.notes.extend(other.notes);
        self.reasons.extend(other.reasons);
        self.codes.extend(other.codes);
    }

    /// Every text with its label, `warning` or `note`; warnings first.
    pub fn labelled(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let warnings = self.warnings.iter().map(|text| ("warning", text.as_str()));
        warnings.chain(self.notes.iter().map(|text| ("note", text.as_str())))
    }
}

#[cfg(test)]
mod tests {
    use super::{Reason, Warnings};
    use serde_json::{from_value, json};

    #[test]
    fn a_stored_code_counts_and_a_releases_text_stands_in_for_it() {
        let text = "the run was stopped early: 2 nodes are down";
        let released: Warnings = from_value(json!({ "warnings": [text] })).unwrap();
        assert_eq!(released.find(Reason::StoppedEarly), Some(text));
        let mut current = Warnings::default();
        current.note(Reason::Repeatable, [text.to_owned()]);
        let stored: Warnings = from_value(json!(current)).unwrap();
        assert!(stored.has(Reason::Repeatable) && !stored.has(Reason::StoppedEarly));
        let later = json!({ "notes": ["x"], "codes": [{ "code": "new-code", "text": "x" }] });
        assert!(from_value::<Warnings>(later).unwrap().has(Reason::Other));
    }
}
