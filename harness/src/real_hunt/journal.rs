//! The state of a hunt on real nodes, which is written whole after every change.
//!
//! ```text
//!   store/hunts/etcd-7/
//!     findings.json    this state                index.html      findings and coverage
//!     finding-1.txt    a finding's scenario      runs/NAME/      runs under way, and those of findings
//! ```

use super::attempt::{Observed, RUNS};
use super::coverage::{Coverage, add_counts};
use super::minimize::Rate;
use super::profile::Profile;
use super::recipe::Recipe;
use super::symptom::{Cause, Symptom};
use crate::exit::Failure;
use crate::hunt::tally::Tally;
use crate::search::shard::Shard;
use crate::store::write_whole;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

const FILE: &str = "findings.json";
const FORMAT: u32 = 1;

/// So many failing cases wait to be minimized, and so many findings have a run. Further cases are
/// counted with a finding like them, which bounds the disk space.
const PENDING_MAX: usize = 12;
const FINDINGS_MAX: usize = 100;

/// So many cases without a result keep their run.
const EXAMPLES_MAX: usize = 8;

const WARNINGS_MAX: usize = 20;

/// What is hunted. A journal goes on only with the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Subject {
    pub(crate) system: String,
    /// The flags of its cases.
    pub(crate) flags: Vec<String>,
    /// Of the system's description.
    pub(crate) checksum: u32,
    pub(crate) shard: Shard,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Journal {
    format: u32,
    pub(crate) subject: Subject,
    pub(crate) seed: u64,
    /// How many cases of the shard were begun.
    pub(crate) position: u64,
    pub(crate) wall_ms: u64,
    pub(crate) repetitions: u64,
    pub(crate) parallel_runs: usize,
    pub(crate) profile: Option<Profile>,
    /// How many cases of the tally were those of the calibration.
    pub(crate) calibration_cases: u64,
    pub(crate) tally: Tally,
    pub(crate) coverage: Coverage,
    pub(crate) findings: Vec<Finding>,
    /// By reason, the run of the first case that had no result for it.
    #[serde(default)]
    pub(crate) examples: BTreeMap<String, String>,
    /// The cases in which the system did not recover, and that no repetition has explained.
    #[serde(default)]
    pub(crate) unrecovered: u64,
    /// Where the hunt tests less than was requested.
    pub(crate) warnings: Vec<String>,
    last_number: usize,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Finding {
    pub(crate) number: usize,
    #[serde(flatten)]
    pub(crate) symptom: Symptom,
    pub(crate) sentence: String,
    pub(crate) found_after_ms: u64,
    /// The failing cases that it explains.
    pub(crate) cases: u64,
    /// A run that shows it, below the hunt's directory.
    pub(crate) run: String,
    pub(crate) scenario: Vec<String>,
    pub(crate) faults: usize,
    pub(crate) causes: Vec<Cause>,
    /// The command that runs the scenario, without `--scenario`.
    pub(crate) command: Vec<String>,
    pub(crate) rate: Rate,
    pub(crate) is_minimized: bool,
    /// Its run was simulated, and a replay of it was identical.
    #[serde(default)]
    pub(crate) replays: bool,
}

impl Finding {
    /// That of an invalid run, which stays in `directory`.
    pub(crate) fn new(observed: &mut Observed, directory: &Path) -> Option<Self> {
        let (symptom, sentence) = observed.violation.clone()?;
        let mut finding = Self {
            number: 1,
            symptom,
            sentence,
            found_after_ms: 0,
            cases: 1,
            run: observed.keep(directory),
            scenario: Vec::new(),
            faults: 0,
            causes: Vec::new(),
            command: Vec::new(),
            rate: Rate::default(),
            is_minimized: false,
            replays: observed.replays(),
        };
        let recipe = observed.recipe();
        finding.improve(&recipe, None, Rate::default(), directory);
        Some(finding)
    }

    /// Takes a better scenario, and gives the run that it no longer needs.
    pub(crate) fn improve(
        &mut self,
        recipe: &Recipe,
        observed: Option<Observed>,
        rate: Rate,
        directory: &Path,
    ) -> Option<String> {
        (self.scenario, self.faults, self.rate) = (recipe.lines(), recipe.faults(), rate);
        self.causes = recipe.steps.iter().map(Cause::of).collect();
        self.command = recipe.command().unwrap_or_default();
        let mut observed = observed?;
        (self.symptom, self.sentence) = observed.violation.clone()?;
        self.replays = observed.replays();
        Some(std::mem::replace(&mut self.run, observed.keep(directory)))
    }

    /// Whether the other one is taken to be the same bug: a crash with the same message, or a
    /// violation whose run has all the faults that this one needs.
    fn explains(&self, other: &Self) -> bool {
        let has = |needed| other.causes.iter().any(|cause| cause.includes(needed));
        self.symptom.is_like(&other.symptom)
            && (self.symptom.crash.is_some() || self.is_minimized && self.causes.iter().all(has))
    }

    /// The name of its scenario's file.
    pub(crate) fn file(&self) -> String {
        format!("finding-{}.txt", self.number)
    }
}

/// The directory below `runs` that holds a run; nothing for a path that leads elsewhere.
pub(crate) fn store_of(run: &str) -> Option<PathBuf> {
    let name = run.strip_prefix(RUNS)?.strip_prefix('/')?.split('/').next()?;
    (!name.is_empty() && !name.starts_with('.')).then(|| Path::new(RUNS).join(name))
}

pub(crate) fn remove_run(directory: &Path, run: &str) {
    // What stays is removed when the hunt is resumed.
    let _ = store_of(run).map(|store| fs::remove_dir_all(directory.join(store)));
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
            profile: None,
            calibration_cases: 0,
            tally: Tally::default(),
            coverage: Coverage::default(),
            findings: Vec::new(),
            examples: BTreeMap::new(),
            unrecovered: 0,
            warnings: Vec::new(),
            last_number: 0,
        }
    }

    /// The directories of the hunts in a store, the latest last.
    pub(crate) fn directories(store: &Path) -> Vec<PathBuf> {
        let entries = fs::read_dir(store.join("hunts")).into_iter().flatten().flatten();
        let changed =
            |path: PathBuf| Some((path.join(FILE).metadata().ok()?.modified().ok()?, path));
        let mut found: Vec<_> = entries.filter_map(|entry| changed(entry.path())).collect();
        found.sort();
        found.into_iter().map(|(_, path)| path).collect()
    }

    pub(crate) fn is_in(directory: &Path) -> bool {
        directory.join(FILE).exists()
    }

    pub(crate) fn read(directory: &Path) -> Result<Self, Failure> {
        let path = directory.join(FILE);
        let refuse = |why: String| {
            Failure::Usage(format!("{}: {why}\nstart over with --fresh", path.display()))
        };
        let bytes = fs::read(&path).map_err(|error| refuse(error.to_string()))?;
        let journal: Self = serde_json::from_slice(&bytes)
            .map_err(|error| refuse(format!("not a hunt journal: {error}")))?;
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
    pub(crate) fn count_case(&mut self, observed: &mut Observed, directory: &Path) {
        let known = self.tally.reasons.clone();
        self.tally.add(&observed.tried);
        let new = self.tally.reasons.keys().find(|reason| !known.contains_key(*reason));
        if let Some(reason) =
            new.filter(|_| self.examples.len() < EXAMPLES_MAX || observed.has_not_recovered)
        {
            self.examples.insert(reason.clone(), observed.keep(directory));
        }
        self.coverage.add(&observed.events.events, &observed.steps, observed.main_ms);
    }

    /// The directories below `runs` that have to stay.
    pub(crate) fn kept_stores(&self) -> Vec<PathBuf> {
        let runs = self.findings.iter().map(|finding| &finding.run).chain(self.examples.values());
        runs.filter_map(|run| store_of(run)).collect()
    }

    /// Says whether the warning is new.
    pub(crate) fn add_warning(&mut self, text: &str) -> bool {
        let is_new =
            self.warnings.len() < WARNINGS_MAX && self.warnings.iter().all(|it| it != text);
        self.warnings.extend(is_new.then(|| text.to_owned()));
        is_new
    }

    /// Adds a failing case or the finding of another shard. If it is a duplicate, its run is no
    /// longer needed and is returned.
    pub(crate) fn add(&mut self, mut new: Finding) -> Option<String> {
        let is_pending = |it: &Finding| !it.is_minimized && it.symptom.is_like(&new.symptom);
        let is_full = !new.is_minimized
            && self.findings.iter().filter(|it| is_pending(it)).count() >= PENDING_MAX;
        let mut known = self.findings.iter().position(|it| it.explains(&new));
        known = known.or_else(|| self.findings.iter().rposition(is_pending).filter(|_| is_full));
        known = known.or((self.findings.len() >= FINDINGS_MAX).then_some(FINDINGS_MAX - 1));
        if let Some(position) = known {
            self.findings[position].cases += new.cases;
            return Some(new.run);
        }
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

    /// The findings, with the cases that were not minimized as one for each symptom.
    pub(crate) fn distinct(&self) -> Vec<Finding> {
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
        let (ours, theirs) = (&mut self.tally, other.tally);
        ours.cases += theirs.cases;
        ours.valid += theirs.valid;
        ours.vacuous += theirs.vacuous;
        ours.unknown += theirs.unknown;
        ours.findings += theirs.findings;
        ours.acknowledged += theirs.acknowledged;
        add_counts(&mut ours.faults, theirs.faults);
        add_counts(&mut ours.reasons, theirs.reasons);
        other.warnings.iter().for_each(|text| _ = self.add_warning(text));
        self.coverage.merge(other.coverage);
        self.wall_ms = self.wall_ms.max(other.wall_ms);
        self.calibration_cases += other.calibration_cases;
        self.unrecovered += other.unrecovered;
        self.repetitions += other.repetitions;
        self.parallel_runs += other.parallel_runs;
        self.profile = self.profile.take().or(other.profile);
    }
}

#[cfg(test)]
mod tests {
    use super::{Cause, Finding, Journal, PENDING_MAX, Shard, Subject, store_of};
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
        let subject =
            Subject { system: String::new(), flags: Vec::new(), checksum: 0, shard: Shard::ALL };
        let mut journal = Journal::new(subject, 1);
        for faults in [&["power-all"][..], &["pause-one", "power-all"], &["power-one"]] {
            assert_eq!(journal.add(failing(None, faults)), None);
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
