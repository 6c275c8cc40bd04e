//! Makes a [`System`] of a protocol, for real nodes and for the simulator.

use serde::Deserialize;
use serde_json::Value;
use std::fmt;
use std::marker::PhantomData;
use std::path::Path;
use targets_core::environment::MemberChange;
use targets_core::interfaces::{Answer, Interface};
use targets_core::links::NodeId;
use targets_core::node::{self, NodeConfig, NodeError, wire};
use targets_core::remote_client::{Language, Through};
use targets_core::sim::{self, Simulation, WorldSpec};
use targets_core::system::{Bundled, Draw, Setup, SetupError, SimulationSpec, System};

/// The system that a protocol makes.
pub struct Of<P>(PhantomData<fn() -> P>);

impl<P> Of<P> {
    /// It holds nothing.
    pub const SYSTEM: Self = Self(PhantomData);
}

impl<P> fmt::Debug for Of<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(std::any::type_name::<P>())
    }
}

impl<P: Bundled> System for Of<P> {
    fn survives(&self) -> &'static [&'static str] {
        P::SURVIVES
    }

    fn configure(&self, setup: &Setup<'_>) -> Result<Value, SetupError> {
        let config = P::configure(setup)?;
        Ok(serde_json::to_value(config).expect("a configuration holds nothing but data"))
    }

    fn election_ms(&self, config: &Value) -> u64 {
        P::Config::deserialize(config).map_or(0, |config| P::election_ms(&config))
    }

    fn claim(
        &self,
        interface: Interface,
        option: &dyn Fn(&str) -> Option<String>,
    ) -> Option<&'static str> {
        P::claim(interface, option)
    }

    fn majority_serves(&self) -> bool {
        P::MAJORITY_SERVES
    }

    fn is_durable(&self, option: &dyn Fn(&str) -> Option<String>) -> bool {
        P::is_durable(option)
    }

    fn draw(&self, draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        P::draw(draw)
    }

    fn relies_on_clocks(&self, option: &dyn Fn(&str) -> Option<String>) -> bool {
        P::relies_on_clocks(option)
    }

    fn interface_relies_on_clocks(
        &self,
        interface: Interface,
        option: &dyn Fn(&str) -> Option<String>,
    ) -> bool {
        P::interface_relies_on_clocks(interface, option)
    }

    fn changes_members(&self) -> bool {
        P::member_request(MemberChange::Add(NodeId(0))).is_some()
    }

    fn ask_members(&self, change: MemberChange) -> Option<Vec<u8>> {
        P::member_request(change).as_ref().map(wire::encoded)
    }

    fn hear_members(&self, response: &[u8]) -> Option<Answer> {
        wire::decode(response).map(P::member_answer)
    }

    fn language(&self, interface: Interface) -> Box<dyn Language> {
        Box::new(Through::<P>::new(interface))
    }

    fn has(&self, f: &str) -> bool {
        !P::LACKS.contains(&f)
    }

    fn run(&self, file: &Path, config: NodeConfig) -> Result<(), NodeError> {
        let options = P::Config::deserialize(&config.options).map_err(|error| {
            NodeError::Config { path: file.to_owned(), reason: error.to_string() }
        })?;
        node::run::<P>(config, options)
    }

    fn simulate(&self, spec: SimulationSpec) -> Result<Box<dyn Simulation>, serde_json::Error> {
        let SimulationSpec { nodes, clients, interface, config, seed, calm, op_timeout } = spec;
        let config = P::Config::deserialize(config)?;
        let spec = WorldSpec { nodes, clients, config, seed, calm, op_timeout };
        Ok(sim::world::<P>(spec, interface))
    }
}
