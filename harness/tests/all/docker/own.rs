//! Systems that are no part of the project, in containers: made from an image of their own, and as
//! services of a compose file.

use super::{compose, docker, require_compose, require_docker};
use crate::support::machine::require_python;
use crate::support::{UNTIL_VIOLATION, tribunal, words};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

const SERVERS: [(&str, &str); 2] = [
    ("kv.py", include_str!("../../own/kv.py")),
    ("client.py", include_str!("../../own/client.py")),
];

/// An image with the Python of this machine and nothing else: none can be had from elsewhere.
pub(crate) struct Image {
    pub(crate) name: String,
    pub(crate) python: String,
}

impl Image {
    /// One for this test.
    pub(crate) fn make(test: &str) -> Self {
        let name = format!("tribunal-test-python-{test}-{}", std::process::id());
        let script = r#"
            eval $(python3 -c 'import os, sys, sysconfig as s
print("py=" + os.path.realpath(sys.executable), "lib=" + s.get_path("stdlib"))')
            needs=$( (ldd "$py"; ldd "$lib"/lib-dynload/*.so) 2>/dev/null | grep -o '/[^ :]*\.so[^ :]*' |
                grep -v "^$lib" | sort -u)
            tar -ch --exclude='*.opt-?.pyc' --exclude=site-packages --exclude=test \
                --exclude=idlelib --exclude=ensurepip --exclude=lib2to3 --exclude=tkinter \
                --exclude='config-*' "$py" $needs "$lib" 2>/dev/null | docker import - "$0" >&2
            printf %s "$py""#;
        let made = Command::new("sh").args(["-c", script, &name]).stdin(Stdio::null()).output();
        let made = made.expect("a shell starts");
        let python = String::from_utf8_lossy(&made.stdout).into_owned();
        let image = Self { name, python };
        let works = ["run", "--rm", &image.name, &image.python, "-c", "import http.server, json"];
        let complaint = String::from_utf8_lossy(&made.stderr);
        assert!(docker(&works).is_some(), "Python does not run in its image: {complaint}");
        image
    }
}

impl Drop for Image {
    fn drop(&mut self) {
        docker(&["rmi", "-f", &self.name]);
    }
}

fn describe(folder: &Path, system: &str, client: &str) {
    for (name, text) in SERVERS {
        fs::write(folder.join(name), text).expect("it can be written");
    }
    let test = "[test]\non = \"docker\"\ntime = \"5s\"\nsettle = \"500ms\"\nrate = 100\nseed = 3\n";
    let text = format!("[system]\nname = \"mykv\"\n{system}\n[client]\n{client}\n{test}");
    fs::write(folder.join("tribunal.toml"), text).expect("it can be written");
}

const HTTP: &str = r#"
http = "http://{ip}:8080"
read = { send = "GET /kv/{key}", ok = { 200 = "{body}", 404 = "nil" } }
write = { send = "PUT /kv/{key}", body = "{value}", ok = 204 }
"#;

#[test]
fn a_server_in_another_language_is_on_trial_in_containers() {
    if !require_docker() || !require_python() {
        return;
    }
    let image = Image::make("own");
    let (name, python) = (&image.name, &image.python);
    let folder = tempfile::tempdir().expect("a folder");
    let command = "kv.py forgets {id} {ip}:8080 {data} {nodes:{ip}:8080}";
    let system = format!("image = \"{name}\"\nstart = \"{python} {command}\"");
    describe(
        folder.path(),
        &system,
        &format!("program = [\"{python}\", \"client.py\", \"{{ip}}:8080\"]"),
    );
    // Of 20 keys some are read before they are written again, however few operations there are.
    let run = "run --faults kill-all --fault-interval 1s --ask fixed --keys 20 --clients 3";
    let (code, text) = tribunal(folder.path(), &words(&format!("{run} {UNTIL_VIOLATION}")));
    assert_eq!(code, 1, "{text}");

    // What a former run has written to services is there, and is held against nobody.
    let services = ["a", "b", "c"].iter().enumerate().map(|(at, name)| {
        let command = format!("/app/kv.py correct {} 0.0.0.0:8080 /data a:8080,b:8080,c:8080", at + 1);
        format!(
            "  {name}:\n    image: {}\n    command: {python} {command}\n    volumes: [\".:/app:ro\"]\n",
            image.name
        )
    });
    let file = format!("services:\n{}", services.collect::<String>());
    fs::write(folder.path().join("compose.yml"), file).expect("it can be written");
    if !require_compose() {
        return;
    }
    compose(folder.path(), &["up", "-d"]).expect("the services come up");
    let system = "compose = \"compose.yml\"\nservices = [\"a\", \"b\", \"c\"]";
    describe(folder.path(), system, HTTP);
    let run =
        |faults: &str| tribunal(folder.path(), &["run", "--running-project", "--faults", faults]);
    let (first, again) = (run("kill-one,partition-node"), run("none"));
    compose(folder.path(), &["down", "--timeout", "0"]);
    assert_eq!(first.0, 0, "{}", first.1);
    assert_eq!(again.0, 0, "{}", again.1);
}

#[test]
fn containers_join_leave_and_run_commands_while_stopped() {
    if !require_docker() || !require_python() {
        return;
    }
    let (image, folder) = (Image::make("members"), tempfile::tempdir().expect("a folder"));
    let keys = format!("image = '{}'", image.name);
    let run = crate::slow::membership::describe_maintenance(folder.path(), &image.python, &keys);
    let (code, text) = tribunal(folder.path(), &[run, words("--on docker --events")].concat());
    assert_eq!(code, 0, "{text}");
}
