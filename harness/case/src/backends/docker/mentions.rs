//! Searches the files that a project's services get for something that a private copy changes.

use super::tree::{entries, items};
use serde_json::Value;
use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};
use targets_docker::addresses::read_text;

/// So many entries of a directory are searched, the outermost first.
const SEARCHED_MAX: usize = 5000;

/// The build contexts, and the files of `configs` and `secrets`.
pub(super) fn unchangeable_inputs(config: &Value) -> impl Iterator<Item = PathBuf> {
    let contexts = entries(&config["services"]).map(|(_, service)| &service["build"]["context"]);
    let files =
        entries(&config["configs"]).chain(entries(&config["secrets"])).map(|(_, it)| &it["file"]);
    contexts.chain(files).filter_map(Value::as_str).map(PathBuf::from)
}

/// The sources of all bind mounts.
pub(super) fn mounted_paths(config: &Value) -> impl Iterator<Item = PathBuf> {
    let mounts = entries(&config["services"]).flat_map(|(_, service)| items(&service["volumes"]));
    let sources = mounts.filter_map(|it| it.as_str().or(it["source"].as_str())?.split(':').next());
    sources.map(PathBuf::from).filter(|it| it.is_absolute())
}

/// The first matching file that a service may read. A path often is the whole checkout, with the
/// Compose files and their description.
pub(super) fn first_input(
    paths: impl Iterator<Item = PathBuf>,
    matches: &dyn Fn(&str) -> bool,
) -> Option<PathBuf> {
    let is_compose_file = |text: &str| {
        text.lines().any(|it| it.starts_with("services:") || it.starts_with("networks:"))
    };
    let is_match = |text: &str| matches(text) && !is_compose_file(text);
    let mut files = paths.flat_map(|path| matching_files(&path, &is_match));
    files.find(|file| file.extension().is_none_or(|it| it != "md"))
}

/// The matching text files at or below a path. Hidden files and stored runs are left out.
pub(super) fn matching_files(path: &Path, matches: &dyn Fn(&str) -> bool) -> Vec<PathBuf> {
    let (mut pending, mut found) = (VecDeque::from([path.to_owned()]), Vec::new());
    for _ in 0..SEARCHED_MAX {
        let Some(path) = pending.pop_front() else { break };
        if read_text(&path).is_some_and(|text| matches(&text)) {
            found.push(path);
        } else if !path.is_symlink()
            && !["run.json", "findings.json"].iter().any(|it| path.join(it).exists())
        {
            let children = fs::read_dir(&path).into_iter().flatten().flatten();
            let visible =
                children.filter(|it| !it.file_name().as_encoded_bytes().starts_with(b"."));
            pending.extend(
                visible.map(|it| it.path()).take(SEARCHED_MAX - pending.len().min(SEARCHED_MAX)),
            );
        }
    }
    found
}
