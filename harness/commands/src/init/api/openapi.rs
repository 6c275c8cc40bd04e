//! Operations from an OpenAPI document of version 2 or 3. Pure: no reference leaves the document.
//!
//! Source: <https://spec.openapis.org/oas/v3.1.0>

use super::schema::Writer;
use super::{Api, ApiError, Operation, is_literal, items, optional, plain_name, text};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const METHODS: [&str; 5] = ["post", "put", "patch", "delete", "get"];
const PATHS_MAX: usize = 2000;
const WORK_MAX: usize = 1_000_000;
const OPTIONAL_PARAMETERS_MAX: usize = 4;

pub(super) fn describe(document: &Value) -> Result<Api, ApiError> {
    let (paths, mut api) =
        (document["paths"].as_object().ok_or(ApiError::NoPaths)?, Api::default());
    if paths.len() > PATHS_MAX {
        api.notes.insert(format!("only the first {PATHS_MAX} paths were read"));
    }
    // The paths whose POST returns the id of what it has created. They precede their items.
    let mut generated_ids = BTreeMap::new();
    let paths = BTreeMap::from_iter(paths.iter().filter(|(path, _)| path.starts_with('/')));
    for (path, item) in paths.into_iter().take(PATHS_MAX) {
        if api.work > WORK_MAX {
            api.notes.insert(format!(
                "the schemas are so large that the paths from {path:.80} on were not read"
            ));
            break;
        }
        for method in METHODS {
            let mut writer = Writer::new(document, &mut api);
            let item = writer.resolve(item);
            let request = Request { method, path, item, definition: &item[method] };
            if request.definition.is_object() {
                let operation = request.describe(document, &mut writer, &mut generated_ids);
                api.operations.push(operation);
            }
        }
    }
    Ok(api)
}

struct Request<'a> {
    method: &'a str,
    path: &'a str,
    /// What all methods of the path share.
    item: &'a Value,
    definition: &'a Value,
}

impl<'a> Request<'a> {
    fn describe(
        &self,
        document: &Value,
        writer: &mut Writer<'a>,
        generated_ids: &mut BTreeMap<String, String>,
    ) -> Operation {
        let Self { method, path, definition, .. } = *self;
        let parameters =
            [definition, self.item].into_iter().flat_map(|it| items(&it["parameters"]));
        let parameters = Vec::from_iter(parameters.take(200).map(|it| writer.resolve(it)));
        let target =
            self.path_template(&parameters, writer, generated_ids) + &query(&parameters, writer);
        let request_body = writer.resolve(&definition["requestBody"]);
        let in_version_2 = parameters.iter().find(|it| it["in"] == "body").map(|it| &it["schema"]);
        let schema = in_version_2.or_else(|| json_schema(request_body)).filter(|_| method != "get");
        let body = schema.and_then(|schema| writer.value("value", schema));
        let needs_body = schema.is_some()
            || request_body.is_object() && method != "get"
            || parameters.iter().any(|it| it["in"] == "formData");
        let response = ["200", "201"].iter().map(|status| &definition["responses"][status]);
        let response =
            writer.resolve(response.into_iter().find(|it| it.is_object()).unwrap_or(&Value::Null));
        let mut labels =
            path.split('/').chain(items(&definition["tags"]).iter().take(100).map(text));
        let has_subject = path.contains('{') || body.is_some() && method != "delete";
        let excluded = if labels.any(|it| plain_name(it).starts_with("admin")) {
            Some("These are administrative.")
        } else if needs_body && body.is_none() {
            Some("These need a body that is not JSON, or whose schema could not be expanded.")
        } else if method != "get" && !has_subject {
            Some("These concern the whole server, and may be administrative or destructive.")
        } else if writer.has_address {
            Some("These send an address, which the server may contact.")
        } else if method == "get"
            && response["content"].is_object()
            && json_schema(response).is_none()
        {
            Some("The answers of these are not JSON.")
        } else {
            None
        };
        let mut settings = Vec::new();
        if method == "post" && excluded.is_none() && has_generated_id(schema, response, writer) {
            let pool = plain_name(&format!(
                "{}-id",
                path.rsplit('/').find(|it| !it.is_empty()).unwrap_or_default()
            ));
            settings.push(format!("saves = {{ {pool} = \"/id\" }}"));
            generated_ids.insert(path.trim_end_matches('/').to_owned(), pool);
        }
        Operation {
            name: definition["operationId"].as_str().map_or(format!("{method} {path}"), Into::into),
            send: format!("{} {}{target}", method.to_uppercase(), base_path(document)),
            body,
            is_read_only: method == "get",
            settings,
            excluded,
        }
    }

    fn path_template(
        &self,
        parameters: &[&'a Value],
        writer: &mut Writer<'a>,
        generated_ids: &BTreeMap<String, String>,
    ) -> String {
        let (mut template, mut rest) = (String::new(), self.path);
        while let Some((before, after)) = rest.split_once('{') {
            let collection = self.path[..self.path.len() - after.len() - 1].trim_end_matches('/');
            let (name, after) = after.split_once('}').unwrap_or((after, ""));
            let parameter = parameters.iter().find(|it| it["in"] == "path" && it["name"] == name);
            template += before;
            template += &match generated_ids.get(collection) {
                Some(pool) => {
                    writer.api.placeholder(pool, &json!({ "saved": pool }), &mut writer.labels)
                }
                None => writer.word(name, parameter.map_or(&Value::Null, |it| schema_of(it))),
            };
            rest = after;
        }
        (template + rest).replace(' ', "%20")
    }
}

/// In version 2, a parameter is its own schema.
fn schema_of(parameter: &Value) -> &Value {
    parameter.get("schema").unwrap_or(parameter)
}

/// That of a request body or a response, if it is JSON.
fn json_schema(message: &Value) -> Option<&Value> {
    let mut types = message["content"].as_object().into_iter().flatten();
    let json = types.find(|(name, _)| name.contains("json") || *name == "*/*");
    json.map(|(_, it)| &it["schema"]).or(message.get("schema"))
}

/// An optional text usually has a syntax of its own, such as a filter, and is left out.
fn query<'a>(parameters: &[&'a Value], writer: &mut Writer<'a>) -> String {
    let parameters =
        parameters.iter().filter(|it| it["in"] == "query" && is_literal(text(&it["name"])));
    let (required, mut others): (Vec<&&Value>, Vec<_>) =
        parameters.partition(|it| it["required"] == true);
    others.retain(|it| {
        let schema = writer.resolve(schema_of(it));
        schema["enum"].is_array() || ["boolean", "integer"].contains(&text(&schema["type"]))
    });
    others.truncate(OPTIONAL_PARAMETERS_MAX);
    let mut pair = |parameter: &'a Value| {
        let name = text(&parameter["name"]);
        format!("{name}={}", writer.word(name, schema_of(parameter)))
    };
    let mut query = Vec::from_iter(required.into_iter().map(|it| pair(it))).join("&");
    query.extend(others.iter().map(|it| optional(&format!("&{}", pair(it)), others.len())));
    if query.is_empty() { query } else { format!("?{query}") }
}

/// Whether the response has an `id` that the request does not set, and that is not a counter.
fn has_generated_id<'a>(
    body: Option<&'a Value>,
    response: &'a Value,
    writer: &mut Writer<'a>,
) -> bool {
    let mut id_in = |schema: Option<&'a Value>| {
        let id = writer.fields(schema?).into_iter().find(|it| it.0 == "id")?;
        Some(writer.resolve(id.1))
    };
    id_in(body).is_none_or(|it| it["readOnly"] == true)
        && id_in(json_schema(response)).is_some_and(|it| it["type"] == "string")
}

/// The path of the document's first server. Its host is never used.
fn base_path(document: &Value) -> &str {
    let url = document["basePath"].as_str().unwrap_or(text(&document["servers"][0]["url"]));
    let path =
        url.split_once("://").map_or(url, |(_, rest)| rest.find('/').map_or("", |at| &rest[at..]));
    let is_usable =
        path.starts_with('/') && path.split('/').all(|it| it.is_empty() || is_literal(it));
    if is_usable { path.trim_end_matches('/') } else { "" }
}
