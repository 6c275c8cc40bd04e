//! Records the commit that the program is built from, for `--version` and stored runs.

use std::path::Path;
use std::process::Command;

const COMMIT_CHARS: usize = 10;

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn commit_of_checkout() -> Option<String> {
    // Sources that were unpacked inside another repository must not get its commit.
    if !Path::new("../.git").exists() {
        return None;
    }
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]);
    for name in ["HEAD", "logs/HEAD"].into_iter().chain(branch.as_deref()) {
        // Cargo would rebuild every time for a missing file.
        let path = git(&["rev-parse", "--git-path", name]).filter(|it| Path::new(it).exists());
        if let Some(path) = path {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "HEAD"])
}

fn main() {
    println!("cargo::rerun-if-env-changed=TRIBUNAL_COMMIT");
    let given = std::env::var("TRIBUNAL_COMMIT").ok().filter(|it| !it.is_empty());
    let commit = given.or_else(commit_of_checkout).unwrap_or_else(|| "unknown".to_owned());
    let commit: String = commit.chars().take(COMMIT_CHARS).collect();
    println!("cargo::rustc-env=TRIBUNAL_BUILD_COMMIT={commit}");
}
