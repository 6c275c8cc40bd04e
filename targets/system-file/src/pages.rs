//! Reads a listing as services print it: in pages, and as JSON. Pure.

use super::effects::Effects;
use serde_json::Value;
use targets_clients::drivers::Page;

/// A line of a listing that keeps a missing value from counting as lost.
pub const PARTIAL_LISTING: &str =
    "the listing may have a further page; set `next` or `complete = true` in [effects]";

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum PageError {
    #[error("`pointer` and `next` need JSON, but the output is not JSON")]
    NotJson,
    #[error("the output has nothing at {0}")]
    NoMember(String),
    #[error("the next page is not given as a URL")]
    NotUrl,
}

/// The values of one page, one on each line, and the reference to the next page.
pub(super) fn read(
    effects: &Effects,
    page: Page,
    is_first: bool,
) -> Result<(String, Option<String>), PageError> {
    let linked = page.headers.get("link").and_then(|links| next_link(links));
    if effects.pointer.is_none() && effects.next.is_none() {
        return Ok((page.text + "\n", linked));
    }
    let (document, other_text) = find_json(&page.text).ok_or(PageError::NotJson)?;
    let (mut values, pointer) = (Vec::new(), effects.pointer.as_deref().unwrap_or_default());
    select(&document, pointer, &mut values).ok_or_else(|| PageError::NoMember(pointer.into()))?;
    let reference = effects.next.as_ref().and_then(|it| document.pointer(it));
    let next = match reference {
        Some(Value::String(url)) => Some(url.clone()).filter(|it| !it.is_empty()),
        Some(Value::Null) | None => linked,
        Some(_) => return Err(PageError::NotUrl),
    };
    let is_understood = effects.complete || !is_first || reference.is_some() || next.is_some();
    let partial = (!is_understood && has_other_members(&document, pointer))
        .then(|| PARTIAL_LISTING.to_owned());
    let lines = values.into_iter().map(Value::to_string).chain(partial).chain([other_text]);
    Ok((lines.map(|line| line + "\n").collect(), next))
}

/// The path and the query that a reference leads to. Its host is ignored: a service often names
/// its public address, and a listing must not leave the cluster.
pub(super) fn resolve(path: &str, reference: &str) -> Result<String, PageError> {
    if !reference.contains(['/', '?']) {
        return Err(PageError::NotUrl);
    }
    let url = url::Url::parse(&format!("http://node{path}")).and_then(|it| it.join(reference));
    let url = url.map_err(|_| PageError::NotUrl)?;
    // The request is a template, so the service must not be able to name a placeholder.
    let target = &url[url::Position::BeforePath..url::Position::AfterQuery];
    Ok(target.replace('{', "%7B").replace('}', "%7D"))
}

/// The target with the relation `next` (RFC 8288).
fn next_link(links: &str) -> Option<String> {
    links.split('<').filter_map(|link| link.split_once('>')).find_map(|(target, parameters)| {
        let (_, relations) = parameters.split_once("rel=")?;
        let mut relations = relations.split(';').next()?.split([' ', '"', ',']);
        relations.any(|it| it.eq_ignore_ascii_case("next")).then(|| target.to_owned())
    })
}

/// The first line that begins a JSON document, and the warnings around it.
fn find_json(text: &str) -> Option<(Value, String)> {
    let text = text.trim_start_matches('\u{feff}').trim_start();
    let starts = [0].into_iter().chain(text.match_indices('\n').map(|(at, _)| at + 1));
    // A warning may begin with a bracket too. Each attempt may read the whole text.
    starts.filter(|at| text[*at..].starts_with(['{', '['])).take(8).find_map(|at| {
        let mut stream = serde_json::Deserializer::from_str(&text[at..]).into_iter();
        let document = stream.next()?.ok()?;
        Some((document, [&text[..at], &text[at + stream.byte_offset()..]].concat()))
    })
}

fn select<'a>(value: &'a Value, pointer: &str, found: &mut Vec<&'a Value>) -> Option<()> {
    let (before, after) = pointer.split_once("/*").unwrap_or((pointer, ""));
    match value.pointer(before)? {
        Value::Array(elements) => elements.iter().try_for_each(|it| select(it, after, found)),
        // Go encodes an empty slice as `null`.
        Value::Null => Some(()),
        value if before == pointer => {
            found.push(value);
            Some(())
        }
        _ => None,
    }
}

/// Whether the objects around the values have anything else, which could announce a further page.
fn has_other_members(document: &Value, pointer: &str) -> bool {
    let around = pointer
        .match_indices('/')
        .map_while(|(at, _)| document.pointer(&pointer[..at])?.as_object());
    around.into_iter().any(|members| members.values().filter(|it| !it.is_null()).count() > 1)
}

#[cfg(test)]
mod tests {
    use super::{Page, PageError, read, resolve};
    use serde_json::{Value, from_value, json};

    fn lines(effects: Value, text: &str, links: &str) -> Result<String, PageError> {
        let page = Page {
            text: text.to_owned(),
            status: 200,
            headers: [("link".to_owned(), links.to_owned())].into(),
        };
        let (values, next) = read(&from_value(effects).unwrap(), page, true)?;
        Ok(Vec::from_iter(values.split_whitespace().chain(next.as_deref())).join(" "))
    }

    #[test]
    fn values_and_the_next_page_are_found() {
        let ids = || json!({"pointer": "/data/*/id", "next": "/next"});
        for (effects, text, links, expected) in [
            (json!({}), "[1]", r#"</a,b>; rel="prev", </c>; rel="next last""#, "[1] /c"),
            (json!({}), "[1]", r#"</a>; rel=prev; title="next""#, "[1]"),
            (ids(), r#"{"data": [{"id": 1}, {"id": "2"}], "next": "?p=2"}"#, "", "1 \"2\" ?p=2"),
            (ids(), "[old]\n{\"data\": null, \"next\": null}", "", "[old]"),
            (json!({"pointer": "/ids"}), r#"{"ids": [1, 2], "cursor": null}"#, "", "1 2"),
            (json!({"pointer": "/ids", "complete": true}), r#"{"ids": [1], "ok": 1}"#, "", "1"),
        ] {
            assert_eq!(lines(effects, text, links).as_deref(), Ok(expected));
        }
        let partial = lines(ids(), r#"{"data": [], "last": false}"#, "");
        assert!(partial.unwrap().contains("further page"));
        assert_eq!(lines(ids(), "1", ""), Err(PageError::NotJson));
        assert!(matches!(lines(ids(), r#"{"data": [{}]}"#, ""), Err(PageError::NoMember(_))));
    }

    #[test]
    fn the_next_page_is_on_the_same_node_and_names_no_placeholder() {
        for (reference, expected) in [
            ("?page=2", "/v1/orders?page=2"),
            ("https://shop.example/v2?after={env:KEY}", "/v2?after=%7Benv:KEY%7D"),
        ] {
            assert_eq!(resolve("/v1/orders?page=1", reference).as_deref(), Ok(expected));
        }
        assert_eq!(resolve("/orders", "cursor17"), Err(PageError::NotUrl));
    }
}
