//! A run leaves the data of a stopped Compose project alone.

use super::own::Image;
use super::{require_compose, require_docker};
use crate::support::machine::require_python;
use crate::support::{tribunal, words};
use crate::your_system::HTTP;
use std::fs;

/// Runs before the server, and reports what it finds through its mounts. Only the first start
/// counts, because a run starts its services again when it ends.
const PROBE: &str = "import os
for it in ('/file', '/data/inner/new', '/missing/new', '/bound/new'): open(it, 'a').write('new')
found = [open(it).read() for it in ('/file', '/inner/new', '/app/data/inner/new')]
if not os.path.exists('/out/found'):
    print(*found, os.stat('/data').st_uid, file=open('/out/found', 'w'), flush=True)
";

#[test]
fn writable_mounts_are_copied_unless_they_are_shared_or_too_large() {
    if !(require_docker() && require_compose() && require_python()) {
        return;
    }
    let (image, directory) = (Image::make("mounts"), tempfile::tempdir().unwrap());
    let (Image { name, python }, at) = (&image, |name: &str| directory.path().join(name));
    let compose = format!(
        "services:
  db:
    image: {name}
    command: {python} /app/kv.py correct 1 0.0.0.0:8080 /data db:8080
    volumes: ['.:/app:ro', './data:${{UNSET:-/data/}}', './link:/inner', './file:/file',
              './missing:/missing/', './out:/out', 'bound:/bound']
volumes:
  bound: {{ driver_opts: {{ type: none, o: bind, device: '{}' }} }}\n",
        at("bound").display()
    );
    let system = "[system]\nname = 'kv'\ncompose = 'compose.yml'\n[roles.db]\n";
    let earlier = String::from_iter((0..100).map(|key| format!("{key} 987654\n")));
    for name in ["data/inner", "bound", "out"] {
        fs::create_dir_all(at(name)).unwrap();
    }
    std::os::unix::fs::symlink(at("data/inner"), at("link")).unwrap();
    fs::write(at("compose.yml"), compose).unwrap();
    fs::write(at("kv.py"), PROBE.to_owned() + include_str!("../../own/kv.py")).unwrap();
    fs::write(at("data/log"), &earlier).unwrap();
    fs::write(at("file"), "old-").unwrap();
    let run = || {
        let flags = "run --faults none --time 2s --rate 50 --keys 20 --settle 100ms";
        tribunal(directory.path(), &words(flags))
    };
    let read = |name: &str| fs::read_to_string(at(name)).ok();
    let report = format!("old-new new new {}\n", nix::unistd::geteuid());
    for (mounts, found) in [("", None), ("[mounts]\nshared = ['./out']\n", Some(report))] {
        fs::write(at("tribunal.toml"), format!("{system}{mounts}[client]{HTTP}")).unwrap();
        let (code, text) = run();
        assert_eq!((code, read("out/found")), (0, found), "{text}");
        assert!(text.contains("no-data = true"), "{text}");
    }
    // The declaration is false here, so the run's small keys meet the earlier values.
    fs::write(at("tribunal.toml"), format!("{system}[mounts]\nno-data = true\n[client]{HTTP}"))
        .unwrap();
    let (code, text) = run();
    assert!(code == 1 && text.contains("987654"), "{text}");
    assert_eq!((read("data/log"), read("file")), (Some(earlier), Some("old-".into())));
    for name in ["data/inner/new", "missing", "bound/new"] {
        assert!(!at(name).exists(), "{name}");
    }
    fs::File::create(at("data/large")).unwrap().set_len(3 << 30).unwrap();
    let (code, text) = run();
    assert!(
        code == 10 && text.contains("/data is too large") && text.contains("[mounts]"),
        "{text}"
    );
}
