//! The section of a report that shows an explanation.

use crate::chart::{self, Plot, TimeAxis};
use crate::explanation::{Explanation, Moment};
use crate::logs::{LogRow, LogView, signed};
use crate::text;

const HEIGHT: u32 = 140;
const LOG_ROWS_MAX: usize = 14;

/// Nodes need some time to notice a fault.
const LOGGED_AFTER_NS: u64 = 3_000_000_000;

#[derive(Debug)]
pub(crate) struct Moments {
    pub(crate) plot: Plot,
    pub(crate) keeps_faults: bool,
    pub(crate) remarks: Vec<&'static str>,
    pub(crate) all: Vec<(Moment, Vec<LogRow>)>,
}

impl Moments {
    pub(crate) fn of(explanation: &Explanation, end_ns: u64, logs: &LogView) -> Self {
        let shares = explanation.samples.iter().map(|it| (it.time_ns, it.share()));
        let with_logs = |moment: &Moment| {
            let span = signed(moment.before.time_ns)
                ..signed(moment.after.time_ns.saturating_add(LOGGED_AFTER_NS));
            let rows =
                logs.rows.iter().filter(|it| it.time_ns.is_some_and(|ns| span.contains(&ns)));
            let faults = moment.faults.iter().map(|it| text::plain(it)).collect();
            (Moment { faults, ..moment.clone() }, rows.take(LOG_ROWS_MAX).cloned().collect())
        };
        Self {
            plot: chart::shares(shares, TimeAxis { end_ns }, HEIGHT),
            keeps_faults: explanation.keeps_faults,
            remarks: explanation.remarks().collect(),
            all: explanation.moments.iter().map(with_logs).collect(),
        }
    }
}
