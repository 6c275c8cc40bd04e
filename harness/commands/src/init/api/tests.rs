//! The operations that descriptions give, and what hostile descriptions cannot do.

use super::{Api, ApiError, openapi, redis};
use serde_json::{Value, json};
use targets_core::seed::{Seed, Stream};
use targets_system_file::SystemFile;

/// The tables and the notes, which have to make a valid system file.
fn written(api: Api, client: &str) -> Result<(String, String), ApiError> {
    let (tables, notes) = api.into_tables()?;
    let text = format!("[system]\nname = \"s\"\nstart = \"s\"\n[client]\n{client}\n{tables}");
    let file: SystemFile = toml::from_str(&text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    file.check().unwrap_or_else(|error| panic!("{error}\n{text}"));
    Ok((tables, Vec::from_iter(notes).join("\n")))
}

fn of_paths(paths: &Value, schemas: &Value) -> Result<(String, String), ApiError> {
    let servers = json!([{ "url": "https://api.example.com/v1" }]);
    let document = json!({ "servers": servers, "paths": paths, "schemas": schemas });
    written(openapi::describe(&document)?, "http = \"http://{ip}:80\"")
}

fn message(schema: &Value) -> Value {
    json!({ "content": { "application/json": { "schema": schema } } })
}

#[test]
fn an_openapi_document_gives_requests_that_share_their_pools() {
    let fields =
        json!({ "title": { "type": "string" }, "state": { "enum": ["new", "{env:KEY}"] } });
    let body = message(&json!({ "required": ["title"], "properties": fields }));
    let created = message(&json!({ "properties": { "id": { "type": "string" } } }));
    let hook = message(&json!({ "properties": { "to": { "type": "string", "format": "uri" } } }));
    let search = json!([{ "name": "title", "in": "query", "required": true, "type": "string" }]);
    let paths = json!({
        "/tasks": {
            "post": { "operationId": "addTask", "requestBody": body, "responses": { "201": created } },
            "get": { "parameters": search },
            "delete": {},
        },
        "/tasks/{id}": { "delete": {} },
        "/hooks": { "post": { "requestBody": hook } },
        "/admin/users/{name}": { "delete": {} },
        "/shutdown": { "post": {} },
    });
    let (tables, _) = of_paths(&paths, &Value::Null).unwrap();
    let enabled =
        Vec::from_iter(tables.lines().filter(|it| !it.starts_with('#') && it.contains('=')));
    let expected = [
        r#"name = ["a", "b", "c"]"#,
        r#"tasks-id = { saved = "tasks-id" }"#,
        r#"title = ["a", "b", "c"]"#,
        r#"to = ["a", "b", "c"]"#,
        r#"add-task = { send = "POST /v1/tasks", body = '{"title": "{title}"{one-of:, "state": "new"|}}', saves = { tasks-id = "/id" } }"#,
        r#"delete-tasks-id = { send = "DELETE /v1/tasks/{tasks-id}" }"#,
        r#"get-tasks = { send = "GET /v1/tasks?title={title}", read-only = true }"#,
    ];
    assert_eq!(enabled, expected);
    for name in ["delete-tasks", "post-hooks", "delete-admin-users-name", "post-shutdown"] {
        assert!(tables.contains(&format!("\n# {name} = ")), "{name}: {tables}");
    }
}

#[test]
fn cyclic_remote_and_exploding_schemas_are_read_in_part() {
    let reference = |name: &str| json!({ "$ref": format!("#/schemas/{name}") });
    let mut schemas = json!({
        "tree": { "properties": { "a": { "type": "integer" }, "left": reference("tree") } },
        "loop": reference("loop"),
        "remote": { "$ref": "https://example.com/schema.json" },
    });
    for level in 0..40 {
        let next = reference(&format!("wide{}", level + 1));
        let fields = json!({ "a": next, "b": next, "c": next });
        schemas[format!("wide{level}")] = json!({ "properties": fields });
    }
    for (name, note) in
        [("tree", "themselves"), ("loop", "cycle"), ("remote", "hosts"), ("wide0", "in part")]
    {
        let put = json!({ "requestBody": message(&reference(name)) });
        let paths = json!({ "/a/{id}": { "get": {}, "put": put, "delete": {} } });
        let (_, notes) = of_paths(&paths, &schemas).unwrap();
        assert!(notes.contains(note), "{name}: {notes}");
    }
}

fn random_schema(stream: &mut Stream, depth: u32) -> Value {
    let texts =
        ["string", "integer", "array", "object", "{", "}|\"", "a\nb", "#/schemas/a", "uuid"];
    let keys =
        ["type", "items", "properties", "oneOf", "allOf", "enum", "required", "$ref", "a", "{"];
    match stream.below(if depth == 0 { 2 } else { 6 }) {
        0 => json!(stream.pick(&texts)),
        1 => json!(stream.below(3)),
        2 => (0..stream.below(3)).map(|_| random_schema(stream, depth - 1)).collect(),
        _ => (0..stream.below(5))
            .map(|_| (*stream.pick(&keys).unwrap(), random_schema(stream, depth - 1)))
            .collect(),
    }
}

#[test]
fn any_schema_gives_a_valid_file() {
    let mut stream = Seed(1).stream("schemas");
    for _ in 0..300 {
        let [body, parameter, named] = [(); 3].map(|()| random_schema(&mut stream, 7));
        let parameters = json!([{ "name": "id", "in": "path", "schema": parameter }]);
        let put = json!({ "requestBody": message(&body), "parameters": parameters });
        let paths =
            json!({ "/a/{id}": { "get": {}, "put": put, "delete": {} }, "/b\n{": { "get": {} } });
        of_paths(&paths, &json!({ "a": named })).unwrap();
    }
}

#[test]
fn redis_commands_get_their_arguments_and_only_harmless_ones_are_enabled() {
    let key = json!({ "name": "key", "type": "key" });
    let fields = json!([
        { "name": "numfields", "type": "integer" },
        { "name": "field", "type": "string", "flags": ["multiple"] },
    ]);
    let expiry = json!([
        key,
        { "name": "seconds", "type": "integer" },
        { "name": "ms", "type": "integer", "token": "BLOCK", "flags": ["optional"] },
        { "name": "nx", "type": "pure-token", "token": "NX", "flags": ["optional"] },
        { "name": "fields", "type": "block", "token": "FIELDS", "arguments": fields },
    ]);
    let (mut docs, mut entries) = (json!({}), Vec::new());
    for (name, flag, category, tip) in [
        ("hexpire", "write", "@blocking", ""),
        ("hkeys", "readonly", "", "nondeterministic_output_order"),
        ("httl", "readonly", "", "nondeterministic_output"),
        ("migrate", "write", "@dangerous", ""),
        ("blpop", "write", "@blocking", ""),
        ("multi", "fast", "", ""),
    ] {
        let arguments = if name == "hexpire" { expiry.clone() } else { json!([key]) };
        docs[name] = json!({ "group": "hash", "arguments": arguments });
        entries.push(json!([name, 0, [flag], 0, 0, 0, [category], [tip], [], []]));
    }
    let api = redis::describe(&docs, &entries.into());
    let (tables, _) = written(api, "redis = \"redis://{ip}\"").unwrap();
    let (enabled, others): (Vec<_>, Vec<_>) =
        tables.lines().filter(|it| it.contains("send =")).partition(|it| !it.starts_with('#'));
    let expected = [
        r#"hexpire = { send = "HEXPIRE {hash-key} {lifetime} {one-of:NX|} FIELDS {one-of:1 {name}|2 {name.2} {name.3}}" }"#,
        r#"hkeys = { send = "HKEYS {hash-key}", read-only = true, unordered = true }"#,
    ];
    assert_eq!((&enabled[..], others.len()), (&expected[..], 3));
}
