//! `tribunal init`: writes the description of somebody's own system, from flags or from answers.

use super::{init_compose, init_service};
use crate::cli::invocation::InitFlags;
use crate::cli::{Asked, InitArgs};
use crate::exit::{Ending, Failure};
use crate::terminal::screen::say;
use crate::terminal::shell;
use std::io::{self, BufRead, IsTerminal, Write};
use targets::external::SystemFile;

/// Asks for what no flag says, and writes the file. An old one is never replaced.
pub(super) fn init(args: &InitArgs, flags: &InitFlags) -> Result<Ending, Failure> {
    let file = args.output.display();
    let taken = || {
        Failure::Usage(format!("{file} exists: choose another name with --output, or remove it"))
    };
    if args.output.exists() {
        return Err(taken());
    }
    let is_service = || {
        Ok::<_, Failure>(
            flags.service
                || args.start.is_none()
                    && answered("A database, or a service on top of one?", None, "database")?
                        .contains("service"),
        )
    };
    let text = match &flags.compose {
        Some(compose) => init_compose::system_file(args, flags, compose)?,
        None if is_service()? => init_service::of_processes(args),
        None => database_file(args)?,
    };
    let read = toml::from_str::<SystemFile>(&text).map_err(|error| error.to_string());
    let checked =
        read.and_then(|description| description.check().map_err(|error| error.to_string()));
    checked.map_err(|error| Failure::Usage(format!("nothing was written: {error}")))?;
    let written = std::fs::File::create_new(&args.output)
        .and_then(|mut output| output.write_all(text.as_bytes()));
    written.map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => taken(),
        _ => Failure::SetUp(format!("{file} cannot be written: {error}")),
    })?;
    let path = shell::path(&args.output);
    say(&format!("wrote {file}. Review it, then run: tribunal try {path}"));
    Ok(Ending::Valid)
}

fn database_file(args: &InitArgs) -> Result<String, Failure> {
    let name = answered("System name?", args.name.as_deref(), "mykv")?;
    let start = answered(
        "Command that starts a node? Placeholders: {id}, {ip}, {data}, {peers:{ip}:8080}",
        args.start.as_deref(),
        "./mykv --id={id} --listen={ip}:8080 --peers={peers:{ip}:8080} --data={data}",
    )?;
    let port = answered("Client port?", args.port.as_deref(), "8080")?;
    let nodes = answered("Number of nodes?", args.nodes.as_deref(), "3")?;
    let client = match args.client {
        Asked::Http => HTTP,
        Asked::Program => PROGRAM,
    };
    let quoted = |text: &str| toml::Value::from(text).to_string();
    Ok(format!(
        "[system]\nname  = {}\nnodes = {nodes}\nstart = {}\n\n{}\n{TEST}",
        quoted(&name),
        quoted(&start),
        client.replace("8080", &port)
    ))
}

/// What a flag says, or else the user, or else nobody.
fn answered(question: &str, given: Option<&str>, default: &str) -> Result<String, Failure> {
    if let Some(given) = given {
        return Ok(given.to_owned());
    }
    if !io::stdin().is_terminal() {
        return Ok(default.to_owned());
    }
    say(&format!("{question}\n  [{default}]"));
    let mut line = String::new();
    let read = io::stdin().lock().read_line(&mut line);
    read.map_err(|error| Failure::Usage(format!("cannot read the input: {error}")))?;
    let line = line.trim();
    Ok(if line.is_empty() { default.to_owned() } else { line.to_owned() })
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

const TEST: &str = r#"# For a consensus system: a connected majority has to serve while the other nodes are away.
# [checks]
# majority = true

# Default flags for `tribunal run`; the command line overrides them.
[test]
faults = ["partition", "kill", "pause"]
time   = "60s"
rate   = 500
"#;
