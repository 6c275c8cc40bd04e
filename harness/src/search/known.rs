//! The file of known findings, which a user commits so that only new findings fail a hunt.

use super::finding::Finding;
use super::recipe::Rate;
use super::symptom::{CRASHES, Cause, Symptom, includes_all};
use crate::config::{PartialSpec, toml_error};
use crate::exit::Failure;
use crate::terminal::screen::harmless_sentence;
use crate::terminal::shell;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::Read;
use std::path::Path;
use targets::events::Event;
use toml::Value;

/// Where a hunt writes the entries of its new findings.
pub(super) const NEW_ENTRIES: &str = "new-findings.toml";

const FILE_BYTES_MAX: u64 = 1 << 20;

/// The hunt decides what is tested and where, and an entry only how.
const HUNT_SETTINGS: [&str; 17] = [
    "target",
    "antithesis",
    "on",
    "compose",
    "services",
    "fabric",
    "link_delay",
    "sync_delay",
    "bug",
    "faults",
    "scenario",
    "store",
    "progress",
    "json",
    "events",
    "stop_on",
    "restart_crashed",
];

/// A finding no longer occurs if its scenario would pass so often with at most this probability.
const CHANCE_MAX: f64 = 0.02;
const PASSES_MIN: usize = 5;

/// An entry of the file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KnownFinding {
    pub(crate) name: String,
    check: String,
    message: Option<String>,
    causes: Vec<ListedCause>,
    #[serde(default)]
    flags: String,
    #[serde(default)]
    scenario: Vec<String>,
    #[serde(default)]
    rate: Rate,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct ListedCause {
    fault: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    most_nodes: bool,
    event: Option<Event>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    while_starting: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct KnownFile {
    #[serde(default)]
    finding: Vec<KnownFinding>,
}

/// An entry, and what the runs of its scenario have shown in this hunt.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Listed {
    pub(super) entry: KnownFinding,
    pub(super) runs: usize,
    /// The runs that were conclusive, and did not have its symptom.
    pub(super) passes: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum KnownStatus {
    Occurs,
    NoLongerOccurs,
    NotSeen,
}

impl Listed {
    /// Nothing if its scenario is not known to fail, so that passing says nothing.
    fn passes_needed(&self) -> Option<usize> {
        let Rate { failed, runs } = self.entry.rate;
        // Two more passes allow for the error of a rate from few runs.
        let passing = 1.0 - failed.min(runs) as f64 / (runs as f64 + 2.0);
        (passing < 1.0).then(|| (CHANCE_MAX.log(passing).ceil() as usize).max(PASSES_MIN))
    }

    pub(super) fn has_passed_enough(&self) -> bool {
        self.passes_needed().is_some_and(|needed| self.passes >= needed)
    }

    pub(super) fn needs_another_run(&self) -> bool {
        self.passes < self.passes_needed().unwrap_or(PASSES_MIN)
            && self.runs < self.passes + PASSES_MIN
    }
}

pub(crate) fn read(path: &Path) -> Result<Vec<KnownFinding>, Failure> {
    let refuse = |why: String| Failure::Usage(format!("--known {}: {why}", shell::path(path)));
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| refuse(error.to_string()))?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(refuse("it is larger than 1 MiB".to_owned()));
    }
    let text = String::from_utf8(bytes).map_err(|_| refuse("save it as UTF-8".to_owned()))?;
    let text = text.trim_start_matches('\u{feff}');
    let file: KnownFile =
        toml::from_str(text).map_err(|error| refuse(toml_error::describe(text, &error)))?;
    for (position, entry) in file.finding.iter().enumerate() {
        let why = match entry.settings() {
            Err(failure) => failure.to_string(),
            _ if file.finding[..position].iter().any(|it| it.name == entry.name) => {
                "this name is used twice".to_owned()
            }
            _ if entry.check == CRASHES && entry.message.is_none() => {
                "a crash needs its `message`".to_owned()
            }
            _ => continue,
        };
        return Err(refuse(format!("finding {}: {why}", harmless_sentence(&entry.name))));
    }
    Ok(file.finding)
}

impl KnownFinding {
    pub(super) fn symptom(&self) -> Symptom {
        Symptom { check: self.check.clone(), crash: self.message.clone() }
    }

    pub(super) fn causes(&self) -> Vec<Cause> {
        let cause = |it: &ListedCause| Cause {
            event: it.event.clone().map(|event| (event, it.while_starting)),
            ..Cause::new(&it.fault, it.most_nodes)
        };
        self.causes.iter().map(cause).collect()
    }

    /// Whether a finding has its message, or else its kind of symptom and all of its causes.
    pub(super) fn may_explain(&self, finding: &Finding) -> bool {
        self.symptom().is_like(&finding.symptom)
            && (self.symptom().has_message() || includes_all(&finding.causes, &self.causes()))
    }

    /// The settings of a run of its scenario, if it has one.
    pub(crate) fn settings(&self) -> Result<Option<PartialSpec>, Failure> {
        let unquoted = || Failure::Usage("`flags` has an unclosed quote".to_owned());
        let flags =
            own_settings(PartialSpec::parse(shlex::split(&self.flags).ok_or_else(unquoted)?)?);
        let scenario = Some(Some(self.scenario.join("\n") + "\n"));
        Ok((!self.scenario.is_empty()).then_some(PartialSpec { scenario, ..flags }))
    }
}

fn own_settings(given: PartialSpec) -> PartialSpec {
    let names = given.names();
    PartialSpec::select(given.complete(), |name| {
        names.contains(&name) && !HUNT_SETTINGS.contains(&name)
    })
}

/// The text of a finding's entry. Such texts can be appended to each other.
pub(super) fn entry_text(finding: &Finding) -> String {
    let list = |values: Vec<Value>| {
        format!("[\n{}]", String::from_iter(values.iter().map(|it| format!("  {it},\n"))))
    };
    let causes = finding.causes.iter().flat_map(|cause| {
        let (event, while_starting) = cause.event.clone().unzip();
        let (fault, most_nodes) = (cause.class.clone(), cause.hits_most);
        Value::try_from(ListedCause {
            fault,
            most_nodes,
            event,
            while_starting: while_starting == Some(true),
        })
    });
    let (causes, Symptom { check, crash }) = (list(causes.collect()), &finding.symptom);
    let name =
        format!("{check}-{:08x}", crc32fast::hash(crash.as_ref().unwrap_or(&causes).as_bytes()));
    let flags =
        PartialSpec::parse(finding.command.iter().skip(2)).map(own_settings).unwrap_or_default();
    let Rate { failed, runs } = match finding.rate {
        Rate { runs: 0, .. } if finding.replays => Rate { failed: 1, runs: 1 },
        rate => rate,
    };
    let string = |key: &str, text: &str| format!("{key} = {}", Value::from(text));
    let mut lines =
        vec![format!("# {}", harmless_sentence(&finding.sentence).replace(char::is_control, " "))];
    if !finding.is_minimized && crash.is_none() {
        lines.push(
            "# Not fully minimized: it matches only cases with all of these causes.".to_owned(),
        );
    }
    lines.extend(["[[finding]]".to_owned(), string("name", &name), string("check", check)]);
    lines.extend(crash.iter().map(|message| string("message", message)));
    lines.extend([
        format!("causes = {causes}"),
        string("flags", &shell::command(&flags.words())),
        format!("scenario = {}", list(finding.scenario.iter().cloned().map(Value::from).collect())),
        format!("rate = {{ failed = {failed}, runs = {runs} }}"),
    ]);
    format!("\n{}\n", lines.join("\n"))
}
