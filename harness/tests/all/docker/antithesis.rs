//! A folder made for Antithesis: its compose file is started, its test commands judge the system.

use super::own::Image;
use super::{docker, require_compose, require_docker};
use crate::support::machine::require_python;
use crate::support::tribunal;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// What all commands know: how to ask a node until one answers, and where they note what they did.
const HELPER: &str = r#"
import http.client, os, random, sys, time

def ask(method, key, body=None):
    while True:
        connection = http.client.HTTPConnection(random.choice("abc"), 8080, timeout=1)
        try:
            connection.request(method, "/kv/" + key, body)
            answer = connection.getresponse()
            text = answer.read().decode()
            if answer.status in (200, 204, 404):
                return text
        except OSError:
            time.sleep(0.05)
        finally:
            connection.close()
"#;

const COMMANDS: [(&str, &str); 3] = [
    ("first_setup", "ask('PUT', 'ready', '1')"),
    (
        "parallel_driver_write",
        "assert ask('GET', 'ready') == '1', 'it was prepared'\n\
         key = os.urandom(4).hex()\nask('PUT', key, '7')\nopen('/state/' + key, 'w').close()",
    ),
    (
        "eventually_all_there",
        "missing = [key for key in os.listdir('/state') if ask('GET', key) != '7']\n\
         print(len(missing), 'keys are missing')\nsys.exit(bool(missing))",
    ),
];

fn furnish(folder: &Path, image: &Image, mode: &str) {
    let commands = folder.join("commands");
    fs::create_dir_all(&commands).expect("it can be made");
    fs::write(folder.join("kv.py"), include_str!("../../own/kv.py")).expect("it can be written");
    fs::write(commands.join("helper_kv.py"), HELPER).expect("it can be written");
    let python = &image.python;
    for (name, text) in COMMANDS {
        let file = commands.join(name);
        let import = "import os, sys\nsys.path.insert(0, os.path.dirname(__file__))\nfrom helper_kv import *";
        fs::write(&file, format!("#!{python}\n{import}\n{text}\n")).expect("it can be written");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("it is ours");
    }
    let service = |name: &str, command: &str, volumes: &str| {
        format!(
            "  {name}:\n    image: {}\n    command: {python} {command}\n    volumes: [{volumes}]\n",
            image.name
        )
    };
    let node = |(at, name): (usize, &&str)| {
        let command =
            format!("/app/kv.py {mode} {} 0.0.0.0:8080 /data a:8080,b:8080,c:8080", at + 1);
        service(name, &command, "\".:/app:ro\", /data")
    };
    let nodes: String = ["a", "b", "c"].iter().enumerate().map(node).collect();
    let volumes = "\"./commands:/opt/antithesis/test/v1/main:ro\", /state";
    let client = service("client", "-c \"import time; time.sleep(9999)\"", volumes);
    let file = format!("version: \"3.7\"\nservices:\n{nodes}{client}");
    fs::write(folder.join("docker-compose.yaml"), file).expect("it can be written");
}

#[test]
fn test_commands_made_for_antithesis_judge_a_system_under_faults() {
    if !require_docker() || !require_compose() || !require_python() {
        return;
    }
    let image = Image::make("commands");
    let folder = tempfile::tempdir().expect("a folder");
    let run = |mode: &str| {
        furnish(folder.path(), &image, mode);
        let arguments = ["run", "--antithesis", ".", "--time", "6s", "--settle", "500ms"];
        let faults = ["--faults", "kill-all", "--fault-interval", "1s", "--seed", "3"];
        tribunal(folder.path(), &[&arguments[..], &faults[..]].concat())
    };
    let (code, text) = run("correct");
    assert_eq!(code, 0, "{text}");
    let (code, text) = run("forgets");
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("INVALID: a test command failed"), "{text}");
    let left = docker(&["ps", "-aq", "--filter", &format!("ancestor={}", image.name)]);
    assert_eq!(left.as_deref(), Some(""), "the project is removed");
}
