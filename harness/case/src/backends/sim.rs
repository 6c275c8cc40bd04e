//! `--on sim`: deterministic simulation inside this process.

use super::{Backend, Launch, Preparation, Site};
use harness_config::CaseSpec;
use harness_config::exit::{Ending, Failure};
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::screen::say;
use nemesis::fault::Need;
use nemesis::registry::{FaultType, Feature};
use targets_core::environment::Capabilities;
use targets_system_file::SystemConfig;

pub(super) struct Simulator;

impl Backend for Simulator {
    fn name(&self) -> &'static str {
        "sim"
    }

    fn about(&self) -> &'static str {
        "Deterministic simulation in virtual time: fast, and reproducible from the seed"
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities::ALL
    }

    fn prepare(&self, launch: &Launch<'_>) -> Result<Preparation, Failure> {
        let mut site = Site::simulated();
        if let Some(configuration) = launch.system.configuration {
            site.capabilities = configuration.simulated_capabilities();
        }
        Ok(site.into())
    }

    fn refuses(&self, fault: &FaultType, is_program: bool) -> Option<&'static str> {
        match is_program {
            true => {
                fault.needs.contains(&Need::Pace).then_some("simulated programs have no CPU limit")
            }
            false => (fault.feature == Some(Feature::Files))
                .then_some("a simulated bundled system has no files; use --on local"),
        }
    }

    fn schedules_threads(&self) -> bool {
        true
    }

    fn intercepts_connections(&self, is_program: bool) -> bool {
        is_program
    }

    fn diagnose(&self, _: Option<&str>) -> Result<Ending, Failure> {
        say("bundled systems have no requirements");
        if let Some(why) = targets_virtual_time::virtual_time::why_unavailable() {
            say(&format!("your own programs cannot be simulated: {why}"));
            return Ok(Ending::Unknown);
        }
        say("your own programs can be simulated here; to check one: tribunal try --on sim");
        Ok(Ending::Valid)
    }

    fn flags(&self) -> &'static [&'static str] {
        &["link-delay", "sync-delay", "branch", "mark-values"]
    }

    fn is_simulated(&self) -> bool {
        true
    }

    fn configure(
        &self,
        _: Option<&str>,
        system: SystemUnderTest,
        _: &mut CaseSpec,
    ) -> Result<(), Failure> {
        let Some(why) = system.configuration.and_then(SystemConfig::why_not_simulated) else {
            return Ok(());
        };
        Err(Failure::Usage(format!(
            "--on sim: {} is an external program, which cannot run in the simulator: {why}\nuse \
             --on local or --on docker",
            system.target.name
        )))
    }
}
