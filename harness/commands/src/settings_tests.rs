//! Every setting, in every mode, reaches the cases or is reported.

use super::hunt::Settings;
use crate::cli::invocation::{Action, Invocation};
use harness_case::{CaseDraft, TestCase};
use harness_config::exit::Failure;
use harness_config::{CaseSpec, PartialSpec};
use harness_run::trial::simulated::try_out;
use harness_run::trial::warnings::add_ignored_settings;
use harness_search::space::profile::Profile;
use harness_search::strategies::Knowledge;
use std::collections::BTreeSet;
use targets_core::seed::Seed;

/// A flag, a value that is not its default, and the modes that must report it. A mode is a command,
/// an environment and a kind of system; `hunt+sim` stands for those that have both parts.
const SETTINGS: &[(&str, &str, &str)] = &[
    ("accept-warnings", "late-exit", ""),
    ("allow-missing-faults", "", ""),
    ("antithesis", "", "run suite hunt test"),
    ("ask", "round-robin", ""),
    ("branch", "1000ms:7", "local hunt"),
    ("bug", "stale-read", "own"),
    ("check", "all=false", ""),
    ("check-budget", "7000ms", "hunt+sim+bundled"),
    ("claim", "sequential", ""),
    ("clients", "23", ""),
    ("compose", "shop.yml", "run suite hunt test"),
    ("coverage", "", "sim bundled"),
    ("crash-states", "5", "bundled"),
    ("deny-warnings", "", ""),
    ("disk-model", "posix", "sim+bundled"),
    ("events", "", ""),
    ("fabric", "loopback", "sim"),
    ("fault-interval", "1234ms", "hunt+local hunt+own"),
    ("fault-length", "1234ms", "hunt+local hunt+own"),
    ("faults", "pause-one", ""),
    ("idle-rate", "7", ""),
    ("json", "", "suite hunt"),
    ("keep-data", "", "sim"),
    ("keys", "77", ""),
    ("link-delay", "1000us..2000us", "local"),
    ("mark-values", "", "bundled"),
    ("mix", "9,2,1", ""),
    ("nodes", "6", ""),
    ("on", "docker", ""),
    ("op-timeout", "1ms", ""),
    ("opening", "", "hunt"),
    ("ops-per-key", "5..9", ""),
    ("progress", "plain", "suite hunt"),
    ("rate", "11", ""),
    ("reads", "lease", "own"),
    ("restart-crashed", "", "sim+bundled"),
    ("running-project", "", "run suite hunt test"),
    ("scenario", "kill n1; heal", "hunt"),
    ("seed", "42", "suite"),
    ("set", "heartbeat=21", "own"),
    ("settle", "7000ms", ""),
    ("stop-on", "violation", ""),
    ("store", "elsewhere", "suite hunt"),
    ("sync-delay", "3000us..3000us", "local"),
    ("time", "4321ms", ""),
    ("value-size", "16..8192", "bundled"),
    ("workload", "monotonic", ""),
];

const SYSTEM: &str =
    "[system]\nname = 'kv'\nstart = './kv'\nnodes = 3\n[client]\nredis = 'redis://{ip}'\n";

fn word(name: &str, value: &str) -> String {
    if value.is_empty() { format!("--{name}") } else { format!("--{name}={value}") }
}

/// The cases of a command with this setting, or what it reports.
fn cases_of(
    [command, on, system]: [&str; 3],
    name: &str,
    value: &str,
) -> Result<Vec<TestCase>, Failure> {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("kv.toml");
    let key = format!(
        "{name} = {}\n",
        if value.is_empty() { "true".into() } else { format!("{value:?}") }
    );
    std::fs::write(&file, format!("{SYSTEM}[test]\n{}", if command == "test" { &key } else { "" }))
        .unwrap();
    let target = if system == "own" { file.to_str().unwrap() } else { "raft" };
    let mut words = vec![target.to_owned()];
    words.extend((name != "on").then(|| word("on", on)));
    match command {
        "run" => words.push(word(name, value)),
        "suite" => {
            let tests =
                harness_case::suite::read(&format!("[[test]]\nname = 'a'\ntarget = 'x'\n{key}"));
            words.extend(tests.map_err(|bad| Failure::Usage(bad.to_string()))?[0].words.drain(1..));
        }
        "hunt" => {
            words.extend(["--".to_owned(), word(name, value)]);
            return hunted_cases(&words, name);
        }
        _ => {}
    }
    let (case, mut said) = (CaseDraft::parse(words)?.resolve()?, reports::Warnings::default());
    add_ignored_settings(&mut said, &case);
    said.texts(reports::StatementKind::Warning)
        .pop()
        .map_or(Ok(vec![case]), |warning| Err(Failure::Usage(warning)))
}

fn hunted_cases(words: &[String], name: &str) -> Result<Vec<TestCase>, Failure> {
    let line = ["tribunal", "hunt"].into_iter().chain(words.iter().map(String::as_str));
    let Action::Hunt(args) = Invocation::parse_words(line).unwrap().command else {
        panic!("{words:?}")
    };
    let hunt = Settings::new(&args)?;
    if let Some(warning) = hunt.warnings.first() {
        assert!(warning.contains("a hunt with --on"), "{warning}");
        return Err(Failure::Usage(warning.clone()));
    }
    let mut knowledge = Knowledge::default();
    let profile = knowledge.profile.insert(Profile::default());
    profile.faults = vec![if name == "crash-states" { "power-all" } else { "pause-one" }.into()];
    (profile.victims, profile.failover_ms) = (3, 500);
    // Plans and recordings are rare, and a hunt does not begin with them.
    let count = if ["faults", "time", "crash-states"].contains(&name) { 100 } else { 12 };
    let cases = (0..count)
        .map(|seed| hunt.strategy.propose(Seed(seed), &mut knowledge, &[]).map(|it| it.case));
    let mut cases = cases.collect::<Result<Vec<_>, _>>()?;
    // Only the cases without faults are recorded.
    cases.retain(|case| name != "crash-states" || !case.spec.events);
    // A scenario has its faults and its length in its steps.
    cases.retain(|case| !["faults", "time"].contains(&name) || case.spec.scenario.is_none());
    Ok(cases)
}

#[test]
fn the_table_has_every_flag() {
    let parser = PartialSpec::parser();
    let flags =
        parser.get_arguments().filter(|it| !it.is_hide_set()).filter_map(clap::Arg::get_long);
    assert_eq!(BTreeSet::from_iter(flags), SETTINGS.iter().map(|row| row.0).collect());
}

#[test]
fn each_setting_reaches_every_case_or_is_reported_in_each_mode() {
    let places = [("sim", "bundled"), ("local", "bundled"), ("sim", "own"), ("local", "own")];
    let modes =
        ["run", "test", "suite", "hunt"].map(|it| places.map(|(on, system)| [it, on, system]));
    let mut wrong = Vec::new();
    for mode in modes.concat().into_iter().filter(|it| (it[0], it[2]) != ("test", "bundled")) {
        // The seed of a hunt is that of no case, and its directory shows it.
        for &(name, value, reporting) in
            SETTINGS.iter().filter(|it| (mode[0], it.0) != ("hunt", "seed"))
        {
            // A system file is no Antithesis directory, but finding that out needs Docker.
            if name == "antithesis" && mode[2] == "own" && ["run", "suite"].contains(&mode[0]) {
                continue;
            }
            let is_reported =
                reporting.split(' ').any(|it| it.split('+').all(|part| mode.contains(&part)));
            let (flag, text) = if name == "reads" { ("set", "reads=lease") } else { (name, value) };
            let has_value = |case: &TestCase| {
                // What a child process gets, and what the printed command means.
                let child: CaseSpec = serde_json::from_value(serde_json::json!(case.spec)).unwrap();
                assert_eq!(child, case.spec);
                let printed = PartialSpec::parse(&case.portable_words()[2..]).unwrap().complete();
                assert_eq!(printed.portable(), case.stored_spec());
                child.flags().iter().any(|it| it.0 == flag && it.1.iter().any(|it| it == text))
            };
            let named = if name == "set" { "heartbeat" } else { name };
            match cases_of(mode, name, value) {
                Ok(cases) if !is_reported && !cases.is_empty() && cases.iter().all(has_value) => {}
                Err(report) if is_reported && report.to_string().contains(named) => {}
                other => wrong.push(format!("{mode:?} --{name}: {:?}", other.map(|it| it.len()))),
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_setting_of_a_simulated_run_changes_its_history_or_its_checks() {
    let run = |flag: Option<String>| {
        let base = "raft --on sim --seed 1 --time 30s --rate 30 --faults kill-all --bug no-fsync"
            .split(' ');
        let given = PartialSpec::parse(flag).unwrap().over(PartialSpec::parse(base).unwrap());
        let case = CaseDraft::load(given).and_then(CaseDraft::resolve).ok()?;
        let (simulated, checked) = try_out(&case, &|| false).unwrap()?;
        Some((simulated.recorded.history.events().to_vec(), checked.judgements))
    };
    let usual = run(None).unwrap();
    let unchanged = SETTINGS
        .iter()
        .filter(|it| it.0 != "on" && run(Some(word(it.0, it.1))).as_ref() == Some(&usual));
    let of_output = [
        "accept-warnings",
        "allow-missing-faults",
        "check-budget",
        "deny-warnings",
        "events",
        "json",
        "progress",
        "store",
    ];
    assert_eq!(Vec::from_iter(unchanged.map(|row| row.0)), of_output);
}

#[test]
fn a_setting_that_another_one_makes_pointless_is_a_warning() {
    for (flags, warning) in [
        ("--faults none --fault-length 1s", "--fault-length has no effect in a run without"),
        ("--scenario heal; --fault-interval 1s", "--fault-interval has no effect in a run without"),
        ("--claim sequential --stop-on violation", "--stop-on has no effect in a run that"),
    ] {
        let case = CaseDraft::parse(format!("raft --on sim {flags}").split(' '))
            .unwrap()
            .resolve()
            .unwrap();
        let mut said = reports::Warnings::default();
        add_ignored_settings(&mut said, &case);
        assert!(said.unaccepted().concat().starts_with(warning), "{flags}: {said:?}");
    }
}

#[test]
fn a_value_size_can_be_set_and_removed_exactly_where_it_is_supported() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("kv.toml");
    let counter = SYSTEM.replace("nodes = 3", "serves = 'counter'");
    let maelstrom = "[system]\nname = 'kv'\nstart = './kv'\nspeaks = 'maelstrom'";
    for (system, is_supported) in [(SYSTEM, true), (&counter, false), (maelstrom, false)] {
        std::fs::write(&file, system).unwrap();
        let mut case = CaseDraft::parse(file.to_str()).unwrap().resolve().unwrap();
        assert_eq!(case.supports_value_size(), is_supported, "{system}");
        case.spec.value_size = Some((9, 99));
        let padded = case.draft().resolve();
        assert_eq!(padded.is_ok(), is_supported, "{system}");
        let mut draft = padded.unwrap_or(case).draft();
        draft.spec.value_size = None;
        assert_eq!(draft.resolve().unwrap().system.configuration.unwrap().value_size(), None);
    }
}

#[test]
fn a_named_fault_gets_a_window_beside_a_group_of_its_class() {
    for seed in 0..50 {
        let line = format!("raft --on sim --faults mixed,kill-all,partition-ring --seed {seed}");
        let plan = CaseDraft::parse(line.split(' ')).unwrap().resolve().unwrap().plan;
        let has = |name| plan.iter().any(|planned| planned.fault == name);
        assert!(has("kill-all") && has("partition-ring"), "{line}");
    }
}
