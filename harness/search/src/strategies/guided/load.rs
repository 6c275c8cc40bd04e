//! The requests and the cluster of a guided case. Pure.

use super::corpus::{Input, Load};
use super::ideas::{Idea, Ideas};
use crate::case::TestCase;
use crate::exit::Failure;
use crate::search::profile::Profile;
use crate::search::strategies::draw::{CaseTemplate, Focus};
use crate::search::strategies::swarm::weighted;
use std::time::Duration;
use targets::catalogue::Interface;
use targets::seed::Seed;

/// A time-out is at least so many times the slowest operation of the calibration.
const TIMEOUT_FACTOR: u64 = 8;

/// A case with the load of this input and no faults.
pub(super) fn apply(
    input: &Input,
    template: &CaseTemplate,
    profile: &Profile,
    ideas: Ideas,
) -> Result<TestCase, Failure> {
    let [system, rates, clients, requests, values, nodes] = input.load.map(|it| Seed(it.into()));
    let usual = template.draw_load(system, Focus::AllFaults).resolve()?;
    let mut draft = usual.draft();
    let spec = &mut draft.spec;

    let mut stream = rates.stream("rates");
    if input.is_catch_up || input.swaps_quorum() {
        spec.rate = Some(stream.spread(120, 400) as u32);
    } else if ideas.has(Idea::Bursts) {
        // Operations take most of the CPU time of a cluster, so few cases get many.
        let (low, high) = weighted(&mut stream, &[(3, (40, 120)), (1, (120, 400))]);
        let rate = stream.spread(low, high) as u32;
        spec.rate = Some(rate);
        spec.idle_rate = Some(10 + rate / 8);
    }
    // Clients that wait for a node that is away observe nothing.
    let mut stream = clients.stream("clients");
    let shortest_ms = profile.slowest_operation_ms.map(|ms| (TIMEOUT_FACTOR * ms).max(200));
    let usual_ms = spec.op_timeout.as_millis() as u64;
    if let Some(shortest_ms) = shortest_ms.filter(|ms| *ms < usual_ms && has_cheap_clients(&usual))
    {
        spec.clients = stream.spread(8, 32) as u32;
        spec.op_timeout = Duration::from_millis(stream.spread(shortest_ms, usual_ms));
    }
    let mut stream = requests.stream("requests");
    if usual.workload.has("keys") {
        // Among few keys, a lost write is soon overwritten.
        let fewest = if input.swaps_quorum() { 16 } else { 1 };
        spec.keys = Some(stream.spread(fewest, 24) as u32);
    }
    if usual.workload.has("mix") {
        let mostly_writes = (1, 2, 1);
        let mixes = [(2, spec.mix), (2, (6, 1, 1)), (1, mostly_writes)];
        if input.is_catch_up {
            spec.mix = mostly_writes;
        } else if !input.swaps_quorum() {
            spec.mix = weighted(&mut stream, &mixes);
        }
    }
    // A compaction cancels the watches of a node that has fallen behind.
    let is_drawn = |option: &String| !template.options.spec.options.contains(option);
    if input.keeps_subscriptions
        && let Some(option) = spec.options.iter_mut().find(|it| it.starts_with("compactions="))
        && is_drawn(option)
    {
        "compactions=few".clone_into(option);
    }
    let mut stream = values.stream("values");
    if stream.below(4) == 0 && usual.supports_value_size() {
        spec.value_size = profile.draw_value_sizes(&mut stream);
    }
    let sizes = usual.system.node_counts();
    if let Some(size) = nodes.stream("nodes").pick(&sizes) {
        spec.nodes = *size;
    }
    // A workload may need more keys or other operations.
    Ok(template.admission.admit(draft).unwrap_or(usual))
}

/// A client program is a process, and the other workloads of a user's system may block by design.
fn has_cheap_clients(case: &TestCase) -> bool {
    case.system.configuration.map(|it| &it.description.client).is_none_or(|client| {
        !client.has("program")
            && client.timeout.is_none()
            && case.workload.interface == Interface::Kv
    })
}

/// The time that chains are scaled to. It is sometimes longer than the measured failover, since a
/// system has other time-outs than that of its elections.
pub(super) fn failover_ms([_, rates, ..]: Load, profile: &Profile) -> u64 {
    let mut stream = Seed(rates.into()).stream("pace");
    let percent = if stream.below(10) == 0 { stream.spread(150, 400) } else { 100 };
    profile.measured_failover_ms() * percent / 100
}
