//! Whether the run that has left containers or a project is still going on. Runs in other
//! containers share the engine, and their process ids mean nothing here.

use nemesis::sweep::{self, Owner};
use targets_docker::HostPaths;
use targets_docker::engine::Engine;

/// Ends the id of the container in a tag.
const SEPARATOR: char = '@';
const ID_CHARS: usize = 12;

/// A tag of this process, with its container if it runs in one.
pub(super) fn tag(of_process: &str) -> String {
    match HostPaths::current().container() {
        Some(container) => format!("{}{SEPARATOR}{of_process}", &container[..ID_CHARS]),
        None => of_process.to_owned(),
    }
}

/// Whether it is certain that the process with this tag has ended.
pub(super) fn is_gone(engine: &Engine, tag: &str) -> bool {
    let theirs = tag.split_once(SEPARATOR).map(|(id, _)| id).filter(|id| id.len() == ID_CHARS);
    let ours = HostPaths::current().container().map(|id| &id[..ID_CHARS]);
    match theirs {
        _ if theirs == ours => sweep::owner(tag) == Owner::Gone,
        Some(container) => engine.is_running(container).is_ok_and(|is_running| !is_running),
        None => false,
    }
}
