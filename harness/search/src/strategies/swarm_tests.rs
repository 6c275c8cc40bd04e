//! Tests of the swarm: every case can be run, what is pinned stays pinned, everything comes up.

use super::{case_seed, draw_case};
use harness_case::TestCase;
use harness_config::PartialSpec;
use harness_config::system_file::SystemUnderTest;
use nemesis::catalogue::FAULTS;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use targets_bundled::catalogue::{Target, target};
use targets_core::seed::Seed;

fn raft() -> &'static Target {
    target("raft").expect("it is bundled")
}

fn request(pinned: &PartialSpec, seed: u64) -> TestCase {
    let drawn = draw_case(SystemUnderTest::bundled(raft()), pinned, seed);
    drawn.unwrap_or_else(|error| panic!("seed {seed}: {error}"))
}

#[test]
fn every_case_can_be_run_and_every_fault_comes_up() {
    let mut seen = BTreeSet::new();
    let mut nodes = BTreeMap::new();
    let (mut calm, mut time_ms) = (0, 0);
    for index in 0..3000 {
        let seed = case_seed(7, index);
        let request = request(&PartialSpec::default(), seed);
        assert_eq!(request.seed.0, seed);
        let lease = request.options.contains(&("reads", "lease".to_owned()));
        assert!(!lease || request.faults.iter().all(|fault| fault.bounded_clocks()));
        seen.extend(request.faults.iter().map(|fault| fault.name));
        calm += usize::from(request.faults.is_empty());
        time_ms += request.spec.time.as_millis() as u64;
        *nodes.entry(request.spec.nodes).or_insert(0) += 1;
        request.planned().expect("its faults can be planned");
    }
    let survived = FAULTS.iter().filter(|entry| !entry.only_by_name);
    let all: BTreeSet<&str> = survived.map(|entry| entry.name).collect();
    assert_eq!(seen, all);
    assert!((30..300).contains(&calm), "{calm} cases without faults");
    assert_eq!(nodes.keys().copied().collect::<Vec<u8>>(), [1, 2, 3, 4, 5, 7]);
    assert!((15_000..30_000).contains(&(time_ms / 3000)), "the mean length of a run");
}

#[test]
fn what_is_pinned_stays_and_changes_nothing_else() {
    let pinned = PartialSpec {
        nodes: Some(4),
        clients: Some(3),
        rate: Some(Some(77)),
        faults: Some(vec!["kill".to_owned()]),
        options: Some(vec!["reads=lease".to_owned(), "snapshot-every=9".to_owned()]),
        time: Some(Duration::from_secs(12)),
        ..PartialSpec::default()
    };
    for index in 0..200 {
        let seed = case_seed(1, index);
        let (free, held) = (request(&PartialSpec::default(), seed), request(&pinned, seed));
        assert_eq!((held.spec.nodes, held.spec.clients, held.spec.rate), (4, 3, Some(77)));
        assert!(held.faults.iter().all(|fault| fault.name.starts_with("kill")));
        assert_eq!(held.config["log"]["snapshot_every_entries"], 9);
        assert!(held.options.contains(&("reads", "lease".to_owned())));
        assert_eq!(held.spec.time, Duration::from_secs(12));
        assert_eq!(held.spec.mix, free.spec.mix);
        assert_eq!(held.spec.op_timeout, free.spec.op_timeout);
        assert_eq!(held.spec.link_delay, free.spec.link_delay);
        let election = |request: &TestCase| request.config["log"]["election_timeout_ms"].as_u64();
        assert!(election(&held).is_some() && election(&held) == election(&free));
    }
}

#[test]
fn faults_that_need_many_nodes_are_pinned_only_to_clusters_that_have_them() {
    let faults = Some(vec!["partition-ring".to_owned()]);
    let pinned = PartialSpec { faults, ..PartialSpec::default() };
    for index in 0..500 {
        assert!(request(&pinned, case_seed(2, index)).spec.nodes >= 3);
    }
}

#[test]
fn a_case_depends_on_its_seed_alone() {
    let of = |index| request(&PartialSpec::default(), case_seed(5, index)).words();
    assert_eq!(of(3), of(3));
    assert_ne!(of(3), of(4));
    let seeds: BTreeSet<u64> = (0..20_000).map(|index| case_seed(5, index)).collect();
    assert_eq!(seeds.len(), 20_000);
    assert!(seeds.iter().all(|seed| *seed < 1 << 53));
}

#[test]
fn every_order_of_magnitude_is_as_likely() {
    let mut stream = Seed(1).stream("test");
    let drawn: Vec<u64> = (0..4000).map(|_| stream.spread(10, 160)).collect();
    assert!(drawn.iter().all(|number| (10..=160).contains(number)));
    let below_20 = drawn.iter().filter(|number| **number < 20).count();
    let above_80 = drawn.iter().filter(|number| **number > 80).count();
    assert!(below_20 > 600 && above_80 > 600, "{below_20} small, {above_80} large");
}

#[test]
fn default_is_the_usual_draw_and_an_exclusion_only_removes_from_it() {
    let names = |faults: Option<&str>, seed| {
        let faults = faults.map(|text| text.split(',').map(String::from).collect());
        let case = request(&PartialSpec { faults, ..PartialSpec::default() }, seed);
        Vec::from_iter(case.faults.iter().map(|fault| fault.name))
    };
    let mut removed = 0;
    for seed in 0..200 {
        let mut usual = names(None, seed);
        assert_eq!(names(Some("default"), seed), usual);
        removed += usual.extract_if(.., |name| name.starts_with("power")).count();
        assert_eq!(names(Some("default,-power"), seed), usual);
        assert_eq!(names(Some("-power"), seed), usual);
    }
    assert!(removed > 0);
}
