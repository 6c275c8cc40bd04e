//! `[client.statements]`: the user's SQL in place of the built-in one. Pure.

use super::super::{ClientConfig, ConfigError, Key};
use crate::description::Command;
use crate::drivers::Unconfined;
use crate::template;
use std::collections::BTreeMap;
use targets_core::interfaces::Interface;

pub(in super::super) const KEY: Key = Key::new::<Table>("statements");

/// A statement, or for `create` a list of them.
type Table = BTreeMap<String, Command>;

/// The name of each statement, and its placeholders. A statement has to use them all.
const STATEMENTS: [(&str, &[&str]); 13] = [
    (CREATE, &[]),
    ("begin", &[]),
    ("commit", &[]),
    ("rollback", &[]),
    ("read", &["key"]),
    ("write", &["key", "value"]),
    ("append", &["key", "value"]),
    ("cas", &["key", "from", "to"]),
    ("delete", &["key"]),
    ("scan", &["from", "to"]),
    ("read-balances", &[]),
    ("read-balance", &["key"]),
    ("write-balance", &["key", "value"]),
];

const CREATE: &str = "create";

const BUILT_IN_TABLES: [&str; 2] = ["tribunal_keys", "tribunal_accounts"];

/// Makes a text a literal of the server's SQL.
type Quote = fn(&str) -> String;

#[derive(Debug, Default)]
pub(in super::super) struct Replacements(Table);

impl Replacements {
    pub(in super::super) fn of(client: &ClientConfig) -> Self {
        Self(client.get(KEY.name()).unwrap_or_default())
    }

    /// Whether a statement on data names none of the built-in tables.
    pub(in super::super) fn has_own_tables(&self) -> bool {
        let is_own = |text: &String| {
            let text = text.to_ascii_lowercase();
            !BUILT_IN_TABLES.iter().any(|table| text.contains(table))
        };
        let of_data = STATEMENTS.iter().skip_while(|(name, _)| *name != "read");
        of_data.filter_map(|(name, _)| self.0.get(*name)).flat_map(texts_of).any(is_own)
    }

    /// Whether the built-in statement of this name would use other tables than the user's do.
    pub(in super::super) fn lacks(&self, name: &str) -> bool {
        !self.0.contains_key(name) && self.has_own_tables()
    }

    /// Whether it has the statements for a function that workloads can do without.
    pub(in super::super) fn supports(&self, function: &str) -> bool {
        match function {
            "cas" | "delete" | "scan" => !self.lacks(function),
            "batch" => !self.lacks("delete"),
            _ => true,
        }
    }

    /// The statements that may write and have no fresh key. Accounts have the same numbers in every
    /// run, so only those of the built-in table are Tribunal's.
    pub(in super::super) fn unconfined(&self, interface: Interface) -> Vec<Unconfined> {
        let is_confined = |name: &str| match name {
            "read" | "write" | "append" | "cas" | "delete" | "scan" => true,
            "read-balances" | "read-balance" => true,
            "write-balance" => interface != Interface::Bank || !self.has_own_tables(),
            _ => false,
        };
        let names = self.0.keys().filter(|name| !is_confined(name));
        names
            .map(|name| {
                Unconfined::of_client(&[KEY.name(), name], format!("the statement `{name}`"))
            })
            .collect()
    }

    pub(in super::super) fn check(&self) -> Result<(), ConfigError> {
        self.0.iter().try_for_each(|(name, statement)| {
            check_one(name, statement).map_err(|error| error.within("[client.statements]"))
        })
    }
}

#[cfg_attr(not(any(feature = "mysql", feature = "postgres")), allow(dead_code))]
impl Replacements {
    /// The user's statement of this name, with the numbers in the order of its placeholders.
    pub(in super::super) fn get(
        &self,
        name: &str,
        numbers: &[i64],
        quote: Quote,
    ) -> Option<String> {
        let Command::Text(text) = self.0.get(name)? else { return None };
        fill(name, text, numbers, quote).ok()
    }

    /// The user's statements that create the tables.
    pub(in super::super) fn schema(&self, quote: Quote) -> Option<Vec<String>> {
        let texts = texts_of(self.0.get(CREATE)?).iter();
        texts.map(|text| fill(CREATE, text, &[], quote).ok()).collect()
    }
}

fn texts_of(statement: &Command) -> &[String] {
    match statement {
        Command::Text(text) => std::slice::from_ref(text),
        Command::Words(texts) => texts,
    }
}

fn placeholders_of(name: &str) -> Option<&'static [&'static str]> {
    STATEMENTS.iter().find(|(known, _)| *known == name).map(|(_, placeholders)| *placeholders)
}

fn fill(name: &str, text: &str, numbers: &[i64], quote: Quote) -> Result<String, ConfigError> {
    let own = placeholders_of(name).unwrap_or_default();
    let value = |placeholder: &str, argument: Option<&str>| match (placeholder, argument) {
        ("saved", Some(name)) => {
            Some(quote(&targets_core::saved_values::get(name).unwrap_or_default()))
        }
        (_, None) => Some(numbers.get(own.iter().position(|it| *it == placeholder)?)?.to_string()),
        _ => None,
    };
    Ok(template::fill(text, &[own, &["saved:NAME"]].concat(), &value)?)
}

fn check_one(name: &str, statement: &Command) -> Result<(), ConfigError> {
    let placeholders = placeholders_of(name).ok_or_else(|| ConfigError::UnknownName {
        kind: "statement",
        name: name.to_owned(),
        known: STATEMENTS.iter().map(|(known, _)| (*known).to_owned()).collect(),
    })?;
    if name != CREATE && matches!(statement, Command::Words(_)) {
        return Err(format!("{name}: expected one statement").into());
    }
    for text in texts_of(statement) {
        fill(name, text, &[0; 3], str::to_owned)?;
        if let Some(unused) = placeholders.iter().find(|it| !text.contains(&format!("{{{it}}}"))) {
            return Err(format!("{name} does not use {{{unused}}}").into());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::Replacements;
    use serde_json::{Value, json};

    fn parse(statements: Value) -> Replacements {
        Replacements(serde_json::from_value(statements).unwrap())
    }

    #[test]
    fn numbers_are_inserted_and_saved_values_are_quoted() {
        targets_core::saved_values::save("tenant", "o'; DROP");
        let own = parse(json!({"cas": "CALL swap({saved:tenant}, {to}, {key}, {from})"}));
        let quote = |text: &str| format!("<{text}>");
        assert_eq!(own.get("cas", &[1, 2, 3], quote).unwrap(), "CALL swap(<o'; DROP>, 3, 1, 2)");
        assert_eq!(own.get("read", &[1], quote), None);
    }

    #[test]
    fn built_in_statements_are_not_mixed_with_those_on_other_tables() {
        let own = parse(json!({"read": "SELECT v, NULL FROM mine WHERE id = {key}"}));
        assert!(own.lacks("write") && !own.lacks("read") && !own.supports("scan"));
        let write = "UPSERT INTO Tribunal_Keys VALUES ({key}, {value})";
        let compatible = parse(json!({"begin": "BEGIN", "write": write}));
        assert!(!compatible.lacks("read") && compatible.supports("scan"));
    }

    #[test]
    fn a_statement_that_cannot_be_right_is_refused() {
        for (statements, expected) in [
            (json!({"raed": "SELECT {key}"}), "did you mean \"read\""),
            (json!({"read": "SELECT {key}, {value}"}), "unknown placeholder {value}"),
            (json!({"cas": "UPDATE t SET v = {to} WHERE k = {key}"}), "does not use {from}"),
            (json!({"begin": ["BEGIN"]}), "one statement"),
        ] {
            let error = parse(statements).check().unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
