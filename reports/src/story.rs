//! Latency and throughput over the run, and how the service recovered from each fault.

use crate::chart::{self, Plot, Tick, TimeAxis};
use crate::happenings::{Effect, Fault, Happenings, Undo};
use crate::operations::Operations;
use crate::recovery::{Clockwork, Impact};
use crate::series::Series;
use crate::text;
use checkers_core::history::notes::Phase;

/// More windows than this are a wall.
pub(crate) const FAULTS_MAX: usize = 200;

/// If clients stopped sooner than this after a heal, a missing recovery says nothing.
const OBSERVATION_NS_MIN: u64 = 5_000_000_000;

/// A fault with what was asked, what was seen, and what it did to the service.
#[derive(Clone, Debug)]
pub(crate) struct FaultRow {
    pub(crate) number: u32,
    pub(crate) name: String,
    pub(crate) asked: String,
    pub(crate) observed: String,
    pub(crate) seen: String,
    pub(crate) effect: &'static str,
    /// The class of the effect: `sure`, `unsure` or `none`.
    pub(crate) class: &'static str,
    pub(crate) window: String,
    pub(crate) healed: String,
    pub(crate) heal_failed: bool,
    pub(crate) during: String,
    pub(crate) rates: String,
    pub(crate) first_ok: String,
    pub(crate) back: String,
    pub(crate) had_effect: bool,
}

/// The plots and the table of recoveries.
#[derive(Debug)]
pub(crate) struct Story {
    pub(crate) ticks: Vec<Tick>,
    pub(crate) latency: Plot,
    pub(crate) acknowledged: Plot,
    pub(crate) lost: Plot,
    pub(crate) bucket: String,
    pub(crate) overall: String,
    pub(crate) faults: Vec<FaultRow>,
    pub(crate) omitted: usize,
    pub(crate) deaths: Vec<String>,
}

impl Story {
    pub(crate) fn of(
        operations: &Operations<'_>,
        happenings: &Happenings,
        series: &Series,
        clockwork: &Clockwork,
    ) -> Self {
        let time = TimeAxis { end_ns: operations.end_ns };
        let faults = &happenings.faults[..happenings.faults.len().min(FAULTS_MAX)];
        let load_end_ns = happenings.phase_start(Phase::Heal).unwrap_or(operations.end_ns);
        let row = |fault| table_row(fault, operations, clockwork, load_end_ns);
        let overall = series.overall.map_or_else(String::new, |overall| {
            format!(
                "latency: p50 {}, p95 {}, p99 {}",
                text::duration(overall.p50_ns),
                text::duration(overall.p95_ns),
                text::duration(overall.p99_ns)
            )
        });
        let deaths = happenings.deaths.iter().take(12);
        Self {
            ticks: time.ticks(),
            latency: chart::latency(series, time, 220),
            acknowledged: chart::acknowledged(series, time, 120),
            lost: chart::lost(series, time, 64),
            bucket: text::duration(series.bucket_ns),
            overall,
            faults: faults.iter().map(row).collect(),
            omitted: happenings.faults.len() - faults.len(),
            deaths: deaths
                .map(|death| {
                    format!("{} {}: {}", text::moment(death.time_ns), death.node, death.how)
                })
                .collect(),
        }
    }
}

fn window_words(fault: &Fault, run_end_ns: u64) -> String {
    match fault.window(run_end_ns) {
        Some((start_ns, end_ns)) => {
            format!("{} + {}", text::moment(start_ns), text::duration(end_ns - start_ns))
        }
        None => format!("requested at {}", text::moment(fault.start_ns)),
    }
}

/// `load_end_ns` is when the clients stopped.
fn table_row(
    fault: &Fault,
    operations: &Operations<'_>,
    clockwork: &Clockwork,
    load_end_ns: u64,
) -> FaultRow {
    let healed = matches!(fault.undo, Undo::Healed(_));
    let window = fault.window(operations.end_ns);
    let impact =
        window.map_or_default(|(start_ns, end_ns)| clockwork.impact(start_ns, end_ns, healed));
    let (undo, heal_failed) = match &fault.undo {
        Undo::Healed(how) if how.is_empty() => ("healed".to_owned(), false),
        Undo::Healed(how) => (how.clone(), false),
        Undo::Failed(how) => (how.clone(), true),
        Undo::Never if window.is_some() => ("not healed before the end".to_owned(), true),
        Undo::Never => ("nothing to heal".to_owned(), false),
    };
    let observed_ns = load_end_ns.saturating_sub(window.map_or(0, |(_, end_ns)| end_ns));
    FaultRow {
        number: fault.id,
        name: fault.name.clone(),
        asked: fault.asked.clone(),
        observed: fault.observed.clone(),
        seen: fault.seen.clone(),
        effect: fault.effect.word(),
        class: match fault.effect {
            Effect::Installed => "sure",
            Effect::Indeterminate => "unsure",
            Effect::Skipped | Effect::Unanswered => "none",
        },
        window: window_words(fault, operations.end_ns),
        healed: undo,
        heal_failed,
        during: during(&impact),
        rates: rates(&impact),
        first_ok: recovery(impact.first_ok_ns, healed, observed_ns),
        back: recovery(
            impact.back_ns,
            healed && impact.before_per_second.is_some_and(|it| it > 0.0),
            observed_ns,
        ),
        had_effect: window.is_some(),
    }
}

fn during(impact: &Impact) -> String {
    let tally = impact.during;
    format!(
        "{} ok, {} fail, {} info",
        text::count(tally.ok),
        text::count(tally.fail),
        text::count(tally.info)
    )
}

fn rates(impact: &Impact) -> String {
    let rate = |rate: Option<f64>| rate.map_or_else(|| "–".to_owned(), text::rate);
    format!("{} → {}", rate(impact.before_per_second), rate(impact.during_per_second))
}

/// Only the time in which clients were still running after the heal counts.
fn recovery(delay_ns: Option<u64>, is_expected: bool, observed_ns: u64) -> String {
    match delay_ns {
        Some(ns) if ns <= observed_ns => text::duration(ns),
        _ if !is_expected => "–".to_owned(),
        _ if observed_ns < OBSERVATION_NS_MIN => "not measured".to_owned(),
        _ => format!("not within {}", text::duration(observed_ns)),
    }
}
