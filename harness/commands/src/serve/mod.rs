//! `tribunal serve`: a store or a suite's folder in a browser of this machine. It only reads.
//!
//! ```text
//!   loopback socket --bytes--> request --path--> a file below the folder, or a page made of it
//! ```
//!
//! The server is small enough to stand here: a library would bring dozens of crates for answers to
//! `GET`.

mod answer;
mod request;

use crate::cli::ServeArgs;
use answer::Answer;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::say;
use harness_run::runner::interrupt::Interrupts;
use std::fs;
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// More requests at once than a browser makes are turned away.
const AT_ONCE_MAX: usize = 32;

/// The longest request: a browser's, with all that it sends along.
const REQUEST_BYTES_MAX: usize = 16 << 10;

/// How long a client may take to ask and to listen.
const PATIENCE: Duration = Duration::from_secs(10);

/// How often it is looked whether somebody asks, or wants an end.
const POLL: Duration = Duration::from_millis(20);

/// Answers until Ctrl-C.
pub(super) fn serve(args: &ServeArgs) -> Result<Ending, Failure> {
    let folder = args.folder.as_ref().unwrap_or(&args.store.store);
    let root = fs::canonicalize(folder).map_err(|error| {
        let folder = folder.display();
        Failure::Usage(format!("{folder}: {error}\nspecify a store or a suite's output directory"))
    })?;
    let refused = |error| {
        Failure::SetUp(format!(
            "cannot listen on port {}: {error}; choose another with --port",
            args.port
        ))
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, args.port)).map_err(refused)?;
    listener.set_nonblocking(true).map_err(refused)?;
    let address = listener.local_addr().map_err(refused)?;
    let interrupts = Interrupts::for_command()?;
    say(&format!("http://{address}/  serving {}; press Ctrl-C to stop", root.display()));
    let busy = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        while !interrupts.interrupted() {
            match listener.accept() {
                Ok((client, _)) if busy.load(Ordering::Relaxed) < AT_ONCE_MAX => {
                    busy.fetch_add(1, Ordering::Relaxed);
                    scope.spawn(|| {
                        // Whoever goes away before the answer has no use for an error.
                        let _ = converse(client, &root);
                        busy.fetch_sub(1, Ordering::Relaxed);
                    });
                }
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => std::thread::sleep(POLL),
                Err(_) => std::thread::sleep(POLL),
            }
        }
    });
    Ok(Ending::Valid)
}

/// One question, one answer.
fn converse(mut client: TcpStream, root: &Path) -> std::io::Result<()> {
    client.set_nonblocking(false)?;
    client.set_read_timeout(Some(PATIENCE))?;
    client.set_write_timeout(Some(PATIENCE))?;
    let mut text = Vec::new();
    let mut part = [0; 2048];
    while !text.windows(4).any(|end| end == b"\r\n\r\n") && text.len() < REQUEST_BYTES_MAX {
        match client.read(&mut part)? {
            0 => break,
            length => text.extend_from_slice(&part[..length]),
        }
    }
    let asked = request::read(&text);
    let Answer { status, kind, policy, mut body, length, location } = match &asked {
        Ok(asked) => answer::answer(root, &asked.path),
        Err(status) => Answer::plain(status),
    };
    let location = location.map_or(String::new(), |place| format!("Location: {place}\r\n"));
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {length}\r\n{location}\
         Content-Security-Policy: {policy}\r\nX-Content-Type-Options: nosniff\r\n\
         X-Frame-Options: DENY\r\nReferrer-Policy: no-referrer\r\nCache-Control: no-store\r\n\
         Cross-Origin-Opener-Policy: same-origin\r\nConnection: close\r\n\r\n"
    );
    client.write_all(head.as_bytes())?;
    if asked.is_ok_and(|asked| asked.wants_body) {
        std::io::copy(&mut body, &mut client)?;
    }
    client.flush()
}
