//! The errors of operations that mean more than a failure. The released `Outcome` holds only text.

/// How a client's error begins if a node has rejected its login. The server's reason follows.
pub const REFUSED: &str = "no login: ";

/// The same for a status 401 that no login can answer. A server that is still creating its users
/// sends it too, so a run that is starting waits for it to end.
pub const UNAUTHORIZED: &str = "unauthorized: ";

/// How the error of a failed dequeue ends if it may have received a message that it did not
/// acknowledge.
pub const MAY_HAVE_RECEIVED: &str = "; a message may have been received";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind<'a> {
    /// With what the server said.
    CredentialsRejected(&'a str),
    /// Another client has the lock.
    LockHeld,
    /// Another operation came first.
    Conflict,
    /// A compare-and-set has found another value.
    Mismatch,
    Other,
}

impl<'a> ErrorKind<'a> {
    pub fn of(error: &'a str) -> Self {
        match error {
            "held" => Self::LockHeld,
            "mismatch" => Self::Mismatch,
            "answered 409" | "answered 412" => Self::Conflict,
            _ if error.starts_with("conflict") => Self::Conflict,
            _ => server_reason(error).map_or(Self::Other, Self::CredentialsRejected),
        }
    }
}

/// Whether an operation's error says that the credentials were rejected.
pub fn is_rejection(error: &str) -> bool {
    server_reason(error).is_some()
}

/// What the server said, if the error is a rejection.
pub fn server_reason(error: &str) -> Option<&str> {
    error.strip_prefix(REFUSED).or_else(|| error.strip_prefix(UNAUTHORIZED))
}
