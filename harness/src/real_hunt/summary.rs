//! What a hunt on real nodes has found and tried: as text, JSON, a page, and scenario files.

use super::journal::{Finding, Journal};
use crate::exit::{Ending, Failure};
use crate::store::write_whole;
use crate::terminal::screen::{harmless, harmless_sentence};
use crate::terminal::shell;
use reports::hunt::{EventRow, FindingRow, HuntPage, ReasonRow};
use serde_json::{Value, json};
use std::path::Path;

pub(crate) const PAGE: &str = "index.html";

fn count(number: impl Into<u64>, noun: &str) -> String {
    let number = number.into();
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

fn duration(ms: u64) -> String {
    match ms / 1000 {
        0..60 => format!("{:.1} s", ms as f64 / 1e3),
        seconds => format!("{} min {} s", seconds / 60, seconds % 60),
    }
}

pub(super) fn warning_text(warning: &str) -> String {
    let lines: Vec<String> = warning.lines().map(harmless_sentence).collect();
    format!("WARNING: {}", lines.join("\n  "))
}

impl Finding {
    fn command_in(&self, directory: &Path) -> String {
        if self.replays {
            return format!("tribunal replay {}", shell::path(&directory.join(&self.run)));
        }
        let file = directory.join(self.file());
        format!("{} --scenario {}", shell::command(&self.command), shell::path(&file))
    }

    fn standing(&self) -> String {
        let faults = count(self.faults as u64, "fault");
        let state = if self.is_minimized { "minimized to" } else { "not fully minimized, with" };
        match self.rate.runs {
            0 if self.replays => format!("{state} {faults}; a replay was identical"),
            0 => format!("{state} {faults}; its reproduction rate was not measured"),
            runs => format!("{state} {faults}; reproduced in {} of {runs} runs", self.rate.failed),
        }
    }

    /// Writes its scenario, with the command that runs it.
    pub(crate) fn write_scenario(&self, directory: &Path) -> Result<(), Failure> {
        let text = format!(
            "# {}: {}\n# {}\n# {}\n{}\n",
            self.symptom.check,
            self.sentence.replace('\n', " "),
            self.standing(),
            self.command_in(directory).replace('\n', " "),
            self.scenario.join("\n")
        );
        write_whole(&directory.join(self.file()), text.as_bytes())
    }

    /// For the terminal.
    pub(crate) fn text(&self, directory: &Path) -> String {
        let steps: Vec<String> = self.scenario.iter().map(|step| harmless_sentence(step)).collect();
        format!(
            "finding {} ({}): {}\n  {}\n    {}\n  report  {}\n  run it  {}",
            self.number,
            harmless(&self.symptom.check),
            harmless_sentence(&self.sentence),
            self.standing(),
            steps.join("\n    "),
            harmless_sentence(&directory.join(&self.run).join("report.html").display().to_string()),
            crate::terminal::inert::without_controls(&self.command_in(directory))
        )
    }
}

impl Journal {
    /// The values of `--faults` that have never taken effect.
    fn untested_faults(&self) -> Vec<&str> {
        self.profile.iter().flat_map(|profile| profile.untested(&self.tally.faults)).collect()
    }

    /// A hunt passes only if it got past calibration, most of its cases have tested something, and
    /// each fault that was asked for has taken effect.
    pub(crate) fn ending(&self) -> Ending {
        match self.tally.valid {
            _ if !self.findings.is_empty() => Ending::Invalid,
            _ if self.unrecovered > 0 => Ending::Unknown,
            _ if self.profile.is_none() || !self.untested_faults().is_empty() => Ending::Unknown,
            valid if 2 * valid > self.tally.cases && self.tally.cases > self.calibration_cases => {
                Ending::Valid
            }
            _ => Ending::Unknown,
        }
    }

    pub(crate) fn headline(&self) -> String {
        let (cases, time) = (count(self.tally.cases, "case"), duration(self.wall_ms));
        match self.ending() {
            Ending::Invalid => {
                format!("{} in {cases}, in {time}", count(self.distinct().len() as u64, "finding"))
            }
            Ending::Valid => format!("nothing found in {cases}, in {time}"),
            _ if self.unrecovered > 0 => format!(
                "the system did not recover in {} of {cases}, which no repetition has confirmed; \
                 see the report, or hunt with --set check.recover-within=90s",
                self.unrecovered
            ),
            _ if self.tally.cases <= self.calibration_cases || self.profile.is_none() => {
                format!("no case finished in {time}, apart from calibration")
            }
            _ if 2 * self.tally.valid > self.tally.cases => {
                let faults = self.untested_faults().join(", ");
                format!("{faults} never took effect in {cases}, in {time}")
            }
            _ => format!("only {} of {cases} had a conclusive result, in {time}", self.tally.valid),
        }
    }

    /// The pairs of event and action that were tried, and all that there are.
    fn pairs(&self) -> (usize, usize) {
        let rows = self.event_rows();
        let tried = rows.iter().map(|row| row.tried.len()).sum();
        (tried, tried + rows.iter().map(|row| row.untried.len()).sum::<usize>())
    }

    fn event_rows(&self) -> Vec<EventRow> {
        let profile = self.profile.clone().unwrap_or_default();
        let rows = self.coverage.events.iter().map(|(name, stats)| {
            let mut row = EventRow::default();
            (row.event, row.times, row.cases) = (name.clone(), stats.times, stats.cases);
            row.first_case = stats.first_case;
            row.tried = stats.fired.clone().into_iter().collect();
            let actions = profile.actions_at(&stats.event, stats.while_starting).into_iter();
            row.untried = actions.filter(|it| !stats.fired.contains_key(it)).collect();
            row
        });
        rows.collect()
    }

    /// How much was tried, a sentence each.
    fn effort(&self) -> Vec<String> {
        let (tally, coverage, (tried, pairs)) = (&self.tally, &self.coverage, self.pairs());
        let mut lines = vec![
            format!(
                "{} passed, {} failed, and {} were inconclusive",
                count(tally.valid, "case"),
                tally.findings,
                tally.vacuous + tally.unknown
            ),
            format!(
                "{} took effect, and {} were acknowledged",
                count(tally.faults.values().sum::<u64>(), "fault"),
                count(tally.acknowledged, "operation")
            ),
            format!(
                "{} seen; {tried} of {pairs} event-action pairs tried",
                count(coverage.events.len() as u64, "event")
            ),
        ];
        let is_recent = |first_case: u64| 4 * (first_case + 1) > 3 * coverage.cases;
        lines.push(match coverage.events.values().filter(|it| is_recent(it.first_case)).count() {
            0 => "no new event appeared in the last quarter of the cases".to_owned(),
            new => {
                format!("new events are still appearing: {new} in the last quarter of the cases")
            }
        });
        if let Some(profile) = &self.profile {
            lines.push(format!(
                "faults were calibrated for a startup time of {} and a failover time of {}",
                duration(profile.startup_ms),
                duration(profile.failover_ms)
            ));
        }
        lines.push(format!(
            "up to {} in parallel; {} repeated findings",
            count(self.parallel_runs as u64, "cluster"),
            count(self.repetitions, "further run")
        ));
        lines
    }

    /// Why cases tested too little, the most frequent reason first.
    fn reasons(&self) -> Vec<ReasonRow> {
        let row = |(reason, cases): (&String, &u64)| {
            let mut row = ReasonRow::default();
            (row.reason, row.cases) = (reason.clone(), *cases);
            row.report = self.examples.get(reason).map(|run| format!("{run}/report.html"));
            row
        };
        let mut reasons: Vec<_> = self.tally.reasons.iter().map(row).collect();
        reasons.sort_by_key(|row| std::cmp::Reverse(row.cases));
        reasons
    }

    pub(crate) fn progress_line(&self) -> String {
        let ((tried, pairs), findings) = (self.pairs(), self.distinct().len() as u64);
        let (cases, findings) = (count(self.tally.cases, "case"), count(findings, "finding"));
        format!("{}  {cases}, {findings}, {tried} of {pairs} pairs", duration(self.wall_ms))
    }

    /// The last screen.
    pub(crate) fn text(&self, directory: &Path) -> String {
        let mut text: String =
            self.distinct().iter().map(|it| format!("\n{}\n", it.text(directory))).collect();
        self.warnings.iter().for_each(|it| text += &format!("\n{}\n", warning_text(it)));
        let word = match self.ending() {
            Ending::Invalid => "INVALID",
            Ending::Valid => "VALID",
            _ => "UNKNOWN",
        };
        text += &format!("\n{word}: {}\n  {}\n", self.headline(), self.effort().join("\n  "));
        for ReasonRow { reason, cases, .. } in self.reasons().iter().take(3) {
            text +=
                &format!("  {} without a result: {}\n", count(*cases, "case"), harmless(reason));
        }
        if self.findings.iter().any(|finding| !finding.is_minimized) {
            text += "  to finish minimizing, run the hunt again with --resume\n";
        }
        text + &format!("\nreport  {}", directory.join(PAGE).display())
    }

    pub(crate) fn document(&self, directory: &Path) -> Value {
        let (tried, pairs) = self.pairs();
        json!({
            "target": self.subject.system, "seed": self.seed, "shard": self.subject.shard.to_string(),
            "directory": directory.display().to_string(), "wall_ms": self.wall_ms, "tally": self.tally,
            "events": self.coverage.events.len(), "pairs": pairs, "pairs_tried": tried,
            "calibration": self.profile, "findings": self.distinct(), "warnings": self.warnings,
            "unrecovered": self.unrecovered,
        })
    }

    /// Writes the page and the scenarios.
    pub(crate) fn write_report(&self, directory: &Path) -> Result<(), Failure> {
        let mut page = HuntPage::default();
        (page.system, page.headline) = (self.subject.system.clone(), self.headline());
        (page.passed, page.effort) = (self.ending() == Ending::Valid, self.effort());
        (page.events, page.reasons, page.cases) =
            (self.event_rows(), self.reasons(), self.coverage.cases);
        page.warnings.clone_from(&self.warnings);
        page.faults = self.tally.faults.clone().into_iter().collect();
        for finding in self.distinct() {
            finding.write_scenario(directory)?;
            let mut row = FindingRow::default();
            (row.number, row.standing, row.cases) =
                (finding.number, finding.standing(), finding.cases);
            (row.command, row.file) = (finding.command_in(Path::new("")), finding.file());
            row.report = format!("{}/report.html", finding.run);
            (row.check, row.sentence, row.steps) =
                (finding.symptom.check, finding.sentence, finding.scenario);
            page.findings.push(row);
        }
        let html = page.render_html().map_err(|error| Failure::Internal(error.to_string()))?;
        write_whole(&directory.join(PAGE), html.as_bytes())
    }
}
