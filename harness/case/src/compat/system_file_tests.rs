//! A released description becomes a target.

use crate::compat::system_file::provide;
use serde_json::json;
use targets::own::Configuration;
use targets_systems::catalogue::Interface;

fn configuration(client: &serde_json::Value) -> Configuration {
    let system = json!({"name": "mykv", "start": "./kv --id={id}"});
    let description = json!({"system": system, "client": client});
    Configuration {
        folder: "/".into(),
        description: serde_json::from_value(description).expect("it is one"),
    }
}

#[test]
fn what_a_system_is_asked_says_which_workloads_fit() {
    let request = |send: &str| json!({"send": send, "ok": [200]});
    let client = json!({"http": "http://{ip}:80", "read": request("GET /{key}"),
                        "write": request("PUT /{key}")});
    let target = provide("one.toml", configuration(&client)).expect("it is described");
    assert_eq!((target.name, target.claims), ("mykv", &[(Interface::Kv, "linearizable")][..]));
    let client = json!({"http": "http://{ip}:80", "read": request("GET /{kye}"),
                        "write": request("PUT /")});
    let said = provide("two.toml", configuration(&client)).unwrap_err().to_string();
    assert!(said.contains("[client.read]") && said.contains("{kye}"), "{said}");
}
