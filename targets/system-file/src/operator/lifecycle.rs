//! Runs the steps that bring a cluster and its nodes into service, each until it succeeds.
//!
//! ```text
//!   each node:   prepare | start | after-start ........  | kill | start | after-start ...
//!   the cluster:           setup with before-ready ...  (all nodes are ready)  setup | ready
//! ```
//!
//! The steps in the two lines may need each other's results, so those that begin with a start run
//! in the background. Only the start of a run gives up on them: after a fault they go on, and the
//! check of recovery decides how long a node may take.

use super::{Operator, StepError};
use crate::steps::Retry;
use crate::steps::{Step, Timeout};
use parking_lot::MutexGuard;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_core::links::NodeId;
use targets_core::threads;

const RETRY_EVERY: Duration = Duration::from_millis(200);
const POLL_EVERY: Duration = Duration::from_millis(10);

/// How long one attempt of a readiness check may take.
const ATTEMPT_MAX: Duration = Duration::from_secs(10);

/// Whose steps run in the background.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Owner {
    Cluster,
    Node(NodeId),
}

/// The lists of steps that have not succeeded yet.
#[derive(Debug, Default)]
pub(super) struct BackgroundJobs {
    pending: BTreeMap<Owner, Job>,
    last_number: u64,
}

#[derive(Debug)]
struct Job {
    /// Tells it from the job of the node's previous start, which it cancels.
    number: u64,
    failure: Option<Failure>,
}

/// The failed attempts of one step.
#[derive(Clone, Debug)]
struct Failure {
    first: StepError,
    last: StepError,
    since: Instant,
    /// Nothing if the step is not retried.
    timeout: Option<Duration>,
}

impl Failure {
    fn is_final(&self, awaited_since: Instant) -> bool {
        self.timeout.is_none_or(|timeout| self.since.max(awaited_since).elapsed() > timeout)
    }

    /// A step that is not idempotent may fail only because of its own first attempt.
    fn into_error(self) -> StepError {
        let Self { first, mut last, since, timeout } = self;
        let first_differs = (&first.why, &first.output) != (&last.why, &last.output);
        if timeout.is_some() {
            last.why += &format!(" after {} s", since.elapsed().as_secs());
        }
        if first_differs {
            let line = first.output.trim_end().lines().last().map(|it| format!(": {it:.100}"));
            last.why += &format!(" (at first {}{})", first.why, line.unwrap_or_default());
        }
        last
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum StepList {
    Setup,
    AfterStart,
    Ready,
}

impl Operator {
    /// Runs the set-up steps, and waits until the readiness checks succeed or the run is
    /// `interrupted`.
    ///
    /// # Errors
    /// The first step that still fails after its timeout.
    pub fn set_up(&self, interrupted: &dyn Fn() -> bool) -> Result<(), StepError> {
        self.run_setup_steps(interrupted).and_then(|()| self.await_readiness(interrupted))
    }

    /// Begins the set-up steps that do not wait for the nodes to be ready.
    pub fn begin_early_setup(self: &Arc<Self>) {
        let steps = self.setup_steps().filter(|(step, _)| step.before_ready);
        self.begin_job(Owner::Cluster, StepList::Setup, steps);
    }

    /// Begins the `after-start` steps of a node whose process has just been started.
    pub fn begin_after_start(self: &Arc<Self>, node: NodeId) {
        let steps = self.config.description.cluster.after_start.iter();
        let steps = steps.filter(|step| self.topology.select(step.on.as_deref()).contains(&node));
        self.begin_job(Owner::Node(node), StepList::AfterStart, steps.map(|step| (step, node)));
    }

    pub fn run_setup_steps(&self, interrupted: &dyn Fn() -> bool) -> Result<(), StepError> {
        self.await_jobs(|owner| owner == Owner::Cluster, interrupted)?;
        let mut steps = self.setup_steps().filter(|(step, _)| !step.before_ready);
        steps.try_for_each(|it| self.run_until_deadline(it, StepList::Setup, interrupted))
    }

    pub fn await_readiness(&self, interrupted: &dyn Fn() -> bool) -> Result<(), StepError> {
        self.await_jobs(|_| true, interrupted)?;
        let mut steps = self.on_their_nodes(&self.config.description.cluster.ready);
        steps.try_for_each(|it| self.run_until_deadline(it, StepList::Ready, interrupted))
    }

    /// The steps in the background that keep failing; with `overdue`, only those past their
    /// timeout.
    pub fn failing_steps(&self, overdue: bool) -> Vec<StepError> {
        let failures =
            Vec::from_iter(self.jobs().pending.values().flat_map(|it| it.failure.clone()));
        let wanted = failures.into_iter().filter(|it| !overdue || it.is_final(it.since));
        wanted.map(Failure::into_error).collect()
    }

    /// Ends the steps in the background.
    pub fn cancel_steps(&self) {
        self.jobs().pending.clear();
    }

    /// Each step with its node, which has to be one that starts before the setup.
    fn setup_steps(&self) -> impl Iterator<Item = (&Step, NodeId)> {
        let file = &self.config.description;
        let late = file.nodes_after_setup(&self.topology);
        self.on_their_nodes(&file.cluster.setup).map(move |(step, node)| {
            let mut candidates = [node].into_iter().chain(self.topology.start_order().concat());
            (step, candidates.find(|it| !late.contains(it)).unwrap_or(node))
        })
    }

    fn jobs(&self) -> MutexGuard<'_, BackgroundJobs> {
        self.background.lock()
    }

    fn begin_job<'a>(
        self: &Arc<Self>,
        owner: Owner,
        list: StepList,
        steps: impl Iterator<Item = (&'a Step, NodeId)>,
    ) {
        let steps = Vec::from_iter(steps.map(|(step, node)| (step.clone(), node)));
        if steps.is_empty() {
            return;
        }
        let mut jobs = self.jobs();
        jobs.last_number += 1;
        let (operator, number) = (Arc::clone(self), jobs.last_number);
        jobs.pending.insert(owner, Job { number, failure: None });
        threads::spawn("steps", move || operator.run_job((owner, number), list, &steps));
    }

    fn run_job(&self, (owner, number): (Owner, u64), list: StepList, steps: &[(Step, NodeId)]) {
        let is_cancelled = || self.jobs().pending.get(&owner).is_none_or(|it| it.number != number);
        let report = |failure: Option<&Failure>| {
            if let Some(job) = self.jobs().pending.get_mut(&owner).filter(|it| it.number == number)
            {
                job.failure = failure.cloned();
            }
        };
        for (step, node) in steps {
            let gives_up = |failure: &Failure| {
                report(Some(failure));
                failure.timeout.is_none()
            };
            if self.retry((step, *node), list, &is_cancelled, &gives_up).is_err() {
                return;
            }
            report(None);
        }
        self.jobs().pending.retain(|_, job| job.number != number);
    }

    fn await_jobs(
        &self,
        is_awaited: fn(Owner) -> bool,
        interrupted: &dyn Fn() -> bool,
    ) -> Result<(), StepError> {
        let began = Instant::now();
        loop {
            let jobs = self.jobs();
            let awaited = jobs.pending.iter().filter(|(owner, _)| is_awaited(**owner));
            let failures = Vec::from_iter(awaited.map(|(_, job)| job.failure.clone()));
            drop(jobs);
            if failures.is_empty() || interrupted() {
                return Ok(());
            }
            if let Some(failure) = failures.into_iter().flatten().find(|it| it.is_final(began)) {
                return Err(failure.into_error());
            }
            std::thread::sleep(POLL_EVERY);
        }
    }

    fn run_until_deadline(
        &self,
        step: (&Step, NodeId),
        list: StepList,
        interrupted: &dyn Fn() -> bool,
    ) -> Result<(), StepError> {
        let result =
            self.retry(step, list, interrupted, &|failure| failure.is_final(failure.since));
        result.map_err(|failure| failure.into_error())
    }

    /// Repeats a step until it succeeds, is `cancelled`, or its caller `gives_up`.
    fn retry(
        &self,
        (step, node): (&Step, NodeId),
        list: StepList,
        cancelled: &dyn Fn() -> bool,
        gives_up: &dyn Fn(&Failure) -> bool,
    ) -> Result<(), Box<Failure>> {
        let (since, timeout) = (Instant::now(), Timeout::or_default(step.timeout));
        // Others use an existing service, so its setup is repeated only if the file says so.
        let by_default = list != StepList::Setup || !self.config.description.runs_already();
        let retry = step.retry.unwrap_or(Retry::UntilTimeout(by_default));
        let attempt_timeout = match list {
            StepList::Setup | StepList::AfterStart => timeout,
            StepList::Ready => timeout.min(ATTEMPT_MAX),
        };
        let mut first = None;
        let mut attempts = 0;
        while !cancelled() {
            attempts += 1;
            let result = self.run(step, node, attempt_timeout, cancelled);
            let is_logged = list != StepList::Ready && (result.is_ok() || first.is_none());
            let result = if is_logged { self.logged(step, node, result) } else { result };
            let Err(last) = result else { break };
            let first = first.get_or_insert_with(|| last.clone()).clone();
            let timeout = retry.allows_another_after(attempts).then_some(timeout);
            let failure = Failure { first, last, since, timeout };
            if !cancelled() && gives_up(&failure) {
                return Err(failure.into());
            }
            std::thread::sleep(RETRY_EVERY);
        }
        Ok(())
    }
}
