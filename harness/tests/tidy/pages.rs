//! What a machine can check of the manual: links and paths lead somewhere, every page is in the
//! book, shown commands are accepted by the command line, and prose is not too wide.

use super::{assert_none, root};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const PROSE_COLUMNS_MAX: usize = 120;

/// Folders of the repository, as paths on pages begin.
const FOLDERS: &[&str] =
    &["checkers", "reports", "targets", "nemesis", "workloads", "harness", "docs", "scripts"];

/// The names in a folder.
fn entries(folder: &Path) -> impl Iterator<Item = String> {
    let entries = fs::read_dir(folder).expect("the folder is there").filter_map(Result::ok);
    entries.filter_map(|entry| entry.file_name().into_string().ok())
}

/// Every page, as (path below the root, text).
fn pages() -> Vec<(String, String)> {
    let mut names = Vec::new();
    let mut folders = vec![String::new(), "docs/".to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in entries(&root().join(&folder)) {
            if entry.ends_with(".md") {
                names.push(format!("{folder}{entry}"));
            } else if !folder.is_empty() && root().join(&folder).join(&entry).is_dir() {
                folders.push(format!("{folder}{entry}/"));
            }
        }
    }
    names.sort();
    assert!(names.len() > 10, "the pages were not found: {names:?}");
    let text = |name: &String| fs::read_to_string(root().join(name)).expect("pages are UTF-8");
    names.iter().map(|name| (name.clone(), text(name))).collect()
}

/// The lines of a page with their numbers, and whether each is code.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str, bool)> {
    let mut code = false;
    text.lines().enumerate().map(move |(number, line)| {
        let fence = line.trim_start().starts_with("```");
        code ^= fence;
        (number + 1, line, code || fence)
    })
}

/// The anchors of a page's headings, as GitHub makes them.
fn anchors(text: &str) -> BTreeSet<String> {
    let headings = lines(text).filter(|(_, line, code)| !code && line.starts_with('#'));
    let anchor = |heading: &str| -> String {
        let words = heading.trim_start_matches('#').trim().to_lowercase();
        let kept = words.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
        kept.map(|c| if c == ' ' { '-' } else { c }).collect()
    };
    headings.map(|(_, line, _)| anchor(line)).collect()
}

/// What stands between backquotes on a line.
fn spans(line: &str) -> impl Iterator<Item = &str> {
    line.split('`').skip(1).step_by(2)
}

/// The targets of a line's links.
fn links(line: &str) -> impl Iterator<Item = &str> {
    line.split("](").skip(1).filter_map(|rest| rest.split(')').next())
}

/// What is wrong with a link of this page, if anything.
fn broken(page: &str, text: &str, link: &str) -> Option<String> {
    if link.starts_with("https://") {
        return None;
    }
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let folder = page.rsplit_once('/').map_or("", |(directory, _)| directory);
    let path = root().join(folder).join(file);
    if !file.is_empty() && !path.exists() {
        return Some(format!("{link}: there is no such file"));
    }
    let linked = if file.is_empty() {
        text.to_owned()
    } else {
        fs::read_to_string(path).unwrap_or_default()
    };
    let known = anchor.is_empty() || anchors(&linked).contains(anchor);
    (!known).then(|| format!("{link}: the page has no such heading"))
}

#[test]
fn links_and_paths_lead_somewhere() {
    let mut complaints = Vec::new();
    for (page, text) in pages() {
        for (number, line, _) in lines(&text).filter(|(.., code)| !code) {
            let links = links(line).filter_map(|link| broken(&page, &text, link));
            complaints.extend(links.map(|what| format!("{page}:{number}: {what}")));
            // The changelog speaks of versions whose files may have moved since.
            let is_path = |span: &&str| {
                let folder = span.split_once('/').map(|(folder, _)| folder);
                page != "CHANGELOG.md" && folder.is_some_and(|folder| FOLDERS.contains(&folder))
            };
            let paths = spans(line).filter(is_path).filter_map(|span| span.split(' ').next());
            for path in paths.filter(|path| !root().join(path).exists()) {
                complaints.push(format!("{page}:{number}: {path} does not exist"));
            }
        }
    }
    assert_none(&complaints);
}

/// Pages of one line are exempt: they forward from a path that the messages of a release name.
fn assert_links_to_every_page(folder: &str, index: &str) {
    let text = fs::read_to_string(root().join(folder).join(index)).expect("the index exists");
    let named: BTreeSet<&str> = text.lines().flat_map(links).chain([index]).collect();
    let pages = pages();
    let full = pages.iter().filter(|(_, text)| text.lines().count() > 1);
    let names = full.filter_map(|(page, _)| page.strip_prefix(folder));
    let missing = names.filter(|page| !named.contains(page));
    assert_none(&Vec::from_iter(missing.map(|page| format!("{index} does not link to {page}"))));
}

#[test]
fn the_book_has_every_page() {
    assert_links_to_every_page("docs/", "SUMMARY.md");
}

#[test]
fn prose_wraps() {
    let mut complaints = Vec::new();
    for (page, text) in pages() {
        for (number, line, code) in lines(&text) {
            let columns = line.chars().count();
            if !code && !line.starts_with('|') && columns > PROSE_COLUMNS_MAX {
                complaints.push(format!("{page}:{number}: {columns} columns"));
            }
        }
    }
    assert_none(&complaints);
}

/// The words of a command as a shell would split them, up to a comment, a pipe or a redirection.
fn words(command: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    for c in command.chars().chain([' ']) {
        match (quote, c) {
            (None, '\'' | '"') => quote = Some(c),
            (Some(open), _) if c == open => quote = None,
            (None, ' ') if word.is_empty() => {}
            (None, ' ') => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }
    let end = words.iter().position(|word| ["|", ">", "&&", "&"].contains(&word.as_str()));
    let comment = words.iter().position(|word| word.starts_with('#'));
    words.truncate(end.into_iter().chain(comment).min().unwrap_or(words.len()));
    words
}

/// The commands of `tribunal` that a page shows, in blocks of shell code.
fn commands(text: &str) -> Vec<(usize, Vec<String>)> {
    let mut shell = false;
    let mut found = Vec::new();
    for (number, line) in text.lines().enumerate() {
        if line.trim_start().starts_with("```") {
            shell = line.trim() == "```sh";
            continue;
        }
        let part = line.split(" | ").map(str::trim).find(|part| part.starts_with("tribunal "));
        if let Some(part) = part.filter(|_| shell) {
            found.push((number + 1, words(part)));
        }
    }
    found
}

#[test]
fn commands_on_pages_are_accepted() {
    let mut complaints = Vec::new();
    let mut seen = 0;
    for (page, text) in pages() {
        // The shell replaces this variable with a number.
        for (number, command) in commands(&text.replace("$RANDOM", "1")) {
            seen += 1;
            if let Err(error) =
                harness_commands::cli::invocation::parser().try_get_matches_from(&command)
                && error.use_stderr()
            {
                let why = error.to_string();
                let why = why.lines().next().unwrap_or_default();
                complaints.push(format!("{page}:{number}: {}: {why}", command.join(" ")));
            }
        }
    }
    assert!(seen > 20, "the commands were not found");
    assert_none(&complaints);
}

#[test]
fn the_rules_of_pages_bite() {
    let text = "# A `b`, c\n[x](#a-b-c) [y](#d) [z](none.md)\n```sh\ntribunal run 'a b' # c\n```\n";
    let wrong: Vec<&str> = text.lines().flat_map(links).collect();
    let wrong = wrong.into_iter().filter(|link| broken("README.md", text, link).is_some());
    assert_eq!(wrong.collect::<Vec<_>>(), ["#d", "none.md"]);
    assert_eq!(commands(text), [(4, ["tribunal", "run", "a b"].map(str::to_owned).to_vec())]);
}
