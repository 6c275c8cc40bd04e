//! Whether a PostgreSQL server lets anybody in. It listens before: while it starts, and while it
//! mends what a crash has left.

use std::io::{self, Read, Write};

/// The version of the protocol, 3.0, and who wants to come in: a user that most servers have.
const STARTUP: &[u8] = b"\0\x03\0\0user\0postgres\0\0";

/// How an error says `cannot_connect_now`.
const NOT_YET: &[u8] = b"C57P03\0";

/// Knocks, and goes away again. Whoever asks for a password, or refuses one, is there.
///
/// Source: <https://www.postgresql.org/docs/current/protocol-flow.html> (Start-up)
pub(super) fn lets_in(mut server: impl Read + Write) -> io::Result<bool> {
    let length = u32::try_from(STARTUP.len() + 4).map_err(io::Error::other)?;
    server.write_all(&[&length.to_be_bytes(), STARTUP].concat())?;
    let mut answer = [0; 512];
    let length = server.read(&mut answer)?;
    let is_refused = answer[..length].windows(NOT_YET.len()).any(|window| window == NOT_YET);
    Ok(length > 0 && !is_refused)
}

#[cfg(test)]
mod tests {
    use super::lets_in;
    use std::io::{self, Cursor, Read, Write};

    /// A server that says the same to everybody.
    struct Server(Cursor<&'static [u8]>, Vec<u8>);

    impl Read for Server {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            self.0.read(buffer)
        }
    }

    impl Write for Server {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.1.write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_server_that_is_starting_lets_nobody_in() {
        for (said, wanted) in [
            (&b"R\0\0\0\x08\0\0\0\0"[..], true),
            (b"E\0\0\0\x20SFATAL\0C28P01\0Mpassword\0\0", true),
            (b"E\0\0\0\x20SFATAL\0C57P03\0Mstarting up\0\0", false),
            (b"", false),
        ] {
            let mut server = Server(Cursor::new(said), Vec::new());
            let answer = lets_in(&mut server).unwrap();
            assert_eq!(answer, wanted, "{said:?}");
            assert_eq!(usize::from(server.1[3]), server.1.len(), "it says how long it is");
        }
    }
}
