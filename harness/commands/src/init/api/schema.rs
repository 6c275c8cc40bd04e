//! Templates for the values that a JSON Schema of an OpenAPI document allows. Pure.

use super::{Api, Labels, choice, is_literal, items, optional, plain_name, text};
use serde_json::{Map, Value, json};

/// A chain of more references is taken for a cycle.
const REFERENCES_MAX: usize = 16;

/// Optional parts end at this depth of choices, which templates limit.
const CHOICE_DEPTH_MAX: usize = 6;

/// Required parts end at this depth, or after so many schemas of one operation.
const DEPTH_MAX: usize = 12;
const SCHEMAS_MAX: usize = 150;

const ALTERNATIVES_MAX: usize = 4;
const OPTIONAL_FIELDS_MAX: usize = 8;

/// Writes the parameters and the body of one operation.
pub(super) struct Writer<'a> {
    document: &'a Value,
    pub(super) api: &'a mut Api,
    pub(super) labels: Labels,
    /// Whether a value is a URL, which the server may contact.
    pub(super) has_address: bool,
    /// The schemas that contain the current one.
    parents: Vec<&'a Value>,
    choice_depth: usize,
    schemas: usize,
}

impl<'a> Writer<'a> {
    pub(super) fn new(document: &'a Value, api: &'a mut Api) -> Self {
        let (labels, parents) = (Labels::new(), Vec::new());
        Self { document, api, labels, has_address: false, parents, choice_depth: 0, schemas: 0 }
    }

    /// Follows `$ref` within the document. Any other reference stands for nothing.
    pub(super) fn resolve(&mut self, mut value: &'a Value) -> &'a Value {
        for _ in 0..REFERENCES_MAX {
            let Some(reference) = value["$ref"].as_str() else { return value };
            let Some(pointer) = reference.strip_prefix('#') else {
                return self.give_up("references to other files or hosts were not followed");
            };
            let Some(target) = self.document.pointer(pointer) else {
                return self.give_up("references to parts that the document lacks were left out");
            };
            value = target;
        }
        self.give_up("references that form a cycle were left out")
    }

    fn give_up(&mut self, note: &str) -> &'static Value {
        self.api.notes.insert(note.to_owned());
        &Value::Null
    }

    /// The fields of an object, with those of `allOf`, each with whether it is required.
    pub(super) fn fields(&mut self, schema: &'a Value) -> Vec<(&'a str, &'a Value, bool)> {
        let schema = self.resolve(schema);
        let parts = items(&schema["allOf"]).iter().take(ALTERNATIVES_MAX);
        let parts = Vec::from_iter(parts.map(|it| self.resolve(it)).chain([schema]));
        let is_required = |name: &str| {
            parts
                .iter()
                .any(|it| items(&it["required"]).iter().take(SCHEMAS_MAX).any(|it| it == name))
        };
        let fields = parts.iter().filter_map(|it| it["properties"].as_object()).flat_map(Map::iter);
        let fields = fields.take(SCHEMAS_MAX).filter(|(name, _)| is_literal(name));
        self.api.work += 1 + fields.clone().count().pow(2) / 16;
        fields.map(|(name, schema)| (&**name, schema, is_required(name))).collect()
    }

    /// A value as it stands in a URL, where an object cannot.
    pub(super) fn word(&mut self, name: &str, schema: &'a Value) -> String {
        let json = self.value(name, schema).filter(|it| !it.contains("{\""));
        json.unwrap_or_else(|| self.scalar(name, "", &Value::Null))
            .replace(['"', '[', ']', ' '], "")
    }

    /// A value as JSON. Nothing if the schema contains itself, or is too large.
    pub(super) fn value(&mut self, name: &str, schema: &'a Value) -> Option<String> {
        let schema = self.resolve(schema);
        self.schemas += 1;
        if self.parents.iter().any(|it| std::ptr::eq(*it, schema)) {
            self.give_up("schemas that contain themselves were expanded only once");
            return None;
        }
        if self.parents.len() >= DEPTH_MAX || self.schemas > SCHEMAS_MAX {
            self.give_up("large schemas were expanded only in part");
            return None;
        }
        self.parents.push(schema);
        let template = self.expand(name, schema);
        self.parents.pop();
        template
    }

    /// Writes a part that stands in a choice.
    fn in_choice(&mut self, name: &str, schema: &'a Value) -> Option<String> {
        (self.choice_depth < CHOICE_DEPTH_MAX).then_some(())?;
        self.choice_depth += 1;
        let template = self.value(name, schema);
        self.choice_depth -= 1;
        template
    }

    fn expand(&mut self, name: &str, schema: &'a Value) -> Option<String> {
        let is_usable = |it: &&Value| it.is_number() || it.is_boolean() || is_literal(text(it));
        let constants = items(&schema["enum"])
            .iter()
            .take(SCHEMAS_MAX)
            .chain([&schema["const"]])
            .filter(is_usable);
        let constants = Vec::from_iter(constants.take(2 * ALTERNATIVES_MAX).map(Value::to_string));
        let variants = items(&schema["oneOf"]).iter().chain(items(&schema["anyOf"]));
        let is_null = |it: &Value| it["type"] == "null" || *it == json!({ "nullable": true });
        let variants = Vec::from_iter(
            variants.take(SCHEMAS_MAX).filter(|it| !is_null(it)).take(ALTERNATIVES_MAX),
        );
        let fields = self.fields(schema);
        let kind =
            items(&schema["type"]).iter().find(|it| *it != "null").unwrap_or(&schema["type"]);
        match (text(kind), &variants[..], items(&schema["allOf"])) {
            _ if !constants.is_empty() => Some(choice(constants)),
            _ if !fields.is_empty() => self.object(&fields),
            (_, [only], _) => self.value(name, only),
            (_, [], [first, ..]) => self.value(name, first),
            (_, [_, ..], _) => {
                let texts =
                    Vec::from_iter(variants.iter().filter_map(|it| self.in_choice(name, it)));
                (!texts.is_empty()).then(|| choice(texts))
            }
            ("array", ..) => {
                let first = self.value(name, &schema["items"])?;
                let second = self.in_choice(name, &schema["items"]);
                let second = second.map(|it| optional(&format!(", {it}"), 0));
                Some(format!("[{first}{}]", second.unwrap_or_default()))
            }
            ("object", ..) => Some(format!(
                "{{\"a\": {}}}",
                self.value("field", &schema["additionalProperties"])?
            )),
            ("boolean", ..) => Some("{one-of:true|false}".to_owned()),
            (kind, ..) => Some(self.scalar(name, kind, schema)),
        }
    }

    fn object(&mut self, fields: &[(&'a str, &'a Value, bool)]) -> Option<String> {
        let (required, others): (Vec<_>, Vec<_>) = fields.iter().partition(|it| it.2);
        let mut written = Vec::new();
        for &(name, schema, _) in required {
            if self.resolve(schema)["readOnly"] != true {
                written.push(format!("\"{name}\": {}", self.value(name, schema)?));
            }
        }
        let mut object = written.join(", ");
        for &&(name, schema, _) in others.iter().take(OPTIONAL_FIELDS_MAX) {
            let is_sent = self.resolve(schema)["readOnly"] != true;
            let Some(value) = is_sent.then(|| self.in_choice(name, schema)).flatten() else {
                continue;
            };
            // The first field is always there, so that each later one can begin with a comma.
            object += &match object.is_empty() {
                true => format!("\"{name}\": {value}"),
                false => optional(&format!(", \"{name}\": {value}"), others.len()),
            };
        }
        Some(format!("{{{object}}}"))
    }

    /// Values with the same name share a pool, so that a read finds what a write has stored.
    fn scalar(&mut self, name: &str, kind: &str, schema: &Value) -> String {
        let (is_number, format) = (["integer", "number"].contains(&kind), text(&schema["format"]));
        self.has_address |= ["uri", "url", "hostname", "ipv4", "ipv6"].contains(&format);
        let first = schema["minimum"].as_f64().unwrap_or(1.0).clamp(1.0, 1e9).ceil() as i64;
        let length = schema["minLength"].as_u64().unwrap_or(1).clamp(1, 64) as usize;
        let values = Vec::from_iter((1..=3_u8).map(|number| match format {
            _ if is_number => json!(first + i64::from(number) - 1),
            "uuid" => json!(format!("00000000-0000-4000-8000-00000000000{number}")),
            "date" => json!(format!("2100-01-0{number}")),
            "date-time" => json!(format!("2100-01-0{number}T00:00:00Z")),
            "email" => json!(format!("user{number}@example.com")),
            _ => json!(char::from(b'a' + number - 1).to_string().repeat(length)),
        }));
        let (name, values) = (plain_name(name), Value::from(values));
        let wanted = toml::Value::try_from(&values).ok();
        let is_free =
            |it: &String| self.api.pools.get(it).is_none_or(|it| Some(it) == wanted.as_ref());
        let mut names = [name.clone()].into_iter().chain((2..10).map(|it| format!("{name}-{it}")));
        let pool = names.find(is_free).unwrap_or_else(|| name.clone());
        let placeholder = self.api.placeholder(&pool, &values, &mut self.labels);
        if is_number { placeholder } else { format!("\"{placeholder}\"") }
    }
}
