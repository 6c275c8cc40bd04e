//! The system file that `tribunal init` writes for a service.

use crate::cli::{InitArgs, InitClient};

pub(super) const DEFAULT_PORT: &str = "8080";
pub(super) const REDIS: &str = "redis-cli -h {ip} lrange orders 0 -1";

pub(super) fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

pub(super) fn of_processes(args: &InitArgs) -> String {
    let port = args.port.as_deref().unwrap_or(DEFAULT_PORT);
    let start = format!("./api --listen {{ip}}:{port} --db db:6379");
    let db = "redis-server --protected-mode no --dir {data} --appendonly yes --appendfsync always";
    format!(
        "[system]\nname = {}\n\n[roles.api]\ncount = {}\nstart = {}\nport  = {port}\n\n\
         [roles.db]\nstart   = {}\nport    = 6379\nclients = false\n\n{}",
        quoted(args.name.as_deref().unwrap_or("service")),
        args.nodes.as_deref().unwrap_or("2"),
        quoted(args.start.as_deref().unwrap_or(&start)),
        quoted(db),
        test_tables(args, port, "db", REDIS)
    )
}

pub(super) fn test_tables(args: &InitArgs, port: &str, node: &str, listing: &str) -> String {
    let client = match args.client {
        Some(InitClient::Program) => PROGRAM,
        _ => HTTP,
    };
    format!(
        "{}\n# Prints the value of each effect on a line of its own.\n[effects]\non     = {}\n\
         run    = {}\nexpect = \"exactly-once\"  # or at-least-once, at-most-once, in-order\n\n\
         [test]\nopening = true\n",
        client.replace(DEFAULT_PORT, port),
        quoted(node),
        quoted(listing)
    )
}

const HTTP: &str = r#"[client]
http = "http://{ip}:8080"

# {value} is a unique number. After a timeout or another status, the request is sent again.
[client.submit]
send    = "POST /orders"
headers = { Idempotency-Key = "{value}", Content-Type = "application/json" }
body    = '{"id": {value}}'
ok      = ["2xx"]
retry   = 3
"#;

const PROGRAM: &str = r#"[client]
# One JSON line each: request {"id":7,"f":"submit","value":123400001}, reply {"id":7,"type":"ok"}.
program = ["python3", "client.py", "{ip}:8080"]
retry   = 3
"#;
