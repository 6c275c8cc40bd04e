//! Bundled systems in a simulated world, as scripts: what is done to a cluster, what its clients
//! are told, and which places it reaches.
//!
//! One script is one scenario, named as a sentence, in `tests/all/SYSTEM/scripts`. A link takes
//! 1 ms and a sync 1 ms. `UPDATE_GOLDENFILES=1 cargo test -p targets --test all SYSTEM` writes what
//! is expected.

use crate::scripts::nodes;
use checkers_core::history::{Datum, Op, Outcome};
use goldenscript::Context;
use std::error::Error;
use std::fmt::Write as _;
use std::time::Duration;
use targets_core::environment::{Environment, NodeEvent};
use targets_core::interfaces::Interface;
use targets_core::links::{Endpoint, Link, LinkMatrix, NodeId};
use targets_core::protocol::Note;
use targets_core::seed::Seed;
use targets_core::service::Service;
use targets_core::sim::{Advanced, Calm, World, WorldSpec};

const MS: u64 = 1_000_000;

/// A system that scripts can be written for.
pub(crate) trait Staged: Service + Send + 'static {
    /// A cluster of these nodes with the default times, and with a planted bug if one is named.
    fn config(nodes: Vec<NodeId>, bug: Option<&str>) -> Self::Config;
}

/// What a script may do. A node is written `n1`, a group of nodes `n1_n2`. Times are milliseconds.
#[derive(goldenscript::Command)]
pub(crate) enum Command {
    /// Begins: so many nodes, who serve and vote.
    World {
        nodes: u8,
        #[arg(key)]
        bug: Option<String>,
        /// Clients ask through `consensus`, not `kv`.
        #[arg(key, optional)]
        consensus: bool,
    },
    /// Lets time pass, and says what came of it.
    Run(u64),
    /// A client asks a node for something on key 7.
    Ask {
        client: u32,
        node: String,
        f: String,
        value: Option<i64>,
        to: Option<i64>,
    },
    /// Nothing passes from the one group to the other.
    Cut {
        from: String,
        to: String,
    },
    /// Every link passes everything.
    Heal,
    Kill(String),
    Start(String),
    /// Empties the disk of a dead node.
    Wipe(String),
    /// What each node says of itself.
    Status,
}

pub(crate) struct Scenario<P: Staged>(Option<(World<P>, LinkMatrix)>);

impl<P: Staged> Default for Scenario<P> {
    fn default() -> Self {
        Self(None)
    }
}

impl<P: Staged> goldenscript::Runner for Scenario<P> {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &Context) -> Result<String, Box<dyn Error>> {
        if let Command::World { nodes, bug, consensus } = command {
            let interface = if *consensus { Interface::Consensus } else { Interface::Kv };
            self.0 = Some((begin(*nodes, bug.as_deref(), interface)?, LinkMatrix::clear(*nodes)));
            return Ok(String::new());
        }
        let (world, links) = self.0.as_mut().ok_or("a script begins with a world")?;
        match command {
            Command::World { .. } => {}
            Command::Run(ms) => return Ok(pass(world, world.now_ns() + ms * MS)),
            Command::Ask { client, node: name, f, value, to } => {
                let known = ["read", "write", "cas", "propose", "learn"];
                let f = known.into_iter().find(|known| known == f).ok_or("no such function")?;
                let value = match (value, to) {
                    (Some(from), Some(to)) => Datum::Pair(*from, *to),
                    (value, _) => value.map_or(Datum::Nil, Datum::Int),
                };
                world.invoke(*client, nodes(name)?[0], &Op { f, key: Some(7), value });
            }
            Command::Cut { from, to } => {
                for from in nodes(from)? {
                    for to in nodes(to)? {
                        *links.link_mut(Endpoint::Node(from), Endpoint::Node(to)) = Link::CUT;
                    }
                }
                world.set_links(links)?;
            }
            Command::Heal => {
                *links = LinkMatrix::clear(links.nodes());
                world.set_links(links)?;
            }
            Command::Kill(names) => {
                for node in nodes(names)? {
                    world.kill(node)?;
                }
            }
            Command::Start(names) => {
                for node in nodes(names)? {
                    world.start(node)?;
                }
            }
            Command::Wipe(names) => {
                for node in nodes(names)? {
                    world.wipe(node)?;
                }
            }
            Command::Status => return Ok(status(world)),
        }
        Ok(String::new())
    }
}

fn begin<P: Staged>(
    nodes: u8,
    bug: Option<&str>,
    interface: Interface,
) -> Result<World<P>, Box<dyn Error>> {
    let all: Vec<NodeId> = (0..nodes).map(NodeId).collect();
    let spec = WorldSpec {
        nodes,
        clients: 4,
        config: P::config(all.clone(), bug),
        seed: Seed(1),
        calm: Calm { link_delay_us: (1000, 1000), sync_us: (1000, 1000), boot_ms: (10, 10) },
        op_timeout: Duration::from_secs(5),
    };
    let mut world = World::<P>::new(spec).asked_through(interface);
    for node in all {
        world.start(node)?;
    }
    pass(&mut world, 200 * MS);
    Ok(world)
}

/// Lets time pass; what happened, one line each.
fn pass<P: Staged>(world: &mut World<P>, until_ns: u64) -> String {
    let mut output = String::new();
    loop {
        match world.advance(until_ns) {
            Advanced::Time => return output,
            Advanced::News => {
                for news in world.news() {
                    if let NodeEvent::Note(Note::Sometimes { place }) = news.what {
                        writeln!(output, "{} {place}", news.node).unwrap();
                    }
                }
            }
            Advanced::Completed(completion) => {
                let outcome = match completion.outcome {
                    Outcome::Ok(value) => format!("ok {value}"),
                    Outcome::Fail(why) => format!("fail: {why}"),
                    Outcome::Info(why) => format!("info: {why}"),
                };
                writeln!(output, "client {}: {outcome}", completion.client).unwrap();
            }
        }
    }
}

fn status<P: Staged>(world: &World<P>) -> String {
    let describe = |node| world.protocol(node).map_or("down".to_owned(), Service::describe);
    (0..world.nodes())
        .map(|node| format!("{} {}\n", NodeId(node), describe(NodeId(node))))
        .collect()
}
