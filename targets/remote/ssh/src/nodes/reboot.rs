//! A real power failure of a node's host: the run loses its agent, and continues with a new one.

use super::line::Line;
use super::power::{PowerError, PowerSwitch};
use super::words::{Answer, Order, Part};
use crate::{Host, restart_agent};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use targets_core::environment::{NodeEvent, ProcessSeen};

/// A host that is silent for so long is taken to be off. Its next boot id confirms that.
const SILENCE: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct HostPower {
    host: &'static Host,
    /// All hosts of the run.
    hosts: &'static [Host],
    switch: &'static PowerSwitch,
    marker: PathBuf,
    boot_id: Mutex<String>,
    was_shut_down: AtomicBool,
    has_lost_a_write: AtomicBool,
}

impl HostPower {
    /// Nothing unless the inventory grants it.
    pub(crate) fn of(host: &'static Host, hosts: &'static [Host], marker: PathBuf) -> Option<Self> {
        let (switch, boot_id) = (host.settings.power.as_ref()?, host.boot_id.clone().into());
        Some(Self {
            host,
            hosts,
            switch,
            marker,
            boot_id,
            was_shut_down: false.into(),
            has_lost_a_write: false.into(),
        })
    }

    pub(super) fn cut(&self) -> Result<(), PowerError> {
        self.record_on_peers(true);
        // The end of the log is not synced, so the host will lose it.
        let log = self.host.line.fetch_log();
        File::create(&self.marker)?.sync_all()?;
        self.turn_off()?;
        self.host.line.keep_earlier_log(&log);
        Ok(())
    }

    /// A host without power cannot tell `heal` who has cut it. Its peers may be losing theirs, so
    /// none is required to confirm.
    fn record_on_peers(&self, is_off: bool) {
        let order = Order::RecordPeerPower { peer: self.host.name.clone(), is_off };
        let peers = self.hosts.iter().filter(|it| it.name != self.host.name);
        let deadline = Instant::now() + SILENCE;
        for answer in Vec::from_iter(peers.flat_map(|peer| peer.line.tell(order.clone()))) {
            answer.arrives_within(deadline.saturating_duration_since(Instant::now()));
        }
    }

    fn turn_off(&self) -> Result<(), PowerError> {
        let line = &self.host.line;
        self.ask(Order::OverwriteMarker).map_err(PowerError::NotMarked)?;
        line.expect_power_failure(true);
        let result = self.switch.turn_off();
        // A command may return before it takes effect, or fail after it has.
        let patience = if result.is_ok() { self.switch.timeout } else { Duration::ZERO };
        if !falls_silent(line, patience) {
            line.expect_power_failure(false);
            return result.and(Err(PowerError::StillOn(self.switch.off.clone())));
        }
        self.was_shut_down.store(line.take_stop().is_some(), Ordering::Relaxed);
        line.suspend();
        Ok(())
    }

    /// Waits for the host, and starts its node. After a failure, the host counts as lost.
    pub(super) fn restore(&self, part: Part) {
        if let Err(error) = self.resume(part) {
            self.host.line.give_up(format!("the host {}: {error}", self.host.name));
        }
    }

    fn ask(&self, order: Order) -> Result<Answer, String> {
        self.host.line.tell_even_if_off(order)?.wait()
    }

    /// Returns whether a power failure of this host has ever lost an unsynced write.
    fn turn_on(&self) -> Result<bool, PowerError> {
        let agent = self.switch.turn_on(|| restart_agent(self.host))?;
        let mut boot_id = self.boot_id.lock();
        if std::mem::replace(&mut *boot_id, agent.boot_id) == *boot_id {
            return Err(PowerError::NotRebooted(self.switch.off.clone()));
        } else if self.was_shut_down.load(Ordering::Relaxed) {
            return Err(PowerError::ShutDown(self.switch.off.clone()));
        }
        self.host
            .line
            .reconnect(agent.wire)
            .map_err(|it| PowerError::NotResumed(it.to_string()))?;
        let answer = self.ask(Order::ResetMarker).map_err(PowerError::NotResumed)?;
        let was_lost = matches!(answer, Answer::Confirmed(true));
        Ok(self.has_lost_a_write.fetch_or(was_lost, Ordering::Relaxed) || was_lost)
    }

    fn resume(&self, mut part: Part) -> Result<(), PowerError> {
        if !self.turn_on()? {
            // The node itself may have synced the whole disk, so the command is tried without it.
            self.turn_off()?;
            if !self.turn_on()? {
                return Err(PowerError::LosesNothing(self.switch.off.clone()));
            }
        }
        part.has_rebooted = true;
        part.running.iter_mut().for_each(|service| service.has_rebooted = true);
        let line = &self.host.line;
        let started = line.resume(part).and_then(|()| line.ask(Order::Start));
        match started.map_err(PowerError::NotResumed)? {
            Answer::Process(ProcessSeen::Gone(death)) => line.hear(NodeEvent::Died(death)),
            Answer::RestartCommandFailed(why) => return Err(PowerError::RestartCommand(why)),
            _ => {}
        }
        self.record_on_peers(false);
        // If it stays, the end of the run merely checks the host once more.
        let _ = fs::remove_file(&self.marker);
        Ok(())
    }
}

fn falls_silent(line: &Line, within: Duration) -> bool {
    let began = Instant::now();
    while line.tell_even_if_off(Order::Now).is_ok_and(|it| it.arrives_within(SILENCE)) {
        if began.elapsed() >= within {
            return false;
        }
        std::thread::sleep(SILENCE / 10);
    }
    true
}
