//! How etcd is asked: by HTTP, in JSON, with keys and values in base64.

use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key, http};
use crate::client::AnyClient;
use crate::external::description::{Ready, Request, Start};
use crate::interfaces::Interface;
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

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        "etcd"
    }

    fn keys(&self) -> &'static [Key] {
        const { &[Key::new::<String>("etcd")] }
    }

    /// The key stands for `http` and its requests. What the file says itself stays.
    fn expand(&self, system: &mut Start, client: &mut ClientConfig) {
        client.rename(self.name(), http::DRIVER.name());
        for f in ["read", "write", "cas"] {
            let request = request(f, client.has("key-prefix"));
            client.default_request(f, Request::deserialize(&request).expect("it is one"));
        }
        system.ready.get_or_insert(Ready::Request("GET /health".to_owned()));
    }

    fn check(&self, system: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        http::DRIVER.check(system, &expanded(system, client))
    }

    fn interface(&self, system: &Start, client: &ClientConfig) -> Result<Interface, ConfigError> {
        http::DRIVER.interface(system, &expanded(system, client))
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let client = &expanded(connection.system, connection.client);
        http::DRIVER.connect(&Connection { client, ..*connection })
    }
}

/// The table for the HTTP driver, for a file that was not expanded when it was read.
fn expanded(system: &Start, client: &ClientConfig) -> ClientConfig {
    let mut client = client.clone();
    DRIVER.expand(&mut system.clone(), &mut client);
    client
}
