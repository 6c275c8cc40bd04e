//! Test templates: the directories that group test commands, as in `TEMPLATE/COMMAND`.

use crate::workload::Settings;
use checkers_core::history::{EventType, History};
use targets_core::interfaces::commands::When;

pub(crate) fn template_of(command: &str) -> &str {
    command.split('/').next().unwrap_or_default()
}

/// Whether the template that a run used has an `eventually_` or `finally_` command. In doubt it
/// has, so that the run is not passed without it.
pub(crate) fn has_last_command(settings: &Settings, history: &History) -> bool {
    let first = history.events().iter().find(|event| event.kind == EventType::Invoke);
    let first = first.map_or_default(|event| history.datum(event.value).to_json());
    let listed = settings.option("commands").and_then(|text| serde_json::from_str(text).ok());
    let (Some(first), Some::<Vec<String>>(listed)) = (first.as_str(), listed) else { return true };
    let mut own = listed.iter().filter(|command| template_of(command) == template_of(first));
    own.any(|command| matches!(When::of(command), Some(When::Eventually | When::Finally)))
}
