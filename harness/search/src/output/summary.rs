//! What a hunt has found and tried: as text, JSON, a page, and scenario files.

use super::reported::{Reported, SHOWN_LINES_MAX};
use crate::analysis::suspicious::SuspiciousLine;
use crate::findings::finding::Finding;
use crate::findings::finding_record::State;
use crate::findings::known::{KnownFinding, KnownStatus, Listed};
use crate::plural::count;
use crate::space::coverage::action_label;
use crate::state::journal::Journal;
use crate::state::scope::NOT_TESTED_HEADING;
use crate::strategies::explore::Exploration;
use checkers_core::reason::Reason;
use checkers_core::sorting::SharedSort;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::{self, harmless, harmless_sentence};
use harness_config::terminal::{preferences, remedies, shell};
use harness_store::crash_states::UNKNOWN_SYNC_RANGE;
use harness_store::log_excerpts::log_end;
use harness_store::write_whole;
use nemesis::registry::display_name;
use reports::StatementKind;
use reports::Warnings;
use reports::hunt::{EventRow, HuntPage, ReasonRow};
use serde_json::{Value, json};
use std::path::Path;

pub const PAGE: &str = "index.html";

/// Where a hunt writes the entries of all of its new findings.
const NEW_ENTRIES: &str = "new-findings.toml";

/// Where it writes the accepted entries whose minimization it has finished.
const COMPLETED_ENTRIES: &str = "completed-findings.toml";

/// So many findings are printed; the page has all.
const SHOWN_MAX: usize = 20;

const POINTS_ON_PAGE_MAX: usize = 50;
const STEPS_SHOWN_MAX: usize = 40;
const STEPS_ON_PAGE_MAX: usize = 2000;

/// Known findings may end so many cases for each one that is checked to its end.
const ENDED_PER_CONCLUSIVE_MAX: u64 = 4;

/// Random settings leave some cases of any system inconclusive. In a very short hunt, so many can
/// be the majority by chance.
const INCONCLUSIVE_BY_CHANCE: u64 = 3;

/// `2 d 3 h`, `4 h 12 min`, `3 min 20 s`, `7.5 s`.
pub fn span(ns: u64) -> String {
    let s = ns / 1_000_000_000;
    match s {
        0..60 => format!("{:.1} s", ns as f64 / 1e9),
        60..3600 => format!("{} min {} s", s / 60, s % 60),
        3600..86_400 => format!("{} h {} min", s / 3600, s % 3600 / 60),
        _ => format!("{} d {} h", s / 86_400, s % 86_400 / 3600),
    }
}

fn duration(ms: u64) -> String {
    span(ms.saturating_mul(1_000_000))
}

impl Journal {
    pub(crate) fn has_searched(&self) -> bool {
        self.position > 0 && self.tally.cases > self.calibration_cases
    }

    pub(crate) fn is_mostly_inconclusive(&self) -> bool {
        let inconclusive = self
            .tally
            .cases
            .saturating_sub(self.tally.valid + self.tally.findings + self.discovery().inconclusive);
        // The valid cases of a calibration already give a short hunt that allowance.
        let allowance = if self.calibration_cases == 0 { INCONCLUSIVE_BY_CHANCE } else { 0 };
        inconclusive >= self.conclusive_cases() && inconclusive > allowance
    }

    /// A hunt without findings passes only if it got past calibration, most cases have tested
    /// something, and each fault that was asked for has taken effect. This says why not.
    pub(crate) fn why_unknown(&self) -> Option<String> {
        if let Some(exploration) = &self.knowledge.exploration {
            return self
                .incomplete
                .clone()
                .or(exploration.why_unknown())
                .map(|it| harmless_sentence(&it));
        }
        let (valid, cases) = (self.conclusive_cases(), self.cases_and_time());
        let ended = self.tally.findings.saturating_sub(self.otherwise_passed);
        let searched =
            (valid + self.calibration_inconclusive).saturating_sub(self.calibration_cases);
        let untested = self.knowledge.profile.iter().flat_map(|it| it.untested(&self.tally.faults));
        let untested = Vec::from_iter(untested.map(display_name)).join(", ");
        Some(
            if let Some(why) =
                self.incomplete.as_ref().filter(|_| harness_config::exit::may_faults_remain())
            {
                harmless_sentence(why)
            } else if self.unrecovered > 0 {
                format!(
                    "the system did not recover in {} of {cases}, which no repetition has confirmed; \
                 see the report, or hunt with --check recover-within=90s",
                    self.unrecovered
                )
            } else if let Some(down) = self.reason_codes.get(&Reason::SetupMayBeLost) {
                format!(
                    "the system stayed down after a crash in {down} of {cases}; if a crash erases its \
                 schema, create that at every start, or else hunt with --check \
                 recover-within=90s"
                )
            } else if let Some(count) = self.reason_codes.get(&Reason::DiskLimit) {
                format!("in {count} of {cases}, {UNKNOWN_SYNC_RANGE}")
            } else if let Some(count) = self.reason_codes.get(&Reason::CommandFailed) {
                format!(
                    "a listing or an invariant had no result in {count} of {cases}; see the report"
                )
            } else if let Some(count) = self.reason_codes.get(&Reason::CredentialsRejected) {
                format!("the credentials were rejected in {count} of {cases}; see the report")
            } else if let Some(count) = self.reason_codes.get(&Reason::TestPanicked) {
                format!("the test panicked in {count} of {cases}")
            } else if let Some(count) = self.reason_codes.get(&Reason::WatchStalled) {
                format!("a watch stalled in {count} of {cases}; see the report")
            } else if self.incomplete.is_some()
                || self.is_unfinished
                || self.new_findings().next().is_some()
            {
                format!("the hunt is incomplete after {cases}; continue it with --resume")
            } else if !self.has_searched() {
                format!(
                    "the hunt needed all of its {} to measure the system's timing; increase --time",
                    duration(self.wall_ms)
                )
            } else if ended > ENDED_PER_CONCLUSIVE_MAX * searched {
                format!(
                    "known findings ended {ended} of {cases}, which leaves too few for other bugs; \
                 exclude their faults with --faults default,-NAME"
                )
            } else if !self.is_mostly_inconclusive() && !untested.is_empty() {
                let cause = self.failing_commands().into_iter().next();
                let remedy = cause.as_deref().unwrap_or("increase --time");
                format!("{untested} never took effect in {cases}; {remedy}")
            } else if self.has_retried == Some(false) {
                format!("no request was retried in {cases}; use faults that lose replies")
            } else if self.is_mostly_inconclusive() || searched == 0 {
                format!(
                    "only {valid} of {} were valid or invalid; increase --run-time or --rate",
                    self.cases()
                )
            } else {
                self.why_opening_is_unfinished(&cases)?
            },
        )
    }

    pub(crate) fn ending(&self) -> Ending {
        if self.new_findings().any(|finding| !finding.harness_panicked) {
            return Ending::Invalid;
        }
        self.why_unknown().map_or(Ending::Valid, |_| Ending::Unknown)
    }

    /// How the command ends. A panic of the harness is no finding about the system.
    pub fn conclude(&self, denies_warnings: bool) -> Result<Ending, Failure> {
        match (self.ending(), self.new_findings().next()) {
            (Ending::Unknown, Some(Finding { sentence, words, .. })) => Err(Failure::Internal(
                format!("{sentence}\nrepeat with: {}", shell::command(words)),
            )),
            (Ending::Valid, _) if denies_warnings && self.coded_warnings().has_unaccepted() => {
                tell("tribunal: the hunt has warnings, and --deny-warnings was given");
                Ok(Ending::Unknown)
            }
            (ending, _) => Ok(ending),
        }
    }

    fn cases(&self) -> String {
        if let Some(exploration) = &self.knowledge.exploration {
            return exploration.progress();
        }
        count(self.tally.cases, "case")
    }

    fn cases_and_time(&self) -> String {
        format!("{}, in {}", self.cases(), duration(self.wall_ms))
    }

    pub fn headline(&self) -> String {
        let cases = self.cases_and_time();
        let (noun, nothing) = match self.known.is_empty() {
            true => ("finding", "nothing"),
            false => ("new finding", "nothing new"),
        };
        match self.ending() {
            Ending::Invalid => {
                format!("{} in {cases}", count(self.distinct().len() as u64, noun))
            }
            _ => self.why_unknown().unwrap_or_else(|| format!("{nothing} found in {cases}")),
        }
    }

    fn known_line(&self, listed: &Listed) -> String {
        let (name, Listed { runs, passes, .. }) = (&listed.entry.name, listed);
        let status = match (self.occurrence(listed), self.status(listed)) {
            (Some(it), _) => {
                format!(
                    "still occurs, in {}: {}",
                    count(it.cases, "run"),
                    listed.entry.title.as_ref().unwrap_or(&it.sentence)
                )
            }
            (_, KnownStatus::NoLongerOccurs) => {
                format!("no longer occurs: its scenario passed {passes} times")
            }
            _ if listed.is_rate_void && *runs > 0 => format!(
                "may still exist: its scenario passed in {passes} of {runs} runs, but a run did \
                 not start, or its rate is for other settings"
            ),
            _ if *runs == 0 => "may still exist: this hunt did not run its scenario".to_owned(),
            _ => format!(
                "may still exist: its scenario passed in {passes} of {runs} runs, which is too \
                 few to call it fixed"
            ),
        };
        harmless_sentence(&format!("known finding {name} {status}"))
    }

    /// How to give an entry of an earlier release a signature.
    fn replacement(&self, listed: &Listed) -> Option<String> {
        let KnownFinding { name, signature: None, .. } = &listed.entry else { return None };
        let seen = self.occurrence(listed).and_then(|it| it.symptom.in_released_form().signature);
        let named = Some(listed.entry.symptom().signature()).filter(|it| it.anomaly.is_damage());
        let advice = match named.or(seen).and_then(|it| toml::Value::try_from(it).ok()) {
            Some(signature) => format!("add this line to it: signature = {signature}"),
            None => "a hunt in which it occurs prints the line to add".to_owned(),
        };
        Some(harmless_sentence(&format!("known finding {name} has no signature; {advice}")))
    }

    /// Sentences about entries that need an edit, absent findings, and ambiguous cases.
    fn remarks(&self) -> impl Iterator<Item = String> {
        let absent = self.absent_findings().map(|(record, state)| {
            let title = record.scenario.entry.title.clone().unwrap_or_default();
            let why = match state {
                State::Fixed => "its scenario passed as often as its rate requires",
                _ => "not seen in this hunt, but it may still exist",
            };
            harmless_sentence(&format!(
                "earlier finding {}: {title} [{}]: {why}; first seen on {}; last seen on {}",
                record.id,
                state.word(),
                record.first,
                record.last
            ))
        });
        let inactive = self.known.iter().filter_map(|Listed { entry, .. }| {
            let why = entry.why_inactive()?;
            Some(harmless_sentence(&format!(
                "known finding {} suppresses nothing: {why}",
                entry.name
            )))
        });
        let undecided = Vec::from_iter(self.new_findings().filter(|it| self.is_undecided(it)));
        let of_undecided = undecided.iter().find_map(|it| it.run.as_ref()).map(|run| {
            let cases = count(undecided.iter().map(|it| it.cases).sum::<u64>(), "further case");
            harmless_sentence(&format!(
                "{cases} had either a stale read or a lost write, such as {run}"
            ))
        });
        let replacements = self.known.iter().filter_map(|it| self.replacement(it));
        let completed = self.completed_entries().map(|entry| {
            harmless_sentence(&format!(
                "known finding {} was unfinished, and is minimized now; replace its entry with \
                 the one in {COMPLETED_ENTRIES}",
                entry.name
            ))
        });
        inactive.chain(replacements).chain(completed).chain(absent).chain(of_undecided)
    }

    fn completed_entries(&self) -> impl Iterator<Item = &KnownFinding> {
        let continued = self.known.iter().filter(|it| it.accepted.is_some());
        continued.map(|it| &it.entry).filter(|it| !it.unfinished)
    }

    /// What has become of the entries of `--known`, and of the findings of earlier hunts.
    pub fn known_lines(&self) -> impl Iterator<Item = String> {
        self.known.iter().map(|listed| self.known_line(listed)).chain(self.remarks())
    }

    /// The assertion and panic lines that are no finding's message, the most frequent first.
    fn log_lines(&self) -> Vec<&SuspiciousLine> {
        let messages = Vec::from_iter(self.findings.iter().flat_map(|it| &it.symptom.crash));
        let is_reported = |masked: &str| messages.iter().any(|it| it.contains(masked));
        let lines = self.suspicious_lines.new.iter().filter(|it| !is_reported(it.0));
        let mut lines = Vec::from_iter(lines.map(|it| it.1));
        lines.shared_sort_by_key(|it| std::cmp::Reverse(it.cases));
        lines
    }

    pub fn coded_warnings(&self) -> Warnings {
        let mut all = Warnings::default();
        for text in &self.warnings {
            all.warn(self.code_of(text), [text.clone()]);
        }
        for text in &self.not_tested {
            all.not_tested(self.code_of(text), [text.clone()]);
        }
        all.accept(&self.accepted_codes);
        all
    }

    /// The coverage points of a simulated bundled system that were reached, and the others.
    fn places(&self) -> (Vec<&'static str>, Vec<&'static str>) {
        let target = self
            .subject
            .build
            .as_ref()
            .and(targets_bundled::catalogue::target(&self.subject.system));
        let places = target.iter().flat_map(|target| target.places.iter().copied());
        places.partition(|place| self.tally.places.contains_key(*place))
    }

    /// The pairs of event and action that were tried, and all that there are.
    fn pairs(&self) -> (usize, usize) {
        let rows = self.event_rows();
        let tried = rows.iter().map(|row| row.tried.len()).sum();
        (tried, tried + rows.iter().map(|row| row.untried.len()).sum::<usize>())
    }

    fn scope_sections(&self, names_max: usize) -> Vec<(String, Vec<String>)> {
        match &self.knowledge.exploration {
            Some(exploration) => exploration.sections(),
            None => {
                let mut sections =
                    self.scope.sections(&self.tally, self.knowledge.profile.as_ref());
                sections
                    .extend(self.fault_points().into_iter().flat_map(|it| it.sections(names_max)));
                sections
            }
        }
    }

    fn event_rows(&self) -> Vec<EventRow> {
        let profile = self.knowledge.profile.clone().unwrap_or_default();
        let rows = self.knowledge.coverage.events.iter().map(|(name, stats)| {
            let mut row = EventRow::default();
            (row.event, row.times, row.cases) = (name.clone(), stats.times, stats.cases);
            row.first_case = stats.first_case;
            row.tried = stats.fired.clone().into_iter().collect();
            let actions = profile.actions_at(&stats.event, stats.while_starting).into_iter();
            let actions = actions.map(|(action, hits_all)| action_label(&action, hits_all));
            row.untried = actions.filter(|it| !stats.fired.contains_key(it)).collect();
            row
        });
        rows.collect()
    }

    /// How much was tried, a sentence each.
    fn effort(&self) -> Vec<String> {
        if self.knowledge.exploration.is_some() {
            let runs = count(self.tally.cases, "run");
            return vec![format!(
                "{runs}, each on a fresh cluster; up to {} in parallel",
                self.parallel_runs
            )];
        }
        let (tally, coverage, (tried, pairs)) =
            (&self.tally, &self.knowledge.coverage, self.pairs());
        let mut lines = vec![
            format!(
                "{} passed, {} failed, and {} had an unknown verdict",
                count(tally.valid, "case"),
                tally.findings,
                tally.vacuous + tally.unknown
            ),
            format!(
                "{} took effect, and {} were acknowledged",
                count(tally.faults.values().sum::<u64>(), "fault"),
                count(tally.acknowledged, "operation")
            ),
        ];
        lines.extend((self.calibration_cases > 0).then(|| {
            format!("{} measured the system's timing", count(self.calibration_cases, "case"))
        }));
        let kept = self.knowledge.corpus.entries.len() as u64;
        lines.extend((kept > 0).then(|| format!("the corpus has {}", count(kept, "case"))));
        lines.extend(self.incomplete.iter().flat_map(|why| why.lines()).map(harmless_sentence));
        if let Some(last) = self.earlier_hunts.last() {
            lines.push(format!(
                "only findings were taken from {}, such as {}; name a directory to count its cases",
                count(self.earlier_hunts.len() as u64, "earlier hunt"),
                harmless_sentence(last)
            ));
        }
        if self.subject.build.is_some() {
            let ((reached, missed), time) = (self.places(), span(tally.simulated_ns));
            let (reached, all) = (reached.len(), reached.len() + missed.len());
            lines.push(format!("{time} simulated; {reached} of {all} coverage points reached"));
            lines.extend((reached < all).then(|| format!("never reached: {}", missed.join(", "))));
            return lines;
        }
        let events = count(coverage.events.len() as u64, "event");
        lines.push(match self.fault_points() {
            Some(points) => format!("{events} seen; {}", points.sentence(self.wall_ms, duration)),
            None => {
                format!("{events} seen; {tried} of {pairs} possible faults at those events tried")
            }
        });
        let crashes = &self.knowledge.crash_states;
        lines.extend(
            (crashes.counts.tried > 0)
                .then(|| format!("{} under --disk-model {}", crashes.counts, crashes.model)),
        );
        let is_recent = |first_case: u64| 4 * (first_case + 1) > 3 * coverage.cases;
        lines.push(match coverage.events.values().filter(|it| is_recent(it.first_case)).count() {
            0 => "no new event appeared in the last quarter of the cases".to_owned(),
            new => {
                format!("new events are still appearing: {new} in the last quarter of the cases")
            }
        });
        lines.extend(self.knowledge.profile.iter().map(|profile| {
            match profile.is_estimate {
                true => "the hunt ended while it measured the system, so it tried only its opening"
                    .to_owned(),
                false => format!(
                    "faults were timed for a startup time of {} and a failover time of {}",
                    duration(profile.startup_ms),
                    duration(profile.failover_ms)
                ),
            }
        }));
        lines.push(format!(
            "up to {} in parallel; minimizing and confirming findings took {}",
            count(self.parallel_runs as u64, "cluster"),
            count(self.repetitions, "further run")
        ));
        let costs = Vec::from_iter(self.costs.iter().map(|(phase, cost)| {
            format!("{} {}", phase.words(), duration(cost.own_cpu_ms + cost.children_cpu_ms))
        }));
        lines.extend(
            (!costs.is_empty())
                .then(|| format!("CPU time of local processes: {}", costs.join(", "))),
        );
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
        reasons.shared_sort_by_key(|row| std::cmp::Reverse(row.cases));
        reasons
    }

    pub fn progress_line(&self) -> String {
        let ((tried, pairs), (reached, missed)) = (self.pairs(), self.places());
        let (covered, all) = (tried + reached.len(), pairs + reached.len() + missed.len());
        let findings = count(self.distinct().len() as u64, "finding");
        if self.knowledge.exploration.is_some() {
            return format!("{}: {findings}", self.cases_and_time());
        }
        format!("{}: {findings}, coverage {covered} of {all}", self.cases_and_time())
    }

    /// The last screen.
    pub fn text(&self, directory: &Path) -> String {
        let is_brief = !preferences::is_verbose() && self.knowledge.exploration.is_none();
        let results =
            if is_brief { self.brief_results(directory) } else { self.results(directory) + "\n" };
        format!("{results}report  {}", directory.join(PAGE).display())
    }

    /// The findings and warnings, and then the verdict with one line about what was tried.
    fn brief_results(&self, directory: &Path) -> String {
        let mut text =
            self.findings_text(directory) + &screen::statements(self.coded_warnings().all());
        if self.ending() == Ending::Unknown {
            text += &format!("\n{}", self.why_cases_are_unknown());
        }
        text.extend(
            self.incomplete.iter().map(|why| format!("\n{}\n", screen::harmless_lines(why))),
        );
        text.extend(self.advice_to_resume().map(|it| format!("\n{it}\n")));
        let effort = Vec::from_iter(self.effort().into_iter().take(2)).join("; ");
        format!("{text}\n{}\n  {effort}\n", self.verdict_line())
    }

    fn verdict_line(&self) -> String {
        let word = match self.ending() {
            Ending::Invalid => "INVALID",
            Ending::Valid => "VALID",
            _ => "UNKNOWN",
        };
        format!("{word}: {}", self.headline())
    }

    fn findings_text(&self, directory: &Path) -> String {
        let findings = self.reported().into_iter().take(SHOWN_MAX).map(|it| it.text(directory));
        findings.chain(self.known_lines()).map(|text| format!("\n{text}\n")).collect()
    }

    /// An exploration lists such steps itself, unless a repetition has settled them.
    fn why_cases_are_unknown(&self) -> String {
        let is_listed = self.knowledge.exploration.is_none();
        let reasons = self.reasons().into_iter().take(3).filter(|_| is_listed);
        let mut text = String::from_iter(reasons.map(|ReasonRow { reason, cases, .. }| {
            format!("  {} with an unknown verdict: {}\n", count(cases, "case"), harmless(&reason))
        }));
        if self.ending() == Ending::Unknown {
            text += &remedies::describe(self.reason_codes.keys().copied().filter(|_| is_listed));
        }
        text
    }

    fn advice_to_resume(&self) -> Option<&'static str> {
        let is_pending =
            |it: &Finding| it.is_pending() && !it.scenario.is_empty() && !self.is_undecided(it);
        self.findings
            .iter()
            .any(is_pending)
            .then_some("to finish minimizing, run the hunt again with --resume")
    }

    /// The findings, the verdict, and what was tried.
    pub fn results(&self, directory: &Path) -> String {
        let mut text = self.findings_text(directory);
        let lines = self.log_lines();
        text.extend(
            lines.first().map(|_| "\nnew traces, assertion and panic lines in the nodes' logs:\n"),
        );
        for SuspiciousLine { line, cases, run } in lines.into_iter().take(SHOWN_LINES_MAX) {
            text += &format!("  {}: {}\n", count(*cases, "case"), harmless_sentence(line));
            text.extend(
                run.iter().map(|run| format!("    {}\n", shell::path(&directory.join(run)))),
            );
        }
        text.extend(self.knowledge.exploration.as_ref().map(steps_text));
        text += &screen::statements(self.coded_warnings().all());
        text += &format!("\n{}\n  {}\n", self.verdict_line(), self.effort().join("\n  "));
        for (_, totals) in
            self.code_coverage.iter().flat_map(|it| it.sections(self.tally.cases)).take(1)
        {
            text.extend(totals.iter().map(|it| format!("  {}\n", harmless_sentence(it))));
        }
        let exploration = self.knowledge.exploration.as_ref();
        for run in
            self.examples.values().filter(|_| exploration.is_some_and(Exploration::is_refused))
        {
            text.extend(log_end(&directory.join(run).join("exec.log")).map(|it| it + "\n"));
        }
        text += &self.why_cases_are_unknown();
        if self.subject.build.is_none() && self.new_findings().next().is_some() {
            text += "  to accept a finding, copy its file into a directory, and pass --known DIR\n";
        }
        if self.subject.build.is_none()
            && (exploration.is_some() || self.new_findings().next().is_none())
        {
            for (heading, lines) in self.scope_sections(SHOWN_LINES_MAX) {
                text += &format!("\n{heading}:\n");
                text.extend(lines.iter().map(|it| format!("  {}\n", harmless_sentence(it))));
            }
        }
        text.extend(self.advice_to_resume().map(|it| format!("  {it}\n")));
        text
    }

    pub fn document(&self, directory: &Path) -> Value {
        let (tried, pairs) = self.pairs();
        let known = Vec::from_iter(self.known.iter().map(|it| {
            json!({
                "name": it.entry.name, "status": self.status(it), "runs": it.runs,
                "passes": it.passes, "finding": self.occurrence(it),
            })
        }));
        let findings = self.reported();
        let absent = Vec::from_iter(self.absent_findings().map(|(it, state)| {
            json!({ "id": it.id, "state": state, "first_seen": it.first, "last_seen": it.last })
        }));
        let statements = self.coded_warnings();
        let [warnings, accepted_warnings, not_tested, _] =
            StatementKind::ALL.map(|it| statements.texts(it));
        json!({
            "accepted_warnings": accepted_warnings, "not_tested": not_tested,
            "earlier_findings": absent, "origin": self.origin, "fault_points": self.fault_points(),
            "exploration": self.knowledge.exploration, "code_coverage": self.code_coverage,
            "known": known, "log_lines": self.log_lines(), "rows": self.knowledge.rows,
            "target": self.subject.system, "seed": self.seed, "shard": self.subject.shard.to_string(),
            "directory": directory.display().to_string(), "wall_ms": self.wall_ms, "tally": self.tally,
            "events": self.knowledge.coverage.events.len(), "pairs": pairs, "pairs_tried": tried,
            "calibration": self.knowledge.profile, "findings": findings, "warnings": warnings,
            "unrecovered": self.unrecovered, "warning_codes": self.warning_codes,
            "reason_codes": self.reason_codes, "places_never_reached": self.places().1,
            "next_position": self.position, "crash_states": self.knowledge.crash_states.counts,
        })
    }

    /// Writes the page and the scenarios.
    pub fn write_report(&self, directory: &Path) -> Result<(), Failure> {
        let mut page = HuntPage::default();
        (page.system, page.headline) = (self.subject.system.clone(), self.headline());
        (page.passed, page.effort) = (self.ending() == Ending::Valid, self.effort());
        (page.events, page.reasons, page.cases) =
            (self.event_rows(), self.reasons(), self.knowledge.coverage.cases);
        let statements = self.coded_warnings();
        page.warnings = statements.unaccepted();
        page.accepted_warnings = statements.texts(StatementKind::AcceptedWarning);
        let not_tested = statements.texts(StatementKind::NotTested);
        let report_of = |run: &String| format!("{run}/report.html");
        for listed in &self.known {
            let runs = self.occurrence(listed).into_iter().flat_map(Finding::runs);
            page.known.push((self.known_line(listed), runs.map(report_of).collect()));
        }
        page.log_lines = self
            .log_lines()
            .into_iter()
            .map(|it| {
                (
                    it.run.iter().fold(it.line.clone(), |line, run| format!("{line} (in {run})")),
                    it.cases,
                )
            })
            .collect();
        page.known.extend(self.remarks().map(|line| (line, Vec::new())));
        (page.scope, page.has_earlier_hunts) =
            (self.scope_sections(POINTS_ON_PAGE_MAX), self.earlier.is_some());
        match page.scope.iter_mut().find(|(heading, _)| heading == NOT_TESTED_HEADING) {
            Some((_, lines)) => drop(lines.splice(0..0, not_tested)),
            None if not_tested.is_empty() => {}
            None => page.scope.push((NOT_TESTED_HEADING.to_owned(), not_tested)),
        }
        page.scope.extend(self.code_coverage.iter().flat_map(|it| it.sections(self.tally.cases)));
        if let Some(exploration) = &self.knowledge.exploration {
            // An exploration has no `--corpus` for the page to suggest.
            page.has_earlier_hunts = true;
            page.steps = exploration.step_rows().into_iter().take(STEPS_ON_PAGE_MAX).collect();
            page.stack = exploration.stack_of_hang();
        }
        page.origin.extend((self.started_ms > 0).then(|| format!("Started {}", self.sighting())));
        let findings = self.reported();
        page.supports_known = self.subject.build.is_none();
        if page.supports_known {
            write_whole(
                &directory.join(NEW_ENTRIES),
                String::from_iter(findings.iter().map(Reported::to_toml)).as_bytes(),
            )?;
        }
        let completed = String::from_iter(self.completed_entries().map(KnownFinding::to_toml));
        if !completed.is_empty() {
            write_whole(&directory.join(COMPLETED_ENTRIES), completed.as_bytes())?;
        }
        for finding in self.new_findings().filter(|it| !it.scenario.is_empty()) {
            finding.write_scenario(directory)?;
        }
        // A finding may have been joined with another since its file was written.
        let files = Vec::from_iter(findings.iter().map(|it| it.file_in(directory)));
        let mut written = self.written_files.lock();
        for earlier in std::mem::replace(&mut *written, files.clone()) {
            if !files.contains(&earlier) {
                let _ = std::fs::remove_file(earlier);
            }
        }
        for finding in findings {
            finding.write(directory)?;
            page.findings.push(finding.into_row(directory));
        }
        self.complete_page(&mut page, directory);
        let html = page.render_html().map_err(|error| Failure::Internal(error.to_string()))?;
        write_whole(&directory.join(PAGE), html.as_bytes())
    }
}

/// The table of an exploration's steps, and the stack of a test that hung.
fn steps_text(exploration: &Exploration) -> String {
    let mut rows = exploration.step_rows();
    let further = rows.split_off(rows.len().min(STEPS_SHOWN_MAX)).len();
    let rows = Vec::from_iter(rows.into_iter().map(|row| row.map(|cell| harmless_sentence(&cell))));
    let mut text = String::new();
    if !rows.is_empty() {
        text = format!("\n{}\n", screen::listing_within(["step", "the test", "result"], &rows, 52));
    }
    text.extend((further > 0).then(|| format!("  and {further} more in the report\n")));
    if let Some((heading, stack)) = exploration.stack_of_hang() {
        text += &format!("\n{}:\n", harmless_sentence(&heading));
        text.extend(stack.iter().map(|it| format!("  {}\n", harmless_sentence(it))));
    }
    text
}

#[cfg(test)]
#[path = "summary_tests.rs"]
mod tests;
