//! What a person reads on the terminal: the first screen, the last screen, and lists.
//!
//! Everything is text made from data, so that tests can look at it; the commands print it.

pub use crate::terminal::output::say;

use crate::terminal::inert;
use checkers_core::fault_names::display_name;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::service::test_command;
use checkers_core::stats::{Counts, Stats};
use checkers_core::verdict::{
    AnomalyEvidence, ENOUGH_TESTED, Evidence, EvidenceOp, Exemption, FoundAnomaly, Judgement,
    OrderEvidence, STRONGEST_HELD, Verdict,
};
use checkers_transactions::explain::{definition, op_name, plain};
use reports::{RunFacts, Statement, StatementKind};
use std::fmt::Write;
use tabled::builder::Builder;
use tabled::settings::{Alignment, Modify, Style, object::Columns};

/// Lines of a counterexample on the screen; the report shows all of it.
const COUNTEREXAMPLE_LINES_MAX: usize = 12;

/// How a checker worked, which only the report and `--json` show.
const ENGINE_FIGURES: [&str; 3] =
    ["indeterminate operations that matter", "decided by", "configurations explored"];

/// Transactions of an anomaly in a counterexample.
const ANOMALY_TXNS_MAX: usize = 6;

/// The sentence of a checker: several steps, each with its reason.
const SENTENCE_CHARS_MAX: usize = 900;

/// All reasons of an `unknown`, each with its next step.
const REASONS_CHARS_MAX: usize = 4000;

/// The longest text from a system under test that is printed in one piece.
const TEXT_CHARS_MAX: usize = 160;

/// Text that a system under test had a hand in: bounded, without secrets, and without what a
/// terminal or a CI server would obey.
pub fn harmless(text: &str) -> String {
    harmless_up_to(text, TEXT_CHARS_MAX)
}

/// The same for what is only worth reading whole: the sentence of a checker, the line of a log.
pub fn harmless_sentence(text: &str) -> String {
    harmless_up_to(text, SENTENCE_CHARS_MAX)
}

/// The same for each line of a text.
pub fn harmless_lines(text: &str) -> String {
    Vec::from_iter(text.lines().map(harmless_sentence)).join("\n")
}

fn harmless_up_to(text: &str, chars_max: usize) -> String {
    let text = targets_core::secrets::mask_declared(text);
    let shown: String = text.chars().take(chars_max).collect();
    let cut = if shown.len() < text.len() { "…" } else { "" };
    inert::without_commands(&inert::without_controls(&shown)) + cut
}

/// Warnings, limits and notes, each after an empty line.
pub fn statements(statements: &[Statement]) -> String {
    let mut lines = String::new();
    for Statement { kind, code, text } in statements {
        let _ = writeln!(lines, "\n{}: {text}", kind.label().to_uppercase());
        if *kind == StatementKind::Warning {
            let _ = writeln!(
                lines,
                "  to accept this warning: accept-warnings = [\"{}\"]",
                code.code()
            );
        }
    }
    lines
}

/// The first screen: seed, target, faults, store path, and the exact command to repeat the run.
/// `is_imposed` says that the user has chosen the claim.
pub fn opening(facts: &RunFacts, folder: &str, claim: &str, is_imposed: bool) -> String {
    let mut text = String::new();
    let bug = facts.bug.as_ref().map_or(String::new(), |bug| format!(", planted bug {bug}"));
    let faults = Vec::from_iter(facts.faults.iter().map(|name| display_name(name)));
    let faults = if faults.is_empty() { "none".into() } else { faults.join(", ") };
    let claims = if is_imposed { "is checked as" } else { "claims" };
    // Without clients, a command decides when the run ends.
    let (claim, clients, limit) = match facts.clients {
        0 => (String::new(), String::new(), "at most "),
        count => (format!(": {claims} {claim}"), format!(", {count} clients"), ""),
    };
    let rows = [
        ("seed", facts.seed.to_string()),
        ("system", format!("{}{bug}{claim}", facts.target)),
        ("workload", format!("{}{clients}", facts.workload)),
        ("faults", faults),
        (
            "where",
            format!(
                "{} node{}, {}",
                facts.nodes,
                if facts.nodes == 1 { "" } else { "s" },
                facts.environment
            ),
        ),
        ("for", format!("{limit}{} s", facts.main_phase_ms as f64 / 1e3)),
        ("run", folder.to_owned()),
    ];
    for (name, value) in rows {
        let _ = writeln!(text, "{name:>9}  {value}");
    }
    text
}

/// What became of the faults that were asked for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FaultCounts {
    /// Faults that were asked for.
    pub asked: usize,
    /// Those that were seen to take effect.
    pub observed: usize,
    /// Those that were seen to be undone.
    pub healed: usize,
    /// Elections that were won after the first one.
    pub leader_changes: usize,
    /// Nodes that died although no fault killed them.
    pub deaths: usize,
}

/// Counts what became of the faults of a history.
pub fn fault_counts(history: &History) -> FaultCounts {
    let model = history.model();
    FaultCounts {
        asked: model.faults.iter().filter(|fault| fault.is_requested).count(),
        observed: model.observed_faults().count(),
        healed: model.faults.iter().filter(|fault| fault.heal().is_some()).count(),
        leader_changes: model.leaders.len().saturating_sub(1),
        deaths: model.exits.len(),
    }
}

/// The last screen: outcomes, judgements, the counterexample, and where to go from here.
pub fn closing(
    verdict: &Verdict,
    judgements: &[Judgement],
    stats: &Stats,
    faults: Option<FaultCounts>,
    next: &[(&str, String)],
) -> String {
    closing_with(verdict, judgements, stats, faults, true, next)
}

/// The same for a run, whose history shows the faults and whether any leader was reported.
pub fn closing_of_run(
    verdict: &Verdict,
    judgements: &[Judgement],
    stats: &Stats,
    history: &History,
    next: &[(&str, String)],
) -> String {
    let knows_leaders = !history.model().leaders.is_empty();
    closing_with(verdict, judgements, stats, Some(fault_counts(history)), knows_leaders, next)
}

fn closing_with(
    verdict: &Verdict,
    judgements: &[Judgement],
    stats: &Stats,
    faults: Option<FaultCounts>,
    knows_leaders: bool,
    next: &[(&str, String)],
) -> String {
    let mut text = String::new();
    // A test command has no operations, and has printed its own evidence.
    let has_operations = !judgements.iter().any(|it| it.checker == test_command::CHECKER);
    if has_operations {
        let _ = writeln!(text, "{}", outcomes(stats));
    }
    if let Some(faults) = faults {
        let changes = knows_leaders.then(|| faults.leader_changes.to_string());
        let _ = writeln!(
            text,
            "faults: {} requested, {} observed, {} healed; leader changes: {}\n",
            faults.asked,
            faults.observed,
            faults.healed,
            changes.as_deref().unwrap_or("unknown")
        );
    }
    let mut table = Builder::default();
    table.push_record(["checker", "verdict", "why"]);
    let is_cut_short = |it: &Judgement| it.has_reason(Reason::IncompleteRun);
    let has_stopped_early =
        matches!(verdict, Verdict::Invalid { .. }) && judgements.iter().any(is_cut_short);
    for judgement in judgements {
        let name = if judgement.checker == "vacuity" { ENOUGH_TESTED } else { &judgement.checker };
        if has_stopped_early && matches!(judgement.verdict, Verdict::Unknown { .. }) {
            table.push_record([name, "skipped", "the run ended early"]);
            continue;
        }
        let why = match &judgement.verdict {
            Verdict::Valid => match &judgement.exemption {
                Some(Exemption::Skipped { why }) => harmless_sentence(why),
                Some(Exemption::NotEnforced { finding }) => {
                    format!("(not enforced): {}", harmless_sentence(finding))
                }
                None => figures(judgement),
            },
            Verdict::Unknown { why, .. } => harmless_up_to(why, REASONS_CHARS_MAX),
            Verdict::Invalid { evidence } => harmless_sentence(evidence.sentence()),
        };
        table.push_record([name, judgement.word(), &wrap(&why, 72)]);
    }
    let _ = writeln!(text, "{}\n", table.build().with(Style::sharp()));
    if let Verdict::Invalid { evidence } = verdict
        && has_operations
    {
        let _ = writeln!(text, "{}", counterexample(evidence));
    }
    let _ = writeln!(text, "{}", headline(verdict, judgements));
    if let Some(held) = judgements.iter().find_map(|it| it.strongest_held.as_ref()) {
        let _ = writeln!(text, "  {STRONGEST_HELD}: {held}");
    }
    text.push('\n');
    if let Verdict::Unknown { .. } = verdict {
        // The other reasons usually follow from the decisive one, and their remedies would mislead.
        let reasons = checkers_core::verdict::unknown_reasons(judgements);
        let reasons = reasons.into_iter().find(|reason| reason.remedy().is_some());
        // The other reasons of an incomplete run follow from that one.
        text += &match judgements.iter().any(is_cut_short) {
            true => super::remedies::describe([Reason::IncompleteRun]),
            false => super::remedies::describe(reasons),
        };
    }
    for (name, value) in next {
        let _ = writeln!(text, "{name:>9}  {value}");
    }
    text
}

/// The verdict as a line that can be found from across the room.
pub fn headline(verdict: &Verdict, judgements: &[Judgement]) -> String {
    let decisive = judgements.iter().find(|judgement| judgement.verdict.word() == verdict.word());
    let claim = decisive.map_or("", |judgement| judgement.claim.as_str());
    match verdict {
        Verdict::Valid => format!("VALID: {claim}; no violation found in this history"),
        Verdict::Unknown { why, .. } => {
            format!("UNKNOWN: {}", harmless_up_to(why, REASONS_CHARS_MAX))
        }
        Verdict::Invalid { evidence } => match decisive.and_then(Judgement::failure) {
            Some(failure) => {
                format!("INVALID: {failure}: {}", harmless_sentence(evidence.sentence()))
            }
            None => format!("INVALID: {claim}; this history violates the claim"),
        },
    }
}

/// The counterexample in at most twelve lines.
pub fn counterexample(evidence: &Evidence) -> String {
    let (key, what, stuck) = match evidence {
        // Whoever has no orders to show speaks of an invariant, which no order can save.
        Evidence::Order(order) if order.steps.is_empty() => {
            (&order.key, "show the violation", None)
        }
        Evidence::Order(order) => (&order.key, "have no legal order", stuck(order)),
        Evidence::Silence(silence) => (&silence.key, "surround the period without progress", None),
        Evidence::Anomalies(anomalies) => return anomaly_in_short(anomalies),
    };
    let key = key.as_ref().map_or(String::new(), |key| format!(" on key {}", harmless(key)));
    let mut lines = vec![format!("These operations{key} {what}:")];
    let room = COUNTEREXAMPLE_LINES_MAX - 2;
    let ops = evidence.ops();
    for op in ops.iter().take(room) {
        lines.push(operation(op));
    }
    if ops.len() > room {
        lines.pop();
        lines.push(format!("  ... and {} more in the report", ops.len() - room + 1));
    }
    lines.extend(stuck.filter(|_| lines.len() + 2 < COUNTEREXAMPLE_LINES_MAX));
    lines.push(harmless_sentence(evidence.sentence()));
    let mut text = lines.join("\n");
    text.push('\n');
    text
}

/// The smallest anomaly in at most twelve lines.
fn anomaly_in_short(evidence: &AnomalyEvidence) -> String {
    let mut lines = Vec::new();
    if let Some(found) = evidence.found.first() {
        let others = match evidence.found.len() {
            1 => String::new(),
            all => format!(", the smallest of {all} anomalies"),
        };
        lines.push(format!("{}{others}:", title(found)));
        let known = found.ops.iter().filter_map(|op| evidence.ops.get(*op));
        lines.extend(known.take(ANOMALY_TXNS_MAX).map(transaction));
        if let Some(more) = found.ops.len().checked_sub(ANOMALY_TXNS_MAX + 1) {
            lines.push(format!("  ... and {} more in the report", more + 1));
        }
        lines.extend(round(evidence, found));
    }
    lines.push(models(evidence));
    lines.push(harmless_up_to(&evidence.sentence, SENTENCE_CHARS_MAX));
    let mut text = lines.join("\n");
    text.push('\n');
    text
}

/// `G-single-item of key x`.
fn title(found: &FoundAnomaly) -> String {
    let key = found.key.as_deref().map(|key| format!(" on key {}", harmless(&plain(key))));
    format!("{}{}", harmless(&found.name), key.unwrap_or_default())
}

/// A cycle in one line: `T4 -rw x-> T9 -realtime-> T4`.
fn round(evidence: &AnomalyEvidence, found: &FoundAnomaly) -> Option<String> {
    let name = |op: usize| evidence.ops.get(op).map_or_else(|| "?".to_owned(), op_name);
    let first = found.edges.first()?;
    let mut line = format!("  {}", name(first.from));
    for edge in found.edges.iter().take(ANOMALY_TXNS_MAX) {
        let key = edge.key.as_deref().map(|key| format!(" {}", plain(key)));
        let why = harmless(&format!("{}{}", edge.kind, key.unwrap_or_default()));
        let _ = write!(line, " -{why}-> {}", name(edge.to));
    }
    if found.edges.len() > ANOMALY_TXNS_MAX {
        line.push_str(" ...");
    }
    Some(line)
}

/// What the anomalies say of the models.
fn models(evidence: &AnomalyEvidence) -> String {
    let list = |names: &[String]| match names {
        [] => "none".to_owned(),
        names => names.iter().map(|name| harmless(name)).collect::<Vec<_>>().join(", "),
    };
    let implied = match evidence.also_not.len() {
        0 => String::new(),
        count => format!(" and {count} stronger ones"),
    };
    let may_hold = list(&evidence.may_hold);
    format!("  violated: {}{implied}; may still hold: {may_hold}", list(&evidence.not))
}

/// Every anomaly of the evidence with its definition, its sentence and its edges.
fn anomalies_in_full(evidence: &AnomalyEvidence) -> String {
    let mut text = String::new();
    for found in &evidence.found {
        let count = found.count.filter(|count| *count > 1);
        let count = count.map_or(String::new(), |count| format!(", one of {count}"));
        let _ = writeln!(text, "{}{count}", title(found));
        if let Some(known) = definition(&found.name) {
            let _ = writeln!(text, "  definition: {} ({})", known.sentence, known.source);
        }
        let _ = writeln!(text, "  {}", harmless_up_to(&found.sentence, SENTENCE_CHARS_MAX));
        for op in found.ops.iter().filter_map(|op| evidence.ops.get(*op)) {
            let _ = writeln!(text, "{}", transaction(op));
        }
        for edge in &found.edges {
            let name = |op: usize| evidence.ops.get(op).map_or_else(|| "?".to_owned(), op_name);
            let (from, to) = (name(edge.from), name(edge.to));
            let (kind, reason) = (harmless(&edge.kind), harmless(&edge.reason));
            let _ = writeln!(text, "  {from:>7} -{kind}-> {to:<7} {reason}");
        }
        text.push('\n');
    }
    let list =
        |names: &[String]| names.iter().map(|name| harmless(name)).collect::<Vec<_>>().join(", ");
    for (what, names) in [
        ("anomalies", &evidence.types),
        ("weakest models violated", &evidence.not),
        ("violated by implication", &evidence.also_not),
        ("strongest that may still hold", &evidence.may_hold),
    ] {
        let _ = writeln!(text, "{what}: {}", list(names));
    }
    text
}

/// When an operation ran: in seconds, or in events if the history has no times. Such events are
/// 1 ns apart.
fn interval(op: &EvidenceOp) -> String {
    let (first, last) = (op.invoke_index as u64, op.complete_index.map(|index| index as u64));
    if (op.invoke_ns, op.complete_ns) == (first, last) {
        let last = last.map_or("...".to_owned(), |last| last.to_string());
        return format!("{:<23}", format!("events {first} .. {last}"));
    }
    let seconds = |ns: u64| ns as f64 / 1e9;
    let end = op.complete_ns.map_or("    ...  ".into(), |ns| format!("{:9.4}", seconds(ns)));
    format!("{:9.4} ..{end} s", seconds(op.invoke_ns))
}

/// A transaction under the name that the sentences give it.
fn transaction(op: &EvidenceOp) -> String {
    format!(
        "  {:<8} {}  process {:<5} {:<4} {}",
        op_name(op),
        interval(op),
        harmless(&op.process),
        harmless(&op.outcome),
        harmless(&op.text),
    )
}

/// All of the evidence: what was possible before, the longest legal order, and what cannot follow.
pub fn explanation(evidence: &Evidence) -> String {
    let mut text = String::new();
    if let Evidence::Anomalies(anomalies) = evidence {
        text = anomalies_in_full(anomalies);
        let _ = writeln!(text, "{}", harmless_sentence(&anomalies.sentence));
        return text;
    }
    for op in evidence.ops() {
        let _ = writeln!(text, "{}", operation(op));
        if let Some(note) = &op.note {
            let _ = writeln!(text, "           ({})", harmless(note));
        }
    }
    if let Evidence::Order(order) = evidence
        && !order.steps.is_empty()
    {
        let states: Vec<String> = order.states_before.iter().map(|s| harmless(s)).collect();
        let _ = writeln!(text, "possible initial states: {}", states.join(" or "));
        let _ =
            writeln!(text, "the longest legal order, and the operations that cannot follow it:");
        for step in &order.steps {
            let Some(op) = order.ops.get(step.op) else { continue };
            let (before, what) = (harmless(&step.before), harmless(&op.text));
            let then = match (&step.after, &step.why_not) {
                (Some(after), _) => format!("then {}", harmless(after)),
                (None, why) => format!("no: {}", harmless(why.as_deref().unwrap_or_default())),
            };
            let _ = writeln!(text, "  {before:>12} | {what} | {then}");
        }
    }
    let _ = writeln!(text, "{}", harmless_sentence(evidence.sentence()));
    text
}

fn operation(op: &EvidenceOp) -> String {
    format!(
        "  #{:<7} {}  {:<3} process {:<5} {:<4} {}",
        op.invoke_index,
        interval(op),
        harmless(op.node.as_deref().unwrap_or("-")),
        op.process,
        op.outcome,
        harmless(&op.text),
    )
}

fn stuck(order: &OrderEvidence) -> Option<String> {
    let step = order.steps.iter().find(|step| step.why_not.is_some())?;
    let op = order.ops.get(step.op)?;
    let why = step.why_not.as_deref()?;
    let others = match order.other_orders.len() + order.more_orders {
        0 => String::new(),
        1 => " (one other order also fails)".to_owned(),
        others => format!(" ({others} other orders also fail)"),
    };
    Some(format!(
        "  the longest legal order reaches {} before {}: {}{others}",
        harmless(&step.before),
        harmless(&op.text),
        harmless(why)
    ))
}

/// Counts of outcomes by function.
pub fn outcomes(stats: &Stats) -> String {
    let mut table = Builder::default();
    table.push_record(["operation", "ok", "fail", "info"]);
    for counts in &stats.functions {
        table.push_record([
            harmless(&counts.f),
            counts.ok.to_string(),
            counts.fail.to_string(),
            counts.info.to_string(),
        ]);
    }
    let sum = |count: fn(&Counts) -> u64| -> String {
        stats.functions.iter().map(count).sum::<u64>().to_string()
    };
    table.push_record(["all".into(), sum(|c| c.ok), sum(|c| c.fail), sum(|c| c.info)]);
    let mut table = table.build();
    table.with(Style::sharp()).with(Modify::new(Columns::new(1..)).with(Alignment::right()));
    table.to_string()
}

/// Rows under headings.
pub fn listing<const N: usize>(headings: [&str; N], rows: &[[String; N]]) -> String {
    listing_within(headings, rows, 76)
}

/// The same, with cells of at most so many characters a line.
pub fn listing_within<const N: usize>(
    headings: [&str; N],
    rows: &[[String; N]],
    width: usize,
) -> String {
    let mut table = Builder::default();
    table.push_record(headings);
    for row in rows {
        table.push_record(row.iter().map(|cell| wrap(cell, width)));
    }
    table.build().with(Style::sharp()).to_string()
}

/// `12 keys`; but `longest read outage: 4.2 s, starting at 9.5 s`.
fn figure(name: &str, value: &str) -> String {
    let count = value.starts_with(|c: char| c.is_ascii_digit()) && !value.contains(", ");
    if count { format!("{value} {name}") } else { format!("{name}: {value}") }
}

fn figures(judgement: &Judgement) -> String {
    let shown =
        judgement.figures.iter().filter(|(name, _)| !ENGINE_FIGURES.contains(&name.as_str()));
    Vec::from_iter(shown.map(|(name, value)| figure(name, value))).join(", ")
}

/// Breaks a text into lines of at most so many characters, at spaces where there are some.
fn wrap(text: &str, width: usize) -> String {
    let mut wrapped = String::new();
    let mut column = 0;
    for word in text.split(' ') {
        let length = word.chars().count();
        if column > 0 && column + 1 + length > width {
            wrapped.push('\n');
            column = 0;
        } else if column > 0 {
            wrapped.push(' ');
            column += 1;
        }
        wrapped.push_str(word);
        column += length;
    }
    wrapped
}

#[cfg(test)]
mod tests {
    use super::{counterexample, explanation, harmless, wrap};
    use checkers_core::verdict::{
        AnomalyEvidence, Evidence, EvidenceEdge, EvidenceOp, FoundAnomaly, OrderEvidence,
    };

    fn op(index: usize) -> EvidenceOp {
        EvidenceOp {
            invoke_index: index,
            complete_index: Some(index + 1),
            process: "3".into(),
            node: Some("n1".into()),
            f: "write".into(),
            text: format!("write {index}"),
            outcome: "ok".into(),
            invoke_ns: 1_000_000 * index as u64,
            complete_ns: None,
            note: None,
        }
    }

    #[test]
    fn a_counterexample_never_takes_more_than_twelve_lines() {
        for ops in [1, 4, 10, 11, 40] {
            let evidence = Evidence::Order(OrderEvidence {
                key: Some("7".into()),
                ops: (0..ops).map(op).collect(),
                states_before: vec!["nil".into()],
                steps: Vec::new(),
                other_orders: Vec::new(),
                more_orders: 0,
                sentence: "no order works".into(),
            });
            let text = counterexample(&evidence);
            assert!(text.lines().count() <= 12, "{text}");
            assert!(text.ends_with("no order works\n"));
            assert_eq!(text.contains("more in the report"), ops > 10, "{text}");
        }
    }

    fn anomaly(txns: usize, sentence: &str) -> Evidence {
        let edge = |from: usize| EvidenceEdge {
            from,
            to: (from + 1) % txns,
            kind: "rw".into(),
            key: Some("\"x\"".into()),
            from_mop: None,
            to_mop: None,
            reason: "T1 read nothing".into(),
        };
        let found = FoundAnomaly {
            name: "G2-item".into(),
            key: Some("\"x\"".into()),
            ops: (0..txns).collect(),
            edges: (0..txns).map(edge).collect(),
            count: None,
            sentence: sentence.into(),
        };
        Evidence::Anomalies(AnomalyEvidence {
            found: vec![found; 3],
            types: vec!["G2-item".into()],
            not: vec!["repeatable-read".into()],
            also_not: vec!["serializable".into(), "strong-serializable".into()],
            may_hold: vec!["snapshot-isolation".into()],
            ops: (0..txns).map(op).collect(),
            mops: Vec::new(),
            omitted_mops: Vec::new(),
            sentence: sentence.into(),
        })
    }

    #[test]
    fn an_anomaly_is_told_in_at_most_twelve_lines_and_in_full_where_asked() {
        for txns in [2, 6, 7, 40] {
            let text = counterexample(&anomaly(txns, "they contradict each other"));
            assert!(text.lines().count() <= 12, "{text}");
            assert_eq!(text.contains("more in the report"), txns > 6, "{text}");
            for said in [
                "G2-item on key x, the smallest of 3 anomalies:\n  T1 ",
                "  T1 -rw x-> T2 -rw x-> ",
                "violated: repeatable-read and 2 stronger ones; may still hold: snapshot-isolation",
            ] {
                assert!(text.contains(said), "{said}: {text}");
            }
        }
        let text = explanation(&anomaly(2, "\u{1b}[2J"));
        assert_eq!(text.matches("definition: a cycle with at least one").count(), 3, "{text}");
        assert!(text.contains("violated by implication: serializable, strong-serializable\n"));
        assert!(!text.contains('\u{1b}'));
    }

    #[test]
    fn the_last_line_says_all_reasons_why_a_run_is_vacuous() {
        let why = format!("vacuous: {}the end", "one more key was not read; ".repeat(10));
        let verdict = super::Verdict::unknown(super::Reason::TooFewOperations, why);
        let line = super::headline(&verdict, &[]);
        assert!(line.ends_with("the end"), "{line}");
    }

    #[test]
    fn a_system_under_test_cannot_write_to_the_terminal() {
        assert_eq!(harmless("\u{1b}[31mred\u{7}"), "\u{fffd}[31mred\u{fffd}");
        assert!(harmless(&"x".repeat(10_000)).chars().count() <= 161);
    }

    #[test]
    fn long_texts_are_broken_at_spaces() {
        assert_eq!(wrap("one two three", 7), "one two\nthree");
        assert_eq!(wrap("unbreakable", 4), "unbreakable");
    }
}
