//! A bundled system as everybody else sees it: what it is, and how it is set up, run and simulated,
//! whatever the types of its protocol are.
//!
//! ```text
//!   Target      name, claims, options, planted bugs, places            data, for people and hunts
//!     system    options -> configuration -> node | simulated world     a `System`
//!     |
//!     '- Of<P>  makes a `System` of a protocol that is `Bundled`
//! ```

use crate::address_book::AddressBook;
use crate::client::AnyClient;
use crate::environment::MemberChange;
use crate::interfaces::{Answer, Interface};
use crate::links::NodeId;
use crate::node::{NodeConfig, NodeError};
use crate::remote_client::{ClientOptions, Language, RemoteClient};
use crate::seed::{Seed, Stream};
use crate::service::Service;
use crate::simulation::{Calm, Simulation};
use crate::tap::Tap;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;
use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// A bundled target.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// Its name on the command line.
    pub name: &'static str,
    /// One sentence.
    pub about: &'static str,
    /// The interfaces that it serves, with the consistency model that it claims for each. The first
    /// is the one that shows most.
    pub claims: &'static [(Interface, &'static str)],
    /// How it can be set up.
    pub options: &'static [TargetOption],
    /// Mistakes that can be planted.
    pub bugs: &'static [PlantedBug],
    /// The places of its protocol that a good hunt reaches.
    pub places: &'static [&'static str],
    /// The run that shows that it breaks what it claims, as arguments, if it is known to do so
    /// without any planted bug. Such a bug is then told from the design by the options (`--set`) of
    /// the run that exposes it: with them, the system without the bug keeps its claim.
    pub breaks_claim: Option<&'static str>,
    /// Whether one of its nodes leads and says so. Nobody waits for a leader otherwise, and faults
    /// that react to elections make no sense.
    pub elects: bool,
    /// How it is run.
    pub system: &'static dyn System,
}

/// A way to set a target up.
#[derive(Clone, Copy, Debug)]
pub struct TargetOption {
    /// Its name on the command line, without the dashes.
    pub name: &'static str,
    /// What it takes: the choices, or the unit.
    pub takes: &'static str,
    /// What it is without being given.
    pub default: &'static str,
    /// What it does, in a sentence.
    pub about: &'static str,
}

/// What a planted bug breaks, and so which checker is to find it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Breaks {
    /// Something wrong happens: the claimed consistency model.
    Safety,
    /// Nothing happens any more, although everything works again.
    Liveness,
}

impl Breaks {
    /// The checker that is to find it, for a target that claims to be linearizable.
    pub fn checker(self) -> &'static str {
        match self {
            Self::Safety => "linearizable",
            Self::Liveness => "liveness",
        }
    }
}

/// A real mistake that somebody made in such a system.
#[derive(Clone, Copy, Debug)]
pub struct PlantedBug {
    /// Its name on the command line.
    pub name: &'static str,
    /// What it breaks.
    pub breaks: Breaks,
    /// The mistake, in a sentence.
    pub about: &'static str,
    /// The run that exposes it, as arguments: `--faults partition-leader --reads lease`.
    pub exposed_by: &'static str,
    /// Where such a bug was seen.
    pub seen_in: &'static str,
}

/// How a cluster is to be set up.
#[derive(Clone, Copy, Debug)]
pub struct Setup<'a> {
    /// How many nodes there are.
    pub nodes: u8,
    /// The planted bug, one of the target's.
    pub bug: Option<&'a str>,
    /// The options that were set, all of them the target's; of two values the later one counts.
    pub options: &'a [(&'static str, String)],
    /// The interface through which clients ask.
    pub interface: Interface,
}

/// The greatest number that an option takes.
const NUMBER_MAX: u64 = 1_000_000;

impl Setup<'_> {
    /// Every node, in ascending order.
    pub fn all_nodes(&self) -> Vec<NodeId> {
        (0..self.nodes).map(NodeId).collect()
    }

    /// The value of an option, if it was set.
    pub fn option(&self, name: &str) -> Option<&str> {
        let set = self.options.iter().rfind(|(option, _)| *option == name);
        set.map(|(_, value)| value.as_str())
    }

    /// A number from 1 to a million.
    ///
    /// # Errors
    /// The value is no such number.
    pub fn number(&self, name: &'static str, default: u64) -> Result<u64, SetupError> {
        let Some(value) = self.option(name) else { return Ok(default) };
        let number = value.parse().ok().filter(|number| (1..=NUMBER_MAX).contains(number));
        let expected = format!("a number from 1 to {NUMBER_MAX}");
        let value = value.to_owned();
        number.ok_or(SetupError::Value { name, value, expected })
    }

    /// One of these choices, given by their names; the first one if none was made.
    ///
    /// # Errors
    /// The value is none of them.
    pub fn choice<T: Copy>(
        &self,
        name: &'static str,
        choices: &[(&'static str, T)],
    ) -> Result<T, SetupError> {
        let Some(value) = self.option(name) else { return Ok(choices[0].1) };
        let chosen = choices.iter().find(|(choice, _)| *choice == value);
        chosen.map(|(_, chosen)| *chosen).ok_or_else(|| {
            let known = choices.iter().map(|(choice, _)| *choice).collect();
            SetupError::Choice { name, value: value.to_owned(), known }
        })
    }
}

/// A value that an option cannot have.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SetupError {
    /// Something else is wanted.
    #[error("--set {name}={value}: expected {expected}")]
    Value {
        /// The option.
        name: &'static str,
        /// Its value.
        value: String,
        /// What it takes.
        expected: String,
    },
    /// It is none of the choices.
    #[error("--set {name}={value}: expected one of {}", known.join(", "))]
    Choice {
        /// The option.
        name: &'static str,
        /// Its value.
        value: String,
        /// What there is.
        known: Vec<&'static str>,
    },
}

/// What a hunt knows when it draws a target's options for a case.
#[derive(Clone, Copy, Debug)]
pub struct Draw<'a> {
    /// The seed of the case.
    pub seed: Seed,
    /// The options that are the same in every case.
    pub pinned: &'a [(String, String)],
    /// Whether faults are sure to come that let clocks jump, so that nothing may rely on them.
    pub clocks_jump: bool,
}

impl Draw<'_> {
    /// The stream that a knob is drawn from; each has its own, so that pinning one does not change
    /// what the others draw.
    pub fn stream(&self, knob: &str) -> Stream {
        self.seed.stream(&format!("swarm {knob}"))
    }

    /// A number of this range for an option, unless it is the same in every case. Small numbers are
    /// drawn as often as large ones.
    pub fn spread(
        &self,
        name: &'static str,
        low: u64,
        high: u64,
    ) -> Option<(&'static str, String)> {
        let is_free = self.pinned(name).is_none();
        is_free.then(|| (name, self.stream(name).spread(low, high).to_string()))
    }

    /// One of these values for an option, unless it is the same in every case.
    pub fn one_of<T: ToString>(
        &self,
        name: &'static str,
        values: &[T],
    ) -> Option<(&'static str, String)> {
        let is_free = self.pinned(name).is_none();
        let value = is_free.then(|| self.stream(name).pick(values).map(T::to_string)).flatten();
        Some((name, value?))
    }

    /// The value of an option that is the same in every case.
    pub fn pinned(&self, name: &str) -> Option<&str> {
        let pinned = self.pinned.iter().rfind(|(option, _)| option == name);
        pinned.map(|(_, value)| value.as_str())
    }
}

/// A protocol that can be a bundled system: what it has to say of its configuration.
pub trait Bundled: Service<Config: Serialize + DeserializeOwned> + Send + 'static {
    /// Faults that are in no group because few systems survive them, and that this one does:
    /// `wipe`. Hunts try them on it, too.
    const SURVIVES: &'static [&'static str] = &[];

    /// Functions of its interfaces that it does not serve: `cas`.
    const LACKS: &'static [&'static str] = &[];

    /// The configuration of every node.
    ///
    /// # Errors
    /// A value that an option cannot have.
    fn configure(setup: &Setup<'_>) -> Result<Self::Config, SetupError>;

    /// The shortest time in which a node that is gone can be missed and replaced. A cluster is
    /// given several of them before its silence is held against it.
    fn election_ms(config: &Self::Config) -> u64;

    /// What it claims of an interface when it is set up with these options; nothing if that is what
    /// its [`Target`] says.
    fn claim(
        interface: Interface,
        option: &dyn Fn(&str) -> Option<String>,
    ) -> Option<&'static str> {
        let _ = (interface, option);
        None
    }

    /// Whether it promises to serve whenever a majority of its nodes is connected.
    const MAJORITY_SERVES: bool = false;

    /// Whether it promises, with these options, to keep every write that it has acknowledged.
    fn is_durable(option: &dyn Fn(&str) -> Option<String>) -> bool {
        let _ = option;
        true
    }

    /// Options for one case of a hunt. What is pinned must not be drawn.
    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let _ = draw;
        Vec::new()
    }

    /// Whether a cluster with these options relies on clocks that neither jump nor run at rates
    /// more than a quarter off.
    fn relies_on_clocks(option: &dyn Fn(&str) -> Option<String>) -> bool {
        let _ = option;
        false
    }

    /// The same, for a system that relies on them only for what it promises of some interface.
    fn interface_relies_on_clocks(
        interface: Interface,
        option: &dyn Fn(&str) -> Option<String>,
    ) -> bool {
        let _ = interface;
        Self::relies_on_clocks(option)
    }
}

/// What a simulated world is made of, whatever its protocol.
#[derive(Clone, Debug)]
pub struct SimulationSpec {
    /// How many nodes.
    pub nodes: u8,
    /// How many clients.
    pub clients: u32,
    /// The interface through which clients ask.
    pub interface: Interface,
    /// What [`System::configure`] gave.
    pub config: Value,
    /// Where everything that is drawn comes from.
    pub seed: Seed,
    /// What it is like while nothing goes wrong.
    pub calm: Calm,
    /// How long a client waits for an answer, redirects included.
    pub op_timeout: Duration,
}

/// What the clients of real nodes are given.
#[derive(Clone, Copy, Debug)]
pub struct ClientSeat<'a> {
    /// The interface through which they ask.
    pub interface: Interface,
    /// Where every node serves.
    pub addresses: &'a Arc<[SocketAddr]>,
    /// How long they wait, and how often they are sent on.
    pub options: ClientOptions,
    /// The file in which they may complain.
    pub log: &'a Path,
    /// Who reads what they say; the words of bundled systems are no text.
    pub tap: Option<&'a Tap>,
}

/// A [`Bundled`] protocol whose type is known only when the program runs.
pub trait System: fmt::Debug + Sync {
    /// As [`Bundled::SURVIVES`].
    fn survives(&self) -> &'static [&'static str];

    /// As [`Bundled::configure`], in the form in which nodes are given it.
    ///
    /// # Errors
    /// A value that an option cannot have.
    fn configure(&self, setup: &Setup<'_>) -> Result<Value, SetupError>;

    /// As [`Bundled::election_ms`].
    fn election_ms(&self, config: &Value) -> u64;

    /// As [`Bundled::claim`].
    fn claim(
        &self,
        interface: Interface,
        option: &dyn Fn(&str) -> Option<String>,
    ) -> Option<&'static str> {
        let _ = (interface, option);
        None
    }

    /// As [`Bundled::MAJORITY_SERVES`].
    fn majority_serves(&self) -> bool {
        false
    }

    /// As [`Bundled::is_durable`].
    fn is_durable(&self, option: &dyn Fn(&str) -> Option<String>) -> bool {
        let _ = option;
        true
    }

    /// As [`Bundled::draw`].
    fn draw(&self, draw: &Draw<'_>) -> Vec<(&'static str, String)>;

    /// As [`Bundled::relies_on_clocks`].
    fn relies_on_clocks(&self, option: &dyn Fn(&str) -> Option<String>) -> bool;

    /// As [`Bundled::interface_relies_on_clocks`].
    fn interface_relies_on_clocks(
        &self,
        interface: Interface,
        option: &dyn Fn(&str) -> Option<String>,
    ) -> bool {
        let _ = interface;
        self.relies_on_clocks(option)
    }

    /// Whether its members can be changed.
    fn changes_members(&self) -> bool;

    /// The request for another set of members, as bytes on a connection; nothing if its members
    /// never change.
    fn ask_members(&self, change: MemberChange) -> Option<Vec<u8>> {
        let _ = change;
        None
    }

    /// What the answer to that means: `Ok` if the change has been made; nothing if it is none.
    fn hear_members(&self, response: &[u8]) -> Option<Answer> {
        let _ = response;
        None
    }

    /// What clients of real nodes have to know.
    fn language(&self, interface: Interface) -> Box<dyn Language>;

    /// So many clients of real nodes.
    ///
    /// # Errors
    /// Somebody's own description asks for what cannot be.
    fn clients(&self, seat: &ClientSeat<'_>, count: u32) -> Result<Vec<AnyClient>, String> {
        self.followers(seat, &seat.addresses[..].into(), count)
    }

    /// The same, but they look up where a node is now.
    ///
    /// # Errors
    /// As [`Self::clients`].
    fn followers(
        &self,
        seat: &ClientSeat<'_>,
        book: &AddressBook,
        count: u32,
    ) -> Result<Vec<AnyClient>, String> {
        let language: Arc<dyn Language> = self.language(seat.interface).into();
        let one = || RemoteClient::new(book.clone(), seat.options, Arc::clone(&language));
        Ok((0..count).map(|_| Box::new(one()) as AnyClient).collect())
    }

    /// What its nodes expect to be there beside themselves. It is called in the clients' network
    /// before any node starts, on a thread of its own, and need not come back.
    fn beside(&self, book: AddressBook) -> Option<Box<dyn FnOnce() + Send>> {
        let _ = book;
        None
    }

    /// Whether its nodes are programs of somebody's own: they cannot run in virtual time, and say
    /// nothing of themselves.
    fn is_a_program(&self) -> bool {
        false
    }

    /// Whether clients can ask for this function of the interfaces that are claimed.
    fn has(&self, f: &str) -> bool {
        let _ = f;
        true
    }

    /// Runs a node in this process until it cannot go on; its configuration was read from `file`.
    ///
    /// # Errors
    /// Whatever ended the node.
    fn run(&self, file: &Path, config: NodeConfig) -> Result<(), NodeError>;

    /// A simulated world in which no node runs yet.
    ///
    /// # Errors
    /// The configuration is none of this system.
    fn simulate(&self, spec: SimulationSpec) -> Result<Box<dyn Simulation>, serde_json::Error>;
}
