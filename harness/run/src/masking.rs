//! Takes the secrets out of a run's results, where they are stored or shown.
//!
//! ```text
//!   clients --> history in memory --> checks --> conceal --> verdict.json, report, terminal
//!                      '--> HistoryMask --> history.jsonl
//! ```

use crate::verdict::judge::{HistoryVerdict, merged};
use checkers_core::history::{Datum, Event, EventType, History, Process, Symbols, Value};
use checkers_core::verdict::{Judgement, Verdict};
use harness_case::TestCase;
use serde::Deserialize;
use serde_json::Value as Json;
use std::borrow::Cow;
use targets_core::interfaces::Interface;
use targets_core::secrets::{self, Parts, QuotationMask};

/// Which values of a history the system under test has chosen freely. Those of other workloads are
/// numbers that Tribunal has written.
#[derive(Clone, Copy, Debug, Default)]
pub struct HistoryMask {
    results: Option<Parts>,
    /// An argument may contain a part that was saved from a result.
    arguments: Option<Parts>,
}

impl HistoryMask {
    pub fn of(case: &TestCase) -> Self {
        let Some(config) = case.system.configuration else { return Self::default() };
        let workload = config.description.workload.iter();
        let saves = workload.flat_map(|it| it.operations.values()).any(|it| !it.saves.is_empty());
        let results = match case.workload.interface {
            _ if case.workload.properties().has_user_operations => Some(Parts::All),
            Interface::Commands | Interface::Ids => Some(Parts::Strings),
            _ => None,
        };
        Self { results, arguments: results.filter(|_| saves) }
    }

    /// The event as it may be stored. A masked value is added to the symbols.
    pub(crate) fn apply(self, event: Event, symbols: &mut Symbols) -> Event {
        let masked = self.masked_value(&event, symbols);
        Event { value: masked.map_or(event.value, |it| symbols.compact(&it)), ..event }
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

    /// A copy whose symbols have no secret either; nothing if no value has one.
    pub(crate) fn history(self, history: &History) -> Option<History> {
        let masked = |event| self.masked_value(event, &history.symbols);
        self.results.and_then(|_| history.events().iter().find_map(masked))?;
        let mut copy = History::new();
        for event in history.events() {
            let value = copy.compact(&masked(event).unwrap_or_else(|| history.datum(event.value)));
            let mut intern = |symbol| copy.symbols.intern(history.text(symbol));
            let [key, node, error] =
                [event.key, event.node, event.error].map(|it| it.map(&mut intern));
            let f = intern(event.f);
            copy.push(Event { value, f, key, node, error, ..*event });
        }
        Some(copy)
    }
}

/// Masks a checked history and what its verdict quotes. Returns the true history if it differs.
pub(crate) fn conceal(
    case: &TestCase,
    history: &mut History,
    judged: &mut HistoryVerdict,
) -> Option<History> {
    let masked = HistoryMask::of(case).history(history)?;
    let judgements = judged.judgements.drain(..).map(|it| mask_judgement(it, history)).collect();
    *judged = merged(judgements, judged.stats.clone());
    Some(std::mem::replace(history, masked))
}

/// Masks the sentences and the evidence of a judgement of this history. Its verdict stays.
pub(crate) fn mask_judgement(judgement: Judgement, history: &History) -> Judgement {
    let operations = match &judgement.verdict {
        Verdict::Valid => return judgement,
        Verdict::Unknown { .. } => &[][..],
        Verdict::Invalid { evidence } => evidence.ops(),
    };
    let indices =
        operations.iter().flat_map(|it| it.complete_index.into_iter().chain([it.invoke_index]));
    let quoted = indices.filter_map(|index| match history.events().get(index)?.value {
        Value::Interned(symbol) => Some(history.text(symbol)),
        _ => None,
    });
    let mask = QuotationMask::new(quoted);
    let (mut json, mut verdict) = (serde_json::json!(judgement.verdict), judgement.verdict);
    let mut pointers = Vec::new();
    find_strings(&json, "", &mut pointers);
    for pointer in pointers {
        let text = json.pointer(&pointer).and_then(Json::as_str).unwrap_or_default();
        let masked = mask.apply(text);
        if masked != text {
            let mut changed = json.clone();
            changed.pointer_mut(&pointer).into_iter().for_each(|it| *it = masked.as_str().into());
            // A secret may equal the name of a variant, which has to stay.
            if let Ok(with_mask) = Verdict::deserialize(&changed) {
                (json, verdict) = (changed, with_mask);
            }
        }
    }
    Judgement { verdict, ..judgement }
}

fn find_strings(value: &Json, pointer: &str, found: &mut Vec<String>) {
    let mut descend = |name: &dyn std::fmt::Display, part| {
        find_strings(part, &format!("{pointer}/{name}"), found);
    };
    match value {
        Json::Array(items) => items.iter().enumerate().for_each(|(at, item)| descend(&at, item)),
        Json::Object(fields) => fields.iter().for_each(|(name, field)| descend(name, field)),
        Json::String(_) => found.push(pointer.to_owned()),
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}
