//! Adds a tunnel to a running `ssh`. `ClearAllForwardings` drops the user's forwardings, but also
//! an `-L` on the same command line, so ours is requested through a private control socket.

use super::transport::Tunnel;
use std::io;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

const LOGIN_WITHIN: Duration = Duration::from_secs(60);

/// Dropping it removes the socket; the connection and its tunnel stay.
pub(super) struct ControlSocket {
    directory: PathBuf,
}

impl ControlSocket {
    pub(super) fn create() -> io::Result<Self> {
        // `TMPDIR` may be too long for the address of a socket.
        let create = |parent: PathBuf| nix::unistd::mkdtemp(&parent.join("tribunal-ssh-XXXXXX"));
        Ok(Self { directory: create("/tmp".into()).or_else(|_| create(std::env::temp_dir()))? })
    }

    fn path(&self) -> PathBuf {
        self.directory.join("socket")
    }

    /// A shared or persistent master would keep the tunnel after the run.
    pub(super) fn master_options(&self) -> Vec<String> {
        let path = format!("-S{}", self.path().display());
        vec!["-oControlMaster=yes".to_owned(), "-oControlPersist=no".to_owned(), path]
    }

    pub(super) fn forward(
        &self,
        program: &str,
        master: &mut Child,
        tunnel: Tunnel,
    ) -> io::Result<()> {
        let began = Instant::now();
        while !self.path().exists() {
            if master.try_wait()?.is_some() {
                // The caller reads its output, which says why.
                return Ok(());
            }
            if began.elapsed() > LOGIN_WITHIN {
                return Err(io::Error::other(format!(
                    "ssh did not log in within {LOGIN_WITHIN:?}"
                )));
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        let Tunnel { listener, to } = tunnel;
        let forwarding = format!("-L{}:{}", listener.local_addr()?, std::net::SocketAddr::from(to));
        drop(listener);
        let mut command = Command::new(program);
        command.args(["-F/dev/null", "-Oforward", &forwarding, "-S"]).arg(self.path());
        // The destination is required, but only the socket is used.
        let output = command.arg("unused.invalid").output()?;
        if output.status.success() {
            return Ok(());
        }
        let why = String::from_utf8_lossy(&output.stderr);
        Err(io::Error::other(format!("cannot open the SSH tunnel: {}", why.trim())))
    }
}

impl Drop for ControlSocket {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}
