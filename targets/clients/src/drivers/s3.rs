//! The objects of an S3 bucket as registers, with conditional writes as compare-and-set.

use super::shorthand::Shorthand;
use super::{ClientConfig, Key, Operation, http};
use crate::description::Start;
use serde::Deserialize;
use serde_json::json;

pub(super) const DRIVER: Shorthand = Shorthand { key: &[Key::new::<String>("s3")], add_defaults };

fn add_defaults(_: &mut Start, client: &mut ClientConfig) {
    let read = json!({
        "send": http::OBJECT_READ,
        "ok": { "200": "{body}", "404": "nil" },
        "version": "{header:ETag}",
    });
    let write = json!({ "send": "PUT /{key}", "body": "{value}", "ok": [200] });
    let cas = json!({
        "send": "PUT /{key}",
        "headers": { "If-Match": "{version}" },
        "body": "{to}",
        "ok": [200],
        "fail": [412],
    });
    let listed = client.get::<Vec<String>>("functions");
    for (f, table) in [("read", read), ("write", write), ("cas", cas)] {
        if listed.as_ref().is_none_or(|all| all.iter().any(|it| it == f)) {
            client.default_operation(f, Operation::deserialize(table).expect("the table is valid"));
        }
    }
    if !client.has("key-prefix") {
        client.set("key-prefix", "tribunal-".into());
    }
}
