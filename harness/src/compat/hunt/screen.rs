//! What a person reads of a hunt: the live line, findings as they come, the closing screen.

pub use harness_search::output::summary::span;

use super::journal::StoredFinding;
use super::tally::Tally;
use super::{EndReason, Finding, HuntProgress, HuntResult, HuntSpec};
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::harmless;
use harness_config::terminal::{self, shell};
use harness_search::state::journal::Journal;
use harness_search::state::migrate;
use serde_json::{Value, json};
use std::fmt::Write;
use std::path::Path;
use std::time::{Duration, Instant};
use targets_systems::catalogue::Target;

/// The line that says how a hunt is getting on.
#[derive(Debug)]
pub struct Live {
    progress: Progress,
    began: Instant,
}

impl Live {
    /// A line of the kind that was asked for, from here on.
    pub fn new(asked: terminal::Progress, _from: &HuntProgress) -> Self {
        Self { progress: Progress::new(asked), began: Instant::now() }
    }

    /// More cases are counted.
    pub fn advance(&mut self, prefix: &str, tally: &Tally, places: &[&str]) {
        self.progress.line(self.began.elapsed().as_nanos() as u64, || {
            let reached = places.iter().filter(|it| tally.places.contains_key(**it)).count();
            let (Tally { cases, findings, .. }, all) = (tally, places.len());
            format!("{prefix}{cases} cases: {findings} findings, coverage {reached} of {all}")
        });
    }

    /// Prints something without the line in between.
    pub fn aside(&self, print: impl FnOnce()) {
        // The next update draws the line again.
        self.progress.finish();
        print();
    }

    /// The hunt is over; the line goes away.
    pub fn finish(&self) {
        self.progress.finish();
    }
}

/// The first screen.
pub fn opening(spec: &HuntSpec, folder: &Path, from: &HuntProgress) -> String {
    let (flags, folder) = (shell::command(&journal(spec).subject.flags), folder.display());
    let mut text = format!("hunting {flags} with seed {}, in {folder}\n", spec.base_seed);
    text.extend(
        (from.position > 0).then(|| format!("resuming after {} cases\n", from.tally.cases)),
    );
    text
}

fn journal(spec: &HuntSpec) -> Journal {
    let (bug, pinned) = (spec.bug.map(|bug| bug.name), spec.pinned.words());
    let subject = migrate::subject(spec.target.name, bug, &pinned, spec.shard, String::new());
    Journal::new(subject, spec.base_seed)
}

/// The commands that look at a finding again, as (name, command).
pub fn commands(kept: &StoredFinding, store: &Path) -> Vec<(&'static str, String)> {
    let place = shell::store(store);
    match &kept.run {
        Some(run) => vec![
            ("run", store.join(run).display().to_string()),
            ("replay", format!("tribunal replay {run}{place}")),
            ("shrink", format!("tribunal shrink {run}{place}")),
        ],
        None => vec![("repeat", shell::command(&kept.finding.words))],
    }
}

/// A finding as it is announced.
pub fn announcement(kept: &StoredFinding, store: &Path) -> String {
    let Finding { index, seed, claim, sentence, .. } = &kept.finding;
    let mut text = format!("FOUND in case {index}, seed {seed}: violation of \"{claim}\"\n");
    let _ = writeln!(text, "{:>9}  {}", "why", harmless(sentence));
    for damage in &kept.damage {
        let _ = writeln!(text, "{:>9}  {}", "error", harmless(damage));
    }
    for (name, value) in commands(kept, store) {
        let _ = writeln!(text, "{name:>9}  {value}");
    }
    text
}

/// The closing screen.
pub fn closing(
    spec: &HuntSpec,
    ended: &HuntResult,
    findings: &[&StoredFinding],
    wall: Duration,
) -> String {
    let mut journal = journal(spec);
    (journal.position, journal.tally) = (ended.reach.position, ended.reach.tally.clone());
    journal.wall_ms = wall.as_millis() as u64;
    journal.incomplete = (ended.why == EndReason::Broken).then(|| "stopped by an error".to_owned());
    findings.iter().for_each(|finding| drop(journal.add(finding.to_current())));
    // The store is not known here, so runs are named relative to it.
    journal.results(&Path::new("hunts").join(spec.target.name))
}

/// Says so if not one case was tried that an earlier hunt had not tried.
pub fn nothing_new(ended: &HuntResult, from: &HuntProgress, findings: usize) -> Option<String> {
    if ended.reach.position > from.position || !ended.findings.is_empty() {
        return None;
    }
    let cases = from.tally.cases;
    let (what, on) = match ended.why {
        EndReason::Cases => (format!("all {cases} cases had been tried"), "--seeds MORE"),
        EndReason::Found => {
            (format!("the hunt had already stopped at its findings ({findings})"), "--keep-going")
        }
        EndReason::Time | EndReason::Cancelled | EndReason::Broken => return None,
    };
    Some(format!("nothing new was tried: {what}; use --fresh to start over, or {on} to continue"))
}

/// The places that a good hunt of this target reaches.
pub fn places_of(target: &Target) -> Vec<&'static str> {
    target.places.to_vec()
}

/// Everything as one document.
pub fn document(
    spec: &HuntSpec,
    ended: &HuntResult,
    findings: &[&StoredFinding],
    wall: Duration,
) -> Value {
    let tally = &ended.reach.tally;
    let places = spec.target.places;
    let never: Vec<&&str> =
        places.iter().filter(|place| !tally.places.contains_key(**place)).collect();
    json!({
        "target": spec.target.name,
        "bug": spec.bug.map(|bug| bug.name),
        "seed": spec.base_seed,
        "shard": spec.shard.to_string(),
        "pinned": spec.pinned.words(),
        "threads": spec.threads,
        "ended": ended.why,
        "wall_ms": wall.as_millis() as u64,
        "next_position": ended.reach.position,
        "tally": tally,
        "places_never_reached": never,
        "findings": findings,
    })
}

#[cfg(test)]
mod tests {
    use super::span;

    #[test]
    fn spans_are_said_in_the_units_that_fit() {
        let s = |s: u64| span(s * 1_000_000_000);
        assert_eq!(
            [s(7), s(200), s(15_120), s(183_600)],
            ["7.0 s", "3 min 20 s", "4 h 12 min", "2 d 3 h"]
        );
    }
}
