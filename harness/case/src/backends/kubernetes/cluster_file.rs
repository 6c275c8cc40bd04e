//! What follows `--on k8s:`: `CONTEXT/NAMESPACE`, or a cluster file that says more.

use crate::backends::health::HealthCheck;
use harness_config::exit::Failure;
use serde::Deserialize;
use std::path::Path;
use targets_core::user_input::read_settings_file;
use targets_kubernetes::Kubectl;
use targets_ssh::Grants;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct File {
    context: String,
    namespace: String,
    agent_image: Option<String>,
    faults: Option<Vec<Allowed>>,
    abort_unless: Option<String>,
    max_down: Option<u8>,
    #[serde(default)]
    ports: Vec<u16>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Allowed {
    Delete,
    Kill,
    Pause,
    Clock,
    Links,
    Commands,
}

/// The namespace's label is the consent. Commands can do anything, so they must be listed.
const BY_DEFAULT: [Allowed; 5] =
    [Allowed::Delete, Allowed::Kill, Allowed::Pause, Allowed::Clock, Allowed::Links];

#[derive(Clone, Debug)]
pub(super) struct ClusterFile {
    pub(super) kubectl: Kubectl,
    pub(super) agent_image: Option<String>,
    pub(super) health: Option<HealthCheck>,
    pub(super) max_down: Option<u8>,
    /// Ports that clients use beside those of the system's file.
    pub(super) ports: Vec<u16>,
    allowed: Vec<Allowed>,
}

impl ClusterFile {
    pub(super) fn find(argument: Option<&str>) -> Result<Self, Failure> {
        let text = argument.unwrap_or_default();
        let usage = |why: String| Failure::Usage(format!("--on k8s:{text}: {why}"));
        if Path::new(text).extension().is_some_and(|it| it.eq_ignore_ascii_case("toml")) {
            let contents = read_settings_file(text).map_err(|it| usage(it.to_string()))?;
            let path = std::path::absolute(text).map_err(|it| usage(it.to_string()))?;
            return Self::read(&contents, path.parent().unwrap_or(&path)).map_err(usage);
        }
        // The name of a context may contain slashes, and that of a namespace may not.
        let (context, namespace) = text.rsplit_once('/').ok_or_else(|| {
            Failure::Usage(
                "the context and the namespace must be explicit: --on k8s:CONTEXT/NAMESPACE, or \
                 --on k8s:CLUSTER.toml (see docs/guides/kubernetes.md)"
                    .to_owned(),
            )
        })?;
        Self::new(context, namespace).map_err(usage)
    }

    fn new(context: &str, namespace: &str) -> Result<Self, String> {
        // kubectl takes an empty one for the current one.
        if context.trim().is_empty() {
            return Err("the context is empty".to_owned());
        }
        let is_of_name = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if namespace.is_empty() || namespace.starts_with('-') || !namespace.chars().all(is_of_name)
        {
            return Err(format!("{namespace:?} is not the name of a namespace"));
        }
        let (agent_image, health, max_down, ports) = Default::default();
        let (kubectl, allowed) = (Kubectl::new(context, namespace), BY_DEFAULT.into());
        Ok(Self { kubectl, agent_image, health, max_down, ports, allowed })
    }

    fn read(text: &str, directory: &Path) -> Result<Self, String> {
        let file: File =
            toml::from_str(text).map_err(|it| harness_config::toml_error::describe(text, &it))?;
        Ok(Self {
            agent_image: file.agent_image,
            health: file.abort_unless.map(|it| HealthCheck::new(it, directory)).transpose()?,
            max_down: file.max_down,
            ports: file.ports,
            allowed: file.faults.unwrap_or(BY_DEFAULT.into()),
            ..Self::new(&file.context, &file.namespace)?
        })
    }

    pub(super) fn allows(&self, fault: Allowed) -> bool {
        self.allowed.contains(&fault)
    }

    pub(super) fn grants(&self) -> Grants {
        Grants {
            kill: self.allows(Allowed::Kill),
            pause: self.allows(Allowed::Pause),
            clock: self.allows(Allowed::Clock),
            links: self.allows(Allowed::Links),
        }
    }

    /// For existing pods a minority by default, because a pod may take minutes to return.
    pub(super) fn max_down_of(&self, pods: usize) -> u8 {
        self.max_down.unwrap_or((pods.saturating_sub(1) / 2).max(1) as u8)
    }
}

#[cfg(test)]
mod tests {
    use super::{Allowed, ClusterFile};

    #[test]
    fn the_context_and_the_namespace_are_never_implied() {
        let found = ClusterFile::find(Some("arn:aws:eks:1:cluster/staging/db")).unwrap();
        assert_eq!(found.kubectl.namespace(), "db");
        for wrong in [None, Some("db"), Some("/db"), Some("staging/"), Some("staging/--all")] {
            assert!(ClusterFile::find(wrong).is_err(), "{wrong:?}");
        }
        let read = |text: &str| ClusterFile::read(text, ".".as_ref());
        assert!(read("namespace = 'db'").unwrap_err().contains("context"));
        let file = read("context = 'a'\r\nnamespace = 'db'\r\n").unwrap();
        assert!(file.allows(Allowed::Delete) && !file.allows(Allowed::Commands));
        assert_eq!([1, 3, 5].map(|pods| file.max_down_of(pods)), [1, 1, 2]);
    }
}
