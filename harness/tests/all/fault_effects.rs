//! Verdicts that depend on what faults did: they have to reach the system, which has to recover.

#![cfg(target_arch = "x86_64")]
#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::support::tribunal;
use crate::your_system::SERVERS;
use serde_json::{Value, json};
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

/// The document of a command with `--json`.
fn document(directory: &TempDir, command: &str, wanted: i32) -> Value {
    let text = expect(directory, &format!("{command} --json"), wanted, "{");
    let mut values =
        serde_json::Deserializer::from_str(&text[text.find('{').unwrap()..]).into_iter();
    values.next().unwrap().unwrap()
}

fn stored(directory: &TempDir, file: &str) -> Value {
    serde_json::from_slice(&std::fs::read(directory.path().join(file)).unwrap()).unwrap()
}

#[test]
fn a_system_that_stays_down_is_invalid_in_simulation_unless_it_is_excused() {
    let Some(down) = system("down", "") else { return };
    let headline = "INVALID: the system did not recover";
    // Only the final reads see this outage.
    expect(&down, "run --on sim --scenario 'wait 3s; kill any; end'", 1, headline);
    expect(&down, "check latest", 1, headline);
    expect(&down, &format!("run {CRASH} --check recovery=false"), 2, "final reads succeeded");
    let Some(sabotaged) = system("down", "[faults.sabotage]\nrun = 'true'\ndestructive = true")
    else {
        return;
    };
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
                --check converge-within=1s";
    let text = expect(&down, hunt, 1, "repeating it with a longer wait");
    let file = text.split_once("tribunal verify ").unwrap().1.lines().next().unwrap();
    let finding = std::fs::read_to_string(down.path().join(file)).unwrap();
    assert!(text.contains("(recovery)") && finding.contains("recover-within=90s"), "{text}");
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
    let text = expect(&store, &run("mixed"), 0, " had no effect");
    // The warning also names any other class whose faults have all hit the bystander.
    let mut classes =
        text.lines().filter_map(|it| it.strip_prefix("WARNING: ")?.split_once(" had no effect"));
    assert!(classes.any(|it| it.0.contains("partition")), "{text}");
    let codes = &stored(&store, "store/latest/warnings.json")["codes"];
    assert!(codes.as_array().unwrap().iter().any(|it| it["code"] == "no-traffic"), "{codes}");
    expect(&store, &run("partition,pause"), 2, "UNKNOWN: vacuous: partition had no effect");
    assert_eq!(stored(&store, "store/latest/verdict.json")["reasons"], json!(["no-traffic"]));
    expect(&store, &run("answers-node@spare,pause"), 2, "answers-node on spare had no effect");
}

#[test]
fn one_node_that_never_rejoins_has_not_recovered_and_a_slow_one_has() {
    let with_front = |mode| {
        let start = format!("python3 -S {SERVERS}/fragile.py {mode} {{ip}} {{data}} store");
        system("correct", &format!("[roles.front]\nstart = '{start}'"))
    };
    let Some((broken, slow)) = with_front("down").zip(with_front("slow")) else { return };
    let run = "run --ask random --scenario 'wait 3s; kill front; heal; wait 1s; end'";
    expect(&broken, &format!("{run} --on sim"), 1, "front answered no read for 9");
    expect(&broken, &format!("{run} --on sim --check convergence=false"), 0, "VALID");
    expect(&slow, &format!("{run} --on sim"), 0, "VALID");
    let real = document(&broken, &format!("{run} --check converge-within=1s"), 2);
    assert_eq!(real["reasons"][0], "not-recovered", "{real}");
}

#[test]
fn a_store_without_durability_may_lose_what_was_set_up() {
    let with_setup = system("down", "[cluster]\nsetup = 'true'");
    let Some((with_setup, without)) = with_setup.zip(system("down", "")) else { return };
    let run = format!("run {CRASH} --check durability=false");
    let result = document(&with_setup, &run, 2);
    assert_eq!(result["reasons"][0], "not-recovered");
    let figure = json!(["reason", "setup-may-be-lost"]).to_string();
    assert!(result["judgements"].to_string().contains(&figure), "{result}");
    expect(&with_setup, &format!("run {CRASH}"), 1, "did not recover");
    expect(&without, &run, 1, "did not recover");
}

#[test]
fn a_named_fault_without_a_window_gets_one_on_real_nodes_and_is_unknown_in_simulation() {
    let directory = tempfile::tempdir().unwrap();
    // At most two windows fit.
    let run = "run raft --rate 100 --time 3s --fault-length 1s \
               --faults pause-one,pause-leader,pause-majority";
    let simulated = document(&directory, &format!("{run} --on sim"), 2);
    assert!(
        simulated["reasons"].as_array().unwrap().contains(&json!("out-of-time")),
        "{simulated}"
    );
    expect(&directory, "check latest", 2, "did not begin before the run ended");
    expect(&directory, &format!("{run} --fabric loopback"), 0, "3 observed");
}

#[test]
fn a_stopped_node_counts_although_a_client_program_turns_to_another() {
    let Some(directory) = system("correct", "") else { return };
    let server = format!("python3 {SERVERS}/kv.py correct");
    // The client ignores its node, as one that fails over by itself would.
    let text = format!(
        "[system]\nname = 'kv'\n[test]\nrate = 30\nclients = 2\nop-timeout = '5s'\n\
         [client]\nprogram = 'python3 {SERVERS}/client.py store:8080'\n\
         [roles.store]\nstart = '{server} 1 {{ip}}:8080 {{data}} store:8080'\nready = 8080\n\
         [roles.other]\nstart = 'python3 -m http.server --bind {{ip}} 8080'\nready = 8080\n"
    );
    std::fs::write(directory.path().join("tribunal.toml"), text).unwrap();
    let steps = "wait 3s; pause other; wait 2s; heal; kill other; wait 2s; end";
    expect(
        &directory,
        &format!("run --time 5m --scenario '{steps}'"),
        0,
        "2 requested, 2 observed",
    );
}

#[test]
fn a_report_knows_what_faults_did_whatever_their_wording() {
    let directory = tempfile::tempdir().unwrap();
    let steps = "wait 2s; isolate n2; wait 1s; heal; kill n3; wait 1s; heal";
    expect(&directory, &format!("run raft --on sim --time 8s --scenario '{steps}'"), 0, "VALID");
    let file = |name| directory.path().join("store/latest").join(name);
    let history = std::fs::read_to_string(file("history.jsonl")).unwrap();
    std::fs::write(file("history.jsonl"), history.replace(r#""text":""#, r#""text":"reworded "#))
        .unwrap();
    expect(&directory, "report latest", 0, "report.html");
    let report = std::fs::read_to_string(file("report.html")).unwrap();
    for phrase in ["reworded", "network partitions (1)", "process crashes (1)", ">n1 n3 n4 n5<"] {
        assert!(report.contains(phrase), "{phrase}");
    }
}

#[test]
fn the_pause_of_a_node_without_a_port_counts_with_a_note() {
    let spare = "[roles.spare]\nstart = 'sleep 600'\nclients = false";
    let Some(store) = system("correct", spare) else { return };
    let run = "run --time 5m --scenario 'wait 3s; pause spare; wait 1s; end'";
    let codes = &document(&store, run, 0)["codes"];
    let is_unverified = |it: &Value| it["code"] == "effect-unverified";
    assert!(codes.as_array().unwrap().iter().any(is_unverified), "{codes}");
}

/// A front end that replaces its file when it finds it damaged, and then never starts again.
fn with_strict_front(mode: &str) -> Option<TempDir> {
    let directory = system("correct", "[roles.front]\nstart = 'sh front.sh {ip} {data}'")?;
    let script = format!(
        "[ -e $2/seal ] || printf intact > $2/seal\n\
         printf intact | cmp -s - $2/seal || {{ printf broken > $2/seal; exit 1; }}\n\
         [ {mode} = correct ] || printf spare > $2/spare\n\
         exec python3 -S {SERVERS}/fragile.py {mode} $1 $2 store\n"
    );
    std::fs::write(directory.path().join("front.sh"), script).unwrap();
    Some(directory)
}

#[test]
fn a_damaged_node_is_excused_only_if_it_exits() {
    let Some(strict) = with_strict_front("correct") else { return };
    let run = |on: &str, step: &str| {
        format!("run --on {on} --time 5m --ask random --scenario 'wait 3s; {step}; heal; end'")
    };
    let damage = "flip-bit front in seal";
    for on in ["sim", "local"] {
        expect(&strict, &run(on, damage), 0, "front exited after its files were damaged");
        expect(&strict, "check latest", 0, "VALID");
    }
    let twice = format!("{damage}; heal; truncate front");
    expect(&strict, &run("sim", &twice), 2, "refuses to run with its damaged files");
    let Some(wedged) = with_strict_front("down") else { return };
    expect(&wedged, &run("sim", "flip-bit front in spare"), 2, "no final read succeeded on front");
}

#[test]
fn random_damage_that_finds_its_node_stopped_by_earlier_damage_is_a_warning() {
    let Some(strict) = with_strict_front("correct") else { return };
    let run = "run --on sim --time 15s --faults flip-bit@front,truncate@front";
    expect(&strict, run, 0, "refuses to run with its damaged files (test it in a run of its own)");
}
