//! Every distinct way in which one run has failed, so that no symptom hides another. Pure.

use super::observation::Observation;
use super::symptom::{ASSERTIONS, CRASHES, INTEGRITY, Symptom, crash_message, failed_checks};
use crate::terminal::screen::harmless_sentence;
use crate::verdict::{injected, run_checks};
use checkers::history::notes::{FaultStep, Note, Phase};
use checkers::history::{EventType, History};
use checkers::reason::Reason;
use checkers::verdict::{EvidenceOp, Verdict};
use checkers::watch;
use nemesis::engine::NOT_RESTARTED;
use targets::events::mask_line;

/// A system whose messages are random would otherwise have a symptom for each crash.
const CRASHES_MAX: usize = 8;

/// The first occurrence of a symptom in a run.
pub(super) struct Violation {
    pub(super) symptom: Symptom,
    sentence: String,
    /// When the operations of its evidence ended.
    times_ns: Vec<u64>,
}

impl Violation {
    fn new(check: &str, message: Option<String>, sentence: &str, ops: &[EvidenceOp]) -> Self {
        Self {
            symptom: Symptom { check: check.to_owned(), crash: message },
            sentence: harmless_sentence(sentence),
            times_ns: ops.iter().map(|op| op.complete_ns.unwrap_or(op.invoke_ns)).collect(),
        }
    }
}

impl Observation {
    /// One for each symptom, except those that only follow from another.
    pub(super) fn violations(&self) -> Vec<Violation> {
        let Some(history) = &self.history else { return Vec::new() };
        let mut all: Vec<Violation> = Vec::new();
        for (check, evidence) in failed_checks(&self.judgements) {
            let mut found = match check {
                CRASHES => self.crashes(history),
                ASSERTIONS => Vec::from_iter(evidence.ops().chunks(1).map(|ops| {
                    Violation::new(check, Some(mask_line(&ops[0].text)), &ops[0].text, ops)
                })),
                watch::CHECKER => {
                    let all =
                        watch::each(history, run_checks::CURRENT_READS.contains(&self.case.claim));
                    Vec::from_iter(all.iter().map(|it| {
                        Violation::new(
                            check,
                            Some(watch::kind_of(&it.sentence).to_owned()),
                            &it.sentence,
                            &it.ops,
                        )
                    }))
                }
                _ => Vec::new(),
            };
            if found.is_empty() {
                let message = Symptom::new(check, evidence).crash;
                found.push(Violation::new(check, message, evidence.sentence(), evidence.ops()));
            }
            for new in found {
                let explains = |earlier: &Symptom| match earlier.check.as_str() {
                    _ if earlier.is_like(&new.symptom) => true,
                    CRASHES => new.symptom.is_outage() && self.has_lost_a_node(),
                    INTEGRITY => new.symptom.is_of_data(),
                    _ => earlier.is_of_data() && new.symptom.is_of_data(),
                };
                if !all.iter().any(|it| explains(&it.symptom)) {
                    all.push(new);
                }
            }
        }
        all
    }

    /// Makes this symptom the run's violation, and says whether the run has it.
    pub(super) fn focus_on(&mut self, symptom: &Symptom) -> bool {
        let wanted = self.violations().into_iter().find(|it| it.symptom.is_like(symptom));
        let (Some(violation), Some(history)) = (wanted, &self.history) else { return false };
        let main = notes(history).find(|(_, note)| matches!(note, Note::Phase(Phase::Main)));
        let main_ns = main.map_or(0, |(index, _)| history.events()[index].time_ns);
        let times = violation.times_ns.iter().map(|ns| ns.saturating_sub(main_ns) / 1_000_000);
        // The final reads are near no cause.
        self.evidence_ms =
            times.filter(|ms| symptom.crash.is_some() || *ms <= self.main_ms).collect();
        self.violation = Some((violation.symptom, violation.sentence));
        true
    }

    /// Whether nodes crashed or failed assertions, and the run went on to pass its other checks.
    pub(super) fn has_otherwise_passed(&self) -> bool {
        let mut others =
            self.judgements.iter().filter(|it| ![CRASHES, ASSERTIONS].contains(&&*it.checker));
        self.violation.is_some()
            && !self.has_lost_a_node()
            && others.all(|it| it.verdict == Verdict::Valid)
    }

    /// Whether the system stayed down although its nodes run, whatever else has failed.
    pub(super) fn has_unexplained_outage(&self) -> bool {
        let is_down = self.judgements.iter().any(|it| it.has_reason(Reason::NotRecovered));
        let is_reported = || self.violations().iter().any(|it| it.symptom.is_outage());
        self.has_not_recovered() || is_down && !self.has_lost_a_node() && !is_reported()
    }

    fn has_lost_a_node(&self) -> bool {
        self.history.iter().flat_map(notes).any(|(_, note)| match note {
            Note::Died { how, .. } => {
                !self.case.spec.restart_crashed || how.starts_with(NOT_RESTARTED)
            }
            Note::Fault(note) => {
                note.step == FaultStep::HealFailed && !note.seen["not_serving"][0].is_null()
            }
            _ => false,
        })
    }

    fn crashes(&self, history: &History) -> Vec<Violation> {
        let plan = [&self.case.plan[..], &injected::unplanned(history)].concat();
        let disk_faults = run_checks::disk_faults(&plan, &self.case.node_names());
        let mut crashes = checkers::crashes::each(history, &disk_faults);
        // Otherwise, later crashes may lack their log, or quote that of the first.
        crashes.truncate(if self.case.spec.restart_crashed { usize::MAX } else { 1 });
        let mut distinct: Vec<Violation> = Vec::new();
        for mut crash in crashes {
            let Some(op) = crash.ops.first_mut() else { continue };
            if op.text.ends_with(NOT_RESTARTED) && !distinct.is_empty() {
                continue;
            }
            if let Some(log) = log_of_failed_starts(history, op) {
                crash.sentence += &format!("; from its log: {log}");
                op.note = Some(log);
            }
            let message = Some(crash_message(op));
            if distinct.len() < CRASHES_MAX && distinct.iter().all(|it| it.symptom.crash != message)
            {
                distinct.push(Violation::new(CRASHES, message, &crash.sentence, &crash.ops));
            }
        }
        distinct
    }
}

fn notes(history: &History) -> impl Iterator<Item = (usize, Note)> {
    let events = history.events().iter().enumerate();
    events.filter_map(|(index, event)| Some((index, Note::from_event(history, event)?)))
}

/// Why a node has not become ready, if a disk fault has excused the exits that say so.
fn log_of_failed_starts(history: &History, op: &EvidenceOp) -> Option<String> {
    let name = op.node.as_deref().filter(|_| op.f == "fault")?;
    let symbol = history.symbols.get(name);
    let earlier = history.events()[..op.invoke_index].iter().rev();
    let since_last_response =
        earlier.take_while(|it| it.kind != EventType::Ok || it.node != symbol);
    let mut exits =
        since_last_response.filter_map(|event| match Note::from_event(history, event)? {
            Note::Died { node, how } if node == name => Some(how),
            _ => None,
        });
    // The first exit is the reaction to the fault itself.
    let last = exits.next().filter(|_| exits.next().is_some())?;
    Some(last.split_once('\n')?.1.replace('\n', " | "))
}
