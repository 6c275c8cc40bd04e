//! The history of one crash state: a run up to an instant, a power failure, and the recovery.

use super::node::NodeDriver;
use super::probes::Probes;
use crate::runner::recorder::Recorder;
use crate::verdict::judge::judge_in_memory;
use checkers::audit::RollCall;
use checkers_core::history::fault_action::{FaultAction, FaultKind};
use checkers_core::history::notes::{FaultNote, FaultStep, Note, Phase};
use checkers_core::history::{self, Event, EventType, History, Op, Process};
use checkers_core::ranges::RangeRequest;
use checkers_core::reason::Reason;
use checkers_core::service::Record;
use checkers_core::verdict::Verdict;
use nemesis::engine::FiredTrigger;
use nemesis::fault::{Fault, Victims};
use nemesis::registry::Verb;
use serde_json::{Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;
use targets_core::environment::FaultFacts;
use targets_core::environment::{NodeEvent, NodeNews};
use targets_core::interfaces::log::next_poll;
use targets_core::links::NodeId;
use targets_core::persistence::Survivors;

/// So many writes follow a recovery.
const WRITES: usize = 2;

/// So many attempts fill the time allowed for a recovery, which is enough for its check.
const ATTEMPTS: u32 = 24;

/// How long the node stays off when the power failure is repeated as a step.
const STEP_LENGTH_MS: u64 = 50;

const NOT_SERVING: &str = "the system did not serve after its restart";

#[derive(PartialEq, Eq)]
pub(super) enum Outcome {
    Passed,
    Inconclusive(String),
    /// A real node may only be slow, which a hunt finds out.
    NotRecovered,
    Violated,
}

/// A branch is too short for the checks that judge whether a run has done enough. A user's
/// checker runs only once, after the run.
pub(super) fn judge(probes: &Probes<'_>, history: &History) -> Outcome {
    let mut history = Cow::Borrowed(history);
    if let Some(model) = &mut *probes.model.borrow_mut() {
        let (result, history) = (model.check(&history, &|| false), history.to_mut());
        let time_ns = history.events().last().map_or(0, |event| event.time_ns);
        let event = result.to_event(time_ns, &mut history.symbols);
        history.push(event);
    }
    let mut outcome = Outcome::Passed;
    for judgement in judge_in_memory(probes.case, &history).judgements {
        match judgement.verdict {
            _ if ["vacuity", "progress", "custom"].contains(&&*judgement.checker) => {}
            Verdict::Valid => {}
            Verdict::Invalid { .. } => return Outcome::Violated,
            _ if judgement.has_reason(Reason::NotRecovered) => outcome = Outcome::NotRecovered,
            Verdict::Unknown { why, .. } if outcome == Outcome::Passed => {
                outcome =
                    Outcome::Inconclusive(targets_core::secrets::mask_error(&why).into_owned());
            }
            Verdict::Unknown { .. } => {}
        }
    }
    outcome
}

fn last_written_key(request: &RangeRequest) -> Option<i64> {
    request.changes().last().map(|(key, _)| *key)
}

pub(super) struct Branch<'a> {
    probes: &'a Probes<'a>,
    recorder: Recorder,
    crash_ns: u64,
    /// Nothing of the main phase was acknowledged before the crash.
    pub(super) is_before_service: bool,
    /// The power failures after which the node has not been ready yet.
    unhealed: Vec<u32>,
    process: u32,
    /// No higher key has been used.
    last_key: Option<i64>,
    /// The first write of the probes that this history does not have.
    pub(super) next_write: usize,
    /// `u64::MAX` until the node has answered the first reads.
    pub(super) writes_began_ns: u64,
}

impl<'a> Branch<'a> {
    /// Begins with the main phase of `whole` and its later updates, as far as they came before
    /// `until_ns`. Open operations are indeterminate.
    pub(super) fn new(
        probes: &'a Probes<'a>,
        whole: &History,
        until_ns: u64,
        next_write: usize,
    ) -> Self {
        let (mut history, mut open) = (History::new(), BTreeMap::new());
        history.symbols.clone_from(&whole.symbols);
        let (mut is_main, mut is_before_service, mut process, mut last_key) =
            (false, true, 0, None);
        let is_update = |event: &Event| {
            event.process.number().is_some()
                && !probes.case.workload.looks.contains(&whole.text(event.f))
        };
        let events = whole.events().iter().take_while(|event| event.time_ns < until_ns);
        for (index, event) in events.enumerate() {
            match whole.model().phase_at(index) {
                Some(Phase::Main) => is_main = true,
                // The disks record the whole run, in which a roll call or a final step may write.
                Some(_) if is_update(event) => {}
                Some(_) => continue,
                None => {}
            }
            match event.kind {
                EventType::Invoke => _ = open.insert(event.process, *event),
                kind => {
                    is_before_service &= !(is_main && kind == EventType::Ok);
                    open.remove(&event.process);
                }
            }
            process = process.max(event.process.number().unwrap_or(0));
            last_key = last_key.max(event.key.and_then(|key| whole.text(key).parse().ok()));
            let request =
                RangeRequest::of_event(whole, event).filter(|_| event.kind == EventType::Invoke);
            last_key = last_key.max(request.as_ref().and_then(last_written_key));
            history.push(*event);
        }
        let unhealed = history.model().faults.iter().filter(|fault| fault.ended.is_none());
        let unhealed = unhealed.map(|fault| fault.id).collect();
        let crash_ns = history.events().last().map_or(0, |event| event.time_ns);
        let error = Some(history.symbols.intern("power failure"));
        for invocation in open.into_values() {
            history.push(Event { time_ns: crash_ns, kind: EventType::Info, error, ..invocation });
        }
        let mut recorder = Recorder::continuing(history, probes.case.spec.nodes);
        if !is_main {
            // The baseline shows the recovery check that this system can serve.
            RollCall::baseline(whole).iter().for_each(|it| recorder.record(crash_ns, it));
            recorder.note(crash_ns, &Note::Phase(Phase::Main));
        }
        let next_write = match next_write {
            0 => probes.writes.partition_point(|(time_ns, _)| *time_ns < until_ns),
            of_first_crash => of_first_crash,
        };
        let (process, writes_began_ns) = (process + 1, u64::MAX);
        Self {
            probes,
            recorder,
            crash_ns,
            is_before_service,
            unhealed,
            process,
            last_key,
            next_write,
            writes_began_ns,
        }
    }

    pub(super) fn history(&self) -> &History {
        self.recorder.history()
    }

    pub(super) fn has_served(&self) -> bool {
        self.writes_began_ns < u64::MAX
    }

    /// Records the fault as the step that would cause it, and says when it came.
    pub(super) fn note_power_failure(
        &mut self,
        (id, node): (u32, NodeId),
        event: Option<targets_core::events::Event>,
        survivors: &Survivors,
    ) -> String {
        let (while_starting, mut action) = (!self.unhealed.is_empty(), FaultAction::default());
        let all = Vec::from_iter((0..self.probes.case.spec.nodes).map(NodeId));
        (action.kind, action.nodes) =
            (FaultKind::Power, all.iter().map(NodeId::to_string).collect());
        let moment = match (while_starting, self.is_before_service) {
            (true, _) => "during its recovery".to_owned(),
            (false, true) => "before its first response".to_owned(),
            (false, false) => format!("at {:.3} s", self.crash_ns as f64 / 1e9),
        };
        let when = event.iter().fold(moment, |moment, event| format!("{moment}, {event}"));
        let trigger = event.map(|event| {
            let mut trigger = FiredTrigger::new(event, 0, format!("power-off keeping {survivors}"));
            (trigger.when, trigger.while_starting) =
                (trigger.event.in_step(while_starting), while_starting);
            trigger
        });
        let step = format!("power-off {node} keeping {survivors}");
        let seen = json!({
            "does": Fault::Power { on: Victims::Nodes(all), torn: None }, "step": step,
            "trigger": trigger, "length_ms": STEP_LENGTH_MS, FaultAction::KEY: action,
        });
        self.note_fault(self.crash_ns, (id, FaultStep::Asked), step, seen);
        let text = format!("the disk of {node} is as a power failure can leave it {when}");
        self.note_fault(self.crash_ns, (id, FaultStep::Installed), text, Value::Null);
        self.unhealed.push(id);
        when
    }

    fn note_fault(
        &mut self,
        time_ns: u64,
        (id, step): (u32, FaultStep),
        text: String,
        seen: Value,
    ) {
        let fault = Verb::POWER_OFF.name.to_owned();
        self.recorder.note(time_ns, &Note::Fault(FaultNote { id, fault, step, text, seen }));
    }

    /// Tests nodes that have just been started.
    pub(super) fn recover(
        &mut self,
        driver: &mut dyn NodeDriver,
        stop: &dyn Fn() -> bool,
    ) -> Outcome {
        let news = driver.await_ready(stop);
        let (faults, silent) = (std::mem::take(&mut self.unhealed), driver.not_ready(&news));
        let is_ready = !self.note_deaths(driver, news) && silent.is_empty();
        for id in faults.iter().filter(|_| is_ready) {
            self.note_fault(driver.now_ns(), (*id, FaultStep::Healed), "ready".into(), Value::Null);
        }
        // Nobody repeats a set-up that was interrupted, so the node only has to start.
        if is_ready && self.is_before_service && self.probes.has_setup {
            return Outcome::Passed;
        }
        // Reads come first, because a write could hide a loss.
        let can_read = is_ready && self.read_keys(driver, stop);
        // A cluster is rewound only to its first start, when it has nothing to lose.
        if can_read && self.probes.case.spec.nodes > 1 {
            return Outcome::Passed;
        }
        let is_serving = can_read && self.write(driver, stop);
        let is_explained = || judge(self.probes, self.history()) == Outcome::Violated;
        if !is_ready && !is_explained() {
            let not_serving = Some(silent.iter().map(NodeId::to_string).collect());
            let seen = FaultFacts { not_serving, ..FaultFacts::default() }.to_evidence();
            for id in faults {
                self.note_fault(
                    driver.now_ns(),
                    (id, FaultStep::HealFailed),
                    NOT_SERVING.into(),
                    seen.clone(),
                );
            }
        }
        self.recorder.note(driver.now_ns(), &Note::Phase(Phase::Heal));
        if is_serving {
            return self.read_final_state(driver, stop);
        }
        match judge(self.probes, self.history()) {
            failed @ (Outcome::Violated | Outcome::NotRecovered) => failed,
            _ => Outcome::Inconclusive(NOT_SERVING.into()),
        }
    }

    fn read_final_state(
        &mut self,
        driver: &mut dyn NodeDriver,
        stop: &dyn Fn() -> bool,
    ) -> Outcome {
        let case = self.probes.case;
        self.recorder.note(driver.now_ns(), &Note::Phase(Phase::Settle));
        if !crate::verdict::run_checks::CURRENT_READS.contains(&case.claim)
            && case.modelled_workload().is_none()
        {
            driver.sleep(case.spec.settle);
        }
        self.recorder.note(driver.now_ns(), &Note::Phase(Phase::FinalReads));
        let (mut waited, mut pause) = (Duration::ZERO, Duration::from_millis(50));
        loop {
            let can_read = self.read_keys(driver, stop);
            let news = driver.environment().news();
            self.note_deaths(driver, news);
            // An unfinished history would excuse what is missing from its last reads.
            let mut finished = Recorder::continuing(self.history().clone(), case.spec.nodes);
            finished.note(driver.now_ns(), &Note::Phase(Phase::Done));
            match judge(self.probes, finished.history()) {
                // Where reads may be stale, a missing write is lost only after a deadline.
                Outcome::Inconclusive(_)
                    if can_read
                        && case.modelled_workload().is_none()
                        && waited <= case.checks().converge_within => {}
                outcome => {
                    self.recorder.note(driver.now_ns(), &Note::Phase(Phase::Done));
                    return outcome;
                }
            }
            if waited.is_zero() {
                self.recorder.note_every_node(driver.now_ns());
            }
            driver.sleep(pause);
            (waited, pause) = (waited + pause, (2 * pause).min(Duration::from_secs(1)));
        }
    }

    fn read_keys(&mut self, driver: &mut dyn NodeDriver, stop: &dyn Fn() -> bool) -> bool {
        let probes = self.probes;
        let first_key = |read: &Op| match RangeRequest::of(read) {
            Some(RangeRequest::Scan(from, _)) if probes.case.workload.has_scans => Some(from),
            _ => read.key,
        };
        let last_key = self.last_key.max(probes.reads.iter().filter_map(|read| read.key).min());
        let reads = probes.reads.iter().filter(|read| first_key(read) <= last_key);
        let mut reads = reads.filter_map(probes.adapter(self.history()));
        reads.all(|read| self.read_to_end(driver, read, stop))
    }

    /// A log needs several polls. They are bounded, since a broken one may never end.
    fn read_to_end(
        &mut self,
        driver: &mut dyn NodeDriver,
        mut read: Op,
        stop: &dyn Fn() -> bool,
    ) -> bool {
        for _ in 0..=self.history().len() {
            if !self.until_success(driver, &mut std::iter::repeat(read.clone()), stop) {
                return false;
            }
            let history = self.history();
            let poll = history.events().last().filter(|_| read.f == "poll");
            match poll.and_then(|it| next_poll(&read, &history.datum(it.value))) {
                Some(next) => read = next,
                None => break,
            }
        }
        true
    }

    /// A failed write may have taken effect, so each attempt is another one.
    fn write(&mut self, driver: &mut dyn NodeDriver, stop: &dyn Fn() -> bool) -> bool {
        self.writes_began_ns = driver.now_ns();
        let mut writes = self.probes.writes[self.next_write..].iter().map(|(_, write)| write);
        let mut adapted =
            writes.by_ref().filter_map(self.probes.adapter(self.history())).peekable();
        let is_serving = (0..WRITES)
            .all(|_| adapted.peek().is_none() || self.until_success(driver, &mut adapted, stop));
        self.next_write = self.probes.writes.len() - writes.len();
        is_serving
    }

    /// Gives up when the node dies, or has missed the deadline of its recovery.
    fn until_success(
        &mut self,
        driver: &mut dyn NodeDriver,
        attempts: &mut dyn Iterator<Item = Op>,
        stop: &dyn Fn() -> bool,
    ) -> bool {
        let (began_ns, mut pause) = (driver.now_ns(), Duration::from_millis(1));
        let pause_max = self.probes.deadline / ATTEMPTS;
        for (attempt, ref op) in (0..).zip(attempts).take_while(|_| !stop()) {
            let (invoked_ns, process) = (driver.now_ns(), Process::client(self.process));
            let node = NodeId((attempt % u32::from(self.probes.client_nodes)) as u8);
            self.recorder.invoke(invoked_ns, process, node, op);
            let outcome = driver.invoke(node, op);
            self.recorder.complete(driver.now_ns(), process, node, op, &outcome);
            self.last_key = self
                .last_key
                .max(op.key)
                .max(RangeRequest::of(op).as_ref().and_then(last_written_key));
            self.process += u32::from(matches!(outcome, history::Outcome::Info(_)));
            if let history::Outcome::Ok(_) = outcome {
                return true;
            }
            let is_late =
                Duration::from_nanos(invoked_ns - began_ns) > self.probes.deadline + pause_max;
            driver.sleep(pause);
            pause = (2 * pause).min(pause_max);
            let news = driver.environment().news();
            // The first failure is often a stale connection. The second may be a damaged value.
            let is_violated =
                attempt == 1 && judge(self.probes, self.history()) == Outcome::Violated;
            if self.note_deaths(driver, news) || is_violated || is_late && attempt >= ATTEMPTS {
                break;
            }
        }
        false
    }

    fn note_deaths(&mut self, driver: &mut dyn NodeDriver, news: Vec<NodeNews>) -> bool {
        let length = self.history().len();
        for NodeNews { node, what } in news {
            let NodeEvent::Died(mut death) = what else { continue };
            death.log = driver.last_log_lines(node);
            self.recorder.note(driver.now_ns(), &Note::Died { node: node.to_string(), death });
        }
        self.history().len() > length
    }
}
