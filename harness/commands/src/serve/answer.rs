//! What is answered: files as they are, and pages made of folders.
//!
//! Only pages that Tribunal writes are shown as pages. Whatever a system on trial may have left in
//! its folder is text.

use harness_store::RunDir;
use nemesis::registry::display_name;
use reports::stored::{StoredRow, store_page};
use std::fs::{self, File};
use std::io::{Cursor, Read};
use std::path::Path;

const TEXT: &str = "text/plain; charset=utf-8";
const HTML: &str = "text/html; charset=utf-8";

/// Nothing is loaded and nothing runs.
const OF_TEXT: &str = "default-src 'none'; frame-ancestors 'none'; sandbox";

/// Styles, and nothing that runs.
const OF_LISTS: &str = "default-src 'none'; style-src 'self' 'unsafe-inline'; img-src data:; \
     base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// A report has a policy of its own, which names its script. Here it is kept from everything else.
const OF_REPORTS: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; \
     img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
     sandbox allow-scripts allow-downloads";

/// What goes back to the browser.
pub(super) struct Answer {
    pub(super) status: &'static str,
    pub(super) kind: &'static str,
    pub(super) policy: &'static str,
    /// A history may be larger than memory: what is a file is read while it is sent.
    pub(super) body: Box<dyn Read>,
    pub(super) length: u64,
    pub(super) location: Option<String>,
}

impl Answer {
    /// A status and nothing else.
    pub(super) fn plain(status: &'static str) -> Self {
        Self { status, ..Self::ok(TEXT, OF_TEXT, format!("{status}\n").into_bytes()) }
    }

    fn ok(kind: &'static str, policy: &'static str, body: Vec<u8>) -> Self {
        let (length, body) = (body.len() as u64, Box::new(Cursor::new(body)));
        Self { status: "200 OK", kind, policy, body, length, location: None }
    }
}

/// The answer for a path below the folder.
pub(super) fn answer(root: &Path, path: &Path) -> Answer {
    const MISSING: &str = "404 Not Found";
    // Links may lead out of the folder.
    let Ok(file) = fs::canonicalize(root.join(path)) else { return Answer::plain(MISSING) };
    if !file.starts_with(root) {
        return Answer::plain(MISSING);
    }
    if file.is_dir() {
        return folder(root, &file);
    }
    // A pipe or a device would keep the browser waiting.
    if !file.is_file() {
        return Answer::plain(MISSING);
    }
    let beside = |name: &str| file.with_file_name(name).is_file();
    let name = file.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let (kind, policy) = match name {
        "report.html" if beside("run.json") => (HTML, OF_REPORTS),
        "report.css" if beside("run.json") => ("text/css; charset=utf-8", OF_TEXT),
        "index.html" if beside("results.json") => (HTML, OF_LISTS),
        "index.css" if beside("results.json") => ("text/css; charset=utf-8", OF_TEXT),
        _ => (TEXT, OF_TEXT),
    };
    let opened = File::open(&file).and_then(|file| Ok((file.metadata()?, file)));
    match opened {
        Ok((facts, file)) if facts.is_file() => {
            let (length, body) = (facts.len(), Box::new(file.take(facts.len())));
            Answer { body, length, ..Answer::ok(kind, policy, Vec::new()) }
        }
        _ => Answer::plain(MISSING),
    }
}

/// A suite has a page, a store gets one, and of other folders the names are told.
fn folder(root: &Path, folder: &Path) -> Answer {
    let below = folder.strip_prefix(root).unwrap_or(folder);
    if folder.join("results.json").is_file() && folder.join("index.html").is_file() {
        let location = Some(format!("/{}", path_of(&below.join("index.html"))));
        return Answer { location, ..Answer::plain("303 See Other") };
    }
    let runs = RunDir::all(folder);
    if runs.is_empty() {
        return Answer::ok(TEXT, OF_TEXT, names(folder).into_bytes());
    }
    let rows: Vec<StoredRow> = runs.iter().rev().map(row).collect();
    match store_page(&folder.display().to_string(), &rows) {
        Ok(page) => Answer::ok(HTML, OF_LISTS, page.into_bytes()),
        Err(_) => Answer::plain("500 Internal Server Error"),
    }
}

/// A path as a link has it.
fn path_of(path: &Path) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte);
    let bytes = path.as_os_str().as_encoded_bytes().iter();
    bytes.map(|b| if plain(*b) { char::from(*b).into() } else { format!("%{b:02X}") }).collect()
}

fn row(run: &RunDir) -> StoredRow {
    let (run_name, has_report) = (run.name(), run.file("report.html").is_file());
    match run.record() {
        Ok(record) => {
            let bug = record.facts.bug.map_or(String::new(), |bug| format!(" with {bug}"));
            StoredRow {
                run: run_name,
                verdict: record.verdict.unwrap_or_else(|| "unfinished".to_owned()),
                what: format!("{}{bug}: {}", record.facts.target, record.facts.workload),
                faults: Vec::from_iter(record.facts.faults.iter().map(|it| display_name(it)))
                    .join(", "),
                started_at: record.facts.started_at,
                has_report,
            }
        }
        Err(_) => StoredRow {
            run: run_name,
            verdict: "unreadable".to_owned(),
            what: String::new(),
            faults: String::new(),
            started_at: String::new(),
            has_report,
        },
    }
}

fn names(folder: &Path) -> String {
    let entries = fs::read_dir(folder).into_iter().flatten().filter_map(Result::ok);
    let mut names: Vec<String> = entries
        .map(|entry| {
            let sign = if entry.path().is_dir() { "/" } else { "" };
            format!("{}{sign}\n", entry.file_name().to_string_lossy())
        })
        .collect();
    names.sort();
    names.concat()
}
