//! A running cluster.

pub use harness_run::cluster::Cluster;

use harness_case::compat::request::Request;
use harness_config::exit::Failure;
use harness_run::cluster;
use harness_store::RunDir;
use targets::local::Fabric;

/// Builds the cluster, starts every node, and waits until all serve and one leads.
pub fn start(
    request: &Request,
    run: &RunDir,
    fabric: Fabric,
    tag: &str,
) -> Result<Cluster, Failure> {
    start_unless(request, run, fabric, tag, &|| false)
}

/// The same, but does not wait any longer once the user has seen enough: a run that is interrupted
/// now has nothing to lose.
pub fn start_unless(
    request: &Request,
    run: &RunDir,
    fabric: Fabric,
    tag: &str,
    interrupted: &dyn Fn() -> bool,
) -> Result<Cluster, Failure> {
    let needs = |need| request.faults.iter().any(|entry| entry.needs.contains(&need));
    cluster::start_with(&request.to_case(), run, &*fabric.deployment(), tag, &needs, interrupted)
        .map(|(cluster, _)| cluster)
}

/// Removes the data directories of the nodes, unless the request keeps them.
pub fn remove_data(request: &Request, run: &RunDir) {
    cluster::remove_data(&request.to_case(), run);
}
