//! The list of commands in `tribunal --help`, which clap cannot group.

use clap::Command;
use std::fmt::Write;

const GROUPS: [(&str, &[&str]); 5] = [
    ("Test a system", &["init", "try", "run", "hunt", "suite", "exec", "up", "do"]),
    ("Investigate a failure", &["verify", "replay", "shrink", "explain", "scenario"]),
    ("Histories and results", &["check", "report", "serve", "compare", "merge", "export"]),
    ("Machines and clusters", &["doctor", "inventory", "heal", "member", "agent"]),
    ("Reference", &["list", "show", "matrix", "schema", "manual", "completions"]),
];

const EXAMPLES: &str = "
  tribunal run raft                                # test a bundled Raft under faults
  tribunal init && tribunal hunt --time 10m        # search your own system for bugs
  tribunal check history.edn --model cas-register  # check a recorded history
  tribunal help run                                # the flags of a command";

pub(super) fn with_grouped_commands(parser: Command) -> Command {
    let (header, literal) = (parser.get_styles().get_header(), parser.get_styles().get_literal());
    let mut text = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{header}Examples:{header:#}{EXAMPLES}\n"
    );
    for (title, names) in GROUPS {
        let _ = writeln!(text, "\n{header}{title}:{header:#}");
        for command in names.iter().filter_map(|name| parser.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(text, "  {literal}{:12}{literal:#} {about}", command.get_name());
        }
    }
    let _ = write!(text, "\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    parser.help_template(text)
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_visible_command_is_listed_once() {
        let mut parser = crate::cli::invocation::parser();
        let help = parser.render_help().to_string();
        for command in parser.get_subcommands().filter(|it| it.get_name() != "help") {
            let count = help.matches(&format!("\n  {} ", command.get_name())).count();
            assert_eq!(count, usize::from(!command.is_hide_set()), "{command}");
        }
    }
}
