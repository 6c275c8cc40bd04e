//! The phases of a run, over a driver that is real or simulated.

use super::child_errors::ChildErrors;
use super::every_node::EveryNode;
use super::final_queries::{FinalQueries, RedeliveryTrigger};
use super::first_queries::FirstQueries;
use super::phase_driver::{Overtime, PhaseDriver};
use super::probes::{ProbeStep, Prober};
use super::recorder::Recorder;
use super::recovery_wait::RecoveryWait;
use super::roll_call::RollCaller;
use super::scheduler::Scheduler;
use super::service_watch::AUDIT_OVERTIME;
use super::views::Views;
use crate::verdict::records::Doubt;
use checkers::audit::RollCall;
use checkers_core::crashes;
use checkers_core::history::History;
use checkers_core::history::notes::{Note, Phase};
use checkers_core::reason::Reason;
use checkers_core::service::Record;
use harness_case::TestCase;
use std::time::Duration;
use targets_core::environment::NodeStatus;

/// How much longer the main phase may last for kinds of faults that have not had their turn. Each
/// of them may first have to wait for a slow system to recover.
const UNTRIED_FAULTS_OVERTIME: Duration = Duration::from_secs(120);

/// How often a run that watches for a crash loop looks whether that is already decided.
const EXIT_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Returns whether the run got to its end. Its faults are healed in any case.
pub(super) async fn run_phases(
    case: &TestCase,
    driver: &mut impl PhaseDriver,
    mut first: FirstQueries,
) -> bool {
    let mut run =
        Run { case, driver, child_errors: ChildErrors::new(case), views: Views::of(case) };
    run.prepare(&mut first).await;
    run.run_main_phase(&first).await;
    run.heal_and_audit(first).await.is_ok()
}

/// Whether faults were left unhealed only for nodes that have answered since.
fn have_slow_nodes_returned(history: &History) -> bool {
    let mut undos = history.model().faults.iter().filter_map(|it| it.failed_undo()).peekable();
    undos.peek().is_some()
        && undos.all(|undo| {
            let has_answered = |node: &String| history.last_success_on(node) > Some(undo.at.index);
            !undo.not_serving.is_empty() && undo.not_serving.iter().all(has_answered)
        })
}

/// The history shows where a run was cut short by the phase that it lacks.
struct CutShort;

struct Run<'a, D> {
    case: &'a TestCase,
    driver: &'a mut D,
    child_errors: ChildErrors,
    views: Option<Views<'a>>,
}

impl<D: PhaseDriver> Run<'_, D> {
    async fn prepare(&mut self, first: &mut FirstQueries) {
        if first.next().is_some() || self.scheduler().is_prepared() {
            self.driver.show_progress("preparation");
        }
        while let Some(query) = first.next()
            && let Some(results) = self.driver.query(query).await
        {
            first.observe(&results);
        }
        if self.scheduler().is_prepared() {
            self.driver.operate().await;
            self.scheduler().begin_main();
        }
        self.driver.show_progress("baseline");
        if let Some(views) = &mut self.views {
            views.take_baseline(self.driver).await;
        }
        let baseline = self.call_roll(RollCaller::baseline(self.case, self.driver.now_ns())).await;
        self.driver.end_baseline();
        self.record(baseline);
        for spare in self.case.spare_members() {
            let (node, now_ns) = (spare.to_string(), self.driver.now_ns());
            self.recorder().note(now_ns, &Note::Status { node, status: NodeStatus::LeftCluster });
        }
        self.record(self.case.supervised(&Default::default()));
        self.record(self.case.checks().stops_on_skew.then_some(crashes::StopsOnSkew {}));
        if self.case.has_durable_setup() {
            self.sync_setup().await;
        }
    }

    /// Test fixtures often create their databases without syncing, and a power failure that loses
    /// them says nothing about the system. The first election and the first clients write too.
    async fn sync_setup(&mut self) {
        let failure = self.driver.sync_disks().await.err();
        self.record(failure.map(|error| Doubt {
            reason: Reason::ResourceShortage,
            why: format!("the setup could not be made durable ({error})"),
        }));
    }

    async fn run_main_phase(&mut self, first: &FirstQueries) {
        self.note_phase(Phase::Main);
        self.driver.show_progress("main");
        self.driver.start_faults(first).await;
        self.driver.operate_under_faults(None).await;
        for (overtime, length) in [
            (Overtime::UnfinishedStep, AUDIT_OVERTIME),
            (Overtime::UntriedFaults, UNTRIED_FAULTS_OVERTIME),
        ] {
            if self.driver.needs_overtime(overtime) && self.scheduler().extend_main(0, length) {
                self.driver.operate_under_faults(Some(overtime)).await;
            }
        }
        self.scheduler().throttle(None);
        if let Some(end_ms) = self.case.script_ends_ms().filter(|_| !self.recorder().is_over()) {
            self.driver.wait_for_faults(end_ms).await;
        }
    }

    async fn heal_and_audit(&mut self, first: FirstQueries) -> Result<(), CutShort> {
        let entered = self.enter(Phase::Heal);
        self.driver.show_progress("heal");
        self.driver.heal().await;
        entered?;
        self.await_recovery().await;
        // After a violation nothing that comes would change the verdict.
        if self.recorder().is_over() {
            return Err(CutShort);
        }

        self.enter(Phase::Settle)?;
        self.driver.show_progress("settle");
        // An attempt of an exploration has settled and run its queries already.
        let is_attempt = self.case.spec.attempt.is_some();
        // Views wait for a quiet system themselves.
        if !is_attempt && self.views.is_none() {
            self.driver.wait(self.case.spec.settle).await;
        }
        self.watch_for_repeated_exits().await;
        let mut rounds = EveryNode::new(self.case, self.history());
        if rounds.waits_while_settling() {
            self.read_every_node(&mut rounds, Phase::Settle).await;
        }

        self.enter(Phase::FinalReads)?;
        self.driver.show_progress("final reads");
        self.scheduler().begin_final_reads();
        self.driver.operate().await;
        self.read_every_node(&mut rounds, Phase::FinalReads).await;
        // Recovery is only checked once every fault has ended, so a slow node must not keep one
        // open.
        if have_slow_nodes_returned(self.history()) {
            self.driver.heal().await;
        }
        if let Some(views) = self.views.take() {
            self.driver.show_progress("views");
            let summary = views.run(self.driver).await;
            self.record(summary);
        }
        if !is_attempt {
            self.run_final_queries(first).await;
        }
        if let Some(prober) = Prober::new(self.case, self.history(), rounds.state()) {
            self.run_probes(prober).await;
        }
        self.watch_for_repeated_exits().await;
        self.enter(Phase::Done)
    }

    async fn await_recovery(&mut self) {
        let (case, healed_ns) = (self.case, self.driver.now_ns());
        if case.audits_after_violation() {
            let (scheduler, recorder) = self.driver.parts();
            recorder.stop_only_at_crash();
            scheduler.set_stopped(recorder.is_over());
        }
        self.driver.show_progress("recovery");
        let caller = RollCaller::after_heal(case, self.history(), healed_ns);
        if let Some(wait) = RecoveryWait::after_heal(case, self.history()) {
            self.operate_in_rounds(|now_ns, scheduler, recorder| {
                wait.begin_burst(recorder.history(), now_ns, scheduler)
            })
            .await;
        }
        let roll_call = self.call_roll(caller).await;
        self.record(roll_call);
    }

    async fn call_roll(&mut self, caller: Option<RollCaller<'_>>) -> Option<RollCall> {
        let mut caller = caller?;
        self.operate_in_rounds(|now_ns, scheduler, _| caller.begin_sweep(now_ns, scheduler)).await;
        caller.finish()
    }

    async fn read_every_node(&mut self, rounds: &mut EveryNode, phase: Phase) {
        self.operate_in_rounds(|now_ns, scheduler, recorder| {
            let has_round = rounds.begin_round(recorder.history(), now_ns, scheduler);
            if has_round && phase == Phase::FinalReads && rounds.is_in_first_round() {
                recorder.note_every_node(now_ns);
            }
            has_round
        })
        .await;
    }

    /// `begin_round` gives the scheduler its next operations, and says whether there are any.
    async fn operate_in_rounds(
        &mut self,
        mut begin_round: impl FnMut(u64, &mut Scheduler, &mut Recorder) -> bool,
    ) {
        while !self.driver.is_stopped() {
            let (now_ns, (scheduler, recorder)) = (self.driver.now_ns(), self.driver.parts());
            if !begin_round(now_ns, scheduler, recorder) {
                return;
            }
            self.driver.operate().await;
        }
    }

    async fn run_final_queries(&mut self, first: FirstQueries) {
        let (mut queries, mut shown) = (FinalQueries::new(self.case, self.history(), first), None);
        while let Some((pause, query)) = queries.next() {
            self.driver.wait(pause).await;
            if let Some(awaited) = queries.waits_for.filter(|it| shown.replace(*it) != Some(*it)) {
                self.driver.show_progress(awaited);
            }
            let Some(results) = self.driver.query(query).await else { return };
            match queries.observe(&results, self.driver.now_ns(), self.recorder()) {
                Some(RedeliveryTrigger::RestartWorkers) => self.driver.replace_workers(),
                Some(RedeliveryTrigger::Load(length)) if self.scheduler().resume_main(length) => {
                    self.driver.operate().await;
                    queries.update_submissions(self.history());
                }
                _ => {}
            }
        }
    }

    async fn run_probes(&mut self, mut prober: Prober) {
        self.driver.show_progress("probes");
        // An open connection would hide a node that accepts no new ones, but closing them all would
        // cure one that lacks descriptors. The last client sends the repeated operations.
        let repeats_operations = self.case.workload.data_model.is_some();
        let first_replaced = if repeats_operations { self.case.spec.clients - 1 } else { 0 };
        self.driver.replace_clients(first_replaced);
        while !self.driver.is_stopped() {
            match prober.next(self.driver.now_ns(), self.scheduler()) {
                Some(ProbeStep::Operate) => self.driver.operate().await,
                Some(ProbeStep::Reconnect) => {
                    self.driver.replace_clients(first_replaced);
                    self.driver.operate().await;
                }
                Some(ProbeStep::ObserveWorkers) => {
                    self.driver.operate().await;
                    let activity = self.driver.take_worker_activity().await;
                    prober.workers.observe(&activity, self.driver.now_ns());
                }
                Some(ProbeStep::RestartWorkers) => self.driver.replace_workers(),
                None => {
                    let result = prober.finish(self.scheduler());
                    return self.record(result);
                }
            }
        }
    }

    async fn watch_for_repeated_exits(&mut self) {
        while !self.driver.is_stopped() {
            for (time_ns, node, exit) in self.driver.take_child_errors() {
                let (_, recorder) = self.driver.parts();
                let record = self.child_errors.record_of(recorder.history(), time_ns, node, &exit);
                self.record(record);
            }
            let until_ns = crashes::watched_until_ns(self.history());
            let Some(left_ns @ 1..) = until_ns.checked_sub(self.driver.now_ns()) else { return };
            self.driver.wait(Duration::from_nanos(left_ns).min(EXIT_POLL_INTERVAL)).await;
        }
    }

    fn enter(&mut self, phase: Phase) -> Result<(), CutShort> {
        if self.driver.is_stopped() {
            return Err(CutShort);
        }
        self.note_phase(phase);
        Ok(())
    }

    fn note_phase(&mut self, phase: Phase) {
        let now_ns = self.driver.now_ns();
        self.recorder().note(now_ns, &Note::Phase(phase));
    }

    fn record(&mut self, record: Option<impl Record>) {
        if let (Some(record), now_ns) = (record, self.driver.now_ns()) {
            self.recorder().record(now_ns, &record);
        }
    }

    fn scheduler(&mut self) -> &mut Scheduler {
        self.driver.parts().0
    }

    fn recorder(&mut self) -> &mut Recorder {
        self.driver.parts().1
    }

    fn history(&mut self) -> &History {
        self.recorder().history()
    }
}
