//! What its image and its ports say about a Compose service.

use crate::cli::InitClient;
use crate::init::service::REDIS;
use harness_case::backends::docker::compose_file::ComposeService;

/// Software that an application calls.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Backend {
    names: &'static [&'static str],
    pub(super) port: u16,
    /// A command that lists values.
    pub(super) listing: Option<&'static str>,
    /// The built-in client that can test a cluster of it.
    pub(super) client: Option<InitClient>,
    /// The prefixes of the variables from which its images create a login.
    pub(super) variables: &'static [&'static str],
    /// The login without those. The database is named after the user unless it is given.
    pub(super) user: &'static str,
    pub(super) database: Option<&'static str>,
    /// The usual variable for its password, if it requires one by default.
    pub(super) password: Option<&'static str>,
}

const fn backend(names: &'static [&'static str], port: u16) -> Backend {
    Backend {
        names,
        port,
        listing: None,
        client: None,
        variables: &[],
        user: "root",
        database: None,
        password: None,
    }
}

impl Backend {
    const fn listed_by(self, command: &'static str) -> Self {
        Self { listing: Some(command), ..self }
    }

    const fn with_client(self, client: InitClient, variables: &'static [&'static str]) -> Self {
        Self { client: Some(client), variables, ..self }
    }

    pub(super) fn of_client(client: InitClient) -> Option<&'static Self> {
        BACKENDS.iter().find(|it| it.client == Some(client))
    }

    pub(super) fn of_port(port: u16) -> Option<&'static Self> {
        BACKENDS.iter().find(|it| it.port == port && !AMBIGUOUS_PORTS.contains(&port))
    }
}

/// Applications commonly listen on these too.
const AMBIGUOUS_PORTS: [u16; 3] = [4000, 8123, 9000];

const POSTGRES_NAMES: &[&str] =
    &["postgres", "postgresql", "postgis", "pgvector", "timescaledb", "patroni", "spilo"];
const MYSQL: Backend = Backend {
    database: Some("test"),
    password: Some("MYSQL_PWD"),
    ..backend(&["mysql"], 3306).with_client(InitClient::Mysql, &["MYSQL_", "MARIADB_"])
};
const REDIS_SERVER: Backend = Backend {
    user: "",
    ..backend(&["redis"], 6379).with_client(InitClient::Redis, &["REDIS_", "VALKEY_"])
};
const SENTINEL: Backend = backend(&["sentinel"], 26379);

/// The likeliest holder of a project's data comes first.
pub(super) const BACKENDS: &[Backend] = &[
    Backend { user: "postgres", password: Some("PGPASSWORD"), ..backend(POSTGRES_NAMES, 5432) }
        .listed_by("psql -U $USER -d $DATABASE -Atc 'select id from orders'")
        .with_client(InitClient::Postgres, &["POSTGRES_", "POSTGRESQL_"]),
    MYSQL.listed_by("mysql -u $USER -Ne 'select id from orders' $DATABASE"),
    Backend { names: &["mariadb"], ..MYSQL }
        .listed_by("mariadb -u $USER -Ne 'select id from orders' $DATABASE"),
    Backend { database: Some("defaultdb"), ..backend(&["cockroach"], 26257) }
        .with_client(InitClient::Postgres, &["COCKROACH_"]),
    Backend { names: &["tidb"], port: 4000, password: None, ..MYSQL },
    backend(&["mongo", "mongodb"], 27017),
    REDIS_SERVER.listed_by(REDIS),
    Backend { names: &["valkey"], ..REDIS_SERVER }.listed_by("valkey-cli lrange orders 0 -1"),
    backend(&["minio"], 9000).with_client(InitClient::S3, &[]),
    backend(&["cassandra"], 9042),
    backend(&["clickhouse"], 8123),
    backend(&["elasticsearch", "opensearch"], 9200),
    backend(&["rabbitmq"], 5672),
    backend(&["kafka", "redpanda"], 9092),
    backend(&["nats"], 4222),
    backend(&["memcached"], 11211),
    backend(&["etcd"], 2379).with_client(InitClient::Etcd, &["ETCD_"]),
    backend(&["zookeeper"], 2181).with_client(InitClient::Zookeeper, &[]),
    SENTINEL,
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
    let of_port = service.ports.iter().copied().find_map(Backend::of_port);
    // A sentinel runs from the image of its servers.
    let is_sentinel = of_port == Some(&SENTINEL)
        || [image, &service.commands].iter().any(|it| has(it, SENTINEL.names));
    match of_name.or(of_image).or(of_port) {
        _ if has(image, TOOLS) || !service.is_built && has(name, TOOLS) => Kind::Auxiliary,
        _ if has(name, JOBS) && service.ports.is_empty() => Kind::Auxiliary,
        _ if has(image, PROXIES) || has(name, PROXIES) => Kind::Proxy,
        Some(Backend { client: Some(InitClient::Redis), .. }) if is_sentinel => {
            Kind::Backend(&SENTINEL)
        }
        Some(backend) => Kind::Backend(backend),
        None => Kind::Application,
    }
}
