//! Commands in a node's container, as `docker exec` runs them.

use super::commands::{Ended, Execution};
use super::engine::{Engine, EngineError, copy_streams};
use super::logs::attach;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;
use std::sync::mpsc::Receiver;
use std::time::Duration;
use targets_linux::cluster::CommandError;
use targets_linux::cluster::shell::{NodeCommand, NodeShell, OutputTail};

/// How long the undo of a fault may take when its run is gone.
const UNDO_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct ContainerShell {
    pub(super) engine: Engine,
    /// A name, for containers that are created anew during a run.
    pub(super) container: String,
    /// Only the run's own containers have one, and the directory of the system's file.
    pub(super) data_directory: Option<String>,
    pub(super) outlives_run: bool,
}

impl ContainerShell {
    /// A container for one command, with the image, the mounts and the network of a stopped node.
    /// It has the run's label, so it cannot outlive the run.
    fn create_helper(&self, name: &str, command: &NodeCommand) -> Result<String, EngineError> {
        let node = self.engine.inspect(&self.container)?;
        let mut spec = json!({ "Entrypoint": command.words, "WorkingDir": command.directory, "HostConfig": node["HostConfig"] });
        for key in ["Image", "Env", "User", "Labels", "AttachStdout", "AttachStderr"] {
            spec[key] = node["Config"][key].clone();
        }
        let variables =
            command.environment.iter().map(|(name, value)| format!("{name}={value}").into());
        super::extend(&mut spec["Env"], variables);
        self.engine.create(name, &spec)
    }

    /// Its exit code arrives after its output.
    fn start_helper(&self, helper: &str, output: OutputTail) -> Result<Receiver<i64>, EngineError> {
        let (stream, exit) =
            (attach(&self.engine, helper)?, self.engine.wait_for_next_exit(helper)?);
        self.engine.act(helper, "start")?;
        let (sender, ended) = std::sync::mpsc::channel();
        targets_core::threads::spawn("command", move || {
            let _ = copy_streams(stream.body, output.clone(), output);
            sender.send(exit.exit_code())
        });
        Ok(ended)
    }

    fn execute(
        &self,
        command: &NodeCommand,
        cancelled: &dyn Fn() -> bool,
        mut output: OutputTail,
    ) -> Result<(), CommandError> {
        let environment: Vec<_> =
            command.environment.iter().map(|(it, value)| format!("{it}={value}")).collect();
        let mut spec = json!({ "Env": environment, "Cmd": command.words });
        if self.data_directory.is_some() {
            spec["WorkingDir"] = json!(command.directory);
        }
        let created = Execution::of(&self.engine, &self.container, spec);
        let execution = created
            .map_err(CommandError::not_run)?
            .ok_or_else(|| CommandError::not_run("its container is stopped or paused"))?;
        let (running, (sender, ended)) = (execution.clone(), std::sync::mpsc::channel());
        targets_core::threads::spawn("command", move || sender.send(running.run(&mut output)));
        let result = command.await_result(cancelled, || {
            Some(match ended.try_recv().ok()? {
                Ok(Ended::Exited(0)) => Ok(()),
                Ok(Ended::Exited(code)) => Err(CommandError::Code(code)),
                Ok(Ended::NeverBegan | Ended::CutOff) => {
                    Err(CommandError::not_run("its container was stopped"))
                }
                Err(error) => Err(CommandError::not_run(error)),
            })
        });
        // Only the controller shares the engine's process ids.
        if let (Err(_), Some(pid), Some(_)) = (&result, execution.pid(), super::Prepared::for_us())
        {
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
        result?
    }
}

impl NodeShell for ContainerShell {
    fn run(
        &self,
        command: &NodeCommand,
        cancelled: &dyn Fn() -> bool,
    ) -> (Result<(), CommandError>, String) {
        let output = OutputTail::default();
        (self.execute(command, cancelled, output.clone()), output.text())
    }

    fn run_offline(
        &self,
        command: &NodeCommand,
        cancelled: &dyn Fn() -> bool,
    ) -> (Result<(), CommandError>, String) {
        let (output, name) = (OutputTail::default(), format!("{}-command", self.container));
        let helper = match self.create_helper(&name, command) {
            Ok(helper) => helper,
            Err(error) => return (Err(CommandError::not_run(error)), String::new()),
        };
        let ended = self.start_helper(&helper, output.clone()).map_err(CommandError::not_run);
        let result = ended.and_then(|ended| {
            command.await_result(cancelled, || match ended.try_recv().ok()? {
                0 => Some(Ok(())),
                code => Some(Err(CommandError::Code(code))),
            })?
        });
        let removed = self.engine.remove(&helper).map_err(CommandError::not_run);
        (result.and(removed), output.text())
    }

    fn data_directory(&self) -> String {
        self.data_directory.clone().unwrap_or_default()
    }

    fn lasting_container(&self) -> Option<String> {
        self.outlives_run.then(|| self.container.clone())
    }
}

/// Runs the undo of a fault whose run is gone, with `{env:NAME}` filled in. False if the container
/// is gone too.
///
/// # Errors
/// Why the command failed.
pub fn undo_in_container(container: &str, words: &[String]) -> Result<bool, String> {
    let engine = Engine::find().map_err(|error| error.to_string())?;
    if engine.inspect_if_there(container).map_err(|error| error.to_string())?.is_none() {
        return Ok(false);
    }
    let words = words.iter().map(|word| fill_variables(word)).collect::<Result<_, _>>()?;
    let command =
        NodeCommand { words, environment: Vec::new(), directory: "/".into(), timeout: UNDO_WITHIN };
    let shell = ContainerShell {
        engine,
        container: container.to_owned(),
        data_directory: None,
        outlives_run: true,
    };
    shell.run(&command, &|| false).0.map(|()| true).map_err(|error| error.to_string())
}

fn fill_variables(word: &str) -> Result<String, String> {
    targets_core::secrets::variables_in(word).try_fold(word.to_owned(), |word, name| {
        let value = std::env::var(name).map_err(|_| format!("the variable {name} is not set"))?;
        Ok(word.replace(&format!("{{env:{name}}}"), &value))
    })
}
