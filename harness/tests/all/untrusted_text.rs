//! Secrets and bidirectional controls in file names and in the output of a checker.

use crate::real_servers::Descriptions;
use crate::support::machine::{require_fuse, require_python_servers};
use std::fs;
use std::process::Command;

const SECRET: &str = "opensesamezebra";

/// It reports what its log holds while it is still running, which is what a kill would leave.
const CHECKER: &str = r#"
import glob, json, os, sys, time
print("token", os.environ["TOKEN"], "end", file=sys.stderr, flush=True)
path = glob.glob("out/**/checker.log", recursive=True)[0]
while "end" not in open(path).read():
    time.sleep(0.01)
state = "exposed" if os.environ["TOKEN"] in open(path).read() else "masked"
print(json.dumps({"valid": False, "message": f"the log is {state} \u202edilav"}))
"#;

#[test]
fn no_output_has_a_secret_or_changes_the_direction_of_text() {
    if !require_python_servers() || !require_fuse() {
        return;
    }
    let seats = Descriptions::of("seats");
    seats.write("checker.py", CHECKER);
    seats.write(
        "start.sh",
        "(while sleep 0.1; do echo >>\"$1/session-$2\"; done) &\nshift 2\nexec \"$@\"\n",
    );
    seats.edit(
        "correct.toml",
        "python3 server.py",
        "sh start.sh {data} {env:TOKEN} python3 server.py",
    );
    seats.write(
        "suite.toml",
        "[[test]]\nname = \"a\\u202eb\"\ntarget = 'correct.toml'\nfaults = 'none'\nevents = true\ntime = '2s'\nrate = 20\nsettle = '100ms'\n",
    );
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(["suite", "--out", "out"]).env("TOKEN", SECRET).env("GITHUB_ACTIONS", "true");
    let output = command.env_remove("GITHUB_STEP_SUMMARY").current_dir(&seats.0).output().unwrap();
    let read = |name: &str| fs::read_to_string(seats.0.path().join("out").join(name)).expect(name);
    let console = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let files = ["junit.xml", "summary.md", "index.html", "runs/0001/latest/report.html"].map(read);
    for text in files.iter().chain([&console]) {
        assert!(text.contains("the log is masked") && !text.contains('\u{202e}'), "{text:.3000}");
    }
    let events = read("runs/0001/latest/events.json");
    assert!(events.contains("session-*") && !events.contains(SECRET), "{events}");
}
