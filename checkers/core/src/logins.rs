//! How the error of an operation says that its credentials were rejected.

/// How a client's error begins if a node has rejected its login. The server's reason follows.
pub const REFUSED: &str = "no login: ";

/// The same for a status 401 that no login can answer. A server that is still creating its users
/// sends it too, so a run that is starting waits for it to end.
pub const UNAUTHORIZED: &str = "unauthorized: ";

/// Whether an operation's error says that the credentials were rejected.
pub fn is_rejection(error: &str) -> bool {
    server_reason(error).is_some()
}

/// What the server said, if the error is a rejection.
pub fn server_reason(error: &str) -> Option<&str> {
    error.strip_prefix(REFUSED).or_else(|| error.strip_prefix(UNAUTHORIZED))
}
