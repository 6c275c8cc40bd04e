//! Applying faults: starting what is due, aiming at the leader, the steps of scripts.

use super::machines::Wishes;
use super::members::Changes;
use super::nodes::{NodeState, Taken};
use super::observe::{Observation, When};
use super::undo::describe;
use super::{
    Active, Aim, ELECTION_PATIENCE_MS, Engine, LEADER_PATIENCE_MS, Stage, Step, Unseen, action,
    vanishes,
};
use crate::fault::{Fault, NodeClock, Victims};
use crate::ledger::{LedgerError, Undo};
use crate::plan::PlannedFault;
use crate::script::deposed::Deposed;
use crate::script::members::Members;
use crate::script::rejoin::Rejoin;
use crate::script::storm::Storm;
use crate::script::{Action, Script, View};
use crate::shape::Shape;
use serde_json::{Map, Value, json};
use targets::environment::{Environment, EnvironmentError, Reason};
use targets::links::{Endpoint, Link, LinkMatrix, NodeId};

/// When a node of a script that did not start is tried again.
const RETRY_MS: u64 = 100;

/// When a link that passes a few more packets is looked at.
const COUNTDOWN_MS: u64 = 250;

/// The pause between two looks for an effect doubles so many times.
const DOUBLED_MAX: u32 = 4;

/// A fault that had to wait for others is still worth it for so long.
const HOLD_MS_MIN: u64 = 400;

/// A window that lies wholly within that of a fault that leaves no room is moved by so much at
/// most.
pub(super) const POSTPONE_MS_MAX: u64 = 5_000;

impl<E: Environment> Engine<E> {
    pub(super) fn start_due(&mut self) {
        while self.waiting.front().is_some_and(|planned| planned.start_ms <= self.now_ms) {
            let Some(planned) = self.waiting.pop_front() else {
                return;
            };
            let window = json!({ "window_ms": [planned.start_ms, planned.stop_ms] });
            self.begin(planned, window);
        }
    }

    /// Reports a fault as asked for, with `seen`, and lets it be applied if it can be.
    pub(super) fn begin(&mut self, mut planned: PlannedFault, seen: Value) {
        let when = seen["trigger"]["when"].as_str().map(|when| format!(" {when}"));
        let text = format!("{}{}", planned.does, when.unwrap_or_default());
        self.report_step(&planned, Step::Asked, text, seen);
        let obstacle = if planned.stop_ms <= self.now_ms {
            Some((Reason::OutOfTime, "its window was over before it could begin".to_owned()))
        } else {
            let is_uncounted = planned.does.counts_packets() && !self.environment.counts_packets();
            let missing = planned.does.missing(&self.environment.capabilities());
            missing
                .or_else(|| is_uncounted.then(|| "packets are not counted here".to_owned()))
                .map(|text| (Reason::Unsupported, text))
        };
        if let Some((reason, text)) = obstacle {
            return self.report_step(&planned, Step::Skipped, text, json!({ "reason": reason }));
        }
        let left_ms = planned.stop_ms - self.now_ms;
        let leader_until_ms = self.now_ms + LEADER_PATIENCE_MS.min(left_ms / 2);
        // What is left of the window has to be worth it.
        let latest_ms = planned.stop_ms - HOLD_MS_MIN.min(left_ms / 2);
        let mut aim =
            Aim { leader_until_ms, latest_ms, lot: None, crowded: false, length_ms: None };
        if self.roster.is_users_system && planned.does.needs_leader() {
            planned.stop_ms = self.now_ms + ELECTION_PATIENCE_MS;
            (aim.leader_until_ms, aim.length_ms) = (u64::MAX, Some(left_ms));
        }
        self.activate(planned, Stage::Aiming(aim));
    }

    pub(super) fn activate(&mut self, planned: PlannedFault, stage: Stage) {
        let at = self.active.partition_point(|active| active.planned.id < planned.id);
        let active = Active {
            planned,
            stage,
            layer: None,
            touched: None,
            wishes: Wishes::default(),
            touched_machines: Vec::new(),
            changes: Changes::default(),
            script: None,
            misses_leader: false,
            was_moved: false,
            failed_disk: None,
            intercepts: false,
            reported: false,
            is_confirmed: false,
            traffic_baseline: None,
            aimed: None,
            retry_ms: 0,
            unseen: None,
            looks: 0,
            entries: Vec::new(),
        };
        self.active.insert(at, active);
    }

    /// Installs faults that were waiting for a leader, or for others to make room for them.
    pub(super) fn aim_due(&mut self) {
        let aiming = self.active.iter().filter_map(|active| match active.stage {
            Stage::Aiming(aim) => Some((active.planned.id, aim)),
            _ => None,
        });
        for (id, aim) in aiming.collect::<Vec<_>>() {
            let Some(index) = self.index_of(id) else {
                continue;
            };
            let planned = self.active[index].planned.clone();
            let Some((mut fault, words)) = self.aim(index, &planned.does, aim) else {
                continue;
            };
            if self.now_ms < aim.latest_ms + POSTPONE_MS_MAX && self.would_not_be_felt(&fault) {
                let is_late = self.now_ms >= aim.latest_ms;
                let may_move = is_late && self.is_random(id);
                let Some(other) = may_move.then(|| self.on_another_clock(&fault)).flatten() else {
                    if let Stage::Aiming(aim) = &mut self.active[index].stage {
                        aim.crowded = true;
                    }
                    continue;
                };
                self.active[index].planned.does = other.clone();
                fault = other;
            }
            if let Some(length_ms) = aim.length_ms {
                self.active[index].planned.stop_ms = self.now_ms + length_ms;
            } else if aim.crowded {
                let stop_ms = self.now_ms + HOLD_MS_MIN;
                self.active[index].was_moved = true;
                self.active[index].planned.stop_ms = planned.stop_ms.max(stop_ms);
            }
            self.active[index].aimed = (fault != planned.does).then(|| fault.clone());
            self.install(id, &fault, &words);
        }
    }

    /// The fault with its leader named, and what to say about that; nothing while it is worth
    /// waiting for one.
    fn aim(&mut self, index: usize, fault: &Fault, aim: Aim) -> Option<(Fault, String)> {
        if !fault.needs_leader() {
            return Some((fault.clone(), String::new()));
        }
        self.active[index].misses_leader = self.running_leader().is_none();
        let (target, words) = match (self.running_leader(), aim.lot) {
            (Some((leader, term)), _) => (leader, format!("{leader} leads in term {term}; ")),
            (None, None) if self.now_ms < aim.leader_until_ms => return None,
            (None, lot) => {
                let node = lot.unwrap_or_else(|| self.by_lot());
                self.active[index].stage = Stage::Aiming(Aim { lot: Some(node), ..aim });
                (node, format!("no leader is known, {node} was chosen randomly; "))
            }
        };
        let mut fault = fault.aimed_at(target, self.environment.nodes());
        if let Fault::Partition(Shape::Split { other, .. }) = &mut fault {
            other.retain(|node| !self.roster.spared.contains(node));
        }
        Some((fault, words))
    }

    /// Whether other faults leave nothing for this one now: its nodes are dead or starting, and no
    /// other one runs that it could take instead; or every link that it would slow down is cut.
    /// They end, and its window may last longer than theirs.
    pub(super) fn would_not_be_felt(&self, fault: &Fault) -> bool {
        let stops = self.would_stop(fault);
        if !self.has_room_for(stops) && self.roster.max_down.is_some_and(|it| stops <= it.into()) {
            return true;
        }
        match fault {
            Fault::Kill { on: Victims::Nodes(nodes) }
            | Fault::Power { on: Victims::Nodes(nodes), .. }
            | Fault::Wipe { on: nodes } => {
                let alive = |node: &NodeId| {
                    matches!(self.state(*node), NodeState::Up | NodeState::Paused { .. })
                };
                !self.nodes.contains(&NodeState::Up) && !nodes.iter().any(alive)
            }
            Fault::Pause { .. } => !self.nodes.contains(&NodeState::Up),
            Fault::Clocks { clocks } | Fault::WallClocks { clocks } => {
                // A program that is being started has clocks that cannot be set yet.
                let starts = |node| matches!(self.state(node), NodeState::Starting { .. });
                // Real nodes can take so long to start that the fault before still has the clocks.
                let has_clocks = |other: &Active| {
                    matches!(other.stage, Stage::Holding)
                        && other.was_moved
                        && matches!(
                            other.planned.does,
                            Fault::Clocks { .. } | Fault::WallClocks { .. }
                        )
                        && self.is_random(other.planned.id)
                };
                clocks.iter().all(|one| self.has_no_clock(one.node) || starts(one.node))
                    || self.environment.is_in_real_time() && self.active.iter().any(has_clocks)
            }
            _ => fault.layer(self.environment.nodes()).is_some_and(|layer| {
                let others = self.effective();
                layer.touched().all(|(from, to, link)| {
                    let cut = |link: &Link| link.drop || link.hold;
                    !cut(link) && cut(others.link(from, to))
                })
            }),
        }
    }

    /// The same fault of a clock on a node that runs, by lot; nothing if none does.
    fn on_another_clock(&mut self, fault: &Fault) -> Option<Fault> {
        let (Fault::Clocks { clocks } | Fault::WallClocks { clocks }) = fault else {
            return None;
        };
        if !self.nodes.contains(&NodeState::Up) {
            return None;
        }
        let clocks = vec![NodeClock { node: self.by_lot(), ..*clocks.first()? }];
        Some(match fault {
            Fault::WallClocks { .. } => Fault::WallClocks { clocks },
            _ => Fault::Clocks { clocks },
        })
    }

    pub(super) fn by_lot(&mut self) -> NodeId {
        let all: Vec<NodeId> =
            self.all_nodes().filter(|it| !self.roster.spared.contains(it)).collect();
        let running: Vec<NodeId> =
            all.iter().copied().filter(|node| self.state(*node) == NodeState::Up).collect();
        let chosen = self.stream.pick(if running.is_empty() { &all } else { &running });
        *chosen.expect("a cluster has nodes")
    }

    fn install(&mut self, id: u32, fault: &Fault, words: &str) {
        let Some(index) = self.index_of(id) else {
            return;
        };
        if !self.has_room_for(self.would_stop(fault)) {
            let why = "more nodes would be down than max-down allows".to_owned();
            // A step of a scenario has to happen.
            let give_up = if self.is_random(id) { Self::leave_out } else { Self::skip };
            return give_up(self, id, Reason::MaxDown, why);
        }
        self.note_activity();
        let text = fault.to_string();
        if let Err(error) = self.write_undo(index, fault, &text) {
            self.skip(id, Reason::NotInjected, format!("not tried: {error}"));
            return;
        }
        self.active[index].stage = Stage::Holding;
        match fault {
            Fault::Kill { on: Victims::Nodes(nodes) } => {
                self.announce_kills(nodes, E::about_to_kill);
                let taken = self.take_some(id, nodes, Self::take_by_kill);
                self.report_taken(id, taken, words);
            }
            Fault::Power { on: Victims::Nodes(nodes), torn } => {
                self.announce_kills(nodes, E::about_to_power_off);
                let power = |engine: &mut Self, id, node| engine.take_by_power(id, node, *torn);
                let taken = self.take_some(id, nodes, power);
                self.report_taken(id, taken, words);
            }
            Fault::Pause { on: Victims::Nodes(nodes) } => {
                let taken = self.take_some(id, nodes, Self::take_by_pause);
                self.report_taken(id, taken, words);
            }
            Fault::Wipe { on } => {
                let taken = on.iter().map(|node| (*node, self.take_by_wipe(id, *node))).collect();
                self.report_taken(id, taken, words);
            }
            Fault::Rejoin { seed } => {
                self.active[index].script = Some(Script::Rejoin(Rejoin::new(*seed)));
            }
            Fault::ElectionStorm { seed } => {
                self.active[index].script = Some(Script::Storm(Storm::new(*seed)));
            }
            Fault::DeposedLeaders { seed } => {
                self.active[index].script = Some(Script::Deposed(Deposed::new(*seed)));
            }
            Fault::Members { play, seed } => {
                self.active[index].script = Some(Script::Members(Members::new(*play, *seed)));
            }
            Fault::Clocks { .. }
            | Fault::WallClocks { .. }
            | Fault::Disks { .. }
            | Fault::Pace { .. } => {
                self.install_machines(index, fault, words);
            }
            links => {
                let layer = links.layer(self.environment.nodes());
                match layer.map(|layer| self.spare_clients(layer)) {
                    Some(None) => self.leave_out(
                        id,
                        Reason::NoTarget,
                        "there is no link between nodes".to_owned(),
                    ),
                    layer => self.install_layer(index, layer.flatten(), &format!("{words}{text}")),
                }
            }
        }
    }

    /// HTTP and most other protocols rely on TCP's checksum, so a client would record a flipped bit
    /// as the system's response. In some environments, no fault reaches the clients. Nothing if no
    /// link is left.
    pub(super) fn spare_clients(&self, mut layer: LinkMatrix) -> Option<LinkMatrix> {
        let corrupts = layer.touched().any(|(.., link)| link.corrupt_ppm > 0);
        if !(self.roster.spares_clients || self.roster.is_users_system && corrupts) {
            return Some(layer);
        }
        for node in self.all_nodes().map(Endpoint::Node) {
            for (from, to) in [(Endpoint::Clients, node), (node, Endpoint::Clients)] {
                let link = layer.link_mut(from, to);
                let kept = if self.roster.spares_clients { Link::default() } else { *link };
                *link = Link { corrupt_ppm: 0, ..kept };
            }
        }
        let has_links = layer.touched().next().is_some();
        has_links.then_some(layer)
    }

    /// Lets the environment begin to kill several nodes at once.
    fn announce_kills(&mut self, nodes: &[NodeId], announce: fn(&mut E, &[NodeId])) {
        let mut alive = nodes.to_vec();
        let is_alive = |state| matches!(state, NodeState::Up | NodeState::Paused { .. });
        alive.retain(|node| is_alive(self.state(*node)));
        if alive.len() > 1 {
            announce(&mut self.environment, &alive);
        }
    }

    /// Takes these nodes. If not one of them is there to be taken, another is, by lot: a fault that
    /// was asked for should be felt, although one of another class came first.
    fn take_some(
        &mut self,
        id: u32,
        nodes: &[NodeId],
        take: impl Fn(&mut Self, u32, NodeId) -> Taken,
    ) -> Vec<(NodeId, Taken)> {
        let mut taken = Vec::new();
        for node in nodes {
            taken.push((*node, take(self, id, *node)));
        }
        let skipped = |(_, taken): &(NodeId, Taken)| matches!(taken, Taken::Skipped(_));
        // A step of a scenario means its own target.
        if self.is_random(id) && taken.iter().all(skipped) && self.nodes.contains(&NodeState::Up) {
            let other = self.by_lot();
            taken.push((other, take(self, id, other)));
        }
        taken
    }

    /// Everything that a replay needs to know, before anything is done.
    fn write_undo(&mut self, index: usize, fault: &Fault, text: &str) -> Result<(), LedgerError> {
        let mut vanish = true;
        if let Fault::Pause { .. } = fault {
            // All of them, since the lot may fall on any; to continue one that runs does no harm.
            for node in self.all_nodes() {
                if let Some(pid) = self.environment.orphan_pid(node) {
                    self.write_down(index, &format!("pause {node}"), Undo::resume(pid))?;
                    vanish = false;
                }
            }
        }
        if vanish { self.write_down(index, text, vanishes(fault)) } else { Ok(()) }
    }

    /// Takes back a fault that was not applied.
    pub(super) fn skip(&mut self, id: u32, reason: Reason, text: String) {
        if let Some(index) = self.index_of(id) {
            let active = self.close(index);
            self.report_step(&active.planned, Step::Skipped, text, json!({ "reason": reason }));
        }
    }

    /// Skips a fault that the cluster has nothing for. Unlike other skips, this does not make a run
    /// vacuous in which another fault was observed.
    pub(super) fn leave_out(&mut self, id: u32, reason: Reason, text: String) {
        if let Some(index) = self.index_of(id) {
            let active = self.close(index);
            self.report_step(
                &active.planned,
                Step::Skipped,
                text,
                json!({ "left_out": true, "reason": reason }),
            );
        }
    }

    pub(super) fn install_layer(&mut self, index: usize, layer: Option<LinkMatrix>, text: &str) {
        let id = self.active[index].planned.id;
        self.active[index].layer.clone_from(&layer);
        self.active[index].touched.clone_from(&layer);
        self.active[index].traffic_baseline =
            layer.as_ref().and_then(|it| self.traffic_baseline(it));
        match (self.apply_links(), layer) {
            (Err(EnvironmentError::Unsupported { what, reason }), _) => {
                self.active[index].layer = None;
                self.skip(id, Reason::Unsupported, format!("{what} cannot be done here: {reason}"));
            }
            (Err(error), _) => {
                self.report_effect(id, false, format!("{text}; {error}"), Value::Null);
            }
            // Whoever looks uses up what may still pass: the cluster goes first.
            (Ok(()), Some(layer)) if layer.touched().any(|(.., link)| link.passes.is_some()) => {
                let (words, next_ms) = (format!("{text}; "), self.now_ms + COUNTDOWN_MS);
                let (text, seen) = ("not looked at yet".to_owned(), Value::Null);
                let last = Observation { confirmed: false, text, seen };
                self.active[index].unseen = Some(Unseen { words, last, next_ms });
            }
            (Ok(()), Some(_)) => self.look_for_effect(index, format!("{text}; ")),
            (Ok(()), None) => self.skip(id, Reason::NoTarget, "it touches no link".to_owned()),
        }
    }

    /// Looks whether the links do what this fault asks of them. What is not seen in real time is
    /// looked for again.
    fn look_for_effect(&mut self, index: usize, words: String) {
        let Some(layer) = self.active[index].layer.clone() else {
            return;
        };
        let last = self.observe(&layer, When::Installed, self.active[index].looks);
        // Each look takes longer than the one before; from the second on, so does the pause.
        let pause_ms = RETRY_MS << self.active[index].looks.saturating_sub(1).min(DOUBLED_MAX);
        self.active[index].looks += 1;
        let next_ms = self.now_ms + pause_ms;
        let decided = last.confirmed || !self.environment.is_in_real_time();
        self.active[index].unseen = Some(Unseen { words, last, next_ms });
        if decided {
            self.say_what_was_seen(index);
        }
    }

    /// Looks again for effects that have not been seen yet.
    pub(super) fn look_for_effects(&mut self) {
        for index in 0..self.active.len() {
            if self.defers_probes() {
                return;
            }
            // Probes would only wait in vain, and delay other faults.
            let Active { layer, looks, unseen, .. } = &self.active[index];
            if self.schedule.is_some()
                && unseen.is_some()
                && *looks > 0
                && layer.as_ref().is_some_and(|layer| self.visible_links(layer).is_empty())
            {
                continue;
            }
            let active = &mut self.active[index];
            if let (Stage::Holding, Some(_)) = (&active.stage, &active.layer)
                && let Some(unseen) = active.unseen.take_if(|unseen| unseen.next_ms <= self.now_ms)
            {
                self.look_for_effect(index, unseen.words);
            }
        }
    }

    /// Reports what was last seen of a fault on links, if that has not been said.
    pub(super) fn say_what_was_seen(&mut self, index: usize) {
        if let Some(Unseen { words, last, .. }) = self.active[index].unseen.take() {
            let (id, text) = (self.active[index].planned.id, format!("{words}{}", last.text));
            self.report_effect(id, last.confirmed, text, last.seen);
        }
    }

    pub(super) fn report_effect(&mut self, id: u32, confirmed: bool, text: String, seen: Value) {
        let Some(index) = self.index_of(id) else {
            return;
        };
        // A script that also cuts links is in effect only when the cut is seen.
        if confirmed && self.active[index].unseen.is_some() {
            return;
        }
        (self.active[index].reported, self.active[index].unseen) = (true, None);
        let planned = self.active[index].planned.clone();
        let (step, mut seen) = match (confirmed, self.active[index].misses_leader) {
            (true, false) => (Step::Installed, seen),
            (true, true) => (Step::Indeterminate, json!({ "missed_leader": true, "effect": seen })),
            (false, _) => (Step::Indeterminate, seen),
        };
        if let Some(aimed) = &self.active[index].aimed {
            let mut action = action::of_fault(&planned.fault, aimed, self.environment.nodes());
            action.summary = Some(aimed.to_string());
            action::record(&action, &mut seen);
        }
        self.active[index].is_confirmed = step == Step::Installed;
        self.report_step(&planned, step, text, seen);
    }

    pub(super) fn report_taken(&mut self, id: u32, taken: Vec<(NodeId, Taken)>, words: &str) {
        let (mut told, mut seen) = (Vec::new(), Map::new());
        let (mut confirmed, mut tried) = (true, false);
        for (node, taken) in taken {
            let evidence = match taken {
                Taken::Confirmed(evidence) => {
                    tried = true;
                    let container = self.environment.container_name(node);
                    let container = container.map(|it| format!(" (container {it})"));
                    let container = container.unwrap_or_default();
                    told.push(format!("{node}{container} {}", describe(&evidence)));
                    json!(evidence)
                }
                Taken::Unconfirmed(reason, evidence) => {
                    (tried, confirmed) = (true, false);
                    told.push(reason);
                    json!(evidence)
                }
                Taken::Skipped(reason) => {
                    told.push(reason.clone());
                    json!({ "skipped": reason })
                }
            };
            seen.insert(node.to_string(), evidence);
        }
        let text = format!("{words}{}", told.join(", "));
        if tried {
            self.report_effect(id, confirmed, text, Value::Object(seen));
        } else {
            self.skip(id, Reason::NoTarget, text);
        }
    }

    /// One step of every script.
    pub(super) fn run_scripts(&mut self) {
        let running: Vec<u32> = self
            .active
            .iter()
            .filter(|active| active.script.is_some() && matches!(active.stage, Stage::Holding))
            .filter(|active| self.now_ms < active.planned.stop_ms || active.asks_nobody())
            .map(|active| active.planned.id)
            .collect();
        let elected = std::mem::take(&mut self.elected);
        for id in running {
            self.run_script(id, &elected);
        }
    }

    fn run_script(&mut self, id: u32, elected: &[(NodeId, u64)]) {
        let up: Vec<bool> = self.nodes.iter().map(|state| *state == NodeState::Up).collect();
        let leader = self.running_leader();
        let Some(index) = self.index_of(id) else {
            return;
        };
        let answers = std::mem::take(&mut self.active[index].changes.answers);
        let view = View { now_ms: self.now_ms, leader, elected, answers: &answers, up: &up };
        let script = self.active[index].script.as_mut().expect("it is one that has a script");
        let actions = script.step(&view);
        let mut failures = Vec::new();
        let (mut layered, mut killed) = (false, None);
        let mut victims: Vec<NodeId> = actions.iter().filter_map(Action::victim).collect();
        let mut dead: Vec<NodeId> = Vec::new();
        for action in actions {
            self.stirred = true;
            match action {
                Action::Links(layer) => {
                    layered |= layer.is_some();
                    self.touch(index, layer.as_ref());
                    self.active[index].layer = layer;
                    failures.extend(self.apply_links().err().map(|error| error.to_string()));
                }
                Action::Kill(node) => {
                    self.announce_kills(&std::mem::take(&mut victims), E::about_to_kill);
                    match self.take_by_kill(id, node) {
                        Taken::Unconfirmed(reason, _) => failures.push(reason),
                        Taken::Confirmed(seen) => killed = Some((node, seen)),
                        Taken::Skipped(_) => {}
                    }
                }
                Action::Ask(via, change) => failures.extend(self.ask(index, via, change).err()),
                Action::Start(node) => {
                    if self.state(node) == (NodeState::Dead { by: Some(id) }) {
                        dead.push(node);
                    }
                }
            }
        }
        if !dead.is_empty() {
            failures.extend(self.start(&dead));
            self.active[index].retry_ms = self.now_ms + RETRY_MS;
        }
        if !failures.is_empty() && !self.active[index].reported {
            self.report_effect(id, false, failures.join(", "), Value::Null);
        } else if layered && !self.active[index].reported {
            // A script is in effect when its first change of the links is seen to be.
            self.look_for_effect(index, String::new());
        } else if let (Some((node, seen)), false) = (killed, self.active[index].reported)
            && self.active[index].touched.is_none()
        {
            // One that leaves the links alone is in effect when it has killed somebody.
            self.report_taken(id, vec![(node, Taken::Confirmed(seen))], "");
        }
        self.restart_of_script(index);
    }

    /// Remembers every link that a script has touched, with what it last did to it.
    fn touch(&mut self, index: usize, layer: Option<&LinkMatrix>) {
        let clear = LinkMatrix::clear(self.environment.nodes());
        let touched = self.active[index].touched.get_or_insert(clear);
        for (from, to, link) in layer.into_iter().flat_map(LinkMatrix::touched) {
            *touched.link_mut(from, to) = *link;
        }
    }

    /// A script starts what it kills at once, so a node of its own that is dead did not come up.
    fn restart_of_script(&mut self, index: usize) {
        let id = self.active[index].planned.id;
        if self.now_ms < self.active[index].retry_ms {
            return;
        }
        let mut dead = self.owned_by(id);
        dead.retain(|node| self.state(*node).is_dead());
        if !dead.is_empty() {
            // Tried again later, and at the end of the script with a report.
            let _ = self.start(&dead);
            self.active[index].retry_ms = self.now_ms + RETRY_MS;
        }
    }
}
