//! Test commands in containers: which there are, and running one.
//!
//! ```text
//!   /opt/antithesis/test/v1/main/parallel_driver_write      TEMPLATE/COMMAND: main/parallel_driver_write
//! ```
//!
//! The engine shows the folder and runs the command, so the container needs no program for that.

use super::engine::{Answer, Engine, EngineError, copy_streams};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::path::Path;
use targets_core::interfaces::commands::When;

/// Where Antithesis looks for test templates.
pub const FOLDER: &str = "/opt/antithesis/test/v1";

/// The largest folder that is looked through: whoever keeps data there has other plans.
const FOLDER_BYTES_MAX: u64 = 1 << 30;

/// Any of the bits that let somebody run a file.
const EXECUTABLE: u32 = 0o111;

/// What stands in a container's folder of test templates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Found {
    /// `TEMPLATE/COMMAND`, in order.
    pub commands: Vec<String>,
    /// Files that nobody will run, and why.
    pub ignored: Vec<String>,
}

/// Looks for test commands in a container, which has to exist and need not run.
///
/// # Errors
/// The engine does not answer, or what it says is no archive.
pub fn find(engine: &Engine, container: &str) -> Result<Found, EngineError> {
    let what = "show the test commands of a container";
    let path = format!("/containers/{container}/archive?path={FOLDER}");
    let answer = engine.send(what, "GET", &path, "text/plain", &[])?;
    if !answer.is_fine() {
        return Ok(Found::default());
    }
    let unreadable = |error: std::io::Error| EngineError::Refused {
        what: what.to_owned(),
        complaint: error.to_string(),
    };
    listed(answer.body.take(FOLDER_BYTES_MAX)).map_err(unreadable)
}

fn listed(archive: impl Read) -> std::io::Result<Found> {
    let mut found = Found::default();
    for entry in tar::Archive::new(archive).entries()? {
        let entry = entry?;
        let path = entry.path()?.to_string_lossy().into_owned();
        // The first part is the folder itself.
        let parts: Vec<&str> = path.trim_end_matches('/').split('/').skip(1).collect();
        let ([template, file], false) = (&parts[..], entry.header().entry_type().is_dir()) else {
            continue;
        };
        if template.starts_with("helper_") || file.starts_with("helper_") {
            continue;
        }
        let (name, header) = (format!("{template}/{file}"), entry.header());
        let runs = header.entry_type().is_symlink() || header.mode()? & EXECUTABLE != 0;
        if When::of(file).is_none() {
            found.ignored.push(format!("{name}: its name has no recognized command prefix"));
        } else if runs {
            found.commands.push(name);
        } else {
            found.ignored.push(format!("{name}: it is not executable"));
        }
    }
    found.commands.sort();
    Ok(found)
}

/// How a command ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// By itself, with this exit code.
    Exited(i64),
    /// Its container does not run, so it never began.
    NeverBegan,
    /// Its container was stopped under it.
    CutOff,
}

/// One execution of a command in a container.
#[derive(Clone, Debug)]
pub struct Execution {
    engine: Engine,
    container: String,
    id: String,
    /// When the container was started.
    started_at: String,
}

const RUN_A_COMMAND: &str = "run a test command";

impl Execution {
    /// Prepares it; nothing if the container does not run.
    ///
    /// # Errors
    /// The engine does not answer.
    pub fn create(
        engine: &Engine,
        container: &str,
        command: &str,
        environment: &[String],
    ) -> Result<Option<Self>, EngineError> {
        let program = Path::new(FOLDER).join(command);
        let folder = program.parent().unwrap_or(Path::new(FOLDER));
        Self::of(
            engine,
            container,
            json!({ "Env": environment, "WorkingDir": folder, "Cmd": [program] }),
        )
    }

    /// The same for any command, as the engine's API describes one.
    pub(super) fn of(
        engine: &Engine,
        container: &str,
        mut spec: Value,
    ) -> Result<Option<Self>, EngineError> {
        let Some(started_at) = started_at(engine, container)? else { return Ok(None) };
        (spec["AttachStdout"], spec["AttachStderr"]) = (true.into(), true.into());
        let path = format!("/containers/{container}/exec");
        let made = match engine.call(RUN_A_COMMAND, "POST", &path, &spec) {
            Ok(made) => made,
            // It has ended, or was paused, since somebody looked.
            Err(EngineError::Refused { .. }) => return Ok(None),
            Err(error) => return Err(error),
        };
        targets_linux::clock::note_container_command();
        let id = made["Id"].as_str().unwrap_or_default().to_owned();
        Ok(Some(Self { engine: engine.clone(), container: container.to_owned(), id, started_at }))
    }

    /// Runs it to its end. What it prints goes to `output`, as it comes.
    ///
    /// # Errors
    /// The engine does not answer.
    pub fn run(&self, output: &mut dyn Write) -> Result<Ended, EngineError> {
        let attached = json!({ "Detach": false, "Tty": false }).to_string();
        let (path, kind) = (format!("/exec/{}/start", self.id), "application/json");
        let Answer { body, .. } =
            self.engine.send(RUN_A_COMMAND, "POST", &path, kind, attached.as_bytes())?;
        let shared = std::cell::RefCell::new(output);
        // A stream that breaks has ended: the engine knows how.
        let _ = copy_streams(body, Shared(&shared), Shared(&shared));
        let code = self.inspect()["ExitCode"].as_i64();
        let now = started_at(&self.engine, &self.container)?;
        let is_same = now.is_some_and(|now| now == self.started_at);
        Ok(code.filter(|_| is_same).map_or(Ended::CutOff, Ended::Exited))
    }

    /// Its first process, while that runs.
    pub fn pid(&self) -> Option<i32> {
        let known = self.inspect();
        let pid = known["Pid"].as_i64().filter(|pid| *pid > 0 && known["Running"] == true)?;
        pid.try_into().ok()
    }

    fn inspect(&self) -> Value {
        let path = format!("/exec/{}/json", self.id);
        self.engine.call(RUN_A_COMMAND, "GET", &path, &Value::Null).unwrap_or_default()
    }
}

fn started_at(engine: &Engine, container: &str) -> Result<Option<String>, EngineError> {
    let state = &engine.inspect(container)?["State"];
    let runs = state["Running"].as_bool() == Some(true);
    Ok(state["StartedAt"].as_str().filter(|_| runs).map(str::to_owned))
}

/// Both streams of a command go to one place.
struct Shared<'a, 'b>(&'a std::cell::RefCell<&'b mut dyn Write>);

impl Write for Shared<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        self.0.borrow_mut().flush()
    }
}

#[cfg(test)]
mod tests {
    use super::listed;

    #[test]
    fn commands_are_executable_files_of_a_template_whose_names_say_when_they_run() {
        let mut archive = tar::Builder::new(Vec::new());
        let files = [
            ("v1/main/parallel_driver_write", 0o755),
            ("v1/main/first_setup.sh", 0o755),
            ("v1/main/eventually_forgotten", 0o644),
            ("v1/main/README", 0o644),
            ("v1/main/helper_lib/first_no_command", 0o755),
            ("v1/main/helper_more.py", 0o755),
            ("v1/first_in_no_template", 0o755),
        ];
        for (path, mode) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(2);
            header.set_mode(mode);
            archive.append_data(&mut header, path, &b"ok"[..]).unwrap();
        }
        let found = listed(&archive.into_inner().unwrap()[..]).unwrap();
        assert_eq!(found.commands, ["main/first_setup.sh", "main/parallel_driver_write"]);
        assert_eq!(found.ignored.len(), 2, "{found:?}");
        assert!(found.ignored[0].contains("not executable"), "{found:?}");
    }
}
