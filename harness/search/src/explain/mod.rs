//! Finds out when a simulated failure became inevitable: the run is replayed until an instant, and
//! continued with many other seeds.

mod curve;

use crate::analysis::observation::Observation;
use crate::execution::capacity::Purpose;
use crate::execution::pool::Pool;
use crate::execution::runner::{AttemptError, Runner};
use crate::findings::rate::Rate;
use checkers_core::history::History;
use curve::{Curve, Point};
use harness_case::TestCase;
use harness_config::branch::{Branch, LaterFaults};
use harness_config::exit::Failure;
use harness_config::terminal;
use harness_config::terminal::progress::Progress;
use harness_run::runner::recorder::Recorder;
use harness_run::runner::simulated::{Inspection, play_with_programs};
use harness_run::trial::programs::explain_difference;
use harness_run::verdict::injected::TimedStep;
use reports::explanation::{Explanation, Moment, Sample};

const MS: u64 = 1_000_000;
const INSTANTS_MAX: usize = 48;

/// A moment's trace goes on for so long after it, and has at most so many lines.
const TRACED_AFTER_NS: u64 = 200 * MS;
const TRACE_LINES_MAX: usize = 40;

/// Hears of the current instant, and of the number of continuations so far.
pub(crate) type Listener<'a> = dyn FnMut(u64, u64) + Send + 'a;

pub struct Explainer<'a> {
    pub runner: &'a Runner<'a>,
    pub original: Observation,
    /// For each instant.
    pub continuations: u64,
    pub keeps_faults: bool,
}

impl Explainer<'_> {
    /// Goes on until the curve is complete or the runner is stopped.
    pub fn explain(&self, listener: &mut Listener<'_>) -> Result<Explanation, Failure> {
        let end_ms = self.confirm_replay()?;
        let starts_ms = Vec::from_iter(self.original.steps.iter().map(|it| it.start_ms));
        let mut curve = Curve([(end_ms, Rate { failed: 1, runs: 1 })].into());
        while let Some(at_ms) =
            curve.next_instant(&starts_ms).filter(|_| curve.0.len() < INSTANTS_MAX)
            && let Some(rate) = self.continue_from(at_ms, listener)?
        {
            curve.0.insert(at_ms, rate);
        }
        let mut explanation = Explanation::default();
        (explanation.keeps_faults, explanation.is_complete) =
            (self.keeps_faults, !self.runner.is_stopped());
        explanation.samples = curve.points().into_iter().map(|it| self.sample(it)).collect();
        explanation.moments =
            curve.jumps().into_iter().map(|it| self.moment(it)).collect::<Result<_, _>>()?;
        Ok(explanation)
    }

    /// Returns the time at which the run ends, or 0 if it was stopped, which leaves no instant.
    fn confirm_replay(&self) -> Result<u64, Failure> {
        let again = match self.runner.repeat(&self.original.case, &|| false) {
            Err(AttemptError::Interrupted) => return Ok(0),
            result => result.map_err(|error| Failure::SetUp(error.to_string()))?,
        };
        let events = |history: &History| {
            Vec::from_iter(
                history
                    .events()
                    .iter()
                    .map(|it| (it.time_ns, it.process, it.kind, history.datum(it.value).to_json())),
            )
        };
        match [&self.original, &again].map(|it| it.history.as_ref().map(events)) {
            [Some(one), Some(other)] if one == other => Ok(one
                .last()
                .map_or(0, |it| it.0.saturating_sub(self.original.main_start_ns) / MS + 1)),
            _ => {
                let runs = self.original.run.as_ref().zip(again.run.as_ref());
                let why = runs.and_then(|(one, other)| explain_difference(one, other));
                let why = why.as_deref().unwrap_or("use the version that recorded it");
                Err(Failure::Nothing(format!(
                    "the run does not replay, so it cannot be explained; {why}"
                )))
            }
        }
    }

    fn branch(&self, at_ms: u64, number: u64) -> TestCase {
        let faults = if self.keeps_faults { LaterFaults::Kept } else { LaterFaults::Dropped };
        self.original.case.branched(Branch { at_ms, seed: Some(number), faults })
    }

    /// Nothing if it was stopped. Failing runs take longer, so a part of them would be biased.
    fn continue_from(
        &self,
        at_ms: u64,
        listener: &mut Listener<'_>,
    ) -> Result<Option<Rate>, Failure> {
        let (runner, symptom) = (self.runner, self.original.violation.as_ref().map(|it| &it.0));
        let pool = Pool {
            capacity: &runner.capacity,
            purpose: Purpose::Repetition,
            jobs: 1..self.continuations + 1,
            is_ordered: false,
            is_last: &Result::is_err,
            is_stopped: &|| runner.is_stopped(),
        };
        let fails_alike = |number, _: &dyn Fn() -> bool| match runner
            .repeat(&self.branch(at_ms, number), &|| runner.is_stopped())
        {
            Ok(seen) => {
                let mut symptoms = seen.symptoms().into_iter();
                Some(Ok(symptom.is_some_and(|wanted| symptoms.any(|it| it.is_like(wanted)))))
            }
            Err(AttemptError::Interrupted) => None,
            Err(error) => {
                Some(Err(Failure::SetUp(format!("a continuation has no verdict: {error}"))))
            }
        };
        let mut results = Vec::new();
        pool.run(fails_alike, |_, result| {
            results.push(result);
            listener(at_ms, runner.repetitions() - 1);
        });
        let results = results.into_iter().collect::<Result<Vec<bool>, _>>()?;
        let rate = Rate { failed: results.iter().filter(|it| **it).count(), runs: results.len() };
        Ok((rate.runs as u64 == self.continuations).then_some(rate))
    }

    fn sample(&self, (at_ms, rate): Point) -> Sample {
        let mut sample = Sample::default();
        (sample.time_ns, sample.failed, sample.runs) =
            (self.original.main_start_ns + at_ms * MS, rate.failed, rate.runs);
        sample
    }

    fn moment(&self, [from, to]: [Point; 2]) -> Result<Moment, Failure> {
        let mut moment = Moment::default();
        (moment.before, moment.after) = (self.sample(from), self.sample(to));
        moment.faults = faults_at(&self.original, from.0, to.0);
        moment.trace = self.trace(moment.before.time_ns, moment.after.time_ns + TRACED_AFTER_NS)?;
        Ok(moment)
    }

    fn trace(&self, from_ns: u64, to_ns: u64) -> Result<Vec<String>, Failure> {
        let (case, stop) = (&self.original.case, || self.runner.is_aborted());
        let (trace_ns, until_ns) = (Some((from_ns, to_ns)), Some(to_ns));
        let inspection = Inspection { trace_ns, until_ns, ..Inspection::default() };
        let recorder = Recorder::in_memory(case.spec.nodes);
        let mut silent = Progress::new(terminal::Progress::None);
        let (played, _) = play_with_programs(case, recorder, &inspection, &stop, &mut silent)?;
        let trace = played.trace.filter(|it| !it.events.is_empty());
        let text = trace.as_ref().map_or_default(reports::trace_text);
        Ok(text.lines().take(TRACE_LINES_MAX).map(String::from).collect())
    }
}

/// The faults that begin in a span, those that are active, or else the last one before it.
fn faults_at(run: &Observation, from_ms: u64, to_ms: u64) -> Vec<String> {
    let (steps, roster) = (&run.steps, run.case.roster());
    let begun = || steps.iter().rev().filter(|it| it.start_ms < to_ms);
    let describe = |step: &TimedStep| {
        let state = match step {
            _ if step.start_ms >= from_ms => "begins",
            _ if step.healed_ms >= from_ms => "active",
            _ => "ended",
        };
        format!("{state}: {}", step.kind.print(&roster))
    };
    let mut faults = Vec::from_iter(begun().filter(|it| it.healed_ms >= from_ms).map(describe));
    if faults.is_empty() {
        faults.extend(begun().max_by_key(|it| it.healed_ms).map(describe));
    }
    faults
}
