//! What clocks and disks that can fail cost a node. Nothing is asserted: machines differ.

use crate::cluster::{await_news, spec};
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};
use targets_core::environment::{Clock, Environment, NodeEvent};
use targets_core::links::NodeId;
use targets_core::protocol::Note;
use targets_linux::cluster::{ClusterSpec, Deployment, RealCluster};
use targets_linux::enclosure::Enclosed;
use targets_linux::local::Namespaces;

const FIRST: NodeId = NodeId(0);
const CALLS: u32 = 1_000_000;
const MEASURED: Duration = Duration::from_secs(2);

/// The node: says what a look at its clock costs, and how often a second it can write 4 KiB and
/// sync them, again and again.
pub(crate) fn serve() -> ExitCode {
    let mut log = OpenOptions::new().create(true).append(true).open("log").unwrap();
    loop {
        let since = Instant::now();
        for _ in 0..CALLS {
            std::hint::black_box(Instant::now());
        }
        let clock_ns = since.elapsed().as_nanos() / u128::from(CALLS);
        println!("{clock_ns} ns a look at the clock, {} synced writes/s", synced_writes(&mut log));
    }
}

fn synced_writes(log: &mut File) -> u64 {
    let (since, mut writes) = (Instant::now(), 0);
    while since.elapsed() < MEASURED {
        log.write_all(&[7; 4096]).unwrap();
        log.sync_data().unwrap();
        writes += 1;
    }
    (writes as f64 / since.elapsed().as_secs_f64()) as u64
}

fn said(line: &str) -> Option<NodeEvent> {
    Some(NodeEvent::Note(Note::Sometimes { place: line.to_owned().into() }))
}

/// Prints both costs with and without faults.
pub(crate) fn measure(enclosed: Enclosed, folder: &Path) {
    for (what, has_faults) in [("as it is", false), ("that can fail", true)] {
        let spec = ClusterSpec {
            args: vec!["--costs".into()],
            parse_status: said,
            ..spec(1, &folder.join(what))
        };
        let mut local = Namespaces::new(enclosed).build(spec).unwrap();
        if has_faults {
            local.follow_clocks();
            // An ordinary user may be denied /dev/fuse.
            if let Err(error) = local.add_disks() {
                println!("disk {what}: not measured: {error}");
                continue;
            }
        }
        local.start(FIRST).unwrap();
        let print = |local: &mut RealCluster, clock: &str| {
            // What was measured while the clock was set says nothing.
            await_news(local, FIRST);
            let NodeEvent::Note(Note::Sometimes { place }) = await_news(local, FIRST).what else {
                panic!("it died");
            };
            println!("disk {what}, clock {clock}: {place}");
        };
        print(&mut local, "true");
        if has_faults {
            local.set_clock(FIRST, &Clock { offset_ms: 100, ..Clock::default() }).unwrap();
            print(&mut local, "100 ms ahead");
            local.set_clock(FIRST, &Clock::default()).unwrap();
            std::thread::sleep(Duration::from_millis(200));
            local.set_clock(FIRST, &Clock::default()).unwrap();
            print(&mut local, "true again");
        }
    }
}
