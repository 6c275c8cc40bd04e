//! Every bundled system under every workload that fits it: the same seed gives the same history,
//! and clients are answered.

use crate::support::cases::{case_of, played};
use checkers_core::history::{EventType, Process};
use targets_bundled::catalogue::TARGETS;
use workloads::catalogue::that_fit;

#[test]
fn the_same_seed_gives_the_same_history_for_every_pair() {
    for target in TARGETS {
        for workload in that_fit(target) {
            let pair = format!("{} --workload {}", target.name, workload.name);
            let words = format!(
                "{pair} --on sim --seed 11 --time 6s --clients 6 --rate 60 \
                 --faults partition-halves,kill-one,lossy-all"
            );
            let (one, other) = (played(&case_of(&words)), played(&case_of(&words)));
            let (history, again) = (&one.recorded.history, &other.recorded.history);
            assert!(history.events() == again.events(), "{pair}");
            assert_eq!(one.places, other.places, "{pair}");
            let mut answered = history
                .events()
                .iter()
                .filter(|event| event.kind == EventType::Ok && event.process != Process::NEMESIS);
            assert!(answered.nth(50).is_some(), "{pair}: hardly anything was acknowledged");
        }
    }
}
