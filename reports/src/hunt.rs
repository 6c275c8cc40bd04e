//! The page of a hunt: its findings, and what it has and has not tried.

use crate::ReportError;
use crate::focus::is_note;
use crate::lanes::Counterexample;
use crate::leads::LeadRow;
use crate::suite::STYLE;
use crate::tested::TestedNode;
use askama::Template;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use checkers_core::verdict::{Evidence, Judgement, Verdict};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The size of the chart's plot, in the units of its view box.
const WIDTH: u64 = 600;
const HEIGHT: u64 = 100;

/// What the page says. All texts are data: the page escapes them.
#[derive(Clone, Debug, Default, Template)]
#[template(path = "hunt.html")]
#[non_exhaustive]
pub struct HuntPage {
    /// The name of the system.
    pub system: String,
    /// The result in a few words.
    pub headline: String,
    /// Whether enough was tested and nothing was found.
    pub passed: bool,
    /// The date, the commit, the build under test and the like, a phrase each.
    pub origin: Vec<String>,
    /// What was and was not tested: headings, each with its lines.
    pub scope: Vec<(String, Vec<String>)>,
    /// Whether the findings were compared with those of earlier hunts.
    pub has_earlier_hunts: bool,
    /// Whether findings of this hunt can be accepted.
    pub supports_known: bool,
    /// How much was tried, a sentence each.
    pub effort: Vec<String>,
    /// Problems that the user can mend.
    pub warnings: Vec<String>,
    /// The warnings whose codes the user has accepted.
    pub accepted_warnings: Vec<String>,
    /// The distinct findings.
    pub findings: Vec<FindingRow>,
    /// For each known finding, whether it still occurs, and the relative paths of its reports.
    pub known: Vec<(String, Vec<String>)>,
    /// Assertion and panic lines of the nodes' logs, each with its number of cases.
    pub log_lines: Vec<(String, u64)>,
    /// The cases whose events were counted.
    pub cases: u64,
    /// Every event that was seen.
    pub events: Vec<EventRow>,
    /// How often each fault took effect.
    pub faults: Vec<(String, u64)>,
    /// Why cases had no result.
    pub reasons: Vec<ReasonRow>,
    /// The hosts, programs and versions.
    pub tested_nodes: Vec<TestedNode>,
    /// Of an exploration: each step, how its test has ended, and its result.
    pub steps: Vec<[String; 3]>,
    /// A heading, and the stack of an explored test that hung.
    pub stack: Option<(String, Vec<String>)>,
    /// The results of each check.
    pub checks: BTreeMap<String, CheckCounts>,
}

/// The number of cases with each result of one check.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct CheckCounts {
    passed: u64,
    violated: u64,
    undecided: u64,
}

impl CheckCounts {
    /// A check that was skipped or relaxed has not passed.
    pub fn count(&mut self, judgement: &Judgement) {
        match judgement.verdict {
            Verdict::Invalid { .. } => self.violated += 1,
            _ if judgement.has_passed() => self.passed += 1,
            _ => self.undecided += 1,
        }
    }

    /// Adds those of another shard.
    pub fn merge(&mut self, other: Self) {
        self.passed = self.passed.saturating_add(other.passed);
        self.violated = self.violated.saturating_add(other.violated);
        self.undecided = self.undecided.saturating_add(other.undecided);
    }
}

/// Why cases had no result.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ReasonRow {
    /// With numbers masked.
    pub reason: String,
    /// How many cases.
    pub cases: u64,
    /// The relative path of the report of one.
    pub report: Option<String>,
}

/// A finding.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct FindingRow {
    /// Its number in the hunt.
    pub number: usize,
    /// What broke, and after which faults. Without it, the check is shown.
    pub title: String,
    /// `new`, `ongoing` or `returned`.
    pub state: String,
    /// Sentences about earlier hunts, and about its other scenarios.
    pub remarks: Vec<String>,
    /// The check that failed.
    pub check: String,
    /// What is wrong.
    pub sentence: String,
    /// How far it is minimized, and its reproduction rate.
    pub standing: String,
    /// The failing cases that it explains.
    pub cases: u64,
    /// What one of its runs says about the cause, and what only the hunt knows.
    pub leads: Vec<LeadRow>,
    pub leads_of_hunt: Vec<LeadRow>,
    /// The report of the run with markers, which the former are about.
    pub marked_report: Option<String>,
    /// The steps of its scenario.
    pub steps: Vec<String>,
    /// Lines that say what its power failures left on the disks.
    pub crash_states: Vec<String>,
    /// The command that runs them.
    pub command: String,
    /// The relative path of its scenario.
    pub file: String,
    /// The relative path of a run's report.
    pub report: String,
    /// The same for the cases that are counted with it, and may be a different bug.
    pub similar_reports: Vec<String>,
    counterexample: Option<Counterexample>,
    /// The SVG of a transactional anomaly, in base64.
    anomaly: Option<String>,
}

/// An event.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct EventRow {
    /// As a step names it.
    pub event: String,
    /// How often it was seen.
    pub times: u64,
    /// In how many cases.
    pub cases: u64,
    /// How many cases came before the first of them.
    pub first_case: u64,
    /// The actions that were injected at it, and how often.
    pub tried: Vec<(String, u64)>,
    /// The actions that never were.
    pub untried: Vec<String>,
}

impl FindingRow {
    /// Adds a picture of its evidence, given the judgements of its run.
    pub fn draw_evidence(&mut self, judgements: &[Judgement]) {
        let judgement = judgements.iter().find(|it| it.checker == self.check);
        let Some(Verdict::Invalid { evidence }) = judgement.map(|it| &it.verdict) else { return };
        match &**evidence {
            Evidence::Order(order) if !order.ops.iter().all(is_note) => {
                self.counterexample = Some(Counterexample::of(order));
            }
            Evidence::Anomalies(all) => {
                let own = all.found.iter().position(|it| it.sentence == self.sentence);
                let svg = crate::ladder(all, own.unwrap_or(0)).ok().flatten();
                self.anomaly = svg.map(|svg| BASE64_STANDARD.encode(svg));
            }
            _ => {}
        }
    }

    pub(crate) fn heading(&self) -> &str {
        if self.title.is_empty() { &self.check } else { &self.title }
    }
}

/// Names the run as commands do: `Report of raft-register/20261121T043000.123Z`.
fn report_label(path: &str) -> String {
    let run = path.trim_end_matches("/report.html");
    let start = run.rmatch_indices('/').nth(1).map_or(0, |(at, _)| at + 1);
    format!("Report of {}", &run[start..])
}

impl HuntPage {
    /// The page as one file, without scripts.
    ///
    /// # Errors
    /// When the template fails: a mistake in this crate.
    pub fn render_html(&self) -> Result<String, ReportError> {
        Ok(crate::text::without_controls(&self.render()?))
    }

    /// The events at which a fault was injected, and the others.
    fn event_tables(&self) -> [(&'static str, Vec<&EventRow>); 2] {
        let (never, reached) = self.events.iter().partition(|row| row.tried.is_empty());
        [("Events at which faults were injected", reached), ("Events that no fault reached", never)]
    }

    /// The points of a step line: the events that were known after each case.
    fn growth(&self) -> String {
        let mut first_cases: Vec<u64> = self.events.iter().map(|row| row.first_case).collect();
        first_cases.sort_unstable();
        let height =
            |known: usize| HEIGHT - known as u64 * HEIGHT / first_cases.len().max(1) as u64;
        let steps = first_cases.iter().enumerate().map(|(known, case)| {
            let x = case * WIDTH / self.cases.max(1);
            format!("{x},{} {x},{} ", height(known), height(known + 1))
        });
        steps.collect::<String>() + &format!("{WIDTH},{}", height(first_cases.len()))
    }
}

#[cfg(test)]
mod tests {
    use super::{EventRow, FindingRow, HuntPage, LeadRow};

    #[test]
    fn text_of_the_system_stays_text_and_untried_events_are_listed() {
        let hostile = || "<script>\"".to_owned();
        let finding = FindingRow {
            title: hostile(),
            remarks: vec![hostile()],
            leads: vec![LeadRow { label: hostile(), text: hostile() }],
            marked_report: Some(hostile()),
            sentence: hostile(),
            steps: vec![hostile()],
            crash_states: vec![hostile()],
            report: "javascript:x".to_owned(),
            ..FindingRow::default()
        };
        let event =
            EventRow { event: hostile(), untried: vec!["kill".into()], ..EventRow::default() };
        let page = HuntPage { findings: vec![finding], events: vec![event], ..HuntPage::default() };
        let html = page.render_html().unwrap();
        assert!(!html.contains("<script>") && !html.contains("\"javascript:"), "{html}");
        assert!(
            html.contains("no fault reached (1)") && !html.contains("were injected ("),
            "{html}"
        );
    }
}
