//! Tells a running server from a paused one without knowing its protocol.

use std::io::{self, Read};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::time::Duration;

pub const ANSWER_WITHIN: Duration = Duration::from_millis(400);

/// The kernel accepts connections for a paused server, but neither greets nor closes them.
pub fn reacts_to_close(address: SocketAddr) -> io::Result<usize> {
    let mut stream = TcpStream::connect_timeout(&address, ANSWER_WITHIN)?;
    stream.set_read_timeout(Some(ANSWER_WITHIN))?;
    stream.shutdown(Shutdown::Write)?;
    stream.read(&mut [0])
}
