//! Operations that a user defines in `[workload]`: which there are, and how their arguments are
//! generated.

use crate::workload::{Settings, SettingsError, Workload};
use checkers_core::history::{Datum, Op};
use checkers_core::sorting::SharedSort;
use serde_json::Value;
use std::collections::BTreeMap;
use targets::external::user_workload::{OPERATIONS_OPTION, UserOperation};
use targets_core::seed::Stream;

/// Whether the workload's operations are the user's.
pub fn are_used_by(workload: &Workload) -> bool {
    workload.has(OPERATIONS_OPTION)
}

/// The operations of a run.
#[derive(Clone, Debug)]
pub struct UserOperations {
    all: Vec<(&'static str, UserOperation)>,
    last_unique: i64,
}

impl UserOperations {
    /// Those of the workload's option.
    ///
    /// # Errors
    /// The option is missing or malformed, or has a range that runs downwards.
    pub fn of(settings: &Settings) -> Result<Self, SettingsError> {
        let refuse = |expected| SettingsError::Option { name: OPERATIONS_OPTION, expected };
        let parsed = settings
            .option(OPERATIONS_OPTION)
            .map(serde_json::from_str::<BTreeMap<String, UserOperation>>);
        let operations =
            parsed.and_then(Result::ok).filter(|all| all.values().any(|it| weight(it) > 0));
        let operations = operations.ok_or(refuse("a [workload] table in the system file"))?;
        if !operations.values().all(|operation| can_generate(&operation.value)) {
            return Err(refuse("ranges with the smaller number first, and a non-empty one-of"));
        }
        // Operations name their function for good, and a process reads few files.
        let all =
            operations.into_iter().map(|(name, operation)| (&*name.leak(), operation)).collect();
        Ok(Self { all, last_unique: 0 })
    }

    /// The workload with these as its functions.
    pub fn describe(&self, workload: &Workload) -> &'static Workload {
        let names = |is_wanted: fn(&UserOperation) -> bool| {
            &*Vec::leak(
                self.all.iter().filter(|(_, it)| is_wanted(it)).map(|(name, _)| *name).collect(),
            )
        };
        let (functions, looks) = (names(|it| weight(it) > 0), names(|it| it.read_only));
        Box::leak(Box::new(Workload { functions, looks, ..*workload }))
    }

    /// One of each, those that change something first.
    pub fn one_of_each(&mut self, stream: &mut Stream) -> Vec<Op> {
        let mut positions: Vec<usize> = (0..self.all.len()).collect();
        positions.shared_sort_by_key(|at| self.all[*at].1.read_only);
        positions.into_iter().map(|at| self.operation(at, stream)).collect()
    }

    pub(crate) fn has_final(&self) -> bool {
        self.all.iter().any(|(_, operation)| operation.is_final)
    }

    /// One of each that is done after the faults. Their unique numbers are above those of any run.
    pub(crate) fn finals(&mut self, stream: &mut Stream) -> Vec<Op> {
        self.last_unique = self.last_unique.max(1 << 40);
        let positions: Vec<usize> =
            (0..self.all.len()).filter(|at| self.all[*at].1.is_final).collect();
        positions.into_iter().map(|at| self.operation(at, stream)).collect()
    }

    /// A random one, by the weights.
    pub(crate) fn draw(&mut self, stream: &mut Stream) -> Op {
        let mut left = stream.below(self.all.iter().map(|(_, it)| weight(it)).sum());
        let is_chosen = |(_, operation): &(_, UserOperation)| {
            let is_chosen = left < weight(operation);
            left = left.saturating_sub(weight(operation));
            is_chosen
        };
        let position = self.all.iter().position(is_chosen).unwrap_or(0);
        self.operation(position, stream)
    }

    fn operation(&mut self, position: usize, stream: &mut Stream) -> Op {
        let (f, operation) = &self.all[position];
        Op {
            f,
            key: None,
            value: Datum::from_json(generate(&operation.value, &mut self.last_unique, stream)),
        }
    }
}

fn weight(operation: &UserOperation) -> u64 {
    operation.weight.unwrap_or(1).into()
}

/// `"1..20"`, with both ends.
fn range(template: &Value) -> Option<(i32, i32)> {
    let (first, last) = template.as_str()?.split_once("..")?;
    first.parse().ok().zip(last.parse().ok())
}

fn choices(template: &Value) -> Option<&Vec<Value>> {
    template.as_object().filter(|table| table.len() == 1)?.get("one-of")?.as_array()
}

fn can_generate(template: &Value) -> bool {
    match template {
        Value::Array(parts) => parts.iter().all(can_generate),
        Value::Object(parts) => {
            choices(template).is_none_or(|it| !it.is_empty()) && parts.values().all(can_generate)
        }
        _ => range(template).is_none_or(|(first, last)| first <= last),
    }
}

fn generate(template: &Value, last_unique: &mut i64, stream: &mut Stream) -> Value {
    if let Some(choice) = choices(template).and_then(|choices| stream.pick(choices)) {
        return generate(choice, last_unique, stream);
    }
    if let Some((first, last)) = range(template) {
        return (i64::from(first) + stream.between(0, last.abs_diff(first).into()) as i64).into();
    }
    match template {
        Value::String(word) if word == "unique" => {
            *last_unique += 1;
            (*last_unique).into()
        }
        Value::Array(parts) => {
            parts.iter().map(|part| generate(part, last_unique, stream)).collect()
        }
        Value::Object(parts) => parts
            .iter()
            .map(|(name, it)| (name.clone(), generate(it, last_unique, stream)))
            .collect(),
        literal => literal.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::{OPERATIONS_OPTION, Settings, UserOperations};
    use std::collections::BTreeSet;
    use targets_core::seed::Seed;

    fn parse(json: &str) -> Option<UserOperations> {
        let options = vec![(OPERATIONS_OPTION, json.to_owned())];
        UserOperations::of(&Settings { options, ..Settings::default() }).ok()
    }

    #[test]
    fn operations_follow_their_weights_and_templates() {
        let text = r#"{"a": {"weight": 3, "value": ["-1..1", "unique", {"one-of": ["x", "y"]}, "a..b"]},
                       "b": {}, "c": {"weight": 0}}"#;
        let (mut operations, mut stream) = (parse(text).unwrap(), Seed(1).stream("test"));
        let drawn: Vec<_> = (0..1000).map(|_| operations.draw(&mut stream)).collect();
        let values: Vec<_> =
            drawn.iter().filter(|op| op.f == "a").map(|op| op.value.to_json()).collect();
        assert!((700..800).contains(&values.len()) && drawn.iter().all(|op| op.f != "c"));
        let distinct =
            |at: usize| values.iter().map(|it| it[at].to_string()).collect::<BTreeSet<_>>().len();
        assert_eq!([0, 1, 2, 3].map(distinct), [3, values.len(), 2, 1]);
        for wrong in [r#"{"a": {"value": "2..1"}}"#, r#"{"a": {"value": {"one-of": []}}}"#, "{}"] {
            assert!(parse(wrong).is_none(), "{wrong}");
        }
    }
}
