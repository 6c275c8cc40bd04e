//! The `[client]` that `tribunal init` writes for a store or a queue without a built-in client.

use crate::cli::InitClient;

/// A broker with competing consumers delivers again, and out of order, by design.
pub(super) const QUEUE_CLAIM: &str = "
# Or at-most-once or exactly-once. Add +producer-order or +total-order if it keeps one.
claims = \"at-least-once\"
";

pub(super) fn template(client: Option<InitClient>, is_queue: bool, port: &str) -> String {
    let template = match (client, is_queue) {
        (Some(InitClient::Program), false) => PROGRAM,
        (Some(InitClient::Program), true) => PROGRAM_QUEUE,
        (_, false) => HTTP,
        (_, true) => HTTP_QUEUE,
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

const HTTP_QUEUE: &str = r#"[client]
http = "http://{ip}:8080"

[client.enqueue]
send = "POST /queues/{key}"
body = "{value}"
ok   = [200, 201, 204]

# Receive a message, and then acknowledge it. `done` is the response for an empty queue.
[client.dequeue]
send      = "POST /queues/{key}/receive"
read-only = true  # a message that is not acknowledged stays in the queue
ok        = [200]
done      = { 204 = "nil" }
saves     = { id = "{body:/id}", message = "{body:/message}" }
then      = { send = "DELETE /queues/{key}/{saved:id}", ok = { 204 = "{saved:message}" } }
"#;

const PROGRAM_QUEUE: &str = r#"[client]
# One JSON line each: request {"id":7,"f":"dequeue","key":3}, reply {"id":7,"type":"ok","value":12}.
# The value is null if the queue is empty.
program   = ["python3", "client.py", "{ip}:8080"]
functions = ["enqueue", "dequeue"]
"#;
