//! The JSON Schema of a system's file, for editors. A test holds its keys to those of the reader.

use harness_config::PartialSpec;
use serde_json::{Map, Value, json};
use targets_clients::drivers::{key_names, operation_names};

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
    requests: Value,
    headers: Value,
}

pub fn schema() -> Value {
    let types = Types {
        any: json!({}),
        text: json!({ "type": "string" }),
        texts: json!({ "type": "array", "items": { "type": "string" } }),
        switch: json!({ "type": "boolean" }),
        number: json!({ "type": "integer", "minimum": 0 }),
        command: json!({ "type": ["string", "array"], "items": { "type": "string" } }),
        requests: json!({ "type": ["object", "array"] }),
        ready: json!({ "type": ["integer", "string"] }),
        headers: named(&json!({ "type": "string" })),
        responses: json!({ "type": ["integer", "array", "object"] }),
    };
    let mut schema = table(&[
        ("system", &types.system(), "The system's name and how to start it"),
        ("roles", &named(&types.role()), "The roles: one for each kind of process"),
        ("cluster", &types.cluster(), "Setup, readiness and teardown of the whole cluster"),
        ("leader", &types.leader(), "How to find the leader, unless the client can detect it"),
        ("faults", &named(&types.fault()), "Custom faults, defined as commands"),
        ("membership", &types.membership(), "How a node leaves the cluster and joins it again"),
        ("mounts", &types.mounts(), "The storage of a Compose project that a run starts"),
        ("client", &types.client(), "How clients connect to the system"),
        ("workload", &types.workload(), "Custom operations and checker"),
        ("effects", &types.effects(), "How to list the submitted values that took effect"),
        ("test", &types.test(), "Default flags for tribunal run"),
        ("vary", &named(&json!({ "type": ["array", "object"] })), "The values of each {vary:NAME}"),
        ("checks", &types.checks(), "Settings for the built-in checks"),
    ]);
    schema["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    schema["title"] = "A system under test (tribunal.toml)".into();
    schema["required"] = json!(["system"]);
    schema
}

impl Types {
    fn system(&self) -> Value {
        let Self { text, texts, number, command, ready, any, .. } = self;
        let nodes = json!({ "anyOf": [number, { "type": "array", "items": number }] });
        let mut system = table(&[
            ("name", text, "The name used in reports"),
            ("nodes", &nodes, "The number of nodes without roles; a hunt chooses from a list"),
            ("start", command, "The command that starts a node"),
            (
                "image",
                text,
                "The container image of the nodes; with compose, the image of client programs",
            ),
            ("compose", text, "A Compose file, instead of start"),
            ("services", texts, "The Compose services that serve clients"),
            ("monitors", texts, "The outsiders that call nodes only on their own behalf"),
            ("runs", text, "An existing service on SSH hosts, such as unit:etcd"),
            ("restart", text, "The command that restarts that service"),
            ("speaks", &json!({ "enum": ["maelstrom"] }), "The protocol of the nodes"),
            ("ready", ready, "The readiness check: a port, or a request such as GET /health"),
            ("claims", text, "The consistency model"),
            ("serves", text, "The interface, such as kv, set or txn"),
            ("environment", &named(text), "Environment variables of every node"),
            ("needs", &named(any), "Required programs, and how to install them"),
        ]);
        system["required"] = json!(["name"]);
        system
    }

    fn role(&self) -> Value {
        let Self { text, texts, switch, number, command, ready, .. } = self;
        let upgrade = table(&[
            ("start", command, "The start command after an upgrade"),
            ("image", text, "The image after an upgrade"),
        ]);
        table(&[
            ("count", number, "The number of nodes"),
            ("with", text, "The role on whose nodes this process runs"),
            ("start", command, "The start command"),
            ("image", text, "The container image"),
            ("entrypoint", switch, "Whether start is passed to the image's entry point"),
            ("user", text, "The user to run as, if Tribunal runs as root"),
            ("environment", &named(text), "Environment variables"),
            ("port", number, "The value of the {port} placeholder"),
            ("ready", ready, "The readiness check: a port, or a request such as GET :8008/health"),
            ("clients", switch, "Whether this role serves client requests"),
            ("faults", switch, "Whether faults may target this role's nodes"),
            ("after", &json!({ "anyOf": [text, texts] }), "The roles that start before this one"),
            ("supervised", switch, "Whether this role is restarted, and may exit during faults"),
            ("mock", switch, "Whether only the calls to this role get faults"),
            ("publish", number, "The port on 127.0.0.1 that leads to this role, under up and exec"),
            ("runs", text, "This role's existing service on SSH hosts"),
            ("restart", text, "The command that restarts that service"),
            ("upgrade", &upgrade, "What the upgrade step replaces"),
        ])
    }

    fn steps(&self) -> Value {
        let Self { text, texts, command, .. } = self;
        let step = table(&[
            ("run", command, "A command"),
            ("request", text, "A request, such as GET :8008/health"),
            ("contains", text, "Text that the output must contain"),
            ("equals", text, "The text of every line of the output"),
            ("on", text, "A node, or a role to run on each of its nodes"),
            ("timeout", text, "The timeout"),
            ("body", text, "The body of the request"),
            ("headers", &self.headers, "Headers of the request"),
            ("saves", &named(&self.any), "The parts of the output that become {saved:NAME}"),
            ("retry", &self.any, "Whether it is repeated until its timeout, or how often at most"),
            ("ok", &self.responses, "Responses that are a success"),
            ("again", &self.responses, "Responses after which the request is repeated"),
            ("done", &self.responses, "Responses with which the step succeeds at once"),
            ("then", &self.requests, "The requests that follow this one"),
            ("safe", &self.switch, "Whether it may reach a cluster that outlives the run"),
            ("before-ready", &self.switch, "Whether it runs before the nodes are ready"),
        ]);
        json!({ "anyOf": [text, step, { "type": "array", "items": { "anyOf": [text, texts, step] } }] })
    }

    fn cluster(&self) -> Value {
        let steps = self.steps();
        table(&[
            ("prepare", &steps, "Run on each local node before it starts; a hunt reuses the data"),
            ("reuse-setup", &self.switch, "Whether a copy of the data can replace the setup"),
            ("after-start", &steps, "Run on each node after each of its starts"),
            ("setup", &steps, "Run once, when every node is ready"),
            ("ready", &steps, "Retried until they succeed"),
            ("teardown", &steps, "Run once, after the final reads"),
            ("version", &steps, "Print the version of a node, for reports"),
            ("verify", &steps, "Invariants that must hold once the faults are healed"),
            ("assert", &named(&steps), "Invariants for the step assert, by name"),
        ])
    }

    fn effects(&self) -> Value {
        let Self { text, command, switch, .. } = self;
        let one = json!({ "enum": ["exactly-once", "at-least-once", "at-most-once", "in-order"] });
        let expect = json!({ "anyOf": [one, { "type": "array", "items": one }] });
        table(&[
            ("run", command, "A command that prints one value per line"),
            ("request", text, "A request that returns the values"),
            ("on", text, "A node, or a role to list on each of its nodes"),
            ("timeout", text, "The timeout of one listing"),
            ("safe", &self.switch, "Whether it may reach a cluster that outlives the run"),
            ("pointer", text, "A JSON Pointer to the values, such as /data/*/id"),
            ("next", text, "A JSON Pointer to the URL of the next page"),
            ("separate", switch, "Whether each node lists only its own effects"),
            ("complete", switch, "Whether a response that names no next page has all values"),
            ("other-values", switch, "Whether values that no client submitted may appear"),
            ("pending", &self.steps(), "Prints the messages that a broker still holds"),
            ("expect", &expect, "The guarantee; exactly-once by default"),
        ])
    }

    fn leader(&self) -> Value {
        let Self { text, command, .. } = self;
        table(&[
            ("run", command, "A command that succeeds on the leader"),
            ("program", command, "A command on the controller that succeeds for the leader"),
            ("request", text, "A request that succeeds on the leader"),
            ("contains", text, "Text that the output must contain"),
            ("safe", &self.switch, "Whether it may reach a cluster that outlives the run"),
            ("log", text, "A regular expression for the line that a new leader logs"),
            ("client", &self.client(), "A built-in client that queries the leader"),
            ("on", text, "The role whose nodes can be the leader"),
        ])
    }

    fn fault(&self) -> Value {
        let Self { text, command, .. } = self;
        table(&[
            ("run", command, "The command that injects the fault"),
            ("steps", text, "The steps of a procedure, in place of a command"),
            ("when", &json!({ "enum": ["running", "stopped"] }), "The state of its node"),
            ("retry", &self.switch, "Whether the command is repeated until it succeeds"),
            ("safe", &self.switch, "Whether it may reach a cluster that outlives the run"),
            ("undo", command, "The command that heals the fault"),
            ("destructive", &json!({ "type": "boolean" }), "The system need not recover from it"),
            ("on", text, "The default target of the fault"),
            ("timeout", text, "The timeout of each command"),
        ])
    }

    fn mounts(&self) -> Value {
        table(&[
            (
                "shared",
                &self.texts,
                "The mounts, volumes, networks and ports that are not private to a run",
            ),
            (
                "no-data",
                &json!({ "type": "boolean" }),
                "The mounts hold no data, so the system starts empty",
            ),
        ])
    }

    fn membership(&self) -> Value {
        let Self { text, command, switch, .. } = self;
        table(&[
            ("leave", command, "The command that removes a node"),
            ("join", command, "The command that adds a stopped node"),
            ("joined", command, "The command that completes a join once the node runs"),
            ("initial", &self.number, "How many members start; the other nodes are spares"),
            ("list", command, "The command that prints the members"),
            ("list-entry", text, "A regular expression that matches one member in that output"),
            ("start", command, "The start command of a node that has joined"),
            ("environment", &named(text), "Environment variables of a node that has joined"),
            ("keep-data", switch, "Whether a removed node keeps its data"),
            ("on", text, "The role of the members"),
            ("timeout", text, "The timeout of each attempt"),
        ])
    }

    fn request(&self) -> Vec<(&'static str, &Value, &'static str)> {
        vec![
            ("then", &self.requests, "The requests that follow this one"),
            ("again", &self.responses, "Responses after which the request is repeated"),
            ("done", &self.responses, "Responses with which the operation succeeds at once"),
            ("headers", &self.headers, "Headers of this request"),
            ("retry", &self.number, "How often an indeterminate request is sent again"),
            ("send", &self.text, "The HTTP method and path"),
            ("body", &self.text, "The request body"),
            ("ok", &self.responses, "Responses that mean the operation took effect"),
            (
                "fail",
                &self.responses,
                "Responses that mean the operation definitely did not take effect",
            ),
        ]
    }

    fn client(&self) -> Value {
        let Self { any, switch, .. } = self;
        let more = [
            ("version", any, "For read: where to find the version in the response"),
            ("saves", &named(any), "The parts of the response that become {saved:NAME}"),
            ("safe", &self.switch, "Whether it may reach a cluster that outlives the run"),
            ("read-only", switch, "Whether this request has no effect"),
        ];
        let operation = table(&[&self.request()[..], &more].concat());
        let keys =
            key_names().into_iter().map(|name| (name, &self.any, "See docs/reference/clients.md"));
        let operations =
            operation_names().iter().map(|name| (*name, &operation, "An operation over HTTP"));
        table(
            &keys
                .chain(operations)
                .chain([
                    ("timeout", &self.text, "The client timeout"),
                    ("safe", &self.switch, "Whether it may reach a cluster that outlives the run"),
                ])
                .collect::<Vec<_>>(),
        )
    }

    fn workload(&self) -> Value {
        let Self { any, switch, number, command, text, .. } = self;
        let fields = json!({ "type": "array", "items": text });
        let own = [
            ("weight", number, "The relative frequency of the operation"),
            ("value", any, "The argument; \"1..9\", \"unique\" and one-of generate values"),
            ("read-only", switch, "Whether the operation is read-only"),
            ("neutral", switch, "Whether the operation must not change any answer"),
            ("unordered", switch, "Whether the order of the lists in its answer is unspecified"),
            ("ignore", &fields, "The names or JSON pointers of fields that are not compared"),
            ("safe", switch, "Whether the operation may be sent to a cluster that others use"),
            ("final", switch, "Whether the operation also runs after the faults are healed"),
            ("keyed", switch, "Whether the operation gets one of the workload's keys"),
            ("saves", &named(any), "JSON pointers for other arguments, or templates for `then`"),
        ];
        let operations = named(&table(&[&own[..], &self.request()].concat()));
        table(&[
            ("checker", command, "The program that checks the operations"),
            ("model", command, "The model program against which the operations are checked"),
            ("order", text, "A JSON pointer to the revision in a result, as a hint for the search"),
            ("pools", &named(any), "The values of the placeholders in operations, by name"),
            ("ignore", &fields, "The fields that are not compared in any answer"),
            ("operations", &operations, "The operations, by name"),
        ])
    }

    fn test(&self) -> Value {
        let parser = PartialSpec::parser();
        let flags = parser.get_arguments().filter(|flag| !flag.is_hide_set());
        let flag =
            |flag: &clap::Arg| Some((flag.get_long()?.to_owned(), flag.get_help()?.to_string()));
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
        let switches = ["all"].into_iter().chain(checkers_core::check_table::switches());
        let switches =
            switches.map(|name| (name, switch, "If false, findings do not fail the run"));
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
