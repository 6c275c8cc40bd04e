//! A client protocol is added with one file (`toy.rs`) and one table line. With a command this
//! program is `tribunal` with that client, or the toy's server; without one it tests itself.

mod toy;

use libtest_mimic::{Arguments, Trial};
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, ExitCode};

const PASSWORD: &str = "open-sesame";

macro_rules! tests {
    ($($test:ident),*) => {
        vec![$(Trial::test(stringify!($test), || {
            $test();
            Ok(())
        })),*]
    };
}

fn main() -> ExitCode {
    targets_clients::drivers::add(&[&toy::Toy]);
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.first().map(String::as_str) {
        Some("run" | "try" | "check" | "node") => return tribunal::main_with(&[]),
        Some("serve-toy") => serve(&arguments[1]).expect("the toy's server listens"),
        _ => {
            let tests = tests![
                a_run_uses_the_driver_and_stores_no_secret,
                the_checker_sees_what_the_driver_reads,
                the_driver_classifies_a_refused_login,
                mistakes_are_reported_from_the_table
            ];
            return libtest_mimic::run(&Arguments::from_args(), tests).exit_code();
        }
    }
    ExitCode::SUCCESS
}

/// Registers in memory. Nodes do not replicate, so only a cluster of one is linearizable.
fn serve(ip: &str) -> io::Result<()> {
    let mut registers = BTreeMap::new();
    for mut stream in TcpListener::bind((ip, toy::PORT))?.incoming().flatten() {
        let mut line = String::new();
        let _ = BufReader::new(&stream).read_line(&mut line);
        let answer = match line.split_whitespace().collect::<Vec<_>>()[..] {
            [PASSWORD, "read", key] => registers.get(key).map_or("nil", String::as_str),
            [PASSWORD, "write", key, value] => {
                registers.insert(key.to_owned(), value.to_owned());
                "done"
            }
            _ => "denied",
        };
        // The readiness probe closes its connection without a request.
        let _ = stream.write_all(answer.as_bytes());
    }
    Ok(())
}

/// A directory with a `tribunal.toml` for the toy's server.
fn described(nodes: u8, client: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("there is room for a store");
    let program = std::env::current_exe().expect("this program has a path");
    let text = format!(
        "[system]\nname = 'toy'\nnodes = {nodes}\nstart = [{program:?}, 'serve-toy', '{{ip}}']\n\
         [client]\n{client}\n[test]\ntime = '2s'\nrate = 200\nfaults = 'none'\n"
    );
    fs::write(folder.path().join("tribunal.toml"), text).expect("the file is written");
    folder
}

fn login(password: &str) -> String {
    format!("toy = '{{ip}}'\npassword = '{password}'")
}

/// Runs a command, and expects its exit code, a text, and no password in its output.
fn expect(folder: &Path, command: &str, code: i32, text: &str) {
    let program = std::env::current_exe().expect("this program has a path");
    let output = Command::new(program).args(command.split(' ')).current_dir(folder).output();
    let output = output.expect("this program starts");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{command}: {printed}");
    assert!(printed.contains(text), "{command}: expected {text:?} in {printed}");
    assert!(!printed.contains(PASSWORD), "{command}: {printed}");
}

/// How many files below a directory contain a text.
fn files_with(folder: &Path, text: &str) -> usize {
    let count = |entry: io::Result<fs::DirEntry>| {
        let entry = entry.expect("the store can be listed");
        match entry.file_type().expect("an entry has a type") {
            kind if kind.is_dir() => files_with(&entry.path(), text),
            kind if kind.is_file() => {
                let bytes = fs::read(entry.path()).expect("the store can be read");
                usize::from(String::from_utf8_lossy(&bytes).contains(text))
            }
            _ => 0,
        }
    };
    fs::read_dir(folder).expect("there is a store").map(count).sum()
}

fn a_run_uses_the_driver_and_stores_no_secret() {
    let folder = described(1, &login(PASSWORD));
    expect(folder.path(), "try", 0, "--> write 1 1");
    expect(folder.path(), "run", 0, "VALID");
    let store = folder.path().join("store");
    assert!(files_with(&store, "serve-toy") > 0, "the description is stored");
    assert_eq!(files_with(&store, PASSWORD), 0);
    fs::remove_file(folder.path().join("tribunal.toml")).expect("it was written");
    expect(folder.path(), "check latest", 0, "VALID");
}

fn the_checker_sees_what_the_driver_reads() {
    expect(described(2, &login(PASSWORD)).path(), "run --check converge-within=1s", 1, "INVALID");
}

fn the_driver_classifies_a_refused_login() {
    expect(described(1, &login("guess")).path(), "run", 10, "no login: wrong password");
}

fn mistakes_are_reported_from_the_table() {
    for (client, message) in [
        (
            "",
            "needs one of: commands, etcd, http, mysql, postgres, program, redis, s3, stdio, zookeeper, toy",
        ),
        ("toy = '{ip}'\nredis = 'redis://{ip}'", "has redis and toy"),
        ("redis = 'redis://{ip}'\npassword = 'x'", "password is for toy"),
        ("toy = '{ip}'\npasword = 'x'", "unknown field `pasword`"),
        ("toy = 4711", "toy = 4711"),
    ] {
        expect(described(1, client).path(), "run", 64, message);
    }
}
