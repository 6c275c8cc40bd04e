//! What the name of an image says about a Compose service.

use super::super::init_service::REDIS;
use crate::backends::docker::compose_file::ComposeService;

/// Software that an application calls.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Backend {
    names: &'static [&'static str],
    pub(super) port: u16,
    /// A command that lists values.
    pub(super) listing: Option<&'static str>,
    /// The keys of `[client]`, if a built-in client can test a cluster of it.
    pub(super) client: Option<&'static str>,
}

const fn backend(names: &'static [&'static str], port: u16) -> Backend {
    Backend { names, port, listing: None, client: None }
}

impl Backend {
    const fn listed_by(self, command: &'static str) -> Self {
        Self { listing: Some(command), ..self }
    }

    const fn with_client(self, keys: &'static str) -> Self {
        Self { client: Some(keys), ..self }
    }
}

const MYSQL: &str = r#"mysql = "mysql://$USER:{env:MYSQL_PWD}@{ip}:3306/$DATABASE""#;
const REDIS_CLIENT: &str = r#"redis = "redis://{ip}:6379""#;
const S3: &str = r#"s3 = "http://{ip}:9000/tribunal"
sigv4 = { access-key = "{env:AWS_ACCESS_KEY_ID}", secret-key = "{env:AWS_SECRET_ACCESS_KEY}" }
create-bucket = true"#;

/// The likeliest holder of a project's data comes first.
pub(super) const BACKENDS: &[Backend] = &[
    backend(
        &["postgres", "postgresql", "postgis", "pgvector", "timescaledb", "patroni", "spilo"],
        5432,
    )
    .listed_by("psql -U $USER -d $DATABASE -Atc 'select id from orders'")
    .with_client(r#"postgres = "postgres://$USER:{env:PGPASSWORD}@{ip}:5432/$DATABASE""#),
    backend(&["mysql"], 3306)
        .listed_by("mysql -u $USER -Ne 'select id from orders' $DATABASE")
        .with_client(MYSQL),
    backend(&["mariadb"], 3306)
        .listed_by("mariadb -u $USER -Ne 'select id from orders' $DATABASE")
        .with_client(MYSQL),
    backend(&["mongo", "mongodb"], 27017),
    backend(&["redis"], 6379).listed_by(REDIS).with_client(REDIS_CLIENT),
    backend(&["valkey"], 6379).listed_by("valkey-cli lrange orders 0 -1").with_client(REDIS_CLIENT),
    backend(&["minio"], 9000).with_client(S3),
    backend(&["cassandra"], 9042),
    backend(&["clickhouse"], 8123),
    backend(&["elasticsearch", "opensearch"], 9200),
    backend(&["rabbitmq"], 5672),
    backend(&["kafka", "redpanda"], 9092),
    backend(&["nats"], 4222),
    backend(&["memcached"], 11211),
    backend(&["etcd"], 2379).with_client(r#"etcd = "http://{ip}:2379""#),
    backend(&["zookeeper"], 2181).with_client(r#"zookeeper = "{ip}:2181""#),
];

/// Words in the names of consoles, monitoring and other tools that no request passes through.
const TOOLS: &[&str] = &[
    "adminer",
    "commander",
    "console",
    "dashboard",
    "dashboards",
    "docs",
    "exporter",
    "express",
    "flower",
    "grafana",
    "insight",
    "jaeger",
    "jaegertracing",
    "kafdrop",
    "kibana",
    "mailcatcher",
    "maildev",
    "mailhog",
    "mailpit",
    "mc",
    "pgadmin",
    "pgadmin4",
    "pgweb",
    "phpmyadmin",
    "prometheus",
    "redisinsight",
    "ui",
    "zipkin",
];
const PROXIES: &[&str] = &["caddy", "envoy", "haproxy", "nginx", "pgbouncer", "proxy", "traefik"];
const JOBS: &[&str] = &["init", "migrate", "migration", "migrations", "seed", "setup"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Application,
    Proxy,
    Backend(&'static Backend),
    /// A tool, or a job that ends by itself.
    Auxiliary,
}

pub(super) fn words(name: &str) -> impl Iterator<Item = &str> {
    name.split(|c: char| !c.is_ascii_alphanumeric())
}

pub(super) fn kind_of(service: &ComposeService) -> Kind {
    // A registry or an organization says nothing: `docker.elastic.co/kibana/kibana:8`.
    let image = service.image.rsplit('/').next().and_then(|it| it.split([':', '@']).next());
    // The image of a built service has the project's name, if any.
    let image = image.filter(|_| !service.is_built).unwrap_or_default();
    let name = service.name.trim_end_matches(|c: char| c.is_ascii_digit());
    let has = |text: &str, known: &[&str]| words(text).any(|word| known.contains(&word));
    let of_image = BACKENDS.iter().find(|it| has(image, it.names));
    let of_name = BACKENDS.iter().find(|it| it.names.contains(&name.trim_end_matches(['-', '_'])));
    match of_name.or(of_image) {
        _ if has(image, TOOLS) || !service.is_built && has(name, TOOLS) => Kind::Auxiliary,
        _ if has(name, JOBS) && service.ports.is_empty() => Kind::Auxiliary,
        _ if has(image, PROXIES) || has(name, PROXIES) => Kind::Proxy,
        Some(backend) => Kind::Backend(backend),
        None => Kind::Application,
    }
}
