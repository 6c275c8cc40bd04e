//! A directory of known findings that does not exist yet. Git stores no empty directory, so it is
//! missing until the first finding is accepted, and again after the last one is fixed.

use harness_config::exit::Failure;
use harness_config::terminal::shell;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use targets_core::user_input::nearest;

/// If `path` names such a directory, the note that a hunt prints instead of reading it. A missing
/// `.toml` file or a broken link is left for the reader to refuse.
///
/// # Errors
/// A directory with a similar name exists, so the path is probably mistyped.
pub fn note_if_absent(path: &Path) -> Result<Option<String>, Failure> {
    let is_file = path.extension().is_some_and(|it| it.eq_ignore_ascii_case("toml"));
    if is_file || !is_absent(path) {
        return Ok(None);
    }
    let shown = shell::path(path);
    match similar_directory(path) {
        Some(similar) => Err(Failure::Usage(format!(
            "{shown} does not exist; did you mean {}? If not, create it",
            shell::path(&similar)
        ))),
        None => Ok(Some(format!("{shown} does not exist, so every finding is reported as new"))),
    }
}

fn is_absent(path: &Path) -> bool {
    fs::symlink_metadata(path).is_err_and(|error| error.kind() == ErrorKind::NotFound)
}

/// The existing directory that results from correcting the first missing part of the path.
fn similar_directory(path: &Path) -> Option<PathBuf> {
    let missing =
        path.ancestors().take_while(|it| it.file_name().is_some() && is_absent(it)).last()?;
    let (parent, rest) = (missing.parent()?, path.strip_prefix(missing).ok()?);
    let corrected = |name: &str| PathBuf::from_iter(parent.join(name).join(rest).components());
    let entries = fs::read_dir(Path::new(".").join(parent)).ok()?.flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let names = Vec::from_iter(names.filter(|name| corrected(name).is_dir()));
    nearest(missing.file_name()?.to_str()?, names.iter().map(String::as_str)).map(corrected)
}

#[cfg(test)]
mod tests {
    use super::note_if_absent;

    #[test]
    fn a_missing_directory_is_noted_unless_it_looks_mistyped() {
        let root = tempfile::tempdir().unwrap();
        let check = |path: &str| note_if_absent(&root.path().join(path));
        assert!(check("findings/known").unwrap().unwrap().contains("reported as new"));
        std::fs::create_dir_all(root.path().join("findings/fixed")).unwrap();
        assert!(check("findings/known").unwrap().is_some());

        std::fs::create_dir(root.path().join("findings/known")).unwrap();
        assert_eq!(check("findings/known").unwrap(), None);
        assert_eq!(check("known.toml").unwrap(), None);
        for mistyped in ["findings/knwon", "finding/known"] {
            let error = check(mistyped).unwrap_err().to_string();
            assert!(error.contains("/findings/known?"), "{error}");
        }
    }
}
