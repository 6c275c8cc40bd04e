//! The links between hosts, as the controller sees them.
//!
//! Each host decides about the packets that come to it, and about those that go to the clients.
//! All of them change their links at the same moment, which the controller translates into the time
//! of each host's own clock.

use super::crossings::{Owner, Passage, Port, is_of_service};
use super::line::Line;
use super::pod::PodAgent;
use super::probes::Probes;
use super::words::{Answer, Arrival, Counted, Links, Order, ear_of};
use crate::{Host, Hosts};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_core::environment::{Crossing, LinkCounters, LinkSeen};
use targets_core::links::{Endpoint, Link, LinkMatrix, NodeId};
use targets_linux::relays::{Call, Member, Outsider, Parties, separates_nodes};
use targets_linux::sys::monotonic_ns;

/// Links change so long after all hosts have been told.
const AGREED_AFTER: Duration = Duration::from_millis(60);

/// How often hosts are asked for their addresses during a fault.
const ADDRESSES_EVERY: Duration = Duration::from_millis(100);

/// How often a host is asked for the time. The quickest answer is the best one.
const LOOKS_AT_CLOCK: u32 = 7;

/// A probe between hosts may take at least so long.
const PROBE_WAIT_LEAST: Duration = Duration::from_millis(100);

/// How often hosts are asked what has come.
const ASK_EVERY: Duration = Duration::from_millis(5);

/// The same for pods, where every question passes through the API server.
const ASK_PODS_EVERY: Duration = Duration::from_millis(30);

#[derive(Debug)]
pub struct Network {
    /// A pod has none while it is being replaced.
    lines: Vec<Option<Arc<Line>>>,
    /// Whether the nodes are existing pods.
    has_pods: bool,
    /// The addresses that each node has reported, after the one at which the run reaches it.
    addresses: Vec<Vec<IpAddr>>,
    /// The controller's addresses, as the hosts see them.
    client_addresses: Vec<IpAddr>,
    /// The links while any has a fault, and when the hosts were last asked for their addresses.
    faulty_links: Option<(LinkMatrix, Instant)>,
    /// Where each host hears probes; nothing where clients come by a tunnel.
    ears: Vec<Option<SocketAddr>>,
    probes: Probes,
    round: u64,
    /// By host, what its clock is ahead of ours; nothing before it was looked at.
    ahead_ns: Vec<Option<i64>>,
    /// By position of both ends, as far as it was last asked.
    counters: Vec<Counted>,
}

impl Network {
    /// The links between these hosts, which the lines lead to.
    pub(crate) fn new(lines: Vec<Arc<Line>>, hosts: &Hosts) -> io::Result<Self> {
        let ear = |host: &Host| host.clients().and_then(|_| ear_of(host.address, host.port));
        let (lines, ears) =
            (lines.into_iter().map(Some).collect(), hosts.hosts.iter().map(ear).collect());
        let addresses = hosts.hosts.iter().map(|host| vec![host.address]).collect();
        let client_addresses = hosts.hosts.iter().filter_map(Host::clients).collect();
        let of_pods = Self::of_pods(hosts.hosts.len())?;
        Ok(Self { lines, ears, has_pods: false, addresses, client_addresses, ..of_pods })
    }

    /// The links between so many pods, which have neither an agent nor an address yet.
    pub fn of_pods(nodes: usize) -> io::Result<Self> {
        Ok(Self {
            lines: vec![None; nodes],
            has_pods: true,
            addresses: Vec::new(),
            client_addresses: Vec::new(),
            faulty_links: None,
            ears: vec![None; nodes],
            probes: Probes::open(0, nodes as u8, nodes as u8)?,
            round: 0,
            ahead_ns: vec![None; nodes],
            counters: vec![Counted::default(); (nodes + 1) * (nodes + 1)],
        })
    }

    pub fn set_agent(&mut self, node: NodeId, agent: Option<&PodAgent>) {
        let at = usize::from(node.0);
        (self.lines[at], self.ahead_ns[at]) = (agent.map(|it| Arc::clone(&it.line)), None);
    }

    /// The agents learn them with the next links.
    pub fn set_addresses(&mut self, addresses: Vec<Vec<IpAddr>>) {
        self.addresses = addresses;
    }

    /// Asks the hosts for all their addresses, which a failover may have moved.
    fn learn_addresses(&mut self) -> Result<(), String> {
        let answers = Result::<Vec<_>, _>::from_iter(self.ask_all(|_| Order::ListAddresses))?;
        for (known, answer) in self.addresses.iter_mut().zip(answers) {
            if let Some(Answer::Addresses(addresses)) = answer {
                known.truncate(1);
                known.extend(addresses);
            }
        }
        Ok(())
    }

    /// The addresses that stand for each node. One that several hosts have, such as that of a
    /// container bridge, stands for none of them.
    fn distinct_addresses(&self) -> Vec<Vec<IpAddr>> {
        let has_one_host = |address: &&IpAddr| {
            self.addresses.iter().filter(|it| it.contains(address)).count() == 1
        };
        let of_node = |all: &Vec<IpAddr>| {
            let distinct = all.iter().skip(1).filter(has_one_host);
            all.first().into_iter().chain(distinct).copied().collect()
        };
        self.addresses.iter().map(of_node).collect()
    }

    /// Extends the current faults to the addresses that hosts have gained since they began.
    pub(crate) fn follow_addresses(&mut self) -> Result<(), String> {
        let is_due = |(_, asked): &&mut (_, Instant)| asked.elapsed() >= ADDRESSES_EVERY;
        let Some((matrix, asked)) = self.faulty_links.as_mut().filter(is_due) else {
            return Ok(());
        };
        *asked = Instant::now();
        let (matrix, before) = (matrix.clone(), self.addresses.clone());
        self.learn_addresses()?;
        if self.addresses == before {
            return Ok(());
        }
        // The next call then finds the same change.
        self.set(&matrix).inspect_err(|_| self.addresses = before)
    }

    /// A host that does not answer is reported as lost.
    pub(crate) fn take_crossings(&mut self) -> Vec<Crossing> {
        let matrix = self.faulty_links.as_ref().map(|(matrix, _)| matrix);
        let relayed = matrix.map_or_default(|it| self.take_relayed_crossings(it, &[]));
        [self.take_direct_crossings(), relayed].concat()
    }

    /// See [`targets_linux::relays`]. `matrix` has the current links.
    pub fn take_relayed_crossings(
        &self,
        matrix: &LinkMatrix,
        outsiders: &[Outsider],
    ) -> Vec<Crossing> {
        let mut members = Vec::new();
        let answers = self.ask_all(|_| Order::TakeCalls);
        for (host, (answer, addresses)) in
            answers.into_iter().zip(self.distinct_addresses()).enumerate()
        {
            let mut calls = match answer {
                Ok(Some(Answer::Calls(calls))) => calls,
                _ => Vec::new(),
            };
            calls.iter_mut().for_each(|it| it.shift(-self.ahead_ns[host].unwrap_or(0)));
            let endpoint = Endpoint::Node(NodeId(host as u8));
            members.push(Member { endpoint, addresses, published: Vec::new(), calls });
        }
        members.push(Member {
            endpoint: Endpoint::Clients,
            addresses: self.client_addresses.clone(),
            published: Vec::new(),
            calls: Vec::new(),
        });
        let crossings = Parties { members: &members, outsiders }.crossings(matrix);
        // Finding owners is slow, and all of a pod belongs to its node.
        if crossings.is_empty() || self.has_pods {
            return crossings;
        }
        self.forget_calls_of_other_programs(&mut members);
        Parties { members: &members, outsiders }.crossings(matrix)
    }

    fn forget_calls_of_other_programs(&self, members: &mut [Member]) {
        let caller = |call: &Call| (call.flow.protocol, call.flow.from.port());
        let ports = members.iter().enumerate().flat_map(|(host, member)| {
            member.calls.iter().filter(|it| !it.is_incoming).map(move |it| (host, caller(it)))
        });
        let owners = self.find_owners(&Vec::from_iter(ports));
        for (host, member) in members.iter_mut().enumerate() {
            let is_foreign =
                |it: &Call| owners.get(&(host, caller(it))) == Some(&Owner::OtherProgram);
            member.calls.retain(|it| it.is_incoming || !is_foreign(it));
        }
    }

    /// See [`super::crossings`].
    fn take_direct_crossings(&mut self) -> Vec<Crossing> {
        // The receiver of a flow may have gained its address since the hosts were last asked.
        let told = self.addresses.clone();
        let _ = self.learn_addresses();
        let addresses = self.distinct_addresses();
        self.addresses = told;
        let mut flows = Vec::new();
        for (host, answer) in self.ask_all(|_| Order::TakePassedFlows).into_iter().enumerate() {
            let Ok(Some(Answer::Flows(passed))) = answer else { continue };
            for (passage, flow) in passed {
                let receives = |to: &usize| {
                    *to != host
                        && (flow.to.ip().is_multicast() || addresses[*to].contains(&flow.to.ip()))
                };
                match passage {
                    Passage::Received(from) => flows.push((from, host, flow)),
                    Passage::Sent => {
                        flows.extend(
                            (0..addresses.len()).filter(receives).map(|to| (host, to, flow)),
                        );
                    }
                }
            }
        }
        let ends = flows.iter().flat_map(|(from, to, it)| {
            [(*from, (it.protocol, it.from.port())), (*to, (it.protocol, it.to.port()))]
        });
        let owners = self.find_owners(&Vec::from_iter(ends));
        let owner = |host, port| owners.get(&(host, port)).copied().unwrap_or(Owner::Nobody);
        flows.retain(|(from, to, it)| {
            is_of_service(
                it,
                owner(*from, (it.protocol, it.from.port())),
                owner(*to, (it.protocol, it.to.port())),
            )
        });
        let endpoint = |position| Endpoint::at(position, self.lines.len());
        flows
            .iter()
            .map(|(from, to, flow)| Crossing {
                from: endpoint(*from),
                to: endpoint(*to),
                path: flow.to_string(),
                relay: None,
            })
            .collect()
    }

    /// The owners of these ports, each of the host at some position.
    fn find_owners(&self, ports: &[(usize, Port)]) -> BTreeMap<(usize, Port), Owner> {
        let mut owners = BTreeMap::new();
        if ports.is_empty() {
            return owners;
        }
        let of_host = |host: usize| ports.iter().copied().filter(move |it| it.0 == host);
        let answers =
            self.ask_all(|host| Order::FindOwners(of_host(host).map(|it| it.1).collect()));
        for (host, answer) in answers.into_iter().enumerate() {
            if let Ok(Some(Answer::Owners(found))) = answer {
                owners.extend(of_host(host).zip(found));
            }
        }
        owners
    }

    /// Gives every agent its order, and then waits for one answer after the other. A pod may go at
    /// any time, and then has no answer, like a host without power.
    fn ask_all(&self, order: impl Fn(usize) -> Order) -> Vec<Result<Option<Answer>, String>> {
        let lines = self.lines.iter().enumerate();
        let told: Vec<_> = lines
            .map(|(at, it)| it.as_ref().map(|it| (it, it.is_suspended(), it.tell(order(at)))))
            .collect();
        let answers = told.into_iter().map(|told| {
            let Some((line, was_off, told)) = told else { return Ok(None) };
            match told.and_then(super::line::Answering::wait) {
                Err(_) if was_off || self.has_pods && line.lost().is_some() => Ok(None),
                answer => answer.map(Some),
            }
        });
        answers.collect()
    }

    /// Sets all links at once.
    pub fn set(&mut self, matrix: &LinkMatrix) -> Result<(), String> {
        self.refuse_tunnels(matrix)?;
        self.look_at_clocks()?;
        let is_clear = matrix.touched().next().is_none();
        self.faulty_links = None;
        if !is_clear && !self.has_pods {
            self.faulty_links = Some((matrix.clone(), Instant::now()));
            self.learn_addresses()?;
        }
        let at_ns = monotonic_ns() + AGREED_AFTER.as_nanos() as u64;
        let addresses = self.distinct_addresses();
        let answers = self.ask_all(|at| {
            let me = Endpoint::Node(NodeId(at as u8));
            let from = matrix.endpoints().map(|from| match from == me {
                true => Link::default(),
                false => *matrix.link(from, me),
            });
            let peers = matrix.endpoints().filter(|it| self.has_pods && *it != Endpoint::Clients);
            let is_cut_off = matrix.touched().any(|(from, _, link)| from == me && link.drop);
            let links = Links {
                from: from.collect(),
                to_clients: *matrix.link(me, Endpoint::Clients),
                to: peers
                    .map(|to| if to == me { Link::default() } else { *matrix.link(me, to) })
                    .collect(),
                addresses: addresses.clone(),
                reported_addresses: (is_cut_off && !self.has_pods)
                    .then(|| self.addresses[at].clone()),
                separates_nodes: separates_nodes(matrix),
            };
            let at_ns = at_ns.saturating_add_signed(self.ahead_ns[at].unwrap_or(0));
            Order::SetLinks { at_ns, links }
        });
        // All hosts are waited for, also when one has failed: the others have changed their links.
        // A lost host clears its links by itself.
        let matters = |(_, line): &(_, &Option<Arc<Line>>)| {
            !is_clear || line.iter().all(|it| it.lost().is_none())
        };
        answers
            .into_iter()
            .zip(&self.lines)
            .filter(matters)
            .try_for_each(|(answer, _)| answer.map(drop))?;
        if is_clear { self.count().or(Ok(())) } else { self.count() }
    }

    /// Clients that come by a tunnel have no packets of their own.
    fn refuse_tunnels(&self, matrix: &LinkMatrix) -> Result<(), String> {
        for (at, ear) in self.ears.iter().enumerate() {
            let node = Endpoint::Node(NodeId(at as u8));
            let is_clear = matrix.link(Endpoint::Clients, node).is_clear()
                && matrix.link(node, Endpoint::Clients).is_clear();
            if ear.is_none() && !is_clear {
                let name = self.lines[at].as_ref().map_or("a pod", |line| &line.name);
                return Err(format!(
                    "clients reach {name} only through its SSH session, which faults never affect"
                ));
            }
        }
        Ok(())
    }

    fn look_at_clocks(&mut self) -> Result<(), String> {
        for (line, ahead_ns) in self.lines.iter().zip(&mut self.ahead_ns) {
            let Some(line) = line.as_ref().filter(|it| !it.is_suspended()) else { continue };
            if !line.take_reboot() && ahead_ns.is_some() {
                continue;
            }
            let mut best = (u64::MAX, 0);
            for _ in 0..LOOKS_AT_CLOCK {
                let asked_ns = monotonic_ns();
                let there_ns = match line.ask(Order::Now) {
                    Ok(Answer::Now(there_ns)) => there_ns,
                    Err(why) if !self.has_pods => return Err(why),
                    _ => continue,
                };
                let took_ns = monotonic_ns() - asked_ns;
                let here_ns = asked_ns + took_ns / 2;
                best = best.min((took_ns, there_ns.wrapping_sub(here_ns).cast_signed()));
            }
            *ahead_ns = Some(best.1);
        }
        Ok(())
    }

    fn count(&mut self) -> Result<(), String> {
        let side = self.lines.len() + 1;
        let mut sums = vec![Counted::default(); side * side];
        for (node, answer) in self.ask_all(|_| Order::CountLinks).into_iter().enumerate() {
            let Some(Answer::Counters(counters)) = answer? else { continue };
            for (way, counted) in counters.into_iter().enumerate().take(2 * side) {
                // After the ways from everybody comes that to the clients, then those of a pod.
                let (from, to) = match way.checked_sub(side) {
                    None => (way, node),
                    Some(0) => (node, side - 1),
                    Some(peer) => (node, peer - 1),
                };
                sums[from * side + to].add(counted);
            }
        }
        self.counters = sums;
        Ok(())
    }

    /// What a link has handled when it was last asked.
    pub fn counters(&self, from: Endpoint, to: Endpoint) -> LinkCounters {
        self.counted(from, to).all
    }

    pub fn service_packets(&self, from: Endpoint, to: Endpoint) -> u64 {
        self.counted(from, to).of_service
    }

    fn counted(&self, from: Endpoint, to: Endpoint) -> Counted {
        let nodes = self.lines.len();
        self.counters[from.position(nodes) * (nodes + 1) + to.position(nodes)]
    }

    /// Sends probes over every link, and says what has come within the wait.
    pub(crate) fn probe(&mut self, count: u32, wait: Duration) -> Result<Vec<LinkSeen>, String> {
        self.look_at_clocks()?;
        self.round += 1;
        let (round, nodes) = (self.round, self.lines.len());
        let deadline = Instant::now() + wait.max(PROBE_WAIT_LEAST);
        // Hosts learn from ours where the clients are.
        let mut sent = vec![self.probes.send(round, count, &self.ears)];
        for answer in self.ask_all(|_| Order::Probe { round, count }) {
            sent.push(match answer? {
                Some(Answer::Sent(by_host)) => by_host,
                Some(_) => return Err("the agent returned no probe count".to_owned()),
                None => Vec::new(),
            });
        }
        // The clients are the last position.
        sent.rotate_left(1);
        let mut heard;
        loop {
            heard = self.heard(round)?;
            let arrived: usize = heard.iter().map(Vec::len).sum();
            let expected: u32 = sent.iter().flatten().sum();
            if arrived >= expected as usize || Instant::now() >= deadline {
                break;
            }
            std::thread::sleep(if self.has_pods { ASK_PODS_EVERY } else { ASK_EVERY });
        }
        self.count()?;
        let mut seen = Vec::new();
        for from in 0..=nodes {
            for to in (0..=nodes).filter(|to| *to != from) {
                let sent = sent[from].get(to).copied().unwrap_or(0);
                let mut link = self.seen((from, to), sent, &heard[to]);
                let host = from.min(to);
                if from.max(to) == nodes && self.ears[host].is_none() {
                    // Its clients come by the session, over which it has just answered.
                    (link.sent, link.arrived) = (1, 1);
                }
                seen.push(link);
            }
        }
        Ok(seen)
    }

    /// What everybody has heard, by position.
    fn heard(&self, round: u64) -> Result<Vec<Vec<Arrival>>, String> {
        let mut heard = Vec::new();
        for answer in self.ask_all(|_| Order::Heard { round }) {
            heard.push(match answer? {
                Some(Answer::Heard(arrivals)) => arrivals,
                Some(_) => return Err("the agent returned no probe results".to_owned()),
                None => Vec::new(),
            });
        }
        heard.push(self.probes.heard(round));
        Ok(heard)
    }

    fn seen(&self, (from, to): (usize, usize), sent: u32, heard: &[Arrival]) -> LinkSeen {
        let ahead_ns = |at: usize| self.ahead_ns.get(at).copied().flatten().unwrap_or(0);
        let between_ns = ahead_ns(to) - ahead_ns(from);
        let of_link = heard.iter().filter(|arrival| usize::from(arrival.from) == from);
        let took_us = |arrival: &Arrival| {
            u32::try_from((arrival.took_ns - between_ns).max(0) / 1000).unwrap_or(u32::MAX)
        };
        let mut delays: Vec<u32> = of_link.map(took_us).collect();
        delays.sort_unstable();
        LinkSeen {
            from: Endpoint::at(from, self.lines.len()),
            to: Endpoint::at(to, self.lines.len()),
            sent,
            arrived: delays.len() as u32,
            delay_us: delays.get(delays.len() / 2).copied(),
        }
    }
}
