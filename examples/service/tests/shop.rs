//! Run with: `tribunal exec -- cargo test -- --test-threads=1`

use std::io::{self, Write};
use std::net::TcpStream;
use std::process::Command;

fn tribunal_do(arguments: &[&str]) {
    let status = Command::new("tribunal").arg("do").args(arguments).status();
    assert!(status.is_ok_and(|it| it.success()) || std::thread::panicking(), "{arguments:?}");
}

/// Names a test in the report, and heals its faults when it ends.
struct Test(&'static str);

impl Test {
    fn begin(name: &'static str) -> Self {
        tribunal_do(&["--test", name]);
        Self(name)
    }
}

impl Drop for Test {
    fn drop(&mut self) {
        let result = if std::thread::panicking() { "failed" } else { "passed" };
        tribunal_do(&["heal", "--test", self.0, "--result", result]);
    }
}

fn request(line: &str) -> String {
    let address = std::env::var("TRIBUNAL_API_ADDRESS").expect("run this with tribunal exec");
    let mut api = TcpStream::connect(address).expect("the service listens");
    write!(api, "{line} HTTP/1.0\r\nIdempotency-Key: 2\r\n\r\n").expect("the service reads");
    io::read_to_string(api).expect("the service responds")
}

#[test]
fn a_retry_charges_once() {
    let _test = Test::begin("a_retry_charges_once");
    tribunal_do(&["drop a reply from db to api"]);
    assert!(request("POST /orders").starts_with("HTTP/1.0 503"));
    assert!(request("POST /orders").starts_with("HTTP/1.0 200"));
    assert_eq!(request("GET /charges").lines().filter(|order| *order == "2").count(), 1);
}
