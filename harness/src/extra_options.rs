//! `--events`, and the settings of `[vary]`. Like a scenario, they travel among the options of
//! `--set`, because the released types that hold a run cannot grow.

use crate::cli::RunArgs;
use std::collections::BTreeMap;

pub(crate) const EVENTS_FLAG: &str = "events";
pub(crate) const EVENTS: &str = "events=on";
pub(crate) const VARY_PREFIX: &str = "vary.";

/// Whether the run records the events of its nodes.
pub(crate) fn records_events(args: &RunArgs) -> bool {
    args.options.iter().any(|option| option == EVENTS)
}

/// The values that are given for settings of `[vary]`.
pub(crate) fn settings(args: &RunArgs) -> BTreeMap<String, String> {
    let given = args.options.iter().filter_map(|it| it.strip_prefix(VARY_PREFIX)?.split_once('='));
    given.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Whether an option is one of these, and so neither the system's nor the workload's.
pub(crate) fn is_extra(option: &str) -> bool {
    option == EVENTS || option.starts_with(VARY_PREFIX) && option.contains('=')
}
