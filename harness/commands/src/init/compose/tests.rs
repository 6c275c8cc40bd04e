//! The system files that are written for typical projects, without calling Compose.

use super::describe;
use crate::cli::invocation::{Action, Invocation};
use harness_case::backends::docker::compose_file::ComposeService;
use std::path::Path;
use targets_system_file::SystemFile;

/// From `NAME IMAGE WORD...`, where a word is a port, `>DEPENDENCY`, a variable or an argument.
fn service(line: &str) -> ComposeService {
    let words = Vec::from_iter(line.split(' '));
    let variables = words.iter().filter_map(|it| it.split_once('='));
    ComposeService {
        name: words[0].into(),
        image: words[1].trim_matches('.').into(),
        is_built: words[1] == ".",
        count: 1,
        ports: words.iter().filter_map(|it| it.parse().ok()).collect(),
        depends_on: words.iter().filter_map(|it| it.strip_prefix('>')).map(Into::into).collect(),
        networks: ["default".into()].into(),
        environment: variables.map(|(name, value)| (name.into(), value.into())).collect(),
        commands: words[2..].join(" "),
        ..ComposeService::default()
    }
}

fn init(project: &str, flags: &str) -> Result<String, String> {
    let words = format!("tribunal init --compose c.yml {flags}");
    let command = Invocation::parse_words(words.split_whitespace()).unwrap().command;
    let Action::Init(args) = command else { panic!("{command:?}") };
    let services = Vec::from_iter(project.split("; ").map(service));
    let text = describe(&args, Path::new("c.yml"), &services).map_err(|it| it.to_string())?;
    toml::from_str::<SystemFile>(&text).unwrap().check().unwrap();
    Ok(text)
}

#[test]
fn ports_equal_servers_and_flags_select_the_client_and_its_servers() {
    for (project, flags, client, servers) in [
        ("n citus 5432; b citus >n", "", "postgres://", "n"),
        ("n x 8080 3306; b x 8080 3306", "", "mysql://", "nb"),
        ("n cockroach; b cockroach", "", "postgres://root@{ip}:26257/defaultdb", "nb"),
        ("n pd 2379; b pd 2379; c tikv 20160 >n; d tidb >c", "", "mysql://root@{ip}:4000", "d"),
        ("n redis; b redis; c . >n >b", "", "redis://{ip}:6379", "nb"),
        ("n redis; b redis --sentinel", "", "redis://", "n"),
        ("n redis 7001; b redis 7002", "", "redis://{ip}:{port}", "nb"),
        ("n x; b x", "--port 6379", "redis://", "nb"),
        ("n x; b x", "--client zookeeper", "{ip}:2181", "nb"),
        ("n x 81; b x 81", "--client http", "[client.read]", "nb"),
        ("n shop 81 >b; b redis", "", "[client.submit]", "n"),
        ("n shop 81 >b; b redis", "--client redis", "redis://{ip}:6379", "b"),
    ] {
        let text = init(project, flags).unwrap();
        let tables = text.split("[roles.").skip(1).filter(|it| !it.contains("clients = false"));
        assert_eq!(String::from_iter(tables.map(|it| &it[..1])), servers, "{project}: {text}");
        assert!(text.contains(client), "{project}: {text}");
    }
}

#[test]
fn without_evidence_it_asks_for_the_client() {
    for project in ["n x", "n x 7000", "n x 8080; b x 8080", "n mongo", "n . >b; b redis"] {
        assert!(init(project, "").unwrap_err().contains("--client"), "{project}");
    }
}

#[test]
fn a_login_comes_from_the_environment_without_its_password() {
    for (project, address) in [
        ("n redis REDIS_PASSWORD=secret", "redis://:{env:REDIS_PASSWORD}@"),
        ("n redis --requirepass secret", "redis://:{env:REDIS_PASSWORD}@"),
        ("n etcd ETCD_ROOT_PASSWORD=secret", "http://root:{env:ETCD_ROOT_PASSWORD}@"),
        ("n postgres POSTGRES_HOST_AUTH_METHOD=trust", "//postgres@{ip}:5432/postgres"),
        (
            "n postgresql POSTGRESQL_USERNAME=u POSTGRESQL_DATABASE=d POSTGRESQL_PASSWORD_FILE=/f",
            "//u:{env:POSTGRESQL_PASSWORD}@{ip}:5432/d",
        ),
        (
            "n mysql MYSQL_USER=one MYSQL_ROOT_PASSWORD=secret; b mysql MYSQL_USER=two",
            "//root:{env:MYSQL_ROOT_PASSWORD}@",
        ),
    ] {
        let text = init(project, "").unwrap();
        assert!(text.contains(address) && !text.contains("secret"), "{text}");
    }
}
