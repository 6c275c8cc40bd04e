//! Reads the description of an API from a file, or from a Redis server.

use super::ApiError;
use checkers_core::history::{Datum, Op, Outcome};
use serde_json::Value;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::Path;
use std::time::Duration;
use targets_clients::drivers::Connection;
use targets_core::address_book::AddressBook;
use targets_core::client::Client;
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::user_input::read_settings_file_up_to;
use targets_system_file::SystemFile;

const DOCUMENT_BYTES_MAX: u64 = 16 << 20;
const REDIS_TIMEOUT: Duration = Duration::from_secs(10);

fn unreadable(error: impl std::fmt::Display) -> ApiError {
    ApiError::Unreadable(error.to_string())
}

/// JSON or YAML.
pub(super) fn read_document(path: &str) -> Result<Value, ApiError> {
    if path.contains("://") {
        return Err(ApiError::Remote);
    }
    let text = &read_settings_file_up_to(path, DOCUMENT_BYTES_MAX).map_err(unreadable)?;
    match text.trim_start().starts_with('{') {
        true => serde_json::from_str(text).map_err(unreadable),
        false => harness_case::yaml::to_json(text).map_err(unreadable),
    }
}

/// The answers to `COMMAND DOCS` and `COMMAND`.
pub(super) fn ask_redis(url: &str) -> Result<(Value, Value), ApiError> {
    let (template, address) = split_off_host(url)?;
    let text =
        format!("[system]\nname = \"redis\"\n[client]\nredis = {}", super::quoted(&template));
    let file: SystemFile = toml::from_str(&text).map_err(unreadable)?;
    let book = AddressBook::from(&[address][..]);
    let mut connection =
        Connection::new(Path::new(""), &file.system, &file.client, Interface::Commands, &book);
    connection.options.op_timeout = REDIS_TIMEOUT;
    let clients = file.driver().and_then(|driver| driver.connect(&connection));
    let mut client = clients.map_err(unreadable)?.pop().ok_or_else(|| unreadable("no client"))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(unreadable)?;
    let mut ask = |command: &'static str| {
        let op = Op { f: "describe", key: None, value: Datum::from_json(command.into()) };
        match runtime.block_on(client.invoke(NodeId(0), &op)) {
            Outcome::Ok(answer) => Ok(answer.to_json()),
            Outcome::Fail(why) | Outcome::Info(why) => {
                Err(ApiError::Refused { command, why: why.to_string() })
            }
        }
    };
    Ok((ask("COMMAND DOCS")?, ask("COMMAND")?))
}

/// The URL as `[client]` would have it, with `{ip}`, and the address of its host.
fn split_off_host(url: &str) -> Result<(String, SocketAddr), ApiError> {
    let start = url.rfind('@').or(url.find("://").map(|at| at + 2)).map_or(0, |at| at + 1);
    let end = url[start..].find([':', '/']).map_or(url.len(), |at| start + at);
    let mut addresses = (&url[start..end], 0).to_socket_addrs().map_err(unreadable)?;
    let address = addresses.find(SocketAddr::is_ipv4);
    let address = address.ok_or_else(|| unreadable("its host has no IPv4 address"))?;
    Ok((format!("{}{{ip}}{}", &url[..start], &url[end..]), address))
}
