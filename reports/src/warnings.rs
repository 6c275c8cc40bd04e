//! What a reader must know about a run beside its verdict.

use checkers_core::reason::Reason;
use serde::{Deserialize, Serialize};

/// In the order in which statements are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StatementKind {
    /// A problem that the user can mend. Only these fail a run, under `--deny-warnings`.
    Warning,
    /// A warning whose code the user has accepted.
    AcceptedWarning,
    /// A limit of the environment, or of what can be observed.
    NotTested,
    /// A fact about what the run did.
    Note,
}

impl StatementKind {
    pub const ALL: [Self; 4] = [Self::Warning, Self::AcceptedWarning, Self::NotTested, Self::Note];

    pub fn label(self) -> &'static str {
        match self {
            Self::Warning => "warning",
            Self::AcceptedWarning => "accepted warning",
            Self::NotTested => "not tested",
            Self::Note => "note",
        }
    }
}

/// One warning, limit or note.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    pub kind: StatementKind,
    pub code: Reason,
    pub text: String,
}

impl Statement {
    /// Its text, followed by the code that accepts a warning.
    pub fn with_code(&self) -> String {
        format!("{} [{}]", self.text, self.code.code())
    }
}

/// The statements of one run. As JSON, it has a list of texts for each kind, and their `codes`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Lists", into = "Lists")]
pub struct Warnings {
    /// By kind, and then in the order in which they were added.
    statements: Vec<Statement>,
}

impl Warnings {
    pub fn warn(&mut self, code: Reason, texts: impl IntoIterator<Item = String>) {
        self.add(StatementKind::Warning, code, texts);
    }

    pub fn note(&mut self, code: Reason, texts: impl IntoIterator<Item = String>) {
        self.add(StatementKind::Note, code, texts);
    }

    pub fn not_tested(&mut self, code: Reason, texts: impl IntoIterator<Item = String>) {
        self.add(StatementKind::NotTested, code, texts);
    }

    fn add(&mut self, kind: StatementKind, code: Reason, texts: impl IntoIterator<Item = String>) {
        texts.into_iter().for_each(|text| self.insert(Statement { kind, code, text }));
    }

    fn insert(&mut self, statement: Statement) {
        let position = self.statements.partition_point(|it| it.kind <= statement.kind);
        self.statements.insert(position, statement);
    }

    /// Adds those of another source.
    pub fn append(&mut self, other: Self) {
        other.statements.into_iter().for_each(|statement| self.insert(statement));
    }

    /// Accepts the warnings that have one of these codes.
    pub fn accept(&mut self, codes: &[Reason]) {
        let is_accepted =
            |it: &mut Statement| it.kind == StatementKind::Warning && codes.contains(&it.code);
        for statement in Vec::from_iter(self.statements.extract_if(.., is_accepted)) {
            self.insert(Statement { kind: StatementKind::AcceptedWarning, ..statement });
        }
    }

    pub fn retain(&mut self, keep: impl FnMut(&Statement) -> bool) {
        self.statements.retain(keep);
    }

    pub fn all(&self) -> &[Statement] {
        &self.statements
    }

    pub fn of_kind(&self, kind: StatementKind) -> impl Iterator<Item = &Statement> {
        self.statements.iter().filter(move |it| it.kind == kind)
    }

    pub fn texts(&self, kind: StatementKind) -> Vec<String> {
        self.of_kind(kind).map(|it| it.text.clone()).collect()
    }

    /// The warnings that are not accepted, each with its code.
    pub fn unaccepted(&self) -> Vec<String> {
        self.of_kind(StatementKind::Warning).map(Statement::with_code).collect()
    }

    pub fn has_unaccepted(&self) -> bool {
        self.of_kind(StatementKind::Warning).next().is_some()
    }

    /// The text of the first statement with this code.
    pub fn find(&self, code: Reason) -> Option<&str> {
        self.statements.iter().find(|it| it.code == code).map(|it| it.text.as_str())
    }

    pub fn has(&self, code: Reason) -> bool {
        self.find(code).is_some()
    }

    /// Whether there is no statement of any kind.
    pub fn is_empty(&self) -> bool {
        self.statements.is_empty()
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Lists {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    accepted_warnings: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_tested: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    codes: Vec<Coded>,
}

#[derive(Serialize, Deserialize)]
struct Coded {
    code: Reason,
    text: String,
}

impl From<Warnings> for Lists {
    fn from(all: Warnings) -> Self {
        let [warnings, accepted_warnings, not_tested, notes] =
            StatementKind::ALL.map(|it| all.texts(it));
        let codes =
            all.statements.into_iter().map(|Statement { code, text, .. }| Coded { code, text });
        Self { warnings, accepted_warnings, not_tested, notes, codes: codes.collect() }
    }
}

impl From<Lists> for Warnings {
    fn from(Lists { warnings, accepted_warnings, not_tested, notes, codes }: Lists) -> Self {
        let mut statements = Vec::new();
        for (kind, texts) in
            StatementKind::ALL.into_iter().zip([warnings, accepted_warnings, not_tested, notes])
        {
            for text in texts {
                let coded = codes.iter().find(|coded| coded.text == text);
                let code = coded.map_or_else(
                    || checkers_core::history::format_1::reason_of_warning(&text),
                    |coded| coded.code,
                );
                statements.push(Statement { kind, code, text });
            }
        }
        Self { statements }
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
        assert_eq!(
            Vec::from_iter(stored.all().iter().map(|it| (it.kind.label(), &*it.text))),
            expected
        );
        assert_eq!(stored.unaccepted(), ["denied [late-exit]"]);
    }
}
