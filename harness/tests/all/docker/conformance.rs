//! Faults reach every transport and every clock of containers.

use super::own::Image;
use super::{compose, docker, require_compose, require_docker};
use crate::slow::hosts::within;
use crate::support::conformance::{classes_of, describe, examine, paths};
use crate::support::machine::{require_clocks, require_fuse, require_python};
use crate::support::tribunal;
use serde_json::{Value, json};
use std::path::Path;

const SERVICES: &str = "compose = 'compose.yml'\n[roles.x]\nport = 8080\n[roles.y]\nport = 8080\n\
                        [roles.z]\nport = 8080";

fn can_run() -> bool {
    require_docker() && require_python() && require_clocks() && require_fuse()
}

/// Three services with a network for both IP versions. The run moves the subnets.
fn project(image: &Image) -> Value {
    let service = |name: &str| {
        json!({
            "image": image.name,
            "command": [image.python, "/app/witness.py", name],
            "volumes": [".:/app:ro", "/data"],
        })
    };
    let subnets = json!([{ "subnet": "10.174.1.0/24" }, { "subnet": "fd74:1::/64" }]);
    json!({
        "services": { "x": service("x"), "y": service("y"), "z": service("z") },
        "networks": { "default": { "enable_ipv6": true, "ipam": { "config": subnets } } },
    })
}

fn write_project(directory: &Path, project: &Value) {
    describe(directory, SERVICES);
    std::fs::write(directory.join("compose.yml"), project.to_string()).expect("it can be written");
}

#[test]
fn containers_experience_what_the_run_reports() {
    if !can_run() {
        return;
    }
    let (image, directory) = (Image::make("witness"), tempfile::tempdir().unwrap());
    let Image { name, python } = &image;
    let role = format!("[roles.n]\ncount = 3\nport = 8080\nstart = '{python} witness.py {{name}}'");
    describe(directory.path(), &format!("image = '{name}'\n{role}"));
    examine("docker", &paths(1, 1), &classes_of("docker"), |it| tribunal(directory.path(), it));
}

#[test]
fn services_with_two_networks_and_published_ports_experience_what_the_run_reports() {
    if !(can_run() && require_compose()) {
        return;
    }
    let (image, directory) = (Image::make("services"), tempfile::tempdir().unwrap());
    let mut project = project(&image);
    project["networks"]["peers"] = json!({ "ipam": { "config": [{ "subnet": "10.174.2.0/24" }] } });
    for (name, port) in [("x", 19001), ("y", 19002), ("z", 19003)] {
        let (service, published) = (&mut project["services"][name], format!("10.174.1.1:{port}"));
        service["networks"] = json!(["default", "peers"]);
        service["ports"] = json!([format!("{published}:9000")]);
        service["command"].as_array_mut().unwrap().push(published.into());
    }
    write_project(directory.path(), &project);
    let paths = [paths(2, 1), vec!["TCP published".to_owned()]].concat();
    examine("docker", &paths, &classes_of("docker"), |it| tribunal(directory.path(), it));
}

#[test]
fn a_packet_that_is_routed_around_a_cut_makes_the_run_unknown() {
    if !(can_run() && require_compose()) {
        return;
    }
    let (image, directory) = (Image::make("detour"), tempfile::tempdir().unwrap());
    // On a network that probes do not use, frames for x go to the gateway, which routes them back.
    let detour = r#"
import fcntl, socket, struct, sys, threading, time
def heartbeats():
    out = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    target = socket.gethostbyname("peer")
    gateway = target.rsplit(".", 1)[0] + ".1"
    out.sendto(b"", (gateway, 9))
    time.sleep(0.5)
    rows = map(str.split, open("/proc/net/arp"))
    _, _, _, mac, _, device = next(it for it in rows if it[0] == gateway)
    entry = struct.pack("H2x4s8xH6s8xi16x16s", socket.AF_INET, socket.inet_aton(target), 1,
                        bytes.fromhex(mac.replace(":", "")), 6, device.encode())
    fcntl.ioctl(out, 0x8955, entry)
    while True:
        out.sendto(b"alive", (target, 7946))
        time.sleep(0.05)
threading.Thread(target=heartbeats, daemon=True).start()
exec(open("/app/witness.py").read())
"#;
    std::fs::write(directory.path().join("detour.py"), detour).unwrap();
    let mut project = project(&image);
    project["networks"]["peers"] = json!({});
    project["services"]["x"]["networks"] =
        json!({ "default": {}, "peers": { "aliases": ["peer"] } });
    let service = &mut project["services"]["y"];
    service["networks"] = json!(["default", "peers"]);
    service["command"][1] = "/app/detour.py".into();
    service["cap_add"] = json!(["NET_ADMIN"]);
    service["depends_on"] = json!(["x"]);
    service["sysctls"] = json!(["net.ipv4.conf.all.accept_redirects=0"]);
    let (code, text) = cut_for_a_while(directory.path(), &project);
    assert!(code == 2 && text.contains("y still reached x, by UDP from"), "{text}");
}

/// Runs a cut of y from x in this project.
fn cut_for_a_while(directory: &Path, project: &Value) -> (i32, String) {
    write_project(directory, project);
    cut_written_project(directory)
}

fn cut_written_project(directory: &Path) -> (i32, String) {
    let script = format!(
        "sleep 2; {0} do 'cut y from x'; sleep 1; {0} do heal",
        env!("CARGO_BIN_EXE_tribunal")
    );
    tribunal(directory, &["exec", "--", "sh", "-c", &script])
}

#[test]
fn a_relay_across_a_cut_makes_the_run_unknown_and_a_shared_service_does_not() {
    if !(can_run() && require_compose()) {
        return;
    }
    let (image, directory) = (Image::make("relay"), tempfile::tempdir().unwrap());
    let directory = directory.path();
    std::fs::write(directory.join("outsiders.py"), include_str!("../../own/outsiders.py")).unwrap();
    let command = |words: &str| format!("{} /app/outsiders.py {words}", image.python);
    for (front, monitors, path) in [
        ("relay back", "[]", Some("front and back")),
        ("collector x", "[]", None),
        ("sink x", "[]", None),
        ("relay x", "['back']", Some("front")),
        ("relay x", "['front']", None),
    ] {
        let mut project = project(&image);
        for (name, words) in [
            ("x", "node y front x"),
            ("y", "node x front y"),
            ("front", front),
            ("back", "relay x"),
        ] {
            project["services"][name] = project["services"]["z"].clone();
            project["services"][name]["command"] = command(words).into();
        }
        write_project(directory, &project);
        describe(directory, &format!("monitors = {monitors}\n{SERVICES}"));
        let (code, text) = cut_written_project(directory);
        assert_eq!(code, if path.is_some() { 2 } else { 0 }, "{text}");
        let message = format!("y still reached x, by a relay through {}", path.unwrap_or_default());
        assert_eq!(text.contains(&message), path.is_some(), "{text}");
    }
}

#[test]
fn a_socket_in_a_shared_volume_is_a_way_around_a_cut() {
    if !(can_run() && require_compose()) {
        return;
    }
    let (image, directory) = (Image::make("volume"), tempfile::tempdir().unwrap());
    std::fs::write(directory.path().join("peer.py"), include_str!("../../own/unix_peer.py"))
        .unwrap();
    let mut project = project(&image);
    project["volumes"] = json!({ "sockets": {} });
    for (name, place) in [("x", "/own"), ("y", "/peer")] {
        let service = &mut project["services"][name];
        service["command"] =
            json!([image.python, "/app/peer.py", name, "datagram", "/data", place]);
        service["volumes"].as_array_mut().unwrap().push(format!("sockets:{place}").into());
    }
    let (code, text) = cut_for_a_while(directory.path(), &project);
    assert!(code == 2 && text.contains("by the Unix socket /own/s"), "{text}");

    // The peer could open the file, but only its owner does.
    for (name, place) in [("x", "/own"), ("y", "/peer")] {
        project["services"][name]["command"] =
            json!([image.python, "/app/peer.py", name, "own", place, place]);
    }
    let (code, text) = cut_for_a_while(directory.path(), &project);
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_socket_of_a_running_project_is_watched_and_nothing_stays_mounted() {
    if !(can_run() && require_compose()) {
        return;
    }
    let (image, directory) = (Image::make("running"), tempfile::tempdir().unwrap());
    let directory = directory.path();
    std::fs::write(directory.join("peer.py"), include_str!("../../own/unix_peer.py")).unwrap();
    let mut project = project(&image);
    project["networks"] = json!({});
    project["volumes"] = json!({ "sockets": {} });
    for name in ["x", "y"] {
        let service = &mut project["services"][name];
        service["command"] = json!([image.python, "/app/peer.py", name, "own", "/run", "/run"]);
        service["volumes"].as_array_mut().unwrap().push("sockets:/run".into());
    }
    write_project(directory, &project);
    compose(directory, &["up", "-d"]).expect("the services come up");
    let run_during_cut = |command: &str| {
        let program = env!("CARGO_BIN_EXE_tribunal");
        let script = format!("sleep 2; {program} do 'cut y from x'; sleep 1; {command}");
        tribunal(directory, &["exec", "--running-project", "--safe", "--", "sh", "-c", &script])
    };
    let peer = format!("label=com.docker.compose.project={}", super::project(directory));
    let peer = docker(&["ps", "-q", "-f", &peer, "-f", "label=com.docker.compose.service=y"]);
    let peer = peer.expect("it runs").trim().to_owned();
    let is_watched = || {
        let print = "print(open('/proc/self/mountinfo').read())";
        docker(&["exec", &peer, &image.python, "-c", print]).expect("it runs").contains(" /run/s ")
    };

    let (code, text) = run_during_cut("true");
    let is_left_by_run = is_watched();
    let (was_watched, (code_of_killed, _)) = std::thread::scope(|scope| {
        let killed = scope.spawn(|| run_during_cut("sleep 60"));
        let was_watched = within(60, is_watched);
        let mounts_directory = format!("volume={}", directory.display());
        let controller = docker(&["ps", "-q", "-f", &mounts_directory, "-f", "name=-controller"]);
        docker(&["kill", controller.unwrap_or_default().trim()]);
        (was_watched, killed.join().expect("it ends"))
    });
    let is_left_by_killed_run = is_watched();
    compose(directory, &["down", "--volumes", "--timeout", "0"]);
    assert_eq!(code, 0, "{text}");
    assert_eq!((was_watched, code_of_killed), (true, 11));
    assert_eq!([is_left_by_run, is_left_by_killed_run], [false; 2]);
}
