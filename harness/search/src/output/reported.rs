//! A finding as users see it: with an identifier, a title, a state and a file.

mod leads;
mod step_comments;

use crate::analysis::causes::Causes;
use crate::analysis::symptom::Cause;
use crate::findings::finding::{Finding, is_set_aside};
use crate::findings::finding_record::{Sighting, State};
use crate::findings::known::{KnownFinding, UNIDENTIFIED};
use crate::plural::count;
use crate::state::journal::Journal;
use checkers_core::views;
use harness_config::exit::Failure;
use harness_config::terminal::screen::{harmless, harmless_sentence};
use harness_config::terminal::{inert, preferences, shell};
use harness_store::write_whole;
use reports::hunt::FindingRow;
use serde::Serialize;
use std::path::{Path, PathBuf};

/// The directory below a hunt's that has a file for each finding.
const FINDINGS: &str = "findings";

/// The signatures of other findings in one file, which bounds its size.
const FOUND_WITH_MAX: usize = 4;

const TITLED_FAULTS_MAX: usize = 3;
const SHOWN_CALLS_MAX: usize = 20;
pub(crate) const SHOWN_LINES_MAX: usize = 5;

#[derive(Serialize)]
pub struct Reported {
    pub id: String,
    title: String,
    pub(crate) state: State,
    pub(crate) first_seen: Sighting,
    /// The last hunt with these flags that passed before it appeared.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_green: Option<Sighting>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bisect_command: Option<String>,
    /// Its best scenario, with the cases and runs of the others.
    #[serde(flatten)]
    pub(crate) finding: Finding,
    /// Sentences about earlier hunts, and about its other scenarios.
    remarks: Vec<String>,
    /// Only the finding of an exploration has several: one for each step.
    #[serde(skip)]
    pub(crate) entries: Vec<KnownFinding>,
}

impl Finding {
    fn command_in(&self, directory: &Path) -> String {
        match self.run_path(directory).filter(|_| self.replays) {
            Some(run) => format!("tribunal replay {}", shell::path(&run)),
            None if self.scenario.is_empty() || !self.test().is_empty() => {
                shell::command(&self.words)
            }
            None => {
                let file = shell::path(&directory.join(self.file()));
                format!("{} --scenario {file}", shell::command(&self.command))
            }
        }
    }

    pub(crate) fn standing(&self) -> String {
        if self.scenario.is_empty() {
            return format!(
                "case {}, seed {}: violation of \"{}\"",
                self.index, self.seed, self.claim
            );
        }
        if !self.test().is_empty() {
            return format!("in the test `{}`", shell::command(self.test()));
        }
        let rounds = (self.rounds > 1).then(|| format!(" in each of {} rounds", self.rounds));
        let faults = count(self.faults as u64, "fault") + &rounds.unwrap_or_default();
        let faults = match self.calls.len() {
            0 => faults,
            steps => count(steps as u64, "step"),
        };
        let state = if self.is_minimized { "minimized to" } else { "not fully minimized, with" };
        let size = self.operations.map(|it| format!(", with {}", count(it as u64, "operation")));
        match self.rate.runs {
            runs if self.replays => {
                let rate = (runs > 0)
                    .then(|| format!("; it fails with {} of {runs} other seeds", self.rate.failed));
                format!(
                    "{state} {faults}; a replay was identical{}{}",
                    size.unwrap_or_default(),
                    rate.unwrap_or_default()
                )
            }
            0 => format!("{state} {faults}; its reproduction rate was not measured"),
            runs if self.rate.failed == 0 => format!("{faults}; not reproduced in {runs} runs"),
            runs => {
                let seconds = self.running_ms_per_failure.map(|ms| ms.div_ceil(1000));
                let interval = seconds.map(|it| format!(", about once in {it} s of running"));
                let (failed, interval) = (self.rate.failed, interval.unwrap_or_default());
                format!("{state} {faults}; reproduced in {failed} of {runs} runs{interval}")
            }
        }
    }

    fn sentence_about(&self, causes: &Causes) -> String {
        let causes = causes.describe();
        match &self.needed_events[..] {
            _ if self.is_unfinished() => format!("Suspected causes, not proven yet: {causes}."),
            [] if let Some(operation) = &self.needed_operation => {
                format!("It needs the operation {operation}. Other causes: {causes}.")
            }
            [] => format!("Causes: {causes}."),
            events => format!("Causes: {causes}, with a fault {}.", events.join(" and ")),
        }
    }

    /// Writes its scenario, with the command that runs it.
    pub fn write_scenario(&self, directory: &Path) -> Result<(), Failure> {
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

    /// `Acknowledged write lost after a power failure`.
    pub(crate) fn title(&self) -> String {
        let what = harmless(&self.symptom.signature().describe());
        self.circumstances().into_iter().fold(what, |what, when| format!("{what} {when}"))
    }

    /// Nothing while it is not known which of several faults matter.
    fn circumstances(&self) -> Option<String> {
        let mut faults: Vec<String> = Vec::new();
        for fault in self.causes.iter().map(Cause::describe) {
            faults.extend((!faults.contains(&fault)).then_some(fault));
        }
        faults.splice(0..0, self.needed_operation.clone());
        let is_known =
            self.is_minimized && (self.rate.failed > 0 || self.replays) || faults.len() <= 1;
        // Until views are reduced to calls, the faults between them are not among the causes.
        let is_known = is_known
            && (self.symptom.check != views::CHECKER
                || !self.calls.is_empty()
                || self.is_minimized && self.rate.failed > 0 && !faults.is_empty());
        (is_known && !self.scenario.is_empty()).then(|| match &faults[..] {
            [] => "without any fault".to_owned(),
            _ if faults.len() > TITLED_FAULTS_MAX => format!("after {} faults", self.causes.len()),
            _ => harmless(&format!("after {}", faults.join(" and "))),
        })
    }

    /// Its steps for a reader. One with JSON has its parameters in words in its comment.
    fn steps_in_words(&self) -> Vec<String> {
        if !self.calls.is_empty() {
            let earlier = self.calls.len().saturating_sub(SHOWN_CALLS_MAX);
            let omitted = (earlier > 0).then(|| format!("# after {earlier} earlier steps"));
            let shown = self.calls[earlier..].iter().map(|it| harmless_sentence(it));
            return omitted.into_iter().chain(shown).collect();
        }
        let in_words = |step: &str| {
            Some(format!("{}: {}", step.split_once(" as {")?.0, step.split_once("}  # ")?.1))
        };
        let steps = self.scenario.iter().map(|it| in_words(it).unwrap_or_else(|| it.clone()));
        step_comments::with_comments(steps.map(|it| harmless_sentence(&it)))
    }
}

impl Reported {
    /// Of a finding, and the cases that it accounts for.
    pub fn new(group: &[&Finding], system: &str) -> Self {
        let best = group
            .iter()
            .min_by_key(|it| (it.rate.failed == 0, it.generality()))
            .unwrap_or(&group[0]);
        let (mut finding, mut remarks, mut entries) =
            (Finding::clone(best), Vec::new(), Vec::new());
        if finding.test().is_empty() && !finding.accounts_for(group[0]) {
            // Without effects, or with a milder form of the crash, the scenario would not fit.
            if group[0].caused_by.is_some() && finding.symptom == group[0].symptom {
                finding.caused_by.clone_from(&group[0].caused_by);
                finding.needed_events.clone_from(&group[0].needed_events);
                remarks.push("A similar run needed less than this scenario does.".to_owned());
            } else {
                finding = group[0].clone();
            }
        }
        let number = finding.number;
        for other in group.iter().filter(|it| it.number != number) {
            finding.cases += other.cases;
            finding.found_after_ms = finding.found_after_ms.min(other.found_after_ms);
            finding
                .faults_of_cases
                .extend(other.causes.iter().filter(|_| finding.caused_by.is_none()).cloned());
            finding
                .similar_runs
                .extend(other.runs().filter(|_| !other.scenario.is_empty()).cloned());
            if !other.test().is_empty() {
                remarks.push(format!("It also occurs with: {}", other.scenario.concat()));
                entries.push(KnownFinding::of(other, system));
            } else if other.is_other_evidence_of(&finding) {
                remarks.push(format!("The same operations also cause this: {}", other.sentence));
                entries.push(KnownFinding::of(other, system));
            }
        }
        entries.insert(0, KnownFinding::of(&finding, system));
        if let Some(causes) = finding.caused_by.as_ref().filter(|_| finding.test().is_empty()) {
            remarks.insert(0, finding.sentence_about(causes));
        }
        let uncompared = group.iter().filter(|it| it.number != number && it.awaits_comparison);
        let uncompared: u64 = uncompared.map(|it| it.cases).sum();
        if uncompared > 0 {
            let cases = count(uncompared, "similar case");
            remarks.push(format!("The hunt ended before {cases} could be tested for another bug."));
        }
        let (id, title) = (finding.identifier(system), finding.title());
        Self {
            id,
            title,
            state: State::New,
            first_seen: Sighting::default(),
            last_green: None,
            bisect_command: None,
            finding,
            remarks,
            entries,
        }
    }

    /// `Stale read after a partition [ongoing]`.
    pub fn headline(&self) -> String {
        format!("{} [{}]", self.title, self.state.word())
    }

    pub(crate) fn file_in(&self, directory: &Path) -> PathBuf {
        directory.join(FINDINGS).join(format!("{}.toml", self.id))
    }

    pub(crate) fn to_toml(&self) -> String {
        let sentence = harmless_sentence(&self.finding.sentence).replace(char::is_control, " ");
        format!(
            "\n# {sentence}{}",
            String::from_iter(self.entries.iter().map(KnownFinding::to_toml))
        )
    }

    /// Writes its file.
    pub fn write(&self, directory: &Path) -> Result<(), Failure> {
        std::fs::create_dir_all(directory.join(FINDINGS))
            .map_err(|error| crate::state::directory::cannot_use(directory, &error))?;
        write_whole(&self.file_in(directory), self.to_toml().as_bytes())
    }

    /// For the terminal.
    pub fn text(&self, directory: &Path) -> String {
        let Self { id, finding, .. } = self;
        let mut lines = vec![format!("finding {id}: {}", self.headline())];
        lines.extend([&finding.sentence, &finding.standing()].map(|it| harmless_sentence(it)));
        lines.extend(finding.steps_in_words().iter().map(|step| format!("  {step}")));
        lines.extend(
            finding.crash_states.iter().chain(&self.remarks).map(|it| harmless_sentence(it)),
        );
        lines
            .extend(finding.damage.iter().map(|why| format!("error   {}", harmless_sentence(why))));
        for lead in self.leads_of_run(directory).into_iter().chain(self.leads_of_hunt()) {
            lines.push(format!("{:7} {}", lead.label, harmless_sentence(&lead.text)));
        }
        let run = finding.run_path(directory);
        lines.extend(
            run.iter().map(|run| format!("report  {}", shell::path(&run.join("report.html")))),
        );
        let marked = finding.marked_run.iter().map(|run| directory.join(run).join("report.html"));
        lines.extend(marked.map(|report| format!("marked  {}", shell::path(&report))));
        let original = finding.replaced_original_run().into_iter();
        lines.extend(original.map(|run| format!("case    {}", shell::path(&directory.join(run)))));
        let similar = finding.similar_runs.iter().take(SHOWN_LINES_MAX);
        let similar = similar.filter(|_| preferences::is_verbose());
        lines.extend(similar.map(|run| format!("similar {}", shell::path(&directory.join(run)))));
        // One run of anything else usually passes.
        if finding.replays {
            lines.push(format!(
                "run it  {}",
                inert::without_controls(&finding.command_in(directory))
            ));
        }
        let unshrunk = run.filter(|_| finding.scenario.is_empty());
        lines.extend(unshrunk.map(|run| format!("shrink  tribunal shrink {}", shell::path(&run))));
        lines.push(format!("verify  tribunal verify {}", shell::path(&self.file_in(directory))));
        lines.join("\n  ")
    }

    /// For the page in this directory. Its commands have no paths, since the directory may move.
    pub(crate) fn into_row(self, directory: &Path) -> FindingRow {
        let (mut row, file) = (FindingRow::default(), self.file_in("".as_ref()));
        (row.leads, row.leads_of_hunt) = (self.leads_of_run(directory), self.leads_of_hunt());
        let Self { id, title, state, finding, remarks, .. } = self;
        (row.title, row.state, row.remarks) = (title, state.word().to_owned(), remarks);
        (row.number, row.standing, row.cases) = (finding.number, finding.standing(), finding.cases);
        (row.command, row.file) = (format!("tribunal verify {id}"), file.display().to_string());
        let is_deeper = is_set_aside(directory) && finding.is_run_in_store();
        let run = finding.run_path(Path::new(if is_deeper { ".." } else { "" }));
        row.report = run.map_or_default(|run| run.join("report.html")).display().to_string();
        let original = finding.replaced_original_run().into_iter();
        row.similar_reports =
            original.chain(&finding.similar_runs).map(|run| format!("{run}/report.html")).collect();
        row.marked_report = finding.marked_run.as_ref().map(|run| format!("{run}/report.html"));
        row.steps = finding.steps_in_words();
        (row.check, row.sentence, row.crash_states) =
            (finding.symptom.check, finding.sentence, finding.crash_states);
        row
    }
}

impl Journal {
    /// The findings that no entry of `--known` excuses, the worst first.
    pub fn reported(&self) -> Vec<Reported> {
        let mut all = Vec::new();
        for group in self.distinct() {
            all.push(self.report(&group, &all));
        }
        all
    }

    /// That of its signature, unless a finding with other causes has it. Then the causes are added.
    fn identifier_of(&self, found: &Reported, others: &[Reported]) -> String {
        let (finding, long) = (&found.finding, &found.entries[0].name);
        let is_related = |entry: &KnownFinding| {
            entry.is_released()
                || entry.matches(finding)
                || finding.accounts_for(&entry.to_finding())
        };
        let records = self.earlier.iter().flatten().filter(|it| it.id.starts_with(&found.id));
        let id = match records.clone().find(|it| is_related(&it.scenario.entry)) {
            Some(record) => &record.id,
            None if records.clone().any(|it| it.id == found.id) => long,
            None => &found.id,
        };
        // Its file may replace that of an accepted finding only if it accounts for that one too.
        let replaces_another = self.known.iter().map(|it| &it.entry).any(|entry| {
            let accepted = entry.to_finding();
            accepted.identifier("") == finding.symptom.identifier("")
                && (entry.is_released()
                    || !finding.test().is_empty()
                    || !finding.accounts_for(&accepted))
        });
        if replaces_another || others.iter().any(|it| it.id == *id) { long } else { id }.clone()
    }

    /// `others` are the findings that are reported before it.
    pub(crate) fn report(&self, group: &[&Finding], others: &[Reported]) -> Reported {
        let mut found =
            Reported { first_seen: self.sighting(), ..Reported::new(group, &self.subject.system) };
        found.id = self.identifier_of(&found, others);
        let symptom = &found.finding.symptom;
        found.entries[0].unidentified = self.ordinary_lines.has_all_of(&symptom.signature());
        if found.entries[0].why_inactive().is_some() {
            found.remarks.push(format!("Its file suppresses nothing by itself: {UNIDENTIFIED}."));
        }
        let milder = self.findings.iter().filter(|it| it.symptom.anomaly() > symptom.anomaly());
        for other in
            milder.filter(|it| !it.symptom.is_ambiguous() && !it.symptom.is_unidentified_crash())
        {
            let (listed, signature) = (&mut found.entries[0].found_with, other.symptom.signature());
            if listed.len() < FOUND_WITH_MAX && !listed.contains(&signature) {
                listed.push(signature);
            }
        }
        if let Some(entry) =
            self.known.iter().map(|it| &it.entry).find(|it| it.has_symptom(symptom))
        {
            let faults = Vec::from_iter(entry.causes().iter().map(Cause::describe)).join(" and ");
            let why = entry.why_inactive().unwrap_or_else(|| match &entry.caused_by {
                _ if let Some(operation) = &entry.needs_operation => {
                    format!("is accepted only with the operation {operation}")
                }
                Some(causes) if !entry.needs_events.is_empty() => {
                    let events = entry.needs_events.join(" and ");
                    format!("is accepted only if {}, with a fault {events}", causes.describe())
                }
                Some(causes) if found.finding.test().is_empty() => {
                    format!("is accepted only if {}", causes.describe())
                }
                _ if faults.is_empty() => "is accepted only without faults".to_owned(),
                _ => format!("is accepted only after {faults}"),
            });
            let remark =
                format!("The known finding {} has the same symptom, but {why}.", entry.name);
            found.remarks.push(harmless_sentence(&remark));
        }
        if let Some(record) = self.earlier.iter().flatten().find(|it| it.id == found.id) {
            found.state = record.fixed.as_ref().map_or(State::Ongoing, |_| State::Returned);
            found.first_seen = record.first.clone();
            let fixed = record.fixed.as_ref().map_or_default(|it| format!("; fixed on {it}"));
            found.remarks.insert(
                0,
                format!("First seen on {}; last seen on {}{fixed}.", record.first, record.last),
            );
        }
        found.note_last_green(self.last_green.as_ref(), &self.sighting());
        found
    }
}
