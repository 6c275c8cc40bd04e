//! A mutation test of the harness: `tests/mutants/server.py` with each of its defects must not
//! pass, and without one it must. Faults, checks and seeds are the defaults. Runs are shorter and
//! slower than by default, unless `TRIBUNAL_FULL_MUTANTS` is set.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::your_system::{said, tribunal};
use serde_json::Value;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;
use std::process::Command;
use std::sync::{LazyLock, Mutex};

const PROGRAMS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/mutants");

/// The interpreter itself: a version manager's wrapper would slow down every restart.
static PYTHON: LazyLock<String> = LazyLock::new(|| {
    let output = Command::new("python3").args(["-c", "import sys; print(sys.executable)"]).output();
    String::from_utf8(output.unwrap().stdout).unwrap().trim().to_owned()
});

/// Defect, client, interface, consistency model (`-` for the default), and the checker that must
/// object (`-` if none may). Those that wait for a deadline come first.
const MATRIX: &str = "
    hangs               http       kv         -             vacuity
    hangs-on-n2         program    set        -             convergence
    cannot-restart      http       kv         -             crashes
    diverges-on-n1      maelstrom  counter    -             convergence
    diverges-on-n2      http       kv         eventual      convergence
    diverges-on-n3      maelstrom  broadcast  -             convergence
    diverges-on-n3      program    txn        read-committed convergence
    loses-late-writes   program    txn        serializable  durability
    loses-late-writes   http       kv         sequential    durability
    loses               maelstrom  set        -             durability
    loses-deposits      program    bank       -             durability
    lags                maelstrom  set        -             -
    correct             maelstrom  broadcast  -             -
    correct             maelstrom  counter    -             -
    correct             http       kv         -             -
    correct             http       set        -             -
    correct             http       counter    -             -
    correct             http       queue      -             -
    correct             program    kv         sequential    -
    correct             program    log        -             -
    correct             program    txn        -             -
    correct             program    bank       -             -
    correct             program    ids        -             -
    correct             maelstrom  kv         -             -
    correct             maelstrom  txn        -             -
    loses               http       queue      -             durability
    loses               program    log        -             durability
    loses               http       counter    -             durability
    loses               maelstrom  ids        -             unique-ids
    duplicates          http       counter    -             counter
    duplicates          program    queue      -             linearizable
    duplicates          maelstrom  txn        -             transactions
    reorders            http       queue      -             linearizable
    reorders            program    log        -             linearizable
    garbles             http       kv         -             integrity
    garbles             program    set        -             integrity
    garbles             maelstrom  kv         -             integrity
    flips-a-bit         http       set        -             linearizable
    serves-stale-data   program    kv         -             linearizable
    ignores-comparison  maelstrom  kv         -             linearizable
    denies-what-it-did  http       kv         -             linearizable
    half-commits        program    bank       -             bank
    crashes             http       set        -             crashes
    crashes             maelstrom  kv         -             crashes
    rejects-writes      program    txn        -             progress
    turns-read-only     http       set        -             progress
";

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

/// Runs one row; gives its line of the result, and what was printed if the result is wrong.
fn run_row(row: &str, flags: &[&str]) -> (String, Option<String>) {
    let fields: Vec<&str> = row.split_whitespace().collect();
    let [defect, client, interface, model, checker] = fields[..] else { panic!("{row}") };
    let directory = tempfile::tempdir().unwrap();
    describe(directory.path(), [defect, client, interface, model]);
    // Lost transfers show only where they outweigh the indeterminate ones, which takes the default
    // rate.
    let rate =
        flags.iter().position(|flag| *flag == "--rate").filter(|_| defect == "loses-deposits");
    let flags = &flags[..rate.unwrap_or(flags.len())];
    let output = tribunal(directory.path(), &[&["run", "--json"], flags].concat());
    let result: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let judgements = result["judgements"].as_array().into_iter().flatten();
    let objections = judgements.filter(|judgement| judgement["verdict"] != "valid");
    let objections: Vec<&str> = objections.filter_map(|one| one["checker"].as_str()).collect();
    let is_right = match checker {
        "-" => output.status.success(),
        _ => !output.status.success() && objections.contains(&checker),
    };
    let verdict = result["verdict"].as_str().unwrap_or("error");
    let line = format!(
        "{defect:<19} {client:<10} {interface:<10} {model:<15} {verdict:<8} {}",
        objections.join(", ")
    );
    (line, (!is_right).then(|| format!("{row}\n{}", said(&output))))
}

#[test]
fn no_defect_passes_and_the_correct_mode_always_does() {
    if !require_python_servers() {
        return;
    }
    let (flags, workers): (&[&str], _) = match std::env::var_os("TRIBUNAL_FULL_MUTANTS") {
        Some(_) => (&[], 5),
        None => (&["--time", "8s", "--rate", "100"], 5),
    };
    let rows = Mutex::new(MATRIX.trim().lines().map(str::trim));
    let next = || rows.lock().unwrap().next();
    let work = || std::iter::from_fn(next).map(|row| run_row(row, flags)).collect::<Vec<_>>();
    let mut results: Vec<_> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..workers).map(|_| scope.spawn(work)).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    results.sort();
    let (lines, wrong): (Vec<_>, Vec<_>) = results.into_iter().unzip();
    // Past the capture of the test runner, so that a passing CI job shows the matrix.
    writeln!(std::io::stderr(), "\nmutation matrix:\n{}", lines.join("\n")).unwrap();
    let wrong: Vec<String> = wrong.into_iter().flatten().collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

/// Losses in all directions mostly cancel out, and under faults some of the indeterminate transfers
/// may really add up to the rest.
#[test]
fn transfers_that_are_lost_at_random_do_not_pass_without_indeterminate_ones() {
    if require_python_servers() {
        let flags = ["--time", "4s", "--rate", "200", "--faults", "none", "--op-timeout", "20s"];
        assert_eq!(run_row("loses program bank - durability", &flags).1, None);
    }
}
