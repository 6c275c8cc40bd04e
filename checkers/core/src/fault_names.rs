//! The current names of the faults that histories store under older ones.

/// Descriptive names, each with the name that is stored. Seeds and replays depend on the latter.
pub const RENAMED: &[(&str, &str)] = &[
    ("hold-packets", "jam"),
    ("hold-packets-node", "jam-node"),
    ("hold-packets-leader", "jam-leader"),
    ("low-bandwidth", "narrow"),
    ("low-bandwidth-node", "narrow-node"),
    ("low-bandwidth-leader", "narrow-leader"),
    ("drop-responses", "answers"),
    ("drop-responses-node", "answers-node"),
    ("drop-responses-leader", "answers-leader"),
    ("drop-responses-all", "answers-all"),
    ("delayed-cut", "countdown"),
    ("delayed-cut-node", "countdown-node"),
    ("delayed-cut-leader", "countdown-leader"),
    ("slow-cpu", "pace"),
    ("slow-cpu-node", "sluggish-node"),
    ("slow-cpu-leader", "sluggish-leader"),
];

/// The name that users read for a stored name.
pub fn display_name(name: &str) -> &str {
    RENAMED.iter().find(|(_, stored)| *stored == name).map_or(name, |(shown, _)| shown)
}
