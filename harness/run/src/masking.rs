//! Takes the secrets out of a run's results, where they are stored or shown.
//!
//! ```text
//!   clients --> history in memory --> checks --> conceal --> verdict.json, report, terminal
//!                      '--> HistoryMask --> history.jsonl
//! ```

use crate::verdict::judge::{HistoryVerdict, merged};
use crate::verdict::quotations::mask_judgement;
use checkers_core::history::{Datum, Event, EventType, History, Process, Symbol, Symbols, Value};
use harness_case::TestCase;
use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use targets_clients::user_workload::UserOperation;
use targets_core::interfaces::Interface;
use targets_core::secrets::{self, Parts};

/// Which values of a history the system under test has chosen freely. Those of other workloads are
/// numbers that Tribunal has written.
#[derive(Clone, Copy, Debug, Default)]
pub struct HistoryMask {
    /// Whether it is a user's system, whose errors may quote anything.
    masks_errors: bool,
    results: Option<Parts>,
    /// An argument may contain a part that was saved from a result.
    arguments: Option<Parts>,
}

impl HistoryMask {
    pub fn of(case: &TestCase) -> Self {
        let Some(config) = case.system.configuration else { return Self::default() };
        let workload = config.description.workload.iter();
        let saves = workload.flat_map(|it| it.operations.values()).any(UserOperation::saves_parts);
        let results = match case.workload.interface {
            _ if case.workload.has_user_operations => Some(Parts::All),
            Interface::Commands | Interface::Ids => Some(Parts::Strings),
            _ => None,
        };
        Self { masks_errors: true, results, arguments: results.filter(|_| saves) }
    }

    /// The event as it may be stored. A masked value is added to the symbols.
    pub(crate) fn apply(self, event: Event, symbols: &mut Symbols) -> Event {
        let masked = self.masked_value(&event, symbols);
        let value = masked.map_or(event.value, |it| symbols.compact(&it));
        let masked_error = event.error.and_then(|it| self.masked_error(symbols.text(it)));
        Event { value, error: masked_error.map(|it| symbols.intern(&it)).or(event.error), ..event }
    }

    /// Nothing if the error has no secret.
    fn masked_error(self, error: &str) -> Option<String> {
        match self.masks_errors.then(|| secrets::mask_error(error))? {
            Cow::Owned(masked) => Some(masked),
            Cow::Borrowed(_) => None,
        }
    }

    /// The errors of a history that have a secret, each with its masked text.
    fn masked_errors(self, history: &History) -> HashMap<Symbol, String> {
        let events = if self.masks_errors { history.events() } else { &[] };
        let errors = HashSet::<Symbol>::from_iter(events.iter().filter_map(|event| event.error));
        let masked = |error| Some((error, self.masked_error(history.text(error))?));
        errors.into_iter().filter_map(masked).collect()
    }

    /// Nothing if the value has no secret.
    fn masked_value(self, event: &Event, symbols: &Symbols) -> Option<Datum> {
        let parts = if event.kind == EventType::Ok { self.results } else { self.arguments };
        let parts = parts.filter(|_| event.process != Process::NEMESIS)?;
        // Few values have a secret, and searching their text is cheaper than parsing it.
        if let Value::Interned(symbol) = event.value
            && let Cow::Borrowed(_) = secrets::mask(symbols.text(symbol))
        {
            return None;
        }
        let mut value = symbols.datum(event.value).to_json();
        secrets::mask_value(&mut value, parts).then(|| Datum::from_json(value))
    }

    /// A copy whose symbols have no secret either; nothing if no value or error has one.
    pub(crate) fn history(self, history: &History) -> Option<History> {
        let masked = |event| self.masked_value(event, &history.symbols);
        let errors = self.masked_errors(history);
        if errors.is_empty() {
            self.results.and_then(|_| history.events().iter().find_map(masked))?;
        }
        let mut copy = History::new();
        for event in history.events() {
            let value = copy.compact(&masked(event).unwrap_or_else(|| history.datum(event.value)));
            let error =
                event.error.map(|it| errors.get(&it).map_or(history.text(it), String::as_str));
            let error = error.map(|it| copy.symbols.intern(it));
            let mut intern = |symbol| copy.symbols.intern(history.text(symbol));
            let [key, node] = [event.key, event.node].map(|it| it.map(&mut intern));
            let f = intern(event.f);
            copy.push(Event { value, f, key, node, error, ..*event });
        }
        Some(copy)
    }
}

/// Masks a checked history. Returns the verdict with masked quotations, and the true history if it
/// differs.
pub(crate) fn conceal(
    case: &TestCase,
    history: &mut History,
    judged: HistoryVerdict,
) -> (HistoryVerdict, Option<History>) {
    let Some(masked) = HistoryMask::of(case).history(history) else { return (judged, None) };
    let judgements = judged.judgements.into_iter().map(|it| mask_judgement(it, history)).collect();
    (merged(judgements, judged.stats), Some(std::mem::replace(history, masked)))
}
