//! `tribunal member`: one node of a bundled target, in a cluster that somebody sets up by hand: in
//! a compose file, for example.

use crate::cli::MemberArgs;
use harness_case::{CaseDraft, TestCase};
use harness_config::exit::{Ending, Failure};
use harness_config::system_file::SystemUnderTest;
use harness_config::values::node_count;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::Path;
use targets_core::links::NodeId;
use targets_core::node::NodeConfig;
use targets_linux::cluster::NODE_PORT;

/// Runs the node until it is killed or cannot go on.
pub(super) fn member(args: &MemberArgs) -> Result<Ending, Failure> {
    let case = resolve_case(args)?;
    let me = args.nodes.iter().position(|address| is_here(*address)).ok_or_else(|| {
        let known: Vec<String> = args.nodes.iter().map(ToString::to_string).collect();
        Failure::SetUp(format!("--nodes {}: none of these is a local address", known.join(",")))
    })?;
    let config = NodeConfig {
        me: NodeId(me as u8),
        nodes: args.nodes.iter().map(|address| SocketAddr::new(*address, NODE_PORT)).collect(),
        data_dir: args.data.clone(),
        seed: case.seed,
        protocol: case.target.name.to_owned(),
        options: case.config,
    };
    let ended = case.target.system.run(Path::new("--set"), config);
    ended.map(|()| Ending::Valid).map_err(|error| Failure::SetUp(error.to_string()))
}

/// What a run of such a cluster would ask of its nodes.
fn resolve_case(args: &MemberArgs) -> Result<TestCase, Failure> {
    let mut options =
        CaseDraft { system: SystemUnderTest::find(&args.target)?, spec: Default::default() };
    let nodes = node_count(&args.nodes.len().to_string());
    options.spec.nodes = nodes.map_err(|why| Failure::Usage(format!("--nodes: {why}")))?;
    options.spec.faults = vec!["none".to_owned()];
    options.spec.workload = args.workload.clone().unwrap_or(options.spec.workload);
    options.spec.bug.clone_from(&args.bug);
    options.spec.options.clone_from(&args.options);
    options.resolve()
}

/// Whether this is an address of this machine, or of this container.
fn is_here(address: IpAddr) -> bool {
    UdpSocket::bind((address, 0)).is_ok()
}
