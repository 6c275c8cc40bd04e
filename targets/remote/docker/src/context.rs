//! Which engine is meant, by the rules of the `docker` command: `DOCKER_HOST`, then
//! `DOCKER_CONTEXT`, then the current context of its configuration.
//!
//! Source: <https://docs.docker.com/engine/manage-resources/contexts/>

use serde_json::Value;
use std::path::{Path, PathBuf};

const DEFAULT_SOCKET: &str = "/var/run/docker.sock";

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ContextError {
    #[error("{0} is not on this machine; only unix:// sockets are supported")]
    Remote(String),
    #[error("there is no context {0:?}; see `docker context ls`")]
    Unknown(String),
}

/// The engine's socket. `variable` gives environment variables that are not empty.
pub(super) fn socket(variable: &dyn Fn(&str) -> Option<String>) -> Result<PathBuf, ContextError> {
    let local = |host: &str, origin: String| {
        host.strip_prefix("unix://").map(PathBuf::from).ok_or(ContextError::Remote(origin))
    };
    if let Some(host) = variable("DOCKER_HOST") {
        return local(&host, format!("DOCKER_HOST={host}"));
    }
    let home = || Path::new(&variable("HOME").unwrap_or_default()).join(".docker");
    let configuration = variable("DOCKER_CONFIG").map_or_else(home, PathBuf::from);
    let current =
        || read(&configuration.join("config.json"))["currentContext"].as_str().map(String::from);
    let name = variable("DOCKER_CONTEXT").or_else(current);
    let Some(name) = name.filter(|name| !["", "default"].contains(&name.as_str())) else {
        return Ok(DEFAULT_SOCKET.into());
    };
    let contexts = std::fs::read_dir(configuration.join("contexts/meta")).into_iter().flatten();
    let mut contexts = contexts.flatten().map(|entry| read(&entry.path().join("meta.json")));
    let context = contexts.find(|context| context["Name"] == name.as_str());
    let context = context.ok_or_else(|| ContextError::Unknown(name.clone()))?;
    let host = context["Endpoints"]["docker"]["Host"].as_str().unwrap_or_default();
    local(host, format!("the engine of the context {name:?}, {host},"))
}

fn read(file: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(file).unwrap_or_default()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{ContextError, socket};

    #[test]
    fn the_engine_is_chosen_as_the_docker_command_chooses_it() {
        let directory = tempfile::tempdir().unwrap();
        for (name, host) in [("rootless", "unix:///run/user/1/d.sock"), ("far", "ssh://far")] {
            let context = directory.path().join("contexts/meta").join(name);
            std::fs::create_dir_all(&context).unwrap();
            let meta = serde_json::json!({"Name": name, "Endpoints": {"docker": {"Host": host}}});
            std::fs::write(context.join("meta.json"), meta.to_string()).unwrap();
        }
        std::fs::write(directory.path().join("config.json"), r#"{"currentContext":"rootless"}"#)
            .unwrap();
        let with = |set: &str, value: &str| {
            socket(&|name| match name {
                "DOCKER_CONFIG" => Some(directory.path().display().to_string()),
                _ => (name == set).then(|| value.to_owned()),
            })
        };
        assert_eq!(with("", ""), Ok("/run/user/1/d.sock".into()));
        assert_eq!(with("DOCKER_HOST", "unix:///a.sock"), Ok("/a.sock".into()));
        assert_eq!(with("DOCKER_CONTEXT", "default"), Ok("/var/run/docker.sock".into()));
        assert!(matches!(with("DOCKER_CONTEXT", "far"), Err(ContextError::Remote(_))));
        assert!(matches!(with("DOCKER_CONTEXT", "gone"), Err(ContextError::Unknown(_))));
    }
}
