//! `tribunal inventory`: examines hosts, named by themselves or by `on` in a system's file.

use crate::backends::ssh;
use crate::cli::InventoryArgs;
use crate::exit::{Ending, Failure};
use crate::spec::RunOptions;

pub(super) fn inventory(args: &InventoryArgs) -> Result<Ending, Failure> {
    let text = std::fs::read_to_string(&args.hosts).unwrap_or_default();
    if !text.parse::<toml::Table>().is_ok_and(|table| table.contains_key("system")) {
        return ssh::inventory(args, None);
    }
    let RunOptions { system, environment, .. } = RunOptions::parse([args.hosts.as_str()])?;
    let hosts = environment.argument().unwrap_or_default().to_owned();
    ssh::inventory(&InventoryArgs { hosts, dry_run: args.dry_run }, Some(system))
}
