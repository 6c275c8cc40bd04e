//! What the test itself covered: a verdict is worth what was tried.

use crate::fact::Fact;
use crate::happenings::{Effect, Happenings};
use crate::operations::{Operations, Outcome, Tally};
use crate::recovery::Clockwork;
use crate::series::Quantiles;
use crate::text;
use checkers_core::history::Symbol;
use checkers_core::service::Record;
use checkers_core::service::calls::Calls;
use checkers_core::sorting::SharedSort;
use checkers_core::verdict::{Judgement, Verdict};
use rustc_hash::FxHashMap;

/// Rows of each table; the rest is counted.
const ROWS_MAX: usize = 24;

/// What became of the operations of one function or one node.
#[derive(Clone, Debug)]
pub(crate) struct TallyRow {
    pub(crate) name: String,
    pub(crate) ok: String,
    pub(crate) fail: String,
    pub(crate) info: String,
    pub(crate) info_share: String,
    pub(crate) latency: String,
    /// What else the columns of its table name.
    pub(crate) shares: Vec<String>,
}

/// A table that may have been cut.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table<T> {
    pub(crate) rows: Vec<T>,
    pub(crate) omitted: usize,
    /// The names of columns that only some tables have.
    pub(crate) columns: &'static [&'static str],
}

impl<T> Table<T> {
    fn cut(mut rows: Vec<T>) -> Self {
        let omitted = rows.len().saturating_sub(ROWS_MAX);
        rows.truncate(ROWS_MAX);
        Self { rows, omitted, columns: &[] }
    }
}

/// What the test covered.
#[derive(Debug)]
pub(crate) struct Coverage {
    /// Reasons why the verdict is weaker than it looks.
    pub(crate) reservations: Vec<String>,
    pub(crate) facts: Vec<Fact>,
    pub(crate) functions: Table<TallyRow>,
    pub(crate) nodes: Table<TallyRow>,
    pub(crate) errors: Table<Fact>,
    pub(crate) calls: Table<CallRow>,
}

/// One kind of call between two roles.
#[derive(Clone, Debug)]
pub(crate) struct CallRow {
    pub(crate) roles: String,
    pub(crate) name: String,
    pub(crate) count: String,
    /// Empty if no fault has hit it.
    pub(crate) faults: String,
}

impl Coverage {
    pub(crate) fn of(
        operations: &Operations<'_>,
        happenings: &Happenings,
        clockwork: &Clockwork,
        judgements: &[Judgement],
    ) -> Self {
        let mut functions: FxHashMap<Symbol, Group> = FxHashMap::default();
        let mut nodes: FxHashMap<Symbol, Group> = FxHashMap::default();
        let mut keys: FxHashMap<Symbol, u64> = FxHashMap::default();
        let mut errors: FxHashMap<Symbol, (Tally, u64)> = FxHashMap::default();
        let windows = under_faults(operations, happenings);
        for row in &operations.rows {
            let invocation = operations.invocation(row);
            functions.entry(invocation.f).or_default().add(row.outcome, row.latency_ns());
            if let Some(node) = invocation.node {
                let group = nodes.entry(node).or_default();
                group.add(row.outcome, row.latency_ns());
                let before = windows.partition_point(|(start_ns, _)| *start_ns <= row.invoke_ns);
                let window = before.checked_sub(1).map(|at| windows[at]);
                let is_calm = window.is_none_or(|(_, end_ns)| row.invoke_ns >= end_ns);
                group.begun[usize::from(!is_calm)] += 1;
            }
            if let Some(key) = invocation.key {
                *keys.entry(key).or_default() += 1;
            }
            let error = operations.completion(row).and_then(|event| event.error);
            if let Some(error) = error.filter(|_| !operations.is_refusal(row)) {
                let (tally, count) = errors.entry(error).or_default();
                tally.add(row.outcome);
                *count += 1;
            }
        }
        Self {
            reservations: reservations(judgements),
            facts: facts(operations, happenings, clockwork, keys, &windows),
            functions: Table::cut(group_rows(operations, functions, &[])),
            nodes: node_rows(operations, nodes),
            errors: error_rows(operations, errors),
            calls: call_rows(operations),
        }
    }
}

/// Operations that have something in common.
#[derive(Debug, Default)]
struct Group {
    tally: Tally,
    latencies_ns: Vec<u64>,
    /// How many began while no fault was in force, and while one was.
    begun: [u64; 2],
}

impl Group {
    fn add(&mut self, outcome: Outcome, latency_ns: Option<u64>) {
        self.tally.add(outcome);
        if outcome == Outcome::Ok {
            self.latencies_ns.extend(latency_ns);
        }
    }
}

/// Rows in the order of their names: hash maps have no order of their own. Each has its share of
/// `all` that was begun.
fn group_rows(
    operations: &Operations<'_>,
    groups: FxHashMap<Symbol, Group>,
    all: &[u64],
) -> Vec<TallyRow> {
    let mut rows: Vec<TallyRow> = groups
        .into_iter()
        .map(|(symbol, mut group)| {
            let Tally { ok, fail, info } = group.tally;
            let latency = Quantiles::of(&mut group.latencies_ns).map(|quantiles| {
                let (p50, p99) = (quantiles.p50_ns, quantiles.p99_ns);
                format!("{} / {}", text::duration(p50), text::duration(p99))
            });
            TallyRow {
                name: text::bounded(operations.history.text(symbol), 60),
                ok: text::count(ok),
                fail: text::count(fail),
                info: text::count(info),
                info_share: text::share(info, group.tally.total()),
                latency: latency.unwrap_or_else(|| "–".to_owned()),
                shares: group
                    .begun
                    .into_iter()
                    .zip(all)
                    .map(|(begun, all)| text::share(begun, *all))
                    .collect(),
            }
        })
        .collect();
    rows.shared_sort_by(|a, b| a.name.cmp(&b.name));
    rows
}

/// The nodes, each with its share of what was asked: while nothing went wrong, and under faults.
fn node_rows(operations: &Operations<'_>, nodes: FxHashMap<Symbol, Group>) -> Table<TallyRow> {
    let all = nodes
        .values()
        .fold([0, 0], |[calm, faulty], group| [calm + group.begun[0], faulty + group.begun[1]]);
    let columns: &[&str] =
        if all[1] > 0 { &["load, no fault", "load, under faults"] } else { &["load"] };
    Table { columns, ..Table::cut(group_rows(operations, nodes, &all[..columns.len()])) }
}

/// Errors from the most to the least frequent.
fn error_rows(operations: &Operations<'_>, errors: FxHashMap<Symbol, (Tally, u64)>) -> Table<Fact> {
    let mut errors: Vec<(u64, Symbol, Tally)> =
        errors.into_iter().map(|(symbol, (tally, count))| (count, symbol, tally)).collect();
    errors.shared_sort_by_key(|(count, symbol, _)| (std::cmp::Reverse(*count), *symbol));
    let facts = errors.into_iter().map(|(count, symbol, tally)| {
        let outcome = match (tally.fail, tally.info) {
            (_, 0) => "fail",
            (0, _) => "info",
            _ => "fail and info",
        };
        let said = text::bounded(operations.history.text(symbol), 160);
        Fact::new(&said, format!("{} × {outcome}", text::count(count)))
    });
    Table::cut(facts.collect())
}

/// Calls from the most to the least frequent.
fn call_rows(operations: &Operations<'_>) -> Table<CallRow> {
    let mut calls = Calls::all_in(operations.history).last().map_or_default(|(_, it)| it.calls);
    calls.retain(|call| call.count > 0 || !call.faults.is_empty());
    calls.shared_sort_by_key(|call| std::cmp::Reverse(call.count));
    let rows = calls.iter().map(|call| {
        let faults =
            call.faults.iter().map(|(name, hits)| format!("{} × {name}", text::count(*hits)));
        CallRow {
            roles: text::bounded(&format!("{} → {}", call.caller, call.server), 120),
            name: text::bounded(&call.name, 100),
            count: text::count(call.count),
            faults: text::bounded(&Vec::from_iter(faults).join(", "), 160),
        }
    });
    Table::cut(rows.collect())
}

/// Why nothing, or less than it seems, was decided.
fn reservations(judgements: &[Judgement]) -> Vec<String> {
    let unknown = judgements.iter().filter_map(|judgement| match &judgement.verdict {
        Verdict::Unknown { why, .. } => Some(format!("{}: {why}", judgement.checker)),
        Verdict::Valid | Verdict::Invalid { .. } => None,
    });
    unknown.take(ROWS_MAX).map(|said| text::plain(&said)).collect()
}

fn facts(
    operations: &Operations<'_>,
    happenings: &Happenings,
    clockwork: &Clockwork,
    keys: FxHashMap<Symbol, u64>,
    windows: &[(u64, u64)],
) -> Vec<Fact> {
    let with_effect =
        happenings.faults.iter().filter(|fault| fault.effect == Effect::Installed).count();
    let asked = happenings.faults.len();
    let mut per_key: Vec<u64> = keys.into_values().collect();
    per_key.sort_unstable();
    let keys = match per_key.as_slice() {
        [] => "none".to_owned(),
        [least, ..] => format!(
            "{}, with {} to {} operations each, median {}",
            text::count(per_key.len() as u64),
            text::count(*least),
            text::count(per_key[per_key.len() - 1]),
            text::count(per_key[per_key.len() / 2])
        ),
    };
    let tally = operations.tally;
    let during: u64 =
        windows.iter().map(|(start, end)| clockwork.begun(*start, *end).total()).sum();
    let time_ns = windows.iter().map(|(start_ns, end_ns)| end_ns - start_ns).sum();
    vec![
        Fact::new("Faults observed", format!("{with_effect} of {asked}")),
        Fact::new(
            "Started under a fault",
            format!(
                "{} operations, {} of all, in {}",
                text::count(during),
                text::share(during, tally.total()),
                text::duration(time_ns)
            ),
        ),
        Fact::new("Keys touched", keys),
        Fact::new("Indeterminate (info)", text::share(tally.info, tally.total())),
        Fact::new(
            "Leader changes",
            happenings.leader_changes().map_or("unknown".to_owned(), text::count),
        ),
        Fact::new(
            "Peak concurrency",
            format!("{} operations", text::count(concurrency(operations))),
        ),
    ]
}

/// When at least one fault was in force, in order and without overlaps.
fn under_faults(operations: &Operations<'_>, happenings: &Happenings) -> Vec<(u64, u64)> {
    let windows = happenings.faults.iter().filter_map(|fault| fault.window(operations.end_ns));
    let (mut found, mut until_ns) = (Vec::new(), 0);
    // Faults come in order of their start, so overlaps are cut off at the front.
    for (start_ns, end_ns) in windows {
        let start_ns = start_ns.max(until_ns);
        if start_ns < end_ns {
            found.push((start_ns, end_ns));
            until_ns = end_ns;
        }
    }
    found
}

/// The most operations that were open at once; a lost one counts until its client gave up.
fn concurrency(operations: &Operations<'_>) -> u64 {
    let mut steps = vec![0_i64; operations.history.events().len()];
    for row in &operations.rows {
        steps[row.invoke as usize] += 1;
        if let Some(complete) = row.complete {
            steps[complete as usize] -= 1;
        }
    }
    let mut open = 0;
    steps.iter().fold(0, |most, step| {
        open += step;
        most.max(open)
    }) as u64
}
