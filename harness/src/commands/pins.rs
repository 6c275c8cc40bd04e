//! The flags that are the same in every case of a hunt, simulated or not.

use crate::cli::hunt::PinArgs;
use crate::hunt::swarm::Pinned;

pub(super) fn pinned(pins: &PinArgs) -> Pinned {
    let reads = pins.reads.iter().map(|reads| format!("reads={reads}"));
    Pinned {
        workload: pins.workload.clone(),
        nodes: pins.nodes,
        clients: pins.clients,
        rate: pins.rate,
        faults: pins.faults.clone(),
        options: pins.options.iter().cloned().chain(reads).collect(),
        run_time: pins.run_time,
    }
}
