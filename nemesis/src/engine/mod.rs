//! The engine: applies a plan to an environment, watches the effect, undoes it.
//!
//! ```text
//!   asked --+-- skipped            (it cannot be done here, or there is nobody to do it to)
//!           +-- installed      --+
//!           +-- indeterminate  --+-- healed
//!                                +-- heal-failed -- (once more at the end) -- healed
//! ```
//!
//! Every step is reported with what was seen, and only what was *seen* counts: a cut through which
//! a probe came, or a kill that the kernel does not confirm, is indeterminate, whatever the
//! environment said when it was asked. A busy machine may show late what there is to be seen, so
//! the effect on links is looked for as long as the fault holds, and its end until a deadline.
//!
//! **Time** comes from outside. The engine reads no clock and never waits: it is polled, and says
//! when it wants to be polled next. Polled only then and when nodes have news, it does what it
//! would do if it were polled every millisecond.
//!
//! **The leader** is whoever was last to say so in the highest term. A fault that goes for the
//! leader waits a moment for one to be known, and then takes a node by lot. It has not done
//! what its name says then, so it is indeterminate, with `missed_leader` in its evidence. In a
//! user's system it waits for the election instead, and is skipped if there is none.
//!
//! **A plan** is followed as it is, unless [`Engine::adapt`] lets it follow the cluster.

mod action;
mod adapt;
mod at_event;
mod audit;
mod branch;
mod invariants;
mod procedure;
mod relative;
mod requests;
mod scenarios;
mod timetable;
mod wake;

pub use crate::cluster::{CommandRunner, EngineOptions, Happened, Step};
pub use crate::cluster::{WorkerActivity, WorkerCalls};
pub use adapt::Adaptation;
pub use at_event::FiredTrigger;
pub use requests::ClusterStatus;

use crate::cluster::{Cluster, ClusterOf, Stage, Turn};
use crate::ledger::{Ledger, LedgerError};
use crate::plan::PlannedFault;
use std::time::Duration;
use targets_core::connections::Call;
use targets_core::environment::{Environment, NodeNews};
use targets_core::seed::Stream;

/// What the runner knows of the clients.
#[derive(Clone, Copy, Debug, Default)]
pub struct ServiceReport {
    /// Reads and writes have succeeded that began at this time of the main phase or later.
    pub served_ms: u64,
    /// How many operations were served so far.
    pub answers: u64,
    /// How long an audit waits for that.
    pub patience: Duration,
}

/// Applies a plan. See the module's page.
pub struct Engine<E> {
    timetable: timetable::Timetable,
    /// Has the faults of an adaptive plan, instead of the timetable.
    schedule: Option<adapt::Schedule>,
    scenarios: Vec<scenarios::Progress>,
    requests: requests::Requests,
    was_stopped: bool,
    cluster: ClusterOf<E>,
}

impl<E> std::fmt::Debug for Engine<E> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let active = Vec::from_iter(self.cluster.active.iter().map(|it| (&it.name, it.stage)));
        let mut debug = f.debug_struct("Engine");
        debug.field("waiting", &self.timetable.waiting.len()).field("active", &active);
        debug.field("leader", &self.cluster.leaders.current).finish_non_exhaustive()
    }
}

impl<E: Environment> Engine<E> {
    /// An engine for an environment whose nodes all run. The stream decides what falls to a lot.
    ///
    /// # Errors
    ///
    /// Nodes that could outlive the run could not be written into the ledger.
    pub fn new(
        environment: E,
        plan: Vec<PlannedFault>,
        ledger: Ledger,
        stream: Stream,
        options: EngineOptions,
    ) -> Result<Self, LedgerError> {
        let last_id = plan.iter().map(|planned| planned.id).max().unwrap_or(0);
        Ok(Self {
            timetable: timetable::Timetable::new(plan),
            schedule: None,
            scenarios: Vec::new(),
            requests: requests::Requests::default(),
            was_stopped: false,
            cluster: ClusterOf::new(environment, last_id, ledger, stream, options)?,
        })
    }

    /// Starts and stops what is due, and says what happened since the last call, oldest first.
    ///
    /// To be called whenever nodes have news, and at [`Engine::wake_ms`] or every few milliseconds.
    /// In a real environment it may block for a round of probes: some 20 ms, longer where delays
    /// are measured.
    pub fn poll(&mut self, since_main_start: Duration) -> Vec<Happened> {
        let cluster: &mut Cluster = &mut self.cluster;
        let now_ms = since_main_start.as_millis() as u64;
        if let Some(schedule) = &mut self.schedule {
            schedule.begin_poll(cluster, now_ms);
        }
        (cluster.now_ms, cluster.now_ns) = (now_ms, since_main_start.as_nanos() as u64);
        cluster.outbox.is_stirred = false;
        cluster.begin_counting_calls();
        cluster.collect_news();
        if cluster.is_heal_due() {
            self.timetable.waiting.clear();
            self.schedule.iter_mut().for_each(|it| it.drop_queued(cluster));
            self.scenarios.drain(..).for_each(|mut it| it.end(cluster, self.was_stopped));
            self.requests.end(cluster);
            cluster.heal();
        }
        cluster.look_at_clocks();
        cluster.take_turn(Turn::Revival);
        cluster.restart_damaged();
        cluster.restart_crashed();
        // First, while the news are fresh: the others may wait for probes.
        cluster.leaders.publish_elections();
        cluster.take_turn(Turn::Script);
        if let Some(schedule) = &mut self.schedule {
            // A real environment may block, so ending faults comes before beginning others.
            cluster.stop_due();
            schedule.start_queued(cluster);
        }
        self.timetable.start_due(cluster);
        if !self.scenarios.is_empty() || cluster.needs_polling() {
            cluster.poll_faults();
            self.requests.shared.adopt_parts(cluster);
            self.scenarios.retain_mut(|progress| progress.advance(cluster));
        }
        self.requests.advance(cluster);
        let follows_steps = !self.scenarios.is_empty() || cluster.needs_polling();
        cluster.take_turn(Turn::Aim);
        cluster.look_for_effects();
        cluster.stop_due();
        cluster.progress_undos();
        cluster.progress_heal(follows_steps);
        self.requests.observe(&cluster.outbox.happened);
        if let Some(schedule) = &mut self.schedule {
            schedule.learn(cluster);
        }
        std::mem::take(&mut cluster.outbox.happened)
    }

    /// Whether a fault still waits for its window, holds, or is being undone.
    pub fn is_busy(&self) -> bool {
        !self.timetable.waiting.is_empty()
            || self.schedule.as_ref().is_some_and(adapt::Schedule::has_queued_faults)
            || !self.scenarios.is_empty()
            || self.cluster.active.iter().any(|it| it.stage != Stage::Failed)
    }

    /// Whether a scenario has asked for the main phase to end.
    pub fn is_ended(&self) -> bool {
        self.cluster.outbox.is_ended
    }

    /// The environment, which a simulated world must be driven through.
    pub fn environment(&self) -> &E {
        &self.cluster.environment
    }

    /// The environment, to be stepped: it is the engine's while a run goes on.
    pub fn environment_mut(&mut self) -> &mut E {
        &mut self.cluster.environment
    }

    /// Gives the environment back. To be called when [`Engine::is_healed`].
    pub fn into_environment(self) -> E {
        self.cluster.environment
    }

    /// Takes in what nodes said before the engine had the environment. It is reported by the next
    /// [`Engine::poll`], as everything else.
    pub fn hear(&mut self, news: Vec<NodeNews>) {
        self.cluster_mut().hear(news);
    }

    /// Undoes everything, whatever happened, and verifies it. Planned faults that have not begun
    /// never will. The next polls do the work, until [`Engine::is_healed`]. What could not be
    /// undone can be tried once more by another heal.
    pub fn begin_heal(&mut self) {
        self.cluster_mut().begin_heal();
    }

    /// Whether the heal is over: everything is undone, or was given up at the deadline and
    /// reported.
    pub fn is_healed(&self) -> bool {
        self.cluster().is_healed()
    }

    /// Why the run has to stop: nodes that no fault has stopped are down, beyond the limit.
    pub fn breach(&self) -> Option<String> {
        self.cluster().breach()
    }

    /// Whether a node that crashes is started again before the final heal.
    pub fn restarts_crashed(&self) -> bool {
        self.cluster().restarts_crashed()
    }

    /// Restarts the supervised nodes gracefully, as a deployment does, unless faults spare them.
    pub fn replace_workers(&mut self) {
        self.cluster_mut().replace_workers();
    }

    pub fn take_worker_activity(&mut self) -> WorkerActivity {
        self.cluster_mut().take_worker_activity()
    }

    pub fn restart_counting_calls(&mut self) {
        self.cluster_mut().restart_counting_calls();
    }

    pub fn end_counting_calls(&mut self) {
        self.cluster_mut().end_counting_calls();
    }

    /// The calls between nodes, once their count has ended; nothing if they were not counted.
    pub fn take_calls(&mut self) -> Option<Vec<Call>> {
        self.cluster_mut().take_calls()
    }

    fn cluster(&self) -> &Cluster<'_> {
        &self.cluster
    }

    fn cluster_mut(&mut self) -> &mut Cluster<'_> {
        &mut self.cluster
    }
}

/// The one place where the engine recurses: a step can be a procedure, which consists of steps.
fn new_procedure(node: targets_core::links::NodeId) -> Box<dyn crate::cluster::ActiveFault> {
    procedure::Procedure::new(node)
}
