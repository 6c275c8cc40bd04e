//! The state of a hunt, which `findings.json` holds whole.

pub(crate) use super::subject::Subject;

use super::coverage::add_counts;
use super::finding::{Finding, store_of};
use super::migrate;
use super::observation::Observation;
use super::strategies::Knowledge;
use super::symptom::Cause;
use crate::exit::Failure;
use crate::search::tally::Tally;
use crate::store::write_whole;
use crate::terminal::shell;
use checkers::reason::Reason;
use checkers::verdict::unknown_reasons;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

pub(super) const FILE: &str = "findings.json";
const FORMAT: u32 = 1;

/// So many failing cases wait to be minimized, and so many findings have a run. Further cases are
/// counted with a finding like them, which bounds the disk space.
const PENDING_MAX: usize = 12;
const FINDINGS_MAX: usize = 100;

/// A failing case that ran in memory needs no run: its command line repeats it.
const CASES_MAX: usize = 1000;

/// So many cases without a result keep their run.
const EXAMPLES_MAX: usize = 8;

const WARNINGS_MAX: usize = 20;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Journal {
    format: u32,
    pub(crate) subject: Subject,
    pub(crate) seed: u64,
    /// How many cases of the shard were begun, or counted if they run in memory.
    pub(crate) position: u64,
    pub(crate) wall_ms: u64,
    pub(crate) repetitions: u64,
    pub(crate) parallel_runs: usize,
    #[serde(flatten)]
    pub(crate) knowledge: Knowledge,
    /// How many cases of the tally were those of the calibration.
    pub(crate) calibration_cases: u64,
    #[serde(default)]
    pub(crate) calibration_inconclusive: u64,
    pub(crate) tally: Tally,
    /// How many cases were inconclusive for each reason.
    #[serde(default)]
    pub(crate) reason_codes: BTreeMap<Reason, u64>,
    pub(crate) findings: Vec<Finding>,
    /// By reason, the run of the first case that had no result for it.
    #[serde(default)]
    pub(crate) examples: BTreeMap<String, String>,
    /// The cases in which the system did not recover, and that no repetition has explained.
    #[serde(default)]
    pub(crate) unrecovered: u64,
    /// Where the hunt tests less than was requested.
    pub(crate) warnings: Vec<String>,
    #[serde(default)]
    pub(crate) warning_codes: BTreeMap<String, Reason>,
    /// Why the hunt cannot pass, whatever its cases: it was aborted, or a shard is missing.
    #[serde(default)]
    pub(crate) incomplete: Option<String>,
    /// When it was last started or resumed, in ms since the Unix epoch; 0 for version 0.1.0. The
    /// time of the file does not survive a copy.
    #[serde(default)]
    pub(crate) started_ms: u64,
    /// Whether it is running, or was interrupted or killed.
    #[serde(default)]
    pub(crate) is_unfinished: bool,
    /// The directories from which `merge` took only the findings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) earlier_hunts: Vec<String>,
    last_number: usize,
}

impl Journal {
    pub(crate) fn new(subject: Subject, seed: u64) -> Self {
        Self {
            format: FORMAT,
            subject,
            seed,
            position: 0,
            wall_ms: 0,
            repetitions: 0,
            parallel_runs: 0,
            knowledge: Knowledge::default(),
            calibration_inconclusive: 0,
            incomplete: None,
            calibration_cases: 0,
            tally: Tally::default(),
            reason_codes: BTreeMap::new(),
            warning_codes: BTreeMap::new(),
            findings: Vec::new(),
            examples: BTreeMap::new(),
            unrecovered: 0,
            warnings: Vec::new(),
            started_ms: 0,
            is_unfinished: false,
            earlier_hunts: Vec::new(),
            last_number: 0,
        }
    }

    /// The hunt starts or resumes now.
    pub(crate) fn start(&mut self) {
        self.started_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
        (self.incomplete, self.is_unfinished) = (None, true);
    }

    /// The journal in a directory, in either format.
    pub(crate) fn file_in(directory: &Path) -> Option<PathBuf> {
        let files = [FILE, migrate::FILE].map(|name| directory.join(name));
        files.into_iter().find(|it| it.exists() && !migrate::is_blank(it))
    }

    pub(crate) fn read(directory: &Path) -> Result<Self, Failure> {
        let path = Self::file_in(directory).unwrap_or_else(|| directory.join(FILE));
        let refuse = |why: String| {
            Failure::Usage(format!("{}: {why}\nstart over with --fresh", path.display()))
        };
        let bytes = fs::read(&path).map_err(|error| refuse(error.to_string()))?;
        let parsed = match path.ends_with(FILE) {
            true => serde_json::from_slice::<Self>(&bytes),
            false => migrate::from_lines(&bytes).and_then(serde_json::from_value),
        };
        let journal = parsed.map_err(|error| refuse(format!("not a hunt journal: {error}")))?;
        match journal.format {
            FORMAT => Ok(journal),
            other => Err(refuse(format!("it has format {other}, and this version reads {FORMAT}"))),
        }
    }

    pub(crate) fn write(&self, directory: &Path) -> Result<(), Failure> {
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
        let known = self.tally.reasons.clone();
        self.tally.add(&observed.tried);
        let new = self.tally.reasons.keys().find(|reason| !known.contains_key(*reason));
        if let Some(reason) = new
            && (self.examples.len() < EXAMPLES_MAX || observed.has_stayed_down())
        {
            self.examples.extend(observed.keep(directory).map(|run| (reason.clone(), run)));
        }
        if !observed.has_failed() {
            let codes = unknown_reasons(&observed.judgements).into_iter().map(|code| (code, 1));
            add_counts(&mut self.reason_codes, codes.collect());
        }
    }

    /// The directories below `runs` that have to stay.
    pub(crate) fn kept_stores(&self) -> Vec<PathBuf> {
        let runs = self.findings.iter().flat_map(|it| &it.run).chain(self.examples.values());
        runs.filter_map(|run| store_of(run)).collect()
    }

    /// Says whether the warning is new.
    pub(crate) fn add_warning(&mut self, code: Reason, text: &str) -> bool {
        let is_new =
            self.warnings.len() < WARNINGS_MAX && self.warnings.iter().all(|it| it != text);
        self.warnings.extend(is_new.then(|| text.to_owned()));
        self.warning_codes.extend(is_new.then(|| (text.to_owned(), code)));
        is_new
    }

    /// Adds a failing case or the finding of another shard. Returns it if it is a duplicate.
    pub(crate) fn add(&mut self, new: Finding) -> Option<Finding> {
        if new.scenario.is_empty() && new.replays {
            let is_known =
                self.findings.iter().any(|it| it.seed == new.seed && it.sentence == new.sentence);
            return if is_known || self.findings.len() >= CASES_MAX {
                Some(new)
            } else {
                self.push(new)
            };
        }
        let is_pending = |it: &Finding| !it.is_minimized && it.symptom.is_like(&new.symptom);
        let is_full = !new.is_minimized
            && self.findings.iter().filter(|it| is_pending(it)).count() >= PENDING_MAX;
        let mut known = self.findings.iter().position(|it| it.explains(&new));
        known = known.or_else(|| self.findings.iter().rposition(is_pending).filter(|_| is_full));
        known = known.or((self.findings.len() >= FINDINGS_MAX).then_some(FINDINGS_MAX - 1));
        if let Some(position) = known {
            self.findings[position].cases += new.cases;
            return Some(new);
        }
        self.push(new)
    }

    fn push(&mut self, mut new: Finding) -> Option<Finding> {
        self.last_number += 1;
        new.number = self.last_number;
        self.findings.push(new);
        None
    }

    /// Marks a finding as minimized, joins it with its duplicates, and returns those.
    pub(crate) fn finish(&mut self, number: usize) -> Vec<Finding> {
        self.findings
            .iter_mut()
            .filter(|it| it.number == number)
            .for_each(|it| it.is_minimized = true);
        let mut duplicates = Vec::new();
        for finding in std::mem::take(&mut self.findings) {
            match self.findings.iter_mut().find(|known| known.explains(&finding)) {
                Some(known) => {
                    known.cases += finding.cases;
                    duplicates.push(finding);
                }
                None => self.findings.push(finding),
            }
        }
        duplicates
    }

    /// The findings, with the cases that wait to be minimized as one for each symptom.
    pub(crate) fn distinct(&self) -> Vec<Finding> {
        if self.subject.build.is_some() {
            return self.findings.clone();
        }
        let mut distinct: Vec<Finding> = Vec::new();
        for finding in &self.findings {
            let is_alike = |it: &&mut Finding| {
                !it.is_minimized && !finding.is_minimized && it.symptom.is_like(&finding.symptom)
            };
            match distinct.iter_mut().find(is_alike) {
                Some(known) => known.cases += finding.cases,
                None => distinct.push(finding.clone()),
            }
        }
        distinct
    }

    /// One cause of each finding, without which it should not come again.
    pub(crate) fn known_causes(&self) -> Vec<Cause> {
        let reproduced = self.findings.iter().filter(|it| it.is_minimized && it.rate.failed > 0);
        let rarest = |it: &Finding| {
            it.causes.iter().max_by_key(|it| (it.event.is_some(), it.hits_most)).cloned()
        };
        reproduced.filter_map(rarest).collect()
    }

    /// Adds what another shard has tried, but not its findings.
    pub(crate) fn merge_counts(&mut self, other: Self) {
        self.tally.merge(other.tally);
        add_counts(&mut self.reason_codes, other.reason_codes);
        for text in &other.warnings {
            self.add_warning(other.warning_codes.get(text).copied().unwrap_or(Reason::Other), text);
        }
        self.knowledge.coverage.merge(other.knowledge.coverage);
        self.knowledge.crash_states.counts += other.knowledge.crash_states.counts;
        self.knowledge.crash_states.model = other.knowledge.crash_states.model;
        self.position += other.position;
        self.calibration_inconclusive += other.calibration_inconclusive;
        self.wall_ms = self.wall_ms.max(other.wall_ms);
        self.calibration_cases += other.calibration_cases;
        self.unrecovered += other.unrecovered;
        self.repetitions += other.repetitions;
        self.parallel_runs += other.parallel_runs;
        match (&mut self.knowledge.profile, other.knowledge.profile) {
            (Some(ours), Some(theirs)) => ours.requested.extend(theirs.requested),
            (ours, theirs) => *ours = ours.take().or(theirs),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Cause, Finding, Journal, PENDING_MAX, Subject, store_of};
    use crate::search::shard::Shard;
    use serde_json::json;

    fn failing(crash: Option<&str>, faults: &[&str]) -> Finding {
        let causes: Vec<Cause> =
            faults.iter().map(|it| Cause::new(it, it.ends_with("all"))).collect();
        let finding = json!({
            "number": 0, "check": "durability", "crash": crash, "sentence": "", "found_after_ms": 0,
            "cases": 1, "run": "runs/x/y", "scenario": [], "faults": 0, "causes": causes,
            "command": [], "rate": {"failed": 0, "runs": 0}, "is_minimized": false,
        });
        serde_json::from_value(finding).unwrap()
    }

    #[test]
    fn failing_cases_are_grouped_by_crash_message_or_by_the_faults_that_matter() {
        let subject = Subject {
            system: String::new(),
            flags: Vec::new(),
            checksum: 0,
            shard: Shard::ALL,
            build: None,
        };
        let mut journal = Journal::new(subject, 1);
        for faults in [&["power-all"][..], &["pause-one", "power-all"], &["power-one"]] {
            assert!(journal.add(failing(None, faults)).is_none());
        }
        assert_eq!(journal.distinct().len(), 1);
        assert_eq!(journal.finish(1).len(), 1);
        for (crash, faults, is_new) in [
            (None, "power-all", false),
            (Some("bad index"), "power-all", true),
            (Some("bad index"), "pause-one", false),
            (Some("bad term"), "pause-one", true),
        ] {
            assert_eq!(journal.add(failing(crash, &[faults])).is_none(), is_new, "{crash:?}");
        }
        (0..100).for_each(|_| drop(journal.add(failing(None, &["kill-one"]))));
        assert_eq!(journal.findings.len(), 3 + PENDING_MAX);
        let cases: Vec<u64> = journal.distinct().iter().map(|finding| finding.cases).collect();
        assert_eq!(cases, [3, 101, 2, 1]);
    }

    #[test]
    fn a_journal_cannot_name_a_directory_outside_its_runs() {
        for run in ["runs/../x", "runs//etc", "/runs/a", "runs", "other/a"] {
            assert_eq!(store_of(run), None, "{run}");
        }
    }
}
