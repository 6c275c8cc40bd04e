//! An existing pod as a node of a cluster. The kubelet starts it; the run only ends it and waits.

use super::agents::Attached;
use super::follower::{Follower, STATUS_LAG};
use super::kubectl::{KubernetesError, wait_for};
use super::logs::PodLog;
use super::pod::Instance;
use super::probes;
use super::shared::{Expected, PodNode, Shared, lock};
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use targets_core::child_exits::ChildExit;
use targets_core::environment::Death;
use targets_core::environment::{Clock, EnvironmentError, NodeEvent, ProcessSeen};
use targets_core::threads;
use targets_linux::clock::Which;
use targets_linux::cluster::CommandError;
use targets_linux::cluster::output::NewsDesk;
use targets_linux::cluster::process::Place;
use targets_linux::cluster::shell::{NodeCommand, NodeShell, PortCheck};
use targets_ssh::run_command;

/// How long after a pause the pod's status may still lack a probe that the pause has failed.
const READINESS_LAG: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct PodPlace {
    shared: Arc<Shared>,
    node: Arc<PodNode>,
    desk: Arc<NewsDesk>,
    /// Until the first start, which comes after the log's watchers are registered.
    waiting: Option<(Follower, Option<PodLog>)>,
    thread: Option<JoinHandle<()>>,
    paused_at: Option<Instant>,
    /// Until then the pod counts as unready, whatever its status says.
    unready_until: Option<Instant>,
}

impl PodPlace {
    pub(super) fn new(
        shared: &Arc<Shared>,
        node: &Arc<PodNode>,
        desk: &Arc<NewsDesk>,
        waiting: (Follower, Option<PodLog>),
    ) -> Self {
        let (shared, node, desk) = (Arc::clone(shared), Arc::clone(node), Arc::clone(desk));
        let (thread, paused_at, unready_until) = Default::default();
        Self { shared, node, desk, waiting: Some(waiting), thread, paused_at, unready_until }
    }

    fn failed(&self, what: &str) -> impl Fn(String) -> EnvironmentError + use<> {
        let what = format!("{what} {}", self.node.id);
        move |reason| EnvironmentError::Failed { what: what.clone(), reason }
    }

    fn agent(&self) -> Result<Arc<Attached>, String> {
        let state = self.node.state();
        let down = || state.lost.clone().unwrap_or("its container is not running".to_owned());
        state.processes.clone().filter(|_| state.lost.is_none()).ok_or_else(down)
    }

    /// Does what ends the container, so that its end is not taken for a crash.
    fn end<T>(&self, how: Expected, act: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
        let before = {
            let mut state = self.node.state();
            state.instance.as_ref().ok_or("its container is not running")?;
            state.expected.replace(how)
        };
        let result = act();
        let mut state = self.node.state();
        match (&result, state.expected) {
            (Ok(_), Some(_)) => state.is_serving = false,
            (Err(_), Some(_)) => state.expected = before,
            // It has ended already.
            (_, None) => {}
        }
        result
    }
}

impl Place for PodPlace {
    fn generation(&self) -> u64 {
        0
    }

    fn start(&mut self, _: &Arc<NewsDesk>) -> Result<ProcessSeen, EnvironmentError> {
        if let Some((follower, log)) = self.waiting.take() {
            let thread = std::thread::Builder::new().name("pod".into()).spawn(|| follower.run(log));
            self.thread = Some(thread.map_err(|it| self.failed("follow")(it.to_string()))?);
        }
        let mut state = self.node.state();
        if let Some(why) = &state.lost {
            return Err(self.failed("start")(why.clone()));
        }
        if state.is_serving {
            state.events.push_back(NodeEvent::Serving);
        }
        Ok(ProcessSeen::Started { pid: 1 })
    }

    fn kill(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        // The nemesis may kill several nodes at once, and then each again.
        let is_gone = {
            let state = self.node.state();
            state.lost.is_none()
                && (state.expected == Some(Expected::Kill) || state.instance.is_none())
        };
        if is_gone {
            return Ok(ProcessSeen::Gone(Death::killed()));
        }
        let killed = self.agent().and_then(|it| self.end(Expected::Kill, || it.agent.kill()));
        self.node.relay.close();
        killed.map_err(self.failed("kill"))
    }

    fn terminate(&mut self) -> Result<(), EnvironmentError> {
        let stopped = self.agent().and_then(|it| self.end(Expected::Stop, || it.agent.terminate()));
        stopped.map_err(self.failed("stop"))
    }

    /// The request has a thread of its own, so that other faults end on time meanwhile.
    fn delete(&mut self) -> Result<(), EnvironmentError> {
        let failed = self.failed("delete");
        if let Some(why) = self.shared.nodes.iter().find_map(|it| it.state().webhook_denial.clone())
        {
            return Err(failed(why));
        }
        let mut state = self.node.state();
        let instance = state.instance.clone();
        let instance = instance.ok_or_else(|| failed("its container is not running".to_owned()))?;
        let (shared, node) = (Arc::clone(&self.shared), Arc::clone(&self.node));
        threads::try_spawn("delete", move || delete_pod(&shared, &node, &instance))
            .map_err(|error| failed(error.to_string()))?;
        state.expected = Some(Expected::Deletion);
        Ok(())
    }

    fn take_delete_refusal(&mut self) -> Option<String> {
        self.node.state().delete_refusal.take()
    }

    fn is_unready(&self) -> bool {
        !self.shared.is_ready(&self.node)
            || self.unready_until.is_some_and(|it| Instant::now() < it)
    }

    fn other_replicas_down(&self) -> usize {
        self.shared.other_replicas_down()
    }

    fn container_name(&self) -> Option<String> {
        Some(self.node.selected.container.clone())
    }

    fn shell(&self) -> Option<Arc<dyn NodeShell>> {
        Some(Arc::new(PodShell { shared: Arc::clone(&self.shared), node: Arc::clone(&self.node) }))
    }

    fn wipe(&mut self) -> Result<(), EnvironmentError> {
        Err(self.failed("wipe the disk of")("the run does not own its data".to_owned()))
    }

    fn pause(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        self.paused_at = Some(Instant::now());
        self.agent().and_then(|it| it.agent.pause()).map_err(self.failed("pause"))
    }

    fn resume(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        if let (Some(since), Some(pod)) = (self.paused_at.take(), self.shared.pod_of(&self.node))
            && probes::may_fail_within(&pod, since.elapsed())
        {
            self.unready_until = Some(Instant::now() + READINESS_LAG);
        }
        self.agent().and_then(|it| it.agent.resume()).map_err(self.failed("resume"))
    }

    fn death(&mut self) -> Option<Death> {
        loop {
            match self.node.state().events.pop_front()? {
                NodeEvent::Died(death) => return Some(death),
                other => self.desk.tell(self.node.id, other),
            }
        }
    }

    /// A container that is down gets its clock when it is back.
    fn set_clock(&mut self, which: Which, clock: &Clock) -> Result<(), EnvironmentError> {
        self.node.state().clocks[which as usize] = *clock;
        match self.agent().map(|it| (it.agent.set_clock(which, *clock), it.agent.is_lost())) {
            Ok((Err(why), false)) => Err(self.failed("set the clock of")(why)),
            _ => Ok(()),
        }
    }

    fn clock_ahead_ns(&self, _: Which) -> Option<i64> {
        self.agent().ok()?.agent.clock_ahead_ns()
    }

    fn clock_remark(&self) -> Option<String> {
        Some("wall clock only".to_owned())
    }

    fn take_child_exits(&mut self) -> Vec<ChildExit> {
        self.agent().map_or_default(|it| it.agent.take_child_exits())
    }

    fn let_go(&mut self) {
        self.shared.close();
        let _ = self.thread.take().map(JoinHandle::join);
        let processes = self.node.state().processes.take();
        processes.iter().for_each(|it| it.agent.close());
    }
}

/// The follower reports the pod's end. This reports only that it will not come.
fn delete_pod(shared: &Shared, node: &PodNode, instance: &Instance) {
    // Waits until the caller has noted that the pod's end is expected.
    drop(node.state());
    let down = shared.replicas_down();
    let may_retry = || !shared.is_closed() && shared.replicas_down() <= down;
    let Err(error) = shared.deletion.remove(&shared.kubectl, instance, &may_retry) else { return };
    let is_leaving = || {
        let pod = node.watch.get(&instance.pod);
        pod.is_none_or(|pod| pod.uid() != instance.uid || pod.is_terminating()).then_some(())
    };
    let is_by_webhook = matches!(&error, KubernetesError::Admission(it) if it.contains("webhook"));
    let why = match error {
        // Some operators deny an eviction, and restart the pod at a time of their own choice.
        _ if is_by_webhook => format!(
            "{} may be restarted later, because a webhook denied its removal; exclude the fault \
             `delete` ({})",
            instance.pod,
            error.reason()
        ),
        KubernetesError::Budget(_) => {
            format!("a disruption budget does not allow the eviction of {}", instance.pod)
        }
        // The request may have been carried out although its reply was lost.
        _ if wait_for(STATUS_LAG, is_leaving).is_some() => return,
        error => format!("{} could not be deleted: {}", instance.pod, error.reason()),
    };
    let mut state = node.state();
    state.webhook_denial = is_by_webhook.then(|| why.clone());
    if state.expected.take_if(|it| *it == Expected::Deletion).is_some() {
        state.delete_refusal = Some(why);
    }
}

/// Runs commands in the node's own container.
#[derive(Debug)]
struct PodShell {
    shared: Arc<Shared>,
    node: Arc<PodNode>,
}

impl NodeShell for PodShell {
    fn run(
        &self,
        command: &NodeCommand,
        _: &dyn Fn() -> bool,
    ) -> (Result<(), CommandError>, String) {
        let pod = self.node.state().instance.clone().map(|it| it.pod);
        let refusal = self.shared.lacks_commands.as_deref();
        let (Some(pod), None) = (pod, refusal) else {
            return (
                Err(CommandError::not_run(refusal.unwrap_or("its container is not running"))),
                String::new(),
            );
        };
        let arguments = ["exec", &pod, "-c", &self.node.selected.container, "--"];
        let mut exec = self.shared.kubectl.command(&arguments);
        let began = Instant::now();
        let (result, output) = run_command(exec.args(&command.words), command.timeout);
        // Ending `kubectl exec` sends no signal to its command.
        let explain = |why| match began.elapsed() > command.timeout {
            true => CommandError::NotRun(format!(
                "{why}, and the command may still be running in the pod {pod}"
            )),
            // kubectl's own failures also have exit code 1.
            false if !output.contains("command terminated with exit code") => {
                CommandError::NotRun(format!("kubectl: {why}"))
            }
            false => why,
        };
        (result.map_err(explain), output)
    }

    fn confirms(&self, port: u16, check: PortCheck) -> bool {
        let attached = self.node.state().processes.clone();
        attached.is_some_and(|it| it.agent.confirms(self.node.selected.own_port(port), check))
    }

    fn data_directory(&self) -> String {
        String::new()
    }

    fn addresses(&self) -> Option<Vec<SocketAddr>> {
        let addresses = lock(&self.shared.addresses);
        let port = targets_linux::cluster::NODE_PORT;
        Some(addresses.iter().map(|it| (it[0], port).into()).collect())
    }

    fn promise_undo(&self, _: &str, undo: Vec<String>) -> Result<(), String> {
        match undo.is_empty() {
            true => Ok(()),
            false => Err("a command with `undo` is not supported in pods, because nothing there \
                          could undo it if the controller died"
                .to_owned()),
        }
    }
}
