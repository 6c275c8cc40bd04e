//! Notes that are known only when the nodes are gone, added to the end of a finished history.

use crate::runner::{Recorded, disks};
use crate::verdict::fault_coverage::ClientAssertion;
use crate::verdict::log_search::LogSearch;
use crate::verdict::records::{Doubt, EvidenceComplete};
use crate::verdict::report_page::StoredContext;
use checkers_core::client_error::PROGRAM_HAS_EXITED;
use checkers_core::crashes::{FailureKind, LOG_GAP_NOTE, LOG_MATCH_NOTE, LoggedPanic};
use checkers_core::history::jsonl::Writer;
use checkers_core::history::model::{Exit, ProcessExit};
use checkers_core::history::notes::text_note;
use checkers_core::history::{Event, Symbols};
use checkers_core::reason::Reason;
use checkers_core::service::{Record, output_excerpt};
use harness_case::TestCase;
use harness_store::RunDir;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use targets_core::child_exits::ChildExits;
use targets_core::shortage::{self, Shortage};
use targets_system_file::names_failed_assertion;

/// Appends an event for each item, in memory and in the history's file.
pub(super) fn append<T>(
    run: &RunDir,
    recorded: &mut Recorded,
    items: &[T],
    to_event: impl Fn(&T, u64, &mut Symbols) -> Event,
) {
    let history = &mut recorded.history;
    let (first, time_ns) = (history.len(), history.events().last().map_or(0, |it| it.time_ns));
    for item in items {
        let event = to_event(item, time_ns, &mut history.symbols);
        history.push(event);
    }
    let write = || -> io::Result<()> {
        let mut writer = Writer::new(File::options().append(true).open(run.file("history.jsonl"))?);
        for (index, event) in history.events().iter().enumerate().skip(first) {
            writer.event(index, event, &history.symbols)?;
        }
        writer.flush()?;
        writer.get_mut().sync_all()
    };
    // Nothing may follow a torn line.
    if !items.is_empty() && recorded.file.is_ok() {
        recorded.file = write();
    }
}

pub(super) fn append_doubt(run: &RunDir, recorded: &mut Recorded, doubt: Option<Doubt>) {
    append(run, recorded, &Vec::from_iter(doubt), Doubt::to_event);
}

/// Records that Tribunal has run out of a resource, so that no node is blamed for the consequences.
pub(super) fn append_shortage(run: &RunDir, recorded: &mut Recorded) {
    if let Err(error) = &recorded.file {
        shortage::note(error, "writing the history");
    }
    let doubt = |it: Shortage| Doubt { reason: Reason::ResourceShortage, why: it.to_string() };
    append_doubt(run, recorded, shortage::take().map(doubt));
}

/// Appends the last records before the checks.
pub(super) fn complete_evidence(case: &TestCase, run: &RunDir, recorded: &mut Recorded) {
    append_doubt(run, recorded, disks::doubt(case, run));
    append(run, recorded, &[EvidenceComplete {}], Record::to_event);
}

/// The first line in which a client program has reported a failed assertion.
fn failed_client_assertion(run: &RunDir) -> Option<String> {
    const SEARCHED_BYTES_MAX: u64 = 64 << 20;
    let log = File::open(run.file("clients.log")).ok()?.take(SEARCHED_BYTES_MAX);
    BufReader::new(log).split(b'\n').map_while(Result::ok).find_map(|line| {
        let line = String::from_utf8_lossy(&line);
        names_failed_assertion(&line).then(|| output_excerpt(&line))
    })
}

/// Appends the panics in the nodes' logs, the crashes of their children, the lines that match the
/// user's patterns, and a failed assertion of a client program.
pub(super) fn append_from_logs(
    search: LogSearch,
    children: &ChildExits,
    run: &RunDir,
    recorded: &mut Recorded,
) {
    let has_exited = recorded.history.symbols.get(PROGRAM_HAS_EXITED).is_some();
    let assertion = has_exited.then(|| failed_client_assertion(run)).flatten();
    let assertion = assertion.map(|line| ClientAssertion { line });
    append(run, recorded, assertion.as_slice(), ClientAssertion::to_event);
    let outputs = search.finish().unwrap_or_else(|error| {
        let why = format!("the logs of the nodes could not be searched: {error}");
        recorded.file = Err(io::Error::other(why));
        Vec::new()
    });
    let origin_us = StoredContext::read(run).map(|context| context.origin_unix_us);
    let end_ns = recorded.history.events().last().map(|event| event.time_ns);
    for (node, mut output) in outputs {
        children.iter().filter(|it| it.0 == node).for_each(|it| output.add_child_exit(it.1));
        let node = &node.to_string();
        let matches = output.matches.iter().map(|line| (LOG_MATCH_NOTE, line.as_str()));
        let notes = Vec::from_iter(matches.chain(output.has_gap.then_some((LOG_GAP_NOTE, ""))));
        append(run, recorded, &notes, |(f, text), ns, symbols| {
            text_note(f, Some((node, text)), ns, symbols)
        });
        let panics = output.failures.into_values().rev().flatten().filter_map(|(time, report)| {
            // Python prints an assertion that ends its main thread like one that was handled.
            let has_ended_with_it = |it: &ProcessExit| {
                it.node == *node
                    && it.death.exit != Exit::Code(0)
                    && it.death.log.last() == report.lines.last()
            };
            let exits = &recorded.history.model().exits;
            let kind = report
                .kind
                .or(exits.iter().any(has_ended_with_it).then_some(FailureKind::Assertion))?;
            let time_us =
                time.zip(origin_us).map(|(time, origin_us)| time.as_microsecond() - origin_us);
            let time_ns = time_us.map(|us| u64::try_from(us).unwrap_or(0).saturating_mul(1000));
            Some(LoggedPanic { node: node.clone(), time_ns, lines: report.lines, kind: Some(kind) })
        });
        // Taking the cluster down is no part of the test.
        let panics = Vec::from_iter(panics.filter(|it| it.time_ns <= end_ns));
        append(run, recorded, &panics, LoggedPanic::to_event);
    }
}
