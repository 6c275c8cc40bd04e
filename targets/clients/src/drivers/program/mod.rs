//! A client that is a program of somebody's own: it reads an operation a line and writes an answer
//! a line, as JSON.
//!
//! ```text
//!   --> {"id":7,"f":"write","key":3,"value":12}
//!   <-- {"id":7,"type":"ok"}
//! ```
//!
//! One process is one client of one node, or serves all clients of a node if the description says
//! so. One that says nothing in time, dies, or answers what was not asked is started anew, and
//! nobody knows what became of its operations.

mod process;

use super::encoding::{self, Encoding};
use super::serves::by_operations;
use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key};
use crate::answer::silence;
use crate::description::{self, Start};
use crate::seat::Seat;
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::watch::{GET, PUT, WATCH};
use parking_lot::Mutex;
use process::Process;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use targets_core::address_book::AddressBook;
use targets_core::client::{AnyClient, Client};
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::tap::Tap;
use targets_linux::cluster::log;
use tokio::process::Command;

const KEYS: &[Key] = &[
    Key::new::<description::Command>("program"),
    // The functions that the program knows; `read` and `write` by default.
    Key::new::<Vec<String>>("functions"),
    // Whether one process of the program serves all clients of a node.
    Key::new::<bool>("shared"),
    super::config::RETRY,
    encoding::KEY_PREFIX,
    encoding::VALUES,
    encoding::VALUE_SIZE,
];

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        "program"
    }

    fn keys(&self) -> &'static [Key] {
        KEYS
    }

    fn check(&self, _: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        words(client)?;
        client.check_requests()
    }

    fn interface(&self, system: &Start, client: &ClientConfig) -> Result<Interface, ConfigError> {
        by_operations(system, |f| self.has(client, f))
    }

    fn supports_ranges(&self) -> bool {
        true
    }

    fn has(&self, client: &ClientConfig, function: &str) -> bool {
        match client.get::<Vec<String>>("functions").filter(|known| !known.is_empty()) {
            Some(known) => {
                known.iter().any(|it| it == function) || substitute(&known, function).is_some()
            }
            None => ["read", "write"].contains(&function),
        }
    }

    fn addresses(&self, client: &ClientConfig) -> Vec<String> {
        words(client).unwrap_or_default()
    }

    fn supports_watches(&self) -> bool {
        true
    }

    fn starts_processes(&self) -> bool {
        true
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let Connection { folder, client, interface, book, options, log, tap, .. } = *connection;
        let plan = Arc::new(Plan {
            interface,
            encoding: Encoding::of_run(connection),
            words: words(client)?,
            functions: client.get("functions").unwrap_or_default(),
            folder: folder.to_owned(),
            book: book.clone(),
            log: log.to_owned(),
            tap: tap.cloned(),
        });
        let processes = || Arc::new(Mutex::new(vec![None; book.nodes()]));
        let common = (client.get("shared") == Some(true)).then(processes);
        Ok(connection.clients(|| ProgramClient {
            plan: Arc::clone(&plan),
            options,
            processes: common.clone().unwrap_or_else(processes),
        }))
    }
}

/// A program with watches need not have `read` and `write` as well.
fn substitute(known: &[String], function: &str) -> Option<&'static str> {
    let has = |f: &str| known.iter().any(|it| it == f);
    let (_, other) = [("read", GET), ("write", PUT)].into_iter().find(|it| it.0 == function)?;
    (!has(function) && has(other) && has(WATCH)).then_some(other)
}

/// The program and its arguments.
fn words(client: &ClientConfig) -> Result<Vec<String>, String> {
    client.get::<description::Command>("program").unwrap_or_default().words()
}

/// What all clients of a run share.
#[derive(Debug)]
struct Plan {
    interface: Interface,
    encoding: Encoding,
    /// The program and its arguments, places not filled in.
    words: Vec<String>,
    functions: Vec<String>,
    /// The folder of the description.
    folder: PathBuf,
    book: AddressBook,
    /// Where the programs complain.
    log: PathBuf,
    /// Who wants to read along.
    tap: Option<Tap>,
}

/// The programs that run, by node.
type Processes = Arc<Mutex<Vec<Option<Arc<Process>>>>>;

/// A client that asks one thing at a time.
#[derive(Debug)]
pub struct ProgramClient {
    plan: Arc<Plan>,
    options: ClientOptions,
    processes: Processes,
}

impl ProgramClient {
    /// The program that asks this node, started if none runs.
    fn process(&self, node: usize) -> Result<Arc<Process>, String> {
        let mut processes = self.processes.lock();
        let running = processes[node].take().filter(|process| !process.has_ended());
        let process = running.map_or_else(|| self.plan.start(node).map(Arc::new), Ok)?;
        processes[node] = Some(Arc::clone(&process));
        Ok(process)
    }
}

impl Client for ProgramClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let Some(f) =
            substitute(&self.plan.functions, op.f).filter(|_| self.plan.interface == Interface::Kv)
        else {
            return self.perform(node, op).await;
        };
        match self.perform(node, &Op { f, ..op.clone() }).await {
            Outcome::Ok(version) if f == GET => {
                Outcome::Ok(Datum::from_json(version.to_json()[1].take()))
            }
            Outcome::Ok(_) => Outcome::Ok(op.value.clone()),
            other => other,
        }
    }
}

impl ProgramClient {
    async fn perform(&self, node: NodeId, op: &Op) -> Outcome {
        let (interface, encoding) = (self.plan.interface, &self.plan.encoding);
        let process = match self.process(usize::from(node.0)) {
            Ok(process) => process,
            Err(error) => {
                if let Some(tap) = &self.plan.tap {
                    tap.note_no_client();
                }
                return Outcome::Fail(format!("{}: {error}", super::PROGRAM_CANNOT_START).into());
            }
        };
        let shown = |line: &[u8], answer: &[u8]| {
            if let Some(tap) = &self.plan.tap {
                let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
                tap.note(text(line.trim_ascii_end()), text(answer));
            }
        };
        match process.ask(op, encoding, self.options.op_timeout, shown).await {
            Ok(heard) => heard.into_outcome(
                interface,
                op,
                encoding,
                self.plan.functions.iter().any(|f| f == WATCH),
            ),
            Err(why) => silence(interface, op, why.to_owned()),
        }
    }
}

impl Plan {
    fn start(&self, node: usize) -> Result<Process, String> {
        let words = Seat::new(node, &self.book.all()).fill_words(&self.words);
        let words = words.map_err(|error| error.to_string())?;
        let (program, arguments) = words.split_first().ok_or("no program given")?;
        // Reports follow the values of a user's own operations through the logs, by time.
        let log = match self.interface {
            Interface::Commands if !self.log.starts_with("/dev/stderr") => {
                log::stamped_stdio(&self.log)
            }
            _ => log::stdio(&self.log),
        };
        let log = log.map_err(|error| format!("{}: {error}", self.log.display()))?;
        let mut command = match program.contains('/') {
            true => Command::new(self.folder.join(program)),
            false => Command::new(program),
        };
        command.args(arguments).current_dir(&self.folder).kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log);
        targets_linux::descriptor_limit::restore_for(command.as_std_mut());
        let mut child = command.spawn().map_err(|error| {
            targets_core::shortage::note(&error, "starting a client program");
            format!("{program}: {error}")
        })?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (input, output) = pipes.ok_or("it has no pipes")?;
        Ok(Process::new(child, input, output))
    }
}
