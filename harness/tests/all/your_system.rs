//! Systems that are no part of the project, put on trial by a file: a server in another language,
//! asked by a table of requests and by a client program.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::UNTIL_VIOLATION;
use crate::support::machine::require_python_servers;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use test_support::prerequisite::{Prerequisite, require_command};

pub(crate) const SERVERS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/own");

pub(crate) const HTTP: &str = r#"
http = "http://{ip}:8080"

[client.read]
send = "GET /kv/{key}"
ok   = { 200 = "{body}", 404 = "nil" }

[client.write]
send = "PUT /kv/{key}"
body = "{value}"
ok   = 204
"#;

pub(crate) fn tribunal(folder: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.current_dir(folder).args(arguments).env_remove("TRIBUNAL_STORE").output().unwrap()
}

pub(crate) fn said(output: &Output) -> String {
    let [out, err] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    format!("{out}{err}")
}

fn describe(folder: &Path, mode: &str, client: &str) {
    let start =
        format!("python3 {SERVERS}/kv.py {mode} {{id}} {{ip}}:8080 {{data}} {{nodes:{{ip}}:8080}}");
    let system = format!("[system]\nname = \"mykv\"\nstart = {start:?}\nready = \"GET /health\"\n");
    let test = "[test]\ntime = \"6s\"\nsettle = \"500ms\"\nrate = 100\nseed = 3\n";
    fs::write(folder.join("tribunal.toml"), format!("{system}\n{test}\n[client]{client}")).unwrap();
}

/// Puts a server on trial; gives the exit code and what was said.
pub(crate) fn trial(mode: &str, client: &str, faults: &[&str]) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    describe(folder.path(), mode, client);
    let output = tribunal(folder.path(), &[&["run"], faults].concat());
    // What was stored is judged again without the file that described it.
    fs::remove_file(folder.path().join("tribunal.toml")).unwrap();
    let again = tribunal(folder.path(), &["check", "latest"]);
    assert_eq!(again.status.code(), output.status.code(), "{}\n{}", said(&output), said(&again));
    (output.status.code().unwrap(), said(&output))
}

#[test]
fn a_server_in_another_language_keeps_its_promise() {
    if require_python_servers() {
        let (code, said) = trial("correct", HTTP, &["--faults", "kill,partition"]);
        assert_eq!(code, 0, "{said}");
    }
}

#[test]
fn a_node_finds_its_processes_under_the_numbers_that_it_knows() {
    let own_proc = ["unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", "true"];
    if !require_python_servers() || !require_command(Prerequisite::Namespaces, &own_proc) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    describe(folder.path(), "correct", HTTP);
    let file = folder.path().join("tribunal.toml");
    let text = fs::read_to_string(&file).unwrap();
    let looks = "start = \"sh -c 'grep -qx sh /proc/$$/comm && exec \\\"$@\\\"' sh ";
    fs::write(file, text.replace("start = \"", looks)).unwrap();
    let output = tribunal(folder.path(), &["run", "--time", "1s", "--faults", "none"]);
    assert_eq!(output.status.code(), Some(0), "{}", said(&output));
}

/// A certificate for this name and its key, signed by itself.
pub(crate) fn certificate(folder: &Path, file: &str, name: &str) {
    let subject = format!("/CN={name}");
    let names = format!("subjectAltName=DNS:{name}");
    let mut command = Command::new("openssl");
    command
        .args(["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", &subject]);
    command.args(["-addext", &names, "-keyout", &format!("{file}.key"), "-out", file]);
    let output = command.current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{}", said(&output));
}

#[test]
fn a_server_that_encrypts_is_asked_if_its_certificate_is_the_one_that_is_expected() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    if !require_python_servers() || !require_command(Prerequisite::Openssl, &["openssl", "version"])
    {
        return;
    }
    certificate(path, "kv.pem", "kv.test");
    certificate(path, "other.pem", "kv.test");
    let trial = |ca: &str, name: &str| {
        let client = HTTP.replace("http://", "https://");
        let client = format!("\nca = {ca:?}\nserver-name = {name:?}{client}");
        describe(path, "correct", &client);
        let file = path.join("tribunal.toml");
        let at = |name: &str| path.join(name).display().to_string();
        let own = format!(
            "ready = 8080\nenvironment = {{ CERTIFICATE = {:?}, KEY = {:?} }}\n",
            at("kv.pem"),
            at("kv.pem.key")
        );
        let text = fs::read_to_string(&file).unwrap().replace("ready = \"GET /health\"\n", &own);
        fs::write(file, text).unwrap();
        // On a busy machine, the handshakes of ten clients can take the whole run.
        let line = "run --nodes 1 --clients 2 --time 3s --faults none";
        tribunal(path, &Vec::from_iter(line.split(' ')))
    };
    let output = trial("kv.pem", "kv.test");
    assert_eq!(output.status.code(), Some(0), "{}", said(&output));
    for (ca, name) in [("other.pem", "kv.test"), ("kv.pem", "kv.elsewhere")] {
        let output = trial(ca, name);
        assert_eq!(output.status.code(), Some(10), "{}", said(&output));
        assert!(
            said(&output).contains("is signed by ca and valid for this name"),
            "{}",
            said(&output)
        );
    }
    let output = trial("none.pem", "kv.test");
    assert_eq!(output.status.code(), Some(10), "{}", said(&output));
    assert!(said(&output).contains("ca = \"none.pem\": No such file"), "{}", said(&output));
}

#[test]
fn a_server_that_forgets_is_found_out_by_a_client_program() {
    if require_python_servers() {
        let client =
            format!("\nprogram = [\"python3\", \"{SERVERS}/client.py\", \"{{ip}}:8080\"]\n");
        // Of 20 keys some are read before they are written again, however few operations there are.
        // Each client is a process for each node, and all of them have to start before the kills.
        let faults = "--faults kill-all --fault-interval 1s --ask fixed --keys 20 --clients 3";
        let flags: Vec<&str> = faults.split(' ').chain(UNTIL_VIOLATION.split(' ')).collect();
        let (code, said) = trial("forgets", &client, &flags);
        assert_eq!(code, 1, "{said}");
    }
}

/// Each process says that it has started: one for each node that greets it, and one for the run.
#[test]
fn one_client_program_serves_all_clients_of_a_node() {
    if require_python_servers() {
        let folder = tempfile::tempdir().unwrap();
        let started = folder.path().join("started");
        let client = format!(
            "\nprogram = [\"python3\", \"{SERVERS}/shared.py\", \"{{ip}}:8080\", {started:?}]\nshared = true\n"
        );
        let (code, said) = trial("correct", &client, &["--clients", "12", "--faults", "none"]);
        assert_eq!(code, 0, "{said}");
        assert_eq!(fs::read_to_string(started).unwrap().lines().count(), 6, "{said}");
    }
}

#[test]
fn a_server_that_answers_from_memory_is_found_out() {
    if require_python_servers() {
        let flags = format!("--faults partition {UNTIL_VIOLATION}");
        let (code, said) = trial("stale", HTTP, &flags.split(' ').collect::<Vec<_>>());
        assert_eq!(code, 1, "{said}");
    }
}

#[test]
fn a_node_that_speaks_maelstroms_protocol_runs_as_it_is() {
    if !require_python_servers() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let start = format!("python3 {SERVERS}/messages.py {{data}}");
    let system = format!("[system]\nname = \"kv\"\nspeaks = \"maelstrom\"\nstart = {start:?}\n");
    fs::write(folder.path().join("tribunal.toml"), system).unwrap();
    let flags = ["run", "--time", "6s", "--settle", "500ms", "--rate", "100", "--seed", "3"];
    let output = tribunal(folder.path(), &[&flags[..], &["--faults", "kill,partition"]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", said(&output));
    assert!(said(&output).contains("cas"), "{}", said(&output));
}

/// A correct system may be slow to converge, whereas a broken one never does.
fn deadline(exit_code: i32) -> &'static str {
    if exit_code == 0 { "--check=converge-within=2m" } else { "--check=converge-within=5s" }
}

/// A partition takes what is under way, as Maelstrom's does: what is said once does not reach all.
#[test]
fn a_broadcast_reaches_all_nodes_if_it_is_repeated() {
    if !require_python_servers() {
        return;
    }
    let on_trial = |how: &str, wanted: i32| {
        let folder = tempfile::tempdir().unwrap();
        let start = format!("python3 {SERVERS}/broadcast.py {how}");
        let system = format!(
            "[system]\nname = \"news\"\nspeaks = \"maelstrom\"\nserves = \"broadcast\"\n\
             start = {start:?}\n"
        );
        fs::write(folder.path().join("tribunal.toml"), system).unwrap();
        let steps = "wait 1s; isolate any; wait 3s; heal; wait 1s; end";
        let flags = ["run", "--time", "5m", "--rate", "50", "--scenario", steps];
        let output = tribunal(folder.path(), &[&flags[..], &[deadline(wanted)]].concat());
        assert_eq!(output.status.code(), Some(wanted), "{how}: {}", said(&output));
    };
    std::thread::scope(|scope| {
        scope.spawn(|| on_trial("once", 1));
        on_trial("again", 0);
    });
}

/// The same node on two of Maelstrom's stores: one takes part in every change, one forgets some.
#[test]
fn a_counter_is_as_good_as_the_store_that_it_relies_on() {
    if !require_python_servers() {
        return;
    }
    let on_trial = |store: &str, wanted: i32| {
        let folder = tempfile::tempdir().unwrap();
        let start = format!("python3 {SERVERS}/counter.py {store}");
        let system = format!(
            "[system]\nname = \"sum\"\nspeaks = \"maelstrom\"\nserves = \"g-counter\"\n\
             start = {start:?}\n"
        );
        fs::write(folder.path().join("tribunal.toml"), system).unwrap();
        let flags = ["run", "--time", "5s", "--rate", "100", "--settle", "1s", "--seed", "3"];
        let output = tribunal(
            folder.path(),
            &[&flags[..], &["--faults=partition", deadline(wanted)]].concat(),
        );
        assert_eq!(output.status.code(), Some(wanted), "{store}: {}", said(&output));
        assert!(said(&output).contains("claims an eventual counter"), "{}", said(&output));
    };
    std::thread::scope(|scope| {
        scope.spawn(|| on_trial("lww-kv", 1));
        on_trial("lin-kv", 0);
    });
}

#[test]
fn a_mistake_in_a_description_is_shown_where_it_stands() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("tribunal.toml");
    let written = tribunal(folder.path(), &["init", "--name", "kv"]);
    assert_eq!(written.status.code(), Some(0), "{}", said(&written));
    let text = fs::read_to_string(&path).unwrap();
    for (right, wrong, wanted) in [
        ("[client.read]", "[client.raed]", "unknown field `raed`"),
        ("{key}", "{kye}", "{kye}"),
        ("name  = \"kv\"", "name  = \"k/v\"", "it is used in directory names"),
        ("time    =", "tiem   =", "did you mean \"time\"?"),
        ("http://{ip}", "ftp://{ip}", "expected http://... or https://..."),
        ("http://{ip}", "https://{ip}", "https needs ca"),
        ("nodes = 3", "nodes = 40", "40"),
    ] {
        assert!(text.contains(right), "{right}");
        fs::write(&path, text.replacen(right, wrong, 1)).unwrap();
        let output = tribunal(folder.path(), &["run"]);
        assert_eq!(output.status.code(), Some(64), "{wrong}: {}", said(&output));
        assert!(said(&output).contains(wanted), "{wrong}: {}", said(&output));
    }
    let again = tribunal(folder.path(), &["init"]);
    assert_eq!(again.status.code(), Some(64), "{}", said(&again));
    let nowhere = tribunal(&std::env::temp_dir().join("."), &["run", "./no-such.toml"]);
    assert!(said(&nowhere).contains("tribunal init"), "{}", said(&nowhere));
}
