//! Guesses which services of a Compose project get requests and faults. Pure.

use super::images::{BACKENDS, Kind, kind_of, words};
use crate::cli::InitArgs;
use crate::cli::InitClient;
use harness_case::backends::docker::compose_file::ComposeService;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use targets_core::user_input::unknown_name;
use targets_system_file::SystemFile;

/// Debuggers and SSH, which a project for development publishes beside its API.
const OTHER_PORTS: [u16; 7] = [22, 2345, 5005, 5678, 9003, 9229, 9230];
const HTTP_PORTS: [u16; 3] = [80, 8000, 8080];
const API_NAMES: [&str; 6] = ["api", "app", "backend", "gateway", "server", "web"];

#[derive(Debug, thiserror::Error)]
pub(super) enum LayoutError {
    #[error("it has no service that keeps running and can be a role")]
    NoServices,
    #[error("{0}")]
    UnknownService(String),
}

#[derive(Debug)]
pub(super) struct Layout<'a> {
    /// The service that gets the requests, or the members of a database cluster.
    pub(super) entries: Vec<&'a ComposeService>,
    pub(super) database: &'a ComposeService,
    pub(super) roles: Vec<&'a ComposeService>,
}

impl<'a> Layout<'a> {
    pub(super) fn guess(
        services: &'a [ComposeService],
        args: &InitArgs,
    ) -> Result<Self, LayoutError> {
        let named = |name: &String| {
            services.iter().find(|it| it.name == *name).ok_or_else(|| {
                let known = Vec::from_iter(services.iter().map(|it| it.name.clone()));
                LayoutError::UnknownService(unknown_name("service", name, &known))
            })
        };
        let given = args.roles.iter().map(named).collect::<Result<Vec<_>, _>>()?;
        let mut pool = if given.is_empty() { services.iter().collect() } else { given.clone() };
        pool.retain(|it| SystemFile::is_valid_role_name(&it.name));
        let entry = match &args.entry {
            Some(name) => named(name)?,
            None => pool
                .iter()
                .copied()
                .min_by_key(|it| {
                    (
                        args.client.is_some() && client_of(it) != args.client,
                        entry_rank(it, services),
                    )
                })
                .ok_or(LayoutError::NoServices)?,
        };
        let is_member = |it: &&ComposeService| it.name != entry.name && are_peers(it, entry);
        let entries =
            Vec::from_iter([entry].into_iter().chain(pool.iter().copied().filter(is_member)));
        let database = args.database.as_ref().map(named).transpose()?;
        let mut roles = Vec::from_iter(entries.iter().copied().chain(database).chain(given));
        if args.roles.is_empty() {
            roles = with_dependencies(roles, pool);
        }
        let mut seen = BTreeSet::new();
        roles.retain(|it| seen.insert(&it.name));
        let position = |service: &&ComposeService| {
            let position = BACKENDS.iter().position(|it| kind_of(service) == Kind::Backend(it));
            position.unwrap_or(BACKENDS.len())
        };
        let database = database.or(roles.iter().copied().min_by_key(position)).unwrap_or(entry);
        Ok(Self { entries, database, roles })
    }

    pub(super) fn has_role(&self, service: &ComposeService) -> bool {
        self.roles.iter().any(|it| it.name == service.name)
    }
}

fn client_of(service: &ComposeService) -> Option<InitClient> {
    if let Kind::Backend(backend) = kind_of(service) { backend.client } else { None }
}

fn is_backend(service: &ComposeService) -> bool {
    matches!(kind_of(service), Kind::Backend(_))
}

/// Whether two services are equal servers: of one known database, or with one image and the same
/// ports and subcommand.
fn are_peers(one: &ComposeService, other: &ComposeService) -> bool {
    let subcommand = |it: &ComposeService| {
        String::from_iter(it.commands.split_whitespace().take_while(|word| !word.starts_with('-')))
    };
    let is_equal = !one.image.is_empty()
        && (&one.image, &one.ports, subcommand(one))
            == (&other.image, &other.ports, subcommand(other));
    kind_of(one) == kind_of(other) && (is_backend(one) || is_equal)
}

fn is_cluster(service: &ComposeService, all: &[ComposeService]) -> bool {
    service.count > 1 || all.iter().any(|it| it.name != service.name && are_peers(it, service))
}

fn uses_backend(service: &ComposeService, all: &[ComposeService]) -> bool {
    all.iter().any(|it| is_backend(it) && calls(service, it))
}

fn is_api(service: &ComposeService) -> bool {
    words(&service.name).any(|word| API_NAMES.contains(&word))
}

/// Whether the file gives a reason to send HTTP to this port of a service.
pub(super) fn serves_http(
    service: &ComposeService,
    port: Option<u16>,
    all: &[ComposeService],
) -> bool {
    match port {
        _ if is_backend(service) => false,
        // An API behind a front end often names no port.
        None => is_api(service) && uses_backend(service, all),
        Some(_) if service.is_built || is_api(service) => true,
        // The HTTP port of an unknown cluster may be only its console.
        Some(_) if is_cluster(service, all) => false,
        Some(port) => HTTP_PORTS.contains(&port) || uses_backend(service, all),
    }
}

/// Whether a service is an inner part of a database: a server of another kind depends on it,
/// directly or through one more service.
fn is_behind_database(service: &ComposeService, all: &[ComposeService]) -> bool {
    let parts =
        Vec::from_iter(all.iter().filter(|it| it.name == service.name || are_peers(it, service)));
    let needs_it =
        |other: &ComposeService| parts.iter().any(|it| other.depends_on.contains(&it.name));
    let callers = Vec::from_iter(all.iter().filter(|it| needs_it(it)));
    let mut databases = all.iter().filter(|it| client_of(it).is_some() && !are_peers(it, service));
    databases.any(|database| {
        needs_it(database) || callers.iter().any(|it| database.depends_on.contains(&it.name))
    })
}

/// The lowest gets the requests: an HTTP application, or else a cluster.
fn entry_rank(service: &ComposeService, all: &[ComposeService]) -> impl Ord + use<> {
    let (kind, port, has_client) =
        (kind_of(service), port_of(service), client_of(service).is_some());
    let class = match kind {
        Kind::Auxiliary => 7,
        _ if is_behind_database(service, all) => 6,
        Kind::Application if serves_http(service, port, all) => 0,
        Kind::Backend(_) if has_client && is_cluster(service, all) => 1,
        Kind::Application if service.is_built || port.is_some() => 2,
        Kind::Backend(_) if has_client => 3,
        Kind::Application => 4,
        Kind::Proxy => 5,
        Kind::Backend(_) => 6,
    };
    let signs =
        [service.is_built, uses_backend(service, all), is_api(service), service.is_published];
    (class, BACKENDS.iter().position(|it| kind == Kind::Backend(it)), Reverse(signs))
}

/// Whether a service depends on another, or has its name in a variable.
fn calls(service: &ComposeService, other: &ComposeService) -> bool {
    let names_it =
        |value: &String| value.split(['/', ':', '@', ',', '=', ';']).any(|it| it == other.name);
    service.depends_on.contains(&other.name) || service.environment.values().any(names_it)
}

/// Adds services for as long as there is room for them, and one network joins all of them.
fn with_dependencies<'a>(
    mut roles: Vec<&'a ComposeService>,
    mut pool: Vec<&'a ComposeService>,
) -> Vec<&'a ComposeService> {
    pool.retain(|it| {
        kind_of(it) != Kind::Auxiliary && roles.iter().all(|role| role.name != it.name)
    });
    loop {
        let rank = |service: &ComposeService| {
            let is_called = roles.iter().any(|role| calls(role, service));
            let is_backend = is_backend(service);
            let is_caller = roles.iter().any(|role| calls(service, role));
            Reverse([is_called && is_backend, is_called, is_backend, is_caller, service.is_built])
        };
        let Some(at) = (0..pool.len()).min_by_key(|at| rank(pool[*at])) else { return roles };
        let next = pool.remove(at);
        let count: i64 = roles.iter().map(|it| it.count).sum();
        let joins_all = |network| roles.iter().all(|it| it.networks.contains(network));
        if count + next.count <= SystemFile::NODES_MAX as i64 && next.networks.iter().any(joins_all)
        {
            roles.push(next);
        }
    }
}

/// The port of a service, from its software, its ports, its variables or its commands.
pub(super) fn port_of(service: &ComposeService) -> Option<u16> {
    if let Kind::Backend(backend) = kind_of(service) {
        let is_usual = service.ports.is_empty() || service.ports.contains(&backend.port);
        return if is_usual { Some(backend.port) } else { service.ports.first().copied() };
    }
    let in_commands = || {
        let after = ["localhost:", "127.0.0.1:", "0.0.0.0:", "--port=", "--port "]
            .iter()
            .find_map(|prefix| Some(service.commands.split_once(prefix)?.1))?;
        after.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
    };
    let listed = service.ports.iter().copied().find(|port| !OTHER_PORTS.contains(port));
    listed.or_else(|| service.environment.get("PORT")?.parse().ok()).or_else(in_commands)
}
