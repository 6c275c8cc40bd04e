//! Disks that lose what was not synced, under a program that knows nothing of them.

use crate::cluster::{await_news, shell, with_disks};
use std::fs;
use std::path::Path;
use targets_core::environment::Death;
use targets_core::environment::{Disk, Environment, NodeEvent};
use targets_core::links::NodeId;
use targets_linux::cluster::{ClusterSpec, RealCluster};
use targets_linux::enclosure::Enclosed;

const FIRST: NodeId = NodeId(0);

/// Syncs the first line that it writes, and not the second; later it copies what it finds.
const PROGRAM: &str = "
    if [ -d data ]; then
        cat data/log > found
    else
        mkdir data
        echo one > data/log
        sync data/log
        echo two >> data/log
        echo three > data/other
    fi
    echo serving
    exec sleep 1000";

fn start(local: &mut RealCluster) {
    local.start(FIRST).unwrap();
    assert_eq!(await_news(local, FIRST).what, NodeEvent::Serving);
}

pub(crate) fn a_power_failure_takes_what_was_not_synced(enclosed: Enclosed, folder: &Path) {
    let mut local = with_disks(enclosed, shell(1, folder, PROGRAM));
    let read = |name: &str| fs::read_to_string(folder.join("nodes/n1").join(name)).ok();
    start(&mut local);
    local.kill(FIRST).unwrap();
    start(&mut local);
    assert_eq!(read("found").as_deref(), Some("one\ntwo\n"), "a dead process loses nothing");
    local.power_off(FIRST, None).unwrap();
    assert_eq!(read("data/log").as_deref(), Some("one\n"));
    assert_eq!((read("data/other"), read("found")), (None, None));
    start(&mut local);
    assert_eq!(read("found").as_deref(), Some("one\n"), "the node sees what is left");
    drop(local);
    let left: Vec<_> = fs::read_dir(folder.join("nodes")).unwrap().collect();
    assert_eq!(left.len(), 1, "nothing is left beside the node's folder");
}

pub(crate) fn a_disk_that_lies_loses_what_was_synced(enclosed: Enclosed, folder: &Path) {
    let mut local = with_disks(enclosed, shell(1, folder, PROGRAM));
    local.set_disk(FIRST, &Disk { lies: true, ..Disk::default() }).unwrap();
    start(&mut local);
    assert!(folder.join("nodes/n1/data/log").exists());
    local.power_off(FIRST, None).unwrap();
    // The data directory itself is always durable.
    assert_eq!(folder.join("nodes/n1/data").read_dir().expect("a directory").count(), 0);
}

/// Says whether there is room for a line, and whether all lines can be read.
const LOOKS: &str = "
    { echo line >> log; } 2> /dev/null && room=fits || room=full
    cat log > /dev/null 2>&1 && read=readable || read=unreadable
    echo $room, $read
    exec sleep 1000";

pub(crate) fn a_full_disk_and_unreadable_blocks(enclosed: Enclosed, folder: &Path) {
    let parse_status = |line: &str| Some(NodeEvent::Died(Death::without_status(line)));
    let spec = shell(1, folder, LOOKS);
    let mut local = with_disks(enclosed, ClusterSpec { parse_status, ..spec });
    let works = Disk::default();
    for (disk, wanted) in [
        (works, "fits, readable"),
        (Disk { is_full: true, ..works }, "full, readable"),
        (Disk { corrupt_ppm: 1_000_000, ..works }, "fits, unreadable"),
        (works, "fits, readable"),
    ] {
        local.set_disk(FIRST, &disk).unwrap();
        local.start(FIRST).unwrap();
        let heard = await_news(&mut local, FIRST).what;
        assert_eq!(heard, NodeEvent::Died(Death::without_status(wanted)), "{disk:?}");
        local.kill(FIRST).unwrap();
    }
}
