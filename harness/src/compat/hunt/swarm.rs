//! Random configurations: every flag of a run from one seed.

pub use harness_search::strategies::swarm::case_seed;

use harness_config::PartialSpec;
use harness_search::strategies::swarm::{draw, has_option};
use std::time::Duration;
use targets_systems::catalogue::{PlantedBug, Target};

/// What the user has decided for every case of a hunt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pinned {
    /// Nodes of the cluster.
    pub nodes: Option<u8>,
    /// Concurrent clients.
    pub clients: Option<u32>,
    /// Operations a second over all clients.
    pub rate: Option<u32>,
    /// Faults or groups of faults.
    pub faults: Option<Vec<String>>,
    /// `NAME=VALUE` options of the target; `reads` is one of them.
    pub options: Vec<String>,
    /// The length of the main phase.
    pub run_time: Option<Duration>,
    /// What clients do; what shows most of the target if it is not pinned.
    pub workload: Option<String>,
}

impl Pinned {
    pub(crate) fn to_settings(&self) -> PartialSpec {
        let Self { nodes, clients, rate, faults, options, run_time: time, workload } = self.clone();
        let (rate, options) = (rate.map(Some), Some(options));
        PartialSpec { nodes, clients, rate, faults, options, time, workload, ..Default::default() }
    }

    /// The same as words, for whoever compares or repeats them.
    pub fn words(&self) -> Vec<String> {
        let mut words = Vec::new();
        let mut flag = |name: &str, value: String| words.extend([format!("--{name}"), value]);
        if let Some(workload) = &self.workload {
            flag("workload", workload.clone());
        }
        if let Some(nodes) = self.nodes {
            flag("nodes", nodes.to_string());
        }
        if let Some(clients) = self.clients {
            flag("clients", clients.to_string());
        }
        if let Some(rate) = self.rate {
            flag("rate", rate.to_string());
        }
        if let Some(faults) = &self.faults {
            flag("faults", faults.join(","));
        }
        for option in &self.options {
            flag("set", option.clone());
        }
        if let Some(time) = self.run_time {
            flag("run-time", format!("{}ms", time.as_millis()));
        }
        words
    }
}

/// `tribunal run TARGET --on sim --seed CASE_SEED ...`: the case as journals store it.
pub fn words(
    target: &Target,
    bug: Option<&PlantedBug>,
    pinned: &Pinned,
    case_seed: u64,
) -> Vec<String> {
    let pinned = &pinned.to_settings();
    let args = draw(target, bug, pinned, case_seed);
    let has = |option| has_option(target, pinned, option);
    let millis = |duration: Duration| format!("{}ms", duration.as_millis());
    let micros = |(low, high): (u32, u32)| format!("{low}us..{high}us");
    let ((fewest, most), (read, write, cas)) = (args.ops_per_key, args.mix);
    let first = [
        ("on", Some("sim".to_owned())),
        ("seed", Some(case_seed.to_string())),
        ("bug", args.bug),
        ("workload", pinned.workload.clone()),
        ("nodes", Some(args.nodes.to_string())),
        ("clients", Some(args.clients.to_string())),
        ("rate", args.rate.map(|rate| rate.to_string())),
        ("keys", args.keys.map(|keys| keys.to_string())),
        ("ops-per-key", has("ops-per-key").then(|| format!("{fewest}..{most}"))),
        ("mix", has("mix").then(|| format!("{read},{write},{cas}"))),
        ("ask", Some(args.ask)),
        ("time", Some(millis(args.time))),
        ("op-timeout", Some(millis(args.op_timeout))),
        ("link-delay", Some(micros(args.link_delay))),
        ("sync-delay", Some(micros(args.sync_delay))),
    ];
    let options = args.options.into_iter().map(|option| ("set", Some(option)));
    let last = [
        ("faults", Some(args.faults.join(","))),
        ("fault-interval", args.fault_interval.map(millis)),
        ("fault-length", args.fault_length.map(millis)),
    ];
    let flags = first.into_iter().chain(options).chain(last);
    let flags = flags.filter_map(|(name, value)| Some([format!("--{name}"), value?])).flatten();
    ["tribunal", "run", target.name].map(str::to_owned).into_iter().chain(flags).collect()
}

#[cfg(test)]
#[path = "swarm_tests.rs"]
mod tests;
