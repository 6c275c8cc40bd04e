//! What `-h` and `--help` show: the commands in groups, which clap cannot do, and for `-h` only
//! the commands and flags of everyday use.

use clap::Command;
use std::fmt::Write;

const GROUPS: [(&str, &[&str]); 5] = [
    ("Test a system", &["init", "try", "run", "hunt", "suite", "exec", "up", "do"]),
    ("Investigate a failure", &["verify", "replay", "shrink", "explain", "scenario"]),
    ("Histories and results", &["check", "report", "serve", "compare", "merge", "export"]),
    ("Machines and clusters", &["doctor", "inventory", "heal", "member", "agent"]),
    ("Reference", &["list", "show", "matrix", "schema", "manual", "completions"]),
];

const EVERYDAY_COMMANDS: &str =
    "init try run hunt suite exec verify replay shrink check doctor heal";

/// The other commands have few flags, and show all of them.
const EVERYDAY_FLAGS: [(&str, &str); 7] = [
    ("run", "on nodes workload time clients rate faults scenario seed set"),
    ("hunt", "on time cases faults workload set known corpus resume threads"),
    ("exec", "on faults scenario time set explore known threads"),
    ("up", "on faults scenario time set json"),
    ("check", "model consistency format independent initial budget explain stream json"),
    ("init", "name start port nodes client service compose output"),
    ("matrix", "on bug hunts time correct seed write json"),
];

const EXAMPLES: &str = "
  tribunal run raft                                # test a bundled Raft under faults
  tribunal init && tribunal hunt --time 10m        # search your own system for bugs
  tribunal check history.edn --model cas-register  # check a recorded history
  tribunal run -h                                  # the main flags of a command";

pub(super) fn with_grouped_commands(parser: Command) -> Command {
    let header = parser.get_styles().get_header();
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{header}Examples:{header:#}{EXAMPLES}\n\n\
         {{before-help}}{header}Options:{header:#}\n{{options}}{{after-help}}"
    );
    let everyday = list_commands(&parser, |name| has_word(EVERYDAY_COMMANDS, name));
    let all = list_commands(&parser, |_| true);
    parser
        .help_template(template)
        .before_help(everyday + "\n\n`tribunal --help` lists all commands.")
        .before_long_help(all)
}

fn list_commands(parser: &Command, is_listed: impl Fn(&str) -> bool) -> String {
    let (header, literal) = (parser.get_styles().get_header(), parser.get_styles().get_literal());
    let mut text = String::new();
    for (title, names) in GROUPS.iter().filter(|(_, names)| names.iter().any(|it| is_listed(it))) {
        let _ = writeln!(text, "\n{header}{title}:{header:#}");
        let listed = names.iter().filter(|it| is_listed(it));
        for command in listed.filter_map(|name| parser.find_subcommand(name)) {
            let about = command.get_about().map_or_default(ToString::to_string);
            let _ = writeln!(text, "  {literal}{:12}{literal:#} {about}", command.get_name());
        }
    }
    text.trim().to_owned()
}

pub(super) fn with_short_help(command: Command) -> Command {
    let Some((_, everyday)) = EVERYDAY_FLAGS.iter().find(|it| it.0 == command.get_name()) else {
        return command;
    };
    command.mut_args(|flag| {
        let is_rare =
            flag.get_long().map_or(flag.get_id() == "run_flags", |it| !has_word(everyday, it));
        flag.hide_short_help(is_rare)
    })
}

fn has_word(words: &str, word: &str) -> bool {
    words.split(' ').any(|it| it == word)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_short_help_has_about_ten_flags() {
        let mut parser = crate::cli::invocation::parser();
        assert!(!parser.render_help().to_string().contains("\n  matrix "));
        for command in parser.get_subcommands_mut() {
            let help = command.render_help().to_string();
            let is_flag = |line: &&str| line.starts_with("  -") || line.starts_with("      --");
            assert!(help.lines().filter(is_flag).count() <= 12, "{help}");
            let everyday = super::EVERYDAY_FLAGS.iter().filter(|it| it.0 == command.get_name());
            for flag in everyday.flat_map(|it| it.1.split(' ')) {
                assert!(help.contains(&format!("--{flag} ")), "{flag}: {help}");
            }
        }
    }

    #[test]
    fn every_visible_command_is_listed_once() {
        let mut parser = crate::cli::invocation::parser();
        let help = parser.render_long_help().to_string();
        for command in parser.get_subcommands().filter(|it| it.get_name() != "help") {
            let count = help.matches(&format!("\n  {} ", command.get_name())).count();
            assert_eq!(count, usize::from(!command.is_hide_set()), "{command}");
        }
    }
}
