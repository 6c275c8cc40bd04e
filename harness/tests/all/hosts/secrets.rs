//! Logs that come from hosts have neither the controller's secrets nor the host's.

use super::Staging;
use crate::support::machine::require_python;
use crate::your_system::{HTTP, SERVERS, said};
use std::fs;

#[test]
fn the_log_of_a_node_on_a_host_is_masked() {
    let Some(staging) = require_python().then(Staging::set_up).flatten() else { return };
    let path = staging.folder.path();
    // The SSH server sets this variable to a value that the controller does not know.
    let start = format!("python3 {SERVERS}/leaky.py {{ip}}:8080 {{env:XDG_CACHE_HOME}}");
    let description = format!(
        "[system]\nname = \"cellar\"\nstart = {start:?}\n\
         [client]\nheaders = {{ X-Key = \"{{env:CELLAR_KEY}}\" }}{HTTP}"
    );
    fs::write(path.join("tribunal.toml"), description).unwrap();
    // Checks get the log as the node has written it.
    let words = "run --on ssh:a --faults none --time 1s --rate 10 --settle 100ms \
                 --check log-pattern=cache-[a]";
    let mut command = staging.tribunal(&words.split(' ').collect::<Vec<_>>());
    let output = command.env("CELLAR_KEY", "damson-wine-1987").output().unwrap();
    let log = fs::read_to_string(path.join("store/latest/nodes/n1/stderr.log"));
    let log = log.unwrap_or_else(|error| panic!("{error}: {}", said(&output)));
    assert!(log.contains("started with <***>") && log.contains("request <***>"), "{log}");
    assert!(!log.contains("damson") && !log.contains("cache-a"), "{log}");
    let text = said(&output);
    assert!(text.contains("matches a log pattern") && !text.contains("cache-a"), "{text}");
}
