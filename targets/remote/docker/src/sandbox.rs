//! The plain container from which the others of a run are derived.

use super::{RUN_LABEL, image};
use serde_json::{Value, json};

/// An engine that stops need not wait for containers: without it the run is over.
pub(crate) const STOP_SIGNAL: &str = "SIGKILL";

/// A container that holds a network and does nothing.
pub(super) fn sandbox(image: &str, tag: &str, network: &str) -> Value {
    json!({
        "Image": image,
        "Entrypoint": [image::PROGRAM, "sandbox"],
        "Labels": { RUN_LABEL: tag },
        "StopSignal": STOP_SIGNAL,
        "HostConfig": { "NetworkMode": network, "CapDrop": ["ALL"], "ReadonlyRootfs": true },
    })
}

/// A tag as a part of a container's name.
pub(super) fn short(tag: &str) -> String {
    let plain = |one: char| if one.is_ascii_alphanumeric() { one } else { '-' };
    tag.chars().map(plain).collect()
}
