//! Sends calls one at a time after the main phase, and compares the views between them.
//!
//! ```text
//!   round   calls ... | view | neutral operation | view | kill, heal | view
//!                       '- replicas agree -'  '------ and nothing has changed ------'
//! ```
//!
//! A list of calls, as a finding has, takes the place of the random rounds.

mod observer;
mod transitions;

use super::phase_driver::PhaseDriver;
use crate::verdict::recovery::expectation;
use checkers_core::history::{History, Op, Outcome};
use checkers_core::reason::Reason;
use checkers_core::views::agreement::View;
use checkers_core::views::{Difference, Problem, Summary, Transition};
use harness_case::TestCase;
use nemesis::scenario::Scenario;
use observer::{Observer, Stop};
use std::time::Duration;
use targets_clients::user_workload::UserOperation;
use targets_core::links::NodeId;
use targets_core::seed::Stream;
use workloads::call_list::Entry;
use workloads::user_operations::UserOperations;
use workloads::user_operations::rounds::{ROUNDS, Round};

const ROUNDS_BY_DEFAULT: u32 = 6;

/// A transition costs a wait for a quiet system, so replicas have one in only every so many rounds.
const ROUNDS_PER_TRANSITION: usize = 3;

/// The calls begin when the run is so old. A replica that joins later copies their result, and so
/// hides a call that is not replicated.
const JOIN_TIME: Duration = Duration::from_secs(2);

/// A slow system gets fewer calls in a round.
const ROUND_NS_MAX: u64 = 2_000_000_000;

/// The pause between the attempts to write to a system that accepts nothing.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// A repetition sends at most so many of the latest calls again.
const REPEATED_CALLS_MAX: usize = 3000;

/// It then adds so many new ones.
const FURTHER_CALLS: u64 = 10;

pub(super) struct Views<'a> {
    case: &'a TestCase,
    operations: UserOperations,
    stream: Stream,
    observer: Observer<'a>,
    /// The latest view, unless a call has changed data since.
    earlier: Option<View>,
    /// The calls since the main phase that may have had an effect.
    sent: Vec<(NodeId, Op)>,
}

/// Something between two views that should change no answer.
#[derive(Clone, Debug)]
enum Interlude {
    /// It is sent to each of these nodes.
    Neutral(Op, Vec<NodeId>),
    Step(String),
}

impl<'a> Views<'a> {
    pub(super) fn of(case: &'a TestCase) -> Option<Self> {
        (case.compares_views() || case.has_listed_calls()).then_some(())?;
        let operations = UserOperations::of(&case.settings()).ok()?;
        Some(Self {
            case,
            observer: Observer::new(case, operations.clone()),
            operations,
            stream: case.seed.stream("views"),
            earlier: None,
            sent: Vec::new(),
        })
    }

    /// The view before any write shows what differs or varies whatever the data.
    pub(super) async fn take_baseline(&mut self, driver: &mut impl PhaseDriver) {
        if self.case.compares_views() {
            let reads = self.operations.view(None, &mut self.stream);
            self.observer.take_baseline(driver, reads).await;
        }
    }

    /// Nothing if the run compares no views.
    pub(super) async fn run(mut self, driver: &mut impl PhaseDriver) -> Option<Summary> {
        if self.case.spec.nodes > 1 {
            driver.wait(JOIN_TIME.saturating_sub(Duration::from_nanos(driver.now_ns()))).await;
        }
        self.observer.begin(driver);
        let result = match self.case.listed_calls() {
            Some(entries) => self.follow_list(driver, entries).await,
            None => self.run_rounds(driver).await,
        };
        let problem = match result {
            Ok(()) => None,
            Err(Stop::Problem(problem)) => Some(problem),
            Err(Stop::CutShort) => {
                let why = "the run ended before all its views were compared".to_owned();
                Some(Problem::Doubt(Reason::IncompleteRun, why))
            }
        };
        // After a destructive fault, the system may need an operator.
        let may_stay_down = expectation(self.case, history_of(driver)).is_none();
        let problem = problem.map(|problem| match problem {
            Problem::Outage { why, .. } if may_stay_down => {
                Problem::Doubt(Reason::NothingCompared, why)
            }
            other => other,
        });
        self.case.compares_views().then(|| self.observer.into_summary(problem))
    }

    async fn follow_list(
        &mut self,
        driver: &mut impl PhaseDriver,
        entries: Vec<Entry>,
    ) -> Result<(), Stop> {
        let (mut entries, mut rejected) = (entries.into_iter().peekable(), None);
        while let Some(entry) = entries.next() {
            let interlude = match entry {
                Entry::Call { node, op, .. } if self.is_neutral(&op) => {
                    Interlude::Neutral(op, vec![node])
                }
                Entry::Step(step) => Interlude::Step(step),
                Entry::Call { node, op, may_fail } => {
                    if !self.send_to_any_node(driver, node, &op).await? && !may_fail {
                        rejected = Some(op.f);
                    }
                    continue;
                }
                Entry::View(reads) => {
                    self.compare_replicas(driver, reads, true).await?;
                    continue;
                }
            };
            let is_compared =
                |next: &Entry| self.earlier.is_some() && matches!(next, Entry::View(_));
            if entries.next_if(is_compared).is_none() {
                self.earlier = None;
                self.perform(driver, &interlude).await?;
            } else {
                self.compare_across(driver, &self.on_every_node(interlude)).await?;
            }
        }
        // Equal answers show no fix if a call did not take place.
        let why = rejected.map(|f| format!("every node rejected a listed call of {f}"));
        why.map_or(Ok(()), |why| Err(Stop::Problem(Problem::Doubt(Reason::TooFewOperations, why))))
    }

    async fn run_rounds(&mut self, driver: &mut impl PhaseDriver) -> Result<(), Stop> {
        self.operations = self.operations.for_rounds(history_of(driver));
        let count = self.case.settings().number(ROUNDS, ROUNDS_BY_DEFAULT).unwrap_or(1) as usize;
        let period = if self.observer.compares_replicas() { ROUNDS_PER_TRANSITION } else { 1 };
        let with_transitions = count.div_ceil(period);
        let neutral = self.operations.neutral_calls(&mut self.stream);
        let neutral =
            Vec::from_iter(neutral.into_iter().map(|op| Interlude::Neutral(op, Vec::new())));
        let steps = transitions::steps_of(self.case, history_of(driver));
        for remaining in (0..count).rev() {
            let mut round = self.operations.begin_round(&mut self.stream);
            self.send_calls(driver, &mut round).await?;
            self.operations.end_round(&round);
            let mut interludes = Vec::new();
            if remaining % period == 0 {
                let turn = (remaining / period, with_transitions);
                interludes.extend(transitions::share_of(&neutral, turn));
                let steps = transitions::share_of_steps(&steps, turn);
                interludes.extend(steps.into_iter().map(Interlude::Step));
            }
            let reads = self.operations.view(Some(&round), &mut self.stream);
            self.compare_replicas(driver, reads, !interludes.is_empty() || remaining == 0).await?;
            for interlude in interludes {
                self.compare_across(driver, &self.on_every_node(interlude)).await?;
            }
        }
        self.observer.require_comparisons(history_of(driver))
    }

    fn is_neutral(&self, op: &Op) -> bool {
        self.operations.get(op.f).is_some_and(|it| it.neutral)
    }

    /// A compaction, for example, concerns only the node that gets it.
    fn on_every_node(&self, interlude: Interlude) -> Interlude {
        match interlude {
            Interlude::Neutral(op, _) => Interlude::Neutral(op, self.observer.nodes()),
            step @ Interlude::Step(_) => step,
        }
    }

    async fn send(
        &mut self,
        driver: &mut impl PhaseDriver,
        node: NodeId,
        op: &Op,
    ) -> Result<Outcome, Stop> {
        let outcome = self.observer.send(driver, node, op).await?;
        if self.operations.get(op.f).is_some_and(UserOperation::changes_data) {
            self.earlier = None;
        }
        self.operations.save_from(op, &outcome);
        if !matches!(outcome, Outcome::Fail(_)) {
            self.sent.push((node, op.clone()));
        }
        Ok(outcome)
    }

    /// Tries the other nodes if this one refuses it, and says whether one has not. A read may also
    /// have met a passing conflict.
    async fn send_to_any_node(
        &mut self,
        driver: &mut impl PhaseDriver,
        first: NodeId,
        op: &Op,
    ) -> Result<bool, Stop> {
        let others = self.observer.nodes().into_iter().filter(|node| *node != first);
        let second_try = self.operations.get(op.f).filter(|it| it.read_only).map(|_| first);
        for node in [first].into_iter().chain(others).chain(second_try) {
            if !matches!(self.send(driver, node, op).await?, Outcome::Fail(_)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The calls of a round go to the nodes that have accepted one, once those are known.
    async fn send_calls(
        &mut self,
        driver: &mut impl PhaseDriver,
        round: &mut Round,
    ) -> Result<(), Stop> {
        let (began_ns, nodes) = (driver.now_ns(), self.observer.nodes());
        let (mut writers, mut calls, mut has_changed) = (Vec::new(), 0, false);
        while calls < round.length && driver.now_ns() < began_ns + ROUND_NS_MAX {
            calls += 1;
            let Some(op) = round.next_call(&mut self.stream) else { continue };
            let is_any = writers.is_empty() || self.stream.below(8) == 0 || self.is_neutral(&op);
            let Some(&node) = self.stream.pick(if is_any { &nodes } else { &writers }) else {
                break;
            };
            let outcome = self.send(driver, node, &op).await?;
            round.observe(&op, &outcome);
            if matches!(outcome, Outcome::Ok(_)) && !self.is_neutral(&op) {
                has_changed = true;
                writers.extend((!writers.contains(&node)).then_some(node));
            }
        }
        if has_changed { Ok(()) } else { self.await_writes(driver).await }
    }

    /// The few operations of a round may all have been invalid, so this tries any, until the
    /// deadline of a recovery. A system that has never accepted a write gets one attempt of each.
    async fn await_writes(&mut self, driver: &mut impl PhaseDriver) -> Result<(), Stop> {
        let has_accepted = self.observer.has_acknowledged_change(history_of(driver));
        let (deadline_ns, mut last_error) = (driver.now_ns() + self.observer.recovery_ns(), None);
        loop {
            let mut calls = self.operations.one_of_each(&mut self.stream);
            calls.retain(|op| self.operations.is_drawn_change(op.f));
            let nodes = self.observer.nodes();
            for (op, node) in calls.iter().flat_map(|op| nodes.iter().map(move |it| (op, *it))) {
                match self.send(driver, node, op).await? {
                    Outcome::Ok(_) => return Ok(()),
                    Outcome::Fail(error) | Outcome::Info(error) => last_error = Some(error),
                }
                if driver.now_ns() >= deadline_ns {
                    break;
                }
            }
            if !has_accepted {
                return Ok(());
            }
            if driver.now_ns() >= deadline_ns {
                let error = last_error.unwrap_or_default();
                return Err(self.observer.outage(
                    history_of(driver),
                    "no node accepts a write",
                    &error,
                ));
            }
            driver.wait(RETRY_PAUSE).await;
        }
    }

    /// Without a rest, a write may still be applied late, and a replica that lags may agree by
    /// chance. That is acceptable only if the next view follows without a transition.
    async fn compare_replicas(
        &mut self,
        driver: &mut impl PhaseDriver,
        reads: Vec<Op>,
        needs_rest: bool,
    ) -> Result<(), Stop> {
        if needs_rest {
            driver.wait(self.case.spec.settle).await;
        }
        self.earlier = Some(self.observer.take_view(driver, reads).await?);
        Ok(())
    }

    /// Says whether it has taken place.
    async fn perform(
        &mut self,
        driver: &mut impl PhaseDriver,
        interlude: &Interlude,
    ) -> Result<bool, Stop> {
        let text = match interlude {
            Interlude::Step(text) => text,
            Interlude::Neutral(op, nodes) => {
                let mut is_done = false;
                for node in nodes {
                    is_done |= !matches!(self.send(driver, *node, op).await?, Outcome::Fail(_));
                }
                return Ok(is_done);
            }
        };
        let failure = |why: &str| {
            Stop::Problem(Problem::Doubt(Reason::NotInjected, format!("`{text}` failed: {why}")))
        };
        let steps =
            Scenario::parse(text, &self.case.roster()).map_err(|it| failure(&it.message))?;
        self.observer.summary.steps.push((history_of(driver).len(), text.clone()));
        let taken = driver.take_steps(steps).await;
        driver.heal().await;
        self.observer.ensure_running(driver)?;
        taken.map_err(|why| failure(&why))?;
        // A connection to a process that has ended would fail its next call.
        driver.replace_clients(0);
        if !self.case.compares_views() {
            driver.wait(self.case.spec.settle).await;
        }
        Ok(true)
    }

    /// Gives the difference from the earlier view, if there is one. Otherwise the new view takes
    /// its place.
    async fn find_change(
        &mut self,
        driver: &mut impl PhaseDriver,
        interlude: &Interlude,
    ) -> Result<Option<(Difference, Op)>, Stop> {
        let index = history_of(driver).len();
        let (true, Some(mut earlier)) =
            (self.perform(driver, interlude).await?, self.earlier.clone())
        else {
            return Ok(None);
        };
        let (transition, pauses) = match interlude {
            // Its work may go on after it has been answered.
            Interlude::Neutral(op, _) => (
                Transition::Operation(op.f.to_owned(), index),
                vec![Duration::ZERO, self.case.spec.settle],
            ),
            Interlude::Step(text) => (Transition::Step(text.clone(), index), vec![Duration::ZERO]),
        };
        for pause in pauses {
            driver.wait(pause).await;
            match self.observer.repeat_view(driver, &earlier).await? {
                Ok(view) => earlier = view,
                Err((difference, read)) => {
                    return Ok(Some((
                        Difference { transition: Some(transition), ..difference },
                        read,
                    )));
                }
            }
        }
        if !earlier.reads.is_empty() {
            self.observer.count_transition(&transition);
        }
        self.earlier = Some(earlier);
        Ok(None)
    }

    async fn compare_across(
        &mut self,
        driver: &mut impl PhaseDriver,
        interlude: &Interlude,
    ) -> Result<(), Stop> {
        let age = Duration::from_nanos(driver.now_ns());
        let Some((difference, read)) = self.find_change(driver, interlude).await? else {
            return Ok(());
        };
        let late = self.observer.indeterminate_change(history_of(driver));
        let reads = self.earlier.take().map_or_default(|it| it.reads);
        // The repetition may stop at another problem, which must not hide this one.
        let is_confirmed =
            self.repeat(driver, (interlude, &difference), read, (age, late.is_some())).await;
        match (is_confirmed, late) {
            (Ok(false), _) => self.compare_replicas(driver, reads, true).await,
            (Ok(true), _) | (Err(_), None) => {
                Err(Stop::Problem(Problem::Difference(difference.into())))
            }
            (Err(_), Some(call)) => Err(Stop::Problem(Problem::Doubt(
                Reason::Undecided,
                format!(
                    "{}; but the indeterminate call `{call}` may have taken effect late, and no \
                     repetition could decide that",
                    difference.sentence()
                ),
            ))),
        }
    }

    async fn send_again(
        &mut self,
        driver: &mut impl PhaseDriver,
        calls: &[(NodeId, Op)],
    ) -> Result<(), Stop> {
        for (node, op) in calls {
            self.send_to_any_node(driver, *node, op).await?;
        }
        Ok(())
    }

    /// Decides whether a transition has caused a change. It has not if the answer also changes
    /// without it, as when data expires. If an indeterminate call could explain the change, it has
    /// to occur again.
    async fn repeat(
        &mut self,
        driver: &mut impl PhaseDriver,
        (interlude, difference): (&Interlude, &Difference),
        read: Op,
        (age, may_be_late): (Duration, bool),
    ) -> Result<bool, Stop> {
        let sent = std::mem::take(&mut self.sent);
        let sent = &sent[sent.len().saturating_sub(REPEATED_CALLS_MAX)..];
        self.send_again(driver, sent).await?;
        // The same calls may end with the same data, which would not show that they apply late.
        if !self.case.has_listed_calls() {
            let mut round = self.operations.begin_round(&mut self.stream);
            round.length = FURTHER_CALLS;
            self.send_calls(driver, &mut round).await?;
        }
        // Those calls may have created their data under new ids.
        let others = self.operations.view(None, &mut self.stream).into_iter();
        let others = others.filter(|it| it.f == read.f && *it != read);
        self.compare_replicas(driver, [read.clone()].into_iter().chain(others).collect(), true)
            .await?;
        // No data can have lived longer than the run.
        driver.wait(age.min(self.case.checks().converge_within)).await;
        let earlier = self.earlier.clone().ok_or(Stop::CutShort)?;
        let why = if self.observer.has_changed(driver, &earlier).await? {
            self.observer.leave_out_across_transitions(read.f);
            "it also changes by itself; if writes apply late, increase --settle"
        } else if !may_be_late {
            return Ok(true);
        } else if matches!(interlude, Interlude::Step(it) if !transitions::can_be_repeated(it)) {
            return Err(Stop::CutShort);
        } else {
            self.send_again(driver, sent).await?;
            self.compare_replicas(driver, vec![read], true).await?;
            if self.find_change(driver, interlude).await?.is_some() {
                return Ok(true);
            }
            "an indeterminate call may have taken effect late"
        };
        self.observer.summary.dismissed.insert(format!("`{}` ({why})", difference.call));
        Ok(false)
    }
}

fn history_of(driver: &mut impl PhaseDriver) -> &History {
    driver.parts().1.history()
}
