//! The system file that `tribunal init` writes for a Compose project.
//!
//! ```text
//!   images   what kind of software a service is      layout   which services are tested, and how
//!   login    the user, database and password variable of its servers
//! ```

mod images;
mod layout;
mod login;
#[cfg(test)]
mod tests;

use super::service::{DEFAULT_PORT, quoted, test_tables};
use crate::cli::InitArgs;
use crate::cli::InitClient;
use harness_case::backends::docker::compose_file::{self, ComposeService};
use harness_config::exit::Failure;
use harness_config::terminal::screen::{harmless, say};
use images::{Backend, Kind, kind_of};
use layout::Layout;
use login::Login;
use std::path::Path;

const OTHER_LISTING: &str = "./list-effects";

const DATABASE_TEST: &str = r#"# Clock skew needs a project that the run starts, so stop yours first.
[test]
opening = true
faults  = ["mixed", "clock"]
"#;

pub(super) fn system_file(args: &InitArgs, file: &Path) -> Result<String, Failure> {
    describe(args, file, &compose_file::services(file)?)
}

/// The port of the servers of a built-in client.
pub(super) fn usual_port(client: InitClient) -> Option<u16> {
    Backend::of_client(client).map(|it| it.port)
}

/// The table of a built-in client, with the default login of its servers.
pub(super) fn usual_client_table(client: InitClient, port: &str) -> Option<String> {
    Login::of(Backend::of_client(client)?, &[]).client_table(client, port)
}

/// The client for a service, and the kind of server if the client is built in.
fn choose_client(
    entry: &ComposeService,
    port: Option<u16>,
    args: &InitArgs,
    services: &[ComposeService],
) -> Option<(InitClient, Option<&'static Backend>)> {
    let backend = match kind_of(entry) {
        Kind::Backend(backend) => Some(backend),
        _ => port.and_then(Backend::of_port),
    };
    let evident = match backend {
        Some(backend) => backend.client,
        None => layout::serves_http(entry, port, services).then_some(InitClient::Http),
    };
    let client = args.client.or(evident).or(args.service.then_some(InitClient::Http))?;
    Some((client, backend.filter(|it| it.client == Some(client)).or(Backend::of_client(client))))
}

fn describe(args: &InitArgs, file: &Path, services: &[ComposeService]) -> Result<String, Failure> {
    let refuse = |why: &dyn std::fmt::Display| Failure::Usage(format!("{}: {why}", file.display()));
    let layout = Layout::guess(services, args).map_err(|error| refuse(&error))?;
    // Paths are relative to the system file.
    let absolute = |path| std::path::absolute(path).map_err(|error| refuse(&error));
    let (compose, output) = (absolute(file)?, absolute(&args.output)?);
    let compose = output.parent().and_then(|it| compose.strip_prefix(it).ok()).unwrap_or(&compose);
    let entry = layout.entries[0];
    let port = args.port.as_ref().map_or(layout::port_of(entry), |it| it.parse().ok());
    let (client, backend) = choose_client(entry, port, args, services).ok_or_else(|| {
        refuse(&format!(
            "the file does not show which client can test the service {}\nchoose one with --client \
             (http, program, postgres, mysql, redis, etcd, s3 or zookeeper), or another service \
             with --entry",
            harmless(&entry.name)
        ))
    })?;
    let ports_differ =
        args.port.is_none() && layout.entries.iter().any(|it| layout::port_of(it) != port);
    let name = quoted(args.name.as_deref().unwrap_or(&entry.name));
    let mut text =
        format!("[system]\nname    = {name}\ncompose = {}\n", quoted(&compose.to_string_lossy()));
    text.extend(layout.roles.iter().map(|it| role_table(it, &layout, ports_differ)));

    let tell = |what: &str, value: &str, flag: &str| {
        say(&format!("{what}: {} (to change it: {flag})", harmless(value)));
    };
    let names = |services: &mut dyn Iterator<Item = &ComposeService>| {
        Vec::from_iter(services.map(|it| it.name.as_str())).join(", ")
    };
    tell("requests go to", &names(&mut layout.entries.iter().copied()), "--entry SERVICE");
    let port = args.port.clone().or(port.map(|it| it.to_string()));
    let origin = if port.is_none() { "port, which the file does not name" } else { "port" };
    let port = match ports_differ {
        true => "{port}".to_owned(),
        false => port.or(backend.map(|it| it.port.to_string())).unwrap_or(DEFAULT_PORT.to_owned()),
    };
    tell("client", &format!("{client:?}").to_lowercase(), "--client CLIENT");
    tell(origin, &port, "--port PORT");
    tell("faults hit", &names(&mut layout.roles.iter().copied()), "--roles SERVICE,SERVICE");
    let others = names(&mut services.iter().filter(|it| !layout.has_role(it)));
    if !others.is_empty() {
        say(&format!("running without faults: {}", harmless(&others)));
    }
    if let Some(login) = backend.map(|it| Login::of(it, &layout.entries))
        && let Some(table) = login.client_table(client, &port)
    {
        if let Some(variable) = login.password {
            say(&format!("before a run, export the password as {variable}; it is not copied"));
        }
        return Ok(format!("{text}\n{table}\n{DATABASE_TEST}"));
    }
    let database = layout.database;
    let is_store = database.name == entry.name && args.database.is_none() && !args.service;
    if is_store && !layout::serves_http(entry, port.parse().ok(), services) {
        let tables = super::client_tables::template(args.client, false, &port);
        return Ok(format!("{text}\n{tables}\n{DATABASE_TEST}"));
    }
    tell("effects are listed on", &database.name, "--database SERVICE");
    let listing = match kind_of(database) {
        Kind::Backend(backend) => {
            backend.listing.map(|it| Login::of(backend, &[database]).fill_in(it))
        }
        _ => None,
    };
    let listing = listing.unwrap_or_else(|| OTHER_LISTING.to_owned());
    // Each replica of a role would list the same effects again.
    let node = database.name.clone() + if database.count > 1 { "-1" } else { "" };
    Ok(format!("{text}\n{}", test_tables(args, &port, &node, &listing)))
}

fn role_table(service: &ComposeService, layout: &Layout<'_>, ports_differ: bool) -> String {
    let ComposeService { name, count, .. } = service;
    let key = if name.contains('.') { quoted(name) } else { name.clone() };
    let mut lines = vec![format!("\n[roles.{key}]")];
    lines.extend((*count > 1).then(|| format!("count   = {count}")));
    let (port, is_entry) =
        (layout::port_of(service), layout.entries.iter().any(|it| it.name == *name));
    lines
        .extend(port.filter(|_| ports_differ || !is_entry).map(|port| format!("port    = {port}")));
    if !is_entry {
        lines.push("clients = false".to_owned());
        let is_worker = port.is_none() && kind_of(service) == Kind::Application;
        lines.extend((is_worker && service.is_restarted).then(|| "supervised = true".to_owned()));
    }
    lines.join("\n") + "\n"
}
