//! The moments at which faults have set the wall clocks of nodes.

use crate::words::seconds;
use serde::{Deserialize, Serialize};

/// A fault, or its end, has changed how far the wall clock of a node is ahead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockJump {
    pub node: String,
    /// The fault that has begun or ended.
    pub fault: u32,
    /// Just before the clock was set. A note counts it from the start of the main phase.
    pub time_ns: u64,
    /// The offsets that the faults ask for together, without any drift.
    pub from_ms: i64,
    pub to_ms: i64,
}

impl ClockJump {
    /// The key of a list of them in the evidence of a fault's note.
    pub const KEY: &str = "clock_jumps";

    /// `set back by 1.900 s`
    pub fn describe_change(&self) -> String {
        let direction = if self.to_ms < self.from_ms { "back" } else { "forward" };
        let distance_ns = self.to_ms.abs_diff(self.from_ms).saturating_mul(1_000_000);
        format!("set {direction} by {}", seconds(distance_ns))
    }

    /// `+1.900 s`
    pub fn describe_offset(&self) -> String {
        let sign = if self.to_ms < 0 { "−" } else { "+" };
        format!("{sign}{}", seconds(self.to_ms.unsigned_abs().saturating_mul(1_000_000)))
    }
}
