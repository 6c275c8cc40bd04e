//! Opens sessions on a mock server that fails at a chosen step.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::super::sql::statements::Sql;
use super::super::sql::transaction::Variety;
use super::address::Address;
use super::session::{DIALECT, Session};
use super::stream::negotiate;
use crate::description::Isolation;
use checkers_core::client_error::ErrorCode;
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// Part of the startup message.
const LOGIN: &str = "tester";

fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len() + 4).unwrap();
    [&[kind][..], &length.to_be_bytes(), body].concat()
}

/// Accepts every request until one contains `denied`. It denies that one, and disconnects.
async fn serve(listener: TcpListener, denied: &str, severity: &str) -> io::Result<()> {
    let (mut socket, _) = listener.accept().await?;
    let mut success = message(b'R', &[0; 4]);
    loop {
        let mut request = vec![0; socket.read_u32().await? as usize - 4];
        socket.read_exact(&mut request).await?;
        if String::from_utf8_lossy(&request).contains(denied) {
            let fields = format!("S{severity}\0V{severity}\0C42501\0Mpermission denied\0\0");
            let response = [message(b'E', fields.as_bytes()), message(b'Z', b"E")];
            return socket.write_all(&response.concat()).await;
        }
        socket.write_all(&[success, message(b'Z', b"I")].concat()).await?;
        success = message(b'C', b"ROLLBACK\0");
        assert_eq!(socket.read_u8().await?, b'Q');
    }
}

async fn error_of_operation(denied: &str, severity: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = listener.local_addr().unwrap();
    let template = format!("postgres://{LOGIN}@{{ip}}:{}/app", server.port());
    let address = Address::of(&template, 0, &[server]).unwrap();
    let open = async {
        let socket = TcpStream::connect(server).await.unwrap();
        let socket = negotiate(socket, server.ip(), None).await.unwrap();
        let tables = Variety::new(Sql::new(&DIALECT, Default::default()), None);
        Session::open(socket, &address, Isolation::Serializable, &tables, true).await
    };
    let (served, opened) = tokio::join!(serve(listener, denied, severity), open);
    served.unwrap();
    opened.unwrap_err().operation_error()
}

#[tokio::test]
async fn the_step_decides_whether_a_denial_rejects_the_credentials() {
    for (denied, severity, rejects) in [
        (LOGIN, "FATAL", true),
        ("tribunal_keys", "ERROR", false),
        // A fault ends the connection between the denial and its rollback.
        ("deadlock_timeout", "ERROR", false),
        ("deadlock_timeout", "FATAL", false),
    ] {
        let error = error_of_operation(denied, severity).await;
        assert_eq!(ErrorCode::of(&error).is_rejection(), rejects, "{denied} {severity}: {error}");
    }
}
