//! A client that runs test commands in containers. They ask the system by themselves, and their
//! exit codes say whether it keeps its promises.
//!
//! | | |
//! |---|---|
//! | exit code 0 | `ok`, `0` |
//! | another one, or an assertion that was broken | `ok`, with what was wrong |
//! | its container was killed under it, or it timed out and was killed | `info` |
//!
//! Assertions are those of the Antithesis SDKs; see [`crate::assertions`].

mod output;
mod plan;
mod scratch;

use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key};
use crate::description::Start;
use checkers_core::history::{Op, Outcome};
use plan::Plan;
use std::collections::BTreeMap;
use std::sync::Arc;
use targets_core::client::{AnyClient, Client};
use targets_core::interfaces::Interface;
use targets_core::interfaces::commands::{RUN, When};
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::threads;
use targets_docker::compose;
use targets_docker::engine::Engine;
use tokio::sync::oneshot;

/// Test commands, and the service in whose container each runs.
type Commands = BTreeMap<String, String>;

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        "commands"
    }

    fn keys(&self) -> &'static [Key] {
        const { &[Key::new::<Commands>("commands")] }
    }

    fn check(&self, system: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        if system.compose.is_none() {
            let hint = "[client.commands] run in Compose services; set compose = \"...\"";
            return Err(hint.into());
        }
        let commands: Commands = client.get(self.name()).unwrap_or_default();
        match commands.keys().find(|command| When::of(command).is_none()) {
            Some(command) => Err(ConfigError::Invalid(format!(
                "[client.commands] {command:?}: the name needs a prefix that determines when it \
                 runs, as in main/parallel_driver_write"
            ))),
            None => Ok(()),
        }
    }

    fn interface(&self, _: &Start, _: &ClientConfig) -> Result<Interface, ConfigError> {
        Ok(Interface::Commands)
    }

    fn has(&self, _: &ClientConfig, function: &str) -> bool {
        function == RUN
    }

    /// Only the commands know where such a system listens; port 0 is not waited for.
    fn default_port(&self, system: &Start, _: &ClientConfig) -> Option<u16> {
        system.ready.is_none().then_some(0)
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let plan = Arc::new(find_programs(connection)?);
        Ok(connection.clients(|| CommandClient::new(Arc::clone(&plan), connection.options)))
    }
}

fn find_programs(connection: &Connection<'_>) -> Result<Plan, String> {
    let Connection { folder, system, client, log, .. } = *connection;
    let engine = Engine::find().map_err(|error| error.to_string())?;
    let file = folder.join(system.compose.as_deref().unwrap_or_default());
    let running = compose::running(&engine, &file).map_err(|error| error.to_string())?;
    let program = |(command, service): (&String, &String)| {
        // Several services may have a command of this name: `main/anytime_check@service`.
        let program = command.strip_suffix(&format!("@{service}")).unwrap_or(command);
        match running.get(service) {
            Some(container) => Ok((command.clone(), (container.clone(), program.to_owned()))),
            None => Err(format!("the service {service}, which provides {command}, is not running")),
        }
    };
    let commands: Commands = client.get(DRIVER.name()).unwrap_or_default();
    let programs = commands.iter().map(program).collect::<Result<_, _>>()?;
    Ok(Plan::new(engine, programs, log.to_owned()))
}

/// Runs one command at a time.
#[derive(Debug)]
pub struct CommandClient {
    plan: Arc<Plan>,
    options: ClientOptions,
}

impl CommandClient {
    fn new(plan: Arc<Plan>, options: ClientOptions) -> Self {
        Self { plan, options }
    }
}

impl Client for CommandClient {
    async fn invoke(&mut self, _: NodeId, op: &Op) -> Outcome {
        let command = op.value.to_json().as_str().unwrap_or_default().to_owned();
        let (plan, (sender, ended)) = (Arc::clone(&self.plan), oneshot::channel());
        let timeout = self.options.op_timeout;
        threads::spawn("command", move || {
            let outcome = plan.run(&command, timeout);
            // The last client to be dropped reports what background processes have asserted.
            drop(plan);
            sender.send(outcome)
        });
        ended.await.unwrap_or_else(|_| Outcome::Info("the thread that waited for it died".into()))
    }
}
