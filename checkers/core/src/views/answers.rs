//! Which parts of two answers are compared, and where they differ.

use crate::sorting::SharedSort;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// In a pattern, it stands for any index or name.
const ANY: &str = "*";

/// What takes the place of a part that is not compared.
const LEFT_OUT: &str = "(not compared)";

/// How an answer can vary while its shape stays the same.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Variation {
    /// The order of its lists.
    Order,
    /// A field: a JSON pointer in which `*` matches any step, or else a name at any depth.
    Field(String),
}

/// The parts of answers that are not compared.
#[derive(Clone, Debug, Default)]
pub struct Exclusions {
    by_operation: BTreeMap<String, BTreeSet<Variation>>,
    /// The values with which nodes describe themselves, each with its pointer. They apply to every
    /// operation, whereas the same field may hold data in another one.
    node_values: Vec<(String, Value)>,
}

impl Exclusions {
    /// Says whether it is new.
    pub fn add(&mut self, operation: &str, variation: Variation) -> bool {
        self.by_operation.entry(operation.to_owned()).or_default().insert(variation)
    }

    pub(super) fn add_node_value(&mut self, pointer: String, value: Value) {
        let entry = (pointer, value);
        self.node_values.extend((!self.node_values.contains(&entry)).then_some(entry));
    }

    pub(super) fn is_unordered(&self, operation: &str) -> bool {
        self.by_operation.get(operation).is_some_and(|it| it.contains(&Variation::Order))
    }

    /// The answer of this operation as it is compared.
    pub fn apply(&self, operation: &str, answer: &Value) -> Value {
        let (mut answer, mut is_unordered) = (answer.clone(), false);
        for (pointer, value) in &self.node_values {
            if answer.pointer(pointer) == Some(value) {
                blank_path(&mut answer, &Vec::from_iter(pointer.split('/').skip(1)));
            }
        }
        for variation in self.by_operation.get(operation).into_iter().flatten() {
            match variation {
                Variation::Order => is_unordered = true,
                Variation::Field(pointer) if pointer.is_empty() || pointer.starts_with('/') => {
                    blank_path(&mut answer, &Vec::from_iter(pointer.split('/').skip(1)));
                }
                Variation::Field(name) => remove_name(&mut answer, name),
            }
        }
        if is_unordered {
            sort_lists(&mut answer);
        }
        answer
    }
}

/// A field is removed, since one answer may lack it. An item keeps its position.
fn blank_path(value: &mut Value, steps: &[&str]) {
    let Some((step, rest)) = steps.split_first() else { return *value = LEFT_OUT.into() };
    let matches = |name: &str| *step == ANY || *step == escape(name);
    match value {
        Value::Object(fields) if rest.is_empty() => fields.retain(|name, _| !matches(name)),
        Value::Object(fields) => {
            fields.iter_mut().filter(|it| matches(it.0)).for_each(|it| blank_path(it.1, rest));
        }
        Value::Array(items) => {
            let matching = items.iter_mut().enumerate().filter(|it| matches(&it.0.to_string()));
            matching.for_each(|(_, item)| blank_path(item, rest));
        }
        _ => {}
    }
}

fn remove_name(value: &mut Value, name: &str) {
    match value {
        Value::Object(fields) => {
            fields.remove(name);
            fields.values_mut().for_each(|it| remove_name(it, name));
        }
        Value::Array(items) => items.iter_mut().for_each(|it| remove_name(it, name)),
        _ => {}
    }
}

fn sort_lists(value: &mut Value) {
    match value {
        Value::Object(fields) => fields.values_mut().for_each(sort_lists),
        Value::Array(items) => {
            items.iter_mut().for_each(sort_lists);
            let mut keyed = Vec::from_iter(items.drain(..).map(|it| (it.to_string(), it)));
            keyed.shared_sort_by(|one, other| one.0.cmp(&other.0));
            items.extend(keyed.into_iter().map(|it| it.1));
        }
        _ => {}
    }
}

/// RFC 6901, section 3.
fn escape(name: &str) -> String {
    name.replace('~', "~0").replace('/', "~1")
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Name(String),
    Index(usize),
}

/// A part in which two answers differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    steps: Vec<Step>,
    /// Whether both have a number, a text or a boolean there. Otherwise their shapes differ.
    pub is_of_values: bool,
}

impl Mismatch {
    pub fn pointer(&self) -> String {
        self.join(usize::to_string)
    }

    /// The pointer that also matches the other items of its lists.
    pub fn pattern(&self) -> String {
        self.join(|_| ANY.to_owned())
    }

    fn join(&self, of_index: fn(&usize) -> String) -> String {
        let text = |step: &Step| match step {
            Step::Name(name) => format!("/{}", escape(name)),
            Step::Index(index) => format!("/{}", of_index(index)),
        };
        self.steps.iter().map(text).collect()
    }

    pub fn names(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.steps.iter().filter_map(|it| if let Step::Name(it) = it { Some(&**it) } else { None })
    }

    /// Whether it is a value in a field that is in no list.
    pub fn is_plain_field(&self) -> bool {
        self.is_of_values && !self.steps.is_empty() && self.names().count() == self.steps.len()
    }
}

/// In the order of their paths.
pub fn mismatches(one: &Value, other: &Value) -> Vec<Mismatch> {
    let mut found = Vec::new();
    compare([Some(one), Some(other)], &mut Vec::new(), &mut found);
    found
}

fn compare(parts: [Option<&Value>; 2], path: &mut Vec<Step>, found: &mut Vec<Mismatch>) {
    let mut descend = |step, parts| {
        path.push(step);
        compare(parts, path, found);
        path.pop();
    };
    match parts {
        [one, other] if one == other => {}
        [Some(Value::Object(one)), Some(Value::Object(other))] => {
            for name in BTreeSet::from_iter(one.keys().chain(other.keys())) {
                descend(Step::Name(name.clone()), [one.get(name), other.get(name)]);
            }
        }
        [Some(Value::Array(one)), Some(Value::Array(other))] if one.len() == other.len() => {
            for (index, (one, other)) in one.iter().zip(other).enumerate() {
                descend(Step::Index(index), [Some(one), Some(other)]);
            }
        }
        _ => {
            let is_value = |part: &Option<&Value>| {
                matches!(part, Some(Value::Bool(_) | Value::Number(_) | Value::String(_)))
            };
            found.push(Mismatch { steps: path.clone(), is_of_values: parts.iter().all(is_value) });
        }
    }
}

/// How one answer differs from the other; nothing if their shapes differ. A single item that varies
/// says nothing about the others in its list, unless it has no fixed position.
pub fn variations(one: &Value, other: &Value, is_unordered: bool) -> Option<BTreeSet<Variation>> {
    let [mut one_sorted, mut other_sorted] = [one.clone(), other.clone()];
    sort_lists(&mut one_sorted);
    sort_lists(&mut other_sorted);
    if one != other && one_sorted == other_sorted {
        return Some([Variation::Order].into());
    }
    let (fields, mut counts) = (mismatches(one, other), BTreeMap::<String, usize>::new());
    fields.iter().for_each(|it| *counts.entry(it.pattern()).or_default() += 1);
    let place = |it: &Mismatch| match is_unordered || counts[&it.pattern()] > 1 {
        true => it.pattern(),
        false => it.pointer(),
    };
    fields.iter().map(|it| it.is_of_values.then(|| Variation::Field(place(it)))).collect()
}
