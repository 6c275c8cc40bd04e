//! Assertions of test commands and services, and commands that time out. The programs open their
//! file as the Antithesis SDK for Go does: they truncate it, and drop assertions if that fails.

use super::own::Image;
use super::{compose, require_compose, require_docker};
use crate::support::machine::require_python;
use crate::support::tribunal;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

const SDK: &str = r#"
import json, os, subprocess, sys, time

def always(condition, message, path=os.environ.get("ANTITHESIS_SDK_LOCAL_OUTPUT", "")):
    record = {"assert_type": "always", "hit": True, "must_hit": True, "condition": condition}
    try:
        file = os.open(path, os.O_RDWR | os.O_CREAT)
        os.ftruncate(file, 0)
    except OSError:
        return
    os.write(file, json.dumps({"antithesis_assert": record | {"message": message}}).encode() + b"\n")
    os.close(file)
"#;

/// Writes a project with a node that runs `node`, and a service with these test commands. Both run
/// as an ordinary user on a read-only file system.
fn furnish(directory: &Path, image: &Image, node: &str, commands: &[(&str, &str)]) {
    let template = directory.join("commands");
    let _ = fs::remove_dir_all(&template);
    fs::create_dir(&template).expect("it can be made");
    fs::set_permissions(&template, fs::Permissions::from_mode(0o755)).expect("it is ours");
    let Image { name: image, python } = image;
    let node = format!("{node}\ntime.sleep(9999)");
    let helpers = [("helper_node", node.as_str()), ("helper_idle", "time.sleep(9999)")];
    for (name, text) in commands.iter().chain(&helpers) {
        let file = template.join(name);
        fs::write(&file, format!("#!{python}\n{SDK}\n{text}\n")).expect("it can be written");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("it is ours");
    }
    let service = |name: &str, mount: &str, program: &str| {
        format!(
            "  {name}:\n    image: {image}\n    command: {mount}/{program}\n    user: \"1234\"\n    \
             read_only: true\n    volumes: [\"./commands:{mount}:ro\"]\n"
        )
    };
    let node = service("db", "/app", "helper_node");
    let client = service("client", "/opt/antithesis/test/v1/main", "helper_idle");
    let file = format!("version: \"3.7\"\nservices:\n{client}{node}");
    fs::write(directory.join("docker-compose.yaml"), file).expect("it can be written");
}

fn run(directory: &Path, more: &[&str]) -> (i32, String) {
    let arguments = ["run", "--antithesis", ".", "--time", "1s", "--settle", "100ms"];
    tribunal(directory, &[&arguments[..], &["--faults", "none", "--clients", "1"], more].concat())
}

#[test]
fn failed_assertions_of_commands_and_services_fail_a_run() {
    if !require_docker() || !require_compose() || !require_python() {
        return;
    }
    let (image, directory) = (Image::make("assertions"), tempfile::tempdir().unwrap());
    let directory = directory.path();

    // A template needs nothing but a driver.
    let holds = "always(True, 'it holds')";
    furnish(directory, &image, holds, &[("singleton_driver_check", holds)]);
    let (code, text) = run(directory, &[]);
    assert_eq!(code, 0, "{text}");

    // The driver waits for the node's assertion, in the directory that all services share.
    let driver = "always(False, 'in a command')\nalways(True, 'it erases nothing')\n\
                  fallback = os.environ['ANTITHESIS_OUTPUT_DIR'] + '/sdk.jsonl'\n\
                  always(False, 'without an SDK', fallback)\n\
                  while not os.path.exists('/tribunal-assertions/db/done'): time.sleep(0.05)";
    let node =
        "always(False, 'in a node')\nopen(os.environ['ANTITHESIS_OUTPUT_DIR'] + '/done', 'w')";
    furnish(directory, &image, node, &[("singleton_driver_check", driver)]);
    let (code, text) = run(directory, &[]);
    assert_eq!(code, 1, "{text}");
    for wanted in ["broken: in a command", "broken: without an SDK", "failed in db: in a node"] {
        assert!(text.contains(wanted), "{wanted}: {text}");
    }

    // The services of a project that runs already were not told where to write.
    furnish(directory, &image, holds, &[("singleton_driver_check", holds)]);
    compose(directory, &["up", "-d"]).expect("it comes up");
    let (code, text) = run(directory, &["--running-project"]);
    compose(directory, &["down", "--timeout", "0"]);
    assert_eq!(code, 0, "{text}");
    assert!(text.contains("assertions inside db are not collected"), "{text}");
}

#[test]
fn a_command_that_times_out_is_killed_with_its_children() {
    if !require_docker() || !require_compose() || !require_python() {
        return;
    }
    let (image, directory) = (Image::make("timeout"), tempfile::tempdir().unwrap());
    // The child has another session and an empty environment.
    let driver = "if not os.fork():\n    os.setsid()\n    \
                  words = [sys.executable, '-c', 'import time; time.sleep(999)']\n    \
                  os.execve(words[0], words, {})\n\
                  time.sleep(999)";
    let last = "def program(pid): return open(f'/proc/{pid}/cmdline').read()\n\
                others = [program(pid) for pid in os.listdir('/proc') if pid.isdigit()]\n\
                sys.exit(any('sleep(999)' in one or 'driver' in one for one in others))";
    let commands = [("singleton_driver_loop", driver), ("eventually_alone", last)];
    furnish(directory.path(), &image, "", &commands);
    let (_, text) = run(directory.path(), &["--op-timeout", "10s"]);
    let history = fs::read_to_string(directory.path().join("store/latest/history.jsonl")).unwrap();
    let events = history.lines().map(|line| serde_json::from_str(line).unwrap());
    let ends: Vec<String> = events
        .filter(|event: &serde_json::Value| event["f"] == "run" && event["type"] != "invoke")
        .map(|event| format!("{} {}", event["type"], event["value"]))
        .collect();
    assert_eq!(ends, [r#""info" "main/singleton_driver_loop""#, r#""ok" 0"#], "{text}");
}
