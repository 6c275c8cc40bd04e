//! `tribunal try` on systems that are right, and on such that make one mistake.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::your_system::{HTTP, SERVERS, said, tribunal};
use std::fs;
use std::path::Path;

/// Describes a server that answers as `mistake` says.
fn describe(folder: &Path, nodes: u8, mistake: &str, client: &str) {
    let start = format!("python3 {SERVERS}/broken.py {mistake} {{ip}}:8080 {{data}}");
    let system = format!("[system]\nname = \"kv\"\nnodes = {nodes}\nstart = {start:?}\n");
    let client = format!("[client]\ntimeout = \"1s\"\n{client}");
    fs::write(folder.join("tribunal.toml"), format!("{system}\n{client}")).unwrap();
}

#[test]
fn a_try_shows_what_is_said_and_how_long_the_others_need_without_one() {
    if !require_python_servers() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    describe(folder.path(), 3, "none", HTTP);
    let output = tribunal(folder.path(), &["try"]);
    assert_eq!(output.status.code(), Some(0), "{}", said(&output));
    assert!(said(&output).contains("--> PUT /kv/1 3"), "{}", said(&output));
    assert!(said(&output).contains("the other nodes recovered after"), "{}", said(&output));
    describe(folder.path(), 3, "none", &HTTP.replace("ok   = 204", "ok   = 200\nfail = 503"));
    let output = tribunal(folder.path(), &["try"]);
    assert_eq!(output.status.code(), Some(10), "{}", said(&output));
    let sentence = "n1, n2, n3: write returned 204: list it under ok";
    assert!(said(&output).contains(sentence), "{}", said(&output));
    assert!(said(&output).contains("fail lists 503"), "{}", said(&output));
}

/// Each mistake of a server, and what a try says of it.
const MISTAKES: [(&str, &str); 13] = [
    ("dies", "there is no configuration"),
    ("background", "it daemonized: a node must stay in the foreground"),
    ("background-late", "the started process exited"),
    ("old-data", "key 1 holds 7 before any write"),
    ("page", "a web page"),
    ("json", "use ok = { 200 = \"{body:/value}\" }"),
    ("quoted", "encode it once"),
    ("fraction", "floating point"),
    ("cache", "reads come from a cache"),
    ("late-copy", "a lagging replica"),
    ("fails", "there is no room left"),
    ("silent", "`timeout` in [client]"),
    ("accepts", "202, which means the work is still pending"),
];

/// The same of client programs, which are asked about a server without a mistake.
const PROGRAMS: [(&str, &str); 3] = [
    ("import sys; sys.exit('no such module')", "no such module"),
    ("import sys; sys.stdin.readline(); print('done')", "wrote invalid JSON"),
    ("import sys; sys.stdin.readline(); print('{\"id\":0}')", "responded with the wrong id"),
];

fn mistake_is_named(mistake: &str, client: &str, wanted: &str) {
    let folder = tempfile::tempdir().unwrap();
    describe(folder.path(), 1, mistake, client);
    let output = tribunal(folder.path(), &["try"]);
    assert_eq!(output.status.code(), Some(10), "{mistake}: {}", said(&output));
    assert!(said(&output).contains(wanted), "{mistake}: {}", said(&output));
}

/// They mostly wait, so that several at a time are hardly slower than one.
#[test]
fn a_try_names_the_mistake_of_each_broken_server_and_client() {
    if !require_python_servers() {
        return;
    }
    let program = |code: &str| {
        let words = ["python3", "-c", code, "{ip}:8080"].map(|word| format!("{word:?}"));
        format!("program = [{}]\n", words.join(", "))
    };
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for (code, wanted) in PROGRAMS {
                mistake_is_named("none", &program(code), wanted);
            }
        });
        for half in MISTAKES.chunks(4) {
            scope.spawn(move || {
                for (mistake, wanted) in half {
                    mistake_is_named(mistake, HTTP, wanted);
                }
            });
        }
    });
}

#[test]
fn a_client_program_that_cannot_start_is_not_tried_again() {
    if !require_python_servers() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let system = "[system]\nname = 'web'\nnodes = 1\nready = 8080\n\
                  start = 'python3 -m http.server --bind {ip} 8080'\n\
                  [client]\nprogram = ['./no-such-client']\n";
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    let began = std::time::Instant::now();
    let (code, text) = crate::support::tribunal(directory.path(), &["run", "--faults", "none"]);
    assert!(code == 10 && text.contains("the client program cannot start"), "{text}");
    assert!(began.elapsed().as_secs() < 30, "it waited for the greeting's deadline");
}
