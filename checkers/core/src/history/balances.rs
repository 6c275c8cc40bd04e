//! Reads of a bank that list the balances, as older Jepsen suites do, instead of mapping them.

use super::{Datum, EventType, History, Value};
use serde_json::{Map, Value as Json};

impl History {
    /// If reads return lists of balances, or of `[account, balance]` pairs, turns them into maps.
    /// A bare balance belongs to the account that its position names. Returns whether it did.
    pub fn key_balances_by_account(&mut self) -> bool {
        let read = self.symbols.get("read");
        let mut has_changed = false;
        for event in &mut self.events {
            if event.kind != EventType::Ok || Some(event.f) != read || event.value == Value::Nil {
                continue;
            }
            match as_map(&self.symbols.datum(event.value).to_json()) {
                Some(map) => {
                    event.value = self.symbols.compact(&Datum::from_json(map.into()));
                    has_changed = true;
                }
                None if has_changed => {}
                // The first read shows the layout, so the usual history is not parsed twice.
                None => break,
            }
        }
        has_changed
    }
}

fn as_map(list: &Json) -> Option<Map<String, Json>> {
    let list = list.as_array()?;
    let entries = list.iter().enumerate().map(|(position, entry)| {
        match entry.as_array().map(Vec::as_slice) {
            Some([Json::String(account), balance]) => (account.clone(), balance.clone()),
            Some([account, balance]) => (account.to_string(), balance.clone()),
            _ => (position.to_string(), entry.clone()),
        }
    });
    // An account that is listed twice must not be merged.
    Some(entries.collect::<Map<_, _>>()).filter(|map| map.len() == list.len())
}
