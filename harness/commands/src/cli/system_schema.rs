//! The JSON Schema of a system's file, for editors. It is derived from the types that read the
//! file, except for the tables whose keys come from drivers, flags and checks.

use harness_config::PartialSpec;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema};
use serde_json::{Map, Value, json};
use targets_clients::description::OneOrSeveral;
use targets_clients::drivers::{Operation, key_names, operation_names};
use targets_system_file::SystemFile;

pub fn schema() -> Value {
    let mut schema = schema_of::<SystemFile>();
    for (pointer, table) in [
        ("/properties/client", client()),
        ("/properties/leader/properties/client", client()),
        ("/properties/test", test()),
        ("/properties/checks", checks()),
    ] {
        let derived = schema.pointer_mut(pointer).expect("the file has this table");
        let description = derived["description"].take();
        *derived = table;
        derived["description"] = description;
    }
    schema["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    schema["title"] = "A system under test (tribunal.toml)".into();
    schema
}

fn schema_of<T: JsonSchema>() -> Value {
    let mut settings = SchemaSettings::draft07().with_transform(RecursiveTransform(remove_nulls));
    settings.inline_subschemas = true;
    settings.meta_schema = None;
    let mut schema = settings.into_generator().into_root_schema_for::<T>();
    schema.remove("title");
    schema.to_value()
}

/// TOML has no null: an optional key is left out.
fn remove_nulls(schema: &mut Schema) {
    schema.remove("default");
    for keyword in ["type", "enum", "anyOf"] {
        if let Some(Value::Array(alternatives)) = schema.get_mut(keyword) {
            alternatives.retain(|it| !it.is_null() && it != "null" && it["type"] != "null");
        }
    }
}

/// A table that has only these keys, each with its type and its description.
fn table(keys: &[(&str, &Value, &str)]) -> Value {
    let property = |(name, kind, about): &(&str, &Value, &str)| {
        let mut property = (*kind).clone();
        property["description"] = (*about).into();
        ((*name).to_owned(), property)
    };
    let properties: Map<String, Value> = keys.iter().map(property).collect();
    json!({ "type": "object", "properties": properties, "additionalProperties": false })
}

fn client() -> Value {
    let any = json!({});
    let operation = schema_of::<Operation>();
    let keys = key_names().into_iter().map(|name| (name, &any, "See docs/reference/clients.md"));
    let operations =
        operation_names().iter().map(|name| (*name, &operation, "An operation over HTTP"));
    let common = [
        ("timeout", &schema_of::<String>(), "The client timeout"),
        ("safe", &schema_of::<bool>(), "Whether it may reach a cluster that outlives the run"),
    ];
    table(&Vec::from_iter(keys.chain(operations).chain(common)))
}

fn test() -> Value {
    let parser = PartialSpec::parser();
    let flags = parser.get_arguments().filter(|flag| !flag.is_hide_set());
    let flag = |flag: &clap::Arg| Some((flag.get_long()?.to_owned(), flag.get_help()?.to_string()));
    let any = json!({});
    let flags: Vec<(String, String)> = flags.filter_map(flag).collect();
    table(
        &flags
            .iter()
            .map(|(name, about)| (name.as_str(), &any, about.as_str()))
            .collect::<Vec<_>>(),
    )
}

fn checks() -> Value {
    let text = &schema_of::<String>();
    let switch = &schema_of::<bool>();
    let command = &schema_of::<OneOrSeveral<String>>();
    let switches = ["all"].into_iter().chain(checkers_core::check_table::switches());
    let switches = switches.map(|name| (name, switch, "If false, findings do not fail the run"));
    let others = [
        ("audit", switch, "If false, no requests are sent only to collect evidence"),
        ("majority", switch, "If true, a connected majority of the nodes has to serve"),
        ("atomic-scans", switch, "If true, a scan has to read its keys at one instant"),
        ("stops-on-skew", switch, "If true, a node may exit on purpose under clock skew"),
        ("first-start", switch, "If false, crash states leave out the first start"),
        ("spare-setup", switch, "If true, power failures spare what the setup has written"),
        ("fixture-recovery", switch, "If false, an explored test may need new fixtures"),
        ("duplicates-within", text, "How long a complete listing of effects is watched"),
        ("converge-within", text, "How long nodes may lag after the faults are healed"),
        ("recover-within", text, "The longest allowed outage while no fault is active"),
        ("log-pattern", command, "Regular expressions for log lines that fail the run"),
        ("ignore-panic", command, "Logged panics that match are accepted"),
    ];
    table(&Vec::from_iter(switches.chain(others)))
}

#[cfg(test)]
mod tests {
    use super::schema;
    use std::collections::BTreeSet;
    use targets_system_file::SystemFile;

    /// The reader lists the keys of a table when it meets an unknown one.
    #[test]
    fn every_table_has_the_keys_that_the_reader_has() {
        let schema = schema();
        for (heading, pointer) in [
            ("", ""),
            ("[system]", "/properties/system"),
            ("[roles.a]", "/properties/roles/additionalProperties"),
            ("[roles.a.upgrade]", "/properties/roles/additionalProperties/properties/upgrade"),
            ("[cluster]", "/properties/cluster"),
            ("[cluster.setup]", "/properties/cluster/properties/setup/anyOf/1"),
            ("[effects]", "/properties/effects"),
            ("[leader]", "/properties/leader"),
            ("[faults.a]", "/properties/faults/additionalProperties"),
            ("[membership]", "/properties/membership"),
            ("[mounts]", "/properties/mounts"),
            ("[client]", "/properties/client"),
            ("[client.read]", "/properties/client/properties/read"),
            ("[workload]", "/properties/workload"),
            (
                "[workload.operations.a]",
                "/properties/workload/properties/operations/additionalProperties",
            ),
        ] {
            let error = toml::from_str::<SystemFile>(&format!("{heading}\nzzz = 1")).unwrap_err();
            let read: BTreeSet<&str> = error.message().split('`').skip(3).step_by(2).collect();
            let described = schema.pointer(pointer).unwrap()["properties"].as_object().unwrap();
            assert_eq!(read, described.keys().map(String::as_str).collect(), "{heading}");
        }
    }
}
