//! `tribunal inventory`: examines hosts, named by themselves or by `on` in a system's file.

use crate::cli::InventoryArgs;
use harness_case::CaseDraft;
use harness_case::backends::ssh;
use harness_config::exit::{Ending, Failure};
use targets_core::user_input::read_settings_file;

pub(super) fn inventory(args: &InventoryArgs) -> Result<Ending, Failure> {
    let text = read_settings_file(&args.hosts).unwrap_or_default();
    if !text.parse::<toml::Table>().is_ok_and(|table| table.contains_key("system")) {
        return ssh::inventory(&args.hosts, args.dry_run, None);
    }
    let draft = CaseDraft::parse([args.hosts.as_str()])?;
    let hosts = draft.environment()?.argument().unwrap_or_default().to_owned();
    let mut case = draft.resolve_unplanned()?;
    harness_case::leader_faults::leave_out(&mut case)?;
    case.check_grants()?;
    ssh::inventory(&hosts, args.dry_run, Some(case.system))
}
