//! `tribunal init`: writes the description of somebody's own system, from flags or from answers.

mod api;
mod client_tables;
mod compose;
mod like;
mod service;

use crate::cli::InitArgs;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::{listing, say};
use harness_config::terminal::shell;
use std::io::{self, BufRead, IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use targets_system_file::{SystemConfig, SystemFile};

/// Asks for what no flag says, and writes the file. An old one is never replaced.
pub(super) fn init(args: &InitArgs) -> Result<Ending, Failure> {
    if args.like == Some(None) {
        say(&listing(["--like", "package", "configuration"], &like::list()));
        return Ok(Ending::Valid);
    }
    if args.output.exists() {
        return Err(taken(&args.output));
    }
    let is_built_in = args.client.and_then(compose::usual_port).is_some();
    if args.queue && is_built_in {
        return Err(Failure::Usage("--queue takes --client http or --client program".into()));
    }
    if args.service && is_built_in {
        return Err(Failure::Usage("--service needs --client http or --client program".to_owned()));
    }
    let is_service = || {
        Ok::<_, Failure>(
            args.service
                || args.start.is_none()
                    && answered("A database, or a service on top of one?", None, "database")?
                        .contains("service"),
        )
    };
    let mut helpers = Vec::new();
    let text = match &args.compose {
        _ if let Some(Some(server)) = &args.like => {
            let template = like::template(server, args.name.as_deref())?;
            let beside = |(name, text)| (args.output.with_file_name(name), text);
            helpers.extend(template.helpers.into_iter().map(beside));
            template.system_file
        }
        _ if let Some(source) = &args.api => api::system_file(args, source)?,
        Some(compose) => compose::system_file(args, compose)?,
        None if !is_built_in && !args.queue && is_service()? => service::of_processes(args),
        None => database_file(args)?,
    };
    let read = toml::from_str::<SystemFile>(&text).map_err(|error| error.to_string());
    let checked = read
        .map(|description| SystemConfig::new(PathBuf::new(), description))
        .and_then(|config| config.description.check().map_err(|error| error.to_string()));
    checked.map_err(|error| Failure::Usage(format!("nothing was written: {error}")))?;
    if let Some((path, _)) = helpers.iter().find(|(path, _)| path.exists()) {
        let path = path.display();
        return Err(Failure::Usage(format!("{path} exists: use --output in another directory")));
    }
    write_new_file(&args.output, &text)?;
    let mut written = args.output.display().to_string();
    for (path, text) in &helpers {
        write_new_file(path, text)?;
        written += &format!(", {}", path.display());
    }
    let path = shell::path(&args.output);
    say(&format!("wrote {written}. Review it, then run: tribunal try {path}"));
    Ok(Ending::Valid)
}

fn taken(path: &Path) -> Failure {
    let path = path.display();
    Failure::Usage(format!("{path} exists: choose another name with --output, or remove it"))
}

fn write_new_file(path: &Path, text: &str) -> Result<(), Failure> {
    let mode = if text.starts_with("#!") { 0o777 } else { 0o666 };
    let file = std::fs::File::options().write(true).create_new(true).mode(mode).open(path);
    file.and_then(|mut file| file.write_all(text.as_bytes())).map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => taken(path),
        _ => Failure::SetUp(format!("{} cannot be written: {error}", path.display())),
    })
}

fn database_file(args: &InitArgs) -> Result<String, Failure> {
    let name = answered("System name?", args.name.as_deref(), "mykv")?;
    let start = answered(
        "Command that starts a node? Placeholders: {id}, {ip}, {data}, {peers:{ip}:8080}",
        args.start.as_deref(),
        "./mykv --id={id} --listen={ip}:8080 --peers={peers:{ip}:8080} --data={data}",
    )?;
    let usual_port = args.client.and_then(compose::usual_port).unwrap_or(8080).to_string();
    let port = answered("Client port?", args.port.as_deref(), &usual_port)?;
    let nodes = answered("Number of nodes?", args.nodes.as_deref(), "3")?;
    let client = args.client.and_then(|it| compose::usual_client_table(it, &port));
    let client = client.unwrap_or_else(|| client_tables::template(args.client, args.queue, &port));
    let quoted = |text: &str| toml::Value::from(text).to_string();
    let test = test_table(nodes.trim() != "1");
    let claims = if args.queue { client_tables::QUEUE_CLAIM } else { "" };
    Ok(format!(
        "[system]\nname  = {}\nnodes = {nodes}\nstart = {}\n{claims}\n{client}\n{test}",
        quoted(&name),
        quoted(&start),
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

/// The end of a database's file. One node has no links to partition.
fn test_table(has_several_nodes: bool) -> String {
    let partition = if has_several_nodes { "\"partition\", " } else { "" };
    format!(
        r#"# For a consensus system: a connected majority has to serve while the other nodes are away.
# [checks]
# majority = true

# Default flags for `tribunal run`; the command line overrides them.
[test]
opening = true  # begin with a power failure, and then isolate and pause the leader or each node
faults  = [{partition}"kill", "pause", "clock"]
time    = "60s"
rate    = 500
"#
    )
}
