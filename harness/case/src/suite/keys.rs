//! The keys of a test in one table, of which the reader and the schema for editors are made.

use crate::backends::on::with_all_backends;
use harness_config::PartialSpec;

/// The verdicts that can be expected.
pub(super) const VERDICTS: [&str; 3] = ["valid", "invalid", "unknown"];

/// Flags that the suite gives by itself.
const TAKEN: [&str; 4] = ["store", "progress", "seed", "json"];

/// The keys that are no flags.
const OWN: [(&str, Takes, &str); 11] = [
    ("name", Takes::Name, "The test's name in results and filters"),
    (
        "target",
        Takes::System,
        "The system under test: a bundled system (tribunal list targets) or a system file",
    ),
    ("expect", Takes::Verdict, "The expected verdict"),
    ("hunt", Takes::Value, "Hunt for this duration instead of doing one run"),
    ("corpus", Takes::Value, "The corpus directory of a hunt"),
    ("known", Takes::Value, "The file or directory of known findings, for `hunt` and `verify`"),
    ("verify", Takes::Value, "Verify that the findings in this file or directory are fixed"),
    (
        "may-fail",
        Takes::Truth,
        "Whether the suite still passes if the verdict is not the expected one",
    ),
    ("seeds", Takes::Seeds, "Seeds, one for each run: numbers, or ranges such as \"1..20\""),
    ("matrix", Takes::Matrix, "A list of values for each key; every combination is a run"),
    ("profile", Takes::Profiles, "Overrides for tribunal suite --profile NAME"),
];

/// What may stand behind a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Takes {
    Name,
    System,
    Verdict,
    Truth,
    Seeds,
    Matrix,
    Profiles,
    /// What a flag of `tribunal run` takes.
    Value,
    /// `true` for a flag of `tribunal run` that takes nothing.
    Switch,
}

/// A key of a test.
#[derive(Clone, Debug)]
pub(super) struct Key {
    pub(super) name: String,
    pub(super) takes: Takes,
    /// A line for people.
    pub(super) about: String,
    /// The only values that there are, if they are few.
    pub(super) choices: Vec<String>,
}

impl Key {
    /// Whether it becomes words of the command line, so that its values can make a matrix.
    pub(super) fn is_of_a_run(&self) -> bool {
        matches!(self.takes, Takes::System | Takes::Value | Takes::Switch)
    }
}

/// Every key of a test.
#[derive(Debug)]
pub(super) struct Keys(Vec<Key>);

impl Keys {
    pub(super) fn new() -> Self {
        let own = OWN.into_iter().map(|(name, takes, about)| Key {
            name: name.to_owned(),
            takes,
            about: about.to_owned(),
            choices: Vec::new(),
        });
        let run = with_all_backends(PartialSpec::parser());
        let flags = run.get_arguments().filter(|flag| !flag.is_hide_set()).filter_map(|flag| {
            let name = flag.get_long().filter(|name| !TAKEN.contains(name))?;
            let takes_value = flag.get_action().takes_values();
            let choices = flag.get_possible_values().into_iter().filter(|_| takes_value);
            Some(Key {
                name: name.to_owned(),
                takes: if takes_value { Takes::Value } else { Takes::Switch },
                about: flag.get_help().map_or_default(ToString::to_string),
                choices: choices.map(|choice| choice.get_name().to_owned()).collect(),
            })
        });
        Self(own.chain(flags).collect())
    }

    pub(super) fn all(&self) -> &[Key] {
        &self.0
    }

    pub(super) fn find(&self, name: &str) -> Option<&Key> {
        self.0.iter().find(|key| key.name == name)
    }
}
