//! `[vary]`: settings with several values, of which a run takes one for each `{vary:NAME}`.

use super::file::SystemFile;
use serde::de::{Deserialize, Deserializer, Error};
use serde_json::Value;
use std::collections::BTreeMap;
use targets_clients::drivers::ConfigError;
use targets_core::node_settings::Rollback;

/// A setting that is written as a table.
#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Table {
    /// Strings, since the number 3.10 is 3.1.
    path: Option<Vec<String>>,
    rollback: Option<Rollback>,
    values: Option<Vec<Value>>,
    per_node: Option<bool>,
}

/// In [`SystemFile::vary`], a table becomes the only item of a list.
pub(super) fn lists_or_tables<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeMap<String, Vec<Value>>, D::Error> {
    let convert = |(name, value): (String, Value)| {
        let why = match (Table::deserialize(&value), value) {
            (_, Value::Array(values)) => return Ok((name, values)),
            (
                Ok(
                    Table { path: Some(_), values: None, per_node: None | Some(true), .. }
                    | Table { values: Some(_), path: None, rollback: None, .. },
                ),
                table,
            ) => return Ok((name, vec![table])),
            (Err(error), Value::Object(_)) => error.to_string(),
            _ => "expected a list, a table with `path` and `rollback`, or one with `values` and \
                  `per-node`"
                .to_owned(),
        };
        Err(D::Error::custom(format!("[vary] {name}: {why}")))
    };
    BTreeMap::deserialize(deserializer)?.into_iter().map(convert).collect()
}

fn values_of(written: &[Value]) -> &[Value] {
    let [table] = written else { return written };
    let listed = table.get("path").or(table.get("values")).and_then(Value::as_array);
    listed.map_or(written, Vec::as_slice)
}

impl SystemFile {
    /// The settings that may differ between nodes. A path of versions has its rule for rollbacks.
    pub(super) fn per_node_names(&self) -> impl Iterator<Item = (&String, Option<Rollback>)> {
        self.vary.iter().filter_map(|(name, written)| {
            let table = Table::deserialize(written.first()?).ok()?;
            let path = table.path.map(|_| table.rollback.unwrap_or_default());
            (path.is_some() || table.per_node == Some(true)).then_some((name, path))
        })
    }

    /// The values with which a hunt may begin. The last version would leave nothing to upgrade.
    pub fn initial_settings(&self) -> BTreeMap<String, Vec<String>> {
        let mut settings = self.settings();
        for (name, _) in self.per_node_names().filter(|(_, path)| path.is_some()) {
            settings.get_mut(name).and_then(Vec::pop);
        }
        settings
    }

    /// The values of each setting as text; the first is the default.
    pub fn settings(&self) -> BTreeMap<String, Vec<String>> {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let texts = |(name, values): (&String, &Vec<Value>)| {
            (name.clone(), values_of(values).iter().map(text).collect())
        };
        self.vary.iter().map(texts).collect()
    }

    /// A text with the `chosen` settings, and the defaults of the others.
    pub(super) fn fill_settings(&self, text: &str, chosen: &BTreeMap<String, String>) -> String {
        // Each level can multiply the text. `check_settings` refuses those that are left out.
        self.settings().iter().filter(|(name, _)| !self.is_nested_too_deeply(name)).fold(
            text.to_owned(),
            |text, (name, values)| {
                let value = chosen.get(name).or(values.first()).map_or("", String::as_str);
                text.replace(&format!("{{vary:{name}}}"), value)
            },
        )
    }

    /// The settings that the values of a setting refer to.
    fn settings_in<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let values =
            self.vary.get(name).into_iter().flat_map(|it| values_of(it)).filter_map(Value::as_str);
        values
            .flat_map(|it| it.split("{vary:").skip(1))
            .filter_map(|it| Some(it.split_once('}')?.0))
    }

    fn is_nested_too_deeply(&self, name: &str) -> bool {
        self.settings_in(name).any(|inner| self.settings_in(inner).next().is_some())
    }

    /// The same for every text of the file.
    pub(super) fn with_settings(&self, chosen: &BTreeMap<String, String>) -> Self {
        fn fill(value: &mut Value, text: &dyn Fn(&str) -> String) {
            match value {
                Value::String(string) => *string = text(string),
                Value::Array(items) => items.iter_mut().for_each(|item| fill(item, text)),
                Value::Object(pairs) => pairs.values_mut().for_each(|item| fill(item, text)),
                _ => {}
            }
        }
        let filled = serde_json::to_value(self).and_then(|mut value| {
            fill(&mut value, &|text| self.fill_settings(text, chosen));
            Self::deserialize(&value)
        });
        // A placeholder that is left is refused by name.
        filled.unwrap_or_else(|_| self.clone())
    }

    /// `texts` is everything in which a setting may be used.
    pub(super) fn check_settings(&self, texts: &str) -> Result<(), ConfigError> {
        for (name, written) in &self.vary {
            let values = values_of(written);
            let is_plain = |it: &Value| it.is_string() || it.is_number() || it.is_boolean();
            if values.is_empty() || !values.iter().all(is_plain) {
                return Err(format!("[vary] {name}: expected a list of numbers or strings").into());
            }
            if self.is_nested_too_deeply(name) {
                return Err(format!("[vary] {name}: settings may be nested at most 2 deep").into());
            }
            if !texts.contains(&format!("{{vary:{name}}}")) {
                let hint = "add the placeholder where the value is needed";
                return Err(format!("[vary] {{vary:{name}}} is never used: {hint}").into());
            }
        }
        Ok(())
    }
}
