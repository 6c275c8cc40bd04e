//! A client driver for a toy protocol: everything that adding a client takes, but the table line.
//!
//! ```text
//!   --> PASSWORD read KEY          <-- VALUE, or nil
//!   --> PASSWORD write KEY VALUE   <-- done                  a wrong password: denied
//! ```

use checkers_core::history::{Datum, Op, Outcome};
use std::io;
use std::net::SocketAddr;
use targets_clients::description::Start;
use targets_clients::drivers::{
    ClientConfig, ClientDriver, ConfigError, Connection, Key, database_interface, login_refused,
};
use targets_core::address_book::AddressBook;
use targets_core::client::{AnyClient, Client};
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::tap::Tap;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

pub(crate) const PORT: u16 = 4711;

#[derive(Debug)]
pub(crate) struct Toy;

impl ClientDriver for Toy {
    fn name(&self) -> &'static str {
        "toy"
    }

    fn keys(&self) -> &'static [Key] {
        const { &[Key::new::<String>("toy"), Key::secret::<String>("password")] }
    }

    fn interface(&self, system: &Start, _: &ClientConfig) -> Result<Interface, ConfigError> {
        database_interface(system, &[Interface::Kv])
    }

    fn has(&self, _: &ClientConfig, function: &str) -> bool {
        ["read", "write"].contains(&function)
    }

    fn default_port(&self, _: &Start, _: &ClientConfig) -> Option<u16> {
        Some(PORT)
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let password: String = connection.client.get("password").ok_or("toy needs a password")?;
        let client = ToyClient {
            password: connection.fill(&password, NodeId(0))?,
            port: connection.port(NodeId(0))?,
            book: connection.book.clone(),
            options: connection.options,
            tap: connection.tap.cloned(),
        };
        Ok(connection.clients(|| client.clone()))
    }
}

#[derive(Clone, Debug)]
struct ToyClient {
    password: String,
    port: u16,
    book: AddressBook,
    options: ClientOptions,
    tap: Option<Tap>,
}

impl Client for ToyClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let request = match (op.f, op.key, &op.value) {
            ("read", Some(key), _) => format!("read {key}"),
            ("write", Some(key), Datum::Int(value)) => format!("write {key} {value}"),
            _ => return Outcome::Fail("not supported".into()),
        };
        let address = SocketAddr::new(self.book.all()[usize::from(node.0)].ip(), self.port);
        let connected = timeout(self.options.connect_timeout, TcpStream::connect(address)).await;
        let Ok(Ok(stream)) = connected else { return Outcome::Fail("no connection".into()) };
        let line = format!("{} {request}\n", self.password);
        let Ok(Ok(answer)) = timeout(self.options.op_timeout, exchange(stream, &line)).await else {
            return Outcome::Info("no answer".into());
        };
        if let Some(tap) = &self.tap {
            tap.note(request, answer.clone());
        }
        match (answer.as_str(), answer.parse()) {
            ("denied", _) => Outcome::Fail(login_refused("wrong password").into()),
            ("done", _) => Outcome::Ok(op.value.clone()),
            ("nil", _) => Outcome::Ok(Datum::Nil),
            (_, Ok(value)) => Outcome::Ok(Datum::Int(value)),
            _ => Outcome::Info("an unknown answer".into()),
        }
    }
}

async fn exchange(mut stream: TcpStream, line: &str) -> io::Result<String> {
    stream.write_all(line.as_bytes()).await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    Ok(answer)
}
