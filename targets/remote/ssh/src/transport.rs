//! What the ways to reach a host have in common.

use super::progress::Upload;
use std::io;
use std::net::{IpAddr, TcpListener};
use std::os::unix::net::UnixStream;

/// A way to run `sh` on a host.
pub(super) trait Transport {
    /// Runs a script with this input, and gives its standard output and standard error.
    fn run(&self, script: &str, input: &Upload<'_>) -> io::Result<(String, String)>;

    /// Runs a script whose input and output are the socket that it gives.
    fn start(self: Box<Self>, script: &str, tunnel: Option<Tunnel>) -> io::Result<UnixStream>;
}

/// Where clients connect, and where they want to go.
pub(super) struct Tunnel {
    pub(super) listener: TcpListener,
    pub(super) to: (IpAddr, u16),
}
