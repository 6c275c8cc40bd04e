//! Keeps a node that fails because of a refused call from counting as a violation.
//!
//! Runtimes probe for optional calls at every start, so only a call's first refusal is suspect, and
//! only until the node has shown that it has a fallback.

use super::ServerWorld;
use crate::core::simulation::ProgramOutput;

/// A ready node that lives on for so long has a fallback.
const SURVIVED_NS: u64 = 1_000_000_000;

/// Less than a restart may take before that is a violation.
const READY_WITHIN_NS: u64 = 15_000_000_000;

impl ServerWorld {
    /// Takes the call that was refused for the first time in a step, if any.
    pub(super) fn watch_refusal(&mut self, at: usize, call: Option<String>) {
        let (host, now_ns) = (&mut self.hosts[at], self.now_ns);
        host.failed_call.take_if(|(_, ns)| host.is_ready && now_ns > *ns + SURVIVED_NS);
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
        let Some((call, _)) = self.hosts[at].failed_call.take() else { return false };
        let tail = self.output.log_tail(at);
        self.fail_as_unsupported(at, &format!("it {what} after {call} was refused{tail}"));
        true
    }

    pub(super) fn fail_as_unsupported(&mut self, at: usize, why: &str) {
        let (name, verdict) = (self.name_of(at), ProgramOutput::CANNOT_BE_SIMULATED);
        self.fail(format!("{name} {verdict}: {why}\nto test it anyway: --on local"));
    }
}
