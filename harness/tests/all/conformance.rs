//! Faults reach every transport and every clock of local nodes.

use crate::support::conformance::{classes_of, describe, examine, paths};
use crate::support::machine::{require_clocks, require_fuse, require_python_servers};
use crate::support::tribunal;

#[test]
fn local_nodes_experience_what_the_run_reports() {
    if !(require_python_servers() && require_clocks() && require_fuse()) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    describe(
        directory.path(),
        "[roles.n]\ncount = 3\nport = 8080\nstart = 'python3 witness.py {name}'",
    );
    let classes = classes_of("local");
    assert!(classes.contains(&"slow-cpu") && classes.contains(&"power"), "{classes:?}");
    let text = examine("local", &paths(1, 1), &classes, |it| tribunal(directory.path(), it));
    let of_kill = "left by a kill: {'file': True, 'segment': True, 'connections': True}";
    assert!(text.contains(of_kill), "{text}");
}

#[test]
fn nodes_that_share_a_unix_socket_are_not_partitioned() {
    if !require_python_servers() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let node = r#"
import os, socket, sys, time
link = socket.socket(socket.AF_UNIX)
if sys.argv[1] == "n-1":
    link.bind(os.path.abspath("link"))
    link.listen()
    link = link.accept()
elif sys.argv[1] == "n-2":
    while link.connect_ex("link"):
        time.sleep(0.05)
exec(open("witness.py").read())
"#;
    std::fs::write(directory.path().join("linked.py"), node).unwrap();
    describe(
        directory.path(),
        "[roles.n]\ncount = 3\nport = 8080\nstart = 'python3 linked.py {name}'",
    );
    let script = format!("{0} do 'isolate n-1' && {0} do heal", env!("CARGO_BIN_EXE_tribunal"));
    let (code, text) = tribunal(directory.path(), &["exec", "--", "sh", "-c", &script]);
    assert!(code == 2 && text.contains("by the Unix socket"), "{text}");
}
