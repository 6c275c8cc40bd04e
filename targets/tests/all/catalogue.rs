//! The list of bundled systems. A unit test that named it would have all of them compiled again.

use targets_bundled::catalogue::TARGETS;

#[test]
fn targets_are_listed_by_name_and_their_options_and_bugs_have_different_names() {
    assert!(TARGETS.is_sorted_by(|one, other| one.name < other.name));
    for target in TARGETS {
        let mut names: Vec<_> = target.options.iter().map(|option| option.name).collect();
        names.extend(target.bugs.iter().map(|bug| bug.name));
        let all = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), all, "{}", target.name);
    }
}
