//! Operations that a user defines in `[workload]`: which there are, and how their arguments are
//! generated.

mod pools;
pub mod rounds;

use crate::generator::Update;
use crate::workload::{Settings, SettingsError, Workload, WorkloadOption};
use checkers_core::history::{Datum, EventType, History, Op, Outcome};
use checkers_core::sorting::SharedSort;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use targets_clients::argument_template::{Pools, pools_in};
use targets_clients::user_workload::{OPERATIONS_OPTION, POOLS_OPTION, UserOperation};
use targets_core::seed::Stream;
use targets_core::static_names::static_name;

/// An argument chooses among so many of the latest saved values.
const SAVED_MAX: usize = 4;

/// Where the unique numbers of later phases begin. They have to fit a store of 32-bit integers.
const UNIQUE_IN_FINALS: i64 = 1 << 29;
const UNIQUE_AFTER_CRASH: i64 = 1 << 30;

/// A neutral operation without a weight is drawn so many times less often than the others.
const NEUTRAL_RARITY: u64 = 10;

/// The state of drawing the argument of one call.
struct Draws<'a> {
    key: Option<i64>,
    last_unique: i64,
    stream: &'a mut Stream,
    /// The values of the placeholders so far.
    by_label: BTreeMap<String, Value>,
    count: usize,
}

/// The operations of a run.
#[derive(Clone, Debug)]
pub struct UserOperations {
    all: Vec<(&'static str, UserOperation)>,
    /// Nothing if the texts of arguments are literal.
    pools: Option<Pools>,
    saves_values: bool,
    omitted: Vec<String>,
    last_unique: i64,
    /// The latest parts of results, by their name and key. Those without a key include all others.
    saved: BTreeMap<(String, Option<i64>), Vec<Value>>,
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
        let mut operations = operations.ok_or(refuse("a [workload] table in the system file"))?;
        let pools = settings.option(POOLS_OPTION).map(serde_json::from_str::<Pools>).transpose();
        let pools = pools
            .map_err(|_| SettingsError::Option { name: POOLS_OPTION, expected: "a JSON object" })?;
        let of_pools = pools.iter().flat_map(BTreeMap::values);
        if !operations.values().map(|it| &it.value).chain(of_pools).all(can_generate) {
            return Err(refuse("ranges with the smaller number first, and a non-empty one-of"));
        }
        let saves_values = operations.values().any(UserOperation::saves_parts);
        let ignored = settings.option(rounds::IGNORE).into_iter().flat_map(|it| it.split(','));
        let ignored = Vec::from_iter(ignored.map(str::to_owned));
        operations.values_mut().for_each(|it| it.ignore.extend_from_slice(&ignored));

        let all = operations
            .into_iter()
            .map(|(name, operation)| (static_name(&name), operation))
            .collect();
        let omitted = settings.omitted_functions().map(str::to_owned).collect();
        let operations = Self {
            all,
            pools,
            saves_values,
            omitted: Vec::new(),
            last_unique: 0,
            saved: BTreeMap::new(),
        };
        if !operations.can_supply_arguments() {
            return Err(refuse(
                "an operation that `saves` each name of `saved` before it is needed",
            ));
        }
        let operations = Self { omitted, ..operations };
        let is_known = |f: &String| operations.all.iter().any(|it| it.0 == f);
        let can_run = operations.omitted.iter().all(is_known)
            && operations.drawn().any(|it| !it.1.read_only || operations.omitted.is_empty())
            && operations.can_supply_arguments();
        let expected =
            "operations of [workload] that leave an update, and a source for each `saved`";
        can_run
            .then_some(operations)
            .ok_or(SettingsError::Option { name: WorkloadOption::WITHOUT.name, expected })
    }

    /// Those of the main phase.
    fn drawn(&self) -> impl Iterator<Item = &(&'static str, UserOperation)> + Clone {
        self.all.iter().filter(|(f, it)| weight(it) > 0 && !self.omitted.iter().any(|it| it == f))
    }

    /// Whether each operation can get its saved values, from others that have got theirs.
    fn can_supply_arguments(&self) -> bool {
        if !self.saves_values {
            return true;
        }
        let mut names = BTreeSet::new();
        let is_ready = |it: &UserOperation, names: &BTreeSet<&str>| {
            self.has_saved_values(&it.value, &|name| names.contains(name))
        };
        for (_, operation) in self.drawn().flat_map(|_| self.drawn()) {
            if is_ready(operation, &names) {
                names.extend(operation.saved_parts().map(|(name, _)| name));
            }
        }
        self.drawn()
            .chain(self.all.iter().filter(|it| it.1.is_final))
            .all(|it| is_ready(&it.1, &names))
    }

    /// `{ saved = "NAME" }`. In a workload that saves nothing, it is a literal.
    fn saved_name<'a>(&self, template: &'a Value) -> Option<&'a str> {
        let name = template.as_object().filter(|table| table.len() == 1)?.get("saved")?.as_str();
        name.filter(|_| self.saves_values)
    }

    fn has_saved_values(&self, template: &Value, has: &dyn Fn(&str) -> bool) -> bool {
        let is_ready = |part| self.has_saved_values(part, has);
        match (self.saved_name(template), choices(template), template) {
            (Some(name), ..) => has(name),
            (_, Some(choices), _) => choices.iter().any(is_ready),
            (.., Value::Array(parts)) => parts.iter().all(is_ready),
            (.., Value::Object(parts)) => parts.values().all(is_ready),
            (.., Value::String(_)) => self.pools_named_by(template).all(is_ready),
            _ => true,
        }
    }

    /// Only for a workload that saves values, since this parses the template.
    fn pools_named_by(&self, template: &Value) -> impl Iterator<Item = &Value> {
        let pools = self.pools.as_ref().filter(|_| self.saves_values);
        let named =
            pools.map(|all| Vec::from_iter(pools_in(template, all).iter().map(|it| &all[*it])));
        named.into_iter().flatten()
    }

    /// What a keyed operation has saved belongs to its key.
    fn saved_values(&self, name: &str, key: Option<i64>) -> &[Value] {
        let is_keyed =
            self.drawn().any(|(_, it)| it.keyed && it.saved_parts().any(|part| part.0 == name));
        self.saved.get(&(name.to_owned(), key.filter(|_| is_keyed))).map_or(&[], Vec::as_slice)
    }

    fn is_ready(&self, template: &Value, key: Option<i64>) -> bool {
        !self.saves_values
            || self.has_saved_values(template, &|name| !self.saved_values(name, key).is_empty())
    }

    /// Keeps the parts of a result that other arguments use.
    pub(crate) fn observe(&mut self, update: &Update<'_>) {
        let Update::Completed { op, outcome: Outcome::Ok(result), .. } = update else { return };
        for (name, pointer) in
            self.all.iter().filter(|it| it.0 == op.f).flat_map(|it| it.1.saved_parts())
        {
            let result = result.to_json();
            let Some(part) = result.pointer(pointer).filter(|it| !it.is_null()) else { continue };
            let mut pools = self.pools.iter().flat_map(BTreeMap::values);
            if !pools::is_one_word(part) && pools.any(|it| self.uses_saved_value(it)) {
                continue;
            }
            for key in [None].into_iter().chain(op.key.map(Some)) {
                let values = self.saved.entry((name.to_owned(), key)).or_default();
                values.insert(0, part.clone());
                values.truncate(SAVED_MAX);
            }
        }
    }

    /// The workload with these as its functions. Each is stored once, for all cases of a hunt.
    pub fn describe(&self, workload: &'static Workload) -> &'static Workload {
        static DESCRIBED: Mutex<Vec<(&Workload, &Workload)>> = Mutex::new(Vec::new());
        let names = |is_wanted: fn(&UserOperation) -> bool| {
            Vec::from_iter(self.all.iter().filter(|(_, it)| is_wanted(it)).map(|(name, _)| *name))
        };
        let functions = names(|it| weight(it) > 0 && !it.neutral);
        let looks = names(|it| it.read_only);
        let mut described = DESCRIBED.lock();
        let known = described.iter().find(|(original, it)| {
            std::ptr::eq(*original, workload) && it.functions == functions && it.looks == looks
        });
        if let Some((_, known)) = known {
            return known;
        }
        let new = Box::leak(Box::new(Workload {
            functions: functions.leak(),
            looks: looks.leak(),
            ..*workload
        }));
        described.push((workload, new));
        new
    }

    /// One of each, those that change something first, except those that need a saved value.
    pub fn one_of_each(&mut self, stream: &mut Stream) -> Vec<Op> {
        let mut positions: Vec<usize> = (0..self.all.len()).collect();
        positions.shared_sort_by_key(|at| self.all[*at].1.read_only);
        positions.into_iter().filter_map(|at| self.operation(at, 1, stream)).collect()
    }

    /// One of each that has waited for a saved value of this result.
    pub fn enabled_by(&mut self, op: &Op, result: &Datum, stream: &mut Stream) -> Vec<Op> {
        let is_waiting = |it: &UserOperation| !self.is_ready(&it.value, it.keyed.then_some(1));
        let waiting = Vec::from_iter((0..self.all.len()).filter(|at| is_waiting(&self.all[*at].1)));
        self.observe(&Update::Completed { thread: 0, op, outcome: &Outcome::Ok(result.clone()) });
        waiting.into_iter().filter_map(|at| self.operation(at, 1, stream)).collect()
    }

    /// These operations with the saved values of a history, and unique numbers that it lacks.
    pub fn continuing(&self, history: &History) -> Self {
        let per_operation = self.all.iter().map(|it| count_unique(&it.1.value)).max().unwrap_or(0);
        // A pool may be drawn any number of times.
        let per_operation = per_operation + self.pools.as_ref().map_or(0, |_| 100);
        let last_unique = UNIQUE_AFTER_CRASH + per_operation * history.len() as i64;
        let mut operations = Self { last_unique, ..self.clone() };
        for event in history.events().iter().filter(|event| event.kind == EventType::Ok) {
            let mut saving = self.all.iter().filter(|(_, it)| it.saves_parts());
            let Some((f, _)) = saving.find(|(f, _)| *f == history.text(event.f)) else { continue };
            let key = event.key.and_then(|key| history.text(key).parse().ok());
            let op = &Op { f, key, value: Datum::Nil };
            let outcome = &Outcome::Ok(history.datum(event.value));
            operations.observe(&Update::Completed { thread: 0, op, outcome });
        }
        operations
    }

    /// An operation of another history, with new arguments if it uses saved values. Nothing if
    /// this history has not produced them.
    pub fn with_own_saved_values(&mut self, op: &Op, stream: &mut Stream) -> Option<Op> {
        match self.all.iter().position(|(f, it)| *f == op.f && self.uses_saved_value(&it.value)) {
            Some(position) => self.operation(position, op.key.unwrap_or(0), stream),
            None => Some(op.clone()),
        }
    }

    fn uses_saved_value(&self, template: &Value) -> bool {
        match template {
            _ if self.saved_name(template).is_some() => true,
            Value::Array(parts) => parts.iter().any(|it| self.uses_saved_value(it)),
            Value::Object(parts) => parts.values().any(|it| self.uses_saved_value(it)),
            _ => self.pools_named_by(template).any(|it| self.uses_saved_value(it)),
        }
    }

    /// The same for the rounds of views after the main phase of this history.
    pub fn for_rounds(&self, history: &History) -> Self {
        Self { last_unique: UNIQUE_IN_FINALS, ..self.continuing(history) }
    }

    /// Whether the final operations read every key.
    pub fn reads_keys_finally(&self) -> bool {
        let reads = |it: &UserOperation| it.is_final && it.keyed && it.read_only;
        self.all.iter().any(|(_, it)| reads(it) && self.has_saved_values(&it.value, &|_| false))
    }

    pub(crate) fn has_final(&self) -> bool {
        self.all.iter().any(|(_, operation)| operation.is_final)
    }

    /// The final operations of a key, or those without keys. Their unique numbers are above those
    /// of any run.
    pub(crate) fn finals(&mut self, key: Option<i64>, stream: &mut Stream) -> Vec<Op> {
        self.last_unique = self.last_unique.max(UNIQUE_IN_FINALS);
        let is_wanted = |it: &UserOperation| it.is_final && it.keyed == key.is_some();
        let positions =
            Vec::from_iter((0..self.all.len()).filter(|at| is_wanted(&self.all[*at].1)));
        positions
            .into_iter()
            .filter_map(|at| self.operation(at, key.unwrap_or(0), stream))
            .collect()
    }

    /// A random one, by the weights of those that have their saved values.
    pub(crate) fn draw(&mut self, key: i64, stream: &mut Stream) -> Option<Op> {
        let ready = Vec::from_iter(
            self.drawn().filter(|(_, it)| self.is_ready(&it.value, it.keyed.then_some(key))),
        );
        let mut left = stream.below(ready.iter().map(|(_, it)| weight(it)).sum());
        let (f, operation) = ready.into_iter().find(|(_, operation)| {
            let is_chosen = left < weight(operation);
            left = left.saturating_sub(weight(operation));
            is_chosen
        })?;
        if operation.neutral && operation.weight.is_none() && stream.below(NEUTRAL_RARITY) > 0 {
            return self.draw(key, stream);
        }
        self.operation(self.all.iter().position(|it| it.0 == *f)?, key, stream)
    }

    fn operation(&mut self, position: usize, key: i64, stream: &mut Stream) -> Option<Op> {
        let ((f, operation), last_unique) = (&self.all[position], self.last_unique);
        let key = operation.keyed.then_some(key);
        let mut draws = Draws { key, last_unique, stream, by_label: BTreeMap::new(), count: 0 };
        let value = self.generate(&operation.value, &mut draws)?;
        self.last_unique = draws.last_unique;
        Some(Op { f, key, value: Datum::from_json(value) })
    }

    /// Nothing if a saved value is missing.
    fn generate(&self, template: &Value, draws: &mut Draws<'_>) -> Option<Value> {
        if let Some(name) = self.saved_name(template) {
            return draws.stream.pick(self.saved_values(name, draws.key)).cloned();
        }
        if let Some(choices) = choices(template) {
            let ready = Vec::from_iter(choices.iter().filter(|it| self.is_ready(it, draws.key)));
            return self.generate(draws.stream.pick(&ready)?, draws);
        }
        if let Some((first, last)) = range(template) {
            let offset = draws.stream.between(0, last.abs_diff(first).into()) as i64;
            return Some((i64::from(first) + offset).into());
        }
        if template == "unique" {
            draws.last_unique += 1;
            return Some(draws.last_unique.into());
        }
        if let Some(text) = template.as_str().filter(|it| self.pools.is_some() && it.contains('{'))
        {
            return self.fill(text, draws);
        }
        let mut generate = |part| self.generate(part, draws);
        match template {
            Value::Array(parts) => parts.iter().map(generate).collect(),
            Value::Object(parts) => {
                parts.iter().map(|(name, it)| Some((name.clone(), generate(it)?))).collect()
            }
            literal => Some(literal.clone()),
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

fn count_unique(template: &Value) -> i64 {
    match template {
        Value::Array(parts) => parts.iter().map(count_unique).sum(),
        Value::Object(parts) => parts.values().map(count_unique).sum(),
        _ => (template == "unique").into(),
    }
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
        let drawn: Vec<_> = (0..1000).map(|_| operations.draw(0, &mut stream).unwrap()).collect();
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

    #[test]
    fn an_argument_waits_for_a_saved_value_of_its_key() {
        use super::{Datum, Outcome, Update};
        let text = r#"{"open": {"keyed": true, "saves": {"id": "/1"}},
                       "close": {"keyed": true, "weight": 999999, "value": {"saved": "id"}}}"#;
        let (mut operations, stream) = (parse(text).unwrap(), &mut Seed(1).stream("test"));
        let (op, outcome) = (&operations.draw(3, stream).unwrap(), &Outcome::Ok(Datum::Pair(0, 7)));
        operations.observe(&Update::Completed { thread: 0, op, outcome });
        let drawn = [3, 4].map(|key| operations.draw(key, stream).map(|op| (op.f, op.value)));
        assert_eq!(drawn, [Some(("close", Datum::Int(7))), Some(("open", Datum::Nil))]);
        assert!(parse(&text.replacen("id", "other", 1)).is_none());
    }
}
