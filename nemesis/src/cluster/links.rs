//! The layers that faults put on the links: set, probed, and cleared again.

use super::observe::{self, Observation, When};
use super::{Cluster, NodeState, RETRY_MS, Skip, Stage};
use targets_core::environment::{Crossing, EnvironmentError, Reason};
use targets_core::links::{Endpoint, Link, LinkMatrix};

/// How often a primitive that failed is tried at once.
const TRIES: u32 = 3;

/// When a link that passes a few more packets is looked at.
const COUNTDOWN_MS: u64 = 250;

/// The pause between two looks for an effect doubles so many times.
const DOUBLED_MAX: u32 = 4;

#[derive(Default)]
pub(super) struct LinkLayer {
    /// What a fault asks of the links now.
    pub(super) layer: Option<LinkMatrix>,
    /// What it asked of each link last, which is what has to be seen gone.
    touched: Option<LinkMatrix>,
    /// The system's packets on its links when it began, if it has to meet more.
    pub(super) traffic_baseline: Option<u64>,
    /// The first evidence that the system got past one of its cuts.
    pub(super) crossing: Option<Crossing>,
    pub(super) unseen: Option<Unseen>,
    /// How often its links were looked at in vain.
    pub(super) looks: u32,
}

/// An effect on links that was not seen yet. On a busy machine it may only show late.
#[derive(Debug)]
pub(super) struct Unseen {
    /// What is to be said before what was seen.
    words: String,
    last: Observation,
    /// When it is looked for again.
    next_ms: u64,
}

impl LinkLayer {
    /// Whether its links have been set and not been looked at on purpose.
    pub(super) fn awaits_first_look(&self) -> bool {
        self.unseen.is_some() && self.looks == 0
    }

    /// Between two layers of a script there is nothing to look at.
    pub(super) fn next_look_ms(&self) -> Option<u64> {
        self.layer.as_ref().and(self.unseen.as_ref()).map(|unseen| unseen.next_ms)
    }
}

impl Cluster<'_> {
    /// What all active faults together ask of the links.
    pub(crate) fn effective(&self) -> LinkMatrix {
        let clear = LinkMatrix::clear(self.environment.nodes());
        let layers = self.active.iter().filter_map(|active| active.links.layer.as_ref());
        layers.fold(clear, |matrix, layer| matrix.and(layer))
    }

    pub(super) fn apply_links(&mut self) -> Result<(), EnvironmentError> {
        self.outbox.is_stirred = true;
        let matrix = self.effective();
        let mut result = Ok(());
        for _ in 0..TRIES {
            result = self.environment.set_links(&matrix);
            if !matches!(result, Err(EnvironmentError::Failed { .. })) {
                break;
            }
        }
        result
    }

    /// `looks` says how often the same was looked for in vain.
    fn observe(&mut self, layer: &LinkMatrix, when: When, looks: u32) -> Observation {
        let effective = self.effective();
        let down: Vec<bool> = self.nodes.iter().map(|it| it.state != NodeState::Up).collect();
        let calm = self.options.calm_delay;
        let focus = observe::Focus {
            layer,
            effective: &effective,
            when,
            down: &down,
            wait: self.options.probe_wait + calm,
            calm_us: u32::try_from(calm.as_micros()).unwrap_or(u32::MAX),
            probes_max: self.environment.probes_max(),
            looks: looks + self.speed.as_ref().map_or(0, |it| it.doublings),
            budget: self.probing_budget(),
            in_real_time: self.environment.is_in_real_time(),
        };
        let mut seen = observe::observe(&mut self.environment, &focus);
        if let Some(speed) = &mut self.speed {
            speed.note_probes(looks, seen.confirmed);
        }
        if when == When::Installed {
            self.require_service_packets(layer, &mut seen);
        }
        seen
    }

    /// HTTP and most other protocols rely on TCP's checksum, so a client would record a flipped bit
    /// as the system's response. In some environments, no fault reaches the clients. Nothing if no
    /// link is left.
    pub(crate) fn spare_clients(&self, mut layer: LinkMatrix) -> Option<LinkMatrix> {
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

    /// The links of a layer on which its effect can show: both ends exist, and no cut hides it.
    pub(crate) fn visible_links(&self, layer: &LinkMatrix) -> Vec<(Endpoint, Endpoint)> {
        let effective = self.effective();
        let exists = |end: Endpoint| match end {
            Endpoint::Node(node) => self.state(node).is_alive(),
            Endpoint::Clients => true,
        };
        let visible = layer.touched().filter(|(from, to, link)| {
            let all = effective.link(*from, *to);
            exists(*from) && exists(*to) && (link.drop || link.hold || !(all.drop || all.hold))
        });
        visible.map(|(from, to, _)| (from, to)).collect()
    }

    /// Replaces the layer of a fault.
    pub(crate) fn set_layer(
        &mut self,
        id: u32,
        layer: Option<LinkMatrix>,
    ) -> Result<(), EnvironmentError> {
        if self[id].links.layer.is_some() {
            self.collect_crossings();
        }
        let nodes = self.environment.nodes();
        let touched = self[id].links.touched.get_or_insert_with(|| LinkMatrix::clear(nodes));
        for (from, to, link) in layer.iter().flat_map(LinkMatrix::touched) {
            *touched.link_mut(from, to) = *link;
        }
        self[id].links.layer = layer;
        self.apply_links()
    }

    /// Sets the only layer of a fault, and reports its effect once that is seen.
    pub(crate) fn install_layer(
        &mut self,
        id: u32,
        layer: LinkMatrix,
        text: &str,
    ) -> Result<(), Skip> {
        self[id].links.traffic_baseline = self.traffic_baseline(&layer);
        let counts_down = layer.touched().any(|(.., link)| link.passes.is_some());
        match self.set_layer(id, Some(layer)) {
            Err(error) => return self.report_error(id, text, &error),
            // Whoever looks uses up what may still pass: the cluster goes first.
            Ok(()) if counts_down => {
                let (words, next_ms) = (format!("{text}; "), self.now_ms + COUNTDOWN_MS);
                let last = Observation::unconfirmed("not looked at yet".to_owned());
                self[id].links.unseen = Some(Unseen { words, last, next_ms });
            }
            Ok(()) => self.look_for_effect(id, format!("{text}; ")),
        }
        Ok(())
    }

    /// A layer that could not be set may have had an effect, unless it is not supported.
    pub(super) fn report_error(
        &mut self,
        id: u32,
        text: &str,
        error: &EnvironmentError,
    ) -> Result<(), Skip> {
        if let EnvironmentError::Unsupported { .. } = error {
            return Err(Skip::new(Reason::Unsupported, error.to_string()));
        }
        self.report_result(id, Err(format!("{text}; {error}")));
        Ok(())
    }

    /// Looks whether the links do what this fault asks of them. What is not seen in real time is
    /// looked for again.
    pub(crate) fn look_for_effect(&mut self, id: u32, words: String) {
        let Some(layer) = self[id].links.layer.clone() else {
            return;
        };
        let last = self.observe(&layer, When::Installed, self[id].links.looks);
        // Each look takes longer than the one before; from the second on, so does the pause.
        let pause_ms = RETRY_MS << self[id].links.looks.saturating_sub(1).min(DOUBLED_MAX);
        self[id].links.looks += 1;
        let next_ms = self.now_ms + pause_ms;
        let decided = last.confirmed || !self.environment.is_in_real_time();
        self[id].links.unseen = Some(Unseen { words, last, next_ms });
        if decided {
            self.say_what_was_seen(id);
        }
    }

    /// Looks again for effects that have not been seen yet.
    pub(crate) fn look_for_effects(&mut self) {
        let now_ms = self.now_ms;
        self.for_each_fault(
            |it| {
                it.stage == Stage::Holding && it.links.next_look_ms().is_some_and(|ms| ms <= now_ms)
            },
            |cluster, id| {
                // Probes would only wait in vain, and delay other faults.
                let LinkLayer { layer, looks, .. } = &cluster[id].links;
                let is_hidden = cluster.speed.is_some()
                    && *looks > 0
                    && layer.as_ref().is_some_and(|layer| cluster.visible_links(layer).is_empty());
                if !is_hidden
                    && !cluster.defers_probes()
                    && let Some(unseen) = cluster[id].links.unseen.take()
                {
                    cluster.look_for_effect(id, unseen.words);
                }
            },
        );
    }

    /// Reports what was last seen of a fault on links, if that has not been said.
    pub(super) fn say_what_was_seen(&mut self, id: u32) {
        if let Some(Unseen { words, last, .. }) = self[id].links.unseen.take() {
            let text = format!("{words}{}", last.text);
            self.report_effect(id, last.confirmed, text, last.seen);
        }
    }

    pub(super) fn undo_links(&mut self, id: u32) -> Option<Observation> {
        self[id].links.layer = None;
        let touched: LinkMatrix = self[id].links.touched.clone()?;
        let looks = self[id].links.looks;
        self[id].links.looks += 1;
        if let Some(hub) = self.environment.events().filter(|_| looks == 0) {
            for (_, receiver, _) in touched.touched() {
                if let Endpoint::Node(node) = receiver {
                    hub.node_reconnects(node);
                }
            }
        }
        match self.apply_links() {
            Ok(()) => Some(self.observe(&touched, When::Undone, looks)),
            Err(error) => Some(Observation::unconfirmed(error.to_string())),
        }
    }
}
