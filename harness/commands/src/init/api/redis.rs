//! Operations from the answers of a Redis server to `COMMAND DOCS` and `COMMAND`. Pure.
//!
//! Source: <https://redis.io/docs/latest/develop/reference/command-arguments/>

use super::{Api, Labels, Operation, choice, is_literal, items, optional, plain_name, text};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// `BITFIELD` has the deepest arguments.
const DEPTH_MAX: usize = 4;

/// The positions in an entry of `COMMAND`.
const FLAGS: usize = 2;
const CATEGORIES: usize = 6;
const TIPS: usize = 7;
const KEY_SPECS: usize = 8;
const SUBCOMMANDS: usize = 9;

/// The commands that write the data to disk.
const NEUTRAL: [&str; 3] = ["bgrewriteaof", "bgsave", "save"];

/// `XINFO STREAM` also describes the memory and the clock of its node, and no tip says so.
const STREAM_INTERNALS: &str = r#"ignore = ["radix-tree-keys", "radix-tree-nodes", "seen-time", "active-time", "/groups/*/pending/*/2", "/groups/*/consumers/*/pending/*/1"]"#;

/// The same for `ARINFO`.
const ARRAY_INTERNALS: &str = r#"ignore = ["slices", "directory-size", "super-dir-entries", "dense-slices", "sparse-slices", "avg-dense-size", "avg-dense-fill", "avg-sparse-size"]"#;

pub(super) fn describe(docs: &Value, entries: &Value) -> Api {
    let entries = items(entries).iter().flat_map(|it| items(&it[SUBCOMMANDS]).iter().chain([it]));
    let entries = BTreeMap::from_iter(entries.map(|entry| (text(&entry[0]), entry)));
    let commands = docs.as_object().into_iter().flatten().flat_map(|command| {
        let subcommands = command.1["subcommands"].as_object();
        subcommands.map_or(vec![command], |all| all.iter().collect())
    });
    let mut api = Api::default();
    for (name, doc) in commands {
        let operation =
            entries.get(&**name).and_then(|entry| operation(name, doc, entry, &mut api));
        api.operations.extend(operation);
    }
    // Commands such as RENAME take a key of any type.
    let sent = api.operations.iter().filter(|it| it.excluded.is_none());
    let typed = api.pools.keys().filter(|it| it.ends_with("-key")).map(|it| format!("{{{it}}}"));
    let typed = Vec::from_iter(typed.filter(|pool| sent.clone().any(|it| it.send.contains(pool))));
    if !typed.is_empty() {
        api.pools.insert("key".to_owned(), typed.into());
    }
    api
}

fn has(list: &Value, word: &str) -> bool {
    items(list).iter().any(|it| text(it).eq_ignore_ascii_case(word))
}

/// Nothing for a command that concerns only its connection, such as MULTI or SUBSCRIBE.
fn operation(name: &str, doc: &Value, entry: &Value, api: &mut Api) -> Option<Operation> {
    let is_in = |category| has(&entry[CATEGORIES], category);
    let (is_read_only, group) = (has(&entry[FLAGS], "readonly"), text(&doc["group"]));
    let is_administrative = is_in("@admin") || is_in("@dangerous");
    (is_read_only || has(&entry[FLAGS], "write") || is_administrative).then_some(())?;
    name.split('|').all(is_literal).then_some(())?;
    // Without its option BLOCK, a command such as XREAD returns at once.
    let mut arguments = items(&doc["arguments"]).to_vec();
    let may_not_block = arguments.extract_if(.., |it| it["token"] == "BLOCK").count() > 0;
    // The commands of all modules are in one group, but those of each share a prefix.
    let kind = name.split_once('.').map_or(group, |(module, _)| module);
    let mut writer = Writer { api, kind, labels: Labels::new(), has_key: false };
    let send = format!("{} {}", name.replace('|', " ").to_uppercase(), writer.list(&arguments, 0));
    let excluded = if is_administrative || group == "server" {
        Some("These are administrative or destructive.")
    } else if is_in("@blocking") && !may_not_block {
        Some("These block.")
    } else if !writer.has_key || is_in("@scripting") {
        Some("These name no key, or need a script.")
    } else if is_read_only && items(&entry[KEY_SPECS]).iter().any(|it| has(&it["flags"], "RW")) {
        Some("These read, but change the stored bytes on the node that gets them.")
    } else if is_read_only && has(&entry[TIPS], "nondeterministic_output") {
        Some("The answers of these are random, or depend on the time or on the node.")
    } else {
        None
    };
    let settings = [
        (is_read_only && has(&entry[TIPS], "nondeterministic_output_order"), "unordered = true"),
        (NEUTRAL.contains(&name), "neutral = true"),
        (name == "xinfo|stream", STREAM_INTERNALS),
        (name == "arinfo", ARRAY_INTERNALS),
    ];
    Some(Operation {
        name: name.to_owned(),
        send: send.trim().to_owned(),
        body: None,
        is_read_only,
        settings: settings.into_iter().filter(|it| it.0).map(|it| it.1.to_owned()).collect(),
        excluded,
    })
}

/// Writes the arguments of one command.
struct Writer<'a> {
    api: &'a mut Api,
    /// The type of the command's keys.
    kind: &'a str,
    labels: Labels,
    has_key: bool,
}

impl Writer<'_> {
    /// The arguments that repeat do so equally often, once or twice, as in `STREAMS key id`.
    fn list(&mut self, arguments: &[Value], depth: usize) -> String {
        let repeats = |it: &Value| has(&it["flags"], "multiple");
        let counts_next = |at: usize| {
            text(&arguments[at]["name"]).starts_with("num")
                && arguments[at]["type"] == "integer"
                && arguments[at + 1..].iter().any(repeats)
        };
        let siblings = arguments.iter().filter(|it| has(&it["flags"], "optional")).count();
        let mut words = |range: std::ops::Range<usize>, times: usize| {
            let words = range.map(|at| {
                let argument = &arguments[at];
                let word = match counts_next(at) {
                    true => format!("{} {times}", token(argument)).trim().to_owned(),
                    false => {
                        self.argument(argument, if repeats(argument) { times } else { 1 }, depth)
                    }
                };
                if has(&argument["flags"], "optional") { optional(&word, siblings) } else { word }
            });
            join(words)
        };
        let first = (0..arguments.len()).find(|at| repeats(&arguments[*at]) || counts_next(*at));
        let Some((first, last)) = first.zip(arguments.iter().rposition(repeats)) else {
            return words(0..arguments.len(), 1);
        };
        let before = words(0..first, 1);
        let repeated = choice(vec![words(first..last + 1, 1), words(first..last + 1, 2)]);
        join([before, repeated, words(last + 1..arguments.len(), 1)])
    }

    fn argument(&mut self, argument: &Value, times: usize, depth: usize) -> String {
        let repeats_token = has(&argument["flags"], "multiple_token");
        let parts = if depth < DEPTH_MAX { items(&argument["arguments"]) } else { &[] };
        join((0..times).map(|number| {
            let value = match text(&argument["type"]) {
                "pure-token" => String::new(),
                "block" => self.list(parts, depth + 1),
                "oneof" => {
                    let alternative = |it| self.list(std::slice::from_ref(it), depth + 1);
                    choice(parts.iter().map(alternative).collect())
                }
                _ => self.placeholder(argument),
            };
            let token = if number == 0 || repeats_token { token(argument) } else { "" };
            join([token.to_owned(), value])
        }))
    }

    /// Data must not expire during a run, so a lifetime is either over at once or very long.
    fn placeholder(&mut self, argument: &Value) -> String {
        let (name, kind) = (text(&argument["name"]).to_lowercase(), plain_name(self.kind));
        let key_pool = if kind == "generic" { "key".to_owned() } else { format!("{kind}-key") };
        self.has_key |= argument["type"] == "key";
        let (pool, values) = match (text(&argument["type"]), &*kind, name.trim_end_matches("name"))
        {
            ("key", ..) => (&*key_pool, json!([format!("{kind}-1"), format!("{kind}-2")])),
            ("unix-time", ..) if name.contains("milli") => {
                ("unix-ms", json!([1, 4_000_000_000_000_i64, 4_100_000_000_000_i64]))
            }
            ("unix-time", ..) => ("unix-time", json!([1, 4_000_000_000_i64, 4_100_000_000_i64])),
            (_, _, "seconds" | "milliseconds" | "ttl") => {
                ("lifetime", json!([0, 100_000_000, 200_000_000]))
            }
            ("integer", ..) | (_, _, "min-idle-time" | "threshold") => {
                ("integer", json!([0, 0, 1, 1, 2, 3, -1, 100]))
            }
            ("double", ..) => ("number", json!([0, 1, 1.5, -2, 10])),
            ("pattern", ..) => ("pattern", json!(["*", "a*"])),
            (_, _, "field" | "member" | "group" | "consumer") => ("name", json!(["a", "b"])),
            (_, "stream", name) if name != "value" => {
                ("stream-id", json!(["*", "*", ">", ">", "$", "0", "1", "2", "3", "-", "+"]))
            }
            (_, "sorted-set", _) => ("bound", json!(["-", "+", "[a", "(b", 0, 1, -1, "+inf"])),
            (_, _, "encoding") => ("encoding", json!(["u8", "i4"])),
            _ => ("text", json!(["a", "b", "c", 1, 2])),
        };
        self.api.placeholder(pool, &values, &mut self.labels)
    }
}

fn token(argument: &Value) -> &str {
    Some(text(&argument["token"])).filter(|it| is_literal(it) || *it == "$").unwrap_or_default()
}

fn join(words: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(words.into_iter().filter(|it| !it.is_empty())).join(" ")
}
