//! `tribunal init --api`: a `[workload]` from a system's own description of its API, for review.

mod openapi;
mod redis;
mod schema;
mod source;
#[cfg(test)]
mod tests;

use super::{answered, compose};
use crate::cli::InitArgs;
use crate::cli::InitClient;
use harness_config::exit::Failure;
use harness_config::terminal::screen::{harmless_sentence, say};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// A system file may have 1 MiB.
const OPERATIONS_BYTES_MAX: usize = 800 << 10;
const LINE_BYTES_MAX: usize = 8 << 10;

const REDIS_START: &str = "redis-server --bind {ip} --port 6379 --dir {data} --protected-mode no \
                           --appendonly yes --appendfsync always --repl-diskless-sync-delay 0";

const HEADING: &str = "\
# Review the pools and the operations; see \"Test a whole API\" in the manual. Mark a compaction, a
# checkpoint or a backup with `neutral = true`. On a cluster that runs already, an operation that
# writes needs `safe = true`.
";

#[derive(Debug, thiserror::Error)]
enum ApiError {
    #[error("{0}")]
    Unreadable(String),
    #[error("it is not an OpenAPI document: it has no `paths`")]
    NoPaths,
    #[error("it is an address, and nothing is fetched: save the document to a file")]
    Remote,
    #[error("{command} failed: {why}")]
    Refused { command: &'static str, why: String },
    #[error("it needs both an operation that reads and one that changes data")]
    TooFewOperations,
}

/// One line of `[workload.operations]`.
#[derive(Debug, Default)]
struct Operation {
    name: String,
    send: String,
    body: Option<String>,
    is_read_only: bool,
    /// Further keys, as TOML.
    settings: Vec<String>,
    /// Why it is commented out.
    excluded: Option<&'static str>,
}

#[derive(Debug, Default)]
struct Api {
    pools: BTreeMap<String, toml::Value>,
    operations: Vec<Operation>,
    /// What was not read, or only in part.
    notes: BTreeSet<String>,
    /// A measure of the time spent on schemas, which many operations may share.
    work: usize,
}

pub(super) fn system_file(args: &InitArgs, source: &str) -> Result<String, Failure> {
    let is_redis = source.starts_with("redis://") || source.starts_with("rediss://");
    let api = match is_redis {
        true => source::ask_redis(source).map(|(docs, flags)| redis::describe(&docs, &flags)),
        false => source::read_document(source).and_then(|document| openapi::describe(&document)),
    };
    let (workload, notes) = api.and_then(Api::into_tables).map_err(|error| {
        let source = targets_clients::description::without_password(source);
        Failure::Usage(harmless_sentence(&format!("--api {source}: {error}")))
    })?;
    notes.iter().for_each(|note| say(&harmless_sentence(&format!("NOTE: {note}"))));
    let (name, start, port) = match is_redis {
        true => ("redis", REDIS_START, "6379"),
        false => ("api", "./api --listen={ip}:8080 --data={data}", "8080"),
    };
    let name = answered("System name?", args.name.as_deref(), name)?;
    let start = answered("Command that starts a node?", args.start.as_deref(), start)?;
    let port = answered("Client port?", args.port.as_deref(), port)?;
    let nodes = answered("Number of nodes?", args.nodes.as_deref(), "1")?;
    let client = compose::usual_client_table(InitClient::Redis, &port).filter(|_| is_redis);
    let client = client.unwrap_or_else(|| {
        let headers = r#"headers = { Content-Type = "application/json" }"#;
        format!("[client]\nhttp    = \"http://{{ip}}:{port}\"\n{headers}\n")
    });
    let test = "[test]\nopening = true\nfaults  = [\"kill\", \"pause\"]\ntime    = \"20s\"\n";
    let (name, start) = (quoted(&name), quoted(&start));
    Ok(format!(
        "[system]\nname  = {name}\nnodes = {nodes}\nstart = {start}\n\n{client}\n{test}\n{workload}"
    ))
}

impl Api {
    /// The tables of `[workload]`, and the notes for the user.
    fn into_tables(mut self) -> Result<(String, BTreeSet<String>), ApiError> {
        self.operations.sort_by_key(|it| (it.excluded, it.is_read_only));
        let (mut lines, mut names, mut kinds) = (String::new(), BTreeSet::new(), BTreeSet::new());
        let (mut section, mut omitted) = (None, 0);
        for operation in &self.operations {
            let (name, table) = (plain_name(&operation.name), operation.inline_table());
            if table.len() > LINE_BYTES_MAX
                || lines.len() > OPERATIONS_BYTES_MAX
                || table.contains(char::is_control)
            {
                omitted += 1;
                continue;
            }
            let heading = operation.excluded.unwrap_or(match operation.is_read_only {
                true => "These only read.",
                false => "These change data.",
            });
            if section.replace(heading) != Some(heading) {
                let _ = writeln!(lines, "\n# {heading}");
            }
            let numbered = (names.len()..).map(|number| format!("{name}-{number}"));
            let mut candidates = [name.clone()].into_iter().chain(numbered);
            let name = candidates.find(|it| names.insert(it.clone())).unwrap_or_default();
            let comment = if operation.excluded.is_some() { "# " } else { "" };
            let _ = writeln!(lines, "{comment}{name} = {table}");
            kinds.extend(operation.excluded.is_none().then_some(operation.is_read_only));
        }
        if omitted > 0 {
            self.notes.insert(format!("operations left out as too large or malformed: {omitted}"));
        }
        let pools = self.pools.iter().map(|(name, values)| format!("{name} = {values}\n"));
        let pools = String::from_iter(pools);
        let tables = format!("{HEADING}[workload.pools]\n{pools}\n[workload.operations]{lines}");
        (kinds.len() == 2).then_some((tables, self.notes)).ok_or(ApiError::TooFewOperations)
    }

    /// A placeholder of this pool, which is created if it is new. `labels` counts those that a
    /// request has already, so that each is drawn by itself.
    fn placeholder(&mut self, name: &str, values: &Value, labels: &mut Labels) -> String {
        if let Ok(values) = toml::Value::try_from(values) {
            self.pools.entry(name.to_owned()).or_insert(values);
        }
        let count = labels.entry(name.to_owned()).or_default();
        *count += 1;
        if *count == 1 { format!("{{{name}}}") } else { format!("{{{name}.{count}}}") }
    }
}

type Labels = BTreeMap<String, u32>;

impl Operation {
    fn inline_table(&self) -> String {
        let send = format!("send = {}", quoted(&self.send));
        let body = self.body.iter().map(|body| format!("body = {}", quoted(body)));
        let read_only = self.is_read_only.then(|| "read-only = true".to_owned());
        let keys = [send].into_iter().chain(body).chain(read_only).chain(self.settings.clone());
        format!("{{ {} }}", Vec::from_iter(keys).join(", "))
    }
}

fn quoted(text: &str) -> String {
    super::service::quoted(text)
}

/// `getUser_ID` as `get-user-id`, which suits an operation and a pool.
fn plain_name(text: &str) -> String {
    let (mut name, mut previous) = (String::new(), ' ');
    for character in text.chars().take(80) {
        let begins_word = !previous.is_ascii_alphanumeric()
            || previous.is_ascii_lowercase() && character.is_ascii_uppercase();
        if character.is_ascii_alphanumeric() {
            name.extend((begins_word && !name.is_empty()).then_some('-'));
            name.push(character.to_ascii_lowercase());
        }
        previous = character;
    }
    if name.starts_with(|c: char| c.is_ascii_lowercase()) { name } else { format!("x{name}") }
}

/// Whether a word of a description means only itself in a template, a URL and a command.
fn is_literal(word: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:*~=@+".contains(c);
    !word.is_empty() && word.len() <= 80 && word.chars().all(is_plain)
}

/// One of these texts. An empty one leaves the part out.
fn choice(mut alternatives: Vec<String>) -> String {
    match alternatives.len() {
        0 | 1 => alternatives.pop().unwrap_or_default(),
        _ => format!("{{one-of:{}}}", alternatives.join("|")),
    }
}

/// A part that is rarer the more optional `siblings` it has, so that most calls remain valid.
fn optional(part: &str, siblings: usize) -> String {
    format!("{{one-of:{part}{}}}", "|".repeat(1 + siblings.min(9) / 3))
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
