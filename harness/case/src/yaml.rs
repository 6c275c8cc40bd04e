//! Reads YAML with bounds on its size, since a few aliases can expand to gigabytes.

use serde_json::Value;
use std::collections::BTreeMap;
use yaml_rust2::parser::{Event, MarkedEventReceiver, Parser};
use yaml_rust2::scanner::{Marker, TScalarStyle};
use yaml_rust2::{ScanError, Yaml, YamlLoader};

const DEPTH_MAX: usize = 64;
const VALUES_MAX: u64 = 200_000;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum YamlError {
    #[error("it is nested more than {DEPTH_MAX} levels deep")]
    Depth,
    #[error("it has more than {VALUES_MAX} values, with its aliases expanded")]
    Values,
    #[error("it is not valid YAML: {0}")]
    Syntax(String),
}

/// The first document of a text.
pub fn to_json(text: &str) -> Result<Value, YamlError> {
    check_size(text)?;
    let invalid = |error: ScanError| YamlError::Syntax(error.to_string());
    let mut loader = ExactLoader::default();
    Parser::new_from_str(text).load(&mut loader, true).map_err(invalid)?;
    match loader.0.documents().first() {
        Some(document) => Ok(convert(document.clone())),
        // Only this function reports a repeated key.
        None => YamlLoader::load_from_str(text).map(|_| Value::Null).map_err(invalid),
    }
}

/// Keeps scalars such as `089`, `0o17` and `1.5e3` as they are written. They are numbers in YAML
/// 1.2, but writers of YAML 1.1, such as Compose 1, leave strings of that form without quotes.
#[derive(Default)]
struct ExactLoader(YamlLoader);

impl MarkedEventReceiver for ExactLoader {
    fn on_event(&mut self, mut event: Event, mark: Marker) {
        if let Event::Scalar(text, style @ TScalarStyle::Plain, _, None) = &mut event {
            let is_ambiguous = match Yaml::from_str(text) {
                Yaml::Integer(number) => number.to_string() != *text,
                Yaml::Real(_) => {
                    let is_decimal = text.contains('.') && !text.contains(['e', 'E']);
                    !is_decimal || text.parse::<serde_json::Number>().is_err()
                }
                _ => false,
            };
            if is_ambiguous {
                *style = TScalarStyle::DoubleQuoted;
            }
        }
        self.0.on_event(event, mark);
    }
}

fn convert(yaml: Yaml) -> Value {
    let name = |key| match convert(key) {
        Value::String(name) => name,
        other => other.to_string(),
    };
    match yaml {
        Yaml::String(text) => text.into(),
        Yaml::Integer(number) => number.into(),
        Yaml::Real(_) => yaml.as_f64().into(),
        Yaml::Boolean(value) => value.into(),
        Yaml::Array(items) => items.into_iter().map(convert).collect(),
        Yaml::Hash(fields) => {
            fields.into_iter().map(|(key, it)| (name(key), convert(it))).collect()
        }
        Yaml::Alias(_) | Yaml::Null | Yaml::BadValue => Value::Null,
    }
}

/// It stops at a syntax error, because Compose accepts more than this parser does.
pub(crate) fn check_size(text: &str) -> Result<(), YamlError> {
    let (mut parser, mut total) = (Parser::new_from_str(text), 0);
    // The open collections, each with its anchor and the total at its start.
    let (mut open, mut sizes) = (Vec::new(), BTreeMap::new());
    loop {
        match parser.next_token() {
            Ok((Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _), _)) => {
                open.push((anchor, total));
                total += 1;
            }
            Ok((Event::SequenceEnd | Event::MappingEnd, _)) => {
                sizes.extend(open.pop().map(|(anchor, start)| (anchor, total - start)));
            }
            Ok((Event::Alias(anchor), _)) => total += sizes.get(&anchor).unwrap_or(&1),
            Ok((Event::Scalar(text, _, anchor, _), _)) => {
                // A long text takes the memory of many values.
                let size = 1 + text.len() as u64 / 64;
                sizes.insert(anchor, size);
                total += size;
            }
            Ok((Event::StreamEnd, _)) | Err(_) => return Ok(()),
            Ok(_) => {}
        }
        if open.len() > DEPTH_MAX {
            return Err(YamlError::Depth);
        }
        if total > VALUES_MAX {
            return Err(YamlError::Values);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{YamlError, check_size, to_json};

    #[test]
    fn a_scalar_that_may_be_a_string_stays_as_it_is_written() {
        let read = to_json("[08154711, 0o17, 1.5e3, 12e34, +1, -.5, 17, -1.5]").unwrap();
        let expected =
            serde_json::json!(["08154711", "0o17", "1.5e3", "12e34", "+1", "-.5", 17, -1.5]);
        assert_eq!(read, expected);
        assert!(to_json("a: 1\na: 2").is_err());
    }

    #[test]
    fn a_file_that_would_exhaust_memory_or_the_stack_is_refused() {
        let level = |n: u32| format!("x{n}: &a{n} [{}]\n", format!("*a{}, ", n - 1).repeat(10));
        let aliases =
            |levels| "x0: &a0 [x]\n".to_owned() + &String::from_iter((1..levels).map(level));
        assert_eq!(check_size(&aliases(4)), Ok(()));
        assert_eq!(check_size(&aliases(30)), Err(YamlError::Values));
        assert_eq!(check_size(&"- ".repeat(200_000)), Err(YamlError::Depth));
    }
}
