//! The JSON Schema of a system's file, for editors. A test holds its keys to those of the reader.

use crate::command_line;
use serde_json::{Map, Value, json};
use targets::external::clients::{key_names, operation_names};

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

/// A table whose keys the user chooses.
fn named(kind: &Value) -> Value {
    json!({ "type": "object", "additionalProperties": kind })
}

/// The types that several keys have.
struct Types {
    any: Value,
    text: Value,
    texts: Value,
    switch: Value,
    number: Value,
    command: Value,
    ready: Value,
    responses: Value,
}

pub(crate) fn schema() -> Value {
    let types = Types {
        any: json!({}),
        text: json!({ "type": "string" }),
        texts: json!({ "type": "array", "items": { "type": "string" } }),
        switch: json!({ "type": "boolean" }),
        number: json!({ "type": "integer", "minimum": 0 }),
        command: json!({ "type": ["string", "array"], "items": { "type": "string" } }),
        ready: json!({ "type": ["integer", "string"] }),
        responses: json!({ "type": ["integer", "array", "object"] }),
    };
    let mut schema = table(&[
        ("system", &types.system(), "What the system is called, and how it starts"),
        ("roles", &named(&types.role()), "Its kinds of processes"),
        ("cluster", &types.cluster(), "Set-up, readiness and teardown of the whole cluster"),
        ("leader", &types.leader(), "How the leader is found, unless the client can tell"),
        ("faults", &named(&types.fault()), "Faults that are commands"),
        ("client", &types.client(), "How clients reach the system"),
        ("workload", &types.workload(), "Operations and a checker of your own"),
        ("test", &types.test(), "Flags of tribunal run"),
        ("vary", &named(&json!({ "type": "array" })), "The values of each {vary:NAME}"),
        ("checks", &types.checks(), "The checks that every run gets"),
    ]);
    schema["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    schema["title"] = "A system under test (tribunal.toml)".into();
    schema["required"] = json!(["system"]);
    schema
}

impl Types {
    fn system(&self) -> Value {
        let Self { text, texts, number, command, ready, any, .. } = self;
        let mut system = table(&[
            ("name", text, "Its name in reports"),
            ("nodes", number, "The number of nodes, without roles"),
            ("start", command, "The command of a node"),
            ("image", text, "The image of the nodes; with compose, that of client programs"),
            ("compose", text, "A Compose file, in place of start"),
            ("services", texts, "Its services that serve clients"),
            ("runs", text, "A service that runs on SSH hosts, such as unit:etcd"),
            ("restart", text, "The command that starts that service again"),
            ("speaks", &json!({ "enum": ["maelstrom"] }), "The protocol of the nodes"),
            ("ready", ready, "A port, or a request such as GET /health"),
            ("claims", text, "The consistency model"),
            ("serves", text, "The interface, such as kv, set or txn"),
            ("environment", &named(text), "Environment variables of every node"),
            ("needs", &named(any), "Programs that must be installed, and how"),
        ]);
        system["required"] = json!(["name"]);
        system
    }

    fn role(&self) -> Value {
        let Self { text, switch, number, command, ready, .. } = self;
        let upgrade =
            table(&[("start", command, "The second command"), ("image", text, "The second image")]);
        table(&[
            ("count", number, "The number of nodes"),
            ("with", text, "The role on whose nodes this process runs"),
            ("start", command, "The command"),
            ("image", text, "The image"),
            ("entrypoint", switch, "Whether start is given to the image's entry point"),
            ("user", text, "The user, if Tribunal runs as root"),
            ("environment", &named(text), "Environment variables"),
            ("port", number, "What {port} stands for"),
            ("ready", ready, "A port, or a request such as GET :8008/health"),
            ("clients", switch, "Whether it speaks the clients' protocol"),
            ("faults", switch, "Whether faults may choose its nodes"),
            ("runs", text, "Its service, if that runs on SSH hosts"),
            ("restart", text, "The command that starts that service again"),
            ("upgrade", &upgrade, "What the step upgrade replaces"),
        ])
    }

    fn cluster(&self) -> Value {
        let Self { text, texts, command, .. } = self;
        let step = table(&[
            ("run", command, "A command"),
            ("request", text, "A request, such as GET :8008/health"),
            ("contains", text, "A text that the output must contain"),
            ("on", text, "A node, or a role for each of its nodes"),
            ("timeout", text, "How long it may take"),
        ]);
        let steps = json!({ "anyOf": [text, step, { "type": "array", "items": { "anyOf": [text, texts, step] } }] });
        table(&[
            ("setup", &steps, "Run once, when every node is ready"),
            ("ready", &steps, "Repeated until they succeed"),
            ("teardown", &steps, "Run once, after the final reads"),
        ])
    }

    fn leader(&self) -> Value {
        let Self { text, command, .. } = self;
        table(&[
            ("run", command, "A command that succeeds on the leader"),
            ("request", text, "A request that succeeds on the leader"),
            ("contains", text, "A text that the output must contain"),
            ("log", text, "A regular expression for the line that a new leader logs"),
            ("client", &self.client(), "A built-in client that asks"),
            ("on", text, "The role whose nodes can lead"),
        ])
    }

    fn fault(&self) -> Value {
        let Self { text, command, .. } = self;
        table(&[
            ("run", command, "What injects the fault"),
            ("undo", command, "What undoes it"),
            ("on", text, "Its default target"),
            ("timeout", text, "How long each command may take"),
        ])
    }

    fn request(&self) -> [(&'static str, &Value, &'static str); 4] {
        [
            ("send", &self.text, "The method and the path"),
            ("body", &self.text, "The body"),
            ("ok", &self.responses, "Responses after which the operation took effect"),
            ("fail", &self.responses, "Responses after which it certainly did not"),
        ]
    }

    fn client(&self) -> Value {
        let headers = named(&self.text);
        let more = [
            ("headers", &headers, "Headers of this request"),
            ("version", &self.text, "Of read: where the response has the version"),
        ];
        let operation = table(&[&self.request()[..], &more].concat());
        let keys = key_names().into_iter().map(|name| (name, &self.any, "See docs/clients.md"));
        let operations =
            operation_names().iter().map(|name| (*name, &operation, "An operation over HTTP"));
        table(
            &keys
                .chain(operations)
                .chain([("timeout", &self.text, "How long a client waits")])
                .collect::<Vec<_>>(),
        )
    }

    fn workload(&self) -> Value {
        let Self { any, switch, number, command, .. } = self;
        let own = [
            ("weight", number, "How often it is chosen"),
            ("value", any, "Its argument; \"1..9\", \"unique\" and one-of are generated"),
            ("read-only", switch, "Whether it changes nothing"),
            ("final", switch, "Whether it is also done after the faults"),
        ];
        let operations = named(&table(&[own, self.request()].concat()));
        table(&[
            ("checker", command, "The program that checks the operations"),
            ("operations", &operations, "The operations, by name"),
        ])
    }

    fn test(&self) -> Value {
        let parser = command_line::parser();
        let flags =
            parser.find_subcommand("run").into_iter().flat_map(clap::Command::get_arguments);
        let only_typed = [
            "check",
            "events",
            command_line::DENY_WARNINGS,
            command_line::DRY_RUN,
            command_line::RESOLVED,
        ];
        let flag = |flag: &'_ clap::Arg| {
            Some((
                flag.get_long().filter(|it| !only_typed.contains(it))?.to_owned(),
                flag.get_help()?.to_string(),
            ))
        };
        let flags: Vec<(String, String)> = flags.filter_map(flag).collect();
        table(
            &flags
                .iter()
                .map(|(name, about)| (name.as_str(), &self.any, about.as_str()))
                .collect::<Vec<_>>(),
        )
    }

    fn checks(&self) -> Value {
        let Self { text, switch, command, .. } = self;
        let switches = ["all", "durability", "convergence", "crashes", "integrity", "progress"];
        let switches =
            switches.map(|name| (name, switch, "With false, a finding does not fail the run"));
        let others = [
            ("converge-within", text, "How long nodes may lag after the faults"),
            ("recover-within", text, "The longest outage without a fault"),
            ("log-pattern", command, "Regular expressions for log lines that fail the run"),
        ];
        table(&[&switches[..], &others].concat())
    }
}

#[cfg(test)]
mod tests {
    use super::schema;
    use std::collections::BTreeSet;
    use targets::external::SystemFile;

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
            ("[leader]", "/properties/leader"),
            ("[faults.a]", "/properties/faults/additionalProperties"),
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
