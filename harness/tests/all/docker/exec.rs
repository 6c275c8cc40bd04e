//! `tribunal exec` with nodes in containers, and its command on the host.

use super::own::Image;
use super::{require_compose, require_docker};
use crate::support::machine::require_python;
use crate::support::{tribunal, words};
use std::fs;

const SCRIPT: &str = r#"
    get() {
        python3 -c "import http.client as h
c = h.HTTPConnection('$TRIBUNAL_WEB_ADDRESS', timeout=30); c.request('GET', '/'); c.getresponse()"
    }
    get
    for step in 'kill web' 'drop a reply from web to clients'; do
        tribunal do "$step"
        if get; then exit 1; fi
        tribunal do heal
        get
    done"#;

#[test]
fn a_command_on_the_host_keeps_its_addresses_through_faults() {
    if !(require_docker() && require_compose() && require_python()) {
        return;
    }
    let (image, directory) = (Image::make("exec"), tempfile::tempdir().unwrap());
    let (name, start) = (&image.name, format!("{} -m http.server", image.python));
    let compose = format!("services:\n  web: {{ image: {name}, command: {start} }}\n");
    fs::write(directory.path().join("compose.yml"), compose).unwrap();
    for nodes in [
        format!("image = '{name}'\n[roles.web]\nstart = '{start}'"),
        "compose = 'compose.yml'\n[roles.web]".to_owned(),
    ] {
        let file = format!("[system]\nname = 'web'\n{nodes}\nport = 8000\n");
        fs::write(directory.path().join("tribunal.toml"), file).unwrap();
        let (code, text) = tribunal(
            directory.path(),
            &[words("exec --on docker -- sh -exc"), vec![SCRIPT]].concat(),
        );
        assert!(code == 0 && text.contains("2 observed, 2 healed"), "{text}");
    }
}
