//! The errors of operations that mean more than a failure.
//!
//! Client programs and the histories of other tools give an error as text, so that is its form
//! everywhere: a code, and then any details. Only this module takes it apart.

use std::time::Duration;

/// What an error says about the system or the test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorCode {
    /// A compare-and-set has found another value.
    Mismatch,
    /// Another operation came first.
    Conflict,
    /// Another client has the lock.
    Held,
    /// The queue has no message.
    Empty,
    /// The key does not exist, as Maelstrom nodes say it.
    MissingKey,
    /// The events that a watch asks for are gone.
    Compacted,
    /// The node has rejected the login.
    NoLogin,
    /// A status 401 that no login can answer. A server that is still creating its users sends it
    /// too, so a run that is starting waits for it to end.
    Unauthorized,
    /// The node's certificate is not the one that was expected.
    Untrusted,
    /// The login has succeeded, and the server refuses what the client then needs.
    SetUpRefused,
    /// The server lacks the SQL form that a transaction has drawn.
    UnsupportedSql,
    /// A successful response has no readable value.
    Unreadable,
    /// The response exceeds the client's limit.
    TooLong,
    /// The client program has ended during the operation.
    ProgramExited,
    Other,
}

/// The words with which an error of each code begins.
const LABELS: [(ErrorCode, &str); 14] = [
    (ErrorCode::Mismatch, "mismatch"),
    (ErrorCode::Conflict, "conflict"),
    (ErrorCode::Held, "held"),
    (ErrorCode::Empty, "empty"),
    (ErrorCode::MissingKey, "error 20"),
    (ErrorCode::Compacted, "compacted"),
    (ErrorCode::NoLogin, "no login"),
    (ErrorCode::Unauthorized, "unauthorized"),
    (ErrorCode::Untrusted, NOT_TRUSTED),
    (ErrorCode::SetUpRefused, "the server refuses the client's set-up"),
    (ErrorCode::UnsupportedSql, "the server does not support the SQL form"),
    (ErrorCode::Unreadable, "unreadable response"),
    (ErrorCode::TooLong, TOO_LONG),
    (ErrorCode::ProgramExited, PROGRAM_HAS_EXITED),
];

/// The errors that need no details.
pub const NOT_TRUSTED: &str =
    "TLS handshake failed: check that the certificate is signed by ca and valid for this name";
pub const TOO_LONG: &str = "the response is too long";
pub const PROGRAM_HAS_EXITED: &str = "the client program has exited";

/// How the error of a failed dequeue ends if it may have received a message that it did not
/// acknowledge.
pub const MAY_HAVE_RECEIVED: &str = "; a message may have been received";

const RETRY_AFTER: &str = ", retry after ";

impl ErrorCode {
    pub fn of(error: &str) -> Self {
        ClientError::parse(error).code
    }

    /// The text of an error with this code.
    pub fn with(self, details: impl std::fmt::Display) -> String {
        match LABELS.iter().find(|(code, _)| *code == self) {
            Some((Self::UnsupportedSql, label)) => format!("{label} {details}"),
            Some((_, label)) => format!("{label}: {details}"),
            None => details.to_string(),
        }
    }

    /// Whether the system has worked as it should, and its answer is no.
    pub fn is_refusal(self) -> bool {
        matches!(self, Self::Mismatch | Self::Conflict | Self::Held)
    }

    /// Whether the credentials were rejected.
    pub fn is_rejection(self) -> bool {
        matches!(self, Self::NoLogin | Self::Unauthorized)
    }

    /// Whether asking again cannot help.
    pub fn is_permanent(self) -> bool {
        matches!(self, Self::NoLogin | Self::Untrusted | Self::SetUpRefused)
    }
}

/// An error with its parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientError<'a> {
    pub code: ErrorCode,
    /// The words that give the code, with their separator. They never hold a secret.
    pub label: &'a str,
    /// The rest of the text.
    pub details: &'a str,
}

impl<'a> ClientError<'a> {
    pub fn parse(text: &'a str) -> Self {
        let labelled = LABELS.iter().find_map(|&(code, label)| {
            let rest = text.strip_prefix(label)?;
            Some((code, details_after_label(code, rest)?))
        });
        let (code, details) = labelled.unwrap_or_else(|| (code_without_label(text), text));
        Self { code, label: &text[..text.len() - details.len()], details }
    }

    /// What the server said, if it has rejected the credentials.
    pub fn rejection(self) -> Option<&'a str> {
        self.code.is_rejection().then_some(self.details)
    }

    /// How long the server wants a retry to wait; see [`with_retry_after`].
    pub fn retry_after(self) -> Option<Duration> {
        let (_, pause) = self.details.rsplit_once(RETRY_AFTER)?;
        pause.strip_suffix(" s")?.parse().ok().map(Duration::from_secs)
    }

    /// Whether it is an answer to this function: the system was there, and said no.
    pub fn is_refusal_of(self, function: &str) -> bool {
        matches!(self.code, ErrorCode::Mismatch | ErrorCode::Held)
            || self.label.is_empty()
                && (BUNDLED_REFUSALS.contains(&self.details)
                    || function == "cas" && HTTP_MISMATCHES.contains(&self.details))
    }

    /// Whether a client program has found the response to be wrong, rather than unreadable.
    pub fn is_wrong_answer(self) -> bool {
        self.code == ErrorCode::Unreadable && self.details.starts_with(WRONG)
    }

    /// See [`MAY_HAVE_RECEIVED`].
    pub fn may_have_received(self) -> bool {
        self.details.ends_with(MAY_HAVE_RECEIVED)
    }

    /// The error without the server's own words, if an SQL form is unsupported.
    pub fn unsupported_form(self) -> Option<String> {
        let (form, _) =
            self.details.split_once(':').filter(|_| self.code == ErrorCode::UnsupportedSql)?;
        Some(format!("{}{form}", self.label))
    }
}

/// Follows that prefix if a client program has judged the response itself.
pub(crate) const WRONG: &str = "wrong answer: ";

/// How the bundled locks and transactions say no.
const BUNDLED_REFUSALS: [&str; 5] =
    ["changed", "not held", "old sequencer", "not decided yet", "this node has made up its mind"];

/// How an HTTP client records a compare-and-set that found another value.
const HTTP_MISMATCHES: [&str; 3] = ["answered 200", "answered 409", "answered 412"];

/// Nothing if the label only happens to begin the text, as in `empty reply from server`.
fn details_after_label(code: ErrorCode, rest: &str) -> Option<&str> {
    match code {
        ErrorCode::Conflict | ErrorCode::Compacted | ErrorCode::UnsupportedSql => {
            Some(rest.trim_start_matches([':', ' ']))
        }
        // Servers use these words for other things, too.
        ErrorCode::Empty => rest.is_empty().then_some(rest),
        ErrorCode::NoLogin | ErrorCode::Unauthorized | ErrorCode::Unreadable => {
            rest.strip_prefix(": ")
        }
        _ if rest.is_empty() => Some(rest),
        _ => rest.strip_prefix(':').map(str::trim_start),
    }
}

/// The words of HTTP, of Jepsen's queues, and of libraries that wrap a client's error in their own.
fn code_without_label(text: &str) -> ErrorCode {
    match text {
        "answered 409" | "answered 412" => ErrorCode::Conflict,
        ":empty" | ":exhausted" | "exhausted" => ErrorCode::Empty,
        _ if text.ends_with(TOO_LONG) => ErrorCode::TooLong,
        _ => ErrorCode::Other,
    }
}

/// An error that also says how long its server wants a retry to wait.
pub fn with_retry_after(error: &str, seconds: u64) -> String {
    format!("{error}{RETRY_AFTER}{seconds} s")
}

#[cfg(test)]
mod tests {
    use super::{ClientError, Duration, ErrorCode, LABELS, with_retry_after};

    #[test]
    fn every_code_is_read_back_with_its_details() {
        for (code, _) in LABELS.into_iter().filter(|(code, _)| *code != ErrorCode::Empty) {
            let text = with_retry_after(&code.with("it holds 13"), 2);
            let error = ClientError::parse(&text);
            assert_eq!((error.code, error.details), (code, "it holds 13, retry after 2 s"));
            assert_eq!(error.retry_after(), Some(Duration::from_secs(2)));
        }
    }

    #[test]
    fn a_word_of_another_sentence_is_no_code() {
        for text in ["empty reply from server", "held up", "mismatched types", "error 200: no"] {
            assert_eq!(ErrorCode::of(text), ErrorCode::Other, "{text}");
        }
        assert_eq!(["empty", ":exhausted"].map(ErrorCode::of), [ErrorCode::Empty; 2]);
    }

    proptest::proptest! {
        #[test]
        fn the_label_and_the_details_are_the_whole_text(text in "(held|conflict|no login|é)[: é]{0,4}") {
            let error = ClientError::parse(&text);
            assert_eq!([error.label, error.details].concat(), text);
        }
    }
}
