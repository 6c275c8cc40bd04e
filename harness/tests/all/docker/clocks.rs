//! A program in a container stays correct under clock skew.

use super::own::Image;
use super::{require_compose, require_docker};
use crate::support::machine::{require_clocks, require_fuse, require_python};
use crate::support::tribunal;
use std::fs;

const TABLES: &str = "
[client]
http = 'http://{ip}:8080'
read = { send = 'GET /{key}', ok = { 200 = '{body}', 404 = 'nil' } }
write = { send = 'GET /{key}/{value}', ok = [200] }
[test]
time = '5m'
rate = 50
clients = 2
op-timeout = '5s'
deny-warnings = true
";

const LIMIT: &str = "NOT TESTED: under clock faults, waits until an absolute time";

#[test]
fn waits_until_an_absolute_time_follow_the_clock_of_a_container() {
    if !(require_docker()
        && require_compose()
        && require_python()
        && require_clocks()
        && require_fuse())
    {
        return;
    }
    let (image, directory) = (Image::make("clocks"), tempfile::tempdir().unwrap());
    let (Image { name, python }, directory) = (&image, directory.path());
    fs::write(directory.join("server.py"), include_str!("../../own/sleeper.py")).unwrap();
    let run = |system: &str, fault: &str| {
        let file = format!("[system]\nname = 'sleeper'\n{system}{TABLES}");
        fs::write(directory.join("tribunal.toml"), file).unwrap();
        // The pause meets a thread in a long wait that follows the skewed clock.
        let steps = format!(
            "wait 1s; {fault}; wait 200ms; pause all for 200ms; wait 1s; \
             wait for recovery within 8s; end"
        );
        tribunal(directory, &["run", "--scenario", &steps])
    };
    let compose = format!(
        "services:\n  db:\n    image: {name}\n    environment: [PATH=/app]\n    \
         volumes: ['.:/app:ro', 'data:/data']\n    command: {python} /app/server.py\n\
         volumes: {{ data: {{}} }}\n"
    );
    fs::write(directory.join("compose.yml"), compose).unwrap();
    let of_image = format!("nodes = 1\nimage = '{name}'\nstart = '{python} server.py'");
    let of_service = "compose = 'compose.yml'\n[roles.db]";
    // By the real clock, the server's first sleep under this fault would outlast that wait.
    let skew = "clock-offset on all with offset 12s";
    let with_disk = format!("disk-slow on all for 100ms; {skew}");
    for (system, faults) in [(&*of_image, skew), (of_service, skew), (of_service, &with_disk)] {
        let (code, text) = run(system, faults);
        assert!(code == 0 && !text.contains(LIMIT), "{text}");
    }
}
