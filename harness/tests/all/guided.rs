//! The guided strategy and its corpus.

use crate::support::{tribunal, words};
use std::fs;

const HUNT: &str = "--strategy guided --threads 1 --workload register";

#[test]
fn a_guided_hunt_finds_a_bug_that_needs_faults_and_its_run_replays() {
    let directory = tempfile::tempdir().unwrap();
    let hunt = format!("hunt raft --bug early-ack --seeds 300 {HUNT}");
    for command in [hunt.as_str(), "replay latest"] {
        let (code, text) = tribunal(directory.path(), &words(command));
        assert_eq!(code, 1, "{text}");
    }
}

#[test]
fn a_corpus_reaches_other_shards_and_a_foreign_or_damaged_one_is_skipped() {
    let directory = tempfile::tempdir().unwrap();
    let hunt = |flags: &str| {
        let command = format!("hunt {flags} --seeds 10 --corpus corpus {HUNT}");
        let (code, text) = tribunal(directory.path(), &words(&command));
        assert_eq!(code, 0, "{text}");
        text
    };
    let empty = "cases read from the corpus: 0";
    assert!(hunt("raft --shard 1/2").contains(empty));
    fs::write(directory.path().join("corpus/torn.corpus.json"), "{\"format\":1,").unwrap();
    let text = hunt("raft --shard 2/2");
    assert!(!text.contains(empty) && text.contains("skipped: it is damaged"), "{text}");
    let text = hunt("multipaxos");
    assert!(text.contains(empty) && text.contains("another system, raft"), "{text}");
}
