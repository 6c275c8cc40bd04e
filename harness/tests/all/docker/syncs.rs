//! `syncfs` reaches the disks of containers, or the run says that it does not.

use super::own::Image;
use super::{docker, require_compose, require_docker};
use crate::support::machine::{require_fuse, require_python};
use crate::whole_disk_sync::{LIMIT, POWER_OFF, run};

#[test]
fn syncfs_is_intercepted_unless_that_could_break_the_image() {
    if !(require_docker() && require_compose() && require_python() && require_fuse()) {
        return;
    }
    let (image, directory) = (Image::make("syncfs"), tempfile::tempdir().unwrap());
    let (Image { name, python }, directory) = (&image, directory.path());
    let system =
        format!("nodes = 1\nimage = '{name}'\nstart = '{python} server.py syncfs {{data}}'");
    let (code, text) = run(directory, &system, POWER_OFF);
    assert_eq!(code, 0, "{text}");

    // A command could call `sync`, and the filter does not reach it.
    let unsynced = system.replace("py syncfs", "py other");
    let system = format!("{unsynced}\n[faults.flush]\nrun = '{python} -c pass'");
    for (steps, is_named) in [(POWER_OFF.to_owned(), false), (format!("flush; {POWER_OFF}"), true)]
    {
        let (code, text) = run(directory, &system, &steps);
        assert!(code == 1 && text.contains(LIMIT) == is_named, "{text}");
    }

    // Two volumes are two file systems.
    let compose = format!(
        "services:\n  db:\n    image: {name}\n    environment: [PATH=/app]\n    init: true\n    \
         volumes: ['.:/app:ro', 'cache:/cache', 'data:/data']\n    \
         command: {python} /app/server.py syncfs /data\nvolumes: {{ cache: {{}}, data: {{}} }}\n"
    );
    std::fs::write(directory.join("compose.yml"), compose).unwrap();
    let system = "compose = 'compose.yml'\n[roles.db]";
    let (code, text) = run(directory, system, POWER_OFF);
    assert_eq!(code, 0, "{text}");

    // Root gains nothing from `sudo`, but the filter would take the capabilities of a file.
    std::fs::write(directory.join("sudo"), "").unwrap();
    let (code, text) = run(directory, system, POWER_OFF);
    assert_eq!(code, 0, "{text}");
    let grant = "import os, struct; open('/app/bind', 'w').close(); \
                 os.setxattr('/app/bind', 'security.capability', struct.pack('<5I', 2 << 24, 1 << 10, 0, 0, 0))";
    let volume = format!("--volume={}:/app", directory.display());
    docker(&["run", "--rm", &volume, name, python, "-c", grant]).expect("root may grant them");
    let (code, text) = run(directory, system, POWER_OFF);
    assert!(code == 1 && text.contains(LIMIT), "{text}");
}
