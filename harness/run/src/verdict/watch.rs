//! Who looks on while a run is recorded, so that the run can end with its first violation.
//!
//! ```text
//!   event --> live     each event as it comes                  linearizable objects
//!         |-> again    the history so far, whenever it has     what is asked of it besides, if a
//!         |            grown by half                           violation stays one whatever comes
//!         '-> crashes  each death of a real node
//! ```
//!
//! Judging again costs as much as judging twice more in the end. A simulated run waits for it, so
//! that the run is the same again from its seed. Clients of real nodes do not wait: a copy of the
//! history is judged beside the run.
//!
//! Whatever is not found in this way is found when the run is over: the whole history is judged
//! then, its final reads included.

use crate::verdict::run_checks;
use checkers::consistency::Consistency;
use checkers::invariants::DeliveryClaim;
use checkers_core::budget::Budget;
use checkers_core::crashes;
use checkers_core::history::model::Exit;
use checkers_core::history::{Event, EventType, History, Process};
use checkers_core::verdict::{Evidence, Verdict};
use checkers_linearizable::{Live, Violation};
use harness_case::TestCase;
use harness_config::values::StopOn;
use nemesis::plan::PlannedFault;
use std::thread::{self, JoinHandle};
use workloads::eventual::EVENTUAL;
use workloads::question::Question;

/// What looking on may cost.
const BYTES_MAX: u64 = 256 << 20;

/// The same for the short cases of a hunt, where a hard key costs more than ending early saves.
const HUNTED_BYTES_MAX: u64 = 1 << 20;

/// A history of fewer events is not judged before its end.
const EVENTS_MIN: usize = 500;

/// Who looks on.
#[derive(Debug)]
pub struct Watch {
    live: Vec<Live>,
    again: Option<Again>,
    crashes: Option<Crashes>,
}

/// Tells a crash from a death that a disk fault explains.
#[derive(Debug)]
struct Crashes {
    plan: Vec<PlannedFault>,
    nodes: Vec<String>,
    /// Whether only a node that keeps crashing ends the run.
    are_restarted: bool,
}

/// Questions that are asked again and again.
#[derive(Debug)]
struct Again {
    asked: Asked,
    /// How many events there are when they are asked next.
    due: usize,
    /// Whether the run goes on meanwhile.
    beside: bool,
    running: Option<JoinHandle<Option<Violation>>>,
}

/// What is asked, and which consistency model was claimed.
#[derive(Clone, Debug)]
struct Asked {
    questions: Vec<Question>,
    model: &'static str,
}

impl From<Live> for Watch {
    fn from(live: Live) -> Self {
        Self { live: vec![live], again: None, crashes: None }
    }
}

impl Watch {
    /// Who looks on at this run; nobody if it is to go on to its end.
    pub(crate) fn for_case(case: &TestCase) -> Option<Self> {
        let StopOn::Violation = case.spec.stop_on?;
        // What is illegal in real time may be legal under a weaker promise.
        if Consistency::from_name(case.claim).is_some()
            || case.claim == EVENTUAL
            || DeliveryClaim::from_name(case.claim).is_some()
        {
            return None;
        }
        let questions = (case.workload.questions)(&case.settings());
        let is_hunted = case.spec.events && (case.spec.restart_crashed || case.runs_in_memory());
        let bytes_max = if is_hunted { HUNTED_BYTES_MAX } else { BYTES_MAX };
        let live = questions.iter().filter_map(|question| question.watch(bytes_max)).collect();
        let is_asked_again = |question: &Question| {
            question.watch(0).is_none()
                && (question.holds_of_the_whole() || case.workload.has_scans)
        };
        let questions: Vec<Question> = questions.into_iter().filter(is_asked_again).collect();
        let again = (!questions.is_empty()).then(|| Again {
            asked: Asked { questions, model: case.claim },
            due: EVENTS_MIN,
            beside: !case.is_simulated(),
            running: None,
        });
        Some(Self { live, again, crashes: None })
    }

    /// The same for a run on real nodes, which a crash ends as well.
    pub(crate) fn with_crashes(case: &TestCase, plan: &[PlannedFault]) -> Option<Self> {
        case.spec.stop_on?;
        let crashes = Crashes {
            plan: plan.to_vec(),
            nodes: case.node_names(),
            are_restarted: case.spec.restart_crashed,
        };
        let crashes = case.checks().enforces("crashes").then_some(crashes);
        let (live, again) = Self::for_case(case).map_or_default(|it| (it.live, it.again));
        Some(Self { live, again, crashes })
    }

    /// Takes the last event of the history. A violation is given once.
    pub fn event(&mut self, index: usize, event: &Event, history: &History) -> Option<Violation> {
        let found =
            self.live.iter_mut().find_map(|live| live.event(index, event, &history.symbols));
        let found = found.or_else(|| self.crashes.as_ref()?.event(index, event, history));
        found.or_else(|| self.again.as_mut()?.event(event, history))
    }
}

impl Crashes {
    fn event(&self, index: usize, event: &Event, history: &History) -> Option<Violation> {
        let model = (event.process == Process::NEMESIS).then(|| history.model())?;
        let exit = model.exits.last().filter(|it| it.at.index == index);
        let mut undos = model.faults.iter().filter_map(|fault| fault.undos.last());
        let stays_down = exit
            .is_some_and(|it| !self.are_restarted || it.death.exit == Exit::NotRestarted)
            || undos.any(|it| it.at.index == index && it.keeps_crashing);
        stays_down.then_some(())?;
        let disk_faults = run_checks::disk_faults(&self.plan, history, &self.nodes);
        let Verdict::Invalid { evidence } = crashes::check("", history, &disk_faults).verdict
        else {
            return None;
        };
        // Its other findings, such as a node that is not ready yet, may still be revoked.
        let is_this_death = evidence.ops().iter().any(|op| op.invoke_index == index);
        (is_this_death || self.are_restarted).then(|| Violation {
            index,
            key: None,
            sentence: evidence.sentence().to_owned(),
        })
    }
}

impl Again {
    fn event(&mut self, event: &Event, history: &History) -> Option<Violation> {
        if let Some(running) = self.running.take_if(|running| running.is_finished()) {
            return running.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
        let events = history.events().len();
        if event.kind != EventType::Ok || events < self.due || self.running.is_some() {
            return None;
        }
        self.due = events + events / 2;
        if !self.beside {
            return self.asked.judge(history);
        }
        let (asked, history) = (self.asked.clone(), history.clone());
        self.running = Some(thread::spawn(move || asked.judge(&history)));
        None
    }
}

impl Asked {
    fn judge(&self, history: &History) -> Option<Violation> {
        self.questions.iter().find_map(|question| {
            let judgement = question.judge("", self.model, history, &Budget::default());
            let Verdict::Invalid { evidence } = judgement.verdict else { return None };
            let key = match &*evidence {
                Evidence::Order(evidence) => evidence.key.clone(),
                Evidence::Silence(_) | Evidence::Anomalies(_) => None,
            };
            let index = history.events().len() - 1;
            Some(Violation { index, key, sentence: evidence.sentence().to_owned() })
        })
    }
}
