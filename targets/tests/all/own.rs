//! No answer, however odd, lets a client call an operation failed that took place, or done one that
//! did not: the checkers would accuse an innocent system.

use checkers_core::history::{Datum, Op, Outcome};
use serde_json::json;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use targets_core::client::Client;
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::seed::{Seed, Stream};
use targets_core::system::{ClientSeat, System};
use targets_system_file::{ExternalSystem, SystemConfig};

const OPERATIONS: i64 = 400;

/// What a server may do with a write: whether it takes place, and what comes back.
const MOODS: [(bool, &str); 12] = [
    (true, "HTTP/1.1 204 No Content\r\n\r\n"),
    (true, "HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n"),
    (true, "HTTP/1.1 500 Oops\r\ncontent-length: 2\r\n\r\nno"),
    (false, "HTTP/1.1 421 Elsewhere\r\ncontent-length: 0\r\n\r\n"),
    (false, "HTTP/1.1 503 Later\r\ncontent-length: 0\r\n\r\n"),
    (true, "HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\ncut off"),
    (true, "HTTP/1.1 307 There\r\nlocation: http://192.0.2.1/\r\ncontent-length: 0\r\n\r\n"),
    (true, "no protocol at all\r\n\r\n"),
    (true, ""),
    (false, ""),
    (true, "HTTP/1.1 421 Lies\r\ncontent-length: 1\r\n\r\n"),
    (true, "HTTP/1.1 204 No Content\r\nx: \u{1}\r\n\r\n"),
];

/// Reads requests until the other side goes; notes what took place.
fn serve(stream: TcpStream, stream_of: &Mutex<Stream>, done: &Mutex<Vec<i64>>) {
    let mut writing = stream.try_clone().expect("a socket");
    let mut reading = BufReader::new(stream);
    loop {
        let mut length = 0;
        let mut line = String::new();
        while line != "\r\n" {
            line.clear();
            if reading.read_line(&mut line).unwrap_or(0) == 0 {
                return;
            }
            if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().expect("a length");
            }
        }
        let mut body = vec![0; length];
        if reading.read_exact(&mut body).is_err() {
            return;
        }
        let drawn = stream_of.lock().expect("no panic").below(MOODS.len() as u64 + 1) as usize;
        let Some((takes_place, answer)) = MOODS.get(drawn) else {
            // Half of a request was enough for it.
            return;
        };
        if *takes_place {
            let value = String::from_utf8(body).expect("text").parse().expect("a number");
            done.lock().expect("no panic").push(value);
        }
        let cut = answer.contains("cut off") || answer.is_empty() || answer.contains("Lies");
        if writing.write_all(answer.as_bytes()).is_err() || cut || answer.contains("close") {
            return;
        }
    }
}

#[test]
fn whatever_a_server_answers_nobody_is_accused_for_it() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    let done = Arc::new(Mutex::new(Vec::new()));
    let moods = Arc::new(Mutex::new(Seed(7).stream("moods")));
    let (known, drawn) = (Arc::clone(&done), Arc::clone(&moods));
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let (known, drawn) = (Arc::clone(&known), Arc::clone(&drawn));
            std::thread::spawn(move || serve(stream, &drawn, &known));
        }
    });
    let write = json!({"send": "PUT /{key}", "body": "{value}", "ok": [204], "fail": [421]});
    let read = json!({"send": "GET /{key}", "ok": [200]});
    let client = json!({"http": "http://{ip}:{port}", "write": write, "read": read});
    let description = json!({"system": {"name": "kv", "start": "kv"}, "client": client});
    let description = serde_json::from_value(description).expect("it is one");
    let system = ExternalSystem::new(SystemConfig::new("/".into(), description));
    let addresses: Arc<[SocketAddr]> = [address].into();
    let options = ClientOptions { op_timeout: Duration::from_secs(30), ..Default::default() };
    let log = std::path::Path::new("/dev/null");
    let seat =
        ClientSeat { interface: Interface::Kv, addresses: &addresses, options, log, tap: None };
    let mut client = system.clients(&seat, 1).expect("a client").remove(0);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("a runtime");
    let (mut acknowledged, mut refused, mut open) = (0, 0, 0);
    for value in 0..OPERATIONS {
        let op = Op { f: "write", key: Some(1), value: Datum::Int(value) };
        let outcome = runtime.block_on(client.invoke(NodeId(0), &op));
        let took_place = done.lock().expect("no panic").iter().filter(|v| **v == value).count();
        assert!(took_place < 2, "write {value} was sent twice");
        match outcome {
            Outcome::Ok(_) => {
                acknowledged += 1;
                assert_eq!(took_place, 1, "write {value} is called done");
            }
            Outcome::Fail(why) => {
                refused += 1;
                // The only one that lies does so in an answer that is cut off.
                assert_eq!(took_place, 0, "write {value} is called failed: {why}");
            }
            Outcome::Info(_) => open += 1,
        }
    }
    assert!(acknowledged > 20 && refused > 10 && open > 100, "{acknowledged} {refused} {open}");
}
