//! What a reader must know about a run beside its verdict.

use checkers_core::reason::Reason;
use serde::{Deserialize, Serialize};

/// The label of a limit. It also names those among [`crate::RunFacts::options`].
pub const NOT_TESTED: &str = "not tested";

pub(crate) const WARNING: &str = "warning";
const ACCEPTED_WARNING: &str = "accepted warning";
const NOTE: &str = "note";

/// The warnings, limits and notes of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Warnings {
    /// Problems that the user can mend. `--deny-warnings` fails on these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The warnings whose codes the user has accepted. They never fail a run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted_warnings: Vec<String>,
    /// Limits of the environment, or of what can be observed. They never fail a run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_tested: Vec<String>,
    /// Facts about what the run did. They never fail it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// In a suite's results, why the test's verdict is unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<Reason>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    codes: Vec<Coded>,
}

/// The code of a statement.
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

    /// Adds limits, which are listed under "Not tested".
    pub fn not_tested(&mut self, code: Reason, texts: impl IntoIterator<Item = String>) {
        for text in texts {
            self.not_tested.push(text.clone());
            self.codes.push(Coded { code, text });
        }
    }

    /// Moves the warnings with one of these codes to [`Self::accepted_warnings`].
    pub fn accept(&mut self, codes: &[Reason]) {
        for text in std::mem::take(&mut self.warnings) {
            match codes.contains(&self.code_of(&text)) {
                true => self.accepted_warnings.push(text),
                false => self.warnings.push(text),
            }
        }
    }

    /// The text of a warning, followed by the code that accepts it.
    pub fn with_code(&self, text: &str) -> String {
        format!("{text} [{}]", self.code_of(text).code())
    }

    /// The first statement with this code.
    pub fn find(&self, code: Reason) -> Option<&str> {
        self.labelled().map(|(_, text)| text).find(|text| self.code_of(text) == code)
    }

    /// The code of one of its statements.
    pub fn code_of(&self, text: &str) -> Reason {
        let coded = self.codes.iter().find(|coded| coded.text == text);
        coded.map_or_else(|| Reason::of_uncoded(text), |coded| coded.code)
    }

    /// Whether a statement has this code.
    pub fn has(&self, code: Reason) -> bool {
        self.find(code).is_some()
    }

    /// Whether there is no statement of any kind.
    pub fn is_empty(&self) -> bool {
        self.labelled().next().is_none()
    }

    /// Adds those of another source.
    pub fn append(&mut self, other: Self) {
        self.warnings.extend(other.warnings);
        self.accepted_warnings.extend(other.accepted_warnings);
        self.not_tested.extend(other.not_tested);
        self.notes.extend(other.notes);
        self.reasons.extend(other.reasons);
        self.codes.extend(other.codes);
    }

    /// Every text with its label, in this order: `warning`, `accepted warning`, `not tested` and
    /// `note`.
    pub fn labelled(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let lists = [
            (WARNING, &self.warnings),
            (ACCEPTED_WARNING, &self.accepted_warnings),
            (NOT_TESTED, &self.not_tested),
            (NOTE, &self.notes),
        ];
        lists.into_iter().flat_map(|(label, texts)| texts.iter().map(move |it| (label, &**it)))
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

    #[test]
    fn only_warnings_with_an_accepted_code_are_accepted() {
        let mut all = Warnings::default();
        all.not_tested(Reason::NoRetries, ["a limit".to_owned()]);
        all.warn(Reason::NoRetries, ["accepted".to_owned()]);
        all.warn(Reason::LateExit, ["denied".to_owned()]);
        all.accept(&[Reason::NoRetries]);
        let stored: Warnings = from_value(json!(all)).unwrap();
        let expected =
            [("warning", "denied"), ("accepted warning", "accepted"), ("not tested", "a limit")];
        assert_eq!(Vec::from_iter(stored.labelled()), expected);
        assert_eq!(stored.with_code("denied"), "denied [late-exit]");
    }
}
