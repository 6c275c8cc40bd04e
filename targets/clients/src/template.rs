//! Texts with places that are filled in: `--peers={peers:{ip}:8080}`, `PUT /kv/{key}`.
//!
//! A place is a word in lower case in braces, so that JSON and most other text is left as it is.
//! What stands behind a colon belongs to the place, braces in it included. `{{` is one brace.

/// Placeholders nest at most this deep.
const DEPTH_MAX: usize = 4;

/// The largest text, with the pattern of each list counted [`NODES_MAX`] times.
const EXPANDED_BYTES_MAX: usize = 16 << 20;
pub const NODES_MAX: usize = checkers_core::CLUSTER_NODES_MAX as usize;

/// A place that nobody can fill.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", in_words(.name, .text, .known))]
pub struct UnknownPlace {
    /// Its name; empty if the text exceeds the limits on nesting.
    pub name: String,
    /// The text that it stands in.
    pub text: String,
    /// What could stand there.
    pub known: String,
}

fn in_words(name: &str, text: &str, known: &str) -> String {
    if name.is_empty() {
        return format!(
            "the placeholders in {:?} exceed a limit: they may be nested {DEPTH_MAX} deep, and expand to {} MiB",
            format!("{text:.60}"),
            EXPANDED_BYTES_MAX >> 20
        );
    }
    // The place is known, and what it names is not there.
    if name == "env" && known.contains("{env:") {
        return format!("an environment variable in {text:?} is not set");
    }
    if name == "vary" && known.contains("{vary:") {
        return format!("a setting in {text:?} has no values in [vary]");
    }
    let names = known.split(", ").filter_map(|one| one.get(1..)?.split([':', '}']).next());
    match targets_core::user_input::nearest(name, names).filter(|nearest| *nearest != name) {
        Some(nearest) => {
            format!("unknown placeholder {{{name}}} in {text:?}; did you mean {{{nearest}}}?")
        }
        None => format!("unknown placeholder {{{name}}} in {text:?}; expected one of {known}"),
    }
}

/// What a place is called, and what stands behind its colon.
pub type Fill<'a> = &'a dyn Fn(&str, Option<&str>) -> Option<String>;

/// Makes a value stay text in the place where it is inserted.
pub type Escape = fn(&str) -> String;

pub fn escape_for_url(text: &str) -> String {
    percent_encoding::utf8_percent_encode(text, percent_encoding::NON_ALPHANUMERIC).to_string()
}

pub fn escape_for_json(text: &str) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

/// Whether the template of a body is a JSON object or list.
pub fn is_json(body: &str) -> bool {
    let body = body.trim_start();
    body.starts_with(['{', '[']) && place(body).is_none()
}

/// How values are escaped in a body: for JSON, for a form, or not at all.
pub fn escape_in_body(body: &str) -> Escape {
    match body.split_once('=') {
        _ if is_json(body) => escape_for_json,
        Some((field, _)) if !field.contains(['{', ' ', '<']) => escape_for_url,
        _ => str::to_owned,
    }
}

/// Fills all places. `known` says which there are, for people.
///
/// # Errors
/// At the first place that cannot be filled.
pub fn fill(text: &str, known: &[&str], fill: Fill<'_>) -> Result<String, UnknownPlace> {
    if !is_within_limits(text) {
        return Err(UnknownPlace {
            name: String::new(),
            text: text.to_owned(),
            known: String::new(),
        });
    }
    let (mut filled, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(at) = rest.find('{') {
        filled.push_str(&rest[..at]);
        rest = &rest[at..];
        if let Some(behind) = rest.strip_prefix("{{") {
            filled.push('{');
            rest = behind;
            continue;
        }
        let Some((name, argument, length)) = place(rest) else {
            filled.push('{');
            rest = &rest[1..];
            continue;
        };
        let value = fill(name, argument).ok_or_else(|| UnknownPlace {
            name: name.to_owned(),
            text: text.to_owned(),
            known: known.iter().map(|name| format!("{{{name}}}")).collect::<Vec<_>>().join(", "),
        })?;
        // An IPv6 address needs brackets before a port, and as the host of a URL.
        let is_host =
            rest[length..].starts_with(':') || filled.ends_with("//") || filled.ends_with('@');
        match name == "ip" && is_host && value.contains(':') {
            true => filled += &format!("[{value}]"),
            false => filled += &value,
        }
        rest = &rest[length..];
    }
    filled.push_str(rest);
    Ok(filled)
}

/// Decided before anything is expanded, which takes time exponential in the depth.
fn is_within_limits(text: &str) -> bool {
    // For each open brace: the depth inside it, and how often its contents are repeated.
    let (mut open, mut rest, mut bytes) = (Vec::<(usize, usize)>::new(), text, 0);
    while let Some(at) = rest.find(['{', '}']) {
        let (depth, copies) = open.last().copied().unwrap_or((0, 1));
        let length = match split_name(&rest[at..]) {
            Some((name, after)) if after.starts_with(':') => {
                let is_list = LISTS.iter().any(|list| name.starts_with(list));
                open.push((depth + 1, if is_list { copies * NODES_MAX } else { copies }));
                1 + name.len()
            }
            _ if rest[at..].starts_with('}') => {
                open.pop();
                1
            }
            _ => {
                let braces = if rest[at..].starts_with("{{") { 2 } else { 1 };
                open.extend(std::iter::repeat_n((depth, copies), braces));
                braces
            }
        };
        bytes += (at + length) * copies;
        if depth > DEPTH_MAX || bytes > EXPANDED_BYTES_MAX {
            return false;
        }
        rest = &rest[at + length..];
    }
    true
}

/// The name after the brace that a text begins with, and what follows the name.
fn split_name(text: &str) -> Option<(&str, &str)> {
    let inside = text.strip_prefix('{')?;
    let name_end = inside.find(|c: char| !c.is_ascii_lowercase())?;
    let name_end = name_end + list_options(inside.split_at(name_end)).unwrap_or(0);
    (name_end > 0).then(|| inside.split_at(name_end))
}

/// The place that this text begins with: its name, what stands behind the colon, its length.
fn place(text: &str) -> Option<(&str, Option<&str>, usize)> {
    let (name, rest) = split_name(text)?;
    let name_end = name.len();
    if rest.starts_with('}') {
        return Some((name, None, name_end + 2));
    }
    let argument = rest.strip_prefix(':')?;
    let mut depth = 1;
    let end = argument.find(|c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        depth == 0
    })?;
    Some((name, Some(&argument[..end]), name_end + 3 + end))
}

/// The placeholders that list nodes.
pub(super) const LISTS: [&str; 4] = ["nodes", "peers", "each", "members"];

/// The length of what may follow the name of a list: `.ROLE`, `(SEPARATOR)`, or both.
fn list_options((name, rest): (&str, &str)) -> Option<usize> {
    if !LISTS.contains(&name) {
        return None;
    }
    let is_of_name = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    let role =
        rest.strip_prefix('.').map_or(Some(0), |role| Some(1 + role.find(|c| !is_of_name(c))?))?;
    match rest[role..].starts_with('(') {
        true => Some(role + rest[role..].find("):")? + 1),
        false => Some(role),
    }
}

/// Whether a text is one placeholder `{each...}` and nothing else.
pub(super) fn is_each(text: &str) -> bool {
    place(text).is_some_and(|(name, _, length)| name.starts_with("each") && length == text.len())
}

/// A configuration file in which braces that its own language uses are doubled: those of `${NAME}`
/// and of YAML's `{key: value}`.
pub fn escape_foreign_braces(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('{') {
        let after = &rest[at + 1..];
        let after_word = after.trim_start_matches(|c: char| c.is_ascii_lowercase());
        let is_mapping = after_word.strip_prefix(':').is_some_and(|it| it.starts_with([' ', '\n']));
        let is_doubled = after.starts_with('{');
        escaped.push_str(&rest[..=at]);
        if is_doubled || is_mapping || rest[..at].ends_with('$') {
            escaped.push('{');
        }
        rest = &after[usize::from(is_doubled)..];
    }
    escaped + rest
}

#[cfg(test)]
mod tests {
    use super::fill;

    fn filled(text: &str) -> Result<String, String> {
        let one = |name: &str, argument: Option<&str>| match (name, argument) {
            ("key", None) => Some("7".to_owned()),
            ("peers", Some(pattern)) => {
                fill(pattern, &[], &|name, _| (name == "ip").then(|| "10.0.0.1".to_owned())).ok()
            }
            _ => None,
        };
        fill(text, &["key", "peers:..."], &one).map_err(|error| error.to_string())
    }

    #[test]
    fn places_are_filled_and_json_is_left_alone() {
        for (text, wanted) in [
            ("PUT /kv/{key}", "PUT /kv/7"),
            ("--peers={peers:http://{ip}:80}!", "--peers=http://10.0.0.1:80!"),
            (r#"{"key":{key},"list":{}}"#, r#"{"key":7,"list":{}}"#),
            ("{{key}", "{key}"),
            ("{ key } {", "{ key } {"),
            ("größe {key}", "größe 7"),
        ] {
            assert_eq!(filled(text).as_deref(), Ok(wanted), "{text}");
        }
    }

    #[test]
    fn an_unknown_place_is_named_with_what_there_is() {
        let said = filled("GET /{kye}").unwrap_err();
        assert!(said.contains("{kye}") && said.ends_with("did you mean {key}?"), "{said}");
        let said = filled("GET /{something}").unwrap_err();
        assert!(said.ends_with("{key}, {peers:...}"), "{said}");
    }

    #[test]
    fn a_configuration_file_keeps_the_braces_of_its_own_language() {
        let text = "a: {listen: \"{key}\", b: {key: 1}}\nhome=${home} {{key}";
        let wanted = "a: {listen: \"7\", b: {key: 1}}\nhome=${home} {key}";
        assert_eq!(filled(&super::escape_foreign_braces(text)).as_deref(), Ok(wanted));
    }

    #[test]
    fn nesting_is_limited_but_json_and_long_texts_are_not() {
        let nested =
            |head: &str, depth, inner: &str| head.repeat(depth) + inner + &"}".repeat(depth);
        let fill = |text: &str| fill(text, &[], &|_, _| Some(String::new()));
        for text in [
            nested("{nodes:", 4, "{ip}"),
            nested("{\"a\":", 50, "1"),
            "{env:A} {{a: 1}".repeat(999),
        ] {
            assert!(fill(&text).is_ok(), "{text}");
        }
        for text in [
            nested("{encode:", 5, "x"),
            nested("{nodes.db(}):", 5, "x"),
            nested("{nodes:", 4, &"x".repeat(3000)),
            "{nodes:".repeat(50_000),
        ] {
            let error = fill(&text).unwrap_err().to_string();
            assert!(error.contains("nested 4 deep") && error.len() < 200, "{error}");
        }
    }
}
