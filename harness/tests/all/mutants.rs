//! A mutation test of the harness: `tests/mutants/server.py` with each of its defects must not
//! pass, and without one it must. Faults, checks and seeds are the defaults. Runs are shorter and
//! slower than by default, unless `TRIBUNAL_FULL_MUTANTS` names a release build to make them.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use serde_json::{Value, json};
use std::ffi::OsString;
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

const PROGRAMS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/mutants");

/// The interpreter itself: a version manager's wrapper would slow down every restart.
static PYTHON: LazyLock<String> = LazyLock::new(|| {
    let output = Command::new("python3").args(["-c", "import sys; print(sys.executable)"]).output();
    String::from_utf8(output.unwrap().stdout).unwrap().trim().to_owned()
});

/// Full runs test the build that users install, so the tests themselves need no release build.
static RELEASE_PROGRAM: LazyLock<Option<OsString>> =
    LazyLock::new(|| std::env::var_os("TRIBUNAL_FULL_MUTANTS"));

/// Declares a test for each entry of `defect { client_interface("model") => "checker" }`. The model
/// is optional. The checker must object to the run; without one, the run must pass.
macro_rules! mutants {
    ($($defect:ident { $($test:ident $(($model:literal))? $(=> $checker:literal)?),* $(,)? })*) => {
        $(mod $defect {
            $(#[test]
            fn $test() {
                let (model, checker) = (concat!($($model)?), concat!($($checker)?));
                super::test_mutant(stringify!($defect), stringify!($test), model, checker);
            })*
        })*
    };
}

mutants! {
    correct {
        maelstrom_broadcast,
        maelstrom_counter,
        http_kv,
        http_set,
        http_counter,
        http_queue,
        program_kv("sequential"),
        program_log,
        program_txn,
        program_bank,
        program_ids,
        maelstrom_kv,
        maelstrom_txn,
    }
    lags { maelstrom_set }
    cannot_restart { http_kv => "crashes" }
    crashes { http_set => "crashes", maelstrom_kv => "crashes" }
    denies_what_it_did { http_kv => "linearizable" }
    diverges_on_n1 { maelstrom_counter => "convergence" }
    diverges_on_n2 { http_kv("eventual") => "convergence" }
    diverges_on_n3 {
        maelstrom_broadcast => "convergence",
        program_txn("read-committed") => "convergence",
    }
    duplicates {
        http_counter => "counter",
        program_queue => "linearizable",
        maelstrom_txn => "transactions",
    }
    flips_a_bit { http_set => "linearizable" }
    garbles { http_kv => "integrity", program_set => "integrity", maelstrom_kv => "integrity" }
    half_commits { program_bank => "bank" }
    hangs { http_kv => "vacuity" }
    hangs_on_n2 { program_set => "convergence" }
    ignores_comparison { maelstrom_kv => "linearizable" }
    loses {
        maelstrom_set => "durability",
        http_queue => "durability",
        program_log => "durability",
        http_counter => "durability",
        maelstrom_ids => "unique-ids",
    }
    loses_deposits { program_bank => "durability" }
    loses_late_writes {
        program_txn("serializable") => "durability",
        http_kv("sequential") => "durability",
    }
    rejects_writes { program_txn => "progress" }
    reorders { http_queue => "linearizable", program_log => "linearizable" }
    serves_stale_data { program_kv => "linearizable" }
    turns_read_only { http_set => "progress" }
}

/// Writes the `tribunal.toml` of a mutant.
pub(crate) fn describe(directory: &Path, [defect, client, interface, model]: [&str; 4]) {
    let (functions, maelstrom): (&[&str], _) = match interface {
        "kv" => (&["read", "write", "cas"], "lin-kv"),
        "set" => (&["add", "read"], "g-set"),
        "counter" => (&["add", "read"], "pn-counter"),
        "broadcast" => (&["broadcast", "read"], "broadcast"),
        "queue" => (&["enqueue", "dequeue"], ""),
        "log" => (&["append", "poll"], ""),
        "txn" => (&["txn"], "txn-list-append"),
        "bank" => (&["transfer", "read"], ""),
        "ids" => (&["generate"], "unique-ids"),
        _ => panic!("{interface}"),
    };
    let python = &*PYTHON;
    let start = format!("{python} -S {PROGRAMS}/server.py {defect} {interface} {{id}} {{data}}");
    let mut text = "[system]\nname = 'mutant'\nnodes = 3\n".to_owned();
    if model != "-" {
        writeln!(text, "claims = '{model}'").unwrap();
    }
    let served = format!("serves = '{interface}'\nstart = '{start} {{ip}}:8080'\nready = 8080");
    match client {
        "maelstrom" => {
            writeln!(text, "speaks = 'maelstrom'\nserves = '{maelstrom}'\nstart = '{start}'")
        }
        "program" => writeln!(
            text,
            "{served}\n[client]\nprogram = ['{python}', '-S', '{PROGRAMS}/client.py', \
             '{{ip}}:8080']\nshared = true\nfunctions = {functions:?}"
        ),
        _ => writeln!(text, "{served}\n[client]\nhttp = 'http://{{ip}}:8080'"),
    }
    .unwrap();
    for f in functions.iter().filter(|_| client == "http") {
        let body = if *f == "cas" { "[{from},{to}]" } else { "{value}" };
        let request = format!("send = 'POST /{f}/{{key}}'\nbody = '{body}'");
        writeln!(text, "[client.{f}]\n{request}\nok = [200]\nfail = [409]").unwrap();
    }
    std::fs::write(directory.join("tribunal.toml"), text).unwrap();
}

fn test_mutant(defect: &str, test: &str, model: &str, checker: &str) {
    let defect = defect.replace('_', "-");
    let (client, interface) = test.split_once('_').unwrap();
    let model = if model.is_empty() { "-" } else { model };
    let mut flags = Vec::new();
    if RELEASE_PROGRAM.is_none() {
        flags.push("--time=8s");
        // Lost transfers show only where they outweigh the indeterminate ones, which takes the
        // default rate.
        flags.extend((defect != "loses-deposits").then_some("--rate=100"));
        // No defect goes away with time.
        flags.extend((!checker.is_empty()).then_some("--check=converge-within=5s"));
    }
    expect_objection([&defect, client, interface, model], &flags, checker);
}

/// Runs a mutant, and expects an objection from this checker, or a pass if the name is empty.
fn expect_objection(mutant: [&str; 4], flags: &[&str], checker: &str) {
    if !require_python_servers() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    describe(directory.path(), mutant);
    let program = RELEASE_PROGRAM.clone().unwrap_or_else(|| env!("CARGO_BIN_EXE_tribunal").into());
    let mut command = Command::new(program);
    command.args(["run", "--json"]).args(flags).current_dir(&directory);
    let output = command.env_remove("TRIBUNAL_STORE").output().unwrap();
    let result: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let judgements = result["judgements"].as_array().into_iter().flatten();
    let objections = Vec::from_iter(judgements.filter(|one| one["verdict"] != "valid"));
    let is_right = match checker {
        "" => output.status.success(),
        _ => !output.status.success() && objections.iter().any(|one| one["checker"] == checker),
    };
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(is_right, "objections: {}\n{result}\n{stderr}", json!(objections));
}

/// Losses in all directions mostly cancel out, and under faults some of the indeterminate transfers
/// may really add up to the rest.
#[test]
fn transfers_that_are_lost_at_random_do_not_pass_without_indeterminate_ones() {
    let flags = "--time 8s --rate 100 --faults none --op-timeout 20s --check converge-within=5s";
    let flags: Vec<&str> = flags.split(' ').collect();
    expect_objection(["loses", "program", "bank", "-"], &flags, "durability");
}
