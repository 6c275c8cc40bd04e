//! Everything the page says, as texts and shapes. Pure: (facts, history, judgements) in, view out.
//!
//! ```text
//!   RunFacts ----\
//!   History  -----+--> View { header, findings, story, coverage, ... } --> templates
//!   Judgements --/
//! ```
//!
//! The view is what tests look at; templates only place it. Every list here is bounded, and
//! whatever is left out is counted.

use crate::cluster::Cluster;
use crate::coverage::Coverage;
use crate::fact::Fact;
use crate::findings::{DRAWN_MAX, Findings};
use crate::happenings::Happenings;
use crate::inside::sequence::Sequence;
use crate::leads::{LeadRow, StackView};
use crate::moments::Moments;
use crate::operations::Operations;
use crate::payload::Band;
use crate::recovery::Clockwork;
use crate::scope::{self, Scope};
use crate::series::Series;
use crate::sides::Sides;
use crate::story::Story;
use crate::timeline::Timeline;
use crate::{RunContext, RunFacts, losses, text};
use crate::{Statement, StatementKind};
use checkers_core::history::trace::Trace;
use checkers_core::reason::Reason;
use checkers_core::verdict::{Evidence, Exemption, Judgement, STRONGEST_HELD, Verdict, decisive};

/// Judgements that are listed.
const JUDGEMENTS_MAX: usize = 100;

/// Figures of one judgement, options of a run, operations of the first table.
const FIGURES_MAX: usize = 60;
const FIRST_OPERATIONS: usize = 60;

const REPEATS_ALL: &str = "The simulation is deterministic: with this seed, the same version gives \
    the same history, byte for byte.";
const REPEATS_SCHEDULE: &str = "The seed repeats the schedule of operations and faults. On real \
    processes it does not repeat their interleaving.";

/// What the reader must know before anything else.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Banner {
    pub(crate) title: String,
    pub(crate) text: String,
}

/// The verdict, and on what.
#[derive(Clone, Debug)]
pub(crate) struct Header {
    /// `valid`, `unknown` or `invalid`.
    pub(crate) word: &'static str,
    pub(crate) claim: String,
    pub(crate) finding: String,
    pub(crate) why: Option<String>,
    /// The keys on which the claim is broken, if they are several: the evidence is of one.
    pub(crate) broken_keys: Option<String>,
    pub(crate) facts: Vec<Fact>,
    /// The words of this header that mean something special, each with what it means.
    pub(crate) terms: Vec<(&'static str, String)>,
    pub(crate) banners: Vec<Banner>,
}

/// One checker's decision.
#[derive(Clone, Debug)]
pub(crate) struct Judged {
    pub(crate) checker: String,
    pub(crate) claim: String,
    pub(crate) word: &'static str,
    pub(crate) why: String,
    pub(crate) figures: Vec<Fact>,
}

/// An operation as a row of a table.
#[derive(Clone, Debug)]
pub(crate) struct OperationRow {
    pub(crate) index: u32,
    pub(crate) when: String,
    pub(crate) process: u32,
    pub(crate) node: String,
    pub(crate) key: String,
    pub(crate) text: String,
    pub(crate) outcome: &'static str,
    pub(crate) took: String,
}

/// Everything the page says, except the packed operations.
#[derive(Debug)]
pub(crate) struct View {
    pub(crate) title: String,
    pub(crate) run: String,
    pub(crate) header: Header,
    pub(crate) findings: Findings,
    /// The likely cause of the decisive violation.
    pub(crate) leads: Vec<LeadRow>,
    pub(crate) stacks: Vec<StackView>,
    /// Lost writes by node and time.
    pub(crate) losses: Vec<String>,
    pub(crate) scope: Scope,
    pub(crate) timeline: Timeline,
    /// Whether the page may link to the files of the run.
    pub(crate) is_in_run_directory: bool,
    pub(crate) crash_states: Vec<String>,
    pub(crate) moments: Option<Moments>,
    pub(crate) sequence: Option<Sequence>,
    pub(crate) story: Story,
    pub(crate) timeline_summary: String,
    pub(crate) first_operations: Vec<OperationRow>,
    pub(crate) coverage: Coverage,
    pub(crate) sides: Sides,
    pub(crate) commands: Vec<Fact>,
    pub(crate) replay_command: Option<String>,
    /// What the command that repeats the run repeats.
    pub(crate) repeats: &'static str,
    pub(crate) settings: Vec<Fact>,
    pub(crate) judgements: Vec<Judged>,
    pub(crate) judgements_omitted: usize,
    pub(crate) version: String,
    pub(crate) started_at: String,
    /// What the timeline draws besides operations, and the rows of the evidence.
    pub(crate) bands: Vec<Band>,
    pub(crate) evidence_rows: Vec<usize>,
}

impl View {
    pub(crate) fn of(
        facts: &RunFacts,
        operations: &Operations<'_>,
        happenings: &Happenings,
        judgements: &[Judgement],
        trace: Option<&Trace>,
        context: &RunContext,
    ) -> Self {
        let cluster = Cluster::of(facts, context, operations, happenings);
        let findings = Findings::of(judgements, operations, happenings, &cluster, context);
        let evidence_rows = evidence_rows(operations, judgements);
        let sequence =
            trace.map(|trace| Sequence::of(trace, operations, happenings, &evidence_rows));
        let series = Series::of(operations);
        let clockwork = Clockwork::of(operations);
        let mut scope = Scope::of(facts, operations, &cluster, judgements);
        scope
            .tested
            .extend(context.value_paths.describe_syncs().map(|it| format!("Marked values, {it}")));
        let header = header(facts, operations, &cluster, judgements);
        let checker = decisive(judgements).map_or("", |it| &it.checker);
        let losses = losses::summarise(operations.history, &context.lost_writes, &cluster);
        Self {
            leads: leads(&findings, &losses, context, checker),
            stacks: StackView::all_of(&context.value_paths, checker),
            title: text::plain(&format!("{}: {} {}", header.word, facts.target, facts.workload)),
            run: text::plain(&facts.run),
            losses,
            scope,
            timeline: Timeline::of(operations.end_ns, happenings, &cluster, &findings.logs),
            is_in_run_directory: context.is_in_run_directory,
            moments: context
                .explanation
                .as_ref()
                .map(|it| Moments::of(it, operations.end_ns, &findings.logs)),
            crash_states: context
                .crash_states
                .iter()
                .take(CRASH_LINES_MAX)
                .map(|it| text::plain_long(it))
                .collect(),
            findings,
            story: Story::of(operations, happenings, &series, &clockwork),
            timeline_summary: timeline_summary(operations, happenings),
            first_operations: first_operations(operations),
            coverage: Coverage::of(operations, happenings, &clockwork, judgements),
            sides: Sides::of(operations, happenings),
            commands: commands(facts),
            replay_command: context.replay_command.as_deref().map(text::plain_long),
            repeats: match (facts.is_of_a_run(), facts.simulated) {
                (false, _) => "",
                (true, true) => REPEATS_ALL,
                (true, false) => REPEATS_SCHEDULE,
            },
            settings: settings(facts),
            judgements: judgements.iter().take(JUDGEMENTS_MAX).map(judged).collect(),
            judgements_omitted: judgements.len().saturating_sub(JUDGEMENTS_MAX),
            version: text::plain(&facts.version),
            started_at: text::plain(&facts.started_at),
            bands: bands(operations, happenings),
            evidence_rows,
            sequence,
            header,
        }
    }
}

/// Without a path, the faults around the violation are the best lead.
fn leads(
    findings: &Findings,
    losses: &[String],
    context: &RunContext,
    checker: &str,
) -> Vec<LeadRow> {
    let mut leads =
        Vec::from_iter(context.value_paths.leads(checker).into_iter().map(LeadRow::from));
    let scene = findings.drawn.first().and_then(|it| it.scene.as_ref());
    if let Some(scene) = scene.filter(|_| context.value_paths.paths.is_empty()) {
        let text = match losses {
            [only] if leads.is_empty() => format!("Lost: {only}."),
            _ => scene.headline.clone(),
        };
        leads.insert(0, LeadRow { label: "path".to_owned(), text });
    }
    leads
}

fn evidences(judgements: &[Judgement]) -> impl Iterator<Item = &Evidence> {
    judgements.iter().filter_map(|judgement| match &judgement.verdict {
        Verdict::Invalid { evidence } => Some(evidence.as_ref()),
        Verdict::Valid | Verdict::Unknown { .. } => None,
    })
}

/// The verdict in a word, and why it is not `valid`.
pub(crate) fn outcome(judgements: &[Judgement]) -> (&'static str, Option<String>) {
    match decisive(judgements).map(|judgement| &judgement.verdict) {
        Some(Verdict::Valid) => ("valid", None),
        Some(Verdict::Unknown { why, .. }) => ("unknown", Some(text::plain_long(why))),
        Some(Verdict::Invalid { evidence }) => {
            ("invalid", Some(text::plain_long(evidence.sentence())))
        }
        None => ("unknown", None),
    }
}

fn header(
    facts: &RunFacts,
    operations: &Operations<'_>,
    cluster: &Cluster<'_>,
    judgements: &[Judgement],
) -> Header {
    let decisive = decisive(judgements);
    let (word, why) = outcome(judgements);
    let finding = match (word, decisive) {
        ("valid", _) => "No violation was found.",
        ("invalid", _) => "The history violates this claim.",
        (_, Some(_)) => "The run cannot say whether this holds.",
        (_, None) => "No check was run on this history.",
    };
    let failure = decisive.and_then(Judgement::failure);
    Header {
        word,
        claim: decisive
            .filter(|_| failure.is_none())
            .map_or_default(|judgement| text::plain(&judgement.claim)),
        broken_keys: decisive.and_then(broken_keys),
        finding: failure
            .map_or(finding.to_owned(), |it| format!("{}{}.", it[..1].to_uppercase(), &it[1..])),
        terms: terms(word, operations),
        why,
        facts: header_facts(facts, operations, cluster),
        banners: banners(facts, operations),
    }
}

fn broken_keys(judgement: &Judgement) -> Option<String> {
    let figure = judgement.figures.iter().find(|(label, _)| label == "broken keys");
    figure.map(|(_, keys)| text::plain(keys))
}

/// What the header's words mean, for somebody who did not run the test.
fn terms(verdict: &str, operations: &Operations<'_>) -> Vec<(&'static str, String)> {
    let mut terms = Vec::new();
    let mut term = |word, meaning: &str| terms.push((word, meaning.to_owned()));
    match verdict {
        "valid" => term("Valid", "means that no check found a violation in this run"),
        "invalid" => {
            term("Invalid", "means that no correct system could have produced this history");
        }
        _ => term("Unknown", "means that the run tested too little or a check could not decide"),
    }
    term("ok", "operations took effect");
    match operations.refusals() {
        0 => term("fail", "operations certainly did not take effect"),
        count => {
            let refusals = text::count(count);
            let meaning = format!(
                "operations certainly did not take effect; {refusals} of them are ordinary \
                 refusals, such as a compare-and-set that found another value"
            );
            terms.push(("fail", meaning));
        }
    }
    terms.push((
        "info",
        "operations are indeterminate: they may or may not have taken effect".into(),
    ));
    terms
}

fn header_facts(facts: &RunFacts, operations: &Operations<'_>, cluster: &Cluster<'_>) -> Vec<Fact> {
    let target = match &facts.bug {
        Some(bug) => format!("{} with planted bug {}", facts.target, bug),
        None => facts.target.clone(),
    };
    let tally = operations.tally;
    let mut all = vec![
        Fact::new("Target", text::plain(&target)),
        Fact::new("Workload", text::plain(&facts.workload)),
    ];
    if facts.is_of_a_run() {
        all.extend([
            Fact::new("Faults injected", scope::injected_faults(cluster)),
            Fact::new("Seed", facts.seed.to_string()),
            Fact::new("Nodes", facts.nodes.to_string()),
            Fact::new("Clients", text::count(facts.clients.into())),
        ]);
    }
    all.extend([
        Fact::new("Duration", text::duration(operations.end_ns)),
        Fact::new("Operations", text::count(tally.total())),
        Fact::new("ok", text::count(tally.ok)),
        Fact::new("fail", text::count(tally.fail)),
        Fact::new("info", text::count(tally.info)),
    ]);
    all
}

/// Lines of a run's warning that are shown.
const WARNING_LINES_MAX: usize = 40;
const CRASH_LINES_MAX: usize = 1000;

fn banners(facts: &RunFacts, operations: &Operations<'_>) -> Vec<Banner> {
    let banner = |title: &str, text: String| Banner { title: title.to_owned(), text };
    let mut banners = Vec::new();
    if facts.simulated {
        let said = format!(
            "The run was simulated, so every time on this page is virtual. With seed {} it \
             replays byte for byte.",
            facts.seed,
        );
        banners.push(banner("Deterministic simulation", said));
    }
    let warnings =
        Vec::from_iter(facts.statements_of(StatementKind::Warning).map(Statement::with_code));
    if !warnings.is_empty() {
        let lines =
            warnings.iter().flat_map(|it| it.lines()).map(text::plain_long).take(WARNING_LINES_MAX);
        banners.push(banner("Warning", lines.collect::<Vec<_>>().join("; ")));
    }
    if facts.interrupted {
        let said = "Only the operations recorded until then were checked.";
        banners.push(banner("The run was interrupted", said.to_owned()));
    }
    if let Some(damage) = &facts.history_damage {
        banners.push(banner("The history is damaged", text::plain(damage)));
    }
    if operations.orphans > 0 {
        let orphans = text::count(operations.orphans);
        let said = format!("{orphans} completions have no invocation and are omitted.");
        banners.push(banner("The history has gaps", said));
    }
    banners
}

fn judged(judgement: &Judgement) -> Judged {
    let why = match &judgement.verdict {
        Verdict::Valid => String::new(),
        Verdict::Unknown { why, .. } => text::plain(why),
        Verdict::Invalid { evidence } => text::plain_long(evidence.sentence()),
    };
    let exemption = judgement.exemption.iter().map(|exemption| match exemption {
        Exemption::Skipped { why } => ("skipped", why),
        Exemption::NotEnforced { finding } => {
            ("turned off, so this does not affect the verdict", finding)
        }
    });
    let figures = exemption
        .chain(
            judgement
                .figures
                .iter()
                .map(|(label, figure)| (label.as_str(), figure))
                .take(FIGURES_MAX),
        )
        .chain(judgement.strongest_held.iter().map(|claim| (STRONGEST_HELD, claim)));
    let reasons = checkers_core::verdict::reported(judgement.verdict.reasons());
    Judged {
        checker: reworded(&judgement.checker),
        claim: text::plain(&judgement.claim),
        word: judgement.word(),
        why,
        figures: figures
            .map(|(label, figure)| Fact::new(&reworded(label), text::plain(figure)))
            .chain(reasons.iter().map(|reason| Fact::new("reason", reason.code().to_owned())))
            .collect(),
    }
}

/// Stored names of checks and figures that do not explain themselves.
fn reworded(name: &str) -> String {
    text::plain(match name {
        "vacuity" => checkers_core::verdict::ENOUGH_TESTED,
        "decided by" => "keys checked by each algorithm",

        _ => name,
    })
}

fn commands(facts: &RunFacts) -> Vec<Fact> {
    let command = |label, command| Fact::new(label, text::bounded(command, 2_000));
    let repeat = facts.is_of_a_run().then(|| command("Repeat the run", &facts.repeat_command));
    let check = command("Check the history again", &facts.check_command);
    repeat.into_iter().chain([check]).collect()
}

fn settings(facts: &RunFacts) -> Vec<Fact> {
    let mut settings = Vec::new();
    if facts.is_of_a_run() {
        let main_phase_ns = facts.main_phase_ms.saturating_mul(1_000_000);
        settings.extend([
            Fact::new("Seed", facts.seed.to_string()),
            Fact::new("Environment", text::plain(&facts.environment)),
            Fact::new("Main phase", text::duration(main_phase_ns)),
            Fact::new("Started", text::plain(&facts.started_at)),
        ]);
    }
    settings.push(Fact::new("Tribunal", text::plain(&facts.version)));
    let list =
        |names: &Vec<String>| if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    let checks = [("checks", &facts.enforced_checks), ("own checkers", &facts.own_checkers)];
    let checks = checks.into_iter().filter_map(|(name, names)| Some((name, list(names.as_ref()?))));
    // Warnings, limits and crash states have sections of their own.
    let statements = facts.statements.iter().filter(|it| {
        matches!(it.kind, StatementKind::AcceptedWarning | StatementKind::Note)
            && it.code != Reason::CrashState
    });
    let statements = statements.map(|it| (it.kind.label(), it.text.replace('\n', "; ")));
    let options = facts.options.iter().map(|(name, value)| (name.as_str(), value.clone()));
    let rows = options.chain(checks).chain(statements).take(FIGURES_MAX);
    settings.extend(rows.map(|(name, value)| Fact::new(&text::plain(name), text::plain(&value))));
    settings
}

fn timeline_summary(operations: &Operations<'_>, happenings: &Happenings) -> String {
    let tally = operations.tally;
    format!(
        "{} operations of {} clients over {}: {} ok, {} fail, {} info; {} faults.",
        text::count(tally.total()),
        operations.lanes,
        text::duration(operations.end_ns),
        text::count(tally.ok),
        text::count(tally.fail),
        text::count(tally.info),
        happenings.faults.len(),
    )
}

fn first_operations(operations: &Operations<'_>) -> Vec<OperationRow> {
    let history = operations.history;
    let name = |symbol| text::bounded(history.text(symbol), 60);
    let rows = operations.rows.iter().take(FIRST_OPERATIONS).map(|row| {
        let invocation = operations.invocation(row);
        OperationRow {
            index: row.invoke,
            when: text::fine_moment(row.invoke_ns),
            process: row.process,
            node: invocation.node.map_or_default(name),
            key: invocation.key.map_or_default(name),
            text: text::bounded(&operations.words(row), 120),
            outcome: row.outcome.word(),
            took: row.latency_ns().map_or_else(|| "open".to_owned(), text::duration),
        }
    });
    rows.collect()
}

fn bands(operations: &Operations<'_>, happenings: &Happenings) -> Vec<Band> {
    let bands = happenings.faults.iter().filter_map(|fault| {
        let (start_ns, end_ns) = fault.window(operations.end_ns)?;
        Some(Band {
            start_ns,
            end_ns,
            number: fault.id,
            name: fault.name.clone(),
            uncertain: fault.effect == crate::happenings::Effect::Indeterminate,
        })
    });
    bands.take(crate::story::FAULTS_MAX).collect()
}

/// The evidence's operations among the rows; those that are not in this history are left out.
fn evidence_rows(operations: &Operations<'_>, judgements: &[Judgement]) -> Vec<usize> {
    let evidences = evidences(judgements).take(DRAWN_MAX);
    let ops = evidences.flat_map(|evidence| evidence.ops().iter().take(FIGURES_MAX));
    let mut rows: Vec<usize> = ops.filter_map(|op| operations.at_event(op.invoke_index)).collect();
    rows.sort_unstable();
    rows.dedup();
    rows
}
