//! Reads what the runtimes of nodes print when they crash.

/// Go exits in the same way after these as after a failure of its runtime, which parking may cause.
const GO_PROGRAM_ERRORS: [&str; 3] = ["panic: ", "concurrent map ", "sync: "];

/// Whether a log shows that the program itself has failed, so that the tracer is not to blame.
pub(crate) fn reports_program_error(lines: &[String]) -> bool {
    lines.iter().any(|line| GO_PROGRAM_ERRORS.iter().any(|error| line.contains(error)))
}

/// Whether the lines of a crash report name `ECONNRESET` or `EPIPE`, by their symbols or by the
/// descriptions of strerror(3), which runtimes copy, or Python's errors for a closed connection.
/// The general errors for the end of a file do not count, since a torn file causes them too.
pub fn reports_hang_up(lines: &[String]) -> bool {
    let Some(message) = lines.last() else { return false };
    let names = ["ECONNRESET", "EPIPE", "ConnectionReset", "BrokenPipe"];
    let descriptions = ["Connection reset", "connection reset", "Broken pipe", "broken pipe"];
    let closed = ["IncompleteReadError", "RemoteDisconnected"];
    names.into_iter().chain(descriptions).chain(closed).any(|error| {
        let is_whole = |(at, _): (usize, &str)| {
            !message[at + error.len()..].starts_with(|next: char| next.is_ascii_lowercase())
        };
        message.match_indices(error).any(is_whole)
    })
}
