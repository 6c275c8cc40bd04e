//! Texts whose parts are drawn from the pools of `[workload.pools]`: `HSET {key} {field} {n}`.
//!
//! ```text
//!   {key}              a value of the pool `key`; the same one throughout a call
//!   {key.2}            another value of that pool
//!   {one-of:NX|XX|}    one of these texts, which may have placeholders too
//! ```

use serde_json::Value;
use std::collections::BTreeMap;
use targets_core::user_input::unknown_name;

/// The argument templates of a workload, by name. A list stands for one of its items.
pub type Pools = BTreeMap<String, Value>;

const CHOICE: &str = "{one-of:";

/// Choices nest at most this deep, and so do pools that refer to others.
pub const DEPTH_MAX: usize = 8;

#[derive(Clone, Debug, PartialEq)]
pub enum Part<'a> {
    /// With `{{` as it is written.
    Text(&'a str),
    /// A placeholder with the same label has the same value.
    Pool {
        name: &'a str,
        label: &'a str,
    },
    Choice {
        source: &'a str,
        alternatives: Vec<Vec<Part<'a>>>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TemplateError {
    #[error("{CHOICE} has no closing brace")]
    Unclosed,
    #[error("choices and pools may be nested at most {DEPTH_MAX} deep, and not in a cycle")]
    TooDeep,
    #[error("{0}; write {{{{ for a literal brace")]
    UnknownPool(String),
    #[error("the pool {0} is empty")]
    EmptyPool(String),
}

/// Other placeholders, such as `{env:NAME}`, and the braces of JSON remain text.
pub fn parse<'a>(text: &'a str, pools: &Pools) -> Result<Vec<Part<'a>>, TemplateError> {
    Parser { rest: text, pools }.sequence(0)
}

struct Parser<'a, 'b> {
    rest: &'a str,
    pools: &'b Pools,
}

impl<'a> Parser<'a, '_> {
    /// Within a choice, it stops before the end of an alternative.
    fn sequence(&mut self, depth: usize) -> Result<Vec<Part<'a>>, TemplateError> {
        let (mut parts, mut open_braces) = (Vec::new(), 0_usize);
        while let Some(first) = self.rest.chars().next() {
            if depth > 0 && open_braces == 0 && matches!(first, '|' | '}') {
                break;
            }
            if self.rest.starts_with(CHOICE) {
                parts.push(self.choice(depth + 1)?);
            } else if let Some((name, label)) = placeholder(self.rest)
                && self.pools.contains_key(name)
            {
                self.rest = &self.rest[label.len() + 2..];
                parts.push(Part::Pool { name, label });
            } else {
                open_braces = (open_braces + usize::from(first == '{'))
                    .saturating_sub(usize::from(first == '}'));
                let start = if self.rest.starts_with("{{") { 2 } else { first.len_utf8() };
                let end = self.rest[start..].find(['{', '|', '}']);
                let (text, rest) = self.rest.split_at(end.map_or(self.rest.len(), |at| start + at));
                self.rest = rest;
                parts.push(Part::Text(text));
            }
        }
        Ok(parts)
    }

    fn choice(&mut self, depth: usize) -> Result<Part<'a>, TemplateError> {
        if depth > DEPTH_MAX {
            return Err(TemplateError::TooDeep);
        }
        let (start, mut alternatives) = (self.rest, Vec::new());
        self.rest = &start[CHOICE.len()..];
        loop {
            alternatives.push(self.sequence(depth)?);
            let (separator, rest) = self.rest.split_at_checked(1).ok_or(TemplateError::Unclosed)?;
            self.rest = rest;
            if separator == "}" {
                let source = &start[..start.len() - rest.len()];
                return Ok(Part::Choice { source, alternatives });
            }
        }
    }
}

pub fn is_pool_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_".contains(c))
}

/// The name and the label of the `{name}` or `{name.2}` that a text begins with.
fn placeholder(text: &str) -> Option<(&str, &str)> {
    let inside = text.strip_prefix('{')?;
    let end = inside.find(|c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c))?;
    let label = inside[end..].starts_with('}').then_some(&inside[..end])?;
    let (name, number) = label.split_once('.').unwrap_or((label, "1"));
    (is_pool_name(name) && number.parse::<u32>().is_ok()).then_some((name, label))
}

/// Refuses a text that cannot be drawn, and one with a placeholder that is neither a pool nor one
/// of `others`.
pub fn check_text(text: &str, pools: &Pools, others: &[&str]) -> Result<(), TemplateError> {
    check_parts(&parse(text, pools)?, pools)?;
    let starts = text.split("{{").flat_map(|it| it.match_indices('{').map(|(at, _)| &it[at..]));
    let mut names = starts.filter_map(placeholder).map(|(name, _)| name);
    match names.find(|name| !pools.contains_key(*name) && !others.contains(name)) {
        Some(name) if pools.is_empty() => Err(TemplateError::UnknownPool(format!(
            "{{{name}}} needs an entry in [workload.pools]"
        ))),
        Some(name) => {
            let known = Vec::from_iter(pools.keys().cloned());
            Err(TemplateError::UnknownPool(unknown_name("pool", name, &known)))
        }
        None => Ok(()),
    }
}

fn check_parts(parts: &[Part<'_>], pools: &Pools) -> Result<(), TemplateError> {
    match pool_names(parts).into_iter().find(|name| pools[*name] == Value::Array(Vec::new())) {
        Some(name) => Err(TemplateError::EmptyPool(name.to_owned())),
        None => Ok(()),
    }
}

fn pool_names<'a>(parts: &[Part<'a>]) -> Vec<&'a str> {
    let names_in = |part: &Part<'a>| match part {
        Part::Text(_) => Vec::new(),
        Part::Pool { name, .. } => vec![*name],
        Part::Choice { alternatives, .. } => {
            alternatives.iter().flat_map(|it| pool_names(it)).collect()
        }
    };
    parts.iter().flat_map(names_in).collect()
}

/// The strings of an argument, in order.
pub fn texts_in(template: &Value) -> Vec<&str> {
    match template {
        Value::String(text) => vec![text],
        Value::Array(parts) => parts.iter().flat_map(texts_in).collect(),
        Value::Object(parts) => parts.values().flat_map(texts_in).collect(),
        _ => Vec::new(),
    }
}

/// The pools that an argument names itself, in order.
pub fn pools_in<'a>(template: &'a Value, pools: &Pools) -> Vec<&'a str> {
    let parts = texts_in(template).into_iter().flat_map(|text| parse(text, pools));
    parts.flat_map(|parts| pool_names(&parts)).collect()
}

/// Refuses pools that refer to each other too deeply, which includes any cycle.
pub fn check_nesting(pools: &Pools) -> Result<(), TemplateError> {
    let mut unresolved =
        BTreeMap::from_iter(pools.iter().map(|(n, it)| (&**n, pools_in(it, pools))));
    for _ in 0..DEPTH_MAX {
        let waiting = unresolved.clone();
        unresolved.retain(|_, names| names.iter().any(|name| waiting.contains_key(name)));
    }
    if unresolved.is_empty() { Ok(()) } else { Err(TemplateError::TooDeep) }
}

/// Replaces what is drawn by `{value:/NAME}`, and adds it to `arguments` under that name. The rest
/// of a request, which may name secrets, then stays out of the history.
pub fn extract_arguments(
    text: &str,
    pools: &Pools,
    arguments: &mut serde_json::Map<String, Value>,
) -> String {
    let Ok(parts) = parse(text, pools) else { return text.to_owned() };
    let mut rewritten = String::new();
    for part in parts {
        let (name, template) = match part {
            Part::Text(text) => {
                rewritten += text;
                continue;
            }
            Part::Pool { label, .. } => (label.to_owned(), format!("{{{label}}}")),
            Part::Choice { source, .. } => {
                let mut names = (1..).map(|number| format!("choice{number}"));
                (names.find(|it| !arguments.contains_key(it)).unwrap_or_default(), source.into())
            }
        };
        rewritten += &format!("{{value:/{name}}}");
        arguments.insert(name, template.into());
    }
    rewritten
}

#[cfg(test)]
mod tests {
    use super::{Part, Pools, TemplateError, check_nesting, check_text, extract_arguments, parse};
    use serde_json::json;
    use targets_core::seed::Seed;

    fn pools(json: serde_json::Value) -> Pools {
        serde_json::from_value(json).unwrap()
    }

    fn source(parts: &[Part<'_>]) -> String {
        let of_part = |part: &Part<'_>| match part {
            Part::Text(text) | Part::Choice { source: text, .. } => (*text).to_owned(),
            Part::Pool { label, .. } => format!("{{{label}}}"),
        };
        parts.iter().map(of_part).collect()
    }

    #[test]
    fn only_what_is_drawn_becomes_an_argument() {
        let (pools, mut arguments) = (pools(json!({"id": [1, 2]})), serde_json::Map::new());
        let body =
            r#"{"id": {id}, "to": {id.2}, "x": {one-of:{"a|b": {id}}|null}, "t": "{env:T}"}"#;
        assert_eq!(
            extract_arguments(body, &pools, &mut arguments),
            r#"{"id": {value:/id}, "to": {value:/id.2}, "x": {value:/choice1}, "t": "{env:T}"}"#
        );
        assert_eq!(
            json!(arguments),
            json!({"id": "{id}", "id.2": "{id.2}", "choice1": r#"{one-of:{"a|b": {id}}|null}"#})
        );
    }

    #[test]
    fn mistakes_are_named() {
        let pools = pools(json!({"key": ["a"], "none": []}));
        let error = |text: &str| check_text(text, &pools, &["value"]).map_err(|it| it.to_string());
        assert_eq!(error("GET {key} {value} {{tag} {1,2}"), Ok(()));
        assert!(error("GET {kye}").unwrap_err().contains("did you mean \"key\""));
        assert!(error("GET {one-of:a|{none}}").unwrap_err().contains("none is empty"));
        assert!(error("GET {one-of:a|b").unwrap_err().contains("no closing brace"));
        assert!(error(&"{one-of:".repeat(100_000)).unwrap_err().contains("nested"));
    }

    #[test]
    fn pools_may_refer_to_each_other_but_not_in_a_cycle() {
        assert_eq!(check_nesting(&pools(json!({"a": "{b}{b}", "b": [1]}))), Ok(()));
        let cycle = pools(json!({"a": ["x", "{one-of:{b}|}"], "b": {"field": "{a}"}}));
        assert_eq!(check_nesting(&cycle), Err(TemplateError::TooDeep));
    }

    #[test]
    fn any_text_is_refused_or_parsed_without_loss() {
        let (pools, mut stream) = (pools(json!({"a": [1]})), Seed(1).stream("texts"));
        let pieces = ["{", "}", "{{", "|", "{one-of:", "{a}", "{a.2}", "{b}", "é", " ", "."];
        for _ in 0..5000 {
            let length = stream.below(12);
            let text = String::from_iter((0..length).map(|_| *stream.pick(&pieces).unwrap()));
            if let Ok(parts) = parse(&text, &pools) {
                assert_eq!(source(&parts), text);
            }
        }
    }
}
