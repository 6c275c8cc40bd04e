//! `docs/design/tour.md`: every bundled system in a few lines, with a run that breaks it and what
//! that run prints. The page is made here, so that no command and no picture on it can be wrong.
//!
//! ```text
//!   cargo test -p tribunal --test all tour      is it what the runs print today?
//!   the same with UPDATE_GOLDENFILES=1          make it anew
//! ```

use super::support::tribunal;
use std::fmt::Write;
use std::path::Path;
use targets_systems::catalogue::{Breaks, TARGETS, Target};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/design/tour.md");

/// Seeds that are tried for a run that breaks a system.
const SEEDS: u64 = 20;

const OPENING: [&str; 2] = [
    "For each bundled system: its claim, and a run that violates the claim, either by design or \
     because of a planted bug (`--bug`). All runs are simulated and finish quickly. To experiment, \
     omit `--bug`, select other faults (`tribunal list faults`) or change the seed. Each run \
     writes a report with a timeline of its operations and faults.",
    "[systems.md](systems.md) describes each system and its options. `tribunal show NAME` lists \
     all of its planted bugs.",
];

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
    let run = |bug: &targets_systems::catalogue::PlantedBug| Run {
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

fn section(target: &Target, run: &Run, command: &str, picture: &str) -> String {
    let claims =
        target.claims.iter().map(|(interface, model)| format!("`{}` {model}", interface.name()));
    let promise = format!("**Claims**: {}.", claims.collect::<Vec<_>>().join(", "));
    let (about, promise, wrong) = (wrapped(target.about), wrapped(&promise), wrapped(&run.wrong));
    format!(
        "\n## {}\n\n{about}\n\n{promise}\n\n{wrong}\n\n```sh\n{command}\n```\n\n\
         ```text\n{picture}\n```\n",
        target.name
    )
}

/// The section with the first run that breaks the system.
fn made_anew(target: &Target) -> String {
    for run in runs(target) {
        for seed in 1..=SEEDS {
            let command =
                format!("tribunal run {} --on sim {} --seed {seed}", target.name, run.words);
            if let Some(picture) = picture(&command) {
                return section(target, &run, &command, &picture);
            }
        }
    }
    panic!("nothing breaks {}", target.name);
}

/// The section with the run that the page has; nothing if the page has none that fits.
fn checked(target: &Target, page: &str) -> Option<String> {
    let (_, rest) = page.split_once(&format!("\n## {}\n", target.name))?;
    let command = rest.split_once("```sh\n")?.1.split_once('\n')?.0;
    let run = runs(target).into_iter().find(|run| command.contains(&run.words))?;
    Some(section(target, &run, command, &picture(command)?))
}

#[test]
fn the_tour_shows_what_its_commands_print() {
    let page = std::fs::read_to_string(PAGE).unwrap_or_default();
    let updates = std::env::var_os("UPDATE_GOLDENFILES").is_some();
    let sections = TARGETS.iter().map(|target| match checked(target, &page) {
        Some(section) => section,
        None if updates => made_anew(target),
        None => format!("\n## {}\n\n(no run that breaks it)\n", target.name),
    });
    let opening = OPENING.map(wrapped).join("\n\n");
    let sections: String = sections.collect();
    let made = format!("# Tour of the bundled systems\n\n{opening}\n{sections}");
    if updates {
        std::fs::write(Path::new(PAGE), &made).expect("the page can be written");
    }
    assert!(
        made == page || updates,
        "docs/design/tour.md is out of date: make it anew with UPDATE_GOLDENFILES=1. \
         It should be:\n{made}"
    );
}
