//! A client that speaks with a ZooKeeper server: a register is a node of its tree.
//!
//! ```text
//!   [length | xid, what, path, ...]  -->       answers begin with xid, zxid, error
//! ```
//!
//! Reads tell what the server knows, unless it is told to catch up first (`sync`). ZooKeeper orders
//! a client's operations only if the client avoids servers that are behind the last transaction
//! (zxid) that it has seen, so this one remembers it. The libraries that there are connect again by
//! themselves, so this one speaks the few words that it needs.

use super::encoding::{self, Encoding};
use super::wire::{self, Dialect, NoReply, Wire};
use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key, database_interface};
use crate::description::Start;
use crate::drivers::Unconfined;
use crate::seat::Seat;
use checkers_core::ranges::{BATCH, RangeRequest, SCAN};
use std::io::{Error, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;
use targets_core::client::AnyClient;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::{Interface, Reply, Request, Value};
use targets_core::tap::Tap;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

type Result<T> = std::result::Result<T, NoReply>;

/// The port of ZooKeeper.
const PORT: u16 = 2181;

/// How long a session may be silent. Afterwards its server closes the connection.
const SESSION_MS: i32 = 10_000;

/// The longest answer that is read: ZooKeeper keeps no larger nodes.
const ANSWER_BYTES_MAX: usize = 2 << 20;

const CREATE: i32 = 1;
const DELETE: i32 = 2;
const GET: i32 = 4;
const SET: i32 = 5;
const SYNC: i32 = 9;

const NO_NODE: i32 = -101;
const NODE_EXISTS: i32 = -110;

/// The errors with which a server rejects a request that it has not applied. Any other leaves the
/// outcome open: ClickHouse Keeper reports lost connections (-4) and timeouts (-7) as errors.
const DEFINITE: [(i32, &str); 10] = [
    (-6, "unimplemented"),
    (-8, "bad arguments"),
    (NO_NODE, "no node"),
    (-102, "no auth"),
    (-103, "bad version"),
    (-108, "no children for ephemerals"),
    (NODE_EXISTS, "node exists"),
    (-114, "invalid ACL"),
    (-119, "not read-only"),
    (-125, "quota exceeded"),
];

/// How often a read looks whether a server has caught up, and the pause in between.
const CATCH_UP_TRIES: u32 = 10;
const CATCH_UP_PAUSE: Duration = Duration::from_millis(5);

/// Whatever version a node has.
const ANY_VERSION: i32 = -1;

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

fn node_path(key: impl std::fmt::Display, encoding: &Encoding) -> String {
    format!("/{}{key}", encoding.prefix("tribunal-").trim_start_matches('/'))
}

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        "zookeeper"
    }

    fn keys(&self) -> &'static [Key] {
        const {
            &[
                Key::new::<String>("zookeeper"),
                Key::new::<bool>("sync"),
                encoding::KEY_PREFIX,
                encoding::VALUES,
                encoding::VALUE_SIZE,
            ]
        }
    }

    fn check_address(&self, template: &str) -> std::result::Result<(), ConfigError> {
        Ok(ZooKeeper::check(template)?)
    }

    fn interface(
        &self,
        system: &Start,
        _: &ClientConfig,
    ) -> std::result::Result<Interface, ConfigError> {
        database_interface(system, &[Interface::Kv])
    }

    fn key_pattern(&self, client: &ClientConfig, _: Interface) -> Option<String> {
        Some(node_path("{key}", &Encoding::of(client)))
    }

    fn supports_ranges(&self) -> bool {
        true
    }

    /// Its listings have no values, and its transactions cannot create or replace a node at will.
    fn has(&self, client: &ClientConfig, function: &str) -> bool {
        client.allows(function) && ![SCAN, BATCH].contains(&function)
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

    fn claim(&self, _: &Start, client: &ClientConfig) -> Option<&'static str> {
        (!syncs(client)).then_some("sequential")
    }

    fn flags(&self, _: &Start, client: &ClientConfig) -> Vec<(&'static str, &'static str)> {
        // A session of a real client stays with one server, too.
        if syncs(client) { vec![] } else { vec![("ask", "fixed")] }
    }

    fn unconfined_writes(&self, _: &ClientConfig, _: Interface) -> Vec<Unconfined> {
        Vec::new()
    }

    fn connect(
        &self,
        connection: &Connection<'_>,
    ) -> std::result::Result<Vec<AnyClient>, ConfigError> {
        let address = connection.client.get(self.name()).unwrap_or_default();
        let (syncs, encoding) = (syncs(connection.client), Encoding::of_run(connection));
        Ok(wire::clients(ZooKeeper { address, syncs, encoding }, None, connection))
    }
}

/// Whether a server catches up before it is read. Otherwise its copy may be behind.
fn syncs(client: &ClientConfig) -> bool {
    client.get("sync").unwrap_or_default()
}

/// Servers at `{ip}:2181`, places not filled in.
#[derive(Debug)]
struct ZooKeeper {
    address: String,
    /// Whether a server catches up before it is read.
    syncs: bool,
    encoding: Encoding,
}

/// A request in the making. Numbers begin with their highest byte.
#[derive(Default)]
struct Packet(Vec<u8>);

impl Packet {
    fn int(mut self, number: i32) -> Self {
        self.0.extend(number.to_be_bytes());
        self
    }

    fn long(mut self, number: i64) -> Self {
        self.0.extend(number.to_be_bytes());
        self
    }

    fn bytes(mut self, bytes: &[u8]) -> Self {
        self = self.int(i32::try_from(bytes.len()).expect("requests are short"));
        self.0.extend(bytes);
        self
    }
}

/// Sends a packet and reads the next one.
async fn exchange(wire: &mut Wire, Packet(packet): Packet) -> Result<Vec<u8>> {
    wire.get_mut().write_all(&Packet::default().bytes(&packet).0).await?;
    let length = wire.read_i32().await?;
    let bounded = usize::try_from(length).ok().filter(|length| *length <= ANSWER_BYTES_MAX);
    let length = bounded.ok_or_else(|| malformed(&length.to_be_bytes()))?;
    let mut answer = Vec::new();
    wire.take(length as u64).read_to_end(&mut answer).await?;
    if answer.len() < length {
        Err(Error::from(ErrorKind::UnexpectedEof).into())
    } else {
        Ok(answer)
    }
}

fn malformed(bytes: &[u8]) -> NoReply {
    let bytes = bytes.escape_ascii();
    NoReply::Unreadable(format!("the server does not speak the ZooKeeper protocol: {bytes}"))
}

fn field<const N: usize>(bytes: &[u8], at: usize) -> Result<[u8; N]> {
    bytes.get(at..).and_then(<[u8]>::first_chunk).copied().ok_or_else(|| malformed(bytes))
}

fn int(bytes: &[u8], at: usize) -> Result<i32> {
    field(bytes, at).map(i32::from_be_bytes)
}

/// What a server answers: what it has to say, or the code of an error.
type Answered = std::result::Result<Vec<u8>, i32>;

/// The number of a transaction. Transactions are applied in this order everywhere.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Zxid(i64);

/// A connection during one operation.
struct Conversation<'a> {
    wire: &'a mut Wire,
    /// The last transaction that the client has seen on any connection.
    seen: &'a mut Zxid,
    /// The last one that this server is known to have applied.
    applied: &'a mut Zxid,
}

impl Conversation<'_> {
    async fn ask(&mut self, what: i32, path: &str, rest: Packet) -> Result<Answered> {
        let mut packet = Packet::default().int(1).int(what).bytes(path.as_bytes());
        packet.0.extend(rest.0);
        let answer = exchange(self.wire, packet).await?;
        let zxid = Zxid(i64::from_be_bytes(field(&answer, 4)?));
        (*self.seen, *self.applied) = (zxid.max(*self.seen), zxid.max(*self.applied));
        Ok(match int(&answer, 12)? {
            0 => Ok(answer[16..].to_vec()),
            code => Err(code),
        })
    }

    async fn get(&mut self, path: &str) -> Result<Answered> {
        let watches_not = Packet(vec![0]);
        self.ask(GET, path, watches_not).await
    }

    async fn set(&mut self, path: &str, value: &str, version: i32) -> Result<Answered> {
        let data = Packet::default().bytes(value.as_bytes());
        self.ask(SET, path, data.int(version)).await
    }

    async fn create(&mut self, path: &str, value: &str) -> Result<Answered> {
        const ALL_RIGHTS: i32 = 31;
        let data = Packet::default().bytes(value.as_bytes());
        let everybody = data.int(1).int(ALL_RIGHTS).bytes(b"world").bytes(b"anyone");
        self.ask(CREATE, path, everybody.int(0)).await
    }

    /// Whether the server has applied all that the client has seen. A server checks that for a new
    /// connection; on an old one the client has to, after it has used another. The read that
    /// follows is not filtered, so a server that goes back in time is still caught.
    async fn has_caught_up(&mut self, path: &str) -> Result<bool> {
        for tries in 0..CATCH_UP_TRIES {
            if *self.applied >= *self.seen {
                break;
            }
            if tries > 0 {
                tokio::time::sleep(CATCH_UP_PAUSE).await;
            }
            // Only the zxid in the header of the answer matters.
            drop(self.get(path).await?);
        }
        Ok(*self.applied >= *self.seen)
    }
}

/// What a node holds, and its version.
fn node(answer: &[u8], encoding: &Encoding) -> Result<(i64, i32)> {
    let length = usize::try_from(int(answer, 0)?).unwrap_or(0);
    let data = answer.get(4..4 + length).ok_or_else(|| malformed(answer))?;
    let text = String::from_utf8_lossy(data);
    let text = encoding.decode(&text);
    // A server returns the bytes that were written, so `+7` and `007` are not 7.
    let value = text.parse().ok().filter(|value: &i64| value.to_string() == text);
    let value = value.ok_or_else(|| NoReply::Unreadable(text.into_owned()))?;
    // Behind four long numbers: who made and changed it, and when.
    Ok((value, int(answer, 4 + length + 32)?))
}

/// What the code of an error means.
fn classify(code: i32) -> Result<Reply> {
    match DEFINITE.iter().find(|(definite, _)| *definite == code) {
        Some((_, name)) => Ok(Reply::Refused(format!("refused: {code} ({name})").into())),
        None => Err(NoReply::Indefinite(format!("error {code}"))),
    }
}

impl ZooKeeper {
    /// Looks for mistakes in an address before anything starts.
    ///
    /// # Errors
    /// What to write instead.
    fn check(template: &str) -> std::result::Result<(), String> {
        let anywhere = SocketAddr::from(([127, 0, 0, 1], PORT));
        let (address, syncs) = (template.to_owned(), false);
        Self { address, syncs, encoding: Encoding::default() }.address(0, &[anywhere]).map(drop)
    }

    fn path(&self, key: i64) -> String {
        node_path(key, &self.encoding)
    }

    async fn carry_out(&self, server: &mut Conversation<'_>, request: KvRequest) -> Result<Reply> {
        let path = |key: i64| self.path(key);
        match request {
            KvRequest::Read { key } => {
                if self.syncs {
                    if let Err(code) = server.ask(SYNC, &path(key), Packet::default()).await? {
                        return classify(code);
                    }
                } else if !server.has_caught_up(&path(key)).await? {
                    return Ok(Reply::Refused("the server is behind this client".into()));
                }
                match server.get(&path(key)).await? {
                    Ok(found) => Ok(Reply::Value(Value::Int(node(&found, &self.encoding)?.0))),
                    Err(NO_NODE) => Ok(Reply::Value(Value::Nil)),
                    Err(code) => classify(code),
                }
            }
            KvRequest::Write { key, value } => loop {
                // Somebody else may make the node in between.
                match server.set(&path(key), &self.encoding.value(value), ANY_VERSION).await? {
                    Ok(_) => return Ok(Reply::Done),
                    Err(NO_NODE) => {}
                    Err(code) => return classify(code),
                }
                match server.create(&path(key), &self.encoding.value(value)).await? {
                    Ok(_) => return Ok(Reply::Done),
                    Err(NODE_EXISTS) => {}
                    Err(code) => return classify(code),
                }
            },
            KvRequest::Cas { key, from, to } => {
                let (value, version) = match server.get(&path(key)).await? {
                    Ok(found) => node(&found, &self.encoding)?,
                    Err(code) => return classify(code),
                };
                if value != from {
                    return Ok(Reply::Refused("mismatch".into()));
                }
                server
                    .set(&path(key), &self.encoding.value(to), version)
                    .await?
                    .map_or_else(classify, |_| Ok(Reply::Done))
            }
        }
    }
}

/// `srvr` is the one four-letter command that servers allow by default.
async fn server_status(wire: &mut Wire) -> Result<String> {
    wire.get_mut().write_all(b"srvr").await?;
    let mut answer = Vec::new();
    wire.take(4096).read_to_end(&mut answer).await?;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}

impl Dialect for ZooKeeper {
    type Process = Zxid;
    type Session = Zxid;

    fn address(&self, me: usize, nodes: &[SocketAddr]) -> std::result::Result<SocketAddr, String> {
        let filled = Seat::new(me, nodes).fill(&self.address).map_err(|e| e.to_string())?;
        let address =
            filled.parse().or_else(|_| filled.parse().map(|ip| SocketAddr::new(ip, PORT)));
        let address = address.ok().filter(|at| at.ip() == nodes[me].ip());
        address.ok_or_else(|| {
            let address = &self.address;
            format!("zookeeper = {address:?}: not the node's address; use {{ip}}:2181")
        })
    }

    fn has(&self, request: &Request) -> bool {
        matches!(request, Request::Kv(_))
    }

    fn ranks_without_session(&self) -> bool {
        true
    }

    async fn version(&self, wire: &mut Wire) -> Result<String> {
        let text = server_status(wire).await?;
        let version = text.lines().find_map(|line| line.strip_prefix("Zookeeper version: "));
        let missing = || NoReply::Indefinite("srvr reports no version".to_owned());
        Ok(format!("ZooKeeper {}", version.ok_or_else(missing)?))
    }

    /// The epoch is the upper half of a zxid.
    async fn rank(&self, wire: &mut Wire) -> Result<Option<i64>> {
        let text = server_status(wire).await?;
        let field = |name: &str| text.lines().find_map(|line| line.strip_prefix(name));
        let zxid = field("Zxid: 0x").and_then(|zxid| i64::from_str_radix(zxid, 16).ok());
        Ok(matches!(field("Mode: "), Some("leader" | "standalone"))
            .then(|| zxid.unwrap_or(0) >> 32))
    }

    /// A new session takes a leader, and looks take none.
    fn looks_apart(&self) -> bool {
        !self.syncs
    }

    async fn remove(&self, wire: &mut Wire, _: Interface, key: Option<i64>) -> Result<()> {
        let state = (&mut Zxid::default(), &mut Zxid::default());
        match self.change(wire, state, &RangeRequest::Delete(key.unwrap_or_default())).await? {
            Reply::Refused(why) => Err(NoReply::Indefinite(why.into())),
            _ => Ok(()),
        }
    }

    async fn change(
        &self,
        wire: &mut Wire,
        (seen, applied): (&mut Zxid, &mut Zxid),
        request: &RangeRequest,
    ) -> Result<Reply> {
        let RangeRequest::Delete(key) = request else {
            return Ok(Reply::Refused("unsupported operation".into()));
        };
        let mut server = Conversation { wire, seen, applied };
        match server.ask(DELETE, &self.path(*key), Packet::default().int(ANY_VERSION)).await? {
            Ok(_) | Err(NO_NODE) => Ok(Reply::Done),
            Err(code) => classify(code),
        }
    }

    async fn begin(
        &self,
        wire: &mut Wire,
        seen: &Zxid,
        _: usize,
        _: &[SocketAddr],
    ) -> std::result::Result<Zxid, String> {
        // A server that is behind this zxid closes the connection.
        let hello = Packet::default().int(0).long(seen.0).int(SESSION_MS).long(0).bytes(&[0; 16]);
        let answer = exchange(wire, hello).await.map_err(|error| error.to_string())?;
        match int(&answer, 4) {
            Ok(time) if time > 0 => Ok(*seen),
            Ok(_) => Err("the server did not grant a session".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }

    async fn ask(
        &self,
        wire: &mut Wire,
        (seen, applied): (&mut Zxid, &mut Zxid),
        request: &Request,
        _: Option<i64>,
        tap: Option<&Tap>,
    ) -> Result<Reply> {
        let Request::Kv(request) = request else {
            return Ok(Reply::Refused("unsupported operation".into()));
        };
        let reply = self.carry_out(&mut Conversation { wire, seen, applied }, *request).await;
        match (tap, &reply) {
            (None, _) | (_, Err(NoReply::Broken(_))) => {}
            (Some(tap), Ok(reply)) => tap.note(format!("{request:?}"), format!("{reply:?}")),
            (Some(tap), Err(error)) => tap.note(format!("{request:?}"), error.to_string()),
        }
        reply
    }
}

#[cfg(test)]
mod tests {
    use super::{Conversation, KvRequest, NoReply, Packet, Reply, Value, ZooKeeper, Zxid, node};
    use crate::drivers::Encoding;
    use tokio::io::{AsyncWriteExt, BufReader};

    /// Performs a request, after the client has seen zxid 20 elsewhere, against a server whose
    /// answers are these zxids, error codes and data.
    fn perform(request: KvRequest, answers: &[(i64, i32, &[u8])]) -> super::Result<Reply> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(async {
            let (client, mut server) = tokio::io::duplex(1 << 16);
            for (zxid, code, data) in answers {
                let head = Packet::default().int(1).long(*zxid).int(*code);
                let answer = head.bytes(data).long(1).long(1).long(0).long(0).int(7);
                server.write_all(&Packet::default().bytes(&answer.0).0).await.unwrap();
            }
            server.shutdown().await.unwrap();
            let wire = &mut BufReader::new(Box::new(client) as _);
            let mut server = Conversation { wire, seen: &mut Zxid(20), applied: &mut Zxid(3) };
            ZooKeeper { address: String::new(), syncs: false, encoding: Encoding::default() }
                .carry_out(&mut server, request)
                .await
        })
    }

    #[test]
    fn only_listed_codes_mean_that_a_write_was_not_applied() {
        let write = |code| perform(KvRequest::Write { key: 1, value: 2 }, &[(0, code, b"")]);
        for code in [-102, -103, -119] {
            assert!(matches!(write(code), Ok(Reply::Refused(_))), "{code}");
        }
        for code in [-1, -4, -7, -112, -118, -999] {
            assert!(matches!(write(code), Err(NoReply::Indefinite(_))), "{code}");
        }
    }

    #[test]
    fn a_read_waits_until_the_server_has_what_the_client_has_seen() {
        let read = |answers| perform(KvRequest::Read { key: 1 }, answers).unwrap();
        let (old, new): ((_, _, &[u8]), (_, _, &[u8])) = ((19, 0, b"4"), (20, 0, b"5"));
        let (catches_up, stays_behind, goes_back) = ([old, new, new], [old; 10], [new, old]);
        assert_eq!(read(&catches_up), Reply::Value(Value::Int(5)));
        assert!(matches!(read(&stays_behind), Reply::Refused(_)));
        assert_eq!(read(&goes_back), Reply::Value(Value::Int(4)));
    }

    #[test]
    fn data_that_is_not_an_integer_is_unreadable_and_a_lost_connection_is_not() {
        let cas = KvRequest::Cas { key: 1, from: 1, to: 2 };
        for data in [&b"1x"[..], b"", b"1.0", b"\xff", b"99999999999999999999"] {
            let answers = [(20, 0, data); 2];
            for request in [KvRequest::Read { key: 1 }, cas] {
                assert!(matches!(perform(request, &answers), Err(NoReply::Unreadable(_))));
            }
        }
        assert!(matches!(perform(cas, &[]), Err(NoReply::Broken(_))));
    }

    #[test]
    fn a_node_is_read_with_its_version_or_not_at_all() {
        let node = |bytes: &[u8]| node(bytes, &Encoding::default());
        let stat = Packet::default().bytes(b"-42").long(1).long(1).long(0).long(0).int(7).int(0);
        assert_eq!(node(&stat.0).unwrap(), (-42, 7));
        for length in 0..stat.0.len() - 4 {
            assert!(node(&stat.0[..length]).is_err(), "{length}");
        }
        assert!(node(&Packet::default().int(i32::MAX).0).is_err());
        assert!(node(&Packet::default().bytes(b"of others").long(1).0).is_err());
    }

    #[test]
    fn an_address_is_that_of_the_node() {
        assert_eq!(ZooKeeper::check("{ip}:2181"), Ok(()));
        assert_eq!(ZooKeeper::check("{ip}"), Ok(()));
        for wrong in ["10.1.1.1:2181", "http://{ip}", "{pi}", ""] {
            assert!(ZooKeeper::check(wrong).is_err(), "{wrong}");
        }
    }
}
