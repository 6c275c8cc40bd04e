//! A client that speaks the language of Redis, which Valkey and others speak, too.
//!
//! ```text
//!   command   what a server is told, and what its answers mean      answer   reads them
//!   replication   whether a server is a master       user_command   those of `[workload]`
//! ```
//!
//! A cluster's `MOVED` is followed only with `follow-moved`, and only to a node.

mod answer;
mod command;
mod replication;
mod user_command;

use super::address::NodeUrl;
use super::encoding::{self, Encoding};
use super::tls::Tls;
use super::wire::{self, Dialect, NoReply, Wire};
use super::{
    ClientConfig, ClientDriver, ConfigError, Connection, Key, check_tls_keys, database_interface,
    login_refused, refuse_requests,
};
use crate::description::{Start, without_password};
use crate::drivers::Unconfined;
use crate::seat::Seat;
use answer::{Answer, short};
use checkers_core::ranges::{BATCH, RangeRequest, SCAN};
use serde_json::Value;
use std::net::SocketAddr;
use targets_core::client::AnyClient;
use targets_core::interfaces::{Interface, Reply, Request};
use targets_core::tap::Tap;

/// The port of Redis.
const PORT: u16 = 6379;

/// What it can be asked for; the first by default.
const INTERFACES: &[Interface] = &[
    Interface::Kv,
    Interface::Set,
    Interface::Counter,
    Interface::Queue,
    Interface::Log,
    Interface::Ids,
    Interface::Txn,
];

const KEYS: &[Key] = &[
    Key::url("redis"),
    Key::new::<bool>("follow-moved"),
    encoding::KEY_PREFIX,
    encoding::VALUES,
    encoding::VALUE_SIZE,
    Key::new::<String>("ca"),
    Key::new::<String>("server-name"),
    Key::new::<String>("certificate"),
    Key::new::<String>("key"),
];

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        "redis"
    }

    fn keys(&self) -> &'static [Key] {
        KEYS
    }

    fn check(&self, _: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        if is_encrypted(client) {
            check_tls_keys(client, "rediss")?;
        }
        refuse_requests(client)
    }

    fn check_address(&self, template: &str) -> Result<(), ConfigError> {
        Ok(check(template)?)
    }

    fn interface(&self, system: &Start, _: &ClientConfig) -> Result<Interface, ConfigError> {
        database_interface(system, INTERFACES)
    }

    fn key_pattern(&self, client: &ClientConfig, interface: Interface) -> Option<String> {
        Some(command::key_pattern(interface, &Encoding::of(client)))
    }

    fn supports_ranges(&self) -> bool {
        true
    }

    /// Its keys have no order, and those of a cluster are in different slots.
    fn has(&self, client: &ClientConfig, function: &str) -> bool {
        client.allows(function)
            && function != SCAN
            && (function != BATCH || client.get("follow-moved") != Some(true))
    }

    fn removes_keys(&self, _: &ClientConfig) -> bool {
        true
    }

    fn finds_version(&self) -> bool {
        true
    }

    fn finds_leader(&self, _: &ClientConfig) -> bool {
        true
    }

    fn default_port(&self, _: &Start, _: &ClientConfig) -> Option<u16> {
        Some(PORT)
    }

    fn unconfined_writes(&self, _: &ClientConfig, _: Interface) -> Vec<Unconfined> {
        Vec::new()
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let address = connection.client.get(self.name()).unwrap_or_default();
        let Connection { folder, client, .. } = *connection;
        let tls = is_encrypted(client).then(|| Tls::new(folder, client)).transpose()?;
        let follows_moved = client.get("follow-moved").unwrap_or_default();
        Ok(wire::clients(
            Redis {
                address,
                follows_moved,
                encoding: Encoding::of_run(connection),
                wants_typed_answers: connection.interface == Interface::Commands,
            },
            tls,
            connection,
        ))
    }
}

fn is_encrypted(client: &ClientConfig) -> bool {
    client.get::<String>("redis").is_some_and(|address| address.starts_with("rediss://"))
}

#[derive(Debug)]
struct Redis {
    /// `redis://user:password@{ip}:6379`, places not filled in.
    address: String,
    follows_moved: bool,
    encoding: Encoding,
    /// RESP3 names the fields of an answer, and tells a set from a list.
    wants_typed_answers: bool,
}

/// Where a node is asked, and who asks.
#[derive(Debug, PartialEq, Eq)]
struct Address {
    socket: SocketAddr,
    /// The user, if one is named, and the password.
    login: Vec<String>,
    database: u32,
}

impl Address {
    fn of(template: &str, me: usize, nodes: &[SocketAddr]) -> Result<Self, String> {
        // What is filled in may be a password, so the template is shown.
        let shown = without_password(template);
        let wrong = |what: &str| format!("redis = {shown:?}: {what}; write redis://{{ip}}:6379");
        let url = NodeUrl::of(template, &["redis", "rediss"], Seat::new(me, nodes));
        let url = url.map_err(|error| wrong(&error.to_string()))?;
        let login = match (url.user(), url.password()) {
            (Some(_), None) => return Err(wrong("a user without a password")),
            (user, password) => user.into_iter().chain(password).collect(),
        };
        let database = match url.url.path().trim_matches('/') {
            "" => 0,
            path => path.parse().map_err(|_| wrong("the path must be a database number"))?,
        };
        if url.url.query().is_some() {
            return Err(wrong("parameters are not supported"));
        }
        Ok(Self { socket: url.socket(PORT), login, database })
    }
}

/// Looks for mistakes in an address before anything starts.
///
/// # Errors
/// The first one, with what to write instead.
fn check(template: &str) -> Result<(), String> {
    let anywhere = SocketAddr::from(([127, 0, 0, 1], PORT));
    Address::of(template, 0, &[anywhere]).map(drop)
}

impl Dialect for Redis {
    type Process = ();
    type Session = ();

    fn address(&self, me: usize, nodes: &[SocketAddr]) -> Result<SocketAddr, String> {
        Ok(Address::of(&self.address, me, nodes)?.socket)
    }

    fn has(&self, request: &Request) -> bool {
        !command::commands(request, &Encoding::default()).is_empty()
    }

    fn redirect(&self, error: &str, nodes: &[SocketAddr]) -> Option<usize> {
        // `MOVED 3999 10.0.0.2:6379`
        let target =
            error.strip_prefix("MOVED ").filter(|_| self.follows_moved)?.split(' ').nth(1)?;
        let is_it = |node: &usize| {
            self.address(*node, nodes).is_ok_and(|address| {
                let by_name = Seat::new(*node, nodes).fill(&format!("{{name}}:{}", address.port()));
                target == address.to_string() || by_name.is_ok_and(|name| name == target)
            })
        };
        (0..nodes.len()).find(is_it)
    }

    async fn version(&self, wire: &mut Wire) -> Result<String, NoReply> {
        let Ok(Value::String(info)) = user_command::send(wire, "INFO server").await? else {
            return Err(NoReply::Indefinite("INFO was refused".to_owned()));
        };
        // A fork reports its own version beside that of the Redis that it is compatible with.
        let fields = info.lines().filter_map(|line| line.split_once("_version:"));
        let fields = fields.filter(|(name, _)| *name != "gcc");
        Ok(Vec::from_iter(fields.map(|(name, version)| format!("{name} {version}"))).join(", "))
    }

    async fn rank(&self, wire: &mut Wire) -> Result<Option<i64>, NoReply> {
        let mut texts = Vec::new();
        for command in ["INFO replication", "CLUSTER INFO"] {
            texts.push(match user_command::send(wire, command).await? {
                Ok(Value::String(text)) => text,
                _ => String::new(),
            });
        }
        replication::rank(&texts[0], &texts[1])
            .ok_or_else(|| NoReply::Indefinite("INFO reports no role".to_owned()))
    }

    async fn remove(
        &self,
        wire: &mut Wire,
        interface: Interface,
        key: Option<i64>,
    ) -> Result<(), NoReply> {
        match exchange(wire, &[command::removal(interface, key, &self.encoding)]).await?.pop() {
            Some(Answer::Error(error)) => Err(NoReply::Indefinite(error)),
            _ => Ok(()),
        }
    }

    async fn change(
        &self,
        wire: &mut Wire,
        _: (&mut (), &mut ()),
        request: &RangeRequest,
    ) -> Result<Reply, NoReply> {
        let mut commands = command::changes(&request.changes(), &self.encoding);
        if matches!(request, RangeRequest::Batch(_)) {
            // A server that rejects MULTI would execute the commands behind it one by one.
            if let [Answer::Error(why)] = &exchange(wire, &[vec!["MULTI".to_owned()]]).await?[..] {
                return Ok(Reply::Refused(why.clone().into()));
            }
            commands.push(vec!["EXEC".to_owned()]);
        }
        command::reply_to_changes(&exchange(wire, &commands).await?)
    }

    async fn begin(
        &self,
        wire: &mut Wire,
        (): &(),
        me: usize,
        nodes: &[SocketAddr],
    ) -> Result<(), String> {
        let Address { login, database, .. } = Address::of(&self.address, me, nodes)?;
        let auth = (!login.is_empty()).then(|| [vec!["AUTH".to_owned()], login].concat());
        // Clusters and proxies reject SELECT, and a connection begins in database 0 anyway.
        let select = (database != 0).then(|| vec!["SELECT".to_owned(), database.to_string()]);
        for command in auth.into_iter().chain(select) {
            let answers = exchange(wire, &[command]).await.map_err(|error| error.to_string())?;
            if let [Answer::Error(why)] = &answers[..] {
                let is_temporary = why.starts_with("LOADING") || why.starts_with("BUSY");
                return Err(if is_temporary { why.clone() } else { login_refused(why) });
            }
        }
        if self.wants_typed_answers {
            // A server that refuses it goes on with RESP2.
            user_command::send(wire, "HELLO 3").await.map_err(|error| error.to_string())?.ok();
        }
        Ok(())
    }

    async fn send_text(
        &self,
        wire: &mut Wire,
        text: &str,
        tap: Option<&Tap>,
    ) -> Result<Result<Value, String>, NoReply> {
        let answer = user_command::send(wire, text).await?;
        if let Some(tap) = tap {
            let heard =
                answer.as_ref().map_or_else(|why| format!("(error) {why}"), ToString::to_string);
            tap.note(text.to_owned(), heard);
        }
        Ok(answer)
    }

    async fn ask(
        &self,
        wire: &mut Wire,
        _: (&mut (), &mut ()),
        request: &Request,
        key: Option<i64>,
        tap: Option<&Tap>,
    ) -> Result<Reply, NoReply> {
        let commands = match request {
            Request::Ids(_) => vec![command::next_id(key, &self.encoding)],
            _ => command::commands(request, &self.encoding),
        };
        let mut answers = exchange(wire, &commands).await?;
        if let Some(tap) = tap {
            let asked: Vec<String> = commands.iter().map(|words| words.join(" ")).collect();
            let heard: Vec<String> = answers.iter().map(Answer::to_string).collect();
            tap.note(asked.join("; "), heard.join("; "));
        }
        for answer in &mut answers {
            decode(answer, &self.encoding);
        }
        command::reply(request, &answers)
    }
}

fn decode(answer: &mut Answer, encoding: &Encoding) {
    match answer {
        Answer::Text(text) => {
            if let std::borrow::Cow::Owned(decoded) = encoding.decode(text) {
                *text = decoded;
            }
        }
        Answer::List(answers) => answers.iter_mut().for_each(|answer| decode(answer, encoding)),
        _ => {}
    }
}

/// Sends commands together, and gives their answers. Of those before the last one only the status
/// matters, so what a server can make a client keep is bounded.
async fn exchange(wire: &mut Wire, commands: &[command::Command]) -> Result<Vec<Answer>, NoReply> {
    answer::write_commands(wire, commands).await?;
    let mut answers = Vec::with_capacity(commands.len());
    for left in (0..commands.len()).rev() {
        answers.push(match answer::read(wire).await? {
            Answer::Error(why) => Answer::Error(short(&why)),
            answer if left == 0 => answer,
            Answer::Text(status) => Answer::Text(short(&status)),
            _ => Answer::Nil,
        });
    }
    Ok(answers)
}

#[cfg(test)]
mod tests {
    use super::{Address, check};

    #[test]
    fn an_address_is_that_of_the_node_and_says_who_asks() {
        let nodes = ["10.0.0.1:7000".parse().unwrap(), "10.0.0.2:7000".parse().unwrap()];
        let of = |template: &str| Address::of(template, 1, &nodes);
        for (template, socket, login, database) in [
            ("redis://{ip}", "10.0.0.2:6379", &[][..], 0),
            ("redis://:se:cret@{ip}:7001/", "10.0.0.2:7001", &["se:cret"], 0),
            ("redis://me:secret@{ip}/0", "10.0.0.2:6379", &["me", "secret"], 0),
            ("rediss://{ip}:6380/3", "10.0.0.2:6380", &[], 3),
        ] {
            let login = login.iter().map(|word| (*word).to_owned()).collect();
            let socket = socket.parse().unwrap();
            assert_eq!(of(template), Ok(Address { socket, login, database }));
        }
        for wrong in
            ["{ip}:6379", "redis://10.0.0.1", "redis://me@{ip}", "redis://{pi}", "redis://{ip}/kv"]
        {
            assert!(of(wrong).is_err(), "{wrong}");
        }
        assert_eq!(check("redis://{ip}:{port}"), Ok(()));
    }
}
