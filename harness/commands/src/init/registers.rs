//! The `[client]` that `tribunal init` writes for a key-value store without a built-in client.

use harness_case::cli::Asked;

pub(super) fn client_tables(client: Asked, port: &str) -> String {
    let template = match client {
        Asked::Http => HTTP,
        Asked::Program => PROGRAM,
    };
    template.replace("8080", port)
}

const HTTP: &str = r#"[client]
http    = "http://{ip}:8080"
timeout = "1s"

# Responses under ok mean the operation took effect; those under fail mean it never will.
# Any other response, or a timeout, is indeterminate (info).
[client.read]
send = "GET /kv/{key}"
ok   = { 200 = "{body}", 404 = "nil" }

[client.write]
send = "PUT /kv/{key}"
body = "{value}"
ok   = [200, 201, 204]
"#;

const PROGRAM: &str = r#"[client]
# One JSON line each: request {"id":7,"f":"write","key":3,"value":12}, reply {"id":7,"type":"ok"}.
program   = ["python3", "client.py", "{ip}:8080"]
functions = ["read", "write"]
timeout   = "1s"
"#;
