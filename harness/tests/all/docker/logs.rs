//! The logs of Compose services: both streams, of this run only, and without secrets.

use super::own::Image;
use super::{compose, require_compose, require_docker};
use crate::support::machine::require_python;
use crate::your_system::{HTTP, SERVERS, said};
use std::fs;
use std::process::Command;

const SECRET: &str = "quince-jelly-77";

/// Runs the server, whose access log goes to standard error, and prints each request's key to
/// standard output.
const SERVICE: &str = r#"
import http.server, runpy, sys
parse = http.server.BaseHTTPRequestHandler.parse_request
def parse_and_print(self):
    is_valid = parse(self)
    print("on stdout:", self.headers["X-Key"], flush=True)
    return is_valid
http.server.BaseHTTPRequestHandler.parse_request = parse_and_print
sys.argv = ["leaky.py", "0.0.0.0:8080", "an earlier run"]
runpy.run_path("/app/leaky.py")
"#;

const TICKS: &str = "import time\nwhile True: print('tick'); time.sleep(0.05)";

#[test]
fn both_streams_of_a_service_are_kept_for_this_run_and_masked() {
    if !require_docker() || !require_compose() || !require_python() {
        return;
    }
    let Image { name, python } = &Image::make("logs");
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    fs::copy(format!("{SERVERS}/leaky.py"), path.join("leaky.py")).unwrap();
    fs::write(path.join("service.py"), SERVICE).unwrap();
    let service = |service: &str, has_terminal: bool| {
        format!(
            "  {service}:\n    image: {name}\n    command: {python} /app/service.py\n    \
             tty: {has_terminal}\n    volumes: [\".:/app:ro\"]\n"
        )
    };
    let other = format!(
        "  other:
    image: {name}
    command: [{python}, -uc, {TICKS:?}]
"
    );
    let file = format!(
        "services:
{}{}{other}",
        service("plain", false),
        service("terminal", true)
    );
    fs::write(path.join("compose.yml"), file).unwrap();
    let system = format!(
        "[system]\nname = \"jars\"\ncompose = \"compose.yml\"\nservices = [\"plain\", \"terminal\"]\n\
         [client]\nheaders = {{ X-Key = \"{{env:JAR_KEY}}\" }}{HTTP}"
    );
    fs::write(path.join("tribunal.toml"), system).unwrap();
    compose(path, &["up", "-d"]).expect("the services come up");
    let run = || {
        let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
        command.args(["run", "--faults", "none", "--time", "1s", "--rate", "10", "--settle", "0s"]);
        command.arg("--running-project");
        command.current_dir(path).env("JAR_KEY", SECRET).env_remove("TRIBUNAL_STORE");
        command.output().unwrap()
    };
    // After one run, the services have certainly printed their first line.
    let (_, output) = (run(), run());
    compose(path, &["down", "--timeout", "0"]);
    for node in ["plain", "terminal"] {
        let log = fs::read_to_string(path.join(format!("store/latest/nodes/{node}/stderr.log")));
        let log = log.unwrap_or_else(|error| panic!("{error}: {}", said(&output)));
        assert!(log.contains("on stdout: ***") && log.contains("request <***>"), "{node}: {log}");
        assert!(!log.contains(SECRET) && !log.contains("an earlier run"), "{node}: {log}");
    }
    let log = fs::read_to_string(path.join("store/latest/services/other-1.log")).unwrap();
    assert!(log.contains("tick"), "{log}");
}
