//! How etcd is asked: by HTTP, in JSON, with keys and values in base64.

use super::shorthand::Shorthand;
use super::{ClientConfig, Key, http};
use crate::description::{Ready, Request, Start};
use serde::Deserialize;
use serde_json::{Value, json};

/// The requests for a register.
fn request(f: &str, has_prefix: bool) -> Value {
    let key = if has_prefix { "{encode:{key}}" } else { "{encode:k{key}}" };
    match f {
        "read" => json!({
            "send": http::ETCD_READ,
            "body": json!({ "key": key }).to_string(),
            // etcd omits `count` for a missing key. An empty body is unreadable, and not nil.
            "ok": { "200 /count=1": "{decode:/kvs/0/value}", "200 =": "{body}", "200": "nil" },
        }),
        "write" => json!({
            "send": "POST /v3/kv/put",
            "body": json!({ "key": key, "value": "{encode:{value}}" }).to_string(),
            "ok": [200],
        }),
        _ => json!({
            "send": "POST /v3/kv/txn",
            "body": json!({
                "compare": [{ "key": key, "target": "VALUE", "value": "{encode:{from}}" }],
                "success": [{ "request_put": { "key": key, "value": "{encode:{to}}" } }],
            }).to_string(),
            "ok": ["200 /succeeded=true"],
            "fail": [200],
        }),
    }
}

pub(super) const DRIVER: Shorthand = Shorthand { key: &[Key::new::<String>("etcd")], add_defaults };

fn add_defaults(system: &mut Start, client: &mut ClientConfig) {
    for f in ["read", "write", "cas"] {
        let request = request(f, client.has("key-prefix"));
        client.default_request(f, Request::deserialize(&request).expect("it is one"));
    }
    system.ready.get_or_insert(Ready::Request("GET /health".to_owned()));
}
