//! Run with: `cargo test`

use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::{env, thread};

/// A cluster for one test, so that tests can run in parallel.
struct Cluster {
    up: Child,
    /// The line of JSON with its addresses.
    announcement: String,
    test: &'static str,
}

impl Cluster {
    fn start(test: &'static str) -> Self {
        let mut command = Command::new("tribunal");
        command.args(["up", "--json"]);
        command.args(env::var("UP_ARGS").unwrap_or_default().split_whitespace());
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let up = command.spawn().expect("tribunal is installed");
        let mut cluster = Self { up, announcement: String::new(), test };
        let output = cluster.up.stdout.as_mut().expect("it is piped");
        BufReader::new(output).read_line(&mut cluster.announcement).expect("it prints text");
        cluster.step(&["--test", test]);
        cluster
    }

    /// A project that depends on `serde_json` would parse the line with that.
    fn field(&self, name: &str) -> Option<&str> {
        self.announcement.split_once(&format!("\"{name}\":\""))?.1.split('"').next()
    }

    fn step(&self, arguments: &[&str]) {
        let status = self.field("TRIBUNAL_CONTROL").and_then(|control| {
            let mut command = Command::new("tribunal");
            command.arg("do").args(arguments).env("TRIBUNAL_CONTROL", control).status().ok()
        });
        assert!(status.is_some_and(|it| it.success()) || thread::panicking(), "{arguments:?}");
    }

    fn request(&self, line: &str) -> String {
        let address = self.field("TRIBUNAL_API_ADDRESS").expect("the API has a port");
        let mut api = TcpStream::connect(address).expect("the service listens");
        write!(api, "{line} HTTP/1.0\r\nIdempotency-Key: 2\r\n\r\n").expect("the service reads");
        io::read_to_string(api).expect("the service responds")
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let result = if thread::panicking() { "failed" } else { "passed" };
        self.step(&["heal", "--test", self.test, "--result", result]);
        drop(self.up.stdin.take());
        let verdict = self.up.stdout.take().map(io::read_to_string);
        let is_valid = self.up.wait().is_ok_and(|it| it.success());
        println!("report: {}", self.field("report").unwrap_or("none"));
        assert!(is_valid || thread::panicking(), "{verdict:?}");
    }
}

#[test]
fn a_retry_charges_once() {
    let shop = Cluster::start("a_retry_charges_once");
    shop.step(&["drop a reply from db to api"]);
    assert!(shop.request("POST /orders").starts_with("HTTP/1.0 503"));
    assert!(shop.request("POST /orders").starts_with("HTTP/1.0 200"));
    assert_eq!(shop.request("GET /charges").lines().filter(|order| *order == "2").count(), 1);
}
