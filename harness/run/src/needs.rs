//! Programs that somebody's own system needs on this machine. Nothing is ever installed: people are
//! told how.

use harness_case::backends::Selection;
use harness_case::{CaseDraft, TestCase, suite};
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use nemesis::scenario::Scenario;
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{self, Stdio};
use std::time::{Duration, Instant};
use targets_clients::description::{Need, Start};

/// How long a program may take to say its version.
const VERSION_WITHIN: Duration = Duration::from_secs(10);
/// The environment variable with which any version will do.
const ANY_VERSION: &str = "ANY_VERSION";

const POLL: Duration = Duration::from_millis(20);

/// How much of a version's line is shown.
const VERSION_CHARS_MAX: usize = 80;

/// A program that a suite needs, and what there is of it.
#[derive(Debug)]
pub struct Finding {
    /// Its name.
    pub program: String,
    /// The systems that need it.
    pub systems: Vec<String>,
    /// What was found, or what is wrong and what to do.
    pub state: Result<String, String>,
}

/// Refuses a run on this machine whose system lacks a program.
pub fn check_installed(system: SystemUnderTest, environment: &Selection) -> Result<(), Failure> {
    let Some(start) = system.start().filter(|_| environment.backend.uses_local_programs()) else {
        return Ok(());
    };
    for (program, need) in &start.needs {
        find(program, need).map_err(|why| Failure::SetUp(format!("{}: {why}", start.name)))?;
    }
    Ok(())
}

/// Refuses a run that lacks the program of a later version, which would look like a crash.
pub fn check_later_programs(case: &TestCase) -> Result<(), Failure> {
    let is_local = case.environment.backend.uses_local_programs() || case.is_simulated();
    let Some(config) = case.system.configuration.filter(|_| is_local) else { return Ok(()) };
    // Files with a role's `upgrade` have always run without that program, unless they upgrade.
    if config.per_node_settings(1).is_empty() && !case.scenarios().iter().any(Scenario::upgrades) {
        return Ok(());
    }
    for (program, path) in config.later_programs() {
        let path = path.or_else(|| std::env::var("PATH").ok()).filter(|_| !program.contains('/'));
        let path = path.unwrap_or_default();
        // Other placeholders have their values only on the node.
        let may_exist = |file: PathBuf| {
            file.to_string_lossy().contains('{') || is_executable(&config.folder.join(file))
        };
        if !path.split(':').map(|it| Path::new(it).join(&program)).any(may_exist) {
            let why = format!("{program}, which a node starts after an upgrade, is not installed");
            return Err(Failure::SetUp(why));
        }
    }
    Ok(())
}

fn is_executable(file: &Path) -> bool {
    file.metadata().is_ok_and(|known| known.is_file() && known.permissions().mode() & 0o111 != 0)
}

/// What the systems of a suite need.
///
/// # Errors
/// The file is no suite.
pub fn of_suite(file: &Path) -> Result<Vec<Finding>, Failure> {
    let shown = file.display();
    let text = std::fs::read_to_string(file).map_err(|error| {
        Failure::Usage(format!(
            "{shown} cannot be read: {error}\nsee docs/reference/suites.md for the suite format"
        ))
    })?;
    let tests = suite::read(&text).map_err(|bad| Failure::Usage(format!("{shown}:{bad}")))?;
    let mut all: BTreeMap<(String, Need), Vec<String>> = BTreeMap::new();
    let mut others: BTreeMap<String, Finding> = BTreeMap::new();
    for test in tests {
        let system = SystemUnderTest::find(&test.words[0])?;
        let Some(Start { name, needs, .. }) = system.start() else { continue };
        for (what, state) in requirements(&test) {
            let finding = || Finding { program: what.clone(), systems: Vec::new(), state };
            let systems = &mut others.entry(what.clone()).or_insert_with(finding).systems;
            if !systems.contains(name) {
                systems.push(name.clone());
            }
        }
        for (program, need) in needs {
            let systems = all.entry((program.clone(), need.clone())).or_default();
            if !systems.contains(name) {
                systems.push(name.clone());
            }
        }
    }
    let one = |((program, need), systems): ((String, Need), Vec<String>)| {
        let state = find(&program, &need);
        Finding { program, systems, state }
    };
    Ok(all.into_iter().map(one).chain(others.into_values()).collect())
}

/// What a test needs beside programs: faults that its environment supports, images, and Compose.
fn requirements(test: &suite::Test) -> Vec<(String, Result<String, String>)> {
    let is_of_suite = |word: &str| {
        ["--hunt=", "--known=", "--corpus=", "--verify="].iter().any(|it| word.starts_with(it))
    };
    let words = test.words.iter().filter(|word| !is_of_suite(word));
    match CaseDraft::parse(words).and_then(CaseDraft::resolve) {
        Ok(case) => case.environment.backend.requirements(case.system, &case.spec),
        Err(failure) => {
            vec![(format!("test {}", test.name), Err(failure.to_string().replace('\n', "; ")))]
        }
    }
}

/// Looks for a program, as a shell would.
fn find(program: &str, need: &Need) -> Result<String, String> {
    let install = need.install();
    let missing = || format!("{program} is not installed. Install it with: {install}");
    let path = on_the_path(program).ok_or_else(missing)?;
    let wanted = need.version().filter(|_| std::env::var_os(ANY_VERSION).is_none());
    let Some(wanted) = wanted else { return Ok(path.display().to_string()) };
    let found = version(&path).unwrap_or_else(|| "no version".to_owned());
    match is_version(&found, wanted) {
        true => Ok(found),
        false => Err(format!(
            "version {wanted} of {program} is required, but {} reports: {found}. Install it with: \
             {install}. Set {ANY_VERSION}=1 to use the installed version",
            path.display()
        )),
    }
}

pub(super) fn on_the_path(program: &str) -> Option<PathBuf> {
    let folders = std::env::var_os("PATH")?;
    std::env::split_paths(&folders).map(|folder| folder.join(program)).find(|it| is_executable(it))
}

/// The first line that `--version` prints.
fn version(program: &Path) -> Option<String> {
    let mut command = process::Command::new(program);
    command.arg("--version").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn().ok()?;
    let deadline = Instant::now() + VERSION_WITHIN;
    while child.try_wait().ok()?.is_none() {
        if Instant::now() > deadline {
            // A program that knows no such flag may have begun to serve.
            let _ = child.kill();
        }
        std::thread::sleep(POLL);
    }
    let output = child.wait_with_output().ok()?.stdout;
    let text = String::from_utf8_lossy(&output);
    let line = text.lines().find(|line| !line.trim().is_empty())?;
    Some(line.chars().filter(|sign| !sign.is_control()).take(VERSION_CHARS_MAX).collect())
}

/// Whether a line names this version, or one that begins with it: `4.2` is `v4.2.24`, not `14.2`.
fn is_version(line: &str, wanted: &str) -> bool {
    let is_part = |sign: char| sign.is_ascii_digit() || sign == '.';
    line.match_indices(wanted).any(|(at, _)| {
        let (before, behind) = (&line[..at], &line[at + wanted.len()..]);
        !before.ends_with(is_part) && !behind.starts_with(|sign: char| sign.is_ascii_digit())
    })
}

#[cfg(test)]
mod tests {
    use super::{find, is_version};
    use targets_clients::description::Need;

    #[test]
    fn a_version_is_found_in_what_programs_say() {
        for (line, wanted, is) in [
            ("nats-server: v2.12.1", "2.12.1", true),
            ("nats-server: v2.12.10", "2.12.1", false),
            ("db version v4.2.24", "4.2", true),
            ("Redis server v=7.0.15 sha=00000000:0", "7", true),
            ("postgres (PostgreSQL) 15.18", "5.1", false),
            ("etcd Version: 3.4.23", "4.23", false),
            ("", "1", false),
        ] {
            assert_eq!(is_version(line, wanted), is, "{line} {wanted}");
        }
    }

    #[test]
    fn a_program_that_is_missing_is_named_with_what_installs_it() {
        let need = |text: &str| serde_json::from_str::<Need>(text).unwrap();
        let said = find("no-such-program", &need("\"apt-get install nothing\"")).unwrap_err();
        assert!(said.contains("no-such-program is not installed") && said.ends_with("nothing"));
        assert!(find("sh", &need("\"apt-get install dash\"")).is_ok());
        let old = need(r#"{"version": "0.0.0.1", "install": "make env"}"#);
        let said = find("env", &old).unwrap_err();
        assert!(said.contains("version 0.0.0.1 of env is required"), "{said}");
    }
}
