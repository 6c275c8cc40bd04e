//! The output of a container during the run: it goes to a log, and its standard output also to
//! whoever reads status lines.

use super::compose::{self, Services};
use super::engine::{Answer, Engine, EngineError, copy_streams};
use std::io::{self, Read, Write};
use std::path::Path;
use std::time::Duration;
use targets_core::threads;
use targets_linux::cluster::log::{self, Copying, Stamps};

/// So many lines from before the run are searched for status lines: they may say who leads.
const EARLIER_LINES: u32 = 10_000;

const ATTACH_AGAIN_AFTER: Duration = Duration::from_millis(20);

const WHAT: &str = "forward a container's output";

/// A connection on which a container's output arrives.
pub(super) struct Output {
    coming: Answer,
    earlier: Option<Answer>,
    /// What a service of a project that the run started has printed since it was created.
    start_up: Option<Answer>,
    /// With a terminal (`tty: true`) there is one stream, without frames.
    has_terminal: bool,
}

pub(super) fn attach(engine: &Engine, container: &str) -> Result<Answer, EngineError> {
    let path = format!("/containers/{container}/attach?stream=1&stdout=1&stderr=1");
    engine.send(WHAT, "POST", &path, "text/plain", &[])
}

impl Output {
    /// Receives what the container prints from now on, whatever its logging driver is.
    pub(super) fn attach(engine: &Engine, container: &str) -> Result<Self, EngineError> {
        let has_terminal = engine.inspect(container)?["Config"]["Tty"] == true;
        let coming = attach(engine, container)?;
        Ok(Self { coming, earlier: None, start_up: None, has_terminal })
    }

    /// Also asks for the status lines from before the run. They are not logged: a crash in an
    /// earlier run is no evidence in this one.
    pub(super) fn recall_earlier(&mut self, engine: &Engine, container: &str) {
        let path = format!("/containers/{container}/logs?stdout=1&tail={EARLIER_LINES}");
        // The engine cannot read the logs of every logging driver.
        self.earlier =
            engine.send(WHAT, "GET", &path, "text/plain", &[]).ok().filter(Answer::is_fine);
    }

    /// Also asks for the output so far, for the log. A line that is printed just now may come
    /// twice.
    pub(super) fn recall_start_up(&mut self, engine: &Engine, container: &str) {
        let path = format!("/containers/{container}/logs?stdout=1&stderr=1&timestamps=1");
        self.start_up =
            engine.send(WHAT, "GET", &path, "text/plain", &[]).ok().filter(Answer::is_fine);
    }

    /// Copies the output until the container stops. Both streams share the log, as those of a local
    /// process do. The standard output of a node that the run created holds only status lines.
    pub(super) fn copy(
        self,
        path: &Path,
        is_service: bool,
        mut status: impl Write + Send + 'static,
    ) -> io::Result<Copying> {
        let path = path.to_owned();
        Copying::spawn("output", move || self.copy_here(&path, is_service, &mut status))
    }

    fn copy_here(mut self, path: &Path, is_service: bool, status: &mut impl Write) {
        // A connection that breaks has ended; the engine reports the container's end.
        if let Some(earlier) = self.earlier.take() {
            let _ = split(earlier.body, self.has_terminal, &mut *status, io::sink());
        }
        self.copy_start_up(path);
        let open = || log::open_with(path, Stamps::Added);
        let _ =
            split(self.coming.body, self.has_terminal, Tee(is_service.then(open), status), open());
    }

    fn copy_start_up(&mut self, path: &Path) {
        if let Some(start_up) = self.start_up.take() {
            let open = || log::open_with(path, Stamps::Included);
            let _ = split(start_up.body, self.has_terminal, open(), open());
        }
    }
}

/// Keeps the output of the project's services that are not nodes, such as a proxy or a coordinator.
/// A log that cannot be had is no reason to fail the run.
pub(super) fn keep_other_services(services: &Services, directory: &Path) {
    let Ok(engine) = Engine::find() else { return };
    // Those that have set a new project up, and ended, are part of this run too.
    let is_temporary = services.is_temporary();
    for (name, container) in compose::others(&engine, services, is_temporary).unwrap_or_default() {
        let Ok(mut output) = Output::attach(&engine, &container) else { continue };
        if is_temporary {
            output.recall_start_up(&engine, &container);
        }
        let (engine, path) =
            (engine.clone(), directory.join(format!("{}.log", name.replace('/', "-"))));
        let _ = std::fs::create_dir_all(directory);
        threads::spawn("output", move || {
            loop {
                // The engine refuses while a container is paused or restarts.
                let pause = if output.coming.is_fine() {
                    ATTACH_AGAIN_AFTER
                } else {
                    10 * ATTACH_AGAIN_AFTER
                };
                if output.coming.is_fine() {
                    output.copy_here(&path, true, &mut io::sink());
                }
                // Attaching to a stopped container waits for its next start.
                std::thread::sleep(pause);
                let Ok(next) = Output::attach(&engine, &container) else { return };
                output = next;
            }
        });
    }
}

fn split(
    mut from: impl Read,
    has_terminal: bool,
    mut stdout: impl Write,
    stderr: impl Write,
) -> io::Result<()> {
    match has_terminal {
        true => io::copy(&mut from, &mut stdout).map(drop),
        false => copy_streams(from, stdout, stderr),
    }
}

/// Writes to a log, if there is one, and to a second writer.
struct Tee<L, W>(Option<L>, W);

impl<L: Write, W: Write> Write for Tee<L, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(log) = &mut self.0 {
            log.write_all(bytes)?;
        }
        self.1.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.1.flush()
    }
}
