//! The system file that `tribunal init` writes for a service.

use crate::cli::{Asked, InitArgs};
use crate::exit::Failure;
use std::io::Read;
use std::path::Path;
use yaml_rust2::{Yaml, YamlLoader};

const FILE_BYTES_MAX: u64 = 1 << 20;
const DEFAULT_PORT: &str = "8080";
const REDIS: &str = "redis-cli -h {ip} lrange orders 0 -1";
const OTHER_LISTING: &str = "./list-effects";

/// Images that a service depends on: the name, the port, and a command that lists values.
const DEPENDENCIES: [(&str, u16, Option<&str>); 10] = [
    ("postgres", 5432, Some("psql -U postgres -Atc 'select id from orders'")),
    ("mysql", 3306, Some("mysql -Ne 'select id from shop.orders'")),
    ("mariadb", 3306, Some("mariadb -Ne 'select id from shop.orders'")),
    ("redis", 6379, Some(REDIS)),
    ("valkey", 6379, Some("valkey-cli lrange orders 0 -1")),
    ("mongo", 27017, None),
    ("rabbitmq", 5672, None),
    ("kafka", 9092, None),
    ("nats", 4222, None),
    ("memcached", 11211, None),
];

struct Service {
    name: String,
    count: i64,
    port: Option<u16>,
    /// Its position in [`DEPENDENCIES`].
    dependency: Option<usize>,
    is_called: bool,
}

fn quoted(text: &str) -> String {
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

pub(super) fn of_compose(args: &InitArgs, file: &Path) -> Result<String, Failure> {
    let refuse = |why: &dyn std::fmt::Display| Failure::Usage(format!("{}: {why}", file.display()));
    let services = read_services(file).map_err(|error| refuse(&error))?;
    let front =
        services.iter().min_by_key(|it| (it.dependency.is_some(), it.port.is_none(), it.is_called));
    let front = front.ok_or_else(|| refuse(&"it has no services"))?;
    // Paths are relative to the system file.
    let absolute = |path| std::path::absolute(path).map_err(|error| refuse(&error));
    let (compose, output) = (absolute(file)?, absolute(&args.output)?);
    let compose = output.parent().and_then(|it| compose.strip_prefix(it).ok()).unwrap_or(&compose);

    let name = quoted(args.name.as_deref().unwrap_or(&front.name));
    let mut lines = vec![format!(
        "[system]\nname    = {name}\ncompose = {}",
        quoted(&compose.to_string_lossy())
    )];
    for Service { name, count, port, .. } in &services {
        lines.push(format!("\n[roles.{name}]"));
        lines.extend((*count > 1).then(|| format!("count   = {count}")));
        if *name != front.name {
            lines.extend(port.map(|port| format!("port    = {port}")));
            lines.push("clients = false".to_owned());
        }
    }
    let stores = services
        .iter()
        .filter_map(|it| Some((it.dependency?, &it.name, DEPENDENCIES[it.dependency?].2?)));
    let called =
        services.iter().find(|it| it.name != front.name && it.port.is_some()).unwrap_or(front);
    let (_, store, listing) = stores.min().unwrap_or((0, &called.name, OTHER_LISTING));
    // Each replica of a role would list the same effects again.
    let has_replicas = services.iter().any(|it| it.name == *store && it.count > 1);
    let node = if has_replicas { format!("{store}-1") } else { store.clone() };
    let port = args.port.clone().or(front.port.map(|port| port.to_string()));
    Ok(format!(
        "{}\n\n{}",
        lines.join("\n"),
        test_tables(args, port.as_deref().unwrap_or(DEFAULT_PORT), &node, listing)
    ))
}

/// The services that keep running after `compose up`.
fn read_services(file: &Path) -> std::io::Result<Vec<Service>> {
    let mut text = String::new();
    if std::fs::File::open(file)?.take(FILE_BYTES_MAX + 1).read_to_string(&mut text)? as u64
        > FILE_BYTES_MAX
    {
        return Err(std::io::Error::other("it is larger than 1 MiB"));
    }
    let documents = YamlLoader::load_from_str(text.trim_start_matches('\u{feff}'))
        .map_err(std::io::Error::other)?;
    let all = Vec::from_iter(
        documents.first().and_then(|it| it["services"].as_hash()).into_iter().flatten(),
    );
    let dependents = || all.iter().map(|(_, it)| field(it, "depends_on"));
    let service = |(key, definition): &(&Yaml, &Yaml)| {
        let (name, get) = (key.as_str()?, |name| field(definition, name));
        let is_job = dependents()
            .any(|it| it[name]["condition"].as_str() == Some("service_completed_successfully"));
        let image =
            get("image").as_str().and_then(|it| it.rsplit('/').next()?.split([':', '@']).next());
        let dependency = DEPENDENCIES.iter().position(|it| {
            image.is_some_and(|image| {
                image.starts_with(it.0) && image != "postgrest" && !image.contains('-')
            })
        });
        let count = get("deploy")["replicas"].as_i64().or(get("scale").as_i64()).unwrap_or(1);
        let port = container_port(&get("ports")[0]).or_else(|| container_port(&get("expose")[0]));
        (!is_job && count > 0 && get("profiles").is_badvalue()).then(|| Service {
            name: name.to_owned(),
            count,
            port: port.or(dependency.map(|at| DEPENDENCIES[at].1)),
            dependency,
            is_called: dependents().any(|it| {
                !it[name].is_badvalue() || it.as_vec().is_some_and(|it| it.contains(key))
            }),
        })
    };
    Ok(all.iter().filter_map(service).collect())
}

/// A key of a service, which may come from a YAML merge.
fn field<'a>(service: &'a Yaml, key: &'a str) -> &'a Yaml {
    if service[key].is_badvalue() { &service["<<"][key] } else { &service[key] }
}

/// Of `8080`, `"127.0.0.1:80:8080/tcp"` or `{ target: 8080 }`.
fn container_port(entry: &Yaml) -> Option<u16> {
    match entry {
        Yaml::Integer(port) => u16::try_from(*port).ok(),
        Yaml::Hash(_) => container_port(&entry["target"]),
        _ => entry.as_str()?.rsplit(':').next()?.trim_end_matches("/tcp").parse().ok(),
    }
}

fn test_tables(args: &InitArgs, port: &str, node: &str, listing: &str) -> String {
    let client = match args.client {
        Asked::Http => HTTP,
        Asked::Program => PROGRAM,
    };
    format!(
        "{}\n# Prints the value of each effect on a line of its own.\n[effects]\non     = {}\n\
         run    = {}\nexpect = \"exactly-once\"  # or at-least-once, at-most-once, in-order\n",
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
