//! The JSON Schema of a suite's file, for editors: made of the table that the reader reads with.

use super::keys::{Key, Keys, Takes, VERDICTS};
use serde_json::{Map, Value, json};
use targets_bundled::catalogue;

/// The schema of a suite.
pub fn schema() -> Value {
    let keys = Keys::new();
    let test: Map<String, Value> =
        keys.all().iter().map(|key| (key.name.clone(), property(key, &keys))).collect();
    let table = json!({ "$ref": "#/definitions/test" });
    json!({
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "A suite of tests (tribunal suite)",
        "type": "object",
        "properties": {
            "defaults": { "description": "Defaults for every test", "allOf": [table] },
            "profile": {
                "description": "Overrides of the defaults for --profile NAME",
                "type": "object",
                "additionalProperties": table,
            },
            "test": { "description": "The tests", "type": "array", "minItems": 1, "items": table },
        },
        "required": ["test"],
        "additionalProperties": false,
        "definitions": {
            "test": { "type": "object", "properties": test, "additionalProperties": false },
        },
    })
}

fn property(key: &Key, keys: &Keys) -> Value {
    let mut property = match key.takes {
        Takes::Name => json!({ "type": "string" }),
        // A bundled system, or the file that describes one.
        Takes::System => json!({ "anyOf": [
            { "enum": catalogue::all().map(|target| target.name).collect::<Vec<_>>() },
            { "type": "string", "pattern": "toml" },
            { "type": "string", "pattern": "/" },
        ] }),
        Takes::Verdict => json!({ "enum": VERDICTS }),
        Takes::Truth | Takes::Switch => json!({ "type": "boolean" }),
        Takes::Seeds => {
            json!({ "type": ["array", "string"], "items": { "type": ["integer", "string"] } })
        }
        Takes::Matrix => {
            let axes = keys.all().iter().filter(|key| key.is_of_a_run());
            let axes = axes.map(|key| {
                let values =
                    json!({ "type": "array", "minItems": 1, "items": property(key, keys) });
                (key.name.clone(), values)
            });
            let axes: Map<String, Value> = axes.collect();
            json!({ "type": "object", "properties": axes, "additionalProperties": false })
        }
        Takes::Profiles => json!({
            "type": "object",
            "additionalProperties": { "$ref": "#/definitions/test" },
        }),
        Takes::Value => value(key),
    };
    property["description"] = json!(key.about);
    property
}

/// What a flag takes: a text or a number, a list for values with commas, a table for `NAME=VALUE`.
fn value(key: &Key) -> Value {
    let names: Vec<&str> = match key.name.as_str() {
        "workload" => workloads::catalogue::all().map(|workload| workload.name).collect(),
        "faults" => {
            nemesis::registry::names().chain(["none", nemesis::registry::DEFAULT]).collect()
        }
        _ => key.choices.iter().map(String::as_str).collect(),
    };
    if names.is_empty() {
        return json!({ "type": ["string", "number", "boolean", "array", "object"] });
    }
    let mut one = json!({ "enum": names });
    if key.name == "faults" {
        let excluded: Vec<String> =
            nemesis::registry::names().map(|name| format!("-{name}")).collect();
        one = json!({ "anyOf": [one, { "enum": excluded }, { "type": "string", "pattern": "@" }] });
    }
    // Several in one text are allowed, too.
    let several = json!({ "type": "string", "pattern": "," });
    json!({ "anyOf": [one, several, { "type": "array", "items": one }] })
}

#[cfg(test)]
mod tests {
    use super::schema;
    use crate::suite::read;
    use serde_json::{Value, json};

    /// Whether a value is what a schema says, for the words that ours has.
    fn fits(value: &Value, schema: &Value, whole: &Value) -> bool {
        let all = |name: &str| schema[name].as_array().cloned().unwrap_or_default();
        let is_a = |kind: &Value| match kind.as_str() {
            Some("object") => value.is_object(),
            Some("array") => value.is_array(),
            Some("string") => value.is_string(),
            Some("boolean") => value.is_boolean(),
            Some("number") => value.is_number(),
            Some("integer") => value.is_i64(),
            other => panic!("the schema has the type {other:?}"),
        };
        let member = |(name, value): (&String, &Value)| match schema["properties"].get(name) {
            Some(schema) => fits(value, schema, whole),
            None => match schema.get("additionalProperties") {
                Some(Value::Bool(may)) => *may,
                Some(schema) => fits(value, schema, whole),
                None => true,
            },
        };
        let reference = schema["$ref"].as_str().map(|path| whole.pointer(&path[1..]).unwrap());
        reference.is_none_or(|schema| fits(value, schema, whole))
            && all("allOf").iter().all(|schema| fits(value, schema, whole))
            && (all("anyOf").is_empty() || all("anyOf").iter().any(|s| fits(value, s, whole)))
            && (all("enum").is_empty() || all("enum").contains(value))
            && match &schema["type"] {
                Value::Null => true,
                Value::Array(kinds) => kinds.iter().any(is_a),
                kind => is_a(kind),
            }
            && schema["pattern"].as_str().is_none_or(|p| value.as_str().unwrap().contains(p))
            && value.as_object().is_none_or(|object| object.iter().all(member))
            && all("required").iter().all(|name| value.get(name.as_str().unwrap()).is_some())
            && value.as_array().is_none_or(|items| {
                items.len() as u64 >= schema["minItems"].as_u64().unwrap_or(0)
                    && schema.get("items").is_none_or(|s| items.iter().all(|i| fits(i, s, whole)))
            })
    }

    #[test]
    fn editors_accept_what_the_reader_reads_and_refuse_what_it_refuses() {
        let schema = schema();
        let test = "[[test]]\nname = \"a\"\ntarget = \"raft\"\n";
        for (text, is_good) in [
            (include_str!("../../../../suites/quick.toml").to_owned(), true),
            (include_str!("../../../../suites/docker.toml").to_owned(), true),
            (
                format!("{test}faults = \"kill,pause\"\nset.reads = \"lease\"\nkeep-data = true"),
                true,
            ),
            (format!("{test}matrix.faults = [\"kill\", [\"pause\", \"none\"]]\nseeds = [1]"), true),
            (format!("[profile.ci]\ntime = \"9s\"\n{test}profile.ci.nodes = 3"), true),
            (test.replace("raft", "tribunal.toml"), true),
            (format!("{test}falts = \"kill\""), false),
            (format!("{test}expect = \"green\""), false),
            (format!("{test}matrix.on = []"), false),
            (format!("{test}may-fail = \"yes\""), false),
            (format!("[profile.ci]\ntme = \"9s\"\n{test}"), false),
            ("[defaults]\n".to_owned(), false),
        ] {
            assert_eq!(read(&text).is_ok(), is_good, "{text}");
            let value = json!(text.parse::<toml::Table>().unwrap());
            assert_eq!(fits(&value, &schema, &schema), is_good, "{text}");
        }
    }
}
