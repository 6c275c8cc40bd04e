//! Verdicts that depend on what faults did: they have to reach the system, which has to recover.

#![cfg(target_arch = "x86_64")]
#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::support::tribunal;
use crate::your_system::SERVERS;
use tempfile::TempDir;

/// A node that has no clients, and that the store never talks to.
const BYSTANDER: &str = "[roles.spare]\nstart = 'python3 -m http.server --bind {ip} 9000'\n\
                         ready = 9000\nclients = false";

const CRASH: &str = "--on sim --scenario 'wait 3s; kill any; heal; wait 1s; end'";

fn system(mode: &str, more: &str) -> Option<TempDir> {
    let directory = require_python_servers().then(|| tempfile::tempdir().unwrap())?;
    let text = format!(
        "[system]\nname = 'fragile'\n\
         [roles.store]\nstart = 'python3 -S {SERVERS}/fragile.py {mode} {{ip}} {{data}}'\n{more}\n\
         [client]\nhttp = 'http://{{ip}}:8080'\n\
         read = {{ send = 'POST /{{key}}', ok = {{ 200 = '{{body}}', 404 = 'nil' }} }}\n\
         write = {{ send = 'POST /{{key}}/{{value}}', ok = [200] }}\n\
         [test]\nrate = 30\nclients = 4\nsettle = '100ms'\n"
    );
    std::fs::write(directory.path().join("tribunal.toml"), text).unwrap();
    Some(directory)
}

fn expect(directory: &TempDir, command: &str, wanted: i32, phrase: &str) -> String {
    let words = shlex::split(command).unwrap();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let (code, text) = tribunal(directory.path(), &words);
    assert!(code == wanted && text.contains(phrase), "{command}: exit code {code}\n{text}");
    text
}

#[test]
fn a_system_that_stays_down_is_invalid_in_simulation_unless_it_is_excused() {
    let Some(down) = system("down", "") else { return };
    let headline = "INVALID: the system did not recover";
    // Only the final reads see this outage.
    expect(&down, "run --on sim --scenario 'wait 3s; kill any; end'", 1, headline);
    expect(&down, "check latest", 1, headline);
    expect(&down, &format!("run {CRASH} --check recovery=false"), 2, "final reads succeeded");
    let Some(sabotaged) = system("down", "[faults.sabotage]\nrun = 'true'") else { return };
    let steps = "wait 3s; sabotage on store; kill any; end";
    expect(&sabotaged, &format!("run --on sim --scenario '{steps}'"), 2, "final reads succeeded");
}

#[test]
fn a_system_that_stays_read_only_is_invalid_and_a_slow_one_is_valid() {
    let Some((broken, slow)) = system("read-only", "").zip(system("slow", "")) else { return };
    expect(&broken, &format!("run {CRASH}"), 1, "served writes before");
    expect(&slow, &format!("run {CRASH}"), 0, "VALID");
}

#[test]
fn a_real_hunt_confirms_that_a_system_stays_down_with_a_longer_wait() {
    let Some(down) = system("down", "") else { return };
    let hunt = "hunt --faults kill-one --threads 1 --stop-on violation \
                --set check.converge-within=1s";
    let text = expect(&down, hunt, 1, "repeating it with a longer wait");
    assert!(text.contains("(recovery)") && text.contains("recover-within=90s"), "{text}");
}

#[test]
fn a_fault_of_links_without_traffic_does_not_count() {
    let Some(store) = system("correct", BYSTANDER) else { return };
    for on in ["sim", "local"] {
        let step = |step| format!("run --on {on} --scenario 'wait 2s; {step}; wait 1s; heal; end'");
        expect(&store, &step("answers-node on spare"), 2, "no client used these links");
        expect(&store, &step("isolate spare"), 2, "1 requested, 0 observed");
        expect(&store, &step("clients-cut on store"), 0, "1 requested, 1 observed");
    }
}

#[test]
fn a_default_class_without_effect_is_a_warning_and_a_requested_one_is_unknown() {
    let Some(store) = system("correct", BYSTANDER) else { return };
    let run = |faults| format!("run --on sim --fault-length 500ms --time 15s --faults {faults}");
    expect(&store, &run("mixed"), 0, "WARNING: partition had no effect");
    expect(&store, &run("partition,pause"), 2, "UNKNOWN: vacuous: partition had no effect");
    expect(&store, &run("answers-node@spare,pause"), 2, "answers-node on spare had no effect");
}
