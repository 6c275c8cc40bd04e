//! The system file that `tribunal init` writes for a Compose project.
//!
//! ```text
//!   images   what kind of software a service is      layout   which services are tested, and how
//! ```

mod images;
mod layout;

use super::init_service::{DEFAULT_PORT, quoted, test_tables};
use crate::backends::docker::compose_file::{self, ComposeService};
use crate::cli::InitArgs;
use crate::cli::invocation::InitFlags;
use crate::exit::Failure;
use crate::terminal::screen::{harmless, say};
use images::{Kind, kind_of};
use layout::Layout;
use std::path::Path;

const OTHER_LISTING: &str = "./list-effects";

pub(super) fn system_file(
    args: &InitArgs,
    flags: &InitFlags,
    file: &Path,
) -> Result<String, Failure> {
    let refuse = |why: &dyn std::fmt::Display| Failure::Usage(format!("{}: {why}", file.display()));
    let services = compose_file::services(file)?;
    let layout = Layout::guess(&services, flags).map_err(|error| refuse(&error))?;
    // Paths are relative to the system file.
    let absolute = |path| std::path::absolute(path).map_err(|error| refuse(&error));
    let (compose, output) = (absolute(file)?, absolute(&args.output)?);
    let compose = output.parent().and_then(|it| compose.strip_prefix(it).ok()).unwrap_or(&compose);
    let entry = layout.entries[0];
    let name = quoted(args.name.as_deref().unwrap_or(&entry.name));
    let mut text =
        format!("[system]\nname    = {name}\ncompose = {}\n", quoted(&compose.to_string_lossy()));
    text.extend(layout.roles.iter().map(|it| role_table(it, &layout)));

    let tell = |what: &str, value: &str, flag: &str| {
        say(&format!("{what}: {} (to change it: {flag})", harmless(value)));
    };
    let names = |services: &mut dyn Iterator<Item = &ComposeService>| {
        Vec::from_iter(services.map(|it| it.name.as_str())).join(", ")
    };
    tell("requests go to", &names(&mut layout.entries.iter().copied()), "--entry SERVICE");
    let port = args.port.clone().or(layout::port_of(entry).map(|it| it.to_string()));
    let origin = if port.is_none() { "port, which the file does not name" } else { "port" };
    let port = port.unwrap_or(DEFAULT_PORT.to_owned());
    tell(origin, &port, "--port PORT");
    tell("faults hit", &names(&mut layout.roles.iter().copied()), "--roles SERVICE,SERVICE");
    let others = names(&mut services.iter().filter(|it| !layout.has_role(it)));
    if !others.is_empty() {
        say(&format!("running without faults: {}", harmless(&others)));
    }
    if let Kind::Backend(backend) = kind_of(entry)
        && let Some(client) = backend.client
    {
        let client = client.replace(&format!(":{}", backend.port), &format!(":{port}"));
        return Ok(format!("{text}\n[client]\n{}\n", with_login(&client, entry)));
    }
    let database = layout.database;
    tell("effects are listed on", &database.name, "--database SERVICE");
    let listing = match kind_of(database) {
        Kind::Backend(backend) => backend.listing,
        _ => None,
    };
    let listing = with_login(listing.unwrap_or(OTHER_LISTING), database);
    // Each replica of a role would list the same effects again.
    let node = database.name.clone() + if database.count > 1 { "-1" } else { "" };
    Ok(format!("{text}\n{}", test_tables(args, &port, &node, &listing)))
}

fn role_table(service: &ComposeService, layout: &Layout<'_>) -> String {
    let ComposeService { name, count, .. } = service;
    let key = if name.contains('.') { quoted(name) } else { name.clone() };
    let mut lines = vec![format!("\n[roles.{key}]")];
    lines.extend((*count > 1).then(|| format!("count   = {count}")));
    if layout.entries.iter().all(|it| it.name != *name) {
        let port = layout::port_of(service);
        lines.extend(port.map(|port| format!("port    = {port}")));
        lines.push("clients = false".to_owned());
        let is_worker = port.is_none() && kind_of(service) == Kind::Application;
        lines.extend((is_worker && service.is_restarted).then(|| "supervised = true".to_owned()));
    }
    lines.join("\n") + "\n"
}

/// Fills in the user and the database that a server's image creates. No password is copied.
fn with_login(template: &str, service: &ComposeService) -> String {
    let is_plain = |it: &&String| {
        !it.is_empty() && it.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
    };
    let variable = |names: [&str; 3]| {
        names
            .iter()
            .find_map(|it| service.environment.get(*it).filter(is_plain))
            .map(String::as_str)
    };
    let is_postgres = template.starts_with('p');
    let user = variable(["POSTGRES_USER", "MYSQL_USER", "MARIADB_USER"]);
    let user = user.unwrap_or(if is_postgres { "postgres" } else { "root" });
    let database = variable(["POSTGRES_DB", "MYSQL_DATABASE", "MARIADB_DATABASE"]);
    let database = database.unwrap_or(if is_postgres { user } else { "test" });
    template.replace("$USER", user).replace("$DATABASE", database)
}
