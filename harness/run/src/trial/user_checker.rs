//! Runs the model and the checker of `[workload]` on a run, and records their verdicts.

use super::late_notes;
use crate::masking::HistoryMask;
use crate::model_processes::command_in;
use crate::runner::Recorded;
use crate::verdict::user_model::UserModel;
use checkers::user_checker::{CheckerResult, operations};
use checkers_core::history::History;
use checkers_core::service::Record;
use harness_case::TestCase;
use harness_store::RunDir;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufWriter, Read, Seek, Write};
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};
use targets_core::secrets::{MaskingWriter, mask_quoted};

const INPUT: &str = "operations.jsonl";
const OUTPUT: &str = "checker.out";
const LOG: &str = "checker.log";

/// A checker that prints more is stopped.
const OUTPUT_BYTES_MAX: u64 = 16 << 20;

/// How long output may take to arrive after the checker ends. Its child may keep a pipe open.
const DRAINED_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
enum CheckerError {
    #[error("cannot be run: {0}")]
    Io(#[from] io::Error),
    #[error("did not finish within the --check-budget of {0:?}")]
    Timeout(Duration),
    #[error("was interrupted")]
    Interrupted,
    #[error("printed more than 16 MiB")]
    TooMuchOutput,
    #[error("ended with {0}, and printed no verdict ({1}); from {LOG}: {2}")]
    NoVerdict(ExitStatus, serde_json::Error, String),
    #[error("reported valid, but ended with {0}")]
    Failed(ExitStatus),
    #[error("printed {0} verdicts (see {OUTPUT}); make it print one verdict for the whole history")]
    SeveralVerdicts(usize),
}

/// Does nothing for a system without a `[workload]`.
pub(super) fn record(
    case: &TestCase,
    run: &RunDir,
    recorded: &mut Recorded,
    cancelled: &(dyn Fn() -> bool + Sync),
) {
    let result = UserModel::of(case).map(|mut it| it.check(&recorded.history, cancelled));
    late_notes::append(run, recorded, result.as_slice(), Record::to_event);
    let Some(config) = case.description() else { return };
    let Some(workload) = &config.description.workload else { return };
    if case.is_exec() || workload.checker.is_missing() {
        return;
    }
    let words = workload.checker.words().unwrap_or_default();
    let result = check(&words, &config.folder, case, run, &recorded.history, cancelled);
    let result = result.unwrap_or_else(|error| {
        CheckerResult::missing(mask_quoted(&format!("the checker {error}")))
    });
    late_notes::append(run, recorded, &[result], CheckerResult::to_event);
}

fn check(
    words: &[String],
    directory: &Path,
    case: &TestCase,
    run: &RunDir,
    history: &History,
    cancelled: &dyn Fn() -> bool,
) -> Result<CheckerResult, CheckerError> {
    let masked = HistoryMask::of(case).history(history);
    write_operations(masked.as_ref().unwrap_or(history), &File::create(run.file(INPUT))?)?;
    let input = match masked {
        // The checker gets the true values, in a file without a name.
        Some(_) => {
            let mut input = tempfile::tempfile_in(run.path())?;
            write_operations(history, &input)?;
            input.rewind().map(|()| input)?
        }
        None => File::open(run.file(INPUT))?,
    };
    let budget = case.spec.check_budget;
    let mut command = command_in(directory, words)?;
    let (sender, copies) = channel();
    let (stdout, output) = capture(&run.file(OUTPUT), sender.clone())?;
    let (stderr, log) = capture(&run.file(LOG), sender)?;
    command.stdin(input).stdout(stdout).stderr(stderr);
    let child = command
        .spawn()
        .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", words[0])));
    // It holds the writing ends of the pipes.
    drop(command);
    let (mut child, began) = (child?, Instant::now());
    let ended = loop {
        break match child.try_wait()? {
            Some(status) => Ok(status),
            None if cancelled() => Err(CheckerError::Interrupted),
            None if began.elapsed() > budget => Err(CheckerError::Timeout(budget)),
            None => {
                std::thread::sleep(Duration::from_millis(5));
                let Ok(error) = copies.try_recv() else { continue };
                Err(error)
            }
        };
    };
    let _ = child.kill().and_then(|()| child.wait());
    let (copy_error, status) = (copies.recv_timeout(DRAINED_WITHIN).ok(), ended?);
    if let Some(error) = copy_error {
        return Err(error);
    }
    let [output, log] = [output, log].map(|pieces| Vec::from_iter(pieces.try_iter().flatten()));
    let log = mask_quoted(&String::from_utf8_lossy(&log));
    let mut result =
        serde_json::json!(parse_verdict(&String::from_utf8_lossy(&output), &log, status)?);
    result["message"] = mask_quoted(result["message"].as_str().unwrap_or_default()).into();
    Ok(serde_json::from_value(result).map_err(io::Error::other)?)
}

fn write_operations(history: &History, file: &File) -> io::Result<()> {
    let mut file = BufWriter::new(file);
    operations(history).try_for_each(|operation| writeln!(file, "{operation}"))?;
    file.flush()
}

/// A pipe whose contents reach the file masked, and the receiver as they are.
fn capture(path: &Path, errors: Sender<CheckerError>) -> io::Result<(Stdio, Receiver<Vec<u8>>)> {
    let ((reader, writer), mut file) = (io::pipe()?, MaskingWriter::new(File::create(path)?));
    let (sender, pieces) = channel();
    let mut copy = move || -> Result<(), CheckerError> {
        let (mut reader, mut buffer) = ((&reader).take(OUTPUT_BYTES_MAX + 1), [0; 8192]);
        while let length @ 1.. = reader.read(&mut buffer)? {
            file.write_all(&buffer[..length])?;
            let _ = sender.send(buffer[..length].to_vec());
        }
        if reader.limit() == 0 { Err(CheckerError::TooMuchOutput) } else { Ok(()) }
    };
    std::thread::Builder::new().name("checker".to_owned()).spawn(move || {
        let copied = copy();
        // The file is complete before the channel says so.
        drop(copy);
        copied.map_err(|error| errors.send(error))
    })?;
    Ok((writer.into(), pieces))
}

fn parse_verdict(
    output: &str,
    log: &str,
    status: ExitStatus,
) -> Result<CheckerResult, CheckerError> {
    if let count @ 2.. = count_verdicts(output) {
        return Err(CheckerError::SeveralVerdicts(count));
    }
    // Lines before the verdict may be for debugging.
    let text =
        if serde_json::from_str::<&RawValue>(output).is_ok() { output } else { last_line(output) };
    if !status.success()
        && serde_json::from_str::<serde_json::Value>(text).is_ok_and(|it| it["valid"] == true)
    {
        return Err(CheckerError::Failed(status));
    }
    serde_json::from_str(text)
        .map_err(|error| CheckerError::NoVerdict(status, error, last_line(log).to_owned()))
}

/// Counts the JSON objects with a member `valid` that begin a line or follow another object.
fn count_verdicts(output: &str) -> usize {
    let (mut rest, mut count) = (output.trim_start(), 0);
    while !rest.is_empty() {
        let mut objects = serde_json::Deserializer::from_str(rest)
            .into_iter::<BTreeMap<String, serde_json::Value>>();
        let length = match objects.next() {
            Some(Ok(object)) => {
                count += usize::from(object.contains_key("valid"));
                objects.byte_offset()
            }
            _ => rest.find('\n').unwrap_or(rest.len()),
        };
        rest = rest[length..].trim_start();
    }
    count
}

fn last_line(text: &str) -> &str {
    text.trim_end().lines().last().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{CheckerError, parse_verdict};
    use std::process::ExitStatus;

    #[test]
    fn a_later_verdict_does_not_hide_an_earlier_one() {
        let parse =
            |output: &str| parse_verdict(&output.replace('\'', "\""), "", ExitStatus::default());
        for one in ["{\n'valid': true\n}\n", "key 1\n{'result': {'valid': false}}\n{'valid': true}"]
        {
            assert!(parse(one).is_ok(), "{one}");
        }
        for first in
            ["{'valid': false}\n", "{'valid': false}", "x\n{\n 'valid': false,\n 'key': 1\n}\ny\n"]
        {
            let result = parse(&format!("{first}{{'valid': true}}"));
            assert!(matches!(result, Err(CheckerError::SeveralVerdicts(2))), "{first}");
        }
        assert!(parse("{'valid': false, 'valid': true}").is_err());
    }
}
