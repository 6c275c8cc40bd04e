//! The state of a hunt, which `findings.json` holds whole.

pub use super::subject::Subject;

use super::code_coverage::CodeCoverage;
use super::migrate;
use super::page_facts::PageFacts;
use super::scope::Scope;
use crate::analysis::observation::Observation;
use crate::analysis::ordinary_lines::OrdinaryLines;
use crate::analysis::suspicious::SuspiciousLines;
use crate::execution::runner::Phase;
use crate::execution::scheduler::Account;
use crate::findings::finding::{Finding, remove_run, store_of};
use crate::findings::finding_record::{FindingRecord, Sighting, join_records};
use crate::findings::known::Listed;
use crate::space::coverage::add_counts;
use crate::state::tally::Tally;
use crate::strategies::{DISCOVERY, Knowledge};
use checkers_core::reason::Reason;
use checkers_core::verdict::unknown_reasons;
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless_sentence;
use harness_config::terminal::shell;
use harness_run::executor::Cost;
use harness_store::{origin, write_whole};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::UNIX_EPOCH;

pub const FILE: &str = "findings.json";
pub const FORMAT: u32 = 1;

/// So many cases without a result keep their run.
const EXAMPLES_MAX: usize = 8;

const WARNINGS_MAX: usize = 20;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Journal {
    pub format: u32,
    pub subject: Subject,
    pub seed: u64,
    /// How many cases of the shard were begun, or counted if they run in memory.
    pub position: u64,
    pub wall_ms: u64,
    pub(crate) repetitions: u64,
    pub(crate) parallel_runs: usize,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) costs: BTreeMap<Phase, Cost>,
    #[serde(flatten)]
    pub(crate) knowledge: Knowledge,
    /// How many cases of the tally were those of the calibration.
    pub(crate) calibration_cases: u64,
    #[serde(default)]
    pub(crate) calibration_inconclusive: u64,
    /// By their scenarios, the runs of a calibration that is not finished.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) calibration_runs: BTreeMap<String, String>,
    pub tally: Tally,
    /// How many cases were inconclusive for each reason.
    #[serde(default)]
    pub reason_codes: BTreeMap<Reason, u64>,
    /// Whether any case has retried a request, if operations have `retry`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) has_retried: Option<bool>,
    pub findings: Vec<Finding>,
    /// By reason, the run of the first case that had no result for it.
    #[serde(default)]
    pub(crate) examples: BTreeMap<String, String>,
    /// The cases in which the system did not recover, and that no repetition has explained.
    #[serde(default)]
    pub(crate) unrecovered: u64,
    /// Problems that the user can mend, including the accepted ones.
    pub(crate) warnings: Vec<String>,
    /// The value of `--accept-warnings`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted_codes: Vec<Reason>,
    /// Limits of the environment, or of what can be observed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) not_tested: Vec<String>,
    /// The code of each warning and limit.
    #[serde(default)]
    pub(crate) warning_codes: BTreeMap<String, Reason>,
    /// Why the hunt cannot pass, whatever its cases: it was aborted, or a shard is missing.
    #[serde(default)]
    pub incomplete: Option<String>,
    /// When it was last started or resumed, in ms since the Unix epoch; 0 for version 0.1.0. The
    /// time of the file does not survive a copy.
    #[serde(default)]
    pub(crate) started_ms: u64,
    /// Whether it is running, or was interrupted or killed.
    #[serde(default)]
    pub is_unfinished: bool,
    /// The directories from which `merge` took only the findings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) earlier_hunts: Vec<String>,
    /// The entries of `--known`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) known: Vec<Listed>,
    /// The failing cases that went on after their crashes, and passed every other check.
    #[serde(default)]
    pub(crate) otherwise_passed: u64,
    /// By the name of a user's fault, how its command has last failed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    command_failures: BTreeMap<String, String>,
    #[serde(default)]
    pub(crate) suspicious_lines: SuspiciousLines,
    #[serde(default)]
    pub(crate) ordinary_lines: OrdinaryLines,
    /// The files of findings that this process has written last.
    #[serde(skip)]
    pub(crate) written_files: Arc<Mutex<Vec<PathBuf>>>,
    pub(crate) last_number: usize,
    /// The findings of earlier hunts, if there is a corpus directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) earlier: Option<Vec<FindingRecord>>,
    /// The last of those hunts that has passed.
    #[serde(default)]
    pub(crate) last_green: Option<Sighting>,
    /// The commit, the build under test and the like, by name.
    #[serde(default)]
    pub origin: BTreeMap<String, String>,
    #[serde(default)]
    pub(crate) scope: Scope,
    #[serde(default)]
    pub(crate) page_facts: PageFacts,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) code_coverage: Option<CodeCoverage>,
}

impl Journal {
    pub fn new(subject: Subject, seed: u64) -> Self {
        Self {
            format: FORMAT,
            subject,
            seed,
            position: 0,
            wall_ms: 0,
            repetitions: 0,
            parallel_runs: 0,
            costs: BTreeMap::new(),
            knowledge: Knowledge::default(),
            calibration_inconclusive: 0,
            incomplete: None,
            calibration_cases: 0,
            calibration_runs: BTreeMap::new(),
            tally: Tally::default(),
            reason_codes: BTreeMap::new(),
            has_retried: None,
            warning_codes: BTreeMap::new(),
            findings: Vec::new(),
            examples: BTreeMap::new(),
            unrecovered: 0,
            warnings: Vec::new(),
            accepted_codes: Vec::new(),
            not_tested: Vec::new(),
            started_ms: 0,
            is_unfinished: false,
            earlier_hunts: Vec::new(),
            known: Vec::new(),
            otherwise_passed: 0,
            command_failures: BTreeMap::new(),
            suspicious_lines: SuspiciousLines::default(),
            ordinary_lines: OrdinaryLines::default(),
            written_files: Arc::default(),
            last_number: 0,
            earlier: None,
            last_green: None,
            origin: BTreeMap::new(),
            scope: Scope::default(),
            page_facts: PageFacts::default(),
            code_coverage: None,
        }
    }

    /// The hunt starts or resumes now.
    pub fn start(&mut self) {
        self.started_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
        (self.incomplete, self.is_unfinished) = (None, true);
        self.origin.extend(origin::known());
        self.origin.insert("tribunal".to_owned(), harness_store::build_id::VERSION.to_owned());
    }

    /// The journal in a directory, in either format.
    pub fn file_in(directory: &Path) -> Option<PathBuf> {
        let files = [FILE, migrate::FILE].map(|name| directory.join(name));
        files.into_iter().find(|it| it.exists() && !migrate::is_blank(it))
    }

    pub fn write(&self, directory: &Path) -> Result<(), Failure> {
        let json =
            serde_json::to_vec(self).map_err(|error| Failure::Internal(error.to_string()))?;
        write_whole(&directory.join(FILE), &json)
    }

    /// Counts a case. The first run of each reason for `unknown` stays in `directory`.
    pub(crate) fn count_case(&mut self, observed: &mut Observation, directory: &Path) {
        // A repetition in memory would only be the same again.
        if observed.case.runs_in_memory() && observed.has_not_recovered() {
            self.unrecovered += 1;
            let command = shell::command(&observed.case.portable_words());
            self.add_warning(Reason::NotRecovered, &format!("a node stayed down in: {command}"));
        }
        if let Some(error) = observed.abandoned_removal.clone().filter(|_| !observed.has_failed()) {
            self.count_abandoned_removal(&error, observed, directory);
        }
        let is_its_step =
            |it: &&mut Listed| it.entry.scenario == observed.case.spec.scenario.as_slice();
        for listed in self.known.iter_mut().filter(is_its_step).filter(|_| observed.case.is_exec())
        {
            listed.runs += 1;
            listed.passes += usize::from(listed.entry.has_passed_in(observed));
        }
        self.scope.add(observed);
        self.page_facts.add(observed);
        self.knowledge.rows.count_case(observed);
        self.origin.extend(observed.build.clone().map(|it| (origin::BUILD.to_owned(), it)));
        let known = self.tally.reasons.clone();
        self.tally.add(&observed.tried);
        if observed.run.is_some() {
            CodeCoverage::count(&mut self.code_coverage, directory, self.tally.cases);
        }
        self.has_retried = self.has_retried.max(observed.has_retried);
        self.otherwise_passed += u64::from(observed.has_otherwise_passed());
        self.command_failures.extend(observed.failed_commands.clone());
        let new = self.tally.reasons.keys().find(|reason| !known.contains_key(*reason));
        // One such case can make the hunt `unknown`, which then refers to its run.
        let has_new_code = unknown_reasons(&observed.judgements)
            .into_iter()
            .any(|code| !self.reason_codes.contains_key(&code));
        if let Some(reason) = new
            && (self.examples.len() < EXAMPLES_MAX || observed.has_stayed_down() || has_new_code)
        {
            self.examples.extend(observed.keep(directory).map(|run| (reason.clone(), run)));
        }
        let mut codes = BTreeMap::new();
        if !observed.has_failed() {
            codes.extend(unknown_reasons(&observed.judgements).into_iter().map(|code| (code, 1)));
        }
        if observed.crash_states.has_unknown_sync_range {
            codes.insert(Reason::DiskLimit, 1);
        }
        add_counts(&mut self.reason_codes, codes);
    }

    fn count_abandoned_removal(
        &mut self,
        error: &str,
        observed: &mut Observation,
        directory: &Path,
    ) {
        self.unrecovered += 1;
        if self.unrecovered > EXAMPLES_MAX as u64 {
            return;
        }
        let run = observed.keep(directory);
        let place = run.as_ref().map(|run| format!("; see {run} in the hunt's directory"));
        let text = format!(
            "`leave` or `join` of [membership] kept failing: {}{}",
            harmless_sentence(error),
            place.unwrap_or_default()
        );
        self.add_warning(Reason::NotRecovered, &text);
        self.examples.extend(run.map(|run| (text, run)));
    }

    /// The directories below `runs` that have to stay.
    pub(crate) fn kept_stores(&self) -> Vec<PathBuf> {
        let runs = self.findings.iter().flat_map(Finding::runs).chain(self.examples.values());
        let of_traces = self.suspicious_lines.new.values().flat_map(|line| &line.run);
        runs.chain(of_traces)
            .chain(self.calibration_runs.values())
            .filter_map(|run| store_of(run))
            .collect()
    }

    /// Removes those of these runs that no finding needs.
    pub(crate) fn release_runs(&self, directory: &Path, runs: &[String]) {
        let is_unused =
            |run: &&String| store_of(run).is_some_and(|it| !self.kept_stores().contains(&it));
        runs.iter().filter(is_unused).for_each(|run| remove_run(directory, run));
    }

    /// A sentence for each fault of the user's whose command has only failed.
    pub(crate) fn failing_commands(&self) -> Vec<String> {
        let failures = self.command_failures.iter();
        let sentence = |(name, why)| {
            harmless_sentence(&format!("the command of the fault {name} never succeeded: {why}"))
        };
        failures.filter(|it| !self.tally.faults.contains_key(it.0)).map(sentence).collect()
    }

    /// The cases that were checked to their end, except those that only looked for events.
    pub(crate) fn conclusive_cases(&self) -> u64 {
        let discovery = self.discovery();
        let passed = discovery.cases.saturating_sub(discovery.failed + discovery.inconclusive);
        self.tally.valid.saturating_sub(passed) + self.otherwise_passed
    }

    pub(crate) fn discovery(&self) -> Account {
        self.knowledge.rows.0.get(DISCOVERY).copied().unwrap_or_default()
    }

    /// Says whether the warning is new.
    pub fn add_warning(&mut self, code: Reason, text: &str) -> bool {
        let is_new =
            self.warnings.len() < WARNINGS_MAX && self.warnings.iter().all(|it| it != text);
        self.warnings.extend(is_new.then(|| text.to_owned()));
        self.warning_codes.extend(is_new.then(|| (text.to_owned(), code)));
        is_new
    }

    /// Lists a limit under "Not tested", unless it is there already.
    pub(crate) fn add_limit(&mut self, code: Reason, text: &str) {
        if self.not_tested.len() < WARNINGS_MAX && self.not_tested.iter().all(|it| it != text) {
            self.not_tested.push(text.to_owned());
            self.warning_codes.insert(text.to_owned(), code);
        }
    }

    pub(crate) fn code_of(&self, text: &str) -> Reason {
        self.warning_codes.get(text).copied().unwrap_or(Reason::Other)
    }

    fn merge_statements(&mut self, other: &Self) {
        for text in &other.warnings {
            self.add_warning(other.code_of(text), text);
        }
        for text in &other.not_tested {
            self.add_limit(other.code_of(text), text);
        }
        self.accepted_codes.extend(&other.accepted_codes);
    }

    /// Adds what another shard has tried, but not its findings.
    pub(crate) fn merge_counts(&mut self, other: Self) {
        self.merge_statements(&other);
        self.tally.merge(other.tally);
        self.scope.merge(other.scope);
        self.page_facts.merge(other.page_facts);
        self.origin.extend(other.origin);
        self.started_ms = self.started_ms.max(other.started_ms);
        if let Some(theirs) = other.earlier {
            self.earlier =
                Some(join_records([self.earlier.take().unwrap_or_default(), theirs].concat()));
        }
        self.last_green = self.last_green.take().max(other.last_green);
        self.otherwise_passed += other.otherwise_passed;
        self.command_failures.extend(other.command_failures.clone());
        self.suspicious_lines.add(other.suspicious_lines.new, || None);
        self.ordinary_lines.merge(&other.ordinary_lines);
        for ours in &mut self.known {
            for theirs in other.known.iter().filter(|it| it.entry.name == ours.entry.name) {
                (ours.runs, ours.passes) = (ours.runs + theirs.runs, ours.passes + theirs.passes);
                ours.is_rate_void |= theirs.is_rate_void;
            }
        }
        add_counts(&mut self.reason_codes, other.reason_codes);
        self.has_retried = self.has_retried.max(other.has_retried);
        self.knowledge.coverage.merge(other.knowledge.coverage);
        add_counts(&mut self.knowledge.rows.0, other.knowledge.rows.0);
        self.knowledge.work_list.merge(other.knowledge.work_list);
        self.knowledge.corpus.merge(other.knowledge.corpus);
        self.knowledge.crash_states.counts += other.knowledge.crash_states.counts;
        self.knowledge.crash_states.model = other.knowledge.crash_states.model;
        self.position += other.position;
        self.calibration_inconclusive += other.calibration_inconclusive;
        self.wall_ms = self.wall_ms.max(other.wall_ms);
        self.calibration_cases += other.calibration_cases;
        self.unrecovered += other.unrecovered;
        self.repetitions += other.repetitions;
        add_counts(&mut self.costs, other.costs);
        self.parallel_runs += other.parallel_runs;
        match (&mut self.knowledge.profile, other.knowledge.profile) {
            (Some(ours), Some(theirs)) => ours.requested.extend(theirs.requested),
            (ours, theirs) => *ours = ours.take().or(theirs),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::store_of;

    #[test]
    fn a_journal_cannot_name_a_directory_outside_its_runs() {
        for run in ["runs/../x", "runs//etc", "/runs/a", "runs", "other/a"] {
            assert_eq!(store_of(run), None, "{run}");
        }
    }
}
