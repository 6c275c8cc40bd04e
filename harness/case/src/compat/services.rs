//! Nodes that are there already, on the command line: `--compose FILE` says which file, and
//! `--nodes a,b,c` which services of it; `--on ssh:a,b,c` says which hosts. Without them `--nodes`
//! is a number.

use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, ValueHint, value_parser};
use harness_config::CaseSpec;
use harness_config::exit::Failure;
use harness_config::values::service_names;
use std::path::PathBuf;

/// Which services are the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServiceArgs {
    /// The compose file.
    pub compose: Option<PathBuf>,
    /// The services that `--nodes` names; none if it says a number.
    pub names: Vec<String>,
    /// What stands behind `--on ssh:`: hosts with commas, or the file of an inventory.
    pub hosts: Option<String>,
}

impl ServiceArgs {
    /// Whether there are services, or none were asked for.
    ///
    /// # Errors
    /// One flag is there without the other.
    pub fn check(&self) -> Result<(), Failure> {
        let (compose, services) = (self.compose.clone(), self.names.clone());
        CaseSpec { compose, services, ..CaseSpec::default() }.check_services()
    }
}

impl FromArgMatches for ServiceArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let compose = matches.get_one::<PathBuf>("compose").cloned();
        let nodes = matches.get_raw("nodes").and_then(Iterator::last);
        let nodes = nodes.and_then(|text| text.to_str()).unwrap_or_default();
        let names = service_names(nodes);
        let on = matches.try_get_raw("on").ok().flatten().and_then(Iterator::last);
        let hosts = on.and_then(|text| hosts_of(text.to_str()?));
        Ok(Self { compose, names, hosts })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        let Self { compose, names, hosts } = Self::from_arg_matches(matches)?;
        self.compose = compose.or(self.compose.take());
        if matches.contains_id("nodes") {
            self.names = names;
        }
        if matches.try_contains_id("on").unwrap_or(false) {
            self.hosts = hosts;
        }
        Ok(())
    }
}

impl Args for ServiceArgs {
    fn augment_args(command: Command) -> Command {
        let help = "Use services of this Compose file as the nodes; select them with --nodes a,b,c";
        let compose = Arg::new("compose").long("compose").value_name("FILE").help(help);
        let compose = compose.value_parser(value_parser!(PathBuf)).help_heading("Cluster");
        command.arg(compose.value_hint(ValueHint::FilePath))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

/// The hosts in a value of `--on`.
pub(crate) fn hosts_of(on: &str) -> Option<String> {
    on.strip_prefix("ssh:").map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use crate::cli::{Cli, Command};
    use clap::Parser;
    use harness_config::values::node_count as count;

    #[test]
    fn nodes_are_a_number_or_services() {
        let services = |nodes: &str| {
            let words = ["tribunal", "run", "raft", "--compose", "shop.yml", "--nodes", nodes];
            match Cli::parse_from(words).command {
                Command::Run(args) => (args.nodes, args.services.names),
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(services("a,b-2"), (2, vec!["a".to_owned(), "b-2".to_owned()]));
        assert_eq!(services("7"), (7, vec![]));
        assert_eq!(count("33"), Err("a cluster has 1 to 32 nodes".to_owned()));
        assert!(count("a,,b").is_err() && count("0").is_err() && count("-1").is_ok());
    }
}
