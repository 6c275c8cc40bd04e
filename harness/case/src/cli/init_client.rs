//! The values of `init --client`. The public [`Asked`] cannot grow, so it has only two of them.

use super::Asked;
use clap::ValueEnum;
use clap::builder::{EnumValueParser, TypedValueParser};
use clap::parser::ValueSource;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum InitClient {
    /// HTTP requests, defined in the system file
    Http,
    /// Your own client program, which exchanges one JSON line per operation
    Program,
    Postgres,
    Mysql,
    Redis,
    Etcd,
    S3,
    Zookeeper,
}

pub(super) fn with_all_clients(command: clap::Command) -> clap::Command {
    let closest = |it| if it == InitClient::Program { Asked::Program } else { Asked::Http };
    command.mut_args(|flag| match flag.get_id() == "client" {
        true => flag.value_parser(EnumValueParser::<InitClient>::new().map(closest)),
        false => flag,
    })
}

/// The client that the command line names.
pub(super) fn given(flags: &clap::ArgMatches) -> Option<InitClient> {
    flags.value_source("client").filter(|it| *it == ValueSource::CommandLine)?;
    InitClient::from_str(flags.get_raw("client")?.next_back()?.to_str()?, false).ok()
}
