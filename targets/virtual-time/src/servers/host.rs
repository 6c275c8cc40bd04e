//! Steps the machine of a node or of the clients, and passes on what it reports.

use super::ServerWorld;
use super::messages::Order;
use crate::virtual_time::{
    Action, ChildEvent, Content, FileEvent, Launch, Machine, MachineError, Report, Segment, Step,
};
use std::collections::VecDeque;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use targets_core::child_exits::{ChildExit, PermanentChildren, decode_wait_status};
use targets_core::environment::Death;
use targets_core::environment::NodeEvent;
use targets_core::environment::death_of;
use targets_core::events::{Event, HeldOperation};
use targets_core::links::NodeId;
use targets_core::node_clock::SimulatedClocks;
use targets_core::node_settings::NodeSettings;
use targets_core::program_output::ProgramOutput;
use targets_core::sim::queue::{Ticket, What};

/// A machine runs at most this far ahead of the world, whatever its clock does.
const AHEAD_NS_MAX: u64 = 1_000_000;

/// A start costs much real time and no virtual time. So that a crash loop ends soon, each crash
/// right after a start delays the next start more.
const CRASH_DELAY_NS_MIN: u64 = 250_000_000;
const CRASH_DELAY_NS_MAX: u64 = 4_000_000_000;

const ASSERTION_BYTES_MAX: usize = 256 << 20;

/// So much of a log line is searched.
const LINE_BYTES_MAX: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct Host {
    pub(super) machine: Option<Machine>,
    pub(super) starts: i32,
    /// How it has ended; nothing while it runs, and before its first start.
    pub(super) end: Option<Death>,
    pub(super) is_ready: bool,
    pub(super) permanent_children: PermanentChildren,
    pub(super) is_paused: bool,
    pub(super) is_stopping: bool,
    pub(super) settings: NodeSettings,
    pub(super) clocks: SimulatedClocks,
    /// The input of its next step.
    pub(super) actions: Vec<Action>,
    pub(super) stdin: Vec<u8>,
    pub(super) segments: Vec<Segment>,
    /// The beginning of a line of its output.
    pub(super) stdout: Vec<u8>,
    /// What it starts at the time below.
    pub(super) launch: Option<Launch>,
    launched_ns: u64,
    /// What is added to its next start.
    pub(super) crash_delay_ns: u64,
    /// When it is stepped next.
    wake: Option<(u64, Ticket)>,
    /// Reports with the times at which the world may see them.
    ahead: VecDeque<(u64, Report)>,
    held: Option<HeldOperation>,
    /// What its disk has answered in the last step.
    pub(super) disk_reply: Option<targets_core::persistence::DiskReply>,
    log_line: Vec<u8>,
    /// A refused call that it has not shown to survive, and when that was.
    pub(super) failed_call: Option<(String, u64)>,
    pub(super) suspicion: super::refusals::Suspicion,
}

impl Host {
    pub(super) fn is_running(&self) -> bool {
        self.starts > 0 && self.end.is_none()
    }

    /// Adds to its output, and takes the lines that are complete.
    pub(super) fn whole_lines(&mut self, output: &[u8]) -> Vec<u8> {
        let length =
            output.iter().rposition(|byte| *byte == b'\n').map(|at| self.stdout.len() + at + 1);
        self.stdout.extend(output);
        self.stdout.drain(..length.unwrap_or(0)).collect()
    }
}

impl ServerWorld {
    pub(super) fn launch(&mut self, at: usize, launch: Launch) {
        let host = &mut self.hosts[at];
        host.starts += 1;
        (host.end, host.is_ready, host.is_paused, host.is_stopping) = Default::default();
        let mut stream = self.seed.stream(&format!("host {at} start {}", host.starts));
        let boot_ns = stream.between(self.boot_ms.0.into(), self.boot_ms.1.into()) * 1_000_000;
        host.launched_ns = self.now_ns + boot_ns + host.crash_delay_ns;
        host.launch = Some(Launch { seed: stream.draw(), ..launch });
        let due_ns = host.launched_ns;
        self.plan_wake(at, due_ns);
    }

    /// Does something to a machine at once, and gives the file that this has damaged.
    pub(super) fn act(&mut self, at: usize, action: Action) -> Option<(String, u64)> {
        self.hosts[at].actions.push(action);
        let damaged = self.step(at, true);
        self.publish_until(at, u64::MAX);
        self.wake_now(at);
        damaged
    }

    pub(super) fn wake_now(&mut self, at: usize) {
        self.plan_wake(at, self.now_ns);
    }

    fn plan_wake(&mut self, at: usize, at_ns: u64) {
        let wake = &mut self.hosts[at].wake;
        if wake.is_none_or(|(planned_ns, _)| at_ns < planned_ns) {
            *wake = Some((at_ns, self.queue.plan(at_ns, What::Timers { node: at as u8 })));
        }
    }

    pub(super) fn wake(&mut self, at: usize, ticket: Ticket) {
        if self.hosts[at].wake.take_if(|(_, planned)| *planned == ticket).is_some() {
            self.step(at, self.hosts[at].is_paused);
        }
    }

    fn observe_child(&mut self, at: usize, event: ChildEvent) {
        let permanent = &mut self.hosts[at].permanent_children;
        match event {
            ChildEvent::Executed(command) => permanent.add_running(command),
            ChildEvent::UsedSockets(command, sockets) => permanent.add_socket_use(command, sockets),
            ChildEvent::Exited { program, command, status, others_have_sockets } => {
                let exit = decode_wait_status(status);
                let permanent_command = permanent.add_exit(command, exit);
                let unix_us = ProgramOutput::unix_us(self.now_ns);
                let is_helper = permanent_command
                    .is_some_and(|command| permanent.is_helper(command, || others_have_sockets));
                let exit = ChildExit { program, exit, unix_us, permanent_command, is_helper };
                self.output.child_exits.add(NodeId(at as u8), exit);
            }
        }
    }

    fn step(&mut self, at: usize, is_paused: bool) -> Option<(String, u64)> {
        if self.output.failure.is_some() {
            return None;
        }
        let host = &mut self.hosts[at];
        host.actions.extend(
            host.launch
                .take_if(|_| !is_paused && host.launched_ns <= self.now_ns)
                .map(Action::Launch),
        );
        if host.launch.is_some() && !is_paused {
            let due_ns = host.launched_ns;
            self.plan_wake(at, due_ns);
        }
        let (own_ns, now_ns) = (self.hosts[at].clocks.own.read(self.now_ns), self.now_ns);
        let mut report = match self.step_machine(at, own_ns, is_paused) {
            Ok(report) => report,
            Err(error) => {
                self.fail_as_unsupported(at, &error.to_string());
                return None;
            }
        };
        self.hosts[at].disk_reply = report.disk_reply.take();
        self.output.files.extend(report.files.drain(..));
        self.output.refusals.extend(report.refusals.drain(..));
        for event in report.children.drain(..) {
            self.observe_child(at, event);
        }
        self.watch_refusal(at, report.failed_call.take());
        self.output.assertions[at].append(&mut report.assertions);
        if self.output.assertions[at].len() > ASSERTION_BYTES_MAX {
            self.fail(format!("{} wrote more than 256 MiB of assertions", self.name_of(at)));
        }
        report.stalls.iter().for_each(|text| self.record_stall(NodeId(at as u8), text));
        if let Some(wake_ns) = report.wake_ns {
            self.plan_wake(at, self.hosts[at].clocks.own.world_at(wake_ns, now_ns));
        }
        let (damaged, ahead) = (report.damaged.take(), &mut self.hosts[at].ahead);
        if !report.is_silent() || !report.stderr.is_empty() {
            let seen_ns = now_ns + report.until_ns.saturating_sub(own_ns).min(AHEAD_NS_MAX);
            let seen_ns = seen_ns.max(ahead.back().map_or(0, |(last_ns, _)| *last_ns));
            ahead.push_back((seen_ns, report));
            self.queue.plan(seen_ns, What::Done { node: at as u8 });
        }
        damaged
    }

    fn step_machine(
        &mut self,
        at: usize,
        own_ns: u64,
        is_paused: bool,
    ) -> Result<Report, MachineError> {
        let hub = self.hub().filter(|_| at != self.clients_at()).cloned();
        let host = &mut self.hosts[at];
        host.actions.iter().for_each(|action| host.suspicion.observe(action, self.now_ns));
        let wall_ns = host.clocks.wall.ahead_ns(self.now_ns) + self.now_ns.cast_signed();
        let step = Step {
            now_ns: own_ns,
            wall_ahead_ns: wall_ns - own_ns.cast_signed(),
            is_paused,
            // Events of the first start are not counted.
            watches_files: hub.is_some() && (host.is_ready || host.starts > 1),
            actions: std::mem::take(&mut host.actions),
            stdin: if host.launch.is_none() { std::mem::take(&mut host.stdin) } else { Vec::new() },
            segments: std::mem::take(&mut host.segments),
        };
        let machine = match &mut host.machine {
            Some(machine) => machine,
            none => none.insert(Machine::start()?),
        };
        machine.step(&step, |FileEvent { is_after, operation, path }| {
            let event = Event::File { is_after, operation, path };
            let held =
                hub.as_ref().and_then(|hub| hub.observe_held(NodeId(at as u8), &event, Some(0)));
            self.has_news |= held.is_some();
            held.map(|held| host.held = Some(held)).is_some()
        })
    }

    /// Lets file operations go on that a trigger no longer holds.
    pub(super) fn release_operations(&mut self) {
        for at in 0..self.clients_at() {
            if let Some(must_fail) = self.hosts[at].held.as_ref().and_then(HeldOperation::poll) {
                self.hosts[at].held = None;
                self.hosts[at].actions.push(Action::Release { must_fail });
                self.wake_now(at);
            }
        }
    }

    pub(super) fn name_of(&self, at: usize) -> String {
        if at == self.clients_at() { "a client".to_owned() } else { NodeId(at as u8).to_string() }
    }

    /// Lets the world see the reports of a machine up to this time.
    pub(super) fn publish_until(&mut self, at: usize, until_ns: u64) {
        while let Some((_, report)) = self.hosts[at].ahead.pop_front_if(|it| it.0 <= until_ns) {
            self.log(at, &report.stderr);
            report.segments.into_iter().for_each(|segment| self.route(at, segment));
            for (id, status, output) in report.commands {
                self.order(&Order::CommandEnded { id, status, output });
            }
            let end = report.end.map(|status| death_of(ExitStatus::from_raw(status)));
            if at == self.clients_at() {
                self.hear_clients(&report.stdout, end);
                continue;
            }
            let refusal = self.route_output(at, &report.stdout).err();
            if refusal.is_some() {
                self.hosts[at].ahead.clear();
                self.hosts[at].actions.push(Action::Kill);
                self.wake_now(at);
            }
            if let Some(death) =
                refusal.map(|why| Death::without_status(targets_core::secrets::mask(&why))).or(end)
            {
                let is_expected = self.hosts[at].is_stopping && !death.exit.is_program_error();
                if !is_expected && !self.blame_refusal(at, &format!("ended with {death}")) {
                    let host = &mut self.hosts[at];
                    host.crash_delay_ns =
                        match self.now_ns - host.launched_ns < CRASH_DELAY_NS_MAX {
                            true => (2 * host.crash_delay_ns)
                                .clamp(CRASH_DELAY_NS_MIN, CRASH_DELAY_NS_MAX),
                            false => 0,
                        };
                    self.tell(at, NodeEvent::Died(death.clone()));
                }
                self.note_end(at, death);
            }
        }
    }

    pub(super) fn note_end(&mut self, at: usize, death: Death) {
        let node = NodeId(at as u8);
        self.tracer.iter_mut().for_each(|tracer| tracer.gone(self.now_ns, node, &death));
        self.hub().into_iter().for_each(|hub| hub.abandon(node, |_| {}));
        let host = &mut self.hosts[at];
        (host.end, host.held, host.is_paused, host.launch) = (Some(death), None, false, None);
        host.failed_call = None;
        self.order(&Order::AwaitReady { node, start: None });
        self.break_requests(node);
    }

    fn route(&mut self, from: usize, segment: Segment) {
        let super::Transport::Tcp(clients) = &self.launches.transport else { return };
        if let Some(to) = clients.hosts.iter().position(|(ip, _)| ip == segment.to.ip()) {
            self.transmit((from, to), segment);
        }
    }

    pub(super) fn transmit(&mut self, (from, to): (usize, usize), segment: Segment) {
        self.hub();
        if let Some((hub, watch)) = &mut self.events {
            let opened_port = (segment.content == Content::Open).then(|| segment.to.port());
            let length = segment.content.payload().len();
            watch.observe((from, to), self.now_ns, opened_port, length);
            // The engine has to react now, and not at its next look.
            self.has_news |= [from, to].iter().any(|at| hub.has_fired(NodeId(*at as u8)));
        }
        self.send_unless_intercepted((from, to), segment);
    }

    fn log(&mut self, at: usize, bytes: &[u8]) {
        self.output.log(at, self.now_ns, bytes);
        let is_searched = self.events.is_some() || self.launches.leader_log.is_some();
        if !is_searched || at == self.clients_at() {
            return;
        }
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let line = &mut self.hosts[at].log_line;
            line.extend(part.iter().take(LINE_BYTES_MAX - line.len()));
            if part.ends_with(b"\n") {
                let line = std::mem::take(line);
                let text = String::from_utf8_lossy(line.trim_ascii_end());
                self.search_line(NodeId(at as u8), text.into_owned());
            }
        }
    }

    fn search_line(&mut self, node: NodeId, text: String) {
        let leader_log = self.launches.leader_log.as_ref();
        if leader_log.is_some_and(|(line, nodes)| nodes.contains(&node) && line.is_match(&text)) {
            self.order(&Order::LoggedLeading(node));
        }
        if let Some(hub) = self.hub().cloned() {
            hub.observe(node, &Event::Log { text });
            self.has_news |= hub.has_fired(node);
        }
    }
}
