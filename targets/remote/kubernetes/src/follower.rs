//! Follows one node through restarts of its container and replacements of its pod, and attaches
//! the agents again each time.
//!
//! ```text
//!   serving --container ends--> down --container runs--> attaching --pod is Ready--> serving
//! ```

use super::agents::{self, AgentKind, Attached};
use super::kubectl::{KubernetesError, wait_for};
use super::logs::PodLog;
use super::pod::{Instance, Pod, text};
use super::probes;
use super::relay::{PortForward, Route};
use super::selector::SelectedPod;
use super::shared::{Expected, PodNode, Shared, lock};
use super::tunnel::Tunnel;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_core::environment::Death;
use targets_core::environment::{Clock, NodeEvent};
use targets_core::protocol::Note;
use targets_linux::clock::Which;
use targets_ssh::LEASE;

const LOOK_EVERY: Duration = Duration::from_millis(25);

/// The kubelet waits up to 300 s before it restarts a container, which then has to start.
pub(super) const RETURNS_WITHIN: Duration = Duration::from_secs(600);

/// An agent's connection ends a little before the pod's status says why.
pub(super) const STATUS_LAG: Duration = Duration::from_secs(8);

/// How long a busy kubelet may take to report a killed container.
const KILLED_WITHIN: Duration = Duration::from_secs(60);

const ATTEMPTS_MAX: u32 = 3;

/// A pod that has replaced the node's last one while one of its links had a fault.
#[derive(Debug)]
struct Gap {
    created: Instant,
    /// How long it took until its peers knew its address.
    until_known: Option<Duration>,
}

#[derive(Debug)]
pub(super) struct Follower {
    shared: Arc<Shared>,
    node: Arc<PodNode>,
    /// The pod that is the node now.
    uid: String,
    network: Option<Attached>,
    log: Option<PodLog>,
    gap: Option<Gap>,
    failures: u32,
    down_since: Option<Instant>,
    disconnected_since: Option<Instant>,
    /// The id of the last container whose end was dealt with.
    ended: String,
    /// How often each other container of the pod has been restarted.
    sidecar_restarts: BTreeMap<String, u64>,
}

impl Follower {
    /// Attaches to a node that has to be serving.
    pub(super) fn attach_first(
        shared: &Arc<Shared>,
        node: &Arc<PodNode>,
    ) -> Result<Self, KubernetesError> {
        let SelectedPod { name, container, .. } = &node.selected;
        let unfit = |why: &str| {
            KubernetesError::Other(format!(
                "the pod {name} {why}\nsee: kubectl describe pod {name}"
            ))
        };
        let pod = node.watch.get(name).ok_or_else(|| unfit("is gone"))?;
        let instance = pod.instance(container).ok_or_else(|| unfit("is not running"))?;
        pod.address().ok_or_else(|| unfit("has no address"))?;
        let mut follower = Self {
            shared: Arc::clone(shared),
            node: Arc::clone(node),
            uid: pod.uid().to_owned(),
            network: None,
            log: None,
            gap: None,
            failures: 0,
            down_since: None,
            disconnected_since: None,
            ended: String::new(),
            sidecar_restarts: BTreeMap::new(),
        };
        shared.set_addresses(node.id, &pod.addresses());
        node.state().instance = Some(instance.clone());
        follower.attach(&pod, &instance)?;
        let accepts = || follower.accepts(&*node.watch.get(name)?).then_some(());
        wait_for(2 * LEASE, accepts).ok_or_else(|| {
            match node.selected.own_port(node.ready_port) {
                port @ 1.. if shared.is_ready(node) => {
                    unfit(&format!("does not accept connections on port {port}"))
                }
                _ => unfit("is not Ready"),
            }
        })?;
        node.state().is_serving = true;
        Ok(follower)
    }

    /// Follows the node until the run ends.
    pub(super) fn run(mut self, log: Option<PodLog>) {
        self.log = log;
        while !self.shared.is_closed() {
            if let Err(why) = self.step() {
                let mut state = self.node.state();
                let death = Death::contact_lost(format!("{why}; its faults end within {LEASE:?}"));
                state.events.push_back(NodeEvent::Died(death));
                (state.lost, state.is_serving) = (Some(why), false);
                break;
            }
            std::thread::sleep(LOOK_EVERY);
        }
        let pod = self.shared.pod_of(&self.node);
        self.log.iter_mut().for_each(|log| log.finish(pod.as_deref()));
    }

    fn step(&mut self) -> Result<(), String> {
        if let Some(why) = self.shared.lease.lost() {
            return Err(why.to_owned());
        }
        if let Some(why) = &self.node.state().webhook_denial {
            return Err(why.clone());
        }
        let pod = self.shared.pod_of(&self.node);
        let running = pod.as_ref().and_then(|pod| pod.instance(&self.node.selected.container));
        let known = self.node.state().instance.clone();
        if let Some(known) = known.as_ref().filter(|known| running.as_ref() != Some(known)) {
            self.note_end(known, pod.as_deref())?;
        }
        self.follow_address(pod.as_deref());
        let (Some(pod), Some(running)) = (&pod, running) else {
            return self.await_return(pod.as_deref());
        };
        let is_ending = self.node.state().expected.is_some();
        self.log.iter_mut().for_each(|log| log.follow(&running, is_ending));
        self.note_sidecar_restarts(pod);
        if known.as_ref() != Some(&running) {
            self.note_start(running.clone());
        }
        if self.node.state().is_serving {
            return self.check_connections(pod);
        }
        let expected = self.node.state().expected;
        match expected {
            Some(Expected::Kill) => return self.await_kill(pod).map_err(|error| error.reason()),
            Some(Expected::Stop | Expected::Deletion) => return Ok(()),
            None => {}
        }
        match self.attach(pod, &running) {
            Ok(()) if self.accepts(pod) => {
                let mut state = self.node.state();
                state.is_serving = true;
                state.events.push_back(NodeEvent::Serving);
                self.failures = 0;
            }
            Ok(()) | Err(KubernetesError::Conflict(_)) => {}
            Err(error) if self.failures == ATTEMPTS_MAX => return Err(error.reason()),
            Err(_) => {
                self.failures += 1;
                std::thread::sleep(STATUS_LAG / ATTEMPTS_MAX);
            }
        }
        Ok(())
    }

    /// An agent dies with its container, so a lost connection looks like a successful kill.
    fn await_kill(&mut self, pod: &Pod) -> Result<(), KubernetesError> {
        match self.disconnected_since.get_or_insert_with(Instant::now).elapsed() > KILLED_WITHIN {
            true => Err(KubernetesError::Other(format!(
                "{} still runs {KILLED_WITHIN:?} after it was killed",
                pod.name()
            ))),
            false => Ok(()),
        }
    }

    fn note_sidecar_restarts(&mut self, pod: &Pod) {
        let mut sidecars = pod.container_names();
        sidecars.retain(|name| *name != self.node.selected.container);
        for name in sidecars {
            let restarts = pod.status(&name)["restartCount"].as_u64().unwrap_or(0);
            if self.sidecar_restarts.insert(name.clone(), restarts).is_some_and(|it| it < restarts)
            {
                let (how, pod) = (exit_of(pod, &name), pod.name());
                self.record(format!("the sidecar {name} of {pod} was restarted: {how}"));
            }
        }
    }

    /// Adds a note to the history and the report.
    fn record(&self, text: String) {
        self.shared.add_note(text.clone());
        self.node.state().events.push_back(NodeEvent::Note(Note::Sometimes { place: text.into() }));
    }

    fn note_start(&mut self, instance: Instance) {
        let mut state = self.node.state();
        state.instance = Some(instance);
        state.events.push_back(NodeEvent::RestartedBySupervisor);
        (self.down_since, self.failures) = (None, 0);
    }

    fn note_end(&mut self, ended: &Instance, pod: Option<&Pod>) -> Result<(), String> {
        self.node.relay.close();
        self.log.iter_mut().for_each(|log| log.finish(pod));
        let (expected, processes) = {
            let mut state = self.node.state();
            (state.instance, state.is_serving) = (None, false);
            (state.expected.take(), state.processes.take())
        };
        drop(processes);
        (self.down_since, self.disconnected_since) = (Some(Instant::now()), None);
        self.ended.clone_from(&ended.id);
        let pod = pod.filter(|pod| pod.uid() == ended.uid);
        let death = match (expected, pod.filter(|pod| !pod.is_terminating() && !pod.has_ended())) {
            (Some(Expected::Kill), _) => return Ok(()),
            (Some(Expected::Stop | Expected::Deletion), _) => pod
                .map_or(Death::without_status("deleted"), |it| {
                    exit_of(it, &self.node.selected.container)
                }),
            (None, Some(pod)) => self.cause_of_death(pod),
            (None, None) => return Err(format!("the pod {} was evicted or deleted", ended.pod)),
        };
        self.node.state().events.push_back(NodeEvent::Died(death));
        Ok(())
    }

    fn cause_of_death(&self, pod: &Pod) -> Death {
        let container = &self.node.selected.container;
        let exit = exit_of(pod, container);
        if !probes::has_killed(&self.shared.kubectl, pod, container) {
            return exit;
        }
        let seconds = probes::seconds_until_kill(pod, container);
        let how = format!("{exit}, after its liveness probe had failed for up to {seconds} s");
        Death { how, probe_failed_for_s: Some(seconds), ..exit }
    }

    /// A container may also crash so quickly that it is never seen running.
    fn await_return(&mut self, pod: Option<&Pod>) -> Result<(), String> {
        let container = &self.node.selected.container;
        if let Some((pod, ended)) = pod.and_then(|pod| Some((pod, pod.termination(container)?)))
            && !pod.is_terminating()
            && let Some(id) = text(&ended["containerID"]).rsplit('/').next()
            && !id.is_empty()
            && std::mem::replace(&mut self.ended, id.to_owned()) != id
        {
            let next = pod.status(container)["restartCount"].as_u64().unwrap_or(0) + 1;
            self.log.iter_mut().for_each(|log| log.catch_up(pod.name(), pod.uid(), next));
            let death = exit_of(pod, container);
            self.node.state().events.push_back(NodeEvent::Died(death));
            self.down_since = Some(Instant::now());
        }
        match self.down_since.is_some_and(|since| since.elapsed() > RETURNS_WITHIN) {
            true => Err(format!("{} did not return within {RETURNS_WITHIN:?}", self.node.id)),
            false => Ok(()),
        }
    }

    /// Keeps the peers' rules on the node's current address, and off a former one.
    fn follow_address(&mut self, pod: Option<&Pod>) {
        let (id, uid) = (self.node.id, pod.map_or("", Pod::uid));
        if self.uid != uid {
            uid.clone_into(&mut self.uid);
            self.shared.set_network_agent(id, None);
            (self.network, self.node.state().route) = (None, None);
            self.gap = pod.map(|_| Gap { created: Instant::now(), until_known: None });
        }
        let address = pod.and_then(Pod::address);
        self.shared.set_addresses(id, &pod.map_or_default(Pod::addresses));
        if let Some(gap) = self.gap.as_mut().filter(|_| address.is_some()) {
            gap.until_known.get_or_insert(gap.created.elapsed());
        }
    }

    /// Starts whatever is missing of the agents and the route.
    fn attach(&mut self, pod: &Pod, instance: &Instance) -> Result<(), KubernetesError> {
        let (shared, node) = (Arc::clone(&self.shared), Arc::clone(&self.node));
        let Some(address) = pod.address() else { return Ok(()) };
        let direct = shared.kubectl.is_in_cluster().then_some(Route::Direct(address));
        let Some(setup) = &shared.agents else {
            let route = || {
                direct.unwrap_or(Route::PortForward(PortForward::new(&shared.kubectl, pod.name())))
            };
            // `port-forward` accepts a connection whether the pod does or not.
            let is_ready = pod.status(&node.selected.container)["ready"] == true;
            if is_ready || shared.kubectl.is_in_cluster() {
                node.state().route.get_or_insert_with(|| route().into());
            }
            return Ok(());
        };
        let lacks_processes = setup.has(AgentKind::Processes) && node.state().processes.is_none();
        if self.network.is_some() && !lacks_processes {
            return Ok(());
        }
        let is_wanted = || {
            let pod = node.watch.get(&instance.pod);
            let running = pod.and_then(|pod| pod.instance(&node.selected.container));
            running.as_ref() == Some(instance)
                && !shared.is_closed()
                && shared.lease.lost().is_none()
        };
        let mut direct = direct;
        for (kind, name) in setup.provide(instance, &node.selected.container)? {
            if kind == AgentKind::Network && self.network.is_some() {
                continue;
            }
            setup.await_start(&node.watch, pod.name(), &name, &is_wanted)?;
            let attached = Attached::start(&shared.kubectl, (pod.name(), &name), kind)?;
            if kind == AgentKind::Processes {
                self.adopt_processes(attached, instance)?;
                continue;
            }
            let route = direct.take().map_or_else(|| self.tunnel(pod, &name, address), Ok)?;
            shared.adopt_network_agent(node.id, &attached.agent)?;
            (self.network, node.state().route) = (Some(attached), Some(route.into()));
            self.record_gap(pod);
        }
        Ok(())
    }

    fn tunnel(
        &self,
        pod: &Pod,
        container: &str,
        address: std::net::IpAddr,
    ) -> Result<Route, KubernetesError> {
        let mode = format!("tunnel={address}");
        let (wire, process) =
            agents::exec(&self.shared.kubectl, (pod.name(), container), &mode, false)?;
        let tunnel =
            Tunnel::open(wire).map_err(|error| KubernetesError::Other(error.to_string()))?;
        Ok(Route::Tunnel { tunnel, _process: process })
    }

    fn adopt_processes(
        &self,
        attached: Attached,
        instance: &Instance,
    ) -> Result<(), KubernetesError> {
        self.shared.adopt_process_agent(&attached.agent, &instance.id)?;
        let clocks = self.node.state().clocks;
        for (which, clock) in [Which::All, Which::Wall].into_iter().zip(clocks) {
            if clock != Clock::default() {
                // Whether it has the clock is observed separately.
                let _ = attached.agent.set_clock(which, clock);
            }
        }
        self.node.state().processes = Some(attached.into());
        Ok(())
    }

    /// Says for how long a new pod may have escaped a fault of its links.
    fn record_gap(&mut self, pod: &Pod) {
        let Some(gap) = self.gap.take().filter(|_| self.shared.has_link_fault(self.node.id)) else {
            return;
        };
        let (known, whole) = (gap.until_known.unwrap_or_default(), gap.created.elapsed());
        let text = format!(
            "gap in a network fault: {} was replaced. Its peers cut it off {:.1} s after its \
             creation, and its own agent applied the fault after {:.1} s",
            pod.name(),
            known.as_secs_f64(),
            whole.as_secs_f64()
        );
        self.record(text);
    }

    fn accepts(&self, pod: &Pod) -> bool {
        let (port, route) = (self.node.ready_port, self.node.state().route.clone());
        let own_port = self.node.selected.own_port(port);
        let is_open =
            || self.node.relay.is_open(port) && route.is_some_and(|it| it.forward(own_port, None));
        (pod.is_ready() || !self.node.selected.must_be_ready) && (port == 0 || is_open())
    }

    /// An agent that is gone has lifted its faults, so the run cannot go on as if they held.
    fn check_connections(&mut self, pod: &Pod) -> Result<(), String> {
        let state = self.node.state();
        let is_connected = self.network.as_ref().is_none_or(|it| !it.agent.is_lost())
            && state.processes.as_ref().is_none_or(|it| !it.agent.is_lost())
            && state.route.as_ref().is_none_or(|route| !route.is_broken());
        if is_connected || pod.is_terminating() {
            return Ok(());
        }
        match self.disconnected_since.get_or_insert_with(Instant::now).elapsed() > STATUS_LAG {
            true => Err(format!(
                "the connection to the agent in {} was lost; check the API server",
                pod.name()
            )),
            false => Ok(()),
        }
    }
}

fn exit_of(pod: &Pod, container: &str) -> Death {
    let Some(ended) = pod.termination(container) else {
        return Death::without_status("deleted");
    };
    match ended["exitCode"].as_u64().unwrap_or_default() {
        _ if ended["reason"] == "OOMKilled" => {
            Death::without_status("killed for exceeding its memory limit")
        }
        code @ 129..160 => Death::by_signal(code as i32 - 128),
        code => Death::with_code(code as i32),
    }
}

impl Drop for Follower {
    /// The tunnel needs the agent's container to stay, until the run's keys are removed.
    fn drop(&mut self) {
        lock(&self.shared.retired).extend(self.network.take());
    }
}
