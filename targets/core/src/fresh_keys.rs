//! Keys that nobody has used: a system that runs already keeps what others wrote before, and a run
//! that found it would accuse it of reading values that nobody wrote.
//!
//! ```text
//!   write 3 := 7  --> write 1766511600000003 := 7      each run begins at a number of its own
//! ```
//!
//! Histories, reports and checkers know nothing of it.

use crate::client::{AnyClient, Client};
use crate::interfaces::Interface;
use crate::links::NodeId;
use checkers_core::history::{Datum, Op, Outcome};
use serde_json::Value;

/// A client whose keys begin at another number than it is told.
#[derive(Debug)]
pub struct FreshKeys {
    client: AnyClient,
    interface: Interface,
    first: i64,
}

impl FreshKeys {
    /// Lets this client ask for key `first` when it is told zero.
    pub fn new(client: AnyClient, interface: Interface, first: i64) -> Self {
        Self { client, interface, first }
    }
}

/// The request for key `first` in place of zero, and so on.
pub fn with_keys_from(first: i64, interface: Interface, op: &Op) -> Op {
    let (key, value) = moved(interface, op.key, &op.value, first);
    Op { f: op.f, key, value }
}

/// The operation or the result with every key moved.
fn moved(interface: Interface, key: Option<i64>, value: &Datum, by: i64) -> (Option<i64>, Datum) {
    match interface {
        Interface::Txn | Interface::Commit | Interface::Topic => {}
        Interface::Kv if key.is_none() => {}
        // Its operations have no key, so all ids of a run are counted under its first one.
        Interface::Ids => return (Some(by), value.clone()),
        Interface::Broadcast => return (key, moved_messages(value, by)),
        _ => return (key.map(|key| key + by), value.clone()),
    }
    let (mut key, mut json) = (key, value.to_json());
    if interface == Interface::Commit {
        // A number of a transaction, alone or before what is said of it.
        let number = if json.is_array() { json.get_mut(0) } else { Some(&mut json) };
        if let Some(number) = number
            && let Some(known) = number.as_i64()
        {
            *number = Value::from(known + by);
        }
    } else {
        interface.rename_keys(&mut key, &mut json, &mut |key, _| key.saturating_add(by));
    }
    if interface == Interface::Topic {
        move_polled(&mut json, by);
    }
    (key, Datum::from_json(json))
}

/// A broadcast has no keys, so its messages are moved. Those of earlier runs are left out.
fn moved_messages(value: &Datum, by: i64) -> Datum {
    let moved = |message: Value| match message.as_i64() {
        Some(number) => of_this_run(number, by).map(Value::from),
        None => Some(message),
    };
    Datum::from_json(match value.to_json() {
        Value::Array(messages) => messages.into_iter().filter_map(moved).collect(),
        message => moved(message).unwrap_or_default(),
    })
}

/// Moves the keys in the answer to a poll. A group also consumes what earlier runs have sent, which
/// is left out.
fn move_polled(steps: &mut Value, by: i64) {
    let Some(Value::Object(polled)) = steps.pointer_mut("/0/1") else { return };
    let moved = |(key, records): (String, Value)| match key.parse() {
        Ok(key) => Some((of_this_run(key, by)?.to_string(), records)),
        Err(_) => Some((key, records)),
    };
    *polled = std::mem::take(polled).into_iter().filter_map(moved).collect();
}

/// The number when it is moved; nothing if it lies before the first one of this run.
fn of_this_run(number: i64, by: i64) -> Option<i64> {
    Some(number.saturating_add(by)).filter(|moved| *moved >= 0)
}

impl Client for FreshKeys {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let request = with_keys_from(self.first, self.interface, op);
        match self.client.invoke(node, &request).await {
            // The result of a register has no keys.
            Outcome::Ok(result) if self.interface != Interface::Kv || request.key.is_none() => {
                Outcome::Ok(moved(self.interface, None, &result, -self.first).1)
            }
            other => other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::FreshKeys;
    use crate::client::Client;
    use crate::interfaces::Interface;
    use crate::links::NodeId;
    use checkers_core::history::{Datum, Op, Outcome};
    use parking_lot::Mutex;
    use std::sync::Arc;

    /// Answers with what it was asked, and keeps it.
    #[derive(Debug)]
    struct Echo(Arc<Mutex<String>>);

    impl Client for Echo {
        async fn invoke(&mut self, _: NodeId, op: &Op) -> Outcome {
            *self.0.lock() = format!("{:?} {}", op.key, op.value.to_json());
            Outcome::Ok(op.value.clone())
        }
    }

    #[test]
    fn a_system_is_asked_for_other_keys_than_the_history_names() {
        for (interface, f, key, value, asked) in [
            (Interface::Kv, "write", Some(3), "7", "Some(1003) 7"),
            (Interface::Kv, "scan", None, "[1,3]", "None [1001,1003]"),
            (Interface::Kv, "batch", None, "[[1,7],[2,null]]", "None [[1001,7],[1002,null]]"),
            (Interface::Kv, "cas", Some(0), "[1,2]", "Some(1000) [1,2]"),
            (
                Interface::Txn,
                "txn",
                None,
                r#"[["append",3,7],["r",4,null]]"#,
                r#"None [["append",1003,7],["r",1004,null]]"#,
            ),
            (Interface::Broadcast, "broadcast", None, "5", "None 1005"),
            (
                Interface::Topic,
                "txn",
                None,
                r#"[["poll",{"2":[]}],["send",1,7]]"#,
                r#"None [["poll",{"1002":[]}],["send",1001,7]]"#,
            ),
            (Interface::Commit, "decide", None, "5", "None 1005"),
            (Interface::Commit, "vote", None, r#"[5,"yes"]"#, r#"None [1005,"yes"]"#),
            (Interface::Ids, "generate", None, "null", "Some(1000) null"),
            (Interface::Bank, "read", None, "null", "None null"),
        ] {
            let heard = Arc::new(Mutex::new(String::new()));
            let mut client = FreshKeys::new(Box::new(Echo(Arc::clone(&heard))), interface, 1000);
            let op = Op { f, key, value: Datum::from_json_text(value) };
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            let outcome = runtime.block_on(client.invoke(NodeId(0), &op));
            assert_eq!(*heard.lock(), asked);
            assert_eq!(outcome, Outcome::Ok(op.value));
        }
    }
}
