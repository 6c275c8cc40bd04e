//! The CI recipes of `docs/guides/ci.md`, `examples/ci` and `action.yml`, run without their
//! servers. The commands are taken from the recipes, and get the variables that a server would set.

use super::{links, results, tribunal};
use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use tempfile::TempDir;

const PAGE: &str = include_str!("../../../../docs/guides/ci.md");
const CLUSTER_PAGE: &str = include_str!("../../../../docs/guides/ci-on-a-cluster.md");
const REFERENCE: &str = include_str!("../../../../docs/reference/suites.md");
const ACTION: &str = include_str!("../../../../action.yml");
const GITHUB: &str = include_str!("../../../../examples/ci/github-shards.yml");
const GITLAB: &str = include_str!("../../../../examples/ci/gitlab-ci.yml");
const GITLAB_RUNNER: &str = include_str!("../../../../examples/ci/gitlab-runner.toml");
const JENKINS: &str = include_str!("../../../../examples/ci/Jenkinsfile");

const SHARDS: usize = 3;

const SUITE: &str = r#"
[[test]]
name = "quick"
target = "raft"
on = "sim"
time = "3s"
faults = "none"
seeds = [1, 2, 3, 4]
"#;

fn project() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("suite.toml"), SUITE).unwrap();
    directory
}

/// The code blocks below this heading of the page.
fn blocks(heading: &str) -> String {
    let (_, rest) = CLUSTER_PAGE.split_once(&format!("\n## {heading}\n")).expect(heading);
    let text = rest.split("\n##").next().unwrap();
    // YAML folds these lines into one.
    text.split("```").skip(1).step_by(2).collect::<String>().replace(";\n", ";")
}

/// The `suite` and `merge` commands of a recipe, without the YAML before them.
fn commands(recipe: &str) -> Vec<&str> {
    let starts = ["tribunal suite ", "tribunal merge ", "n=$(("];
    let commands: Vec<&str> = recipe
        .lines()
        .filter_map(|line| line.get(starts.iter().filter_map(|start| line.find(start)).min()?..))
        .collect();
    assert!(commands.iter().all(|line| line.contains(" --deny-warnings")), "{commands:?}");
    commands
}

/// A command line as a server's shell would run it.
fn shell(directory: &Path, line: &str) -> Command {
    let program = Path::new(env!("CARGO_BIN_EXE_tribunal")).parent().unwrap();
    let path = format!("{}:{}", program.display(), std::env::var("PATH").unwrap());
    let mut command = Command::new("sh");
    command.args(["-euc", line]).current_dir(directory).env("PATH", path);
    command.env_remove("GITHUB_STEP_SUMMARY").env_remove("GITHUB_ACTIONS");
    command
}

fn assert_success(output: &Output) {
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}{}", String::from_utf8_lossy(&output.stdout));
}

fn assert_all_tests_ran(directory: &Path) {
    let out = directory.join("suite-results");
    assert_eq!(results(&out).tests.len(), 4);
    assert_eq!(links(&out), 5);
}

/// Runs the action's step "Run the suite" with these inputs, and the defaults for the others.
fn run_action(directory: &Path, inputs: &[(&str, &str)]) -> Output {
    let mut scripts = ACTION.lines().filter_map(|line| line.trim().strip_prefix("run: "));
    let script = scripts.find(|script| script.ends_with(" suite'")).unwrap();
    let mut command = shell(directory, script.trim_matches('\''));
    command.env("GITHUB_ACTION_PATH", concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
    command.env("GITHUB_OUTPUT", directory.join("outputs"));
    for line in ACTION.lines().map(str::trim).filter(|line| line.starts_with("INPUT_")) {
        let (variable, name) = line.trim_end_matches(" }}").split_once(": ${{ inputs.").unwrap();
        let (_, declaration) = ACTION.split_once(&format!("\n  {name}:\n")).unwrap();
        let default = declaration.lines().find_map(|line| line.strip_prefix("    default: "));
        let given = inputs.iter().find(|(input, _)| *input == name).map(|(_, value)| *value);
        command.env(variable, given.unwrap_or_else(|| default.unwrap().trim_matches('"')));
    }
    command.output().unwrap()
}

#[test]
fn the_gitlab_slurm_and_kubernetes_recipes_run_all_shards_and_merge_them() {
    for recipe in [GITLAB.to_owned(), blocks("Slurm"), blocks("Kubernetes")] {
        let directory = project();
        let [suite, merge] = commands(&recipe)[..] else { panic!("{recipe}") };
        for shard in 1..=SHARDS {
            let variables = [
                ("CI_NODE_INDEX", shard.to_string()),
                ("CI_NODE_TOTAL", SHARDS.to_string()),
                ("SLURM_ARRAY_TASK_ID", shard.to_string()),
                ("JOB_COMPLETION_INDEX", (shard - 1).to_string()),
            ];
            assert_success(&shell(directory.path(), suite).envs(variables).output().unwrap());
        }
        assert_success(&shell(directory.path(), merge).output().unwrap());
        assert_all_tests_ran(directory.path());
    }
}

#[test]
fn the_github_recipe_runs_all_shards_with_the_action_and_merges_them() {
    let directory = project();
    let directory = directory.path();
    let input = |name: &str, shard: usize| {
        let mut values = GITHUB.lines().filter_map(|line| line.trim().strip_prefix(name));
        let value = values.find(|value| value.contains("${{")).unwrap();
        value.replace("${{ matrix.shard }}", &shard.to_string())
    };
    for shard in 1..=SHARDS {
        assert_success(&run_action(directory, &[("shard", input("shard: ", shard).as_str())]));
        // In place of uploading the action's output and downloading it.
        let outputs = fs::read_to_string(directory.join("outputs")).unwrap();
        let uploaded = outputs.lines().last().unwrap().strip_prefix("results=").unwrap();
        fs::rename(uploaded, directory.join(input("artifact: ", shard))).unwrap();
    }
    let [merge] = commands(GITHUB)[..] else { panic!("{GITHUB}") };
    assert_success(&shell(directory, merge).output().unwrap());
    assert_all_tests_ran(directory);
}

#[test]
fn the_action_treats_inputs_as_data() {
    let mut scripts = ACTION.lines().filter_map(|line| line.trim().strip_prefix("run: "));
    assert!(scripts.all(|script| script.starts_with('\'') && !script.contains("${{")));
    let directory = project();
    let directory = directory.path();
    let out = "a $(touch evaluated) 'b'";
    assert_success(&run_action(directory, &[("out", out), ("filter", "quick & !(seed 4)")]));
    assert_eq!(results(&directory.join(out)).tests.len(), 3);
    assert!(!directory.join("evaluated").exists());
    assert_eq!(run_action(directory, &[("deny-warnings", "yes")]).status.code(), Some(64));
}

#[test]
fn the_jenkins_recipe_runs_the_suite_with_the_permissions_of_the_gitlab_runner() {
    let directory = project();
    let [suite] = commands(JENKINS)[..] else { panic!("{JENKINS}") };
    assert_success(&shell(directory.path(), suite).output().unwrap());
    assert_all_tests_ran(directory.path());

    let runner: toml::Table = GITLAB_RUNNER.parse().unwrap();
    for (key, flag) in
        [("cap_add", "--cap-add"), ("security_opt", "--security-opt"), ("devices", "--device")]
    {
        for value in runner["runners"]["docker"][key].as_array().unwrap() {
            let argument = format!("{flag} {}", value.as_str().unwrap());
            assert!(JENKINS.contains(&argument) && PAGE.contains(&argument), "{argument}");
        }
    }
}

#[test]
fn the_suite_file_on_the_page_is_valid() {
    let folder = tempfile::tempdir().unwrap();
    let (_, rest) = REFERENCE.split_once("## The suite file\n\n```toml\n").unwrap();
    fs::write(folder.path().join("suite.toml"), rest.split("```").next().unwrap()).unwrap();
    // No test matches, so the file is validated and nothing runs.
    let mut command = tribunal(folder.path());
    let output = command.args(["suite", "--profile", "nightly", "--filter", "nobody"]).output();
    assert_eq!(output.unwrap().status.code(), Some(3));
}
