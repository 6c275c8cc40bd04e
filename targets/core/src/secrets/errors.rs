//! Masks the errors of operations where they are stored or shown. Checks get them as they are.

use super::{End, Secrets, registered};
use checkers_core::client_error::ClientError;
use std::borrow::Cow;

/// An error without its secrets. Clients shorten what they quote, so it may end within one.
pub fn mask_error(error: &str) -> Cow<'_, str> {
    registered().unwrap_or_default().mask_error(error)
}

/// Shortens a text for an error, without changing what is left of it. A secret that the cut would
/// split is left out, because its beginning alone may not be recognized.
pub fn shorten_error(text: &str, chars_max: usize) -> Cow<'_, str> {
    registered().unwrap_or_default().shorten_error(text, chars_max)
}

impl Secrets {
    pub(super) fn mask_error<'a>(&self, error: &'a str) -> Cow<'a, str> {
        // A secret may equal one of the words that give the code.
        let ClientError { label, details: text, .. } = ClientError::parse(error);
        match self.mask_with_credentials(text, End::Cut) {
            Cow::Borrowed(_) => Cow::Borrowed(error),
            Cow::Owned(masked) => Cow::Owned(format!("{label}{masked}")),
        }
    }

    pub(super) fn shorten_error<'a>(&self, text: &'a str, chars_max: usize) -> Cow<'a, str> {
        let Some((limit, _)) = text.char_indices().nth(chars_max) else { return text.into() };
        let masked = self.mask_with_credentials(text, End::Whole);
        let is_safe_cut = |end: &usize| {
            text.get(..*end)
                .is_some_and(|it| masked.starts_with(&*self.mask_with_credentials(it, End::Whole)))
        };
        format!("{}...", &text[..(0..=limit).rfind(is_safe_cut).unwrap_or(0)]).into()
    }
}
