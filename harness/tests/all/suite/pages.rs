//! What the pages of a suite, its hunts and its runs say, and how they link to each other.

use super::{SUITE, results, suite, tribunal};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

fn stored_tests(directory: &Path) -> Value {
    let json = fs::read(directory.join("results.json")).unwrap();
    serde_json::from_slice::<Value>(&json).unwrap()["tests"].take()
}

/// The pages that can be reached from the index. Every link must lead to a file of the artifact.
fn reachable_pages(artifact: &Path) -> BTreeMap<PathBuf, String> {
    let (mut pages, mut queue) = (BTreeMap::new(), vec![artifact.join("index.html")]);
    while let Some(link) = queue.pop() {
        let path = link.canonicalize().unwrap_or_else(|_| panic!("dead link: {link:?}"));
        assert!(path.starts_with(artifact.canonicalize().unwrap()), "{link:?}");
        if path.extension().is_some_and(|it| it == "html") && !pages.contains_key(&path) {
            let page = fs::read_to_string(&path).unwrap();
            let links = page.split("<a href=\"").skip(1).filter_map(|it| it.split('"').next());
            queue.extend(links.filter(|it| !it.starts_with('#')).map(|it| path.with_file_name(it)));
            pages.insert(path, page);
        }
    }
    pages
}

#[test]
fn a_finding_is_on_all_three_pages_and_their_links_survive_a_merge() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    let text = "[[test]]\nname = 'nightly'\ntarget = 'raft'\non = 'sim'\nbug = 'stale-read'\n\
                hunt = '5m'\nseeds = [1]\n";
    assert_eq!(suite(path, text, &["--out", "shard"]).status.code(), Some(1));
    for (input, output) in [("shard", "all"), ("shard/runs/0001", "hunt")] {
        let merged = tribunal(path).args(["merge", input, "--out", output]).output().unwrap();
        assert_eq!(merged.status.code(), Some(1));
    }
    fs::remove_dir_all(path.join("shard")).unwrap();
    let finding = &stored_tests(&path.join("all"))[0]["findings"][0];
    let [title, command, run] =
        ["title", "command", "report"].map(|it| finding[it].as_str().unwrap());
    let count = |artifact: &str, text: &str| {
        reachable_pages(&path.join(artifact)).values().filter(|it| it.contains(text)).count()
    };
    for text in [title, command, "bundled with Tribunal", "on the simulator"] {
        assert_eq!(count("all", text), 3, "{text}");
    }
    assert_eq!(count("all", "<svg class=\"lanes\""), 2, "the hunt shows the evidence too");
    assert_eq!(count("all", "linearizable</bdi></td><td class=\"outcome failed\">violated"), 1);
    assert_eq!((count("hunt", ">Suite</a>"), count("hunt", ">Hunt</a>")), (0, 1));

    let run = Path::new("all/runs/0001").join(run).with_file_name("");
    assert!(tribunal(path).arg("report").arg(run).output().unwrap().status.success());
    assert_eq!((count("all", ">Suite</a>"), count("all", ">Hunt</a>")), (2, 1));
}

#[test]
fn a_kept_result_has_its_own_date_and_counts_once() {
    let directory = tempfile::tempdir().unwrap();
    let (path, out) = (directory.path(), directory.path().join("suite-results"));
    suite(path, SUITE, &["--filter", "(kept | broken) & !known"]);
    let mut first = stored_tests(&out)[0].take();
    assert!(first["tested"]["acknowledged"].as_u64() > Some(0), "{first}");
    // A new runner has restored only results.json.
    fs::remove_dir_all(out.join("runs")).unwrap();
    for _ in 0..2 {
        assert_eq!(suite(path, SUITE, &["--rerun-failed"]).status.code(), Some(1));
    }
    for field in ["started_at", "tested"] {
        assert_eq!(stored_tests(&out)[0][field], first[field].take());
    }
    assert_eq!(Vec::from_iter(results(&out).earlier.iter().map(|it| it.tests.len())), [3, 1]);
    assert_eq!(reachable_pages(&out).len(), 2);
    let page = fs::read_to_string(out.join("index.html")).unwrap();
    assert!(page.contains("Only 1 of 3 tests ran") && page.contains("kill-all\u{a0}×"), "{page}");
    assert_eq!(page.matches("kept from 20").count(), 2);
    assert_eq!(page.matches("earlier results:").count(), 1);
}
