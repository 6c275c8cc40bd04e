//! Reads and changes a configuration of Compose, in which any table or list may be missing.

use serde_json::Value;

pub(super) fn entries(table: &Value) -> impl Iterator<Item = (&String, &Value)> {
    table.as_object().into_iter().flatten()
}

pub(super) fn entries_mut(table: &mut Value) -> impl Iterator<Item = (&String, &mut Value)> {
    table.as_object_mut().into_iter().flatten()
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(super) fn remove(table: &mut Value, key: &str) -> Option<Value> {
    table.as_object_mut()?.remove(key)
}

/// Adds to a list that may be missing.
pub(super) fn push(list: &mut Value, item: Value) {
    *list = items(list).cloned().chain([item]).collect();
}

/// Changes every string in a value.
pub(super) fn rewrite_strings(value: &mut Value, rewrite: &mut dyn FnMut(&str) -> String) {
    match value {
        Value::String(text) => *text = rewrite(text),
        Value::Array(items) => items.iter_mut().for_each(|it| rewrite_strings(it, rewrite)),
        Value::Object(fields) => fields.values_mut().for_each(|it| rewrite_strings(it, rewrite)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
