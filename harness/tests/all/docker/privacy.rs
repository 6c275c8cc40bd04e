//! A project that a run starts is private and current.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::host_image::{Checkout, in_container};
use super::{docker, project, require_compose, require_docker};
use crate::support::{tribunal, words};
use std::fs;
use test_support::prerequisite::{Prerequisite, require_command};

const SYSTEM: &str = "[system]\nname = 'shop'\ncompose = 'compose.yml'\nservices = ['db']\n\
    [client]\nhttp = 'http://{ip}:8080'\n\
    read = { send = 'GET /kv/{key}', ok = { 200 = '{body}' } }\n\
    write = { send = 'PUT /kv/{key}', body = '{value}', ok = 200 }\n\
    [test]\nfaults = 'none'\ntime = '1s'\nrate = 100\nsettle = '10ms'\n\
    [checks]\nconverge-within = '1s'\n";

const DB: &str = "command: /usr/bin/python3 /app/shop.py /tmp/orders, stop_grace_period: 1s";

fn checkout() -> Option<Checkout> {
    let has_python = || require_command(Prerequisite::Python, &["/usr/bin/python3", "-V"]);
    let checkout = (require_docker() && require_compose() && has_python()).then(Checkout::new)?;
    checkout.write("tribunal.toml", SYSTEM);
    Some(checkout)
}

#[test]
fn two_hunts_run_beside_the_developers_copy_of_a_project_with_global_names() {
    let Some(checkout) = checkout() else { return };
    let (name, number) = (project(checkout.path()), std::process::id() % 250);
    let (subnet, port) = (format!("10.91.{number}"), 21_000 + number);
    // The job writes through the container's name, an address in a file, and a published port.
    let job = format!(
        "import socket, sys, time, urllib.request as http\n\
         time.sleep(1)\n\
         for host in ['{name}:8080', '{subnet}.11:8080', sys.argv[1]]:\n    \
         while socket.socket().connect_ex((host.split(':')[0], int(host.split(':')[1]))): \
         time.sleep(0.1)\n    \
         http.urlopen(http.Request(f'http://{{host}}/kv/1', b'null', method='PUT'))\n"
    );
    checkout.write("job.py", &job);
    checkout.write(
        "compose.yml",
        &format!(
            "services:\n  db: {{ image: IMAGE, volumes: [MOUNTS], {DB}, container_name: {name}, \
             ports: ['{port}:8080'], \
             networks: {{ default: {{ ipv4_address: {subnet}.11 }} }} }}\n  \
             job: {{ image: IMAGE, volumes: [MOUNTS], depends_on: [db], \
             extra_hosts: ['outer:{subnet}.1'], \
             command: '/usr/bin/python3 /app/job.py outer:{port}' }}\n  \
             last: {{ image: IMAGE, volumes: [MOUNTS], command: /usr/bin/true, \
             depends_on: {{ job: {{ condition: service_completed_successfully }} }} }}\n\
             networks: {{ default: {{ name: {name}, ipam: {{ config: [{{ subnet: {subnet}.0/24 }}] }} }} }}\n"
        ),
    );
    checkout.up();
    in_container(&name, "echo planted >/tmp/orders");
    let started = || docker(&["inspect", "--format={{.State.StartedAt}} {{.State.Status}}", &name]);
    let before = started();
    std::thread::scope(|scope| {
        for store in ["one", "other"] {
            let directory = checkout.path();
            scope.spawn(move || {
                let hunt = format!(
                    "hunt --seeds 1 --threads 1 --faults pause --run-time 3s --store {store}"
                );
                let (code, text) = tribunal(directory, &words(&hunt));
                assert_eq!(code, 0, "{text}");
            });
        }
    });
    assert_eq!(
        (started(), in_container(&name, "cat /tmp/orders")),
        (before, "planted\n".to_owned())
    );
}

#[test]
fn the_current_sources_are_built_under_a_private_tag() {
    let Some(checkout) = checkout() else { return };
    let tag = format!("{}-built", checkout.image);
    checkout.write("Dockerfile", "FROM IMAGE\nCOPY shop.py /app/shop.py\n");
    checkout.write(
        "compose.yml",
        &format!(
            "services: {{ db: {{ build: ., image: {tag}, volumes: ['/usr:/usr:ro'], {DB} }} }}"
        ),
    );
    super::compose(checkout.path(), &["build"]).unwrap();
    let id = || docker(&["image", "inspect", "--format={{.Id}}", &tag]);
    let before = id();
    let source = fs::read_to_string(checkout.path().join("shop.py")).unwrap();
    checkout.write("shop.py", &source.replace("values[kind, key] = ", ""));
    let (code, text) = tribunal(checkout.path(), &["run"]);
    let after = id();
    docker(&["rmi", &tag]);
    assert_eq!((code, after), (1, before), "{text}");
}

#[test]
fn compose_finds_its_files_and_their_credentials_are_masked() {
    let Some(checkout) = checkout() else { return };
    checkout.write(
        ".env",
        "COMPOSE_FILE=compose.yml:more.yml\nKEY_OF_SHOP=unused\nSHOP_TOKEN='made-up-4f9c'\n",
    );
    checkout.write("compose.yml", "services: { db: { image: IMAGE, volumes: [MOUNTS] } }");
    checkout.write(
        "more.yml",
        &format!("services: {{ db: {{ {DB}, environment: ['API_KEY=${{SHOP_TOKEN}}'] }} }}"),
    );
    let (code, text) = tribunal(checkout.path(), &["run"]);
    let log =
        fs::read_to_string(checkout.path().join("store/latest/nodes/db/stderr.log")).expect(&text);
    assert!(code == 0 && log.contains("settings: ***"), "{text}\n{log}");
}

#[test]
fn a_project_that_cannot_start_says_why() {
    let Some(checkout) = checkout() else { return };
    let job = "job: { image: IMAGE, volumes: [MOUNTS], command: [sh, -c, 'echo begun; echo no such table; exit 3'] }";
    let needs_job = "depends_on: { job: { condition: service_completed_successfully } }";
    for (services, reason) in [
        (
            format!("db: {{ image: IMAGE, volumes: [MOUNTS], {DB}, {needs_job} }}, {job} }}"),
            "job exited with code 3: no such table",
        ),
        (
            "db: { image: IMAGE, networks: [real] } }\nnetworks: { real: { external: true } }"
                .to_owned(),
            "\"real\" in `shared`",
        ),
    ] {
        checkout.write("compose.yml", &format!("services: {{ {services}"));
        let (code, text) = tribunal(checkout.path(), &["run"]);
        assert!(code == 10 && text.contains(reason), "{text}");
    }
}

#[test]
fn a_replica_cannot_erase_the_failed_assertion_of_another() {
    let Some(checkout) = checkout() else { return };
    let record = r#"{"antithesis_assert":{"hit":true,"must_hit":true,"assert_type":"always","display_type":"Always","condition":%s,"id":"a","message":"sound"}}"#;
    let script = format!(
        "if mkdir /shared/first; then holds=false; else holds=true; sleep 2; fi\n\
         printf '{record}\\n' $holds >$ANTITHESIS_SDK_LOCAL_OUTPUT; exec sleep 1000"
    );
    checkout.write("twin.sh", &script);
    checkout.write(
        "compose.yml",
        &format!(
            "services:\n  db: {{ image: IMAGE, volumes: [MOUNTS], {DB} }}\n  twin: {{ image: IMAGE, \
             volumes: [MOUNTS, 'shared:/shared'], command: sh /app/twin.sh, \
             deploy: {{ replicas: 2 }} }}\n\
             volumes: {{ shared: {{}} }}"
        ),
    );
    let (code, text) = tribunal(checkout.path(), &["run", "--time=4s"]);
    assert!(code == 1 && text.contains("sound"), "{text}");
}
