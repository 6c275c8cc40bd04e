//! What a step saves from its output for `{saved:NAME}`. Pure.

use serde_json::Value;
use targets_clients::drivers::{Page, Source};
use targets_clients::template;
use targets_core::saved_values::BYTES_MAX;

/// So many lines of an output are tried as the start of its JSON.
const DOCUMENTS_MAX: usize = 64;

/// The placeholders of a template under `saves`.
pub(super) const PLACEHOLDERS: &[&str] = &["body", "body:/POINTER", "header:NAME"];

#[derive(Debug, thiserror::Error)]
pub(super) enum SaveError {
    #[error("the output does not have it")]
    Missing,
    #[error("it is longer than {BYTES_MAX} bytes")]
    TooLong,
}

pub(super) fn find(source: &Source, output: &Page) -> Result<String, SaveError> {
    let look_up = |name: &str, argument: Option<&str>| match name {
        "header" => output.headers.get(&argument?.to_ascii_lowercase()).cloned(),
        _ => part_of(&output.text, argument),
    };
    let value =
        source.find(output.status, &output.text, |text| template::fill(text, &[], &look_up).ok());
    match value.filter(|it| !it.is_empty()).ok_or(SaveError::Missing)? {
        value if value.len() > BYTES_MAX => Err(SaveError::TooLong),
        value => Ok(value),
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
    use super::{Page, Source};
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
            (json!("{header:Location}"), "", Some("/7")),
            (json!({"200": "old", "201": "{body}"}), "new", Some("new")),
        ] {
            let part: Source = serde_json::from_value(part).unwrap();
            let headers = [("location".to_owned(), "/7".to_owned())].into();
            let output = Page { text: output.to_owned(), status: 201, headers };
            assert_eq!(super::find(&part, &output).ok().as_deref(), expected, "{part:?}");
        }
    }
}
