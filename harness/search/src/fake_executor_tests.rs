//! The search loop, the shrink loop and `verify`, against an executor that starts no process.

use crate::analysis::causes::{Causes, Effect};
use crate::analysis::observation::Observation;
use crate::analysis::recipe::Recipe;
use crate::analysis::symptom::Cause;
use crate::execution::runner::Runner;
use crate::findings::finding::Finding;
use crate::findings::known::KnownFinding;
use crate::findings::rate::Rate;
use crate::findings::verify::{Answer, Verifier};
use crate::hunt::Hunt;
use crate::shrink::{Listener, ShrinkBudget, Shrinker};
use crate::state::journal::{Journal, Subject};
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use harness_case::{CaseDraft, TestCase};
use harness_config::exit::Ending;
use harness_config::terminal::progress::Progress;
use harness_config::{PartialSpec, terminal};
use harness_run::executor::outcome::CaseOutcome;
use harness_run::verdict::injected::TimedStep;
use nemesis::scenario::Scenario;
use nemesis::scenario::step::Target;
use parking_lot::{Condvar, Mutex};
use std::path::Path;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

static LOSS: LazyLock<Observation> = LazyLock::new(|| {
    let flags = "raft --on sim --seed 1 --nodes 1 --rate 50 --scenario".split(' ');
    let broken = CaseDraft::parse(flags.chain(["wait 1s; wipe n1; heal; end"])).unwrap();
    let observed = Observation::simulate(broken.resolve().unwrap(), &|| false).unwrap();
    observed.filter(Observation::has_failed).unwrap()
});

/// A run in which every fault takes effect, a second after the previous one.
fn observation(case: &TestCase, fails: bool) -> Observation {
    let mut observed = Observation::without_history(case.clone(), CaseOutcome::Valid);
    if fails {
        observed.judgements.clone_from(&LOSS.judgements);
        observed.violations.clone_from(&LOSS.violations);
        (observed.history, observed.violation) = (LOSS.history.clone(), LOSS.violation.clone());
        (observed.tried, observed.main_ms) = (LOSS.tried.clone(), LOSS.main_ms);
    }
    for kind in case.scenarios().into_iter().flat_map(Scenario::into_steps) {
        let Some(fault) = kind.action().map(|it| it.0.name().to_owned()) else { continue };
        let start_ms = 1000 * (observed.steps.len() as u64 + 1);
        let victims = match kind.action() {
            Some((_, Target::Nodes(nodes))) => nodes.iter().copied().collect(),
            _ => Default::default(),
        };
        observed
            .steps
            .push(TimedStep { victims, ..TimedStep::new(&fault, kind, start_ms, start_ms + 100) });
        observed.tried.faults.insert(fault, 1);
    }
    (observed.first_write_ms, observed.elections_ms) = (Some(0), vec![0]);
    // With a fixed cost, the choices of a hunt do not depend on the machine.
    observed.cost_us = 1000;
    observed
}

fn new_journal() -> Journal {
    let subject = Subject {
        system: "raft".to_owned(),
        flags: Vec::new(),
        checksum: 0,
        shard: "1/1".parse().unwrap(),
        build: None,
    };
    Journal::new(subject, 1)
}

/// Runs a hunt of Raft on so many threads.
fn hunt(
    (journal, path): (Journal, &Path),
    threads: usize,
    cases_max: u64,
    execute: &(dyn Fn(&TestCase) -> Observation + Sync),
) -> Journal {
    let draft = CaseDraft::parse("raft --on local --faults none".split(' ')).unwrap();
    let base = draft.clone().resolve().unwrap();
    let execute = |case: &TestCase| {
        let mut observed = execute(case);
        let supported = nemesis::registry::all().iter().filter(|it| case.why_never(it).is_none());
        observed.events.supported_faults = supported.map(|it| it.name.to_owned()).collect();
        observed
    };
    let mut runner = Runner::new(path.to_owned(), &base.environment, Some(threads), &|| false);
    runner.fake_executor = Some(&execute);
    let hunt = Hunt {
        strategy: &*crate::strategies::create(None, &draft, &base, &PartialSpec::default())
            .unwrap(),
        runner: &runner,
        cases_max,
        stops_on_violation: true,
        known_cases: &[],
        store: None,
        corpus: None,
    };
    let (journal, failure) = hunt.run(journal, Progress::new(terminal::Progress::None), &|_| ());
    assert!(failure.is_none(), "{failure:?}");
    journal
}

#[test]
fn the_search_goes_on_while_two_outages_await_their_confirmation() {
    let directory = tempfile::tempdir().unwrap();
    // The number of cases, and whether a confirmation has begun.
    let (state, changed) = (Mutex::new((0, false)), Condvar::new());
    let wait_until = |condition: fn(&(u32, bool)) -> bool| {
        changed.notify_all();
        let patience = Duration::from_mins(2);
        let waited = changed.wait_while_for(&mut state.lock(), |it| !condition(it), patience);
        assert!(!waited.timed_out());
    };
    let execute = |case: &TestCase| {
        let (mut observed, mut state) = (observation(case, false), state.lock());
        let is_confirmation = case.checks().recover_within.is_some();
        *state = (state.0 + u32::from(!is_confirmation), state.1 || is_confirmation);
        let number = state.0;
        drop(state);
        wait_until(match number {
            _ if is_confirmation => |it| it.0 >= 150,
            100 => |it| it.1,
            _ => |_| true,
        });
        if !is_confirmation && [10, 100].contains(&number) {
            let verdict = Verdict::unknown(Reason::NotRecovered, "it is down");
            let down = Judgement { verdict, ..LOSS.judgements[0].clone() };
            observed.judgements = vec![down];
        }
        observed
    };
    let journal = hunt((new_journal(), directory.path()), 2, 150, &execute);
    assert_eq!((journal.unrecovered, journal.ending()), (2, Ending::Unknown));
    assert_eq!(journal.tally.cases - journal.calibration_cases, 150);
}

#[test]
fn rows_share_the_cpu_time_across_a_resume_and_a_finding_names_its_row() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    new_journal().write(path).unwrap();
    let stored = || -> Journal {
        serde_json::from_slice(&std::fs::read(Journal::file_in(path).unwrap()).unwrap()).unwrap()
    };
    let resume = |cases_max, fails| {
        let execute = |case: &TestCase| {
            let mut observed = observation(case, fails);
            observed.cost_us = if case.spec.scenario.is_some() { 1000 } else { 5000 };
            observed
        };
        let journal = hunt((stored(), path), 1, cases_max, &execute);
        journal.write(path).unwrap();
        journal
    };
    assert_eq!(resume(100, false).conclude(false).unwrap(), Ending::Valid);
    let rows = resume(400, false).knowledge.rows.0;
    assert_eq!(rows.values().map(|it| it.cases).sum::<u64>(), 400);
    // These have the same share, and a plan costs five times as much.
    let (plan, quiet) = (rows["plan"], rows["quiet"]);
    assert!(
        plan.cost_us.abs_diff(quiet.cost_us) <= 5000 && 2 * plan.cases < quiet.cases,
        "{rows:?}"
    );

    let mut journal = stored();
    journal.tally.valid = journal.calibration_cases + rows["discovery"].cases;
    journal.tally.cases = journal.tally.valid;
    assert_eq!(journal.ending(), Ending::Unknown, "runs without faults are no test");

    let journal = resume(500, true);
    assert_eq!(journal.conclude(false).unwrap(), Ending::Invalid);
    assert_eq!(journal.knowledge.rows.0[journal.findings[0].row.as_ref().unwrap()].failed, 1);
}

#[test]
fn a_hunt_begins_with_its_opening_and_is_unknown_until_that_has_been_tried() {
    let directory = tempfile::tempdir().unwrap();
    let without_pauses = |case: &TestCase| {
        let mut observed = observation(case, false);
        observed.steps.retain(|step| step.fault != "pause");
        observed
    };
    let journal = hunt((new_journal(), directory.path()), 1, 3, &without_pauses);
    let opening = &journal.knowledge.profile.as_ref().unwrap().opening;
    assert_eq!(opening, &["power-off all", "isolate the leader", "pause the leader"]);
    let headline = journal.headline();
    assert!(
        journal.ending() == Ending::Unknown && headline.ends_with("for: pause the leader"),
        "{headline}"
    );
    let journal = hunt((journal, directory.path()), 1, 4, &|case| observation(case, false));
    assert_eq!(journal.ending(), Ending::Valid);

    let journal = hunt((new_journal(), directory.path()), 1, 20, &without_pauses);
    let headline = journal.headline();
    assert!(
        journal.ending() == Ending::Unknown && headline.ends_with("with: pause the leader"),
        "a step that is given up is not tried: {headline}"
    );
}

#[test]
fn the_opening_does_not_wait_for_the_slow_runs_of_the_calibration() {
    let (directory, scenarios) = (tempfile::tempdir().unwrap(), Mutex::new(Vec::new()));
    let execute = |case: &TestCase| {
        scenarios.lock().push(case.spec.scenario.clone().unwrap_or_default());
        observation(case, false)
    };
    let journal = hunt((new_journal(), directory.path()), 1, 10, &execute);
    let scenarios = scenarios.into_inner();
    let first_with = |step: &str| scenarios.iter().position(|it| it.contains(step)).unwrap();
    for step in &journal.knowledge.profile.as_ref().unwrap().opening {
        assert!(first_with(step) < first_with("kill the leader"), "{scenarios:#?}");
    }
    assert_eq!((journal.calibration_cases, journal.tally.cases), (3, 13));
}

fn journal_with_accepted_loss(fault: &str, effect: Effect) -> Journal {
    let accepted = Finding {
        symptom: LOSS.violations[0].symptom.clone(),
        caused_by: Some(Causes::from_iter([effect])),
        causes: vec![Cause::new(fault, false)],
        is_minimized: true,
        rate: Rate { failed: 10, runs: 10 },
        ..Finding::default()
    };
    let mut journal = new_journal();
    journal.set_known(&[KnownFinding::of(&accepted, "raft")]);
    journal
}

#[test]
fn a_case_counts_with_an_accepted_finding_only_if_it_passes_without_that_action() {
    let has_class = |observed: &Observation, class: &str| {
        observed.steps.iter().any(|it| Cause::of(it).includes(&Cause::new(class, false)))
    };
    for (has_second_bug, ending) in [(false, Ending::Valid), (true, Ending::Invalid)] {
        let has_just_failed = AtomicBool::new(false);
        let execute = |case: &TestCase| {
            let passing = observation(case, false);
            let [has_clock, has_kill] = ["clock", "kill"].map(|it| has_class(&passing, it));
            // No case of the search shows the second bug by itself.
            let is_repetition = has_just_failed.swap(has_clock && has_kill, Ordering::Relaxed)
                && case.spec.time >= Duration::from_mins(1);
            if !(has_kill && (has_clock || has_second_bug && is_repetition)) {
                return passing;
            }
            let mut failing = observation(case, true);
            let effects =
                [Effect::Restart].into_iter().chain(has_clock.then_some(Effect::ClockSkew));
            failing.violations[0].caused_by = effects.collect();
            failing
        };
        let directory = tempfile::tempdir().unwrap();
        let journal = journal_with_accepted_loss("clock", Effect::ClockSkew);
        let journal = hunt((journal, directory.path()), 1, 200, &execute);
        assert!(!journal.findings.is_empty());
        assert_eq!(journal.ending(), ending, "{}", journal.results(directory.path()));
    }
}

#[test]
fn an_accepted_power_failure_does_not_explain_a_loss_that_a_kill_causes_too() {
    for (has_second_bug, ending) in [(false, Ending::Valid), (true, Ending::Invalid)] {
        let previous_classes = Mutex::new(Vec::new());
        let execute = |case: &TestCase| {
            let passing = observation(case, false);
            let classes = Vec::from_iter(passing.steps.iter().map(|it| Cause::of(it).class));
            let previous = std::mem::replace(&mut *previous_classes.lock(), classes.clone());
            // Only the previous case with kills for its power failures shows the second bug.
            let weakened = Vec::from_iter(previous.iter().map(|it| it.replace("power", "kill")));
            let effect = match classes.iter().any(|it| it == "power") {
                true => Effect::UnsyncedLoss,
                false if has_second_bug && classes == weakened && classes != previous => {
                    Effect::Restart
                }
                false => return passing,
            };
            let mut failing = observation(case, true);
            failing.violations[0].caused_by = Causes::from_iter([effect]);
            failing
        };
        let directory = tempfile::tempdir().unwrap();
        let journal = journal_with_accepted_loss("power", Effect::UnsyncedLoss);
        let journal = hunt((journal, directory.path()), 1, 5, &execute);
        assert!(!journal.findings.is_empty());
        assert_eq!(journal.ending(), ending, "{}", journal.results(directory.path()));
    }
}

/// The result for a bug that needs these steps, and then fails one run in so many.
fn shrink(scenario: &str, needed: &[&str], one_in: u64) -> Recipe {
    let chances = AtomicU64::new(0);
    let fails = |steps: &str| {
        needed.iter().all(|it| steps.contains(it))
            && chances.fetch_add(1, Ordering::Relaxed).is_multiple_of(one_in)
    };
    shrink_run(failing_run(scenario), fails).0
}

fn failing_run(scenario: &str) -> Observation {
    observation(
        &CaseDraft::parse(["raft", "--scenario", scenario]).unwrap().resolve().unwrap(),
        true,
    )
}

fn shrink_run(original: Observation, fails: impl Fn(&str) -> bool + Sync) -> (Recipe, Rate) {
    let case = original.case.clone();
    let execute = |case: &TestCase| observation(case, fails(case.spec.scenario.as_ref().unwrap()));
    let mut runner = Runner::new(std::path::PathBuf::new(), &case.environment, Some(1), &|| false);
    runner.fake_executor = Some(&execute);
    let mut best = None;
    let faults = original.steps.len();
    let mut improved = |recipe: &Recipe, _: Option<&mut _>, rate| {
        assert!(recipe.faults() <= faults, "{:?}", recipe.lines());
        best = Some((recipe.clone(), rate));
    };
    let listener = Listener { improved: &mut improved, progress: &mut |_| {} };
    assert!(Shrinker::new(&runner, original, ShrinkBudget::runs(150), listener).unwrap().run());
    best.unwrap()
}

#[test]
fn a_shrink_keeps_the_needed_steps_and_never_has_more_faults_than_its_input() {
    let many = "pause n1; kill n2; pause n3; isolate n4; pause n5; kill n1; isolate n2; pause n4";
    for one_in in [1, 2] {
        for (scenario, needed) in [
            (many, &["kill n2", "isolate n2"][..]),
            (many, &["pause n4"]),
            (many, &[]),
            ("kill n2", &["kill n2"]),
        ] {
            let recipe = shrink(scenario, needed, one_in);
            assert_eq!(
                Vec::from_iter(recipe.steps.iter().map(|it| it.kind.print(&recipe.roster))),
                needed
            );
        }
    }
}

#[test]
fn a_shrink_reduces_the_victims_and_the_strength() {
    for (needed, expected) in [("n2", "pause n2 for 1s"), ("power-off", "power-off n1")] {
        let recipe = shrink("power-off n1 n2 n3", &[needed], 1);
        assert_eq!(recipe.steps[0].kind.print(&recipe.roster), expected);
    }
}

#[test]
fn a_crash_of_most_nodes_is_no_cause_if_they_can_crash_in_turn() {
    let execute = |case: &TestCase| {
        let mut observed = observation(case, true);
        let victims =
            observed.steps.iter().filter(|it| it.fault == "kill").flat_map(|it| &it.victims);
        if std::collections::BTreeSet::from_iter(victims).len() < 3 {
            return observation(case, false);
        }
        observed.steps.iter_mut().for_each(|it| it.hits_most = it.victims.len() > 2);
        let is_at_once = observed.steps.iter().any(|it| it.hits_most);
        observed.violations[0].caused_by =
            Causes::from_iter([if is_at_once { Effect::MajorityRestart } else { Effect::Restart }]);
        observed
    };
    let mut original = execute(&failing_run("kill n1 n2 n3").case);
    let mut finding = Finding::new(&mut original, "".as_ref()).unwrap();
    let mut runner = Runner::new("".into(), &original.case.environment, Some(1), &|| false);
    runner.fake_executor = Some(&execute);
    let mut improved = |recipe: &Recipe, observed: Option<&mut _>, rate| {
        finding.improve(recipe, observed, rate, "".as_ref());
    };
    let listener = Listener { improved: &mut improved, progress: &mut |_| {} };
    Shrinker::new(&runner, original, ShrinkBudget::runs(150), listener).unwrap().run();
    assert_eq!(
        (finding.faults, finding.caused_by),
        (1, Some(Causes::from_iter([Effect::Restart])))
    );
}

#[test]
fn a_smaller_scenario_that_failed_by_luck_is_given_up() {
    let is_lucky = AtomicBool::new(true);
    let fails = |steps: &str| {
        steps.contains("kill n2")
            || steps.contains("pause n2") && is_lucky.swap(false, Ordering::Relaxed)
    };
    let (recipe, rate) = shrink_run(failing_run("kill n2"), fails);
    assert!(!is_lucky.into_inner());
    assert_eq!((&*recipe.steps[0].fault, rate), ("kill", Rate { failed: 10, runs: 10 }));
}

#[test]
fn a_random_error_becomes_a_step_at_the_operation_that_it_hit() {
    let mut original = failing_run("disk-errors for 1s");
    let hit = serde_json::json!([{
        "event": {"kind": "file", "is_after": false, "operation": "write", "path": "merged"},
        "while_starting": false, "has_failed": true, "times": 1,
    }]);
    original.events.events = serde_json::from_value(hit.clone()).unwrap();
    original.events.hits = serde_json::from_value(hit).unwrap();
    let fails = |steps: &str| steps.contains("before write merged") && steps.contains("fail");
    assert_eq!(shrink_run(original, fails).1, Rate { failed: 10, runs: 10 });
}

#[test]
fn an_event_is_recorded_only_if_the_scenario_passes_without_it() {
    let step = "before fsync wal on n1: power-off for 1s";
    let recipe = shrink(step, &["before fsync wal", "power-off"], 1);
    assert_eq!(recipe.needed_events, ["before fsync wal"]);
    assert!(shrink(step, &["power-off"], 1).needed_events.is_empty());
}

#[test]
fn a_step_that_fails_by_luck_is_anchored_at_the_creation_of_its_file() {
    use crate::space::event_relations::tests::count;
    let mut original = failing_run("before write wal: fail for 1s");
    original.events.events =
        vec![count("before write wal", 50, &[]), count("before create wal", 5, &[])];
    let chances = AtomicU64::new(0);
    let fails = |steps: &str| {
        steps.contains("fail")
            && match steps.contains("since create wal") {
                true => steps.contains("2nd write"),
                false => chances.fetch_add(1, Ordering::Relaxed).is_multiple_of(10),
            }
    };
    let (recipe, rate) = shrink_run(original, fails);
    assert_eq!(rate, Rate { failed: 10, runs: 10 }, "{:?}", recipe.lines());
}

#[test]
fn a_rare_failure_without_faults_gets_a_run_that_is_long_enough() {
    let is_long = regex::Regex::new(r"wait [2-9]\ds").unwrap();
    let (recipe, rate) = shrink_run(failing_run("wait 2s; end"), |steps| is_long.is_match(steps));
    assert_eq!(rate, Rate { failed: 10, runs: 10 });
    assert!(recipe.running_ms_per_failure > Some(9000));
}

/// Minimizes a failure of a bug with this rate as a hunt does. If that gives it a measured rate,
/// the result is the answer of `verify` once the bug has the other rate.
fn verify_after_hunt(seed: u64, [before, after]: [u64; 2]) -> Option<Answer> {
    let draft = CaseDraft::parse(["raft", "--scenario", "pause n1"]).unwrap();
    let case = draft.clone().resolve().unwrap();
    let mut original = observation(&case, true);
    let mut finding = Finding::new(&mut original, "".as_ref())?;
    let passed =
        original.judgements.iter().map(|it| Judgement { verdict: Verdict::Valid, ..it.clone() });
    let (passed, percent) = (Vec::from_iter(passed), AtomicU64::new(before));
    // A finding that is never reproduced gets no rate, so such hunts would only take time.
    let is_first_chance = AtomicBool::new(true);
    let random = Mutex::new(targets_core::seed::Seed(seed).stream("runs"));
    let execute = |case: &TestCase| {
        let fails = case.spec.scenario.as_ref().unwrap().contains("pause")
            && (is_first_chance.swap(false, Ordering::Relaxed)
                || random.lock().below(100) < percent.load(Ordering::Relaxed));
        let mut observed = observation(case, fails);
        observed.judgements.extend(passed.iter().filter(|_| !fails).cloned());
        observed
    };
    let mut runner = Runner::new(std::path::PathBuf::new(), &case.environment, Some(1), &|| false);
    runner.fake_executor = Some(&execute);
    let mut improved = |recipe: &Recipe, observed: Option<&mut _>, rate| {
        finding.improve(recipe, observed, rate, "".as_ref());
    };
    let listener = Listener { improved: &mut improved, progress: &mut |_| {} };
    // Some hunts run out of time while they measure.
    let budget = ShrinkBudget::runs([25, 50, 400][seed as usize % 3]);
    Shrinker::new(&runner, original, budget, listener)?.run();
    finding.rate.passes_needed()?;
    percent.store(after, Ordering::Relaxed);
    let verifier = Verifier {
        runner: &runner,
        known: &[],
        measured_runs: None,
        is_further_case: false,
        changes: &[],
    };
    Some(
        verifier
            .verify(&KnownFinding::of(&finding, "raft"), &draft, &mut |_, _| {})
            .unwrap()
            .answer,
    )
}

#[test]
fn a_fix_is_confirmed_with_the_rate_that_a_hunt_has_measured() {
    assert_eq!(verify_after_hunt(2, [100, 0]), Some(Answer::Fixed));
    assert_eq!(verify_after_hunt(2, [100, 100]), Some(Answer::StillOccurs));
}

mod slow {
    use super::{Answer, verify_after_hunt};

    fn expect_at_most_one_wrong_answer_in_a_hundred(percent: u64) {
        let answers = (0..).filter_map(|seed| verify_after_hunt(seed, [percent; 2]));
        let wrong = answers.take(200).filter(|it| *it == Answer::Fixed).count();
        assert!(wrong <= 2, "{percent} %: {wrong} of 200");
    }

    #[test]
    fn a_very_rare_unfixed_bug_is_seldom_called_fixed() {
        expect_at_most_one_wrong_answer_in_a_hundred(1);
    }

    #[test]
    fn a_rare_unfixed_bug_is_seldom_called_fixed() {
        [2, 5].into_iter().for_each(expect_at_most_one_wrong_answer_in_a_hundred);
    }

    #[test]
    fn a_frequent_unfixed_bug_is_seldom_called_fixed() {
        [10, 20, 50].into_iter().for_each(expect_at_most_one_wrong_answer_in_a_hundred);
    }
}
