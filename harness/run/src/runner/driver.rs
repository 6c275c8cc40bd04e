//! The real driver: carries the scheduler's steps out with tokio, on the real clock.
//!
//! One thread does everything that is about operations: it asks the scheduler, invokes clients, and
//! records. Operations in flight are futures of one set, so an operation costs no task, no channel
//! and no wake-up of another thread.
//!
//! ```text
//!   scheduler --Invoke--> client.invoke(node, op) ----.
//!       ^                                             v
//!       '----complete---- recorder <---- in flight (FuturesUnordered)
//!                            ^
//!                            '---- reports of the nemesis thread
//! ```

use super::recorder::Recorder;
use super::retries::Retries;
use super::scheduler::{NextStep, Scheduler};
use checkers_core::history::notes::Note;
use checkers_core::history::{Op, Outcome};
use futures_util::stream::{FuturesUnordered, StreamExt};
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use std::time::{Duration, Instant};
use targets_core::client::Client;
use targets_core::links::NodeId;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::watch;
use workloads::generator::ThreadId;

/// Something that the driver records although it did not do it.
#[derive(Debug)]
pub struct NemesisReport {
    /// What happened.
    pub note: Note,
    /// Who is believed to lead from now on, if that is what it says.
    pub leader: Option<NodeId>,
}

/// The clock of a run: nanoseconds since it began.
#[derive(Clone, Copy, Debug)]
pub struct RunClock(Instant);

impl RunClock {
    /// A run begins now.
    pub fn start() -> Self {
        Self(Instant::now())
    }

    /// Nanoseconds since the run began.
    pub fn now_ns(self) -> u64 {
        u64::try_from(self.0.elapsed().as_nanos()).expect("a run ends within 584 years")
    }

    pub(crate) fn origin(self) -> Instant {
        self.0
    }

    fn at(self, ns: u64) -> tokio::time::Instant {
        tokio::time::Instant::from_std(self.0 + Duration::from_nanos(ns))
    }
}

/// What every part of a run shares.
#[derive(Debug)]
pub struct Driver<C> {
    clock: RunClock,
    clients: Vec<Option<C>>,
    pub(super) recorder: Recorder,
    reports: UnboundedReceiver<NemesisReport>,
    stop: watch::Receiver<bool>,
    pub(super) retries: Retries,
    /// What nodes have reached during waits, which have no scheduler to tell.
    unrouted_notes: Vec<Note>,
}

/// An operation that is back, with the client that did it.
struct Completion<C> {
    thread: ThreadId,
    client: C,
    node: NodeId,
    op: Op,
    outcome: Outcome,
}

async fn run_operation<C: Client>(
    mut client: C,
    thread: ThreadId,
    node: NodeId,
    op: Op,
    pause: Option<(Duration, watch::Receiver<bool>)>,
) -> Completion<C> {
    if let Some((length, mut stop)) = pause {
        let _ = tokio::time::timeout(length, wait_for_stop(&mut stop)).await;
    }
    let outcome = client.invoke(node, &op).await;
    Completion { thread, client, node, op, outcome }
}

/// Why the driver woke up.
enum Wake<C> {
    Completion(Completion<C>),
    Report(NemesisReport),
    Stop,
    Time,
}

impl<C: Client> Driver<C> {
    /// A driver with one client a thread. `stop` turns true when the user wants the run to end.
    pub fn new(
        clock: RunClock,
        clients: Vec<C>,
        recorder: Recorder,
        reports: UnboundedReceiver<NemesisReport>,
        stop: watch::Receiver<bool>,
    ) -> Self {
        let clients = clients.into_iter().map(Some).collect();
        let (retries, unrouted_notes) = Default::default();
        Self { clock, clients, recorder, reports, stop, retries, unrouted_notes }
    }

    /// Carries out one phase of a run until its generator is exhausted and every thread is idle, or
    /// the user wants it to end. `observe` sees the recorder now and then, for the progress line.
    pub async fn run(&mut self, scheduler: &mut Scheduler, observe: impl FnMut(&Recorder, u64)) {
        self.run_until(scheduler, observe, |_| false).await;
    }

    /// The same for a phase that also ends when `is_ended` says so, which may adjust the load.
    pub(super) async fn run_until(
        &mut self,
        scheduler: &mut Scheduler,
        mut observe: impl FnMut(&Recorder, u64),
        is_ended: impl Fn(&mut Scheduler) -> bool,
    ) {
        self.update_routing(scheduler);
        let mut in_flight = FuturesUnordered::new();
        let stop = self.stop.clone();
        let retry = |(it, pause): (Completion<C>, Duration)| {
            run_operation(it.client, it.thread, it.node, it.op, Some((pause, stop.clone())))
        };
        let mut stopping = *self.stop.borrow();
        if stopping {
            scheduler.stop();
        }
        loop {
            let now_ns = self.clock.now_ns();
            if !stopping && self.stop.has_changed().unwrap_or(false) {
                stopping = *self.stop.borrow_and_update();
                if stopping {
                    scheduler.stop();
                }
            }
            if self.recorder.is_over() {
                scheduler.stop();
            }
            let next = if is_ended(scheduler) { scheduler.done() } else { scheduler.next(now_ns) };
            let until_ns = match next {
                NextStep::Done => return,
                NextStep::Invoke { thread, process, node, op } => {
                    if scheduler.may_retry() {
                        self.retries.begin(thread, &op, now_ns, &self.recorder);
                    }
                    if !scheduler.is_probing() {
                        self.recorder.invoke(now_ns, process, node, &op);
                    }
                    let client = self.clients[thread as usize].take();
                    let client = client.expect("a free thread has its client");
                    in_flight.push(run_operation(client, thread, node, op, None));
                    match poll_once(&mut in_flight).await {
                        Some(completion) => {
                            in_flight.extend(self.complete(scheduler, completion).map(retry));
                            observe(&self.recorder, now_ns);
                        }
                        None => self.drain_reports(scheduler),
                    }
                    continue;
                }
                NextStep::Wait { until_ns } => until_ns,
            };
            observe(&self.recorder, now_ns);
            self.recorder.idle(now_ns);
            match self.wake(&mut in_flight, until_ns, stopping).await {
                Wake::Completion(completion) => {
                    in_flight.extend(self.complete(scheduler, completion).map(retry));
                }
                Wake::Report(report) => self.report(scheduler, &report),
                Wake::Stop => {
                    stopping = true;
                    scheduler.stop();
                }
                Wake::Time => {}
            }
        }
    }

    /// Waits, and records what the nemesis reports meanwhile, until this future is ready.
    pub async fn wait_for<T>(&mut self, future: impl Future<Output = T>) -> T {
        let mut future = std::pin::pin!(future);
        loop {
            tokio::select! {
                biased;
                Some(report) = self.reports.recv() => {
                    self.recorder.note(self.clock.now_ns(), &report.note);
                    self.recorder.flush();
                    if matches!(report.note, Note::Status { .. }) {
                        self.unrouted_notes.push(report.note);
                    }
                }
                value = &mut future => return value,
            }
        }
    }

    /// Tells the scheduler which nodes have joined or left during waits, such as that for the heal.
    pub(super) fn update_routing(&mut self, scheduler: &mut Scheduler) {
        self.unrouted_notes.drain(..).for_each(|note| scheduler.routing.observe(&note));
    }

    /// To be called while every thread is idle.
    pub(super) fn replace_clients(&mut self, first: usize, clients: Vec<C>) {
        for (old, new) in self.clients.iter_mut().zip(clients).skip(first) {
            *old = Some(new);
        }
    }

    /// Whether what was recorded ends the run, however it would go on.
    pub fn is_over(&self) -> bool {
        self.recorder.is_over()
    }

    /// Records a note of the driver's own.
    pub fn note(&mut self, note: &Note) {
        self.recorder.note(self.clock.now_ns(), note);
    }

    /// Ends the run: what was reported meanwhile is recorded too.
    pub fn finish(mut self) -> Recorder {
        while let Ok(report) = self.reports.try_recv() {
            self.recorder.note(self.clock.now_ns(), &report.note);
        }
        self.recorder
    }

    /// Gives an operation back, with its next node and a pause, if it has to be retried.
    fn complete(
        &mut self,
        scheduler: &mut Scheduler,
        completion: Completion<C>,
    ) -> Option<(Completion<C>, Duration)> {
        let Completion { thread, client, node, op, mut outcome } = completion;
        let now_ns = self.clock.now_ns();
        let next = self.retries.next_node((thread, node), &mut outcome, now_ns, &mut self.recorder);
        if let Some((node, pause)) = next.filter(|_| !scheduler.is_stopped()) {
            return Some((Completion { thread, client, node, op, outcome }, pause));
        }

        self.clients[thread as usize] = Some(client);
        let process = scheduler.complete(now_ns, thread, &op, &outcome);
        if !scheduler.is_probing() {
            self.recorder.complete(now_ns, process, node, &op, &outcome);
        }
        None
    }

    fn report(&mut self, scheduler: &mut Scheduler, report: &NemesisReport) {
        self.recorder.note(self.clock.now_ns(), &report.note);
        scheduler.routing.observe(&report.note);
        if report.leader.is_some() {
            scheduler.set_leader(report.leader);
        }
    }

    /// While every thread is quickly free again the driver may never sleep; reports still have to
    /// get into the history.
    fn drain_reports(&mut self, scheduler: &mut Scheduler) {
        while let Ok(report) = self.reports.try_recv() {
            self.report(scheduler, &report);
        }
    }

    async fn wake<F: Future<Output = Completion<C>>>(
        &mut self,
        in_flight: &mut FuturesUnordered<F>,
        until_ns: Option<u64>,
        stopping: bool,
    ) -> Wake<C> {
        // Without a time of its own the driver still wakes up to flush what was recorded.
        let idle_ns = self.clock.now_ns() + super::recorder::FLUSH_AFTER_NS;
        let until = self.clock.at(until_ns.map_or(idle_ns, |until| until.min(idle_ns)));
        let stop = &mut self.stop;
        tokio::select! {
            biased;
            Some(report) = self.reports.recv() => Wake::Report(report),
            Some(completion) = in_flight.next() => Wake::Completion(completion),
            () = wait_for_stop(stop), if !stopping => Wake::Stop,
            () = tokio::time::sleep_until(until) => Wake::Time,
        }
    }
}

/// Ready when the user wants the run to end; never, if nobody can say so any more.
async fn wait_for_stop(stop: &mut watch::Receiver<bool>) {
    if stop.wait_for(|stop| *stop).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Looks once at the operations in flight, without waiting.
async fn poll_once<F: Future>(in_flight: &mut FuturesUnordered<F>) -> Option<F::Output> {
    poll_fn(|context| match Pin::new(&mut *in_flight).poll_next_unpin(context) {
        Poll::Ready(completion) => Poll::Ready(completion),
        Poll::Pending => Poll::Ready(None),
    })
    .await
}
