//! Which container of a pod faults hit. A fault in a sidecar would let a broken system pass, so
//! nothing is guessed.

use super::kubectl::KubernetesError;
use super::pod::{Pod, items, text};
use serde_json::Value;

/// The container that declares the first of `ports` that any declares, or else the only one.
pub(super) fn choose(pod: &Pod, ports: &[u16]) -> Result<String, KubernetesError> {
    let declaring = |port: &u16| -> Vec<&str> {
        let containers = pod.containers().filter(|it| declares(it, *port));
        containers.map(|it| text(&it["name"])).collect()
    };
    let by_port = ports.iter().map(declaring).find(|it| !it.is_empty()).unwrap_or_default();
    let only = match items(&pod.0["spec"]["containers"]) {
        [only] => Some(text(&only["name"])),
        _ => None,
    };
    let why = match (&by_port[..], only, only.or(pod.annotated_container())) {
        ([], Some(only), _) => return Ok(only.to_owned()),
        ([], None, _) => match ports.first() {
            Some(port) => format!("none declares port {port}"),
            None => "the role has no port".to_owned(),
        },
        // Such as a proxy in front of the server.
        ([one], _, Some(main)) if *one != main => {
            format!("{one} declares the clients' port although {main} is the default")
        }
        ([one], ..) => return Ok((*one).to_owned()),
        _ => "several declare the clients' port".to_owned(),
    };
    Err(KubernetesError::Other(format!(
        "the pod {} has the containers {}, and {why}\nappend ` container:NAME` to `runs`, with the \
         container that faults should hit",
        pod.name(),
        pod.container_names().join(", ")
    )))
}

fn declares(container: &Value, port: u16) -> bool {
    let is_tcp = |it: &Value| it["protocol"].as_str().is_none_or(|it| it == "TCP");
    items(&container["ports"]).iter().any(|it| it["containerPort"] == port && is_tcp(it))
}

#[cfg(test)]
mod tests {
    use super::{Pod, choose};
    use serde_json::json;

    #[test]
    fn the_port_decides_and_doubt_is_refused() {
        let plain = json!({ "name": "plain", "restartPolicy": "Always" });
        let server = json!({
            "name": "server", "restartPolicy": "Always", "ports": [{ "containerPort": 80 }],
        });
        for (spec, port, expected) in [
            (json!({ "containers": [plain, server] }), 80, Some("server")),
            (json!({ "containers": [plain, server] }), 81, None),
            (json!({ "containers": [server, server] }), 80, None),
            (json!({ "containers": [plain], "initContainers": [server] }), 81, Some("plain")),
            (json!({ "containers": [plain], "initContainers": [server] }), 80, None),
        ] {
            let chosen = choose(&Pod(json!({ "spec": spec })), &[port]);
            assert_eq!(chosen.ok().as_deref(), expected, "{spec} {port}");
        }
    }
}
