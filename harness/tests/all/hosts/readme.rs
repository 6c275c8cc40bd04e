//! Runs the commands of the README and of the quickstart for Docker, staging and CI, with less load
//! and for a shorter time.

use super::existing_service::on;
use super::{HOSTS, Staging, run, within};
use crate::real_servers::{require_etcd, require_openssl};
use crate::slow::tutorial::code_lines;
use crate::support::output_defaults::as_for_users;
use crate::your_system::said;
use std::collections::BTreeSet;
use std::fs;
use test_support::prerequisite::{Prerequisite, require, require_command};

const README: &str = include_str!("../../../../README.md");
const QUICKSTART: &str = include_str!("../../../../docs/start/docker-staging-ci.md");
const SCRIPT: &str = include_str!("../../../../scripts/run");
const SHORTER: &str = "--time 15s --rate 50 --op-timeout 3s";

/// The start of a command, further flags, its exit code, and text that it prints.
type Expectation = (&'static str, &'static str, i32, &'static str);

const BUNDLED: &[Expectation] = &[
    ("run raft --faults partition,clock", SHORTER, 0, "\nVALID: raft"),
    ("run paxos", SHORTER, 0, "\nVALID: paxos"),
];
const ON_HOSTS: &[Expectation] = &[("run raft --on ssh", SHORTER, 0, "\nVALID: raft")];
const REDIS: &[Expectation] =
    &[("run suites/redis", "--rate 100 --check converge-within=15s", 1, "INVALID: redis-sentinel")];
const DOCKER: &[Expectation] = &[("suite", "--filter two-phase-commit&clock", 0, "1 passed")];
const STAGING: &[Expectation] = &[("run examples/staging", "", 0, "2379"), ("heal", "", 0, "vm3")];
const ETCD: &[Expectation] = &[
    ("try", "", 0, "the responses match"),
    ("run\n", SHORTER, 0, "\nVALID: etcd"),
    ("hunt", "--cases 1 --threads 1 --rate 100 --faults pause-one", 0, "nothing found"),
];

/// Replaces the link to the examples with a copy that has the certificate of the hosts.
const CERTIFY: &str = "
    mv examples linked; mkdir examples; cp -r linked/staging examples
    openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=etcd -keyout server.key \
        -addext subjectAltName=IP:10.98.0.2,IP:10.98.0.3,IP:10.98.0.4 -out examples/staging/ca.pem";

const ADD_USERS: &str = "
    ctl='etcdctl --endpoints 127.0.0.1:2378 --dial-timeout 30s --command-timeout 30s'
    $ctl user add root:root; $ctl user grant-role root root
    $ctl user add tester:sesame; $ctl role add tester; $ctl user grant-role tester tester
    $ctl role grant-permission tester --prefix readwrite tribunal/; $ctl auth enable";

/// The arguments of each `tribunal` command, with a line break after them.
fn commands() -> BTreeSet<String> {
    let lines = [README, QUICKSTART].into_iter().flat_map(|page| code_lines(page, "sh"));
    let arguments = |line: &str| {
        let arguments = match line.split('#').next()?.trim() {
            // It is what runs this test.
            "scripts/test" => return None,
            "scripts/run" => SCRIPT.lines().find_map(|line| Some(line.split_once("set -- ")?.1)),
            command => command.strip_prefix("tribunal "),
        };
        Some(format!("{}\n", arguments.unwrap_or_else(|| panic!("cannot run {line}"))))
    };
    lines.filter_map(arguments).collect()
}

/// A stand-in for a clone, with hosts that have the names of the pages.
fn set_up() -> Option<Staging> {
    let staging = Staging::set_up()?;
    let directory = staging.folder.path();
    for name in ["examples", "suites"] {
        run(&[
            "ln",
            "-s",
            &format!("{}/../{name}", env!("CARGO_MANIFEST_DIR")),
            directory.to_str()?,
        ]);
    }
    fs::write(directory.join("tribunal.toml"), code_lines(README, "toml").join("\n"))
        .expect("a file");
    let config = fs::read_to_string(directory.join("config")).expect("a file");
    let alias = |config: String, (n, host)| {
        config.replace(&format!("Host {host}\n"), &format!("Host vm{n}\n"))
    };
    fs::write(directory.join("config"), (1..).zip(HOSTS).fold(config, alias)).expect("a file");
    Some(staging)
}

fn require_links(staging: &Staging) -> bool {
    let (_, hosts) = staging.said("inventory examples/staging/hosts.toml");
    let refusal = hosts.lines().find(|line| line.contains("links REFUSED"));
    require(Prerequisite::PacketQueue, refusal.map(str::to_owned))
}

fn check(staging: &Staging, expectations: &[Expectation]) {
    for (start, flags, code, expected) in expectations {
        let command = commands().into_iter().find(|it| it.starts_with(start)).expect(start);
        let words = shlex::split(&format!("{command} {flags}")).expect("the quotes match");
        let output = as_for_users(&mut staging.tribunal(&[]))
            .args(words)
            .env("ETCD_PASSWORD", "sesame")
            .output();
        let output = output.expect("it starts");
        let text = said(&output);
        assert!(output.status.code() == Some(*code) && text.contains(expected), "{command}{text}");
    }
}

#[test]
fn every_command_has_a_test_and_the_files_are_shown_whole() {
    assert_eq!(commands().len(), [BUNDLED, ON_HOSTS, REDIS, DOCKER, STAGING, ETCD].concat().len());
    let files = [
        include_str!("../../../../examples/staging/hosts.toml"),
        include_str!("../../../../examples/staging/etcd.toml"),
    ];
    let lines = files.into_iter().flat_map(|file| file.lines().skip(2));
    assert_eq!(code_lines(QUICKSTART, "toml"), Vec::from_iter(lines));
}

#[test]
fn the_bundled_systems_are_valid() {
    if let Some(staging) = set_up() {
        check(&staging, BUNDLED);
        if require_links(&staging) {
            check(&staging, ON_HOSTS);
        }
    }
}

#[test]
fn redis_loses_writes() {
    if require_command(Prerequisite::Redis, &["redis-sentinel", "--version"])
        && let Some(staging) = set_up()
    {
        check(&staging, REDIS);
    }
}

#[test]
fn the_docker_suite_writes_its_reports() {
    if require_command(Prerequisite::Docker, &["docker", "version"])
        && let Some(staging) = set_up()
    {
        check(&staging, DOCKER);
        for file in ["index.html", "junit.xml", "summary.md"] {
            assert!(staging.folder.path().join("suite-results").join(file).is_file(), "{file}");
        }
    }
}

#[test]
fn the_system_file_for_etcd_is_complete() {
    if require_etcd()
        && let Some(staging) = set_up()
    {
        check(&staging, ETCD);
    }
}

#[test]
fn a_staging_test_is_previewed() {
    let can_run = require_etcd() && require_openssl();
    let Some(mut staging) = can_run.then(set_up).flatten() else { return };
    staging.write("certify.sh", CERTIFY);
    staging.write("users.sh", ADD_USERS);
    let directory = staging.folder.path().to_owned();
    let succeeds = |host: &str, words: &str| {
        on(host, words).current_dir(&directory).output().is_ok_and(|it| it.status.success())
    };
    assert!(succeeds("a", "sh -e certify.sh"));
    // The hosts form one cluster, since a client uses the token from one node on the others.
    for (number, host) in (2..).zip(HOSTS) {
        let flags = format!(
            "--listen-client-urls https://0.0.0.0:2379,http://127.0.0.1:2378 \
             --advertise-client-urls https://0.0.0.0:2379 --bcrypt-cost 4 \
             --cert-file examples/staging/ca.pem --key-file server.key \
             --listen-peer-urls http://0.0.0.0:2380 \
             --initial-advertise-peer-urls http://10.98.0.{number}:2380 --initial-cluster \
             a=http://10.98.0.2:2380,b=http://10.98.0.3:2380,c=http://10.98.0.4:2380"
        );
        staging.start_server(host, &format!("etcd --name {host} {flags}"));
    }
    for host in HOSTS {
        let is_healthy = || succeeds(host, "etcdctl --endpoints 127.0.0.1:2378 endpoint health");
        assert!(within(60, is_healthy));
    }
    assert!(succeeds("a", "sh -e users.sh"));
    if require_links(&staging) {
        check(&staging, STAGING);
    }
}
