//! The page in a real browser: it opens from a disk, draws, and complains of nothing.

use crate::synthetic;
use checkers_core::verdict::Verdict;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use test_support::prerequisite::{Prerequisite, require, why_command_fails};

const BROWSERS: [&str; 4] =
    ["chromium-headless-shell", "chromium", "chromium-browser", "google-chrome"];

/// A page that is not done by then has hung the browser.
const DEADLINE: Duration = Duration::from_secs(120);

fn require_browser() -> Option<&'static str> {
    let found = BROWSERS.into_iter().find(|name| why_command_fails(&[name, "--version"]).is_none());
    let why_missing = found.is_none().then(|| format!("none of {} runs", BROWSERS.join(", ")));
    require(Prerequisite::Browser, why_missing).then_some(found).flatten()
}

/// The page after its scripts ran, and the browser's log.
fn dump(browser: &str, directory: &Path, address: &str) -> std::io::Result<(String, String)> {
    let (out, err) = (directory.join("dom.html"), directory.join("log.txt"));
    let mut child = Command::new(browser)
        .args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run"])
        .args(["--disable-background-networking", "--disable-component-update", "--disable-sync"])
        .args(["--enable-logging=stderr", "--window-size=1440,2400"])
        .args(["--host-resolver-rules=MAP * ~NOTFOUND", "--disable-dev-shm-usage"])
        .args(["--virtual-time-budget=10000", "--dump-dom"])
        .arg(format!("--user-data-dir={}", directory.join("profile").display()))
        .arg(address)
        .stdout(std::fs::File::create(&out)?)
        .stderr(std::fs::File::create(&err)?)
        .stdin(Stdio::null())
        .spawn()?;
    let began = std::time::Instant::now();
    while child.try_wait()?.is_none() && began.elapsed() < DEADLINE {
        std::thread::sleep(Duration::from_millis(50));
    }
    let hung = child.try_wait()?.is_none();
    if hung {
        child.kill()?;
    }
    let status = child.wait()?;
    let dom = String::from_utf8_lossy(&std::fs::read(out)?).into_owned();
    let log = String::from_utf8_lossy(&std::fs::read(err)?).into_owned();
    assert!(!hung, "the page hung {browser} for {DEADLINE:?}:\n{log}");
    assert!(!dom.trim().is_empty(), "{browser} showed no page, {status}:\n{log}");
    Ok((dom, log))
}

/// Only `scripts/test --slow` installs a browser.
mod slow {
    use super::*;

    #[test]
    fn the_page_opens_from_a_disk_draws_its_timeline_and_complains_of_nothing() {
        let Some(browser) = require_browser() else { return };
        let directory = tempfile::tempdir().unwrap();
        let history = synthetic::history(20_000);
        let judgements = synthetic::judgements(&history, true);
        let facts = synthetic::facts(20_000);
        let page = reports::html(&facts, &history, &judgements, None, &reports::Limits::default())
            .unwrap();
        let file = directory.path().join("report.html");
        std::fs::write(&file, page).unwrap();
        // The contradiction's last operation: what the page says of it was packed here and read
        // there.
        let Verdict::Invalid { evidence } = &judgements[0].verdict else { panic!("it is invalid") };
        let last = evidence.ops().last().unwrap();
        let op = last.invoke_index;
        let address = format!("file://{}#op={op}&theme=dark&find=key%2099,%20read", file.display());
        let (dom, log) = dump(browser, directory.path(), &address).unwrap();
        assert!(dom.contains("data-timeline=\"ready\""), "the canvas is empty:\n{log}");
        assert!(dom.contains("data-theme=\"dark\""), "the address chooses the theme");
        let found = dom.split(" found</output>").next().and_then(|text| text.rsplit('>').next());
        let found: usize = found.unwrap().replace(',', "").parse().expect("a number was found");
        assert!((1..20_000).contains(&found), "only reads of key 99 are shown: {found}");
        assert!(
            dom.contains(&format!("Link to this operation: #op={op}")),
            "the link was followed"
        );
        let when = "at 17.931200 s, took 1.7 ms";
        for said in ["read → 3</strong>", "process 50006 on n4, key 99", when] {
            assert!(dom.contains(said), "{said}");
        }
        assert!(!dom.contains("id=\"payload\""), "the payload is dropped after reading");
        let complaints: Vec<&str> = log.lines().filter(|line| line.contains("CONSOLE")).collect();
        assert!(complaints.is_empty(), "{complaints:#?}");
    }
}
