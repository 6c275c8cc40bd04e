//! The commands work with a backend that only its own file and its line of the table know.

mod toy;

use super::dispatch;
use crate::cli::invocation::{Invocation, parser};
use harness_case::backends::{TEST_BACKEND, supporting};
use harness_case::{CaseDraft, TestCase, suite};
use harness_run::trial;
use harness_store::RunDir;
use std::process::ExitCode;

fn tribunal(words: &str) -> ExitCode {
    let parsed = Invocation::parse_words(["tribunal"].into_iter().chain(words.split(' '))).unwrap();
    dispatch(parsed.command)
}

#[test]
fn a_toy_backend_runs_a_test_and_its_record_names_it() {
    TEST_BACKEND.get_or_init(|| &toy::Toy);
    let store = tempfile::tempdir().unwrap();
    let flags = format!("--time 20s --seed 1 --store {}", store.path().display());
    let run = |more: &str| tribunal(&format!("run raft --on toy:no-floppy {flags} {more}"));
    assert_eq!(run("--faults kill-one,power-all --allow-missing-faults"), ExitCode::SUCCESS);

    let (record, spec) = RunDir::find(store.path(), "latest").unwrap().record_and_case().unwrap();
    assert_eq!(record.facts.environment, "toy (for tests)");
    assert_eq!(record.facts.faults, ["kill-one"]);
    assert_eq!(
        record.facts.statements[0].with_code(),
        "disk: no-floppy\nnot injected for that reason: power-all [unsupported]"
    );
    assert_eq!(
        TestCase::of_stored(&record, spec).unwrap().environment.to_string(),
        "toy:no-floppy"
    );
    assert!(record.facts.repeat_command.contains("--on toy:no-floppy"));

    assert_eq!(tribunal("doctor --on toy"), ExitCode::SUCCESS);
    assert_eq!(tribunal("doctor --on toy:no-floppy"), ExitCode::from(2));
}

#[test]
fn a_fault_that_a_toy_backend_lacks_is_refused_with_the_reason() {
    TEST_BACKEND.get_or_init(|| &toy::Toy);
    let resolve = |words: &str| CaseDraft::parse(words.split(' ')).unwrap().resolve();
    let never = resolve("raft --on toy --faults clock").unwrap_err().to_string();
    assert!(never.contains("toys have no clocks\nit is supported with --on sim, "), "{never}");

    let spec = resolve("raft --on toy:no-floppy --faults kill-one,power-all").unwrap();
    let store = tempfile::tempdir().unwrap();
    let run = RunDir::create(store.path(), "toy").unwrap();
    let code = spec.launch(&run, |site| {
        let refusal = trial::run_test(&spec, &run, site).unwrap_err();
        assert!(refusal.to_string().contains("power-all is not available: disk: no-floppy"));
        Err(refusal)
    });
    assert_eq!(code, ExitCode::from(10));
}

#[test]
fn help_lists_and_schema_know_a_toy_backend() {
    TEST_BACKEND.get_or_init(|| &toy::Toy);
    let help = parser().find_subcommand_mut("run").unwrap().render_long_help().to_string();
    assert!(help.contains("A backend for tests"), "{help}");
    assert!(suite::schema().to_string().contains("\"toy\""));
    let supports =
        |name| supporting(nemesis::registry::find(name).unwrap(), &[false]).contains(&"toy");
    assert!(supports("kill-one") && !supports("clock-step-all"));
}
