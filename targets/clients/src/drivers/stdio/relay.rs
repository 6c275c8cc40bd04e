//! The process that passes the requests of all clients to a node, and its responses back.

use super::super::lines::{Heard, read_line};
use super::RELAY_PORT;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::signal::{SigSet, Signal};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io::{self, PipeReader, PipeWriter, Write};
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::process::Command;
use std::rc::Rc;
use std::time::Duration;
use targets_linux::sys::leave_behind;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::pipe;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::{LocalSet, spawn_local};

const READINESS_INTERVAL: Duration = Duration::from_millis(1);

/// Connects a command to a new relay, which ends when the command closes its output. The relay is
/// not its parent, so faults and exit statuses are those of the command itself.
///
/// # Errors
/// There are too many processes or open files.
pub fn start_relay(command: &mut Command, address: IpAddr) -> io::Result<()> {
    let ((node_input, input), (output, node_output)) = (io::pipe()?, io::pipe()?);
    let mut node_ends = Some((node_input, node_output));
    leave_behind(|| {
        let Some((node_input, node_output)) = node_ends.take() else { return };
        drop(node_output);
        if let Err(error) = run(address, node_input, input, output) {
            eprintln!("tribunal: cannot relay requests on {address}:{RELAY_PORT}: {error}");
        }
    })?;
    if let Some((node_input, node_output)) = node_ends {
        command.stdin(node_input).stdout(node_output);
    }
    Ok(())
}

fn run(
    address: IpAddr,
    node_input: PipeReader,
    input: PipeWriter,
    output: PipeReader,
) -> io::Result<()> {
    // A node that shuts down gracefully still has responses to send.
    SigSet::from(Signal::SIGTERM).thread_block()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(LocalSet::new().run_until(async {
        let mut input = pipe::Sender::from_owned_fd(input.into())?;
        let output = pipe::Receiver::from_owned_fd(output.into())?;
        let relay = Rc::new(Relay::default());
        let serve = async {
            await_first_read(node_input, &mut input).await?;
            relay.accept_clients(TcpListener::bind((address, RELAY_PORT)).await?, input).await
        };
        tokio::select! {
            biased;
            () = relay.deliver_responses(output) => {}
            failure = serve => failure?,
        }
        // The last response of a node often says why it exits.
        tokio::task::yield_now().await;
        Ok(())
    }))
}

/// A node is ready once it reads its input. It gets a space, which may precede any JSON.
async fn await_first_read(node_input: PipeReader, input: &mut pipe::Sender) -> io::Result<()> {
    input.write_all(b" ").await?;
    while poll(&mut [PollFd::new(node_input.as_fd(), PollFlags::POLLIN)], 0_u8) != Ok(0) {
        tokio::time::sleep(READINESS_INTERVAL).await;
    }
    Ok(())
}

#[derive(Default)]
struct Relay {
    last_id: Cell<u64>,
    waiting: RefCell<BTreeMap<u64, oneshot::Sender<Vec<u8>>>>,
}

impl Relay {
    async fn accept_clients(
        self: &Rc<Self>,
        listener: TcpListener,
        mut input: pipe::Sender,
    ) -> io::Result<()> {
        // One task writes, so that a client that gives up cannot leave half a line.
        let (requests, mut queue) = mpsc::channel::<Vec<u8>>(1);
        spawn_local(async move {
            while let Some(line) = queue.recv().await
                && input.write_all(&line).await.is_ok()
            {}
        });
        loop {
            match listener.accept().await {
                Ok((stream, _)) => {
                    spawn_local(Rc::clone(self).serve_client(stream, requests.clone()));
                }
                // A lack of descriptors passes, and must not end the node's input.
                Err(_) => tokio::time::sleep(READINESS_INTERVAL).await,
            }
        }
    }

    /// Returns when the connection ends.
    async fn serve_client(
        self: Rc<Self>,
        stream: TcpStream,
        requests: mpsc::Sender<Vec<u8>>,
    ) -> Option<()> {
        let _ = stream.set_nodelay(true);
        let mut stream = BufReader::new(stream);
        loop {
            let request = read_line(&mut stream).await.filter(|it| it.ends_with(b"\n"))?;
            let id = self.last_id.get() + 1;
            self.last_id.set(id);
            let line = [format!("{{\"id\":{id},").as_bytes(), request.strip_prefix(b"{")?].concat();
            let (sender, receiver) = oneshot::channel();
            self.waiting.borrow_mut().insert(id, sender);
            let exchange = async {
                requests.send(line).await.ok()?;
                receiver.await.ok()
            };
            let response = tokio::select! {
                biased;
                response = exchange => response,
                _ = stream.fill_buf() => None,
            };
            self.waiting.borrow_mut().remove(&id);
            stream.write_all(&response?).await.ok()?;
        }
    }

    /// Libraries print to standard output too, so any other line goes to the node's log.
    async fn deliver_responses(&self, output: pipe::Receiver) {
        let mut output = BufReader::new(output);
        while let Some(line) = read_line(&mut output).await {
            // Other output may lack its line break.
            let start = line.iter().position(|it| *it == b'{').filter(|_| line.ends_with(b"\n"));
            let (prefix, rest) = line.split_at(start.unwrap_or(0));
            let response = Heard::parse(rest).filter(Heard::follows_protocol);
            let id =
                response.and_then(|it| it.id()).filter(|id| (1..=self.last_id.get()).contains(id));
            if let Some(client) = id.and_then(|id| self.waiting.borrow_mut().remove(&id)) {
                let _ = client.send(rest.to_vec());
            }
            let logged = if id.is_some() { prefix } else { &line }.trim_ascii_end();
            if !logged.is_empty() {
                let _ = io::stderr().write_all(&[logged, b"\n"].concat());
            }
        }
    }
}
