//! Guided cases are valid, keep to the allowed faults, and have a bounded corpus.

use super::corpus::{ENTRIES_MAX, Input};
use super::link::{Link, Start, Target};
use super::{CaseDraft, Cause, Guided, Knowledge, Observation, PartialSpec, Seed, Strategy};
use crate::search::features;
use serde_json::json;
use std::collections::BTreeSet;

fn calibrated(system: &str, flags: &str) -> (Guided, Knowledge) {
    let given = PartialSpec::parse(flags.split(' ')).unwrap();
    let mut base =
        CaseDraft::parse(format!("{system} --on sim --faults none --seed 1").split(' ')).unwrap();
    base.spec.nodes = given.nodes.unwrap_or(3);
    let guided = Guided::new(&base, &base.clone().resolve().unwrap(), &given).unwrap();
    let knowledge = std::sync::Mutex::new(Knowledge::default());
    let profile = guided.calibrate(&|case, _| {
        let seen = Observation::simulate(case.clone(), &|| false)?.unwrap();
        guided.observe(&seen, &mut knowledge.lock().unwrap());
        Ok(Some(seen))
    });
    (guided, Knowledge { profile: profile.unwrap(), ..knowledge.into_inner().unwrap() })
}

fn scenarios(guided: &Guided, knowledge: &mut Knowledge, known: &[Cause]) -> Vec<String> {
    let case = |seed| guided.case(Seed(seed), knowledge, known).unwrap()?.spec.scenario;
    (0..100).filter_map(case).collect()
}

fn add_rename_at_startup(knowledge: &mut Knowledge) {
    let event = json!({"kind": "file", "is_after": false, "operation": "rename", "path": "a"});
    let rename = json!({"event": event, "while_starting": true, "times": 1});
    knowledge.coverage.add(&[serde_json::from_value(rename).unwrap()], &[], 0);
}

#[test]
fn every_cluster_size_gets_valid_scenarios_and_known_causes_are_mostly_avoided() {
    for nodes in [1, 2, 3, 5] {
        let (guided, mut knowledge) = calibrated("raft", &format!("--nodes {nodes}"));
        let [all, rest] = [&[][..], &[Cause::new("power-off", false)]].map(|known| {
            let cases = scenarios(&guided, &mut knowledge, known);
            assert!(cases.len() > 90, "{nodes} nodes");
            cases.iter().filter(|it| it.contains("power")).count()
        });
        assert!(3 * rest < all, "{nodes} nodes: {rest} of {all}");
    }
}

#[test]
fn a_corpus_brings_no_fault_that_the_hunt_does_not_allow() {
    let (guided, mut knowledge) = calibrated("raft", "--faults kill-one");
    let link = |fault: &str| Link {
        start: Start::Overlap,
        delay: 0,
        fault: fault.to_owned(),
        target: Target::All,
        length: 100,
    };
    let chain = ["kill", "kill", "wipe", "power-off", "kill all; wipe"].map(link).to_vec();
    for seed in 0..30 {
        let input = Input::new([seed; 6], vec![chain.clone()]);
        knowledge.corpus.add(input, &BTreeSet::new(), Vec::new());
    }
    let cases = scenarios(&guided, &mut knowledge, &[]);
    assert!(cases.len() > 90);
    for case in cases {
        assert!(!["wipe", "power", " all", "others"].iter().any(|it| case.contains(it)), "{case}");
        let is_kill = |step: &&str| step.contains("kill") && !step.contains("while starting");
        assert!(case.split("heal").all(|it| it.split(';').filter(is_kill).count() <= 1), "{case}");
    }
}

#[test]
fn random_log_text_fills_neither_the_corpus_nor_the_other_features() {
    let seen = |events, assertions: &[u32]| {
        let mut file = crate::run::trial::events::EventsFile::default();
        (file.events, file.satisfied_assertions) = (events, assertions.to_vec());
        BTreeSet::from_iter(features::of_events(&file))
    };
    let mut corpus = Knowledge::default().corpus;
    for case in 0..300 {
        let line = |line| {
            let event = json!({"kind": "log", "text": format!("{case} {line}")});
            serde_json::from_value(json!({"event": event, "while_starting": false, "times": 1}))
                .unwrap()
        };
        let features = seen((0..50).map(line).collect(), &[]);
        corpus.count(&features);
        corpus.add(Input::new([case; 6], Vec::new()), &features, Vec::new());
    }
    assert!(corpus.size().0 == ENTRIES_MAX && corpus.size().1 <= 4096);
    let assertion = seen(Vec::new(), &[7]);
    assert_eq!([corpus.count(&assertion), corpus.count(&assertion)], [true, false]);
}

#[test]
fn no_step_waits_for_an_election_unless_the_leader_is_known() {
    let (guided, mut knowledge) = calibrated("setnx-lock", "--nodes 3");
    assert!(knowledge.coverage.events.contains_key("after election"));
    for seed in 0..50 {
        guided.events.propose(Seed(seed), &mut knowledge, &[]).unwrap();
    }
    assert!(scenarios(&guided, &mut knowledge, &[]).len() > 90);
}

#[test]
fn one_case_crashes_a_rare_recovery_at_each_of_its_file_events() {
    let (guided, mut knowledge) = calibrated("raft", "--nodes 3");
    let rename = |file| {
        let event = json!({"kind": "file", "is_after": false, "operation": "rename", "path": file});
        serde_json::from_value(json!({"event": event, "while_starting": true, "times": 1})).unwrap()
    };
    knowledge.coverage.add(&Vec::from_iter(('a'..='t').map(rename)), &[], 0);
    let cases = scenarios(&guided, &mut knowledge, &[]);
    for nodes in ["", " on the same nodes"] {
        let has_all = |steps: &&String| {
            ('a'..='t').all(|file| steps.contains(&format!("rename {file}{nodes} while")))
        };
        assert!(cases.iter().filter(has_all).count() >= 5, "{nodes}");
    }
}

#[test]
fn rare_events_do_not_crowd_out_the_write_path_of_a_single_node() {
    let (guided, mut knowledge) = calibrated("raft", "--nodes 1 --faults kill");
    let write = |file, times| {
        let event = json!({"kind": "file", "is_after": false, "operation": "write", "path": file});
        let count =
            json!({"event": event, "while_starting": false, "times": times, "bursts": times});
        serde_json::from_value(count).unwrap()
    };
    knowledge.coverage.add(&Vec::from_iter(('a'..='y').map(|file| write(file, 1))), &[], 1000);
    (0..50).for_each(|_| knowledge.coverage.add(&[write('z', 5)], &[], 1000));
    let cases = scenarios(&guided, &mut knowledge, &[]);
    assert!(cases.iter().filter(|it| it.contains("write z on any")).count() > 50);
}

#[test]
fn a_node_with_subscribers_catches_up_without_a_crash() {
    let (mut guided, mut knowledge) = calibrated("raft", "--nodes 3");
    add_rename_at_startup(&mut knowledge);
    guided.has_subscriptions = true;
    let mut count = 0;
    for seed in 0..100 {
        let Some(case) = guided.case(Seed(seed), &mut knowledge, &[]).unwrap() else { continue };
        if guided.pending()[0].1.keeps_subscriptions {
            let steps = case.spec.scenario.unwrap();
            assert!(!steps.contains("rename"), "{steps}");
            count += 1;
        }
    }
    assert!(count >= 5, "{count}");
}

#[test]
fn the_quorum_is_swapped_at_a_file_event_only_if_a_majority_may_crash() {
    let swap = "kill a minority for [^;]+; wait [^;]+; [^;]+ on another node within [^;]+ then \
                kill for 20ms; kill the others";
    let swap = regex::Regex::new(swap).unwrap();
    let [allowed, forbidden] = ["--faults kill", "--faults kill-one"].map(|flags| {
        let (guided, mut knowledge) = calibrated("raft", flags);
        scenarios(&guided, &mut knowledge, &[])
    });
    assert!(allowed.iter().filter(|it| swap.is_match(it)).count() >= 3, "{allowed:#?}");
    assert!(forbidden.iter().all(|it| !it.contains("the others") && !it.contains("minority")));
}

#[test]
fn the_quorum_is_swapped_while_a_node_catches_up() {
    let swap = "kill n3 for [^;]+; wait [^;]+; kill a minority for [^;]+; before rename a on n3 \
                while starting within [^;]+ then kill for 20ms; kill the others";
    let (guided, mut knowledge) = calibrated("raft", "--faults kill");
    (0..10).for_each(|_| add_rename_at_startup(&mut knowledge));
    knowledge.coverage.events.retain(|_, stats| stats.while_starting);
    let cases = scenarios(&guided, &mut knowledge, &[]).join("\n");
    assert!(regex::Regex::new(swap).unwrap().is_match(&cases), "{cases}");
}

#[test]
fn nodes_that_start_together_lose_power_only_if_all_may() {
    for (faults, is_allowed) in [("kill,power", true), ("kill,power,-power-all", false)] {
        let (guided, mut knowledge) = calibrated("raft", &format!("--faults {faults}"));
        add_rename_at_startup(&mut knowledge);
        let cases = scenarios(&guided, &mut knowledge, &[]).join(";");
        let is_at_startup = |step: &str| step.contains("starting") && step.contains("power-off");
        assert_eq!(cases.split(';').any(is_at_startup), is_allowed, "{faults}");
    }
}
