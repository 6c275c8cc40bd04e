//! `tribunal::Test`, as a user's crate sees it. With a command this program is the example.

#[path = "../examples/own_test.rs"]
mod example;
#[path = "../examples/own_system/majority_set.rs"]
mod majority_set;

use libtest_mimic::{Arguments, Trial};
use std::io::Write;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tribunal::{
    Answer, CustomFault, Datum, FaultContext, FaultResult, Op, Operation, Target, Test, TestRun,
    Violation,
};

fn main() -> ExitCode {
    if std::env::args()
        .nth(1)
        .is_some_and(|it| harness_commands::cli::invocation::parser().find_subcommand(it).is_some())
    {
        let is_careless = std::env::args().any(|it| it.ends_with(CARELESS));
        return if is_careless { careless_test().main() } else { example::main() };
    }
    let trial = |name: &str, test: fn(&Path)| {
        Trial::test(name, move || {
            test(tempfile::tempdir()?.path());
            Ok(())
        })
    };
    let tests = vec![
        trial("the_example_finds_a_planted_bug", |it| the_example_finds_a_bug(it, "sim")),
        trial("slow::the_example_finds_it_on_real_nodes", |it| {
            the_example_finds_a_bug(it, "local");
        }),
        trial("a_check_is_stored_reported_and_shrunk", a_check_is_stored_reported_and_shrunk),
        trial("a_check_that_panics_is_unknown", a_check_that_panics_is_unknown),
        trial("a_fault_that_panics_convicts_nobody", a_fault_that_panics_convicts_nobody),
        trial("another_checker_reverses_no_verdict", another_checker_reverses_no_verdict),
        trial("slow::a_fault_is_undone_after_a_generator_panics", |it| {
            let line = "run raft --nodes 1 --rate 50 --faults blackout --fault-interval 100ms \
                        --fault-length 20s --time 60s";
            expect(this_program(), &it.join(CARELESS), line, (70, "the blackout is undone"));
        }),
        trial("a_test_brings_its_own_system", a_test_brings_its_own_system),
        trial("a_name_never_gets_a_second_meaning", a_name_never_gets_a_second_meaning),
    ];
    libtest_mimic::run(&Arguments::from_args(), tests).exit_code()
}

#[track_caller]
fn expect(
    program: impl AsRef<Path>,
    store: &Path,
    line: &str,
    (code, text): (i32, &str),
) -> String {
    let mut command = Command::new(program.as_ref());
    let output =
        command.args(line.split(' ')).arg("--store").arg(store).output().expect("it starts");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).replace('│', "");
    let said = Vec::from_iter(said.split_whitespace()).join(" ");
    assert!(output.status.code() == Some(code) && said.contains(text), "{line}: {said}");
    said
}

/// The program without any test.
const TRIBUNAL: &str = env!("CARGO_BIN_EXE_tribunal");

fn run(test: &Test, store: &Path, system: &str) -> TestRun {
    let flags = format!("{system} --faults none --time 3s --rate 100 --store {}", store.display());
    test.run(&flags).expect("the arguments are valid")
}

fn the_example_finds_a_bug(store: &Path, environment: &str) {
    let example = this_program();
    let line = format!("run raft --on {environment} --nodes 3 --time 20s --rate 200");
    expect(&example, store, &line, (0, "VALID"));
    expect(&example, store, &format!("{line} --bug no-fsync"), (1, "model invalid"));
    if environment == "sim" {
        expect(
            &example,
            &store.join("all"),
            &format!("{line} --workload all --bug no-fsync"),
            (1, "faults blackout"),
        );
        expect(
            &example,
            &store.join("hunt"),
            "hunt raft --seeds 30 --bug no-fsync --json",
            (1, "\"blackout\":"),
        );
    }
    let said = expect(&example, store, "check latest", (1, "INVALID"));
    assert!(!said.contains("stored verdict"), "{said}");
    expect(TRIBUNAL, store, "check latest", (1, "so this is the stored verdict"));
}

fn is_always_empty(operations: &[Operation<'_>]) -> Result<(), Violation> {
    let has_value =
        |it: &&Operation<'_>| it.f == "read" && matches!(it.answer, Answer::Ok(Datum::Int(_)));
    operations
        .iter()
        .find(has_value)
        .map_or(Ok(()), |read| Err(Violation::new("it has a value", [read])))
}

fn a_check_is_stored_reported_and_shrunk(store: &Path) {
    let failed =
        run(&Test::new("empty", "register").check("always-empty", is_always_empty), store, "raft");
    let shrunk = failed.shrink(Duration::from_secs(60)).expect("it is invalid");
    let read = |path| std::fs::read_to_string(path).expect("it is stored");
    assert!(shrunk.to_string().starts_with("invalid: it has a value"), "{shrunk}");
    assert!(read(shrunk.report()).contains("it has a value"));
    assert!(read(shrunk.directory().join("history.jsonl")).matches("invoke").count() < 30);
    // Its bundled checkers would pass this run.
    expect(TRIBUNAL, store, "check latest", (1, "so this is the stored verdict"));
    expect(TRIBUNAL, store, "replay latest", (64, "use the program that recorded the run"));
}

fn a_check_that_panics_is_unknown(store: &Path) {
    let run =
        run(&Test::new("panics", "register").check("broken", |_| panic!("a typo")), store, "raft");
    assert!(run.to_string().starts_with("unknown: the checker broken panicked: a typo"), "{run}");
    assert!(run.report().exists());
}

fn a_fault_that_panics_convicts_nobody(store: &Path) {
    #[derive(Default)]
    struct Unfinished<const KILLS: bool>;

    impl<const KILLS: bool> CustomFault for Unfinished<KILLS> {
        fn apply(&mut self, context: &mut FaultContext<'_>) -> FaultResult {
            for node in (0..3).map(tribunal::NodeId) {
                let environment = context.environment();
                _ = if KILLS { environment.kill(node) } else { environment.pause(node) };
            }
            panic!("a typo")
        }

        fn observe(&mut self, _: &mut FaultContext<'_>) -> FaultResult<bool> {
            Ok(true)
        }
    }

    let test = Test::new("unfinished", "register")
        .fault::<Unfinished<false>>("freeze", &[])
        .fault::<Unfinished<true>>("slay", &[]);
    for fault in ["freeze", "slay"] {
        let flags = "raft --nodes 3 --rate 50 --check recover-within=5s --store";
        let run = test.run(&format!("{flags} {} --faults {fault}", store.display()));
        let run = run.expect("the arguments are valid");
        assert!(run.to_string().starts_with("unknown"), "{run}");
        let history = std::fs::read_to_string(run.directory().join("history.jsonl"));
        let history = history.expect("it is stored");
        let has_served = history.lines().rev().take(20).any(|it| it.contains(r#""type":"ok""#));
        assert!(has_served || fault == "slay", "{run}");
    }
}

fn a_test_brings_its_own_system(store: &Path) {
    static SYSTEM: Target = majority_set::TARGET;
    for name in ["first", "second"] {
        run(&Test::new(name, "set").system(&SYSTEM), store, "majority-set").assert_valid();
    }
    expect(TRIBUNAL, store, "check latest", (0, "so this is the stored verdict"));
}

fn a_name_never_gets_a_second_meaning(store: &Path) {
    let test = Test::new("twice", "register").check("anything", |_| Ok(()));
    (0..2).for_each(|_| run(&test, store, "raft").assert_valid());
    for test in [
        Test::new("twice", "register").check("anything", is_always_empty),
        Test::new("register", "register"),
        Test::new("other", "register").check("crashes", is_always_empty),
    ] {
        assert!(test.run("raft").is_err_and(|it| it.to_string().contains("is taken")));
    }
}

fn this_program() -> std::path::PathBuf {
    std::env::current_exe().expect("this program has a path")
}

/// With a store of this name, the program is [`careless_test`].
const CARELESS: &str = "careless";

/// It has the names of the example, but another checker, and a generator that panics.
fn careless_test() -> Test {
    #[derive(Default)]
    struct Announced;

    impl CustomFault for Announced {
        fn apply(&mut self, _: &mut FaultContext<'_>) -> FaultResult {
            IS_APPLIED.store(true, Ordering::Relaxed);
            Ok(())
        }

        fn observe(&mut self, _: &mut FaultContext<'_>) -> FaultResult<bool> {
            Ok(true)
        }

        fn undo(&mut self, _: &mut FaultContext<'_>) -> FaultResult {
            Ok(writeln!(std::io::stderr(), "the blackout is undone")?)
        }
    }

    static IS_APPLIED: AtomicBool = AtomicBool::new(false);
    let operations = |random| {
        tribunal::generator::from_fn(random, |_| {
            assert!(!IS_APPLIED.load(Ordering::Relaxed), "a typo");
            Some(Op { f: "read", key: Some(0), value: Datum::Nil })
        })
    };
    Test::new("blackouts", "register")
        .generator(&["read"], operations)
        .check("model", is_always_empty)
        .fault::<Announced>("blackout", &[])
}

fn another_checker_reverses_no_verdict(store: &Path) {
    let line = "run raft --on sim --faults none --time 3s --rate 100";
    expect(this_program(), &store.join("first"), line, (0, "VALID"));
    std::fs::rename(store.join("first"), store.join(CARELESS)).expect("it is stored");
    expect(this_program(), &store.join(CARELESS), "check latest", (0, "this program say invalid"));
}
