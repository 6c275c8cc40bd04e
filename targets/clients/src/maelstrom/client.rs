//! A client of nodes that speak Maelstrom's protocol.

use super::LINE_BYTES_MAX;
use super::commits::Commits;
use super::names::Names;
use super::words::{Words, records, unmatched};
use crate::answer::silence;
use crate::assertions::late;
use crate::description::Start;
use crate::exact_json;
use crate::workload::Workload;
use checkers_core::assertions::Finding;
use checkers_core::history::{Op, Outcome};
use futures_util::StreamExt;
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use targets_core::address_book::AddressBook;
use targets_core::client::Client;
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::tap::Tap;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::time::{Instant, timeout_at};
use tokio_util::codec::{FramedRead, LinesCodec};

/// How many failed checks of a run are kept.
const FINDINGS_MAX: u64 = 10;

/// What all clients of a run share.
#[derive(Debug)]
pub(crate) struct Plan {
    interface: Interface,
    words: Words,
    book: AddressBook,
    tap: Option<Tap>,
    names: Names,
    /// Present if offsets are committed.
    commits: Option<Mutex<Commits>>,
    log: PathBuf,
    findings: AtomicU64,
}

impl Plan {
    pub(crate) fn new(
        system: &Start,
        (workload, interface): (Workload, Interface),
        book: AddressBook,
        tap: Option<Tap>,
        log: PathBuf,
    ) -> Self {
        let (words, names) = (Words::new(workload, interface), Names::of(system, book.nodes()));
        // `serves = "log"` asks for `send` and `poll` alone.
        let commits = (system.serves.as_deref() == Some("kafka")).then(Mutex::default);
        Self { interface, words, book, tap, names, commits, log, findings: AtomicU64::new(0) }
    }

    fn commits(&self) -> Option<MutexGuard<'_, Commits>> {
        Some(self.commits.as_ref()?.lock())
    }

    /// Fails the run because of a response of this node.
    fn report(&self, node: NodeId, wrong: Option<String>) {
        let Some(wrong) = wrong else { return };
        if self.findings.fetch_add(1, Ordering::Relaxed) < FINDINGS_MAX {
            late::report(&self.log, &Finding::failed(&node.to_string(), &wrong));
        }
    }
}

impl Drop for Plan {
    fn drop(&mut self) {
        if let Some(why) = self.commits().and_then(|commits| commits.untested()) {
            late::report(&self.log, &Finding::unchecked("offset commits", &why));
        }
    }
}

/// The number of the next client: nodes tell them apart by their names.
static CLIENTS: AtomicU64 = AtomicU64::new(1);

#[derive(Debug)]
pub(crate) struct MaelstromClient {
    plan: Arc<Plan>,
    options: ClientOptions,
    name: String,
    next_id: u64,
    connections: Vec<Option<Connection>>,
}

type Connection = (FramedRead<OwnedReadHalf, LinesCodec>, OwnedWriteHalf);

impl MaelstromClient {
    pub(crate) fn new(plan: Arc<Plan>, options: ClientOptions) -> Self {
        let name = format!("c{}", CLIENTS.fetch_add(1, Ordering::Relaxed));
        let connections = (0..plan.book.nodes()).map(|_| None).collect();
        Self { plan, options, name, next_id: 1, connections }
    }

    async fn connected(&mut self, node: usize, until: Instant) -> Result<Connection, &'static str> {
        if let Some(connection) = self.connections[node].take() {
            return Ok(connection);
        }
        let address = self.plan.book.find(NodeId(node as u8)).ok_or("there is no such node")?;
        let opened = timeout_at(until, TcpStream::connect(address)).await;
        if let Ok(Err(error)) = &opened {
            targets_core::shortage::note(error, "connecting a client");
        }
        let stream = opened.map_err(|_| "connecting timed out")?.map_err(|_| "no connection")?;
        let _ = stream.set_nodelay(true);
        let (reading, writing) = stream.into_split();
        let lines = LinesCodec::new_with_max_length(LINE_BYTES_MAX);
        Ok((FramedRead::new(reading, lines), writing))
    }

    /// Sends a request that is no operation of the history. Returns the body of its `_ok` response.
    async fn request(&mut self, node: NodeId, mut body: Value, deadline: Instant) -> Option<Value> {
        let (at, id) = (usize::from(node.0), self.next_id);
        self.next_id += 1;
        let mut connection = self.connected(at, deadline).await.ok()?;
        let wanted = format!("{}_ok", body["type"].as_str()?);
        body["msg_id"] = id.into();
        let message = json!({"src": self.name, "dest": self.plan.names.name(at), "body": body});
        let answer = timeout_at(deadline, exchange(&mut connection, &message, id, &mut None)).await;
        let body = answer.ok()?.ok()?.get_mut("body")?.take();
        self.connections[at] = Some(connection);
        (body["type"] == wanted).then_some(body)
    }

    /// Checks the committed offset after a poll and, as Maelstrom does, commits what it returned.
    async fn commit(
        &mut self,
        node: NodeId,
        op: &Op,
        outcome: &Outcome,
        body: &Value,
    ) -> Option<()> {
        let plan = Arc::clone(&self.plan);
        let (Some(_), Some(key), Outcome::Ok(result)) = (&plan.commits, op.key, outcome) else {
            return None;
        };

        if op.f == "append" {
            plan.commits()?.note_message(key, result.to_json().as_i64()?);
            return Some(());
        }
        let polled = body["msgs"].as_object()?.iter().filter_map(|(key, found)| {
            Some((key.parse().ok()?, records(found)?.into_iter().max()?.0))
        });
        let offsets = Some(polled.collect::<BTreeMap<i64, i64>>()).filter(|it| !it.is_empty())?;
        let names: Vec<String> = offsets.keys().map(i64::to_string).collect();
        let deadline = Instant::now() + self.options.op_timeout;
        // Listed first, while the messages of the poll are not committed yet.
        let list = json!({"type": "list_committed_offsets", "keys": names});
        let listed = self.request(node, list, deadline).await.unwrap_or_default();
        for ((key, offset), name) in offsets.iter().zip(&names) {
            let wrong = plan.commits()?.check_listed(*key, listed["offsets"][name].as_i64());
            plan.report(node, wrong);
            plan.commits()?.note_commit(*key, *offset);
        }
        let commit = json!({"type": "commit_offsets", "offsets": offsets});
        self.request(node, commit, deadline).await?;
        for key in offsets.keys() {
            plan.commits()?.note_acknowledged(*key);
        }
        Some(())
    }
}

/// Sends a line and waits for the answer to it. Answers to what was given up are passed over.
/// `stray` gets the last response that answers no request, and what is wrong with it.
async fn exchange(
    (lines, writing): &mut Connection,
    message: &Value,
    id: u64,
    stray: &mut Option<(String, &'static str)>,
) -> Result<Value, &'static str> {
    let sent = writing.write_all(format!("{message}\n").as_bytes()).await;
    sent.map_err(|_| "connection broken")?;
    while let Some(line) = lines.next().await {
        let line = line.map_err(|_| "connection broken")?;
        let answer = exact_json::parse(&line).map_err(|_| "the node wrote invalid JSON")?;
        if answer["body"]["in_reply_to"] == id {
            return Ok(answer);
        }
        if let Some(problem) = unmatched(&answer["body"], id) {
            *stray = Some((line, problem));
        }
    }
    Err("connection broken")
}

impl Client for MaelstromClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let interface = self.plan.interface;
        let id = self.next_id;
        self.next_id += 1;
        let Some(asked) = self.plan.words.body(op, &format!("{} {id}", self.name)) else {
            return Outcome::Fail("the protocol has no such message".into());
        };
        let now = Instant::now();
        let deadline = now + self.options.op_timeout;
        let at = usize::from(node.0);
        let until = deadline.min(now + self.options.connect_timeout);
        let mut connection = match self.connected(at, until).await {
            Ok(connection) => connection,
            Err(why) => return Outcome::Fail(why.into()),
        };
        let mut body = asked.clone();
        body.insert("msg_id".to_owned(), id.into());
        let message = json!({"src": self.name, "dest": self.plan.names.name(at), "body": body});
        let mut stray = None;
        match timeout_at(deadline, exchange(&mut connection, &message, id, &mut stray)).await {
            Ok(Ok(answer)) => {
                self.connections[at] = Some(connection);
                if let Some(tap) = &self.plan.tap {
                    tap.note(message.to_string(), answer.to_string());
                }
                self.plan.report(node, self.plan.words.violation(op, &asked, &answer["body"]));
                let outcome = self.plan.words.outcome(op, &asked, &answer["body"]);
                self.commit(node, op, &outcome, &answer["body"]).await;
                outcome
            }
            Ok(Err(why)) => silence(interface, op, why.to_owned()),
            Err(_) => {
                let Some((line, problem)) = stray else {
                    return silence(interface, op, "timeout".to_owned());
                };
                if let Some(tap) = &self.plan.tap {
                    tap.note(message.to_string(), line);
                }
                silence(interface, op, format!("timeout: {problem}"))
            }
        }
    }
}
