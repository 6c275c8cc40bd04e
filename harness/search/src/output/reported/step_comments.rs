//! Comments that explain the less obvious phrases of a finding's scenario. Pure.
//!
//! They are only displayed: histories and the files of findings depend on the text of the steps.

use nemesis::scenario::step::Relative;

const PHRASES: [(&str, &str); 3] = [
    (" fsync . ", "\".\" is the data directory"),
    (" keeping random ", "the number after \"random\" seeds the choice of surviving writes"),
    (" crash never ", "\"crash never\": this fault kills no node"),
];

/// The first words of the steps that later steps cannot refer to.
const WITHOUT_VICTIMS: [&str; 5] = ["wait", "at", "heal", "assert", "meanwhile"];

/// What targets mean that refer to the previous fault, if there is none.
const FIRST_TARGETS: [(Relative, &str); 3] = [
    (Relative::Same, "a random node"),
    (Relative::Another, "a random node"),
    (Relative::Others, "all but a random node"),
];

pub(super) fn with_comments(lines: impl Iterator<Item = String>) -> Vec<String> {
    let mut follows_fault = false;
    let add_comment = |line: String| {
        let mut comments = Vec::new();
        for step in line.split(';').map(str::trim) {
            let padded = format!(" {} ", step.replace([':', ','], " "));
            for (target, meaning) in FIRST_TARGETS {
                if !follows_fault && step.contains(target.words()) {
                    comments.push(format!("here, \"{}\" means {meaning}", target.words()));
                }
            }
            let used = PHRASES.iter().filter(|(phrase, _)| padded.contains(phrase));
            comments.extend(used.map(|(_, meaning)| (*meaning).to_owned()));
            follows_fault |= !WITHOUT_VICTIMS.contains(&step.split(' ').next().unwrap_or(step));
        }
        if comments.is_empty() { line } else { format!("{line}  # {}", comments.join(", and ")) }
    };
    lines.map(add_comment).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_unclear_phrases_get_a_comment() {
        let lines = [
            "wait 1s",
            "kill another node  # here, \"another node\" means a random node",
            "pause another node",
            "before fsync .: kill  # \".\" is the data directory",
            "before fsync .log: kill",
        ];
        let steps = lines.iter().map(|line| line.split("  #").next().unwrap().to_owned());
        assert_eq!(super::with_comments(steps), lines);
    }
}
