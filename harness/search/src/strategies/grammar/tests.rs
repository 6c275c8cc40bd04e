//! What the grammar can draw, and what it never does.

use super::dimensions::{Aftermath, Data, Dimension, Effect, Ending, Load, Span, Trigger, Victim};
use super::writer::Choice;
use super::{
    CaseDraft, Cause, Form, Grammar, Knowledge, PartialSpec, Profile, ROWS, Seed, Strategy,
};
use super::{Proposal, WorkList};
use crate::analysis::observation::Observation;
use crate::strategies::corpus::Corpus;
use harness_case::TestCase;
use harness_config::system_file::SystemUnderTest;
use harness_run::executor::outcome::CaseOutcome;
use harness_run::trial::events::EventsFile;
use harness_run::verdict::injected::TimedStep;
use nemesis::scenario::Scenario;
use serde_json::json;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Debug;
use targets_core::events::{Event, EventCount};

const SYSTEM: &str = "[system]\nname = 'kv'\nstart = './kv'\nnodes = 3\n\
                      [client]\netcd = 'http://{ip}:2379'\nfunctions = ['read', 'write', 'cas']\n\
                      [checks]\nmajority = true\n";

thread_local! {
    /// For each fault of the last case, the values of all dimensions.
    static DRAWN: RefCell<Vec<[String; 9]>> = const { RefCell::new(Vec::new()) };
}

pub(super) fn note_drawn(choices: &[Choice], case: (Load, Data, Aftermath, Ending)) {
    let values = |it: &Choice| {
        let values: [&dyn Debug; 9] = [
            &it.trigger,
            &it.delay,
            &it.effect,
            &it.victim,
            &it.length,
            &case.0,
            &case.1,
            &case.2,
            &case.3,
        ];
        values.map(|it| format!("{it:?}"))
    };
    DRAWN.set(choices.iter().map(values).collect());
}

/// A calibrated hunt of a cluster with frequent syncs, a rare rename, and a read at startup.
fn calibrated(flags: &str) -> (Grammar, Knowledge) {
    calibrated_with("", flags)
}

fn calibrated_with(table: &str, flags: &str) -> (Grammar, Knowledge) {
    let file = tempfile::Builder::new().suffix(".toml").tempfile().unwrap();
    std::fs::write(&file, [SYSTEM, table].concat()).unwrap();
    let system = SystemUnderTest::find_unambiguous(file.path().to_str().unwrap()).unwrap();
    let given = PartialSpec::parse(flags.split_whitespace()).unwrap();
    let base = CaseDraft::merge(
        system,
        PartialSpec { faults: Some(vec!["none".into()]), ..given.clone() },
    )
    .unwrap();
    let case = base.clone().resolve().unwrap();
    let grammar = Grammar::new("mixed", &base, &case, &given).unwrap();

    let mut seen = EventsFile::default();
    let supported = nemesis::registry::all().iter().filter(|it| case.why_never(it).is_none());
    seen.supported_faults = supported.map(|fault| fault.name.to_owned()).collect();
    let mut profile = Profile::new(&case, &grammar.faults, &seen, true).unwrap();
    profile.set_failover_ms(500);
    (profile.startup_ms, profile.value_bytes_max) = (100, Some(16 << 10));
    let mut knowledge = Knowledge { profile: Some(profile), ..Knowledge::default() };
    let events = [("fsync", "wal", 1000), ("rename", "snap", 1), ("read", "wal", 1)].map(|(operation, path, times)| {
        let event = json!({"kind": "file", "is_after": false, "operation": operation, "path": path});
        let count = json!({"event": event, "while_starting": operation == "read", "times": times, "bursts": times});
        serde_json::from_value(count).unwrap()
    });
    knowledge.coverage.add(&events, &[], 10_000);
    (grammar, knowledge)
}

fn cases(hunt: (Grammar, Knowledge), known: &[Cause]) -> Vec<TestCase> {
    first_cases(200, hunt, known)
}

fn first_cases(
    count: u64,
    (grammar, mut knowledge): (Grammar, Knowledge),
    known: &[Cause],
) -> Vec<TestCase> {
    let propose = |seed| {
        let proposal = grammar.propose(Seed(seed), &mut knowledge, known).unwrap();
        let seen = play(proposal);
        knowledge.work_list.observe(&seen, true);
        seen.case.clone()
    };
    (0..count).map(propose).collect()
}

fn faults_of(cases: &[TestCase]) -> Vec<String> {
    cases.iter().map(|it| it.spec.scenario.clone().unwrap_or(it.spec.faults.join(","))).collect()
}

#[test]
fn every_allowed_pair_of_values_of_two_dimensions_is_drawn() {
    fn names<D: Dimension + Debug>() -> Vec<String> {
        D::VALUES.iter().map(|it| format!("{:?}", it.1)).collect()
    }
    fn pairs(values: &[(usize, String)]) -> impl Iterator<Item = [(usize, String); 2]> {
        values.iter().flat_map(move |one| {
            values.iter().filter(|it| one.0 < it.0).map(|it| [one.clone(), it.clone()])
        })
    }
    let all = [
        names::<Trigger>(),
        names::<Span>(),
        names::<Effect>(),
        names::<Victim>(),
        names::<Span>(),
        names::<Load>(),
        names::<Data>(),
        names::<Aftermath>(),
        names::<Ending>(),
    ];
    let all = Vec::from_iter(
        all.into_iter()
            .enumerate()
            .flat_map(|(at, names)| names.into_iter().map(move |it| (at, it))),
    );
    // Scenarios support stalls and errors only at events, and faults of single links only without.
    let mut missing = BTreeSet::from_iter(pairs(&all).filter(|[(at, trigger), (_, effect)]| {
        let unsupported: &[_] = match trigger.as_str() {
            // Admission refuses faults that add up in the background, where they could overlap.
            "BackgroundEvent" | "EventInContext" => &["Link", "Slowdown"],
            "FrequentEvent" | "RareEvent" => &["Link"],
            _ => &["Stall", "Error"],
        };
        *at > 0 || !unsupported.contains(&effect.as_str())
    }));
    let (grammar, mut knowledge) = calibrated("--faults default,lost-replies,slow-code");
    let row = ROWS.iter().find(|it| it.form == Form::UniformSteps).unwrap();
    for seed in 0..20_000 {
        if let Some(case) = grammar.draw(row, Seed(seed), &mut knowledge, &[]) {
            case.unwrap();
            for values in DRAWN.take() {
                pairs(&Vec::from_iter(values.into_iter().enumerate()))
                    .for_each(|it| _ = missing.remove(&it));
            }
        }
        if missing.is_empty() {
            return;
        }
    }
    panic!("never drawn: {missing:?}");
}

#[test]
fn a_system_that_promises_no_durability_gets_power_failures_only_on_request() {
    for (flags, expected) in [
        ("", true),
        ("--check durability=false", false),
        ("--check durability=false --faults default,power", true),
    ] {
        let profile = calibrated(flags).1.profile.unwrap();
        assert_eq!(profile.allows_step("power-one"), expected, "{flags}");
    }
}

#[test]
fn only_crash_states_test_the_first_start_unless_the_user_asks_for_it() {
    for (flags, is_spared) in [("", true), ("--check spare-setup=false", false)] {
        let (grammar, mut knowledge) = calibrated(&format!("--nodes 1 {flags}"));
        for (form, expected) in [(Form::Sweep, is_spared), (Form::Recording, false)] {
            let row = ROWS.iter().find(|it| it.form == form).unwrap();
            let case = (0..20).find_map(|seed| grammar.draw(row, Seed(seed), &mut knowledge, &[]));
            assert_eq!(case.unwrap().unwrap().has_durable_setup(), expected, "{flags}");
        }
    }
}

#[test]
fn a_default_hunt_draws_each_form_of_step_and_its_text_parses_back() {
    let cases = first_cases(500, calibrated(""), &[]);
    for case in cases.iter().filter(|it| it.spec.scenario.is_some()) {
        let steps = case.scenarios().into_iter().flat_map(Scenario::into_steps);
        let roster = case.roster();
        assert_eq!(
            Some(Vec::from_iter(steps.map(|it| it.print(&roster))).join("; ")),
            case.spec.scenario
        );
    }
    let text = faults_of(&cases).join("\n");
    for form in [
        "since an election",
        "since a reconnection",
        "since a restart",
        "before read wal",
        r"hold \d{3,}ms then fail",
        r"fail for [2-9]",
        r"hold [4-9]\.",
        "keeping state",
        "keeping random",
        "audit quorum",
        "audit quiet",
        "audit restart",
        r"a minority[^;]+; (wait [^;]+; )?before [^;]+ on another node [^;]+; \S+ the others",
    ] {
        assert!(regex::Regex::new(form).unwrap().is_match(&text), "{form}");
    }
}

/// A passing run of a store that merges files only under large values. It never has the sync of
/// the file `gone` again.
fn play(Proposal { case, row }: Proposal) -> Observation {
    let has_event = |event: &Event| match event.to_string().rsplit(' ').next() {
        Some("merged") => case.spec.value_size.is_some_and(|it| it.1 == 16 << 10),
        path => path == Some("wal"),
    };
    let mut seen = Observation::without_history(case.clone(), CaseOutcome::Valid);
    (seen.row, seen.main_ms, seen.cost_us) = (row, 4000, 1000);
    for kind in case.scenarios().into_iter().flat_map(Scenario::into_steps) {
        let Some(fault) = kind.action().map(|it| it.0.name().to_owned()) else { continue };
        if kind.event_step().is_none_or(|it| has_event(&it.event)) {
            seen.steps.push(TimedStep::new(&fault, kind, 0, 0));
            seen.tried.faults.insert(fault, 1);
        }
    }
    let events = ["wal", "merged", "gone"].map(sync_of).into_iter();
    seen.events.events.extend(events.filter(|it| {
        has_event(&it.event) || row == Some("discovery") && it.event == sync_of("gone").event
    }));
    seen
}

fn sync_of(path: &str) -> EventCount {
    let event = json!({"kind": "file", "is_after": false, "operation": "fsync", "path": path});
    let count = json!({"event": event, "while_starting": false, "times": 8, "bursts": 4});
    serde_json::from_value(count).unwrap()
}

#[test]
fn every_point_is_tried_under_its_own_configuration_or_is_listed_as_unreachable() {
    for first_seed in [0, 1000, 2000] {
        let (grammar, mut knowledge) = calibrated("--nodes 1");
        for seed in first_seed..first_seed + 60 {
            let proposal = grammar.propose(Seed(seed), &mut knowledge, &[]).unwrap();
            let seen = play(proposal);
            knowledge.rows.count_case(&seen);
            grammar.observe(&seen, &mut knowledge);
        }
        let profile = knowledge.profile.as_ref().unwrap();
        let progress = knowledge.work_list.progress(profile).unwrap();
        // Three events have four points at each of two occurrences, and three loads have one.
        assert_eq!(
            (progress.total, progress.tried),
            (24 + 3 + profile.faults.len(), progress.total - 8),
            "{progress:?}"
        );
        assert!(
            progress.remaining.is_empty()
                && progress.unreachable.iter().all(|it| it.contains("gone")),
            "{progress:?}"
        );

        let mut next_night = WorkList::default();
        next_night.import(&serde_json::from_value(json!(knowledge.work_list)).unwrap());
        let progress = next_night.progress(profile).unwrap();
        assert!(
            progress.tried == 0
                && progress.remaining.contains(&"before fsync merged: fail".to_owned())
        );
    }
}

#[test]
fn each_kind_of_call_is_a_point_until_a_fault_has_hit_it() {
    let roles = "[roles.api]\n[roles.db]\nclients = false\nport = 5432\n";
    let (grammar, mut knowledge) = calibrated_with(roles, "--faults lost-replies");
    let mut seen =
        Observation::without_history(grammar.base.clone().resolve().unwrap(), CaseOutcome::Valid);
    let call = |name: &str, faults| json!({"caller": "api", "server": "db", "name": name, "count": 9, "faults": faults});
    let calls = [
        call("COMMIT", json!({})),
        call("SELECT", json!({"lost-replies": 1})),
        call("a\"; wipe db", json!({})),
    ];
    seen.calls = serde_json::from_value(json!({"calls": calls})).unwrap();
    grammar.observe(&seen, &mut knowledge);
    let profile = knowledge.profile.clone().unwrap();
    let progress = knowledge.work_list.progress(&profile).unwrap();
    let of_faults = Vec::from_iter(progress.remaining.iter().filter(|it| it.contains("lost")));
    assert_eq!(of_faults, ["lost-replies", "COMMIT from api to db: lost-replies"]);

    let endless = Vec::from_iter((0..300).map(|it| call(&format!("GET{it}"), json!({}))));
    seen.calls = serde_json::from_value(json!({"calls": endless})).unwrap();
    let mut list = knowledge.work_list.clone();
    list.observe(&seen, true);
    assert!(list.progress(&profile).is_some_and(|it| it.is_truncated && it.total == 204));
    assert!(faults_of(&first_cases(30, (grammar, knowledge), &[])).concat().contains("COMMIT"));
}

#[test]
fn the_list_goes_from_broad_points_to_events_and_pairs_each_load_with_the_extreme_settings() {
    let table = "[system.environment]\nVERSION = '{vary:v}'\nLIMIT = '{vary:limit}'\n\
                 [vary]\nv = { path = ['1', '2'] }\nlimit = [50, 1, 100]";
    let (grammar, mut knowledge) = calibrated_with(table, "");
    let profile = knowledge.profile.as_mut().unwrap();
    profile.opening = vec!["power-off all".to_owned()];
    let row = ROWS.iter().find(|it| it.form == Form::Sweep).unwrap();
    let (mut stages, mut cases) = (Vec::new(), Vec::new());
    for seed in 0..60 {
        let Some(case) = grammar.draw(row, Seed(seed), &mut knowledge, &[]) else { continue };
        let points = &knowledge.work_list.assignments[&seed].points;
        stages.extend(points.iter().filter(|it| !it.is_repeated).map(super::Point::stage));
        let seen = play(Proposal { case: case.unwrap(), row: Some(row.name) });
        grammar.observe(&seen, &mut knowledge);
        cases.push(seen.case.clone());
    }
    stages.dedup();
    assert!(stages.len() == 5 && stages.is_sorted(), "{stages:?}");
    let upgrade =
        |steps: &String| steps.matches("upgrade").count() == 3 && steps.contains("audit restart");
    assert!(faults_of(&cases).iter().any(upgrade));
    for limit in ["1", "100"] {
        let mut specs = cases
            .iter()
            .map(|it| &it.spec)
            .filter(|it| it.vary.get("limit").is_some_and(|it| it == limit));
        assert!(specs.clone().any(|it| (it.keys, it.rate) == (Some(1), Some(1900))));
        assert!(specs.clone().any(|it| it.value_size == Some((1 << 10, 16 << 10))));
        assert!(specs.any(|it| it.ops_per_key.0 >= 1000));
    }
}

#[test]
fn the_first_writes_of_a_new_file_are_points() {
    use crate::space::event_relations::tests::count;
    let (grammar, mut knowledge) = calibrated("--nodes 1");
    let mut seen =
        Observation::without_history(grammar.base.clone().resolve().unwrap(), CaseOutcome::Valid);
    seen.events.events =
        ["before write wal", "after write wal"].map(|it| count(it, 90, &[])).into();
    seen.events.events.push(count("before create wal", 3, &[]));
    grammar.observe(&seen, &mut knowledge);
    let text = faults_of(&first_cases(100, (grammar, knowledge), &[])).join("\n");
    let steps = r"before 2nd write wal since create wal[^;]+fail";
    assert!(regex::Regex::new(steps).unwrap().is_match(&text), "{text}");
}

#[test]
fn the_files_of_a_dependency_get_few_cases() {
    let roles = "[roles.api]\n[roles.db]\nclients = false\nport = 5432\n";
    let (grammar, mut knowledge) = calibrated_with(roles, "");
    let mut seen =
        Observation::without_history(grammar.base.clone().resolve().unwrap(), CaseOutcome::Valid);
    let call = json!({"caller": "api", "server": "db", "name": "BEGIN", "count": 9, "faults": {}});
    seen.calls = serde_json::from_value(json!({"calls": [call]})).unwrap();
    seen.events.events.extend((0..100).map(|number| sync_of(&number.to_string())));
    let database = targets_core::links::NodeId(seen.case.spec.nodes - 1);
    seen.events.events.iter_mut().for_each(|it| it.nodes = vec![database]);
    grammar.observe(&seen, &mut knowledge);
    let row = ROWS.iter().find(|it| it.form == Form::Sweep).unwrap();
    let mut at_files = 0;
    for seed in 0..100 {
        let Some(case) = grammar.draw(row, Seed(seed), &mut knowledge, &[]) else { continue };
        at_files +=
            usize::from(knowledge.work_list.assignments[&seed].points[0].witness().is_some());
        let mut seen = play(Proposal { case: case.unwrap(), row: Some(row.name) });
        seen.events.events.clear();
        grammar.observe(&seen, &mut knowledge);
    }
    assert!((1..25).contains(&at_files), "{at_files}");
}

#[test]
fn a_node_gets_time_to_finish_its_start_after_an_error() {
    let (grammar, mut knowledge) = calibrated("--nodes 1");
    let mut seen =
        Observation::without_history(grammar.base.clone().resolve().unwrap(), CaseOutcome::Valid);
    seen.events.events.push(sync_of("manifest"));
    seen.events.events[0].while_starting = true;
    grammar.observe(&seen, &mut knowledge);
    let steps = r"manifest while starting[^;]+fail for 0.3s";
    let text = faults_of(&first_cases(100, (grammar, knowledge), &[])).join("\n");
    assert!(regex::Regex::new(steps).unwrap().is_match(&text), "{text}");
}

#[test]
fn shards_begin_with_different_points() {
    let profile = calibrated("").1.profile.unwrap();
    let [first, second] = ["1/2", "2/2"].map(|shard| {
        let mut list = WorkList::default();
        list.shard = shard.parse().ok();
        let points = list.next_points(&profile, &[], &mut Seed(1).stream("points"));
        BTreeSet::from_iter(points.into_iter().take(5).map(|it| it.name))
    });
    assert!(first.len() == 5 && first.is_disjoint(&second));
}

#[test]
fn endless_file_names_fill_a_bounded_list() {
    let (grammar, mut knowledge) = calibrated("--nodes 1");
    let mut seen =
        Observation::without_history(grammar.base.clone().resolve().unwrap(), CaseOutcome::Valid);
    seen.events.events.extend((0..1500).map(|number| sync_of(&number.to_string())));
    grammar.observe(&seen, &mut knowledge);
    assert_eq!(knowledge.work_list.witnesses.len(), 1000);
    assert!(knowledge.work_list.progress(&knowledge.profile.unwrap()).unwrap().is_truncated);
}

#[test]
fn no_case_has_an_excluded_fault() {
    let usual = faults_of(&cases(calibrated(""), &[])).concat();
    for (faults, absent) in [
        ("default,-power", &["power"][..]),
        ("-kill", &["kill", "power", "election-storm", "rejoin", "fail", "audit restart"]),
        ("-kill-leader,-kill-all", &["kill the leader", "kill-leader", "kill all", "off all"]),
        ("-partition,-pause", &["isolate", "partition", "deposed", "pause", "; cut "]),
    ] {
        let rest = faults_of(&cases(calibrated(&format!("--faults={faults}")), &[])).concat();
        assert!(usual.contains(absent[0]), "{faults}");
        assert_eq!(absent.iter().find(|word| rest.contains(**word)), None, "{faults}");
    }
}

#[test]
fn one_node_is_down_at_a_time_under_kill_one_and_on_shared_nodes_whatever_the_corpus_has() {
    let steps = [
        "kill all",
        "kill n1",
        "kill n2",
        "wipe n1",
        "power-off n1",
        r#"kill-one as {"kind":"wipe","on":[1]}"#,
    ];
    for (faults, is_exclusive) in
        [("--faults kill-one", false), ("--faults kill-one,kill-leader", true)]
    {
        let (grammar, mut knowledge) = calibrated(faults);
        knowledge.corpus =
            serde_json::from_value(json!({"entries": [{"seed": 1, "steps": steps, "events": []}]}))
                .unwrap();
        knowledge.uses_corpus = true;
        knowledge.profile.as_mut().unwrap().is_exclusive = is_exclusive;
        let cases = cases((grammar, knowledge), &[]);
        assert_eq!(cases.iter().all(|it| it.spec.rate < Some(1000)), is_exclusive);
        for case in faults_of(&cases) {
            assert!(
                !["wipe", "power", "kill all", "kill the others"]
                    .iter()
                    .any(|it| case.contains(it)),
                "{case}"
            );
            let is_kill = |step: &&str| step.contains("kill") && !step.contains("while starting");
            assert!(
                case.split("heal").all(|it| it.split(';').filter(is_kill).count() <= 1),
                "{case}"
            );
        }
    }
}

#[test]
fn minimization_may_not_let_kills_overlap_under_kill_one() {
    let overlapping = "kill n1 for 2s; wait 1s; kill n2 for 1s";
    for (faults, steps, is_permitted) in [
        ("kill", overlapping, true),
        ("kill-one", overlapping, false),
        ("kill-one", "kill n1 for 2s; wait 2s; heal; kill n2 for 1s", true),
        ("kill-one", "pause n1", false),
    ] {
        let (grammar, knowledge) = calibrated(&format!("--faults {faults}"));
        let mut admission = grammar.admission();
        admission.profile = knowledge.profile;
        let parsed = Vec::from_iter(Scenario::parse(steps, &grammar.roster).unwrap().into_steps());
        assert_eq!(admission.permits(&parsed, &grammar.roster), is_permitted, "{faults}: {steps}");
    }
}

#[test]
fn only_one_node_of_a_case_is_damaged() {
    let node = regex::Regex::new(r"\bn\d\b").unwrap();
    let damaged = |case: &String| {
        let steps = case.split(';').filter(|it| it.contains("flip-bit"));
        BTreeSet::from_iter(steps.map(|it| node.find(it).expect(it).as_str())).len()
    };
    assert_eq!(
        faults_of(&cases(calibrated("--faults kill,flip-bit"), &[])).iter().map(damaged).max(),
        Some(1)
    );
}

#[test]
fn every_cluster_size_gets_cases_that_mostly_avoid_known_causes() {
    for nodes in [1, 2, 5] {
        let [all, rest] = [&[][..], &[Cause::new("power-off", false)]].map(|known| {
            let cases = faults_of(&cases(calibrated(&format!("--nodes {nodes}")), known));
            cases.iter().filter(|it| it.contains("power")).count()
        });
        assert!(3 * rest < all, "{nodes} nodes: {rest} of {all}");
    }
}

#[test]
fn a_step_counts_only_for_the_fault_that_it_is() {
    for (faults, observed, untested) in [
        ("kill-leader", "kill", &["kill-leader"][..]),
        ("kill-leader", "kill-leader", &[]),
        ("kill", "kill", &[]),
        ("kill-one,kill-all", "kill", &["kill-all", "kill-one"]),
        ("partition-ring,partition-node", "partition", &["partition-ring"]),
        ("pause@n1", "pause-one", &["pause@n1"]),
        ("pause@n1,pause@n2", "pause@n1", &["pause@n2"]),
    ] {
        let profile = calibrated(&format!("--nodes 5 --faults {faults}")).1.profile.unwrap();
        assert_eq!(profile.untested(&[(observed.to_owned(), 1)].into()), untested);
    }
    let (grammar, mut knowledge) = calibrated("--nodes 1 --faults kill,pause-one");
    assert_eq!(
        grammar.propose(Seed(0), &mut knowledge, &[]).unwrap().case.spec.faults,
        ["pause-one"]
    );
    for fault in ["kill-leader", "kill@n1"] {
        assert_eq!(
            cases(calibrated(&format!("--faults pause,{fault}")), &[])[0].spec.faults,
            [fault]
        );
    }
}

#[test]
fn values_are_padded_only_as_far_as_the_disk_has_room() {
    for (free_bytes, largest) in [(1 << 40, Some(16 << 10)), (1 << 10, None)] {
        let (grammar, knowledge) = calibrated("");
        let cases = cases((grammar, Knowledge { free_bytes: Some(free_bytes), ..knowledge }), &[]);
        assert_eq!(cases.iter().filter_map(|it| Some(it.spec.value_size?.1)).max(), largest);
    }
}

#[test]
fn a_corpus_of_format_1_becomes_scenarios() {
    let link = |start, fault, target| json!({"start": start, "delay": 10, "fault": fault, "target": target, "length": 100});
    let chain = [
        link(json!("overlap"), "cut", "leader"),
        link(json!("recovery"), "power-off", "others"),
        link(json!("new-leader"), "slow-all", "same"),
        link(json!("overlap"), "restart", "follower"),
        link(json!({"event": {"name": "before fsync wal", "skipped": 0}}), "fail", "any"),
    ];
    let entry = json!({"input": {"load": [7, 0, 0, 0, 0, 0], "chains": [chain]}, "events": ["before rename snap"], "features": [3]});
    let corpus: Corpus =
        serde_json::from_value(json!({"entries": [entry], "cases": [[3, 1]]})).unwrap();
    let (grammar, knowledge) = calibrated("");
    let scenario = Scenario::parse(&corpus.entries[0].steps.join(";"), &grammar.roster).unwrap();
    assert_eq!(scenario.fault_names(), ["partition", "power", "slow-all", "restart", "fail"]);
    let cases =
        faults_of(&cases((grammar, Knowledge { corpus, uses_corpus: true, ..knowledge }), &[]));
    let stored = "cut the leader from any for 0.5s; wait 0.55s; power-off the others for 0.5s";
    assert!(cases.iter().any(|it| it.contains(stored) && it.contains("rename snap")));
}

#[test]
fn the_exclusions_of_a_system_file_hold_unless_the_hunt_names_its_faults() {
    for (flags, has_power) in [("", false), ("--faults default", true)] {
        let table = "[test]\nfaults = ['partition', '-power']";
        let profile = calibrated_with(table, flags).1.profile.unwrap();
        assert!(profile.allows("kill-one") && profile.allows("power-one") == has_power);
    }
}

#[test]
fn versions_change_in_any_order_and_before_the_faults_of_other_rows() {
    let table = "[system.environment]\nVERSION = '{vary:v}'\n\
                 [vary]\nv = { path = ['1', '2', '3'], rollback = 'while-mixed' }";
    let all = cases(calibrated_with(table, ""), &[]);
    assert!(all.iter().all(|it| it.spec.vary.get("v").is_none_or(|first| first != "3")));
    let steps = faults_of(&all);
    let mixed = Vec::from_iter(steps.iter().filter_map(|it| Some(it.split_once("upgrade ")?.1)));
    assert_eq!(BTreeSet::from_iter(mixed.iter().map(|it| &it[..2])), ["n1", "n2", "n3"].into());
    for later in ["with v 1", "with v 2", "audit quorum", "audit restart", "fsync wal"] {
        assert!(mixed.iter().any(|it| it.contains(later)), "{later}");
    }
    let excluded = faults_of(&cases(calibrated_with(table, "--faults default,-upgrade"), &[]));
    assert!(!excluded.iter().any(|it| it.contains("upgrade ") || it.contains(" with v ")));
}

#[test]
fn weak_moments_get_the_crashes_that_are_allowed() {
    use checkers_core::value_path::{WeakMoment, trace::FileChange};
    for (faults, action) in [("default", "power-off"), ("kill", "kill")] {
        let (grammar, mut knowledge) = calibrated(&format!("--faults {faults}"));
        let (path, change) = ("journal".to_owned(), FileChange::Synced);
        knowledge.profile.as_mut().unwrap().weak_moments =
            vec![WeakMoment { synced_copies: 0, nodes: vec![1], path, change }];
        let steps = faults_of(&first_cases(5, (grammar, knowledge), &[])).join("; ");
        let aimed = steps.split("; ").find(|it| it.starts_with("before fsync journal"));
        assert!(aimed.is_some_and(|it| it.contains("n2") && it.contains(action)), "{steps}");
    }
}
