//! The table of features by mode in the manual, from what `run --dry-run` accepts.

use super::tribunal;

const OWN_SYSTEM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../suites/crashes/tribunal.toml");
const USAGE_ERROR: i32 = 64;

/// Each feature, with a flag that needs it.
const FEATURES: [(&str, &str, &str); 12] = [
    ("power failures", "--faults", "power"),
    ("file damage", "--scenario", "flip-bit n1"),
    ("faults at file events", "--scenario", "before fsync *: kill"),
    ("crash states of one run", "--crash-states", "100"),
    ("log patterns", "--check", "log-pattern=panic"),
    ("lost replies", "--faults", "lost-replies"),
    ("thread stalls", "--faults", "stall-threads"),
    ("CPU starvation", "--faults", "slow-cpu"),
    ("large values", "--value-size", "4096"),
    ("marked values", "--mark-values", ""),
    ("latency of healthy links", "--link-delay", "1ms..2ms"),
    ("branches and exact replay", "--branch", "1s:7"),
];

pub(crate) fn render() -> String {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut table = String::from(
        "| feature | example | bundled, `local` | bundled, `sim` | your own, `local` | \
         your own, `sim` |\n|---|---|---|---|---|---|\n",
    );
    for (feature, flag, value) in FEATURES {
        let cell = |(system, on)| match tribunal(
            directory.path(),
            &["run", system, "--on", on, "--dry-run", flag, value]
                [..7 - usize::from(value.is_empty())],
        ) {
            (0, _) => "yes",
            (USAGE_ERROR, _) => "no",
            (_, said) => panic!("{said}"),
        };
        let cells =
            [("raft", "local"), ("raft", "sim"), (OWN_SYSTEM, "local"), (OWN_SYSTEM, "sim")]
                .map(cell);
        assert!(cells.contains(&"yes"), "no mode accepts {flag} {value}");
        let quote = if value.contains(' ') { "'" } else { "" };
        let example = format!("`{}`", format!("{flag} {quote}{value}{quote}").trim_end());
        table += &format!("| {feature} | {example} | {} |\n", cells.join(" | "));
    }
    table
}
