//! Keeps a node that fails because of a refused call from counting as a violation.
//!
//! Runtimes probe for optional calls at every start, and a node that then becomes ready has a
//! fallback. A call that is first refused later stays suspect, since its failure may surface at any
//! time.

use super::ServerWorld;
use crate::virtual_time::Action;
use targets_core::environment::Disk;

/// Any exit so soon after a refusal is blamed on it.
const SURVIVED_NS: u64 = 1_000_000_000;

/// Less than a restart may take before that is a violation.
const READY_WITHIN_NS: u64 = 15_000_000_000;

/// A node may stop so long after a disk error.
const FAIL_STOP_NS: u64 = 5_000_000_000;
/// Standard libraries try these on first use, and fall back without telling the program.
const WITH_FALLBACKS: [&str; 7] = [
    "copy_file_range",
    "splice",
    "pidfd_open",
    "epoll_pwait2",
    "fchmodat2",
    "openat2",
    "IPv6 addresses",
];

/// What decides whether a crash long after a refusal is blamed on it.
#[derive(Debug, Default)]
pub(super) struct Suspicion {
    /// The last call that was first refused while the node served.
    late_call: Option<String>,
    has_refusal: bool,
    /// Until then, a disk fault explains an exit.
    disk_fault_until_ns: u64,
    has_lost_data: bool,
}

impl Suspicion {
    pub(super) fn observe(&mut self, action: &Action, now_ns: u64) {
        let is_healthy = |text| serde_json::from_str(text).ok() == Some(Disk::default());
        match action {
            Action::Wipe | Action::Damage { .. } => self.has_lost_data = true,
            Action::SetDisk(disk) if !is_healthy(disk) => self.disk_fault_until_ns = u64::MAX,
            Action::SetDisk(_) | Action::Release { must_fail: true } => {
                self.disk_fault_until_ns = now_ns + FAIL_STOP_NS;
            }
            _ => {}
        }
    }

    fn suspect(&self, log_tail: &str, now_ns: u64) -> Option<String> {
        let last_line = log_tail.lines().last().unwrap_or_default();
        let is_logged =
            self.has_refusal && last_line.to_lowercase().contains("function not implemented");
        let call = self.late_call.clone().or(is_logged.then(|| "a system call".to_owned()));
        call.filter(|_| !self.has_lost_data && now_ns > self.disk_fault_until_ns)
    }
}

impl ServerWorld {
    /// Takes the call that was refused for the first time in a step, if any.
    pub(super) fn watch_refusal(&mut self, at: usize, call: Option<String>) {
        let (host, now_ns) = (&mut self.hosts[at], self.now_ns);
        host.failed_call.take_if(|(_, ns)| host.is_ready && now_ns > *ns + SURVIVED_NS);
        host.suspicion.has_refusal |= call.is_some();
        if host.is_ready && call.as_deref().is_some_and(|it| !WITH_FALLBACKS.contains(&it)) {
            host.suspicion.late_call.clone_from(&call);
        }
        // A failed first start is no violation anyway.
        if let Some(call) = call.filter(|_| host.is_ready || host.starts > 1) {
            host.failed_call = Some((call, now_ns));
        }
    }

    pub(super) fn check_stuck_restarts(&mut self) {
        for at in 0..self.clients_at() {
            let host = &self.hosts[at];
            if !host.is_ready
                && host.failed_call.as_ref().is_some_and(|it| self.now_ns > it.1 + READY_WITHIN_NS)
            {
                self.blame_refusal(at, "did not become ready");
            }
        }
    }

    /// Ends the run if a refusal may explain what a node did, and says whether it has.
    pub(super) fn blame_refusal(&mut self, at: usize, what: &str) -> bool {
        let (host, tail) = (&mut self.hosts[at], self.output.log_tail(at));
        let recent = host.failed_call.take().map(|(call, _)| call);
        let Some(call) = recent.or_else(|| host.suspicion.suspect(&tail, self.now_ns)) else {
            return false;
        };
        self.fail_as_unsupported(at, &format!("it {what} after {call} was refused{tail}"));
        true
    }

    pub(super) fn fail_as_unsupported(&mut self, at: usize, why: &str) {
        self.output.is_unsupported |= self.output.failure.is_none();
        let name = self.name_of(at);
        self.fail(format!("{name} cannot be simulated: {why}\nto test it anyway: --on local"));
    }
}
