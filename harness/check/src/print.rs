//! Answers as text on the screen and as JSON.

use super::answer::{Answer, KeyOrder};
use checkers_core::history::{History, Value, pairing};

use crate::args::CheckArgs;
use checkers_core::verdict::{Evidence, Verdict};
use checkers_linearizable::order::Linearization;
use harness_config::exit::Failure;
use harness_config::terminal::output::say_json;
use harness_config::terminal::remedies;
use harness_config::terminal::screen::{self, harmless, harmless_sentence, say};
use harness_run::verdict::judge::HistoryVerdict;
use rustc_hash::FxHashMap;

/// Prints the answers on all inputs: one document, or one text for one input and a table for many.
pub(super) fn all(args: &CheckArgs, results: &[Result<Answer, Failure>]) -> Result<(), Failure> {
    if args.json {
        let documents = args.inputs.iter().zip(results).map(|(input, result)| match result {
            Ok(answer) => document(answer),
            Err(failure) => serde_json::json!({"input": input, "error": failure.to_string()}),
        });
        say_json(&documents.collect());
        return Ok(());
    }
    let answers: Vec<&Answer> = results.iter().flatten().collect();
    if let [answer] = answers[..]
        && results.len() == 1
    {
        say(&whole(args, answer));
        return Ok(());
    }
    if !answers.is_empty() {
        say(&table(&answers));
    }
    let unknown = answers.iter().filter(|it| matches!(it.verdict.verdict, Verdict::Unknown { .. }));
    let reasons = Vec::from_iter(
        unknown.flat_map(|it| &it.verdict.judgements).flat_map(|it| it.verdict.reasons()).copied(),
    );
    if !reasons.is_empty() {
        say(remedies::describe(reasons).trim_end());
    }
    for answer in answers {
        let bad = answer.verdict.verdict != Verdict::Valid;
        if args.explain && bad || answer.linearization.is_some() {
            say(&whole(args, answer));
        }
    }
    Ok(())
}

fn document(answer: &Answer) -> serde_json::Value {
    let Answer { input, format, notes, verdict, linearization, last_note, .. } = answer;
    let notes: Vec<&String> = notes.iter().chain(last_note).collect();
    serde_json::json!({
        "input": input, "format": format.map(|format| format!("{format:?}").to_lowercase()),
        "verdict": verdict.verdict.word(), "notes": notes, "judgements": verdict.judgements,
        "linearization": linearization,
    })
}

/// Prints the answer on one stream in a line of its own, as soon as it is there.
pub(super) fn one_stream(args: &CheckArgs, answer: &Answer) {
    let Answer { input, notes, events_read, certain_at, .. } = answer;
    let verdict = &answer.verdict.verdict;
    let (key, why) = match verdict {
        Verdict::Valid => (None, None),
        Verdict::Unknown { why, .. } => (None, Some(why.as_str())),
        Verdict::Invalid { evidence } => (key(evidence), Some(evidence.sentence())),
    };
    if args.json {
        let document = serde_json::json!({
            "input": input, "verdict": verdict.word(), "events": events_read, "key": key,
            "at_event": certain_at, "why": why, "damage": notes.first(),
        });
        say(&document.to_string());
        return;
    }
    let key = key.map_or(String::new(), |key| format!(", key {}", harmless(key)));
    let at = certain_at.map_or(String::new(), |index| format!(" (detected at event {index}{key})"));
    let why = why.map_or(String::new(), |why| format!(": {}", harmless_sentence(why)));
    let notes = notes.iter().chain(&answer.last_note);
    let notes: String = notes.map(|note| format!("\nNOTE: {note}")).collect();
    let word = verdict.word().to_uppercase();
    let after = events_read.map_or(String::new(), |events| format!(" after {events} events"));
    say(&format!("{input}: {word}{after}{at}{why}{notes}"));
    if let Verdict::Unknown { .. } = verdict {
        // Standard output has one line for each stream.
        harness_config::terminal::output::tell(
            remedies::describe(verdict.reasons().to_vec()).trim_end(),
        );
    }
}

fn key(evidence: &Evidence) -> Option<&str> {
    match evidence {
        Evidence::Order(order) => order.key.as_deref(),
        Evidence::Silence(silence) => silence.key.as_deref(),
        Evidence::Anomalies(_) => None,
    }
}

/// Everything about one input.
fn whole(args: &CheckArgs, answer: &Answer) -> String {
    let Answer { input, notes, verdict, .. } = answer;
    let note: String = notes.iter().map(|note| format!("\nNOTE: {note}\n")).collect();
    let HistoryVerdict { verdict, judgements, stats } = verdict;
    // The first line is elle-cli's whole answer, so that a script that reads it goes on working.
    let holds = match verdict {
        Verdict::Valid => "true",
        Verdict::Invalid { .. } => "false",
        Verdict::Unknown { .. } => "unknown",
    };
    let mut text = format!("{input} \t {holds}\n{note}\n");
    text.push_str(&screen::closing(verdict, judgements, stats, None, &[]));
    for part in answer.linearization.iter().flatten() {
        text.push_str(&part.text);
    }
    if let (true, Verdict::Invalid { evidence }) = (args.explain, verdict) {
        text.push('\n');
        text.push_str(&screen::explanation(evidence));
    }
    let last = answer.last_note.iter();
    text.extend(last.map(|note| format!("NOTE: {}\n", harmless_sentence(note))));
    text
}

/// A line for each of many inputs.
fn table(answers: &[&Answer]) -> String {
    let rows: Vec<[String; 4]> = answers
        .iter()
        .map(|Answer { input, notes, verdict, last_note, .. }| {
            let why = match &verdict.verdict {
                Verdict::Valid => String::new(),
                Verdict::Unknown { why, .. } => harmless_sentence(why),
                Verdict::Invalid { evidence } => harmless_sentence(evidence.sentence()),
            };
            let notes = notes.iter().chain(last_note);
            let note: String = notes.map(|note| format!(" (NOTE: {note})")).collect();
            let operations = verdict.stats.functions.iter().map(|f| f.ok + f.fail + f.info).sum();
            [
                harmless(input),
                verdict.verdict.word().to_owned(),
                u64::to_string(&operations),
                why + &note,
            ]
        })
        .collect();
    screen::listing(["history", "verdict", "operations", "why"], &rows)
}

/// Orders of operations with their words, one line each.
pub(super) fn in_words(history: &History, found: &Linearization) -> Vec<KeyOrder> {
    let completions: FxHashMap<usize, usize> = pairing::operations(history)
        .into_iter()
        .filter_map(|op| Some((op.invoke_index(), op.complete_index()?)))
        .collect();
    let line = |&invoke: &usize| {
        let event = &history.events()[invoke];
        let complete = completions.get(&invoke).map(|&index| &history.events()[index]);
        let (kind, result) = complete.map_or(("open", Value::Nil), |c| (c.kind.as_str(), c.value));
        let show = |value| match value {
            Value::Nil => String::new(),
            value => format!(" {}", harmless(&history.datum(value).to_string())),
        };
        let answer =
            if result == event.value { String::new() } else { format!(" ->{}", show(result)) };
        let f = harmless(history.text(event.f));
        format!("  #{invoke} process {} {f}{}{answer} ({kind})\n", event.process, show(event.value))
    };
    let parts = found.parts.iter().map(|part| {
        let key = part.key.as_ref().map_or(String::new(), |k| format!(" for key {}", harmless(k)));
        let lines: String = part.invokes.iter().map(line).collect();
        let text = format!("A linearization{key}, verified:\n{lines}");
        KeyOrder { key: part.key.clone(), invokes: part.invokes.clone(), text }
    });
    parts.collect()
}
