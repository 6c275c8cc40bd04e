//! How the table of drivers reads `[client]`.

use crate::{SystemConfig, SystemFile};
use serde_json::{Value, json};
use targets_clients::drivers::ConfigError;
use targets_core::interfaces::Interface;

fn config(client: &Value) -> SystemConfig {
    let file = json!({"system": {"name": "kv", "start": "./kv"}, "client": client});
    SystemConfig::new("/".into(), serde_json::from_value(file).unwrap())
}

fn refusal(client: &Value) -> ConfigError {
    config(client).check().unwrap_err()
}

#[test]
fn exactly_one_driver_has_to_be_selected() {
    // Only `exec` accepts a file without a client.
    config(&json!({})).check().unwrap();
    let message = refusal(&json!({"timeout": "1s"})).to_string();
    let names = "commands, etcd, http, mysql, postgres, program, redis, s3, stdio, zookeeper;";
    assert!(message.starts_with(&format!("[client] needs one of: {names}")), "{message}");
    let both = refusal(&json!({"etcd": "http://{ip}", "redis": "redis://{ip}"}));
    assert!(matches!(both, ConfigError::SeveralClients { names } if names == ["etcd", "redis"]));
}

#[test]
fn keys_of_other_drivers_are_refused_unless_a_release_accepted_them() {
    let unused = refusal(&json!({"redis": "redis://{ip}", "sync": true}));
    assert!(matches!(unused, ConfigError::UnusedKey { key: "sync", driver: "zookeeper" }));
    let table = refusal(&json!({"redis": "redis://{ip}", "read": {"send": "GET /"}}));
    assert!(matches!(table, ConfigError::UnusedRequest { operation: "read" }));
    let released = json!({"program": "./client", "sync": false, "commands": {}, "ca": "ca.pem",
                          "headers": {"a": "b"}, "read": {"send": "GET /"}});
    config(&released).check().unwrap();
}

#[test]
fn a_value_of_the_wrong_type_is_refused_when_it_is_read() {
    let client = json!({"postgres": "postgres://a@{ip}", "isolation": "strong"});
    let file = json!({"system": {"name": "kv"}, "client": client});
    let error = serde_json::from_value::<SystemFile>(file).unwrap_err().to_string();
    assert!(error.contains("`strong`") && error.contains("`read-committed`"), "{error}");
}

#[test]
fn secrets_are_neither_stored_nor_shown() {
    for client in [
        json!({"http": "http://{ip}", "headers": {"authorization": "hunter2"}}),
        json!({"redis": "redis://ann:hunter2@{ip}"}),
        json!({"postgres": "postgres://ann:hunter2@{ip}"}),
    ] {
        let config = config(&client);
        let stored = serde_json::to_string(&config.description.client.redacted()).unwrap();
        let shown = format!("{stored} {config:?} {}", config.check().unwrap_err());
        assert!(stored.contains("{ip}") && !shown.contains("hunter2"), "{shown}");
    }
    let literal = refusal(&json!({"redis": "redis://ann:hunter2@{ip}"}));
    assert!(matches!(literal, ConfigError::LiteralPassword { key: "redis" }));
    config(&json!({"postgres": "postgres://{env:NAME}:{env:WORD}@{ip}"})).check().unwrap();
}

#[test]
fn an_encrypted_address_needs_an_authority() {
    for mut client in [
        json!({"redis": "rediss://{ip}/0"}),
        json!({"postgres": "postgres://a@{ip}?sslmode=require"}),
    ] {
        assert!(refusal(&client).to_string().contains("needs ca"), "{client}");
        client["ca"] = "ca.pem".into();
        config(&client).check().unwrap();
    }
}

#[test]
fn each_driver_has_its_port_interface_and_claim() {
    for (client, port, interface, claim) in [
        (json!({"etcd": "http://{ip}:2379"}), 2379, Interface::Kv, None),
        (json!({"redis": "redis://{ip}"}), 6379, Interface::Kv, None),
        (json!({"zookeeper": "{ip}"}), 2181, Interface::Kv, Some("sequential")),
        (json!({"zookeeper": "{ip}:2182", "sync": true}), 2182, Interface::Kv, None),
        (json!({"postgres": "postgres://a@{ip}"}), 5432, Interface::Txn, Some("serializable")),
        (json!({"program": "./c {ip}:81", "functions": ["generate"]}), 81, Interface::Ids, None),
    ] {
        let config = config(&client);
        let file = &config.description;
        let found = (config.port(), file.interface().unwrap(), file.promise());
        assert_eq!(found, (Some(port), interface, claim), "{client}");
    }
}
