//! `--on k8s:...`: existing pods of a namespace, or pods that a run creates for a bundled system.

mod cluster_file;
mod doctor;
mod guard;
mod roles;

use super::grants::Grants;
use super::guard::{Finding, require_healthy};
use super::{Backend, Launch, Preparation, Site};
use cluster_file::{Allowed, ClusterFile};
use guard::{NamespaceGuard, Pods};
use harness_config::CaseSpec;
use harness_config::exit::{Ending, Failure};
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::activity::Activity;
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::RunDir;
use nemesis::ledger::Mode;
use nemesis::registry::{FaultType, Feature};
use std::path::Path;
use std::sync::Arc;
use targets_core::environment::Capabilities;
use targets_core::seed::Seed;
use targets_kubernetes::{
    Access, BundledPods, Deletion, KubernetesError, Right, Workload, WorkloadSpec,
};
use targets_linux::cluster::{Deployment, NODE_PORT};
use targets_system_file::{SystemConfig, SystemFile};

pub(super) struct Kubernetes;

impl Backend for Kubernetes {
    fn name(&self) -> &'static str {
        "k8s"
    }

    fn about(&self) -> &'static str {
        "Pods of a Kubernetes namespace, through kubectl: k8s:CONTEXT/NAMESPACE or k8s:CLUSTER.toml"
    }

    fn capabilities(&self) -> Capabilities {
        targets_kubernetes::supported()
    }

    fn refuses(&self, fault: &FaultType, is_program: bool) -> Option<&'static str> {
        match fault.feature {
            Some(Feature::Membership) => Some("existing pods cannot be removed from their cluster"),
            Some(Feature::Upgrade) => Some("existing pods cannot be upgraded"),
            _ => guard::refusal(fault.entry()?, is_program),
        }
    }

    fn deletes_nodes(&self) -> bool {
        true
    }

    fn prepare(&self, launch: &Launch<'_>) -> Result<Preparation, Failure> {
        let _activity = Activity::begin(launch.spec.progress, "preparing the pods");
        let file = ClusterFile::find(launch.argument)?;
        require_healthy(file.health.as_ref())?;
        guard::remember(launch.run, &file.kubectl)?;
        if !launch.spec.json {
            tell(&format!(
                "preparing the pods in {}",
                harmless_sentence(&file.kubectl.to_string())
            ));
        }
        let pods = match launch.system.configuration {
            Some(config) => attach(&file, config, launch).map(|it| Pods::Existing(it.into())),
            None => deploy(&file, launch.spec.nodes).map(Pods::Bundled),
        };
        let pods = pods.inspect_err(|_| guard::forget(launch.run))?;
        let (deployment, warning): (Arc<dyn Deployment>, _) = match &pods {
            Pods::Existing(workload) => (workload.clone(), workload.warnings().join("\n")),
            Pods::Bundled(pods) => (Arc::new(pods.hosts()), String::new()),
        };
        let name = format!("k8s ({} pods in {})", launch.spec.nodes, file.kubectl);
        let guard = Arc::new(NamespaceGuard { file, pods, is_degraded: false.into() });
        let run = launch.run.clone();
        let site = Box::new(Site {
            warning: Some(warning).filter(|it| !it.is_empty()),
            guard: Some(guard.clone()),
            ..Site::real(name, deployment, launch.tag)
        });
        Ok(Preparation::Here { site, finish: Some(Box::new(move || guard.leave(&run))) })
    }

    fn diagnose(&self, argument: Option<&str>) -> Result<Ending, Failure> {
        doctor::diagnose(argument)
    }

    fn takes_argument(&self) -> bool {
        true
    }

    fn rebase_argument(&self, argument: &str, directory: &Path) -> String {
        super::rebase_file(argument, directory)
    }

    fn flags(&self) -> &'static [&'static str] {
        &["keep-data"]
    }

    fn names_nodes(&self) -> bool {
        true
    }

    fn complete_system(
        &self,
        argument: Option<&str>,
        system: SystemUnderTest,
    ) -> Result<SystemUnderTest, Failure> {
        roles::with_counts(&ClusterFile::find(argument)?, system)
    }

    fn configure(
        &self,
        argument: Option<&str>,
        system: SystemUnderTest,
        spec: &mut CaseSpec,
    ) -> Result<(), Failure> {
        let file = ClusterFile::find(argument)?;
        let Some(config) = system.configuration else {
            spec.check_services()?;
            return file.agent_image.map(drop).ok_or_else(no_image);
        };
        let pods = roles::select(&file, config)?;
        spec.nodes = pods.len() as u8;
        spec.services = pods.into_iter().map(|pod| pod.name).collect();
        Ok(())
    }

    fn grants(&self, argument: Option<&str>, system: SystemUnderTest) -> Result<Grants, Failure> {
        let (file, is_existing) = (ClusterFile::find(argument)?, system.configuration.is_some());
        let why = "it needs the grant \"commands\" in `faults` of the cluster file";
        let without_commands = (!file.allows(Allowed::Commands)).then(|| why.to_owned());
        Ok(Grants {
            capabilities: targets_kubernetes::granted(file.grants()),
            refusal: Box::new(move |fault| guard::refusal(fault, is_existing).map(String::from)),
            without_commands: vec![without_commands; SystemFile::NODES_MAX],
        })
    }

    fn preview(
        &self,
        argument: Option<&str>,
        system: SystemUnderTest,
    ) -> Result<super::Preview, Failure> {
        let text = Some(preview(&ClusterFile::find(argument)?, system)?);
        Ok(super::Preview { text, ..super::Preview::default() })
    }

    fn recovery_file(&self) -> Option<&'static str> {
        Some(guard::FILE)
    }

    fn heal(&self, argument: Option<&str>, mode: Mode) -> Result<Vec<Finding>, Failure> {
        Ok(guard::heal_cluster(&ClusterFile::find(argument)?, mode))
    }

    fn argument_name(&self) -> Option<&'static str> {
        Some("CONTEXT/NAMESPACE")
    }

    fn recover(&self, run: &RunDir, mode: Mode) -> Vec<Finding> {
        guard::recover(run, mode).into_iter().collect()
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is given to `map_err`")]
fn set_up_failure(error: KubernetesError) -> Failure {
    let lines: Vec<String> = error.to_string().lines().map(harmless_sentence).collect();
    Failure::SetUp(lines.join("\n"))
}

fn no_image() -> Failure {
    Failure::Usage(
        "a bundled system runs from the agent's image: set `agent-image` in a cluster file, and use \
         --on k8s:CLUSTER.toml"
            .to_owned(),
    )
}

/// Who holds a namespace, as the next run is told.
fn holder() -> String {
    let user = std::env::var("USER").unwrap_or_else(|_| "a user".to_owned());
    let host = nix::unistd::gethostname().unwrap_or_default();
    format!("{user} on {}, process {}", host.to_string_lossy(), std::process::id())
}

fn attach(
    file: &ClusterFile,
    config: &SystemConfig,
    launch: &Launch<'_>,
) -> Result<Workload, Failure> {
    let (pods, description) = (roles::select(file, config)?, &config.description);
    if !pods.iter().map(|pod| &pod.name).eq(&launch.spec.services) {
        return Err(Failure::SetUp("the pods have changed since the run was planned".to_owned()));
    }
    let mut spec = WorkloadSpec::new(holder(), Seed(launch.spec.seed.unwrap_or_default()));
    let port = config.client_port().unwrap_or(NODE_PORT);
    spec.service = description.load_balancer().map(|name| (name, port));
    let topology = description.topology(launch.spec.nodes);
    let mut ready_ports = config.ready_ports(&topology);
    if spec.service.is_some()
        && description.system.ready.as_ref().is_none_or(|_| config.port() == Some(port))
    {
        // The port of a Service need not be that of its pods.
        ready_ports.fill(0);
    }
    spec.pods = pods.into_iter().zip(ready_ports).collect();
    let of_roles = topology.labels().into_iter().filter_map(|label| label.port);
    spec.ports = [&file.ports[..], &description.request_ports()].concat();
    spec.ports.extend(of_roles.chain([port]));
    spec.image.clone_from(&file.agent_image);
    (spec.grants, spec.may_delete) = (file.grants(), file.allows(Allowed::Delete));
    spec.may_run_commands = file.allows(Allowed::Commands);
    Workload::attach(&file.kubectl, &spec).map_err(set_up_failure)
}

fn deploy(file: &ClusterFile, nodes: u8) -> Result<BundledPods, Failure> {
    let image = file.agent_image.as_ref().ok_or_else(no_image)?;
    BundledPods::deploy(&file.kubectl, image, nodes, file.grants(), &holder())
        .map_err(set_up_failure)
}

/// What a run would touch. It changes nothing.
fn preview(file: &ClusterFile, system: SystemUnderTest) -> Result<String, Failure> {
    let access = Access::review(&file.kubectl).map_err(set_up_failure)?;
    file.kubectl.require_opt_in().map_err(set_up_failure)?;
    let mut lines = vec![format!("in {}, while holding the Lease `tribunal`:", file.kubectl)];
    let Some(config) = system.configuration else {
        lines.push("create a pod tribunal-nN for each node, and delete it afterwards".to_owned());
        lines.extend(access.lacks(&[Right::Run, Right::Deploy, Right::Delete, Right::Exec]));
        return Ok(lines.join("\n  "));
    };
    let pods = roles::select(file, config)?;
    for pod in &pods {
        let probe =
            if pod.has_liveness_probe { "; its liveness probe may end a pause" } else { "" };
        lines.push(format!("pod {}, container {}{probe}", pod.name, pod.container));
    }
    lines.push(match &file.agent_image {
        Some(image) => {
            format!("add ephemeral containers of {image}; their entries stay in the pods")
        }
        None => "no agent: only --faults delete is possible".to_owned(),
    });
    lines.push(format!("pods that may be down at once: {}", file.max_down_of(pods.len())));
    if file.allows(Allowed::Delete) {
        lines.extend(
            Deletion::choose(&file.kubectl, &access).map_err(set_up_failure)?.warnings(&pods),
        );
    }
    lines.extend(
        access
            .all()
            .into_iter()
            .filter(|(it, _)| ![Right::Deploy, Right::Evict].contains(it))
            .filter_map(|it| it.1),
    );
    Ok(lines.iter().map(|line| harmless_sentence(line)).collect::<Vec<_>>().join("\n  "))
}
