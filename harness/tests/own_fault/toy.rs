//! A fault for tests, which shows what one takes: this file and one line of a table.

use nemesis::fault::{Fault, Need, Victims};
use nemesis::registry::FaultType;

pub(crate) const NAP: FaultType =
    FaultType::new("nap", "A node takes a nap.", &[Need::Pause], |nodes, _| Fault::Pause {
        on: Victims::Nodes(nodes.to_vec()),
    });
