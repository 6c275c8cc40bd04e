//! The `commands` workload: programs of the system's own tests, run as their names allow, while
//! faults come and go.
//!
//! ```text
//!   first_        parallel_driver_  x x x x x x                     eventually_ or finally_
//!   ------>       serial_driver_          x                         ---------->
//!                 anytime_          x   x   x   x
//!                 |<------------ faults come and go ------->| healed
//! ```
//!
//! What they find is theirs to say: a command that ends with another exit code than 0, or breaks an
//! assertion, has found something. A run takes one template, one of the commands that come first,
//! and one of those that come last, since these may leave nothing as it was. All three are drawn
//! from the seed.

mod composer;
mod judge;
#[cfg(test)]
mod tests;

use crate::generator::{GeneratorExt, once};
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use composer::{Composer, Last, Template, run};
use std::time::Duration;
use targets_bundled::catalogue::Interface;
use targets_core::interfaces::commands::RUN;
use targets_core::seed::Seed;

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "the system's own test commands, scheduled by their name prefixes",
    functions: &[RUN],
    looks: &[RUN],
    checkers: &["commands"],
    options: &[
        WorkloadOption {
            name: "commands",
            takes: "names in a JSON array",
            default: "from the system file",
            about: "The available commands, as TEMPLATE/COMMAND.",
        },
        WorkloadOption {
            name: "template",
            takes: "a template name",
            default: "random, from the seed",
            about: "The test template to run.",
        },
        WorkloadOption {
            name: "last",
            takes: "a command name",
            default: "random, from the seed",
            about: "The command that runs after the faults.",
        },
    ],
    questions: |_| vec![Question::Own(judge::judge)],
    claim: Some("{target} passes its own test commands"),
    runs_test_commands: true,
    ..Workload::new("commands", Interface::Commands, build)
};

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let refuse = |name, expected| SettingsError::Option { name, expected };
    let listed = settings.option("commands").unwrap_or("[]");
    let commands: Vec<String> = serde_json::from_str(listed)
        .map_err(|_| refuse("commands", "names in a JSON array, such as [\"main/first_setup\"]"))?;
    let mut stream = seed.stream("workload commands");
    let wanted = settings.option("template");
    let template = Template::draw(&commands, wanted, &mut stream).ok_or(match wanted {
        Some(_) => refuse("template", "a template with a driver or an anytime_ command"),
        None => refuse("commands", "at least one driver or anytime_ command"),
    })?;
    let last = template
        .last(settings.option("last"), &mut stream)
        .ok_or(refuse("last", "an eventually_ or finally_ command of the template"))?;
    let substitute = template.substitute().filter(|_| settings.option("last").is_none());
    let first = template.first(&mut stream);
    let main = Composer::new(&template, stream);
    let main_phase = Duration::from_millis(settings.main_phase_ms);
    let phases = Phases::new(main.time_limit(main_phase), Last::new(last, substitute));
    Ok(match first {
        Some(name) => phases.prepared_by(once(run(&name))),
        None => phases,
    })
}
