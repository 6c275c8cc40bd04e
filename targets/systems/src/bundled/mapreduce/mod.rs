//! MapReduce: records are counted in two waves of tasks, on workers that die and return.
//!
//! After Jeffrey Dean and Sanjay Ghemawat, *MapReduce: Simplified Data Processing on Large
//! Clusters* (OSDI 2004).
//!
//! ```text
//!   client --add 5 to key 3--> coordinator    the input grows, until the next job takes it
//!
//!   split 1 --Map--> worker a     groups its records by reducer, and keeps them
//!   split 2 --Map--> worker b
//!            a, b <--Fetch-- worker c <--Reduce 1-- coordinator
//!                            adds up --Output 1---> coordinator: a file of that name
//!   all files are there: the job is over, and everybody sees its sums
//! ```
//!
//! It claims an `eventual` `counter`: a read shows what the finished jobs have counted. In the end
//! each record has been counted exactly once, whoever died in between.
//!
//! TASKS ARE DONE AGAIN, since nobody can tell a dead worker from a slow one. So a task must come
//! to the same whoever does it, and its output must count once. Both follow from the name of the
//! file: the second output of a reducer takes the place of the first.
//!
//! A WORKER keeps what it has mapped in memory. If that is lost, the map is done again, although it
//! was finished.
//!
//! THE PARTS: `state` is what the coordinator has on disk, `coordinator` hands out the tasks,
//! `worker` does them.
//!
//! SHORTCUTS: the first node is the coordinator for ever, and its disk stands for the distributed
//! file system. There is one program: to add up numbers.

mod catalogue;
mod coordinator;
mod state;
#[cfg(test)]
mod tests;
mod worker;

pub use catalogue::TARGET;
pub use state::{FileName, Job, Pair, Record, State};

use crate::named::named;
use crate::parts::step::Step;
use coordinator::Schedule;
use serde::{Deserialize, Serialize};
use targets_core::interfaces::counter::CounterRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::service::Serves;
use worker::Worker;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// Two attempts at a task both leave their output, and both count.
        BothAttemptsCount = "both-attempts-count",
        /// A worker that has lost a map's output answers with an empty one.
        LostIsEmpty = "lost-is-empty",
        /// The coordinator counts how often a map was finished, and not which ones were.
        CountsReports = "counts-reports",
        /// A coordinator that was down does the whole job again, beside what was finished of it.
        JobRunAgain = "job-run-again",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A worker took too long, and its task was given to another one.
        TaskGivenAgain = "task-given-again",
        /// The output of a finished map was lost, and the map is done again.
        MapDoneAgain = "map-done-again",
        /// A second output took the place of the first.
        OutputReplaced = "output-replaced",
        /// An output came when its job was over.
        OutputTooLate = "output-too-late",
        /// A coordinator went on with the job of its former life.
        JobResumed = "job-resumed",
        /// The log on disk was replaced by the state.
        CheckpointWritten = "checkpoint-written",
    }
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// How many nodes there are. All of them work.
    pub nodes: u8,
    /// How many records a map takes.
    pub split: u64,
    /// How many reducers a job has.
    pub reducers: u64,
    /// How long a task may take before another worker gets it, too.
    pub patience_ms: u64,
    /// How many records are written before the log is replaced by the state.
    pub checkpoint_every: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

const MS: u64 = 1_000_000;
/// How often a node looks at what is late.
const TICK_NS: u64 = 20 * MS;
/// The node that hands out the tasks.
const COORDINATOR: NodeId = NodeId(0);

impl Config {
    fn patience_ns(&self) -> u64 {
        self.patience_ms * MS
    }

    /// Which reducer adds up a key.
    fn reducer(&self, key: i64) -> u64 {
        key.rem_euclid(self.reducers as i64) as u64
    }
}

/// Names a task of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TaskId {
    /// The job.
    pub job: u64,
    /// The split or the reducer.
    pub number: u64,
}

/// What nodes say to one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// To a worker: group these records by reducer.
    Map {
        /// The task.
        task: TaskId,
        /// The records of its split.
        pairs: Vec<Pair>,
    },
    /// To the coordinator: that is done, and the sender keeps it.
    Mapped {
        /// The task.
        task: TaskId,
    },
    /// To a worker: add up what the maps have for a reducer.
    Reduce {
        /// The task.
        task: TaskId,
        /// Names the attempt.
        attempt: u64,
        /// The splits, with the workers that have mapped them.
        sources: Vec<(u64, NodeId)>,
    },
    /// From worker to worker: what has this map for a reducer?
    Fetch {
        /// The map.
        map: TaskId,
        /// The reducer.
        reducer: u64,
    },
    /// The answer.
    Fetched {
        /// The map.
        map: TaskId,
        /// The reducer.
        reducer: u64,
        /// What it has; nothing if its output is not there.
        pairs: Option<Vec<Pair>>,
    },
    /// To the coordinator: a reducer's output, which is to replace any that is there.
    Output {
        /// The task.
        task: TaskId,
        /// Names the attempt.
        attempt: u64,
        /// The sums.
        pairs: Vec<Pair>,
    },
    /// To the coordinator: the output of these maps is not where it should be, so the reducer
    /// cannot go on.
    Missing {
        /// The task that is given back.
        task: TaskId,
        /// The splits, with the workers that do not have them.
        sources: Vec<(u64, NodeId)>,
    },
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// Something may be late.
    Tick,
}

/// A node.
#[derive(Clone, Debug)]
pub struct MapReduce {
    me: NodeId,
    config: Config,
    /// What the coordinator has on disk.
    state: State,
    /// Records since the last checkpoint.
    unsaved: u64,
    /// What this life of the coordinator knows of the job.
    schedule: Schedule,
    worker: Worker,
}

type Surroundings<'a> = Step<'a, MapReduce>;

impl Protocol for MapReduce {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let mut state = State::default();
        let unsaved = records.len() as u64;
        records.into_iter().for_each(|record| state.take(record));
        let (schedule, worker) = (Schedule::default(), Worker::default());
        Self { me, config, state, unsaved, schedule, worker }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        match input {
            Input::Start => {
                self.resume(&mut step);
                self.on_tick(&mut step);
            }
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request } => self.on_request(&mut step, id, &request),
            Input::Timer(Timer::Tick) => self.on_tick(&mut step),
        }
        while let Some(message) = step.next_to_self() {
            self.on_message(&mut step, self.me, message);
        }
        if self.unsaved >= self.config.checkpoint_every.max(self.state.size()) {
            self.unsaved = 0;
            step.reached(Place::CheckpointWritten);
            step.checkpoint(vec![Record::All(Box::new(self.state.clone()))]);
        }
        step.flush();
    }
}

impl Serves for MapReduce {
    fn describe(&self) -> String {
        let waiting = self.state.waiting();
        match self.state.job() {
            _ if self.me != COORDINATOR => self.worker.describe(),
            Some(job) => {
                format!("job {}, {} files, {waiting} records wait", job.number, job.files())
            }
            None => format!("no job, {waiting} records wait"),
        }
    }
}

impl MapReduce {
    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    /// Changes the state, and writes that down before anybody is told.
    fn write(&mut self, step: &mut Surroundings<'_>, record: Record) {
        self.state.take(record.clone());
        self.unsaved += 1;
        step.save(record);
    }

    fn send(&self, step: &mut Surroundings<'_>, to: NodeId, message: Message) {
        if to == self.me {
            step.send_to_self(message);
        } else {
            step.send(to, message);
        }
    }

    fn on_tick(&mut self, step: &mut Surroundings<'_>) {
        step.set_timer(Timer::Tick, TICK_NS);
        if self.me == COORDINATOR {
            self.begin_job(step);
            self.hand_out(step);
        }
        self.ask_again(step);
    }

    fn on_request(&mut self, step: &mut Surroundings<'_>, id: RequestId, request: &Request) {
        let reply = match request {
            _ if self.me != COORDINATOR => Reply::Elsewhere(COORDINATOR),
            Request::Counter(CounterRequest::Add { key, by }) => {
                if self.state.waiting() >= state::WAITING_MAX {
                    Reply::Refused("too many records wait".into())
                } else {
                    self.write(step, Record::Input((*key, *by)));
                    Reply::Done
                }
            }
            Request::Counter(CounterRequest::Read { key }) => {
                Reply::Value(Value::Int(self.state.counted(*key)))
            }
            _ => Reply::Refused("this system adds up numbers".into()),
        };
        step.reply(id, reply);
    }

    fn on_message(&mut self, step: &mut Surroundings<'_>, from: NodeId, message: Message) {
        match message {
            Message::Map { task, pairs } => self.on_map(step, task, pairs),
            Message::Mapped { task } => self.on_mapped(step, from, task),
            Message::Reduce { task, attempt, sources } => {
                self.on_reduce(step, task, attempt, sources);
            }
            Message::Fetch { map, reducer } => self.on_fetch(step, from, map, reducer),
            Message::Fetched { map, reducer, pairs } => {
                self.on_fetched(step, from, map, reducer, pairs);
            }
            Message::Output { task, attempt, pairs } => self.on_output(step, task, attempt, pairs),
            Message::Missing { task, sources } => self.on_missing(step, task, &sources),
        }
    }
}
