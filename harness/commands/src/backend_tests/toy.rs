//! A backend for tests, which shows what one takes: this file and one line of the table.
//!
//! `--on toy:REASON` is the simulator on a site whose disks cannot fail, for that reason. It never
//! supports clock faults.

use harness_case::backends::{Backend, Launch, Preparation, Site};
use harness_config::exit::{Ending, Failure};
use targets_core::environment::Capabilities;

pub(crate) struct Toy;

impl Backend for Toy {
    fn name(&self) -> &'static str {
        "toy"
    }

    fn about(&self) -> &'static str {
        "A backend for tests"
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities { clock: Err("toys have no clocks".to_owned()), ..Capabilities::ALL }
    }

    fn prepare(&self, launch: &Launch<'_>) -> Result<Preparation, Failure> {
        let disk = launch.argument.map_or(Ok(()), |reason| Err(reason.to_owned()));
        let capabilities = Capabilities { disk, ..self.capabilities() };
        Ok(Site { name: "toy (for tests)".to_owned(), capabilities, ..Site::simulated() }.into())
    }

    fn diagnose(&self, argument: Option<&str>) -> Result<Ending, Failure> {
        Ok(if argument.is_some() { Ending::Unknown } else { Ending::Valid })
    }

    fn takes_argument(&self) -> bool {
        true
    }

    fn is_simulated(&self) -> bool {
        true
    }
}
