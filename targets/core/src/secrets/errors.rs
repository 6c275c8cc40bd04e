//! Masks the errors of operations where they are stored or shown. Checks get them as they are.

use super::credentials::credentials_in;
use super::{Secrets, registered};
use checkers_core::integrity::is_unreadable;
use checkers_core::logins::server_reason;
use checkers_core::watch::COMPACTED;
use std::borrow::Cow;

/// An error without its secrets. Clients shorten what they quote, so it may end within one.
pub fn mask_error(error: &str) -> Cow<'_, str> {
    registered().unwrap_or_default().mask_error(error)
}

/// Shortens a text for an error, without changing what is left of it. A credential that the cut
/// would split is left out, because its syntax would no longer give it away.
pub fn shorten_error(text: &str, chars_max: usize) -> Cow<'_, str> {
    let Some((end, _)) = text.char_indices().nth(chars_max) else { return Cow::Borrowed(text) };
    let split = credentials_in(text).into_iter().find(|it| it.start < end && end <= it.end);
    Cow::Owned(format!("{}...", &text[..split.map_or(end, |it| it.start)]))
}

impl Secrets {
    pub(super) fn mask_error<'a>(&self, error: &'a str) -> Cow<'a, str> {
        let (label, text) = error.split_at(label_length(error));
        match self.mask_shortened(text) {
            masked if masked == text => Cow::Borrowed(error),
            masked => Cow::Owned(format!("{label}{masked}")),
        }
    }
}

/// The length of the words with which a client says what kind of error this is. A secret may equal
/// one of them.
fn label_length(error: &str) -> usize {
    if let Some(reason) = server_reason(error) {
        error.len() - reason.len()
    } else if is_unreadable(error) {
        error.find(": ").map_or(0, |at| at + 2)
    } else if error.starts_with(COMPACTED) {
        COMPACTED.len()
    } else {
        0
    }
}
