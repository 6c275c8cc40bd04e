//! The phases of a run, from a cluster that serves to a recorded history.

pub use harness_run::runner::Recorded;

/// The real driver.
pub mod driver {
    pub use harness_run::runner::driver::{Driver, NemesisReport, Report, RunClock};
}

/// Ctrl-C, and what it means.
pub mod interrupt {
    pub use harness_run::runner::interrupt::Interrupts;
}

/// The nemesis thread.
pub mod nemesis_thread {
    pub use harness_run::runner::nemesis_thread::{NemesisThread, translate};
}

/// The recorder: every event goes to memory and to `history.jsonl`, in one order.
pub mod recorder {
    pub use harness_run::runner::recorder::{Counts, FLUSH_AFTER_NS, Recorder};
}

/// The scheduler.
pub mod scheduler {
    pub use harness_run::runner::scheduler::{NextStep, Scheduler, Step};
}

/// A script: operations that do not depend on what came before.
pub mod script {
    pub use harness_run::runner::script::{Script, ScriptError, script_of};
}

use super::case::Case;
use harness_config::exit::Failure;
use harness_config::terminal::progress::Progress;
use harness_run::runner::RealRun;
use interrupt::Interrupts;
use nemesis_thread::NemesisThread;
use recorder::Recorder;
use scheduler::Scheduler;
use targets_core::client::Client;
use tokio::sync::mpsc::UnboundedReceiver;

/// What the driver thread needs.
#[derive(Debug)]
pub struct Conductor<'a, C> {
    /// What decides the run.
    pub case: &'a Case,
    /// Who does what next.
    pub scheduler: Scheduler,
    /// One client a thread.
    pub clients: Vec<C>,
    /// Where events go.
    pub recorder: Recorder,
    /// What the nemesis has to say.
    pub reports: UnboundedReceiver<driver::NemesisReport>,
    /// Where the nemesis takes its orders.
    pub nemesis: &'a NemesisThread,
    /// What the user wants.
    pub interrupts: &'a Interrupts,
    /// Where the user watches.
    pub progress: Progress,
}

impl<C: Client> Conductor<'_, C> {
    /// Carries out the whole run on the calling thread, whose network the clients use.
    pub fn conduct(self) -> Result<Recorded, Failure> {
        let Self { scheduler, clients, recorder, reports, nemesis, interrupts, progress, .. } =
            self;
        let case = &self.case.to_case();
        RealRun {
            case,
            scheduler,
            clients,
            new_clients: None,
            children: None,
            recorder,
            reports,
            nemesis,
            interrupts,
            progress,
            queries: None,
            is_fresh_cluster: false,
            may_hold_earlier_data: true,
            session: None,
        }
        .conduct_on(driver::RunClock::start())
    }
}

pub mod simulated {
    //! The same phases in virtual time.

    pub use harness_run::runner::simulated::Simulated;

    use super::{Case, Failure, Progress, Recorder};

    /// Plays a case on the calling thread. `stop` is asked now and then and ends the run early;
    /// `trace_ns` is the window that a trace is kept of.
    pub fn play(
        case: &Case,
        recorder: Recorder,
        trace_ns: Option<(u64, u64)>,
        stop: &dyn Fn() -> bool,
        progress: &mut Progress,
    ) -> Result<Simulated, Failure> {
        harness_run::runner::simulated::play(&case.to_case(), recorder, trace_ns, stop, progress)
    }
}
