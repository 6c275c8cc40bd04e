//! The variables that Compose gets from the environment and from `.env`, and their credentials.

use serde_json::Value;
use std::path::{Path, PathBuf};
use targets_core::secrets::{inherited_secrets, secrets_in_variable};
use targets_core::user_input::read_settings_file;

/// The variables of `.env` in a directory. Compose accepts lines that this reader does not, so each
/// line that fails is taken as it is written.
fn of_env_file(directory: &Path) -> Vec<(String, String)> {
    let text = read_settings_file(directory.join(".env")).unwrap_or_default();
    let literal = |line: &str| {
        let (name, value) = line.trim_start_matches("export ").split_once('=')?;
        Some((name.trim().to_owned(), value.trim().to_owned()))
    };
    let parse = |line: &str| dotenvy::from_read_iter(line.as_bytes()).next()?.ok();
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    lines.filter_map(|line| parse(line).or_else(|| literal(line))).collect()
}

/// One of Compose's own settings, for a project in this directory.
pub(super) fn setting(directory: &Path, name: &str) -> Option<String> {
    let of_file = || Some(of_env_file(directory).into_iter().rfind(|it| it.0 == name)?.1);
    std::env::var(name).ok().or_else(of_file).filter(|value| !value.is_empty())
}

/// The directory from which Compose reads this file because `COMPOSE_FILE` lists it.
pub(super) fn directory_that_lists(file: &Path) -> Option<PathBuf> {
    let real = file.canonicalize().ok()?;
    let lists_file = |directory: &&Path| {
        let separator = setting(directory, "COMPOSE_PATH_SEPARATOR").unwrap_or(":".to_owned());
        let files = setting(directory, "COMPOSE_FILE").unwrap_or_default();
        files
            .split(&separator)
            .any(|it| directory.join(it).canonicalize().is_ok_and(|it| it == real))
    };
    std::path::absolute(file).ok()?.ancestors().skip(1).find(lists_file).map(Path::to_owned)
}

/// The credentials in the `.env` of a file's project.
pub(super) fn secrets_of_env_file(file: &Path) -> Vec<String> {
    let directories =
        file.parent().map(Path::to_owned).into_iter().chain(directory_that_lists(file));
    let variables = directories.flat_map(|directory| of_env_file(&directory));
    variables.flat_map(|(name, value)| secrets_in_variable(&name, &value)).collect()
}

/// The credentials that these containers have, in their variables or anywhere else in their
/// settings. One that the Compose file spells out, such as `postgres`, is no secret.
pub(super) fn secrets_of_containers(file: &Path, containers: &[Value]) -> Vec<String> {
    let settings = Value::from_iter(containers.iter().map(|it| it["Config"].clone()));
    let variables = containers.iter().filter_map(|it| it["Config"]["Env"].as_array()).flatten();
    let variables = variables.filter_map(|it| it.as_str()?.split_once('='));
    let written = read_settings_file(file).unwrap_or_default();
    let of_variables = variables.flat_map(|(name, value)| secrets_in_variable(name, value));
    let settings = settings.to_string();
    let inherited = inherited_secrets().into_iter().filter(|secret| settings.contains(secret));
    let unwritten = of_variables.filter(|secret| !written.contains(secret));
    unwritten.chain(inherited).chain(secrets_of_env_file(file)).collect()
}
