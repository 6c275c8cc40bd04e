//! `--faults` means the same in every command, and an unsupported fault is refused by name.

use super::support::{tribunal, words};
use serde_json::Value;

#[test]
fn default_aliases_and_exclusions_select_the_faults_of_a_run() {
    let directory = tempfile::tempdir().unwrap();
    let system = "[system]\nname = 'kv'\nstart = 'true'\nnodes = 3\n[client]\n\
                  redis = 'redis://{ip}:1'\n[test]\nfaults = ['pause', 'power', '-pause-majority']";
    std::fs::write(directory.path().join("kv.toml"), system).unwrap();
    let plan = |flags: &str| {
        let command = format!("run {flags} --seed 1 --time 2m --dry-run");
        let (code, text) = tribunal(directory.path(), &words(&command));
        assert_eq!(code, 0, "{flags}: {text}");
        Vec::from_iter(text.lines().filter(|line| line.starts_with("  #")).map(String::from))
    };
    for (flags, same) in [
        ("raft --faults default", "raft"),
        ("raft --faults=-kill", "raft --faults default,-kill"),
        ("raft --faults script,-kill", "raft --faults deposed-leaders"),
        ("raft --faults hold-packets,-jam-leader", "raft --faults jam-node"),
        ("raft --on sim --faults slow-cpu,drop-responses", "raft --on sim --faults pace,answers"),
        ("kv.toml --faults -power", "kv.toml --faults pause-one,pause-minority,pause-leader"),
    ] {
        assert!(!plan(flags).is_empty(), "{flags}");
        assert_eq!(plan(flags), plan(same), "{flags}");
    }
}

#[test]
fn every_command_refuses_the_same_mistakes() {
    let directory = tempfile::tempdir().unwrap();
    for (faults, message) in [
        ("default,-powr", "did you mean \"power\"?"),
        ("kill,-kill", "leave no fault of `kill`"),
        ("pause,rejoin,-kill", "leave no fault of `rejoin`"),
        ("-kill@n1", "cannot be excluded"),
        ("none,-kill", "cannot be combined"),
    ] {
        for command in ["run raft", "hunt raft --on sim", "hunt raft --on local"] {
            let (code, text) =
                tribunal(directory.path(), &words(&format!("{command} --faults={faults}")));
            assert!(code == 64 && text.contains(message), "{command} {faults}: {text}");
        }
    }
    let (code, text) = tribunal(
        directory.path(),
        &["run", "raft", "--faults=-power", "--scenario", "power-off n1"],
    );
    assert!(code == 64 && text.contains("--faults excludes"), "{text}");
}

#[test]
fn a_fault_is_accepted_exactly_where_the_list_says_so() {
    let directory = tempfile::tempdir().unwrap();
    for name in nemesis::registry::all().iter().map(|fault| fault.name) {
        let (_, shown) = tribunal(directory.path(), &["show", name, "--json"]);
        let shown: Value = serde_json::from_str(&shown).unwrap();
        let (step, action) = (format!("{name};"), format!("after election: {name}"));
        for [on, flag, value] in [
            ["sim", "--faults", name],
            ["sim", "--scenario", &step],
            ["local", "--faults", name],
            ["local", "--scenario", &step],
            ["local", "--scenario", &action],
        ] {
            let (code, text) =
                tribunal(directory.path(), &["run", "raft", "--dry-run", "--on", on, flag, value]);
            let is_listed =
                shown["places_for_bundled_systems"].as_array().unwrap().contains(&on.into());
            assert_eq!(code, if is_listed { 0 } else { 64 }, "{on} {value}: {text}");
            // What a system lacks does not depend on the environment.
            let names_place = text.contains(&format!("--on {on}"))
                || ["upgrade", "remove-member", "add-member", "decommission"].contains(&name);
            assert!(text.contains(name) && names_place, "{on} {value}: {text}");
        }
    }
}

#[test]
fn a_command_may_be_called_default() {
    let directory = tempfile::tempdir().unwrap();
    let system = "[system]\nname = 'kv'\nstart = 'true'\nnodes = 3\n[client]\n\
                  redis = 'redis://{ip}:1'\n[faults.default]\nrun = 'true'\n[test]\nfaults = ";
    for (of_file, flags, is_command) in [
        ("'pause'", " --faults default", true),
        ("'default'", "", true),
        ("'pause'", " --faults=-kill", false),
    ] {
        std::fs::write(directory.path().join("kv.toml"), [system, of_file].concat()).unwrap();
        let (code, text) =
            tribunal(directory.path(), &words(&format!("run kv.toml --dry-run{flags}")));
        let found = (code, text.contains(" default"), text.contains("\n  #"));
        assert_eq!(found, (0, is_command, !is_command), "{flags}: {text}");
    }
}

#[test]
fn each_target_needs_a_turn() {
    let directory = tempfile::tempdir().unwrap();
    // With this timing, a run of ten seconds would have two turns, so they are shortened.
    let faults = "--faults kill-one@n1,kill-one@n2,kill-one@n3";
    let timing = "--fault-interval 4s --fault-length 4s --rate 20";
    for (command, expected, part) in [
        (
            format!("run raft --on sim {faults} {timing} --time 10s --scenario end"),
            2,
            "did not begin",
        ),
        (format!("run raft --on sim {faults} {timing} --time 10s"), 0, "VALID"),
        (format!("run raft --on sim {faults} {timing} --time 1m"), 0, "VALID"),
        (
            format!("hunt raft --on sim --seeds 1 {faults} -- {timing} --time 10s"),
            0,
            "3 faults took effect",
        ),
        (format!("hunt raft --on sim --seeds 1 {faults} -- {timing} --time 1m"), 0, "1 case"),
    ] {
        let (code, text) = tribunal(directory.path(), &words(&command));
        assert!(code == expected && text.contains(part), "{command}: {text}");
    }
    let command = "run raft --faults clock@n1,clock@n2,clock@n3 --time 5s --dry-run";
    let (_, text) = tribunal(directory.path(), &words(command));
    assert!(["on n1", "on n2", "on n3"].iter().all(|step| text.contains(step)), "{text}");
}
