//! Two runs side by side: verdicts, latencies, rates and recovery, in figures and in one picture.
//!
//! ```text
//!   history --> operations --> series, recovery --> a column of figures  \
//!   history --> operations --> series, recovery --> a column of figures  /  rows, and a page
//! ```

use crate::chart::{self, Plot, Tick, TimeAxis};
use crate::happenings::{Effect, Happenings, Undo};
use crate::operations::Operations;
use crate::page::{STYLE, source_hash};
use crate::recovery::Clockwork;
use crate::series::Series;
use crate::timeline::Segment;
use crate::{ReportError, RunFacts, text, view};
use askama::Template;
use checkers_core::history::History;
use checkers_core::verdict::Judgement;

/// A run that is compared with another one.
#[derive(Clone, Copy, Debug)]
pub struct Side<'a> {
    /// What is known of the run.
    pub facts: &'a RunFacts,
    /// Everything that happened.
    pub history: &'a History,
    /// What the checkers said.
    pub judgements: &'a [Judgement],
}

/// A figure of both runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComparedRow {
    /// What it is of.
    pub label: &'static str,
    /// The figure of each run, with its unit.
    pub values: [String; 2],
    /// How the second differs from the first: `+12 %`, `× 3.1`; empty where nothing can be said.
    pub change: String,
}

/// Two runs that were compared.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// The figures.
    pub rows: Vec<ComparedRow>,
    /// One self-contained HTML file with the figures and the picture.
    pub page: String,
}

#[derive(Template)]
#[template(path = "compare.html")]
struct Page<'a> {
    style: &'a str,
    style_hash: String,
    runs: [Run; 2],
    rows: &'a [ComparedRow],
    latency: Plot,
    acknowledged: Plot,
    ticks: Vec<Tick>,
    bands: Vec<Segment>,
}

/// What the page says of one run.
struct Run {
    name: String,
    word: &'static str,
    why: String,
    command: String,
}

/// Compares two runs.
///
/// # Errors
/// When a template fails: a mistake in this crate.
pub fn compare(sides: [Side<'_>; 2]) -> Result<Comparison, ReportError> {
    let operations = sides.map(|side| Operations::of(side.history, side.facts.clients));
    let series = [Series::of(&operations[0]), Series::of(&operations[1])];
    let figures = [0, 1].map(|at| figures(&sides[at], &operations[at], &series[at]));
    let rows: Vec<ComparedRow> = figures[0].iter().zip(&figures[1]).map(row).collect();
    let time = TimeAxis { end_ns: operations[0].end_ns.max(operations[1].end_ns) };
    let both = [&series[0], &series[1]];
    let page = Page {
        style: STYLE,
        style_hash: source_hash(STYLE),
        runs: sides.map(|side| run(&side)),
        rows: &rows,
        latency: chart::two_latencies(both, time, 220),
        acknowledged: chart::two_rates(both, time, 120),
        ticks: time.ticks(),
        bands: Vec::new(),
    };
    let page = page.render()?;
    Ok(Comparison { rows, page })
}

fn run(side: &Side<'_>) -> Run {
    let (word, why) = view::outcome(side.judgements);
    Run {
        name: text::plain(&side.facts.run),
        word,
        why: why.unwrap_or_default(),
        command: text::bounded(&side.facts.repeat_command, 2_000),
    }
}

/// A figure of one run: as a number if there is one, and how numbers of its kind are written.
struct Figure {
    label: &'static str,
    value: Option<f64>,
    text: String,
}

/// The figures of a run; those of two runs stand in the same order.
fn figures(side: &Side<'_>, operations: &Operations<'_>, series: &Series) -> Vec<Figure> {
    let happenings = Happenings::of(side.history);
    let clockwork = Clockwork::of(operations);
    let figure = |label, value: Option<f64>, write: &dyn Fn(f64) -> String| Figure {
        label,
        value,
        text: value.map_or_else(|| "–".to_owned(), write),
    };
    let count = |label, number: u64| {
        figure(label, Some(number as f64), &|number| text::count(number as u64))
    };
    let time = |label, ns: Option<u64>| {
        figure(label, ns.map(|ns| ns as f64), &|ns| text::duration(ns as u64))
    };
    let tally = operations.tally;
    let seconds = operations.end_ns as f64 / 1e9;
    let rate = (seconds > 0.0).then(|| tally.ok as f64 / seconds);
    let quantile = |of: fn(&crate::series::Quantiles) -> u64| series.overall.as_ref().map(of);
    let with_effect = happenings.faults.iter().filter(|fault| fault.effect == Effect::Installed);
    let healed = happenings.faults.iter().filter(|fault| matches!(fault.undo, Undo::Healed(_)));
    let impacts = healed.filter_map(|fault| {
        let (start_ns, end_ns) = fault.window(operations.end_ns)?;
        Some(clockwork.impact(start_ns, end_ns, true))
    });
    let impacts: Vec<_> = impacts.collect();
    let (word, _) = view::outcome(side.judgements);
    vec![
        Figure { label: "verdict", value: None, text: word.to_owned() },
        count("operations", tally.total()),
        figure("acknowledged", rate, &text::rate),
        time("latency, p50", quantile(|quantiles| quantiles.p50_ns)),
        time("latency, p95", quantile(|quantiles| quantiles.p95_ns)),
        time("latency, p99", quantile(|quantiles| quantiles.p99_ns)),
        count("failed, without refusals", tally.fail - operations.refusals()),
        count("indeterminate", tally.info),
        count("faults that took effect", with_effect.count() as u64),
        time(
            "longest wait for a response after a heal",
            impacts.iter().filter_map(|i| i.first_ok_ns).max(),
        ),
        time(
            "longest recovery to half the throughput",
            impacts.iter().filter_map(|i| i.back_ns).max(),
        ),
        match happenings.leader_changes() {
            Some(changes) => count("leader changes", changes),
            None => Figure { label: "leader changes", value: None, text: "unknown".to_owned() },
        },
    ]
}

fn row((one, other): (&Figure, &Figure)) -> ComparedRow {
    let change =
        one.value.zip(other.value).map_or(String::new(), |(one, other)| change(one, other));
    ComparedRow { label: one.label, values: [one.text.clone(), other.text.clone()], change }
}

/// `+12 %` while that can be grasped, `× 3.1` above; nothing for equal figures.
fn change(one: f64, other: f64) -> String {
    let factor = other / one;
    if one == other || !factor.is_finite() || other == 0.0 {
        return String::new();
    }
    let percent = (factor - 1.0) * 100.0;
    match factor {
        20.0.. => format!("× {factor:.0}"),
        2.0.. => format!("× {factor:.1}"),
        ..0.05 => format!("÷ {:.0}", 1.0 / factor),
        ..0.5 => format!("÷ {:.1}", 1.0 / factor),
        _ if percent.abs() < 0.5 => String::new(),
        _ => format!("{percent:+.0} %").replace('-', "−"),
    }
}

#[cfg(test)]
mod tests {
    use super::change;

    #[test]
    fn a_change_is_told_as_a_person_would() {
        let told =
            [(100.0, 112.0), (100.0, 88.0), (10.0, 31.0), (31.0, 10.0), (5.0, 5.0), (0.0, 9.0)]
                .map(|(one, other)| change(one, other));
        assert_eq!(told, ["+12 %", "−12 %", "× 3.1", "÷ 3.1", "", ""]);
    }
}
