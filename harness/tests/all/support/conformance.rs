//! One test for all environments: what the nodes experience during a fault agrees with what the run
//! reports, and after healing with the baseline. `own/witness.py` is the node, and
//! `own/witness_examiner.py` has the expectations.

use super::tribunal;
use serde_json::Value;
use std::fs;
use std::path::Path;

/// The classes of faults that the examiner knows.
const CLASSES: [&str; 7] = ["partition", "slow", "clock", "slow-cpu", "pause", "kill", "power"];

/// The ways between two nodes that have so many networks with each IP version.
pub(crate) fn paths(ipv4_networks: u8, ipv6_networks: u8) -> Vec<String> {
    let kinds = ["TCP IPv4", "UDP IPv4", "fragments IPv4", "multicast IPv4", "broadcast"];
    let numbered = |kinds: &[&str], count| {
        Vec::from_iter(
            (1..=count).flat_map(|number| kinds.iter().map(move |it| format!("{it} {number}"))),
        )
    };
    let mut paths = numbered(&kinds, ipv4_networks);
    paths.extend(numbered(&["TCP IPv6", "UDP IPv6", "fragments IPv6"], ipv6_networks));
    paths.extend((ipv6_networks > 0).then(|| "multicast IPv6".to_owned()));
    paths
}

/// The classes that an environment supports, by the list from which the manual's table of faults is
/// generated.
pub(crate) fn classes_of(environment: &str) -> Vec<&'static str> {
    let (_, listing) = tribunal(&std::env::temp_dir(), &["list", "faults", "--json"]);
    let listing: Value = serde_json::from_str(&listing).expect("the list is JSON");
    let faults = listing.as_array().expect("a list").iter().map(|entry| &entry["details"]);
    let is_supported = |class: &&str| {
        faults.clone().any(|fault| {
            let places = fault["places_for_own_systems"].as_array();
            fault["class"].as_str().map(nemesis::registry::display_name) == Some(class)
                && places.is_some_and(|it| it.contains(&environment.into()))
        })
    };
    CLASSES.into_iter().filter(is_supported).collect()
}

/// Writes the files of the test, with these keys of `[system]` and further tables.
pub(crate) fn describe(directory: &Path, system: &str) {
    for (name, text) in [
        ("witness.py", include_str!("../../own/witness.py")),
        ("examiner.py", include_str!("../../own/witness_examiner.py")),
        ("tribunal.toml", &format!("[system]\nname = 'witness'\n{system}\n")),
    ] {
        fs::write(directory.join(name), text).expect("it can be written");
    }
}

/// Examines the classes. `run` starts the program with these arguments, and returns its exit code
/// and its output. Returns that output.
pub(crate) fn examine(
    on: &str,
    paths: &[String],
    classes: &[&str],
    run: impl FnOnce(&[&str]) -> (i32, String),
) -> String {
    let paths = paths.join(",");
    let exec = [
        "exec",
        "--safe",
        "--on",
        on,
        "--",
        "python3",
        "examiner.py",
        env!("CARGO_BIN_EXE_tribunal"),
        &paths,
    ];
    let (code, text) = run(&[&exec[..], classes].concat());
    assert_eq!(code, 0, "{text}");
    for class in classes {
        assert!(text.contains(&format!("conforms: {class}\n")), "{text}");
    }
    text
}
