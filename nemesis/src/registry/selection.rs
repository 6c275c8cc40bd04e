//! The parser of `--faults`: faults, groups, aliases, `FAULT@TARGET`, `default` and `-EXCLUDED`.

use super::{FaultType, display_name, find, members, names, stored_name};
use crate::catalogue::Entry;
use crate::plan::{PlanError, expand_where};
use std::collections::BTreeMap;
use targets_core::environment::Capabilities;
use targets_core::user_input::nearest;

/// Stands for the faults that a command injects without `--faults`.
pub const DEFAULT: &str = "default";

const NONE: &str = "none";

/// The values of `--faults`, with stored names in place of aliases.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct FaultSelection {
    requested: Vec<String>,
    excluded: Vec<String>,
}

/// Why values of `--faults` are refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SelectionError {
    /// No fault, group or command has this name.
    #[error(
        "unknown fault {name:?}{}\nsee: tribunal list faults",
        nearest.as_ref().map_or_default(|it| format!("; did you mean {it:?}?"))
    )]
    Unknown {
        /// What was written.
        name: String,
        /// The most similar known name.
        nearest: Option<String>,
    },
    /// `none` or an empty name stands beside another value.
    #[error("\"none\" and empty names cannot be combined with other faults")]
    NoneWithOthers,
    /// An exclusion has a target, or is not the name of a fault.
    #[error("{0:?} cannot be excluded: name a fault or a group, without a target")]
    NotExcludable(String),
    /// The exclusions leave nothing of a requested value.
    #[error(
        "the exclusions leave no fault of `{0}`; a fault that includes an excluded one is excluded \
         too\nsee: tribunal show {0}\nto run without faults: --faults none"
    )]
    NothingLeft(String),
}

impl FaultSelection {
    /// `commands` are the names of the user's own faults. Exclusions alone apply to [`DEFAULT`].
    ///
    /// # Errors
    /// An unknown name, or values that contradict each other.
    pub fn parse(values: &[String], commands: &[&str]) -> Result<Self, SelectionError> {
        if values.len() > 1 && values.iter().any(|value| value == NONE || value.is_empty()) {
            return Err(SelectionError::NoneWithOthers);
        }
        let mut selection = Self::default();
        for value in values.iter().filter(|value| *value != NONE) {
            match value.strip_prefix('-').filter(|_| !commands.contains(&value.as_str())) {
                Some(name) if name.contains('@') || [DEFAULT, NONE, ""].contains(&name) => {
                    return Err(SelectionError::NotExcludable(name.to_owned()));
                }
                Some(name) => selection.excluded.push(resolve(name, commands)?.to_owned()),
                None if value == DEFAULT => selection.requested.push(value.clone()),
                None => {
                    let (name, target) = value.split_at(without_target(value).len());
                    selection.requested.push([resolve(name, commands)?, target].concat());
                }
            }
        }
        if selection.requested.is_empty() && !selection.excluded.is_empty() {
            selection.requested.push(DEFAULT.to_owned());
        }
        match selection.requested.iter().find(|value| selection.excludes(value)) {
            Some(value) => {
                Err(SelectionError::NothingLeft(display_name(without_target(value)).to_owned()))
            }
            None => Ok(selection),
        }
    }

    /// The values that are not exclusions.
    pub fn requested(&self) -> &[String] {
        &self.requested
    }

    /// The other values, each with its hyphen.
    pub fn exclusions(&self) -> impl Iterator<Item = String> {
        self.excluded.iter().map(|name| format!("-{name}"))
    }

    /// Whether it asks for the command's default faults.
    pub fn has_default(&self) -> bool {
        self.requested.iter().any(|value| value == DEFAULT)
    }

    /// The values that parse to this selection.
    pub fn values(&self) -> Vec<String> {
        self.values_with_default(&[DEFAULT.to_owned()])
    }

    /// The same with [`DEFAULT`] replaced by those of `defaults` that are not excluded.
    pub fn values_with_default(&self, defaults: &[String]) -> Vec<String> {
        let mut values = Vec::new();
        for value in &self.requested {
            match value == DEFAULT {
                true => values.extend(
                    defaults.iter().filter(|it| *it != NONE && !self.excludes(it)).cloned(),
                ),
                false => values.push(value.clone()),
            }
        }
        if values.iter().all(|value| value.starts_with('-')) {
            return vec![NONE.to_owned()];
        }
        values.extend(self.exclusions());
        values
    }

    /// Whether nothing of this fault, group or command may be injected.
    pub fn excludes(&self, value: &str) -> bool {
        if self.excluded.is_empty() {
            return false;
        }
        let name = without_target(value);
        let mut faults = members(name).peekable();
        self.excluded.iter().any(|excluded| excluded == name)
            || faults.peek().is_some() && faults.all(|fault| self.excludes_fault(fault))
    }

    fn excludes_fault(&self, fault: &FaultType) -> bool {
        self.excluded.iter().any(|name| fault.belongs_to(name) || fault.class == name)
            || fault.includes.iter().filter_map(|it| find(it)).any(|it| self.excludes_fault(it))
    }

    /// The requested faults that a plan holds. The others are scheduled as scenarios.
    ///
    /// # Errors
    /// A value of which nothing can be injected here.
    pub fn planned(
        &self,
        nodes: u8,
        capabilities: &Capabilities,
    ) -> Result<Vec<&'static Entry>, PlanError> {
        let mut names = self.requested.clone();
        names.retain(|name| crate::catalogue::names().any(|known| known == name));
        expand_where(&names, nodes, capabilities, |entry| !self.excludes(entry.name))
    }
}

/// Replaces [`DEFAULT`] in the values of `--faults`, without validating them. If one of the user's
/// `commands` has that name, the word means the command.
pub fn expand_default<T>(
    values: &[String],
    defaults: &[String],
    commands: &BTreeMap<String, T>,
) -> Vec<String> {
    if commands.contains_key(DEFAULT) && values.iter().any(|value| value == DEFAULT) {
        return values.to_vec();
    }
    let (exclusions, mut requested): (Vec<String>, Vec<String>) =
        values.iter().cloned().partition(|value| value.starts_with('-'));
    if requested.is_empty() && !exclusions.is_empty() {
        requested.push(DEFAULT.to_owned());
    }
    let excluded = exclusions.iter().map(|value| stored_name(&value[1..]).to_owned()).collect();
    let selection = FaultSelection { requested, excluded };
    if !selection.has_default() {
        return values.to_vec();
    }
    let expanded = selection.values_with_default(defaults);
    // If nothing is left, the parser has to see what was excluded in order to refuse it.
    if expanded == [NONE] { [defaults, &exclusions].concat() } else { expanded }
}

fn without_target(value: &str) -> &str {
    value.split_once('@').map_or(value, |(name, _)| name)
}

/// Commands come first, because a system's file may be older than a built-in name.
fn resolve<'a>(name: &'a str, commands: &[&str]) -> Result<&'a str, SelectionError> {
    if commands.contains(&name) {
        return Ok(name);
    }
    if names().any(|known| known == name) {
        return Ok(stored_name(name));
    }
    let known = names().chain([NONE, DEFAULT]).chain(commands.iter().copied());
    let nearest = nearest(name, known).filter(|it| *it != name).map(String::from);
    Err(SelectionError::Unknown { name: name.to_owned(), nearest })
}
