//! Reads `hunt.jsonl`, the journal that version 0.1.0 wrote for simulated bundled systems.

use super::coverage::Coverage;
use super::shard::Shard;
use super::tally::Tally;
use serde::Deserialize;
use serde::de::Error as _;
use serde_json::{Error, Map, Value, json};

pub(super) const FILE: &str = "hunt.jsonl";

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

/// The same journal as the contents of `findings.json`. A torn last line is dropped.
pub(super) fn from_lines(bytes: &[u8]) -> Result<Value, Error> {
    let mut journal = json!({
        "position": 0, "wall_ms": 0, "repetitions": 0, "parallel_runs": 1, "calibration_cases": 0,
        "tally": Tally::default(), "coverage": Coverage::default(), "warnings": [],
    });
    let mut findings: Vec<Value> = Vec::new();
    let lines = bytes.split_inclusive(|byte| *byte == b'\n');
    for line in lines.filter(|line| line.ends_with(b"\n") && !line.trim_ascii().is_empty()) {
        match serde_json::from_slice(line)? {
            Line::Began { format, build, target, bug, seed, shard, pinned } => {
                let mut flags = vec![target.clone()];
                flags.extend(bug.map(|bug| format!("--bug={bug}")));
                flags.extend(pinned.iter().map(|word| word.replace("--run-time", "--time")));
                (journal["format"], journal["seed"]) = (json!(format), json!(seed));
                journal["subject"] = json!({
                    "system": target, "flags": flags, "build": build.unwrap_or_default(),
                    "checksum": 0, "shard": shard.parse::<Shard>().map_err(Error::custom)?,
                });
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
