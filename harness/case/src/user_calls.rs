//! What a case does with the operations of `[workload]` after its main phase.

use super::TestCase;
use super::resolve::last_value;
use harness_config::exit::Failure;
use nemesis::scenario::Scenario;
use targets_system_file::SystemFile;
use workloads::call_list::{self, Entry};
use workloads::user_operations::UserOperations;
use workloads::user_operations::rounds::{ACROSS, ROUNDS};

/// The steps that `--set across` can name. Each hits all nodes.
pub const TRANSITIONS: [&str; 4] = ["kill", "restart", "power-off", "upgrade"];

impl TestCase {
    fn file_with_operations(&self) -> Option<&SystemFile> {
        let file = &self.system.configuration?.description;
        self.workload.has_user_operations.then_some(file)
    }

    /// Whether its system is its own model.
    pub fn compares_views(&self) -> bool {
        self.file_with_operations().is_some_and(SystemFile::compares_views)
    }

    /// Whether a failure may be minimized to a list of calls. A user's checker may need them all.
    pub fn may_list_calls(&self) -> bool {
        self.file_with_operations().is_some() && self.may_omit_functions()
    }

    pub fn has_listed_calls(&self) -> bool {
        self.file_with_operations().is_some()
            && self.workload_options.iter().any(|it| it.0 == call_list::OPTION)
    }

    /// Those of `--set calls`. Validation has refused a bad list.
    pub fn listed_calls(&self) -> Option<Vec<Entry>> {
        self.parse_calls().ok()?
    }

    fn parse_calls(&self) -> Result<Option<Vec<Entry>>, Failure> {
        let Some(text) = last_value(&self.workload_options, call_list::OPTION) else {
            return Ok(None);
        };
        let operations = UserOperations::of(&self.settings()).map(|it| it.names());
        let nodes = &self.node_names()[..self.client_nodes().into()];
        let entries = call_list::parse(&text, &operations.unwrap_or_default(), nodes);
        entries
            .map(Some)
            .map_err(|why| Failure::Usage(format!("--set {}: {why}", call_list::OPTION)))
    }

    /// The steps of `--set across`, if it is given.
    pub fn requested_transitions(&self) -> Option<Vec<String>> {
        let names = last_value(&self.workload_options, ACROSS)?;
        Some(names.split(',').filter(|it| *it != "none").map(|it| format!("{it} all")).collect())
    }

    /// The steps that come between its views, as one scenario. Guard rails apply to them too.
    pub(super) fn steps_between_views(&self) -> Result<Option<Scenario>, Failure> {
        let (option, steps) = match self.has_listed_calls().then(|| self.listed_calls()).flatten() {
            Some(entries) => {
                let step = |entry| if let Entry::Step(text) = entry { Some(text) } else { None };
                (call_list::OPTION, entries.into_iter().filter_map(step).collect())
            }
            None => (ACROSS, self.requested_transitions().unwrap_or_default()),
        };
        if steps.is_empty() {
            return Ok(None);
        }
        let text = steps.join("; heal\n");
        let scenario = Scenario::parse(&text, &self.roster());
        scenario.map(Some).map_err(|it| Failure::Usage(format!("--set {option}: {}", it.message)))
    }

    pub(super) fn check_user_calls(&self) -> Result<(), Failure> {
        let option = |name| last_value(&self.workload_options, name);
        let is_view = |entry: &Entry| matches!(entry, Entry::View(_));
        let has_view = self.parse_calls()?.iter().flatten().any(is_view);
        let across = option(ACROSS).unwrap_or("none".to_owned());
        let why = if !self.compares_views()
            && (has_view || option(ACROSS).or(option(ROUNDS)).is_some())
        {
            "views are compared only if [workload] has neither a `model` nor a `checker`".to_owned()
        } else if across != "none" && across.split(',').any(|it| !TRANSITIONS.contains(&it)) {
            format!("--set {ACROSS}={across}: expected none, or some of {}", TRANSITIONS.join(","))
        } else if across != "none" && !self.checks().enforces("durability") {
            format!("--set {ACROSS}={across} needs a system that claims durability")
        } else {
            return Ok(());
        };
        Err(Failure::Usage(why))
    }
}
