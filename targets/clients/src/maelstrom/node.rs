//! A node that speaks Maelstrom's protocol, with the network that it expects around it.
//!
//! Messages may be lost, as the protocol has it: one to a node that cannot be reached is, and one
//! to a client who has gone.

use super::names::Names;
use super::routing::{Route, Router};
use super::{LINE_BYTES_MAX, SERVICES, services};
use crate::description::Start;
use crate::launch::{Templates, command, data_folder, write_files};
use crate::roles::Role;
use crate::seat::Seat;
use futures_util::StreamExt;
use serde_json::Value;
use socket2::SockRef;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use std::rc::Rc;
use std::time::Duration;
use targets_core::node::{NodeConfig, NodeError, Status};
use tokio::io::AsyncWriteExt;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{ChildStdin, Command};
use tokio::sync::mpsc;
use tokio::task::{LocalSet, spawn_local};
use tokio::time::timeout;
use tokio_util::codec::{FramedRead, LinesCodec};

/// Messages that wait for one receiver; more are lost.
const WAITING_MAX: usize = 4096;

/// The pause before a peer that could not be reached is tried again.
const RECONNECT_AFTER: Duration = Duration::from_millis(50);

/// How long a message may be under way to a peer before it is lost.
const LOST_AFTER: Duration = Duration::from_millis(500);

/// The ways to everybody, by the names that messages bear.
#[derive(Clone, Default)]
struct Ways(Rc<RefCell<BTreeMap<String, mpsc::Sender<String>>>>);

impl Ways {
    fn send(&self, to: &str, line: String) {
        if let Some(way) = self.0.borrow().get(to) {
            let _ = way.try_send(line);
        }
    }

    fn insert(&self, name: String, way: mpsc::Sender<String>) {
        self.0.borrow_mut().insert(name, way);
    }

    /// Makes a new way to all services; whoever takes its other end is given what waits for them.
    fn to_services(&self) -> mpsc::Receiver<String> {
        let (way, waiting) = mpsc::channel(WAITING_MAX);
        for name in services::NAMES {
            self.insert(name.to_owned(), way.clone());
        }
        waiting
    }
}

/// What the program asks of services before they are there.
type Early = Rc<RefCell<Option<mpsc::Receiver<String>>>>;

/// Runs a node until its program ends.
pub fn become_node(
    file: &Path,
    node: &NodeConfig,
    system: &Start,
    files: (&Path, &Templates),
) -> NodeError {
    let refuse = |reason: String| NodeError::Config { path: file.to_owned(), reason };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => return NodeError::Runtime(error),
    };
    let served = runtime.block_on(LocalSet::new().run_until(serve(node, system, files)));
    refuse(served.err().unwrap_or_else(|| "its program has exited".to_owned()))
}

async fn serve(
    node: &NodeConfig,
    system: &Start,
    (folder, templates): (&Path, &Templates),
) -> Result<(), String> {
    let me = usize::from(node.me.0);
    let listener = TcpListener::bind(node.nodes[me]).await;
    let listener = listener.map_err(|error| format!("{}: {error}", node.nodes[me]))?;
    let data = data_folder(node)?;
    let seat = Seat { data: &data, ..Seat::new(me, &node.nodes) };
    write_files(templates, seat)?;
    let mut command = Command::from(command(system, &Role::default(), folder, seat)?);
    // What the program keeps is kept where the node's disk is.
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
    let mut program =
        command.spawn().map_err(|error| format!("cannot start its program: {error}"))?;
    let pipes = program.stdin.take().zip(program.stdout.take());
    let (input, output) = pipes.ok_or("its program has no pipes")?;
    let (to_program, for_program) = mpsc::channel(WAITING_MAX);
    spawn_local(write_lines(input, for_program));
    let (ways, naming) = (Ways::default(), Names::of(system, node.nodes.len()));
    for (peer, address) in node.nodes.iter().enumerate().filter(|(peer, _)| *peer != me) {
        let (way, waiting) = mpsc::channel(WAITING_MAX);
        ways.insert(naming.name(peer), way);
        spawn_local(keep_connected(*address, waiting, ways.clone()));
    }
    let early = Rc::new(RefCell::new(Some(ways.to_services())));
    spawn_local(accept(listener, to_program.clone(), ways.clone(), early));
    let (name, mut router) = (naming.name(me), Router::new(system, me, node.nodes.len()));
    if name != node.me.to_string() {
        eprintln!(
            "tribunal: this is {} in the history and reports, and {name} in messages",
            node.me
        );
    }
    to_program.send(router.init()).await.map_err(|_| "its program is not reading stdin")?;
    let mut lines = FramedRead::new(output, LinesCodec::new_with_max_length(LINE_BYTES_MAX));
    while let Some(line) = lines.next().await {
        let line = line.map_err(|error| format!("its program's output: {error}"))?;
        match router.route(&line, &mut |remark| eprintln!("tribunal: {remark}"))? {
            Route::Nowhere => {}
            Route::Back(line) => drop(to_program.try_send(line)),
            Route::Serving => say_that_it_serves(),
            Route::Peer(peer) => ways.send(&naming.name(peer), line),
            Route::Client(name) => ways.send(&name, line),
            Route::Service(message) => {
                ways.send(message["dest"].as_str().unwrap_or_default(), line);
            }
        }
    }
    Ok(())
}

fn say_that_it_serves() {
    let serving = Status::Serving { pid: std::process::id(), boot: 0 };
    let line = serde_json::to_string(&serving).unwrap_or_default();
    let _ = writeln!(io::stdout(), "{line}").and_then(|()| io::stdout().flush());
}

async fn write_lines(mut input: ChildStdin, mut lines: mpsc::Receiver<String>) {
    while let Some(mut line) = lines.recv().await {
        line.push('\n');
        if input.write_all(line.as_bytes()).await.is_err() {
            return;
        }
    }
}

/// Takes messages from peers, clients and services. An answer to a client goes back on his
/// connection, and so does what services are asked.
async fn accept(listener: TcpListener, to_program: mpsc::Sender<String>, ways: Ways, early: Early) {
    while let Ok((stream, _)) = listener.accept().await {
        let _ = stream.set_nodelay(true);
        let (reading, writing) = stream.into_split();
        let (way, waiting) = mpsc::channel::<String>(WAITING_MAX);
        let (to_program, ways, early) = (to_program.clone(), ways.clone(), Rc::clone(&early));
        spawn_local(async move {
            let codec = LinesCodec::new_with_max_length(LINE_BYTES_MAX);
            let mut lines = FramedRead::new(reading, codec);
            let mut answers = Some((writing, waiting));
            while let Some(Ok(line)) = lines.next().await {
                let message: Value = serde_json::from_str(&line).unwrap_or_default();
                let Some(from) = message["src"].as_str() else { return };
                if let Some((writing, waiting)) = answers.take() {
                    if from == SERVICES {
                        let waiting = early.take().unwrap_or_else(|| ways.to_services());
                        spawn_local(pass_on(waiting, writing));
                        continue;
                    }
                    spawn_local(pass_on(waiting, writing));
                }
                if from.starts_with('c') {
                    ways.insert(from.to_owned(), way.clone());
                }
                if to_program.send(line).await.is_err() {
                    return;
                }
            }
        });
    }
}

async fn pass_on(mut waiting: mpsc::Receiver<String>, mut writing: OwnedWriteHalf) {
    while let Some(line) = waiting.recv().await {
        if writing.write_all(format!("{line}\n").as_bytes()).await.is_err() {
            return;
        }
    }
}

/// A node may pass a client's request on under the client's name. The peer's response comes back on
/// the same connection.
async fn pass_to_clients(reading: OwnedReadHalf, ways: Ways) {
    let mut lines = FramedRead::new(reading, LinesCodec::new_with_max_length(LINE_BYTES_MAX));
    while let Some(Ok(line)) = lines.next().await {
        let message: Value = serde_json::from_str(&line).unwrap_or_default();
        ways.send(message["dest"].as_str().unwrap_or_default(), line);
    }
}

/// Sends what waits for a peer, and connects again when that breaks. TCP would deliver after a
/// partition what was sent during it, which the protocol does not promise: here it is lost.
async fn keep_connected(address: SocketAddr, mut waiting: mpsc::Receiver<String>, ways: Ways) {
    let (mut was_there, mut refused) = (false, None);
    loop {
        if let Ok(Ok(stream)) = timeout(LOST_AFTER, TcpStream::connect(address)).await {
            was_there = true;
            let _ = stream.set_nodelay(true);
            let _ = SockRef::from(&stream).set_tcp_user_timeout(Some(LOST_AFTER));
            let (reading, mut stream) = stream.into_split();
            let responses = spawn_local(pass_to_clients(reading, ways.clone()));
            loop {
                // A line that was refused has not arrived: whoever reads it waits for its end.
                let next = match refused.take() {
                    Some(line) => Some(line),
                    None => waiting.recv().await,
                };
                let Some(line) = next else { return };
                if stream.write_all(format!("{line}\n").as_bytes()).await.is_err() {
                    refused = Some(line);
                    responses.abort();
                    break;
                }
            }
        } else if was_there {
            refused = None;
            while waiting.try_recv().is_ok() {}
        }
        tokio::time::sleep(RECONNECT_AFTER).await;
    }
}
