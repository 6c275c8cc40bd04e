//! Sentences that were written for a terminal, with `code` in backticks, as HTML.

use askama::Template;

#[derive(Template)]
#[template(path = "prose.html")]
pub(crate) struct Prose<'a> {
    /// Text and code in turn.
    parts: Vec<&'a str>,
}

/// The template escapes every part.
impl askama::filters::HtmlSafe for Prose<'_> {}

/// Backticks that do not pair up are data, and stay.
pub(crate) fn html(text: &str) -> Prose<'_> {
    let parts = Vec::from_iter(text.split('`'));
    Prose { parts: if parts.len().is_multiple_of(2) { vec![text] } else { parts } }
}

#[cfg(test)]
mod tests {
    use super::html;

    #[test]
    fn paired_backticks_become_code_and_markup_stays_text() {
        let expected = "<bdi>&#60;a <code class=\"inline\">&#60;b</code></bdi>";
        assert_eq!(html("<a `<b`").to_string(), expected);
        assert_eq!(html("a ` b").to_string(), "<bdi>a ` b</bdi>");
    }
}
