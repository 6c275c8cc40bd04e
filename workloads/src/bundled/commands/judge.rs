//! What test commands have found.

use checkers_core::budget::Budget;
use checkers_core::history::{EventType, History};
use checkers_core::verdict::{Evidence, EvidenceOp, Judgement, OrderEvidence, Verdict};
use rustc_hash::FxHashMap;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Every command that ended by itself ended well. What one of them has found proves by itself that
/// something is wrong: its author says so.
pub(super) fn judge(claim: &str, history: &History, _: &Budget<'_>) -> Judgement {
    // What each process runs: where it began, and the command.
    let mut open = FxHashMap::default();
    let (mut runs, mut ended) = (BTreeMap::new(), BTreeSet::new());
    let mut wrong: Vec<(EvidenceOp, String)> = Vec::new();
    for (index, event) in history.events().iter().enumerate() {
        if event.process.number().is_none() {
            continue;
        }
        if event.kind == EventType::Invoke {
            let command = history.datum(event.value).to_json();
            let command = command.as_str().unwrap_or_default().to_owned();
            *runs.entry(command.clone()).or_insert(0_u64) += 1;
            open.insert(event.process, (index, command));
            continue;
        }
        let Some((invoked, command)) = open.remove(&event.process) else { continue };
        if event.kind != EventType::Ok {
            continue;
        }
        let found = history.datum(event.value).to_json();
        if found != json!(0) {
            let op = EvidenceOp {
                invoke_index: invoked,
                complete_index: Some(index),
                process: event.process.to_string(),
                node: None,
                f: history.text(event.f).to_owned(),
                text: format!("run {command} -> {}", in_words(&found)),
                outcome: "ok".to_owned(),
                invoke_ns: history.events()[invoked].time_ns,
                complete_ns: Some(event.time_ns),
                note: None,
            };
            wrong.push((op, command.clone()));
        }
        ended.insert(command);
    }
    let total: u64 = runs.values().sum();
    let never: Vec<&str> =
        runs.keys().filter(|name| !ended.contains(*name)).map(String::as_str).collect();
    let mut finders = BTreeMap::new();
    for (_, command) in &wrong {
        *finders.entry(command.as_str()).or_insert(0_u64) += 1;
    }
    let mut figures = vec![
        ("commands".to_owned(), runs.len().to_string()),
        ("times run".to_owned(), total.to_string()),
        ("times something was found".to_owned(), wrong.len().to_string()),
    ];
    let violated = Vec::from_iter(finders.keys().map(|command| (*command).to_owned()));
    for (command, times) in finders {
        figures.push((format!("times by {command}"), times.to_string()));
    }
    if !never.is_empty() {
        figures.push(("never ended by themselves".to_owned(), never.join(", ")));
    }
    let verdict = match wrong.into_iter().next() {
        None => Verdict::Valid,
        Some((op, command)) => {
            let sentence = format!("the test command {command} found a violation");
            let evidence = OrderEvidence::of(None, vec![op], sentence);
            Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) }
        }
    };
    Judgement { violated, ..Judgement::new("commands", claim, verdict, figures) }
}

/// `exit code 1: 2 rows are missing`.
fn in_words(found: &Value) -> String {
    let code = found["exit"].as_i64().or(found.as_i64());
    let end = code.map_or_else(|| "interrupted".to_owned(), |code| format!("exit code {code}"));
    let broken = found["broken"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let broken = broken.map(|message| format!("broken: {message}"));
    let said = found["said"].as_str().map(str::to_owned);
    let words: Vec<String> = broken.chain(said).collect();
    match words.is_empty() {
        true => end,
        false => format!("{end}: {}", words.join("; ")),
    }
}
