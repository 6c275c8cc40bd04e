//! A client that runs test commands in containers. They ask the system by themselves, and their
//! exit codes say whether it keeps its promises.
//!
//! | | |
//! |---|---|
//! | exit code 0 | `ok`, `0` |
//! | another one, or an assertion that was broken | `ok`, with what was wrong |
//! | its container was killed under it, or it timed out and was killed | `info` |
//!
//! Assertions are those of the Antithesis SDKs; see [`targets_clients::assertions`].

mod output;
mod plan;
mod scratch;

use checkers_core::history::{Op, Outcome};
use plan::Plan;
use std::sync::Arc;
use targets_clients::drivers::{Commands, ConfigError, Connection};
use targets_core::client::{AnyClient, Client};
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::threads;
use targets_docker::compose;
use targets_docker::engine::Engine;
use tokio::sync::oneshot;

pub(super) fn connect(
    connection: &Connection<'_>,
    commands: &Commands,
) -> Result<Vec<AnyClient>, ConfigError> {
    let plan = Arc::new(find_programs(connection, commands)?);
    Ok(connection.clients(|| CommandClient::new(Arc::clone(&plan), connection.options)))
}

fn find_programs(connection: &Connection<'_>, commands: &Commands) -> Result<Plan, String> {
    let Connection { folder, system, log, .. } = *connection;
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
