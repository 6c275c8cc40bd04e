//! The HTTP client and the readiness probe against a scripted server on the loopback interface.

use super::{DRIVER, HttpProbe, storable_headers};
use crate::drivers::{ClientDriver, Connection};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::integrity::unreadable;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use targets_core::address_book::AddressBook;
use targets_core::client::Client;
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;

mod sequences;

const PATIENCE: Duration = Duration::from_secs(60);

/// Serves so many connections, one request each, and stops listening before the last response.
fn serve(connections: usize, respond: fn(&str) -> Vec<u8>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = listener.local_addr().expect("it is bound");
    std::thread::spawn(move || {
        let mut listener = Some(listener);
        for left in (0..connections).rev() {
            let Some(Ok((mut stream, _))) = listener.as_ref().map(TcpListener::accept) else {
                return;
            };
            listener.take_if(|_| left == 0);
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let _ = stream.write_all(&respond(&head.join("\n")));
        }
    });
    address
}

fn response(status: u16, headers: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    let framing = format!("Connection: close\r\nContent-Length: {length}");
    format!("HTTP/1.1 {status} X\r\n{headers}{framing}\r\n\r\n{body}").into_bytes()
}

#[derive(serde::Deserialize)]
struct SystemFile {
    system: crate::description::Start,
    client: crate::drivers::ClientConfig,
}

fn file(headers: &Value) -> SystemFile {
    let read = json!({"send": "GET /kv/{key}", "ok": 200});
    let client = json!({"http": "http://{ip}:{port}", "headers": headers, "read": read});
    serde_json::from_value(json!({"system": {"name": "kv"}, "client": client}))
        .expect("it is valid")
}

fn read(server: SocketAddr) -> Outcome {
    read_as(&file(&json!({})), server)
}

fn read_as(file: &SystemFile, server: SocketAddr) -> Outcome {
    perform(file, server, &Op { f: "read", key: Some(3), value: Datum::Nil }, PATIENCE)
}

fn perform(file: &SystemFile, server: SocketAddr, op: &Op, op_timeout: Duration) -> Outcome {
    perform_in_turn(file, server, &[op], op_timeout).remove(0)
}

fn perform_in_turn(
    file: &SystemFile,
    server: SocketAddr,
    ops: &[&Op],
    op_timeout: Duration,
) -> Vec<Outcome> {
    let SystemFile { system, client } = file;
    let options = ClientOptions { op_timeout, connect_timeout: PATIENCE, redirects_max: 2 };
    let connection = Connection {
        compares_views: false,
        folder: Path::new("/"),
        system,
        client,
        interface: Interface::Kv,
        book: &AddressBook::from(&[server][..]),
        options,
        log: Path::new("/dev/null"),
        tap: None,
        count: 1,
        value_size: None,
        sql: None,
        connect_commands: None,
    };
    let mut clients = DRIVER.connect(&connection).expect("the file is valid");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("a runtime starts");
    ops.iter().map(|op| runtime.block_on(clients[0].invoke(NodeId(0), op))).collect()
}

#[test]
fn a_redirect_to_another_path_is_followed() {
    let server = serve(2, |head| match head.starts_with("GET /kv/3/ ") {
        true => response(200, "", "8"),
        false => response(307, "Location: /kv/3/\r\n", ""),
    });
    assert_eq!(read(server), Outcome::Ok(Datum::Int(8)));
}

#[test]
fn a_complete_body_without_a_value_is_recorded() {
    let recorded = |body: &str| Outcome::Fail(unreadable(body).into());
    assert_eq!(read(serve(1, |_| response(200, "", "8~"))), recorded("8~"));
    assert_eq!(read(serve(1, |_| b"HTTP/1.0 200 OK\r\n\r\n8\xff".to_vec())), recorded("8\u{fffd}"));
    assert_eq!(read(serve(9, |_| b"HTTP/1.0 200 OK\r\n\r\n".to_vec())), recorded(""));
    let long = serve(1, |_| response(200, "", &"x".repeat(2 << 20)));
    assert_eq!(read(long), recorded(&"x".repeat(1000)));
}

#[test]
fn a_body_that_a_dying_server_cuts_off_is_not_a_response() {
    for server in [
        serve(1, |_| b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n-".to_vec()),
        serve(1, |_| b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n-\r\n".to_vec()),
        serve(1, |_| b"HTTP/1.0 200 OK\r\n\r\n".to_vec()),
    ] {
        assert_eq!(read(server), Outcome::Fail("malformed response".into()));
    }
}

fn is_ready(headers: &Value, path: &str) -> bool {
    let server = serve(3, |head| {
        let login = format!("authorization: Bearer {}", env!("CARGO_PKG_NAME"));
        match head.lines().next().unwrap_or_default() {
            "GET /starting HTTP/1.1" => response(503, "", ""),
            _ if !head.contains(&login) => response(401, "", ""),
            "GET /health HTTP/1.1" => response(301, "Location: health/\r\n", ""),
            "GET /health/ HTTP/1.1" => response(200, "", ""),
            _ => response(505, "", ""),
        }
    });
    let client = file(headers).client;
    let probe = HttpProbe::new(Path::new("/"), &client, &storable_headers(&client));
    probe.expect("the file is valid").is_ready(server, path, PATIENCE)
}

#[test]
fn the_readiness_request_has_the_headers_of_clients_and_follows_redirects() {
    // Cargo sets this variable for tests, too.
    assert!(is_ready(&json!({"Authorization": "Bearer {env:CARGO_PKG_NAME}"}), "/health"));
    assert!(!is_ready(&json!({"Authorization": "Bearer {env:CARGO_PKG_VERSION}"}), "/health"));
    assert!(!is_ready(&json!({}), "/health"));
    let literal = json!({"Authorization": "Bearer not-for-nodes"});
    assert!(is_ready(&literal, "/health") && !is_ready(&literal, "/starting"));
}

/// Sessions are shared by equal logins, so each test has a path of its own.
fn file_with_login(path: &str) -> SystemFile {
    let mut file = file(&json!({}));
    file.client
        .set("login", json!({"send": format!("POST {path}"), "session": {"Cookie": "{cookies}"}}));
    file
}

#[test]
fn a_login_is_repeated_only_when_its_session_is_rejected() {
    static LOGINS: AtomicU32 = AtomicU32::new(0);
    let server = serve(9, |head| match head {
        _ if head.starts_with("POST /form") => {
            let id = LOGINS.fetch_add(1, Ordering::Relaxed) + 1;
            response(303, &format!("Set-Cookie: id={id}; Path=/\r\nSet-Cookie: a=b\r\n"), "")
        }
        _ if head.contains("cookie: id=2; a=b") => response(200, "", "7"),
        _ => response(401, "", "expired"),
    });
    for _ in 0..2 {
        assert_eq!(read_as(&file_with_login("/form"), server), Outcome::Ok(Datum::Int(7)));
    }
    assert_eq!(LOGINS.load(Ordering::Relaxed), 2);
}

#[test]
fn a_login_of_several_requests_passes_on_its_values_and_cookies() {
    let server = serve(3, |head| match head.split(' ').nth(1) {
        Some("/csrf") => response(200, "Set-Cookie: a=b\r\nSet-Cookie: id=0\r\n", r#"{"t":"x y"}"#),
        Some("/in?t=x%20y") if head.contains("cookie: a=b; id=0") => {
            response(303, "Set-Cookie: id=1\r\n", "")
        }
        _ if head.contains("cookie: a=b; id=1") && head.contains("x-csrf: x y") => {
            response(200, "", "7")
        }
        _ => response(401, "", ""),
    });
    let mut file = file(&json!({}));
    let login = json!({
        "send": "GET /csrf", "saves": {"token": "{body:/t}"},
        "then": {"send": "POST /in?t={saved:token}", "headers": {"User": "{saved:user}"}},
        "session": {"Cookie": "{cookies}", "X-Csrf": "{saved:token}"},
    });
    file.client.set("login", login);
    assert_eq!(file.client.values_needed_from_steps(), ["user"]);
    assert_eq!(read_as(&file, server), Outcome::Ok(Datum::Int(7)));
}

#[test]
fn a_login_polls_and_tells_success_from_refusal_like_an_operation() {
    static POLLS: AtomicU32 = AtomicU32::new(0);
    let respond: fn(&str) -> Vec<u8> = |head| match head.split(' ').nth(1).unwrap_or_default() {
        "/approved" if POLLS.fetch_add(1, Ordering::Relaxed) < 2 => response(202, "", ""),
        "/approved" => response(200, "Set-Cookie: id=1\r\n", r#"{"ok": true}"#),
        "/declined" => response(200, "", r#"{"ok": false, "message": "locked"}"#),
        "/unlisted" => response(200, "", r#"{"token": "abc"}"#),
        _ => response(200, "", "7"),
    };
    for (path, expected) in [
        ("/approved", Outcome::Ok(Datum::Int(7))),
        ("/declined", Outcome::Fail("no login: status 200: locked".into())),
        (
            "/unlisted",
            Outcome::Fail("the login returned status 200, but not as `ok` lists it".into()),
        ),
    ] {
        let mut file = file_with_login(path);
        let login = json!({
            "send": format!("POST {path}"), "ok": ["200 /ok=true"], "fail": ["200 /ok=false"],
            "again": 202, "session": {"Cookie": "{cookies}"},
        });
        file.client.set("login", login);
        assert_eq!(read_as(&file, serve(4, respond)), expected);
    }
    assert_eq!(POLLS.load(Ordering::Relaxed), 3);
}

#[test]
fn a_refused_login_is_told_from_a_server_that_is_down() {
    let server = serve(9, |head| match head.split(' ').nth(1) {
        Some("/wrong") => response(403, "", r#"{"message":"no such user"}"#),
        Some("/down") => response(503, "", "no leader"),
        Some("/useless") => response(200, "Set-Cookie: id=0123456789abcdef\r\n", ""),
        _ => response(401, "", "0123456789abcdef is unknown"),
    });
    for (path, error) in [
        ("/wrong", "no login: status 403: no such user"),
        ("/down", "the login failed with status 503: no leader"),
        ("/useless", "no login: status 401: *** is unknown"),
    ] {
        assert_eq!(read_as(&file_with_login(path), server), Outcome::Fail(error.into()));
    }
}

#[test]
fn forbidden_is_a_rejection_only_if_credentials_were_sent() {
    let server = serve(9, |head| match head.starts_with("POST") {
        true => response(200, "Set-Cookie: id=1\r\n", ""),
        false => response(403, "", "expired"),
    });
    for (file, error) in [
        (file(&json!({"Accept": "*/*"})), "answered 403: expired"),
        (file(&json!({"X-Token": "old"})), "unauthorized: status 403: expired"),
        (file_with_login("/forbidden"), "no login: status 403: expired"),
    ] {
        assert_eq!(read_as(&file, server), Outcome::Fail(error.into()));
    }
}
