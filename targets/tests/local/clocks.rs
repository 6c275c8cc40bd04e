//! Clocks of a node, of what it starts, and of nobody else.

use crate::cluster::{await_news, await_true, shell};
use crate::missing::exit_if_missing;
use std::fs;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};
use targets_core::environment::{Clock, Environment, NodeEvent};
use targets_core::links::NodeId;
use targets_linux::cluster::Deployment;
use targets_linux::enclosure::Enclosed;
use targets_linux::local::Namespaces;
use test_support::prerequisite::Prerequisite;

const FIRST: NodeId = NodeId(0);
const HOUR_S: u64 = 3600;

/// Writes down what another program, which it starts, reads from its clock.
const PROGRAM: &str = "date +%s > seen; echo serving; exec sleep 1000";

fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()
}

pub(crate) fn what_a_node_starts_has_its_clocks_from_the_start(enclosed: Enclosed, folder: &Path) {
    let spec = shell(1, folder, PROGRAM);
    let namespaces = Namespaces::new(enclosed);
    exit_if_missing(Prerequisite::Clocks, namespaces.capabilities().clock.err());
    let mut local = namespaces.build(spec).unwrap();
    local.follow_clocks();
    let ahead = Clock { offset_ms: HOUR_S as i64 * 1000, ..Clock::default() };
    let mut start = |clock: &Clock| {
        local.set_wall_clock(FIRST, clock).unwrap();
        local.start(FIRST).unwrap();
        assert_eq!(await_news(&mut local, FIRST).what, NodeEvent::Serving);
        // Neither clock can be read during the node's exec, which may fall between the two reads.
        let ahead_ns = Some(clock.offset_ms * 1_000_000);
        await_true("both clocks are seen", || {
            (local.wall_clock_ahead_ns(FIRST), local.clock_ahead_ns(FIRST)) == (ahead_ns, Some(0))
        });
        assert_eq!(local.clock_remark(FIRST), None);
        local.kill(FIRST).unwrap();
        let seen = fs::read_to_string(folder.join("nodes/n1/seen")).unwrap();
        seen.trim().parse::<u64>().unwrap()
    };
    let before = now_s();
    assert!(start(&ahead) >= before + HOUR_S, "it began at the true time");
    assert!(now_s() < before + HOUR_S, "nobody else's clock is changed");
    assert!(start(&Clock::default()) < before + HOUR_S, "and it is true again");
}
