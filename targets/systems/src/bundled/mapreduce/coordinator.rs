//! The coordinator: hands out tasks, and again if they take too long.
//!
//! ```text
//!   map      idle --> given to a, b, ...  --Mapped--> done, kept by a   --lost--> idle
//!   reducer  idle --> given to c, ...     --Output--> its file is there
//! ```

use super::state::Record;
use super::{Bug, MapReduce, Message, Pair, Place, Surroundings, TaskId};
use targets_core::links::NodeId;

/// What is known of the job in this life only.
#[derive(Clone, Debug, Default)]
pub(super) struct Schedule {
    maps: Vec<Task>,
    reducers: Vec<Task>,
    /// How often a map was reported as done, for [`Bug::CountsReports`].
    reports: usize,
    /// Counts the tasks that were given to workers.
    given: u64,
    /// Sets the outputs of this life apart, for [`Bug::JobRunAgain`].
    life: u64,
}

/// How far a task is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Task {
    #[default]
    Idle,
    /// Somebody has had it since then.
    Given(u64),
    /// This worker has the output.
    Done(NodeId),
}

impl MapReduce {
    /// Goes on with the job of the node's former life. Which maps were done is forgotten.
    pub(super) fn resume(&mut self, step: &mut Surroundings<'_>) {
        if self.state.job().is_some() {
            step.reached(Place::JobResumed);
            if self.has(Bug::JobRunAgain) {
                self.schedule.life = step.entropy | 1;
            }
            self.plan();
            self.end_job(step);
        }
    }

    /// Takes the input that waits for a job, if none is under way.
    pub(super) fn begin_job(&mut self, step: &mut Surroundings<'_>) {
        if self.state.job().is_none() && self.state.waiting() > 0 {
            self.write(step, Record::Begin);
            self.schedule.life = 0;
            self.plan();
        }
    }

    fn plan(&mut self) {
        let Some(job) = self.state.job() else { return };
        let splits = job.splits(self.config.split) as usize;
        self.schedule.reports = 0;
        self.schedule.maps = vec![Task::Idle; splits];
        self.schedule.reducers = vec![Task::Idle; self.config.reducers as usize];
    }

    /// Gives every task to a worker that is to be done now, and that nobody has or has had for too
    /// long.
    pub(super) fn hand_out(&mut self, step: &mut Surroundings<'_>) {
        let Some(job) = self.state.job() else { return };
        let (job_number, size) = (job.number, self.config.split);
        let (now_ns, patience_ns) = (step.now_ns, self.config.patience_ns());
        let is_due = |task: &Task| match task {
            Task::Idle => true,
            Task::Given(since_ns) => now_ns >= since_ns + patience_ns,
            Task::Done(_) => false,
        };
        let mut messages = Vec::new();
        let schedule = &mut self.schedule;
        for (task, number) in schedule.maps.iter_mut().zip(0..).filter(|(task, _)| is_due(task)) {
            if *task != Task::Idle {
                step.reached(Place::TaskGivenAgain);
            }
            *task = Task::Given(now_ns);
            let pairs = job.split(number, size).unwrap_or_default().to_vec();
            messages.push(Message::Map { task: TaskId { job: job_number, number }, pairs });
        }
        let done = schedule.maps.iter().zip(0..).filter_map(|(task, number)| match task {
            Task::Done(node) => Some((number, *node)),
            Task::Idle | Task::Given(_) => None,
        });
        let sources: Vec<(u64, NodeId)> = done.collect();
        let are_mapped = match self.config.bug {
            Some(Bug::CountsReports) => schedule.reports >= schedule.maps.len(),
            _ => sources.len() == schedule.maps.len(),
        };
        if are_mapped {
            let life = schedule.life;
            let is_missing = |number: u64| life != 0 || !job.has_output(number);
            let reducers = schedule.reducers.iter_mut().zip(0..);
            for (task, number) in
                reducers.filter(|(task, number)| is_due(task) && is_missing(*number))
            {
                if *task != Task::Idle {
                    step.reached(Place::TaskGivenAgain);
                }
                *task = Task::Given(now_ns);
                let attempt = schedule.given + messages.len() as u64;
                let task = TaskId { job: job_number, number };
                messages.push(Message::Reduce { task, attempt, sources: sources.clone() });
            }
        }
        for message in messages {
            let worker = NodeId((self.schedule.given % u64::from(self.config.nodes)) as u8);
            self.schedule.given += 1;
            self.send(step, worker, message);
        }
    }

    /// Whether a message is about the job that is under way.
    fn is_current(&self, task: TaskId) -> bool {
        self.state.job().is_some_and(|job| job.number == task.job)
    }

    pub(super) fn on_mapped(&mut self, step: &mut Surroundings<'_>, from: NodeId, task: TaskId) {
        if !self.is_current(task) {
            return;
        }
        self.schedule.reports += 1;
        if let Some(map) = self.schedule.maps.get_mut(task.number as usize) {
            *map = Task::Done(from);
            self.hand_out(step);
        }
    }

    pub(super) fn on_missing(
        &mut self,
        step: &mut Surroundings<'_>,
        task: TaskId,
        sources: &[(u64, NodeId)],
    ) {
        if !self.is_current(task) {
            return;
        }
        for (split, node) in sources {
            if let Some(map) = self.schedule.maps.get_mut(*split as usize)
                && *map == Task::Done(*node)
            {
                step.reached(Place::MapDoneAgain);
                *map = Task::Idle;
                self.schedule.reports = self.schedule.reports.saturating_sub(1);
            }
        }
        if let Some(reducer) = self.schedule.reducers.get_mut(task.number as usize) {
            *reducer = Task::Idle;
        }
        self.hand_out(step);
    }

    /// Stores the output of a reducer.
    pub(super) fn on_output(
        &mut self,
        step: &mut Surroundings<'_>,
        task: TaskId,
        attempt: u64,
        pairs: Vec<Pair>,
    ) {
        let Some(job) = self.state.job().filter(|job| job.number == task.job) else {
            step.reached(Place::OutputTooLate);
            return;
        };
        if job.has_output(task.number) {
            step.reached(Place::OutputReplaced);
        }
        let name = match self.config.bug {
            Some(Bug::BothAttemptsCount) => attempt,
            Some(Bug::JobRunAgain) => self.schedule.life,
            _ => 0,
        };
        self.write(step, Record::File((task.number, name), pairs));
        if let Some(reducer) = self.schedule.reducers.get_mut(task.number as usize) {
            *reducer = Task::Done(self.me);
        }
        self.end_job(step);
    }

    /// Ends the job if all its files are there.
    fn end_job(&mut self, step: &mut Surroundings<'_>) {
        let is_done = |reducer: &Task| matches!(reducer, Task::Done(_));
        let job = self.state.job();
        let has_all =
            job.is_some_and(|job| (0..self.config.reducers).all(|one| job.has_output(one)));
        if has_all && (self.schedule.life == 0 || self.schedule.reducers.iter().all(is_done)) {
            self.write(step, Record::Over);
        }
    }
}
