//! The run on one time axis: its phases, faults and violations, and a lane for each node.
//!
//! ```text
//!   phase       | main                                   | heal | settle | final reads
//!   faults      |    [1 cut n1 | n2 n3]   [3 kill n2]    |
//!               |            [2 pause n3]                |      a second track for what overlaps
//!   violation   |                 x                      |
//!   n1          |leader     |                            |
//!   n2          |           |leader      |down     |     |
//! ```

use crate::chart::TimeAxis;
use crate::cluster::{Cluster, Injected, State};
use crate::happenings::{Effect, Happenings, Undo, phase_word};
use crate::logs::LogView;
use crate::story::FAULTS_MAX;
use crate::text;

/// Segments of one row that are drawn.
const MARKS_MAX: usize = 400;

/// Each has a row below every node.
const SETTINGS_MAX: usize = 4;

/// Tracks of overlapping faults; what needs more shares the last one.
const TRACKS_MAX: usize = 6;

const TRACK_HEIGHT: u32 = 24;

/// A stretch of time with a label.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    pub(crate) x: String,
    pub(crate) width: String,
    pub(crate) y: u32,
    pub(crate) class: &'static str,
    pub(crate) label: String,
    pub(crate) title: String,
    /// The row of the log view at its start.
    pub(crate) log_row: usize,
}

/// A row of the timeline.
#[derive(Clone, Debug)]
pub(crate) struct StripRow {
    pub(crate) label: String,
    pub(crate) height: u32,
    pub(crate) segments: Vec<Segment>,
}

#[derive(Debug)]
pub(crate) struct Timeline {
    pub(crate) end_us: u64,
    pub(crate) rows: Vec<StripRow>,
    /// The windows of the faults, for the background of every plot.
    pub(crate) bands: Vec<Segment>,
}

struct Builder<'a> {
    time: TimeAxis,
    logs: &'a LogView,
}

impl Timeline {
    pub(crate) fn of(
        end_ns: u64,
        happenings: &Happenings,
        cluster: &Cluster<'_>,
        logs: &LogView,
    ) -> Self {
        let builder = Builder { time: TimeAxis { end_ns }, logs };
        let faults = builder.faults(cluster);
        let bands = faults.segments.clone();
        let mut rows = vec![
            builder.phases(happenings),
            builder.tests(happenings),
            faults,
            builder.violations(),
        ];
        for (node, name) in cluster.nodes.iter().enumerate() {
            rows.push(builder.node(cluster, node));
            rows.extend(builder.settings(cluster, name));
        }
        rows.push(builder.activity());
        rows.retain(|row| !row.segments.is_empty());
        Self { end_us: end_ns / 1_000, rows, bands }
    }
}

impl Builder<'_> {
    fn segment(&self, start_ns: u64, end_ns: u64, class: &'static str, label: &str) -> Segment {
        Segment {
            x: self.time.percent(start_ns),
            width: self.time.percent_between(start_ns, end_ns),
            y: 0,
            class,
            label: label.to_owned(),
            title: format!("{label}: {} to {}", text::moment(start_ns), text::moment(end_ns)),
            log_row: self.logs.row_at(start_ns),
        }
    }

    fn phases(&self, happenings: &Happenings) -> StripRow {
        let ends = happenings.phases.iter().skip(1).map(|(ns, _)| *ns).chain([self.time.end_ns]);
        let phases = happenings.phases.iter().zip(ends).take(MARKS_MAX);
        let segments = phases.filter(|((start_ns, _), end_ns)| start_ns < end_ns).map(
            |((start_ns, it), end_ns)| self.segment(*start_ns, end_ns, "phase", phase_word(*it)),
        );
        row("phase", segments.collect())
    }

    /// Failures are always among them, and are drawn on top.
    fn tests(&self, happenings: &Happenings) -> StripRow {
        let mut tests = Vec::from_iter(&happenings.tests);
        tests.sort_by_key(|test| !test.has_failed());
        let segments = tests.into_iter().take(MARKS_MAX).rev().map(|test| {
            let title = text::plain(&format!(
                "{} ({})",
                test.name,
                test.result.as_deref().unwrap_or("no result")
            ));
            let class = if test.has_failed() { "down test" } else { "leader test" };
            Segment {
                label: text::bounded(&test.name, 80),
                ..self.segment(test.start_ns, test.end_ns.max(test.start_ns), class, &title)
            }
        });
        row("tests", segments.collect())
    }

    /// Each window on the first track that is free at its start.
    fn faults(&self, cluster: &Cluster<'_>) -> StripRow {
        let mut tracks: Vec<u64> = Vec::new();
        let mut segments = Vec::new();
        for it in cluster.faults.iter().take(FAULTS_MAX) {
            let free = tracks.iter().position(|busy_until_ns| *busy_until_ns <= it.start_ns);
            let track = free.unwrap_or_else(|| tracks.len().min(TRACKS_MAX - 1));
            tracks.resize(tracks.len().max(track + 1), 0);
            tracks[track] = tracks[track].max(it.end_ns);
            let class = match (it.fault.effect, &it.fault.undo) {
                (_, Undo::Failed(_)) => "fault stuck",
                (Effect::Indeterminate, _) => "fault unsure",
                _ => "fault",
            };
            let title = format!("{} ({})", it.describe(), it.fault.effect.word());
            segments.push(Segment {
                y: track as u32 * TRACK_HEIGHT,
                label: format!("{} {}", it.fault.id, text::bounded(&it.effects.summary, 80)),
                ..self.segment(it.start_ns, it.end_ns, class, &title)
            });
        }
        StripRow { height: TRACK_HEIGHT * tracks.len() as u32, ..row("faults", segments) }
    }

    fn violations(&self) -> StripRow {
        let marks = self.logs.rows.iter().filter(|row| row.class == "violation").map(|mark| {
            let time_ns = mark.time_ns.unwrap_or(0).unsigned_abs();
            Segment {
                title: format!("{} at {}", mark.text, text::moment(time_ns)),
                log_row: mark.id,
                ..self.segment(time_ns, time_ns, "violation", "✕")
            }
        });
        row("violation", marks.collect())
    }

    /// A tick for each file operation and connection that the log view has.
    fn activity(&self) -> StripRow {
        let marks = self.logs.rows.iter().filter(|row| row.class == "activity").map(|mark| {
            let time_ns = mark.time_ns.unwrap_or(0).unsigned_abs();
            Segment {
                title: format!("{} {} at {}", mark.source, mark.text, text::fine_moment(time_ns)),
                log_row: mark.id,
                width: "3".to_owned(),
                ..self.segment(time_ns, time_ns, "leader", "")
            }
        });
        row("nearby I/O", marks.take(MARKS_MAX).collect())
    }

    /// A row for each version or setting of the node that has changed anywhere in the cluster.
    fn settings(&self, cluster: &Cluster<'_>, node: &String) -> Vec<StripRow> {
        let mut settings = std::collections::BTreeMap::new();
        for Injected { fault, start_ns, .. } in &cluster.faults {
            let Some(action) = fault.recorded_action() else { continue };
            if let Some(change) = action.setting.as_ref().filter(|it| it.used_by.contains(node)) {
                let values = settings.entry(&change.name).or_insert(vec![(0, &change.from)]);
                values.extend(action.nodes.contains(node).then_some((*start_ns, &change.to)));
            }
        }
        let rows = settings.into_iter().take(SETTINGS_MAX).map(|(name, values)| {
            let ends = values.iter().skip(1).map(|it| it.0).chain([self.time.end_ns]);
            let segments =
                values.iter().zip(ends).take(MARKS_MAX).map(|((start_ns, value), end_ns)| {
                    let class = if *value == values[0].1 { "phase" } else { "changed" };
                    self.segment(*start_ns, end_ns, class, &text::bounded(value, 40))
                });
            row(&format!("{node} {}", text::bounded(name, 40)), segments.collect())
        });
        rows.collect()
    }

    /// Later segments are drawn over earlier ones.
    fn node(&self, cluster: &Cluster<'_>, node: usize) -> StripRow {
        let mut spans = cluster.spans[node].clone();
        spans.sort_by_key(|span| span.start_ns);
        spans.truncate(MARKS_MAX);
        spans.sort_by_key(|span| span.state);
        let up = State::Up.word();
        let whole = Segment { label: String::new(), ..self.segment(0, self.time.end_ns, up, up) };
        let spans = spans
            .iter()
            .map(|it| self.segment(it.start_ns, it.end_ns, it.state.word(), it.state.word()));
        row(&cluster.nodes[node], [whole].into_iter().chain(spans).collect())
    }
}

fn row(label: &str, segments: Vec<Segment>) -> StripRow {
    StripRow { label: label.to_owned(), height: TRACK_HEIGHT, segments }
}
