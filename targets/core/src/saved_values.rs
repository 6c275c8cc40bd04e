//! The values that the steps of a system file have saved, for `{saved:NAME}`.
//!
//! Like the variables of `{env:NAME}`, they belong to the process, and are secrets.

use crate::secrets;
use parking_lot::{Mutex, RwLock};
use std::collections::BTreeMap;

/// The longest value. Each one becomes a pattern that all output is searched for.
pub const BYTES_MAX: usize = 4096;

/// How the name of a node's setting begins if it passes a saved value to the node.
pub const SETTING_PREFIX: &str = "saved ";

/// By name, and by the node for the values that a node keeps for itself.
static VALUES: RwLock<BTreeMap<(String, Option<usize>), String>> = RwLock::new(BTreeMap::new());

static NEW_VALUES: Mutex<Vec<String>> = Mutex::new(Vec::new());

pub fn save(name: &str, value: &str) {
    register(value);
    NEW_VALUES.lock().push(value.to_owned());
    insert(name, None, value);
}

/// The values since the last call, for a process whose run another one stores.
pub fn take_new() -> Vec<String> {
    std::mem::take(&mut NEW_VALUES.lock())
}

/// Masks a saved value from now on.
pub fn register(value: &str) {
    secrets::register_literals(vec![value.to_owned()]);
    secrets::register_token(value);
    // A line that is being logged at this moment may lose only the value's long words, so the last
    // pass over the logs has to know the rest too.
    secrets::register_literals(vec![secrets::mask_credentials(value).into_owned()]);
}

/// Also keeps the value for this node, whatever other nodes save under that name.
pub fn save_on_node(node: usize, name: &str, value: &str) {
    save(name, value);
    insert(name, Some(node), value);
}

fn insert(name: &str, node: Option<usize>, value: &str) {
    let mut values = VALUES.write();
    values.insert((name.to_owned(), node), value.to_owned());
}

/// The node's own value, or else the latest of any node.
pub fn get_on_node(node: usize, name: &str) -> Option<String> {
    find(name, Some(node)).or_else(|| get(name))
}

pub fn get(name: &str) -> Option<String> {
    find(name, None)
}

fn find(name: &str, node: Option<usize>) -> Option<String> {
    VALUES.read().get(&(name.to_owned(), node)).cloned()
}

/// Forgets the values of an earlier cluster. They stay masked.
pub fn clear() {
    VALUES.write().clear();
}

/// The names in the `{saved:NAME}` placeholders of a text.
pub fn names_in(text: &str) -> impl Iterator<Item = &str> {
    let unescaped = text.split("{{").flat_map(|part| part.split("{saved:").skip(1));
    unescaped.filter_map(|rest| Some(rest.split_once('}')?.0))
}

/// The first name in a text that has no value yet.
pub fn first_missing_in(text: &str) -> Option<&str> {
    names_in(text).find(|name| get(name).is_none())
}
