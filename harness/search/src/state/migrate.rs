//! Reads `hunt.jsonl`, the journal that version 0.1.0 wrote for simulated bundled systems.

use super::subject::Subject;
use super::tally::Tally;
use crate::space::coverage::Coverage;
use harness_config::shard::Shard;
use serde::Deserialize;
use serde::de::Error as _;
use serde_json::{Error, Map, Value, json};
use std::path::Path;

pub(crate) const FILE: &str = "hunt.jsonl";

#[derive(Deserialize)]
#[serde(tag = "line", rename_all = "kebab-case")]
enum Line {
    Began {
        format: u32,
        build: Option<String>,
        target: String,
        bug: Option<String>,
        seed: u64,
        shard: String,
        pinned: Vec<String>,
    },
    Progress {
        wall_ms: u64,
        reach: Map<String, Value>,
    },
    Found {
        finding: Map<String, Value>,
    },
    Stored {
        index: u64,
        run: String,
    },
}

/// What a hunt with these pinned flags hunts.
fn subject(
    target: &str,
    bug: Option<&str>,
    pinned: &[String],
    shard: Shard,
    build: String,
) -> Subject {
    let mut flags = vec![target.to_owned()];
    flags.extend(bug.map(|bug| format!("--bug={bug}")));
    flags.extend(pinned.iter().map(|word| word.replace("--run-time", "--time")));
    Subject { system: target.to_owned(), flags, checksum: 0, shard, build: Some(build) }
}

/// Whether this is such a journal, of a hunt that was killed before its first line was whole.
pub(crate) fn is_blank(file: &Path) -> bool {
    file.ends_with(FILE) && std::fs::read(file).is_ok_and(|bytes| !bytes.contains(&b'\n'))
}

/// The same journal as the contents of `findings.json`. A torn last line is dropped.
pub fn from_lines(bytes: &[u8]) -> Result<Value, Error> {
    let mut journal = json!({
        "position": 0, "wall_ms": 0, "repetitions": 0, "parallel_runs": 1, "calibration_cases": 0,
        "tally": Tally::default(), "coverage": Coverage::default(), "warnings": [],
    });
    let mut findings: Vec<Value> = Vec::new();
    let lines = bytes.split_inclusive(|byte| *byte == b'\n');
    for line in lines.filter(|line| line.ends_with(b"\n") && !line.trim_ascii().is_empty()) {
        match serde_json::from_slice(line)? {
            Line::Began { format, build, target, bug, seed, shard, pinned } => {
                let (shard, build) =
                    (shard.parse().map_err(Error::custom)?, build.unwrap_or_default());
                (journal["format"], journal["seed"]) = (json!(format), json!(seed));
                journal["subject"] = json!(subject(&target, bug.as_deref(), &pinned, shard, build));
            }
            Line::Progress { wall_ms, reach } => {
                journal["wall_ms"] = json!(wall_ms);
                reach.into_iter().for_each(|(name, value)| journal[name] = value);
            }
            Line::Found { finding } => {
                let mut new = Value::Object(finding);
                (new["number"], new["check"]) = (json!(findings.len() + 1), new["checker"].clone());
                (new["cases"], new["replays"]) = (json!(1), json!(true));
                findings.push(new);
            }
            Line::Stored { index, run } => {
                let stored = findings.iter_mut().filter(|finding| finding["index"] == index);
                stored.for_each(|finding| finding["run"] = json!(run));
            }
        }
    }
    (journal["last_number"], journal["findings"]) = (json!(findings.len()), json!(findings));
    Ok(journal)
}

#[cfg(test)]
mod tests {
    use super::from_lines;

    const LINES: &str = r#"{"line":"began","format":1,"target":"raft","seed":7,"shard":"1/1","pinned":[]}
{"line":"progress","wall_ms":1,"reach":{"position":1}}
{"line":"found","finding":{"index":1,"checker":"linearizable"}}
{"line":"progress","wall_ms":2,"reach":{"position":2}}
"#;

    #[test]
    fn no_cut_of_a_journal_is_ahead_of_its_findings() {
        let progress = |length: usize| {
            let journal = from_lines(&LINES.as_bytes()[..length]).unwrap();
            (journal["position"].as_u64().unwrap(), journal["findings"].as_array().unwrap().len())
        };
        let mut states = Vec::from_iter((0..=LINES.len()).map(progress));
        states.dedup();
        assert_eq!(states, [(0, 0), (1, 0), (1, 1), (2, 1)]);
    }
}
