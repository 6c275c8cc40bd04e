//! Maelstrom's services, which nodes may call: stores and a clock that never fail. Pure.
//!
//! ```text
//!   lin-kv   one copy                     seq-kv   any state since the one that the node saw last
//!   lin-tso  a number after the other     lww-kv   five copies that tell each other, and forget
//! ```
//!
//! The weaker ones are as bad as they may be, so that whoever relies on more is found out.
//!
//! Source: <https://github.com/jepsen-io/maelstrom/blob/main/doc/services.md>

use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};
use targets_core::seed::{Seed, Stream};

/// What they are called.
pub(super) const NAMES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

/// So many states of `seq-kv` can be met.
const STATES: u64 = 32;

/// The copies of `lww-kv`.
const COPIES: usize = 5;

/// A write reaches the other copies within so many requests.
const REACHES_WITHIN: u64 = 20;

/// So far the clocks of the copies differ, counted in writes.
const CLOCKS_DIFFER: u64 = 4;

/// The errors of Maelstrom's protocol that stores answer with.
const NOT_SUPPORTED: i64 = 10;
const NO_SUCH_KEY: i64 = 20;
const PRECONDITION_FAILED: i64 = 22;

/// All of them, with what they hold.
#[derive(Debug)]
pub(super) struct Services {
    lin: BTreeMap<String, Value>,
    seq: Sequential,
    lww: LastWriteWins,
    timestamp: u64,
    stream: Stream,
}

impl Services {
    pub(super) fn new(seed: Seed) -> Self {
        Self {
            lin: BTreeMap::new(),
            seq: Sequential::default(),
            lww: LastWriteWins::default(),
            timestamp: 0,
            stream: seed.stream("maelstrom services"),
        }
    }

    /// The whole response to a node's message.
    pub(super) fn respond_to(&mut self, message: &Value) -> Value {
        let (node, service) = (&message["src"], &message["dest"]);
        let [from, to] = [node, service].map(|name| name.as_str().unwrap_or_default());
        let mut body = self.answer(to, from, &message["body"]);
        body["in_reply_to"] = message["body"]["msg_id"].clone();
        json!({"src": service, "dest": node, "body": body})
    }

    /// The body of the answer to what a node asks.
    pub(super) fn answer(&mut self, service: &str, node: &str, body: &Value) -> Value {
        let key = body["key"].to_string();
        match (service, body["type"].as_str().unwrap_or_default()) {
            ("lin-tso", "ts") => {
                self.timestamp += 1;
                json!({"type": "ts_ok", "ts": self.timestamp})
            }
            ("lin-kv", _) => {
                let (answer, change) = step(self.lin.get(&key), body);
                if let Some(value) = change {
                    self.lin.insert(key, value);
                }
                answer
            }
            ("seq-kv", _) => self.seq.answer(node, key, body, &mut self.stream),
            ("lww-kv", _) => self.lww.answer(&key, body, &mut self.stream),
            _ => error(NOT_SUPPORTED, &format!("{service} does not support this request")),
        }
    }
}

fn error(code: i64, text: &str) -> Value {
    json!({"type": "error", "code": code, "text": text})
}

/// What a store answers that holds this under the key, and what it holds then if that is another.
fn step(held: Option<&Value>, body: &Value) -> (Value, Option<Value>) {
    match (body["type"].as_str().unwrap_or_default(), held) {
        ("read", Some(value)) => (json!({"type": "read_ok", "value": value}), None),
        ("write", _) => (json!({"type": "write_ok"}), Some(body["value"].clone())),
        ("cas", None) if body["create_if_not_exists"] == true => {
            (json!({"type": "cas_ok"}), Some(body["to"].clone()))
        }
        ("read" | "cas", None) => (error(NO_SUCH_KEY, "no such key"), None),
        ("cas", Some(value)) if *value == body["from"] => {
            (json!({"type": "cas_ok"}), Some(body["to"].clone()))
        }
        ("cas", Some(value)) => {
            let text = format!("expected {}, but found {value}", body["from"]);
            (error(PRECONDITION_FAILED, &text), None)
        }
        (other, _) => (error(NOT_SUPPORTED, &format!("unsupported request type {other:?}")), None),
    }
}

/// One order of all changes, in which each node goes forward and may lag behind.
#[derive(Debug, Default)]
struct Sequential {
    /// The number of the newest state.
    now: u64,
    /// What each key holds since which state, the newest last.
    values: BTreeMap<String, VecDeque<(u64, Value)>>,
    /// The state that each node has seen.
    seen: BTreeMap<String, u64>,
}

impl Sequential {
    fn answer(&mut self, node: &str, key: String, body: &Value, stream: &mut Stream) -> Value {
        let seen = self.seen.entry(node.to_owned()).or_default();
        let oldest = (*seen).max(self.now.saturating_sub(STATES));
        let at = stream.between(oldest, self.now);
        let values = self.values.entry(key).or_default();
        let then = values.iter().rev().find(|(since, _)| *since <= at).map(|(_, value)| value);
        let (answer, change) = step(then, body);
        if change.as_ref().is_none_or(|value| Some(value) == then) {
            *seen = at;
            return answer;
        }
        // A change is one of the newest state.
        let (answer, change) = step(values.back().map(|(_, value)| value), body);
        if let Some(value) = change {
            self.now += 1;
            values.push_back((self.now, value));
        }
        *seen = self.now;
        while values.get(1).is_some_and(|(since, _)| since + STATES < self.now) {
            values.pop_front();
        }
        answer
    }
}

/// A write on its way to a copy.
#[derive(Debug)]
struct Rumour {
    due: u64,
    copy: usize,
    key: String,
    written: (u64, Value),
}

#[derive(Debug, Default)]
struct LastWriteWins {
    requests: u64,
    /// What each copy holds, and when that was written.
    copies: [BTreeMap<String, (u64, Value)>; COPIES],
    rumours: Vec<Rumour>,
}

impl LastWriteWins {
    fn answer(&mut self, key: &str, body: &Value, stream: &mut Stream) -> Value {
        self.requests += 1;
        let due = self.requests;
        for rumour in self.rumours.extract_if(.., |rumour| rumour.due <= due) {
            let held = self.copies[rumour.copy].get(&rumour.key);
            if held.is_none_or(|(since, _)| *since < rumour.written.0) {
                self.copies[rumour.copy].insert(rumour.key, rumour.written);
            }
        }
        let asked = stream.below(COPIES as u64) as usize;
        let held = self.copies[asked].get(key).map(|(_, value)| value);
        let (answer, change) = step(held, body);
        if let Some(value) = change {
            let written = (self.requests + stream.below(CLOCKS_DIFFER), value);
            for copy in (0..COPIES).filter(|copy| *copy != asked) {
                let due = self.requests + stream.between(1, REACHES_WITHIN);
                let (key, written) = (key.to_owned(), written.clone());
                self.rumours.push(Rumour { due, copy, key, written });
            }
            self.copies[asked].insert(key.to_owned(), written);
        }
        answer
    }
}

#[cfg(test)]
mod tests {
    use super::Services;
    use serde_json::{Value, json};
    use targets_core::seed::Seed;

    fn said(services: &mut Services, service: &str, node: &str, body: &Value) -> String {
        let answer = services.answer(service, node, body);
        let shown = answer.get("value").or(answer.get("ts")).or(answer.get("code"));
        shown.or(answer.get("type")).unwrap().to_string()
    }

    #[test]
    fn the_strong_store_answers_as_the_protocol_says() {
        let mut services = Services::new(Seed(1));
        let cas = |from: i64, to: i64| json!({"type": "cas", "key": "a", "from": from, "to": to});
        let mut create = cas(0, 1);
        create["create_if_not_exists"] = true.into();
        for (body, wanted) in [
            (json!({"type": "read", "key": "a"}), "20"),
            (cas(0, 1), "20"),
            (create, "\"cas_ok\""),
            (json!({"type": "read", "key": "a"}), "1"),
            (cas(0, 2), "22"),
            (json!({"type": "write", "key": "a", "value": [1]}), "\"write_ok\""),
            (json!({"type": "read", "key": "a"}), "[1]"),
            (json!({"type": "sing"}), "10"),
        ] {
            assert_eq!(said(&mut services, "lin-kv", "n1", &body), wanted, "{body}");
        }
        let ts = json!({"type": "ts"});
        let numbers = [(); 2].map(|()| said(&mut services, "lin-tso", "n1", &ts));
        assert_eq!(numbers, ["1", "2"]);
    }

    /// Each node sees a counter grow, though not always to the newest value; who wrote sees his own
    /// write; and the weakest store loses some.
    #[test]
    fn the_weak_stores_are_as_weak_as_they_may_be() {
        let mut services = Services::new(Seed(1));
        let (mut stale, mut last) = (0, [0; 3]);
        for value in 1..500_i64 {
            let write = json!({"type": "write", "key": "a", "value": value});
            services.answer("seq-kv", "n0", &write);
            for (node, last) in last.iter_mut().enumerate() {
                let read = json!({"type": "read", "key": "a"});
                let answer = services.answer("seq-kv", &format!("n{node}"), &read);
                let found = answer["value"].as_i64().unwrap_or(0);
                assert!(found >= *last, "n{node} saw {last} and then {found}");
                assert!(node != 0 || found == value, "a node sees its own write");
                *last = found;
                stale += usize::from(found < value);
            }
        }
        assert!(stale > 100, "only {stale} reads were stale");
        let add = |services: &mut Services| {
            let found = services.answer("lww-kv", "n1", &json!({"type": "read", "key": "b"}));
            let next = found["value"].as_i64().unwrap_or(0) + 1;
            services.answer("lww-kv", "n1", &json!({"type": "write", "key": "b", "value": next}));
            next
        };
        let last = (0..500).map(|_| add(&mut services)).last().unwrap();
        assert!(last < 450, "{last} of 500 additions were kept");
    }
}
