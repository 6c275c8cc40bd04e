//! The value of `--set sql=`.

use super::super::ConfigError;
use serde::{Deserialize, Serialize};
use targets_core::seed::Stream;
use targets_core::system::TargetOption;

pub(super) const TABLES: &str = "tables";
pub(super) const INDEXES: &str = "indexes";
pub(super) const PREDICATES: &str = "predicates";
pub(super) const UPDATE_INSERT: &str = "update-insert";
pub(super) const INSERT_UPDATE: &str = "insert-update";
pub(super) const MERGE: &str = "merge";
pub(super) const SAVEPOINTS: &str = "savepoints";
pub(super) const PAUSES: &str = "pauses";
const ALL: [&str; 8] =
    [TABLES, INDEXES, PREDICATES, UPDATE_INSERT, INSERT_UPDATE, MERGE, SAVEPOINTS, PAUSES];

/// The forms that transactions may take beside the plain one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SqlForms(pub(super) Vec<String>);

impl SqlForms {
    /// The option that selects them.
    pub const OPTION: TargetOption = TargetOption {
        name: "sql",
        takes: "plain, all, or a list of forms",
        default: "plain; random in a hunt",
        about: "The SQL forms of transactions; see docs/reference/clients.md.",
    };

    /// A random value of the option.
    pub fn draw(stream: &mut Stream) -> String {
        let chosen = Vec::from_iter(ALL.into_iter().filter(|_| stream.below(5) < 2));
        if chosen.is_empty() { "plain".to_owned() } else { chosen.join(",") }
    }

    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let all = Vec::from(ALL.map(str::to_owned));
        let form = |name: &str| match ALL.contains(&name) {
            true => Ok(name.to_owned()),
            false => Err(ConfigError::UnknownName {
                kind: "SQL form",
                name: name.to_owned(),
                known: all.clone(),
            }),
        };
        Ok(Self(match text {
            "plain" => Vec::new(),
            "all" => all,
            _ => text.split(',').map(str::trim).map(form).collect::<Result<_, _>>()?,
        }))
    }

    pub fn is_plain(&self) -> bool {
        self.0.is_empty()
    }
}
