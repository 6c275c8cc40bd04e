//! The settings of `--check`, from the command line to a validated case.

use crate::CaseDraft;
use harness_config::checks::Checks;

fn parse(flags: &str) -> Result<Checks, String> {
    let options = CaseDraft::parse(["raft"].into_iter().chain(flags.split(' ')));
    let spec = options.and_then(CaseDraft::resolve).map_err(|failure| failure.to_string())?;
    // What a child process or a stored run gets must mean the same.
    let words = spec.portable_words();
    let again = CaseDraft::parse(words[2..].iter().map(String::as_str)).unwrap();
    Ok(again.resolve().unwrap().checks())
}

#[test]
fn the_later_setting_counts_and_patterns_add_up() {
    let checks = parse(
        "--check all=false --check crashes=true --check log-pattern=a=b \
         --check log-pattern=c --check converge-within=1250ms",
    );
    let checks = checks.unwrap();
    assert_eq!((checks.enforced().join(", ").as_str(), checks.log_patterns.len()), ("crashes", 2));
    assert_eq!(checks.converge_within.as_millis(), 1250);
    assert_eq!(checks.log_patterns[0].as_str(), "a=b");
}

#[test]
fn a_bad_setting_is_refused_with_its_cause() {
    for (flags, cause) in [
        ("--check durabilty=false", "did you mean \"durability\""),
        ("--check durability", "expected KEY=VALUE"),
        ("--check crashes=maybe", "expected true or false"),
        ("--check recover-within=10", "expected a duration"),
        ("--check log-pattern=(", "unclosed group"),
        ("--check log-pattern=panic|", "matches every line"),
        ("--check log-pattern=panic --check crashes=false", "no effect"),
        ("--check log-pattern=panic --on sim", "not searched"),
    ] {
        let refusal = parse(flags).unwrap_err();
        assert!(refusal.contains(cause), "{flags}: {refusal}");
    }
}
