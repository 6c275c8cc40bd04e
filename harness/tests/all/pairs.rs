//! Every bundled system under every workload that fits it: the same seed gives the same history,
//! and clients are answered.

use checkers_core::history::{EventType, Process};
use harness::case::{Case, from_words};
use harness::runner::simulated::{Simulated, play};
use harness_case::cli;
use harness_config::terminal::progress::Progress;
use harness_run::runner::recorder::Recorder;
use targets_systems::catalogue::TARGETS;
use workloads::catalogue::that_fit;

fn played(words: &str) -> Simulated {
    let words: Vec<String> = words.split_whitespace().map(str::to_owned).collect();
    let case = Case::of(from_words(&words).expect("a run")).expect("a case");
    let recorder = Recorder::in_memory(case.request.args.nodes);
    let mut silent = Progress::new(cli::Progress::None);
    play(&case, recorder, None, &|| false, &mut silent).expect("it can be played")
}

#[test]
fn the_same_seed_gives_the_same_history_for_every_pair() {
    for target in TARGETS {
        for workload in that_fit(target) {
            let pair = format!("{} --workload {}", target.name, workload.name);
            let words = format!(
                "tribunal run {pair} --on sim --seed 11 --time 6s --clients 6 --rate 60 \
                 --faults partition-halves,kill-one,lossy-all"
            );
            let (one, other) = (played(&words), played(&words));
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
