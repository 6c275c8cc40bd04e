//! `docs/design/systems.md` ends the section of every bundled system with a run that breaks it and
//! what that run prints. These examples are made here, so that none of them can be wrong.
//!
//! ```text
//!   cargo test -p tribunal --test all tour      is it what the runs print today?
//!   the same with UPDATE_GOLDENFILES=1          make it anew
//! ```

use super::support::tribunal;
use std::fmt::Write;
use std::path::Path;
use targets_bundled::catalogue::{Breaks, TARGETS, Target};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/design/systems.md");

/// Seeds that are tried for a run that breaks a system.
const SEEDS: u64 = 20;

/// The rest of a section after this marker is generated. `tribunal show` prints it too.
const MARKER: &str = "\n<!-- generated example -->\n\n";

/// A run that may break a system: what is wrong, and how it is asked for.
struct Run {
    wrong: String,
    words: String,
}

/// What a system is known to get wrong: by its design, or with its planted mistakes.
fn runs(target: &Target) -> Vec<Run> {
    if let Some(arguments) = target.breaks_claim {
        let wrong = "**By design**, it violates this claim.".to_owned();
        return vec![Run { wrong, words: arguments.to_owned() }];
    }
    let planted = target.bugs.iter().filter(|bug| bug.breaks == Breaks::Safety);
    let run = |bug: &targets_bundled::catalogue::PlantedBug| Run {
        wrong: format!("**Planted bug `{}`**: {}", bug.name, bug.about),
        words: format!("--bug {} {}", bug.name, bug.exposed_by.replace("--on sim ", "")),
    };
    planted.map(run).collect()
}

/// The counterexample of a run; nothing if it shows nothing.
fn picture(command: &str) -> Option<String> {
    let folder = tempfile::tempdir().expect("a folder");
    let words: Vec<&str> = command.split_whitespace().skip(1).collect();
    let (code, text) = tribunal(folder.path(), &words);
    let shown = text.split_once("\nThese ").filter(|_| code == 1)?.1;
    let end = shown.find("\n\n").unwrap_or(shown.len());
    Some(format!("These {}", &shown[..end]))
}

pub(crate) fn wrapped(text: &str) -> String {
    let mut lines = vec![String::new()];
    for word in text.split_whitespace() {
        let line = lines.last().map_or(0, |line| line.chars().count());
        if line > 0 && line + 1 + word.chars().count() > 120 {
            lines.push(String::new());
        }
        let line = lines.last_mut().expect("there is one");
        let space = if line.is_empty() { "" } else { " " };
        let _ = write!(line, "{space}{word}");
    }
    lines.join("\n")
}

fn example(run: &Run, command: &str, picture: &str) -> String {
    format!("{}\n\n```sh\n{command}\n```\n\n```text\n{picture}\n```\n", wrapped(&run.wrong))
}

/// The example with the first run that breaks the system.
fn made_anew(target: &Target) -> String {
    for run in runs(target) {
        for seed in 1..=SEEDS {
            let command =
                format!("tribunal run {} --on sim {} --seed {seed}", target.name, run.words);
            if let Some(picture) = picture(&command) {
                return example(&run, &command, &picture);
            }
        }
    }
    panic!("nothing breaks {}", target.name);
}

/// The example with the run that the page shows; nothing if that run no longer fits.
fn checked(target: &Target, shown: &str) -> Option<String> {
    let command = shown.split_once("```sh\n")?.1.split_once('\n')?.0;
    let run = runs(target).into_iter().find(|run| command.contains(&run.words))?;
    Some(example(&run, command, &picture(command)?))
}

#[test]
fn the_tour_shows_what_its_commands_print() {
    let page = std::fs::read_to_string(PAGE).expect("the page exists");
    let updates = std::env::var_os("UPDATE_GOLDENFILES").is_some();
    let mut sections = page.split("\n## ");
    let mut made = sections.next().unwrap_or_default().to_owned();
    for target in TARGETS {
        let section = sections.next().unwrap_or_default();
        assert_eq!(section.lines().next(), Some(target.name), "each system needs a section");
        let (prose, shown) = section.split_once(MARKER).unwrap_or((section, ""));
        let example = match checked(target, shown) {
            Some(example) => example,
            None if updates => made_anew(target),
            None => "(no run that breaks it)\n".to_owned(),
        };
        let _ = write!(made, "\n## {prose}{MARKER}{example}");
    }
    assert_eq!(sections.next(), None, "this section describes no bundled system");
    if updates {
        std::fs::write(Path::new(PAGE), &made).expect("the page can be written");
    }
    assert!(
        made == page || updates,
        "docs/design/systems.md is out of date: make it anew with UPDATE_GOLDENFILES=1. \
         It should be:\n{made}"
    );
}
