//! Links stored pages back to the hunt or the suite that contains them.

use crate::write_whole;
use std::fs;
use std::path::Path;

const INDEX: &str = "index.html";

/// Passes a page and its relative link to the index in `parent` to `edit`, and stores the result.
/// Nothing outside `root` is changed, since paths may come from a downloaded artifact. A page that
/// cannot be changed only lacks the link.
pub fn link_page(page: &Path, parent: &Path, root: &Path, edit: &dyn Fn(&str, &str) -> String) {
    let [Ok(page), Ok(parent), Ok(root)] = [page, parent, root].map(fs::canonicalize) else {
        return;
    };
    if page.starts_with(root)
        && let (Some(directory), Ok(old)) = (page.parent(), fs::read_to_string(&page))
    {
        let new = edit(&old, &relative_link(directory, &parent.join(INDEX)));
        if new != old {
            let _ = write_whole(&page, new.as_bytes());
        }
    }
}

/// Links the pages of all runs and hunts below `directory` to the index in `suite`.
pub fn link_to_suite(directory: &Path, suite: &Path) {
    let is_run = directory.join("run.json").is_file();
    let page = directory.join(if is_run { "report.html" } else { INDEX });
    link_page(&page, suite, suite, &reports::navigation::with_suite);
    if is_run {
        return;
    }
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|it| it.is_dir()) {
            link_to_suite(&entry.path(), suite);
        }
    }
}

fn relative_link(directory: &Path, file: &Path) -> String {
    let shared = directory.iter().zip(file).take_while(|(one, other)| one == other).count();
    let up = directory.iter().skip(shared).map(|_| "..".into());
    Vec::from_iter(up.chain(file.iter().skip(shared).map(|it| it.to_string_lossy()))).join("/")
}
