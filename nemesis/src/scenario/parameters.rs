//! The words for the parameters of faults, which both the parser and [`super::describe`] use.
//!
//! Each stands for a field of the stored form of a fault, which releases keep stable.

use crate::fault::{Fault, NodeClock};
use crate::registry;
use serde_json::{Value, json};
use std::ops::RangeInclusive;
use targets_core::environment::{Clock, Disk};
use targets_core::links::{Link, NodeId};
use targets_core::seed::Seed;

/// Enough nodes for any fault to be drawn.
const TEMPLATE_NODES: u8 = 5;

/// A clock in nanoseconds must not overflow.
const OFFSET_MS_MAX: f64 = 50.0 * 365.0 * 86.4e6;
const U32_MAX: f64 = u32::MAX as f64;

/// The field with one part for each node, in a fault of clocks.
pub(super) const PARTS: &str = "clocks";

pub(super) struct Parameter {
    pub(super) word: &'static str,
    path: &'static [&'static str],
    pub(super) kind: Kind,
}

pub(super) enum Kind {
    Nodes,
    Flag,
    Word(&'static str),
    Count,
    Quantity(Quantity),
}

pub(super) struct Quantity {
    /// Each suffix with its multiple of the stored unit, in ascending order.
    units: &'static [(&'static str, f64)],
    range: RangeInclusive<f64>,
    pub(super) expected: &'static str,
}

const MILLISECONDS: &[(&str, f64)] = &[("ms", 1.0), ("s", 1e3), ("m", 6e4), ("h", 3.6e6)];
const PERCENT: &[(&str, f64)] = &[("%", 1e4)];

/// Probes wait for a delay, and no other step is taken meanwhile.
const DELAY: Kind =
    quantity(&[("us", 1.0), ("ms", 1e3), ("s", 1e6)], 0.0..=1e7, "a duration of up to 10s");
const OFFSET: Kind = quantity(
    MILLISECONDS,
    -OFFSET_MS_MAX..=OFFSET_MS_MAX,
    "a duration of up to 50 years, such as 25h or -500ms",
);
const PERIOD: Kind = quantity(MILLISECONDS, 1.0..=3.6e9, "a duration from 1ms to 1000h");
const SHARE: Kind = quantity(PERCENT, 0.0..=1e6, "a share from 0% to 100%");
const DRIFT: Kind = quantity(PERCENT, -999_999.0..=1e9, "a percentage above -100%, such as 5%");
const RATE: Kind = quantity(
    &[("B/s", 1.0), ("KB/s", 1e3), ("MB/s", 1e6)],
    1.0..=U32_MAX,
    "a rate from 1B/s to 4000MB/s",
);

const fn quantity(
    units: &'static [(&'static str, f64)],
    range: RangeInclusive<f64>,
    expected: &'static str,
) -> Kind {
    Kind::Quantity(Quantity { units, range, expected })
}

const fn parameter(word: &'static str, path: &'static [&'static str], kind: Kind) -> Parameter {
    Parameter { word, path, kind }
}

const PARAMETERS: &[Parameter] = &[
    parameter("on", &["on"], Kind::Nodes),
    parameter("on", &["node"], Kind::Nodes),
    parameter("one-side", &["one"], Kind::Nodes),
    parameter("bridged-by", &["bridge"], Kind::Nodes),
    parameter("other-side", &["other"], Kind::Nodes),
    parameter("ring-order", &["order"], Kind::Nodes),
    parameter("direction", &["direction"], Kind::Word("`deaf` or `mute`")),
    parameter("delay", &["link", "delay_us"], DELAY),
    parameter("jitter", &["link", "jitter_us"], DELAY),
    parameter("loss", &["link", "loss_ppm"], SHARE),
    parameter("duplication", &["link", "duplicate_ppm"], SHARE),
    parameter("reordering", &["link", "reorder_ppm"], SHARE),
    parameter("corruption", &["link", "corrupt_ppm"], SHARE),
    parameter("bandwidth", &["link", "rate_bytes_per_s"], RATE),
    parameter("cut-after", &["link", "passes"], Kind::Count),
    parameter("cut-after", &["after"], Kind::Count),
    parameter("drop", &["link", "drop"], Kind::Flag),
    parameter("hold", &["link", "hold"], Kind::Flag),
    parameter("offset", &["clock", "offset_ms"], OFFSET),
    parameter("drift", &["clock", "rate_ppm"], DRIFT),
    parameter("strobe", &["clock", "strobe", "ahead_ms"], PERIOD),
    parameter("period", &["clock", "strobe", "period_ms"], PERIOD),
    parameter("sync-delay", &["disk", "sync_delay_us"], DELAY),
    parameter("write-errors", &["disk", "write_error_ppm"], SHARE),
    parameter("read-errors", &["disk", "corrupt_ppm"], SHARE),
    parameter("full", &["disk", "is_full"], Kind::Flag),
    parameter("ignored-syncs", &["disk", "lies"], Kind::Flag),
    parameter("majority-damage", &["disk", "spares_no_majority"], Kind::Flag),
    parameter("crash", &["crash"], Kind::Word("`never`, `first` or `last`")),
    parameter("delay", &["step_us"], DELAY),
    parameter("mode", &["play"], Kind::Word("`calm`, `churn` or `minority`")),
    parameter("seed", &["seed"], Kind::Count),
    parameter("seed", &["torn"], Kind::Count),
];

impl Quantity {
    pub(super) fn parse(&self, word: &str) -> Option<i64> {
        let word = word.to_ascii_lowercase();
        let scaled = self.units.iter().find_map(|(suffix, scale)| {
            Some(word.strip_suffix(&suffix.to_ascii_lowercase())?.parse::<f64>().ok()? * scale)
        })?;
        // A fault that is rounded to nothing would test nothing.
        let is_lost = scaled != 0.0 && scaled.round() == 0.0;
        (self.range.contains(&scaled.round()) && !is_lost).then_some(scaled.round() as i64)
    }

    /// In the unit that gives the shortest text.
    fn print(&self, value: f64) -> String {
        let texts =
            self.units.iter().rev().map(|(suffix, scale)| format!("{}{suffix}", value / scale));
        texts
            .min_by_key(|it| (it.trim_start_matches('-').starts_with("0."), it.len()))
            .unwrap_or_default()
    }
}

impl Parameter {
    /// Those that a fault has, or one part of a fault of clocks.
    pub(super) fn all_of(part: &Value) -> Vec<&'static Self> {
        PARAMETERS.iter().filter(|it| part.get(it.path[0]).is_some()).collect()
    }

    pub(super) fn get<'a>(&self, part: &'a Value) -> &'a Value {
        self.path.iter().fold(part, |value, field| &value[field])
    }

    pub(super) fn set(&self, part: &mut Value, new: Value) {
        // Either half of a strobe may come first.
        if self.path.contains(&"strobe") && self.get(part).is_null() {
            part["clock"]["strobe"] = json!({ "ahead_ms": 1000, "period_ms": 1000 });
        }
        *self.path.iter().fold(part, |value, field| &mut value[field]) = new;
    }

    /// Whether a step has to give it, since the template has arbitrary nodes there.
    pub(super) fn is_required(&self, template: &Value) -> bool {
        matches!(self.kind, Kind::Nodes) && !self.get(template).is_string()
    }

    pub(super) fn print(&self, part: &Value) -> String {
        let value = self.get(part);
        let text = match &self.kind {
            Kind::Nodes => print_nodes(value),
            Kind::Flag => if *value == true { "yes" } else { "no" }.to_owned(),
            Kind::Word(_) => value.as_str().unwrap_or_default().to_owned(),
            Kind::Count => value.to_string(),
            Kind::Quantity(quantity) => quantity.print(value.as_f64().unwrap_or_default()),
        };
        format!("{} {text}", self.word)
    }
}

fn print_nodes(value: &Value) -> String {
    match value {
        Value::Number(index) => NodeId(index.as_u64().unwrap_or_default() as u8).to_string(),
        Value::Array(nodes) => Vec::from_iter(nodes.iter().map(print_nodes)).join(" "),
        Value::Object(tagged) => tagged.values().map(print_nodes).collect(),
        _ if value == "leader" => "the leader".to_owned(),
        _ => "all".to_owned(),
    }
}

/// The stored form of the fault of this name, without its random amounts.
pub(super) fn template(name: &str) -> Option<Value> {
    let nodes = Vec::from_iter((0..TEMPLATE_NODES).map(NodeId));
    let mut fault = registry::find(name)?.entry()?.draw(&nodes, &mut Seed(0).stream("template"));
    match &mut fault {
        Fault::Links { link, .. } => {
            *link = Link { drop: link.drop, hold: link.hold, ..Link::default() }
        }
        Fault::Disks { disk, .. } => {
            *disk = Disk { is_full: disk.is_full, lies: disk.lies, ..Disk::default() }
        }
        Fault::Clocks { clocks } | Fault::WallClocks { clocks } => {
            *clocks = vec![NodeClock { node: NodeId(0), clock: Clock::default() }];
        }
        Fault::AnswersLost { after: amount, .. } | Fault::Pace { step_us: amount, .. } => {
            *amount = 0;
        }
        Fault::Power { torn, .. } => *torn = None,
        _ => {}
    }
    Some(json!(fault))
}

/// The objects that hold the parameters of a fault.
pub(super) fn parts(fault: &Value) -> &[Value] {
    fault[PARTS].as_array().map_or(std::slice::from_ref(fault), Vec::as_slice)
}
