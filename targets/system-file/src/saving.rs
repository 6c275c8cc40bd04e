//! What a step saves from its output for `{saved:NAME}`. Pure.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use targets_clients::template;
use targets_core::saved_values::BYTES_MAX;

/// So many lines of an output are tried as the start of its JSON.
const DOCUMENTS_MAX: usize = 64;

/// Where the output of a step has a value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged, expecting = "expected \"{body}\", \"{body:/POINTER}\" or { pattern = 'REGEX' }")]
pub(super) enum OutputPart {
    Template(String),
    /// The first group of the first match, or the whole match.
    Match {
        pattern: String,
    },
}

#[derive(Debug, thiserror::Error)]
pub(super) enum SaveError {
    #[error(transparent)]
    Placeholder(#[from] template::UnknownPlace),
    #[error(transparent)]
    Pattern(#[from] regex::Error),
    #[error("the output does not have it")]
    Missing,
    #[error("it is longer than {BYTES_MAX} bytes")]
    TooLong,
}

impl OutputPart {
    pub(super) fn check(&self) -> Result<(), SaveError> {
        match self {
            Self::Template(text) => {
                let known = ["body", "body:/POINTER"];
                template::fill(text, &known, &|name, _| (name == "body").then(String::new))?;
            }
            Self::Match { pattern } => drop(regex::Regex::new(pattern)?),
        }
        Ok(())
    }

    pub(super) fn find_in(&self, output: &str) -> Result<String, SaveError> {
        let value = match self {
            Self::Template(text) => {
                template::fill(text, &[], &|_, pointer| part_of(output, pointer)).ok()
            }
            Self::Match { pattern } => {
                let groups = regex::Regex::new(pattern)?.captures(output);
                groups.and_then(|it| Some(it.get(1).or(it.get(0))?.as_str().to_owned()))
            }
        };
        match value.filter(|it| !it.is_empty()).ok_or(SaveError::Missing)? {
            value if value.len() > BYTES_MAX => Err(SaveError::TooLong),
            value => Ok(value),
        }
    }
}

fn part_of(output: &str, pointer: Option<&str>) -> Option<String> {
    let Some(pointer) = pointer else { return Some(output.trim().to_owned()) };
    // The output of a command includes its warnings, so the JSON may begin on a later line.
    let line_starts = output.match_indices('\n').map(|(at, _)| at + 1);
    let candidates = [0].into_iter().chain(line_starts).map(|at| &output[at..]);
    let documents = candidates.filter(|it| it.len() == output.len() || it.starts_with(['{', '[']));
    documents.take(DOCUMENTS_MAX).find_map(|text| {
        let document =
            serde_json::Deserializer::from_str(text).into_iter::<Value>().next()?.ok()?;
        match document.pointer(pointer)? {
            Value::Null => None,
            Value::String(text) => Some(text.clone()),
            other => Some(other.to_string()),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::OutputPart;
    use serde_json::json;

    #[test]
    fn a_value_is_found_by_a_pointer_or_a_pattern_and_is_never_empty() {
        let long = "x".repeat(5000);
        for (part, output, expected) in [
            (json!("{body}"), " s3cret\n", Some("s3cret")),
            (json!("{body:/keys/0}"), r#"{"keys": ["{a}"]}"#, Some("{a}")),
            (json!({"pattern": r"Key: (\S+)"}), "warning\nKey: abc\n", Some("abc")),
            (json!("{body:/token}"), r#"{"token": null}"#, None),
            (json!("{body:/token}"), "[WARN] old flag\n{\"token\": \"a\"}\ndone", Some("a")),
            (json!("{body}"), "\n", None),
            (json!("{body}"), &long, None),
        ] {
            let part: OutputPart = serde_json::from_value(part).unwrap();
            assert_eq!(part.find_in(output).ok().as_deref(), expected, "{part:?}");
        }
    }
}
