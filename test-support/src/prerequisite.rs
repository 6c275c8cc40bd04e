//! The one place that decides what a test does when the machine lacks something.
//!
//! * `TRIBUNAL_ALLOWED_SKIPS`: if set, only the prerequisites that it names, separated by commas,
//!   may be missing. Any other fails its test.
//! * `TRIBUNAL_SKIP_LOG`: if set, each skip is appended to this file, for `scripts/test` to list.
//!
//! A probe must fail only when the prerequisite is absent, never because the code under test is
//! broken.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

macro_rules! prerequisites {
    ($($variant:ident = $name:literal,)*) => {
        /// Something that tests need and a machine may lack. CONTRIBUTING.md describes each.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Prerequisite {
            $($variant,)*
        }

        impl Prerequisite {
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Its name in `TRIBUNAL_ALLOWED_SKIPS` and in the list of skips.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

prerequisites! {
    Browser = "browser",
    Clocks = "clocks",
    Compose = "compose",
    Corpus = "corpus",
    Docker = "docker",
    Etcd = "etcd",
    Examples = "examples",
    Fuse = "fuse",
    Go = "go",
    Java = "java",
    KernelForwarding = "kernel-forwarding",
    Mariadb = "mariadb",
    Minio = "minio",
    Namespaces = "namespaces",
    Node = "node",
    Openssl = "openssl",
    PacketQueue = "packet-queue",
    Pgbouncer = "pgbouncer",
    Postgres = "postgres",
    ProcessEvents = "process-events",
    Python = "python",
    Redis = "redis",
    Root = "root",
    Ssh = "ssh",
    Unprivileged = "unprivileged",
    Zookeeper = "zookeeper",
}

impl Prerequisite {
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|prerequisite| prerequisite.name() == name)
    }

    /// Whether it may be missing, given the value of `TRIBUNAL_ALLOWED_SKIPS`.
    pub fn may_be_missing(self, allowed: Option<&str>) -> bool {
        allowed.is_none_or(|names| names.split(',').any(|name| name.trim() == self.name()))
    }
}

/// A prerequisite is missing, and `TRIBUNAL_ALLOWED_SKIPS` does not name it.
#[derive(Debug, thiserror::Error)]
#[error("`{}` is missing ({reason}), and TRIBUNAL_ALLOWED_SKIPS does not name it", .missing.name())]
pub struct ForbiddenSkip {
    missing: Prerequisite,
    reason: String,
}

/// Decides whether `test` may be skipped, and records the skip if so. Tests of the standard harness
/// call [`require`] instead.
pub fn skip(test: &str, missing: Prerequisite, reason: &str) -> Result<(), ForbiddenSkip> {
    let reason = reason.split_whitespace().collect::<Vec<_>>().join(" ");
    if !missing.may_be_missing(std::env::var("TRIBUNAL_ALLOWED_SKIPS").ok().as_deref()) {
        return Err(ForbiddenSkip { missing, reason });
    }
    let (name, package) = (missing.name(), std::env::var("CARGO_PKG_NAME").unwrap_or_default());
    // The harness hides what a passing test prints with `eprintln!`, but not this.
    let notice = format!("skipped for lack of {name}: {test}: {reason}\n");
    std::io::stderr().write_all(notice.as_bytes()).expect("standard error is open");
    if let Some(path) = std::env::var_os("TRIBUNAL_SKIP_LOG") {
        let log = OpenOptions::new().create(true).append(true).open(path);
        // One write, so that the lines of parallel tests do not interleave.
        let line = format!("{name}\t{reason}\t{package}: {test}\n");
        log.and_then(|mut log| log.write_all(line.as_bytes())).expect("the skip log is writable");
    }
    Ok(())
}

/// Whether the test can go on; `why_missing` is `None` if the prerequisite is there. Call it on the
/// test's own thread, whose name is the name of the test.
///
/// # Panics
/// If the prerequisite is missing and may not be.
#[must_use]
#[track_caller]
pub fn require(prerequisite: Prerequisite, why_missing: Option<String>) -> bool {
    let Some(reason) = why_missing else { return true };
    let thread = std::thread::current();
    match skip(thread.name().unwrap_or("unnamed test"), prerequisite, &reason) {
        Ok(()) => false,
        Err(forbidden) => panic!("{forbidden}"),
    }
}

/// Why a harmless command such as `go version` does not succeed; `None` if it does.
pub fn why_command_fails(command: &[&str]) -> Option<String> {
    let [program, arguments @ ..] = command else { panic!("a command begins with a program") };
    match Command::new(program).args(arguments).stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => None,
        Ok(output) => Some(format!("`{}` failed, {}", command.join(" "), output.status)),
        Err(error) => Some(format!("{program} cannot be started: {error}")),
    }
}

/// [`require`] for a prerequisite that is there if this command succeeds.
#[must_use]
#[track_caller]
pub fn require_command(prerequisite: Prerequisite, command: &[&str]) -> bool {
    require(prerequisite, why_command_fails(command))
}

/// [`require`] for a prerequisite that is there if this path exists.
#[must_use]
#[track_caller]
pub fn require_path(prerequisite: Prerequisite, path: impl AsRef<Path>) -> bool {
    let path = path.as_ref();
    require(prerequisite, (!path.exists()).then(|| format!("{} does not exist", path.display())))
}

/// The directory of histories with known verdicts from other checkers. Its licence keeps it out of
/// the repository. A file that is missing inside it is a failure, not a skip.
#[track_caller]
pub fn require_corpus() -> Option<PathBuf> {
    let mut above = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let workspace = above.find(|it| it.join("Cargo.lock").exists()).expect("there is a workspace");
    let beside = || workspace.join("../shared/corpus");
    let corpus = std::env::var_os("TRIBUNAL_CORPUS").map_or_else(beside, PathBuf::from);
    require_path(Prerequisite::Corpus, &corpus).then_some(corpus)
}

/// A directory of the corpus that `scripts/fetch-corpus` cannot build, so that it may be missing.
#[track_caller]
pub fn require_corpus_part(name: &str) -> Option<PathBuf> {
    let part = require_corpus()?.join(name);
    require_path(Prerequisite::Corpus, &part).then_some(part)
}
