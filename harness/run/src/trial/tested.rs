//! Records what a run tests: the host, programs and version of each node, and how much was done.

use crate::cluster_steps::ClusterSteps;
use crate::needs::on_the_path;
use checkers_core::history::History;
use harness_case::TestCase;
use harness_case::backends::{Nodes, Site};
use harness_store::{RunDir, build_id, origin, tested};
use nemesis::registry::{class_of, display_name};
use reports::tested::{Program, TestedNode, effective_faults};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use targets_clients::roles::TopologyNode;
use targets_core::secrets::mask;
use targets_system_file::SystemConfig;

/// Records the nodes, and returns their images or programs as one text for `run.json`. A bundled
/// system has no such text, because it is a part of Tribunal.
pub(super) fn record_nodes(case: &TestCase, site: &Site, run: &RunDir) -> Option<String> {
    let nodes = describe_nodes(case, site);
    let builds = BTreeSet::from_iter(nodes.iter().flat_map(TestedNode::build));
    tested::update(run, |tested| (tested.nodes, tested.claim) = (nodes, describe_claim(case)));
    (case.target.system.is_a_program() && !builds.is_empty())
        .then(|| Vec::from_iter(builds).join(", "))
}

/// Must run in the clients' network, before any fault.
pub(super) fn record_versions(
    case: &TestCase,
    run: &RunDir,
    steps: &ClusterSteps,
    interrupted: &dyn Fn() -> bool,
) {
    tested::update(run, |tested| {
        for (node, answer) in tested.nodes.iter_mut().zip(steps.versions(case, run, interrupted)) {
            match answer {
                Some(Ok(version)) => node.version = Some(version),
                Some(Err(why)) => node.version_error = Some(why),
                None => {}
            }
        }
    });
}

pub(super) fn record_activity(run: &RunDir, history: &History, acknowledged: u64) {
    tested::update(run, |tested| {
        tested.acknowledged = acknowledged;
        tested.faults = effective_faults(history);
        tested.fault_classes =
            count_classes(history.model().observed_faults().map(|it| (&*it.name, 1)));
    });
}

/// `linearizable register`
pub fn describe_claim(case: &TestCase) -> String {
    if case.is_exec() { String::new() } else { format!("{} {}", case.claim, case.workload.name) }
}

/// Adds up the counts of faults by their classes.
pub fn count_classes<'a>(faults: impl Iterator<Item = (&'a str, u64)>) -> BTreeMap<String, u64> {
    let mut classes = BTreeMap::new();
    for (name, count) in faults {
        *classes.entry(display_name(class_of(name)).to_owned()).or_default() += count;
    }
    classes
}

fn describe_nodes(case: &TestCase, site: &Site) -> Vec<TestedNode> {
    let deployment = match &site.nodes {
        Nodes::Real { deployment, .. } => Some(deployment),
        Nodes::Simulated => None,
    };
    let locations = deployment.map_or_default(|it| it.locate_nodes());
    let own_host = match deployment {
        Some(_) => origin::host_name().unwrap_or_else(|| site.name.clone()),
        None => TestedNode::SIMULATOR.to_owned(),
    };
    let is_local = case.is_simulated() || case.environment.backend.uses_local_programs();
    let config = case.description();
    let topology = config.as_ref().map(|it| it.description.topology(case.spec.nodes));
    let describe = |(at, name): (usize, String)| {
        let location = locations.get(at);
        let mut node = TestedNode {
            system: TestedNode::system_name(case.target.name, case.bug.map(|bug| bug.name)),
            name,
            host: location.map_or(&own_host, |it| &it.host).clone(),
            image: location.and_then(|it| it.image.clone()),
            service: location.and_then(|it| Some(mask(it.service.as_ref()?).into_owned())),
            ..TestedNode::default()
        };
        let Some((config, topology)) = config.as_ref().zip(topology.as_ref()) else {
            return node.bundled(build_id::VERSION);
        };
        if let Some(member) = topology.nodes().get(at) {
            node.programs = programs(config, member, is_local);
            // Only an environment that runs the image adds its id.
            if let (None, Some(deployment)) = (&node.image, deployment)
                && let Some(named) = config.description.image_of(&member.role, false)
            {
                let described = deployment.describe_images(vec![named.clone()]).pop();
                node.image = described.filter(|it| *it != named).map(|it| mask(&it).into_owned());
            }
        }
        node
    };
    case.node_names().into_iter().enumerate().map(describe).collect()
}

/// The programs that start a node, and the files that their commands name, such as scripts. Other
/// arguments are omitted, because they may be passwords.
fn programs(config: &SystemConfig, node: &TopologyNode, is_local: bool) -> Vec<Program> {
    let (file, directory) = (&config.description, &config.folder);
    let beside = file.roles.values().filter(|it| it.with.as_ref() == Some(&node.label.role));
    let roles = [&node.role].into_iter().chain(beside);
    let commands = roles.filter_map(|role| role.over(&file.system, false).start.words().ok());
    let mut programs = Vec::new();
    for words in commands.chain(file.system.needs.keys().map(|it| vec![it.clone()])) {
        let Some((program, arguments)) = words.split_first() else { continue };
        let path = Some(directory.join(program)).filter(|it| it.is_file());
        let path = path.or_else(|| on_the_path(program)).filter(|_| is_local);
        // The argument of `sh -c` is a command itself.
        let parts = arguments.iter().flat_map(|it| it.split_whitespace().chain([it.as_str()]));
        let files = parts.filter_map(|word| file_named_by(word, directory, is_local));
        for found in [describe_file(program, path.as_deref())].into_iter().chain(files) {
            if !programs.contains(&found) {
                programs.push(found);
            }
        }
    }
    programs
}

fn file_named_by(word: &str, directory: &Path, is_local: bool) -> Option<Program> {
    if let Some(template) = word.strip_prefix("{file:").and_then(|it| it.strip_suffix('}')) {
        return Some(describe_file(template, Some(&directory.join(template))));
    }
    // The controller's copy says nothing about the size or the age of a remote file.
    let path = directory.join(word);
    let is_remote_file = !is_local && word.starts_with('/') && path.extension().is_some();
    (path.is_file() || is_remote_file).then(|| describe_file(word, is_local.then_some(&*path)))
}

/// A checksum would read a large program again for every case of a hunt.
fn describe_file(name: &str, path: Option<&Path>) -> Program {
    let metadata = path.and_then(|it| it.metadata().ok());
    let time = metadata.as_ref().and_then(|it| jiff::Timestamp::try_from(it.modified().ok()?).ok());
    Program {
        name: mask(name).into_owned(),
        bytes: metadata.map(|it| it.len()),
        modified: time.map(|it| it.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()),
    }
}
