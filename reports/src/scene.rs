//! What stands beside a counterexample: the node, the faults, the cluster, the key and log lines.

use crate::cluster::{Cluster, Injected};
use crate::diagram::Diagram;
use crate::focus::{Focus, Relation, end_of, is_note};
use crate::happenings::Effect;
use crate::logs::{LogRow, LogView};
use crate::{RunContext, text};
use checkers_core::history::model::ClockJump;
use checkers_core::verdict::{Evidence, EvidenceOp};
use checkers_transactions::explain;

/// Keys and faults that are listed.
const LISTED_MAX: usize = 6;

#[derive(Clone, Debug)]
pub(crate) struct SceneOp {
    pub(crate) label: &'static str,
    pub(crate) text: String,
    /// `on n1 at 1.204 s`
    pub(crate) place: String,
    /// Its invocation in the history, unless it is an event of a node.
    pub(crate) index: Option<usize>,
}

#[derive(Clone, Debug)]
pub(crate) struct SceneFault {
    pub(crate) label: &'static str,
    pub(crate) number: u32,
    pub(crate) name: String,
    pub(crate) summary: String,
    pub(crate) window: String,
    /// The connections or threads that it hit during the operations of the violation.
    pub(crate) hits: Vec<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct Scene {
    /// On which node, when, under which fault, and after which jump of its clock.
    pub(crate) headline: String,
    pub(crate) ops: Vec<SceneOp>,
    /// Keys of the history, with their names in the system under test.
    pub(crate) keys: Vec<(String, String)>,
    pub(crate) faults: Vec<SceneFault>,
    pub(crate) clock_jumps: Vec<String>,
    pub(crate) has_active_fault: bool,
    pub(crate) moment: String,
    pub(crate) diagram: Option<Diagram>,
    pub(crate) lines: Vec<LogRow>,
}

impl Scene {
    pub(crate) fn of(
        checker: &str,
        evidence: &Evidence,
        focus: &Focus<'_>,
        cluster: &Cluster<'_>,
        context: &RunContext,
        logs: &LogView,
    ) -> Self {
        // The node that a client has asked may only have forwarded the request.
        let path = context.value_paths.path_of(checker);
        let mut names =
            Vec::from_iter(path.iter().flat_map(|it| it.node.iter().chain(&it.similar_nodes)));
        names.extend(focus.anchor().node.as_ref().filter(|_| names.is_empty()));
        let nodes = Vec::from_iter(names.iter().filter_map(|name| cluster.position(name)));
        let jumps = clock_jumps(evidence, focus, cluster);
        let own_jump = jumps.iter().rfind(|it| names.contains(&&it.node));
        let label = if is_note(focus.offending) { "Event" } else { "Exposed by" };
        let lost = focus.lost.map(|op| scene_op("Lost write", op));
        let exposed = Some(focus.offending).filter(|op| focus.lost != Some(*op));
        Self {
            headline: headline(focus, !cluster.faults.is_empty())
                + &own_jump.map_or_default(|it| describe_jump_before(it, focus, cluster)),
            clock_jumps: jumps[jumps.len().saturating_sub(LISTED_MAX)..]
                .iter()
                .map(|it| {
                    format!("{} {} at {}", it.node, it.describe_change(), text::moment(it.time_ns))
                })
                .collect(),
            ops: lost.into_iter().chain(exposed.map(|op| scene_op(label, op))).collect(),
            keys: keys(evidence, context),
            faults: focus
                .faults
                .iter()
                .take(LISTED_MAX)
                .map(|it| scene_fault(it, evidence))
                .collect(),
            has_active_fault: focus.faults.iter().any(|(it, _)| *it == Relation::Active),
            moment: text::moment(focus.moment_ns),
            diagram: Diagram::at(cluster, focus.moment_ns, &nodes),
            lines: logs.relevant_to(focus),
        }
    }
}

/// Those from the start of the evidence, or of its likeliest fault, until the violation.
fn clock_jumps<'a>(
    evidence: &Evidence,
    focus: &Focus<'_>,
    cluster: &Cluster<'a>,
) -> Vec<&'a ClockJump> {
    let starts_ns = evidence.ops().iter().map(|op| op.invoke_ns);
    let start_ns = starts_ns.chain(focus.faults.first().map(|it| it.1.start_ns)).min();
    let window = start_ns.unwrap_or(0)..=end_of(focus.anchor());
    cluster.clock_jumps.iter().filter(|it| window.contains(&it.time_ns)).collect()
}

fn describe_jump_before(jump: &ClockJump, focus: &Focus<'_>, cluster: &Cluster<'_>) -> String {
    let first =
        cluster.clock_jumps.iter().find(|it| (it.fault, &it.node) == (jump.fault, &jump.node));
    let moment = if first == Some(jump) { "start" } else { "end" };
    let gap = text::duration(end_of(focus.anchor()) - jump.time_ns);
    let (node, change, fault) = (&jump.node, jump.describe_change(), jump.fault);
    format!(" The clock of {node} was {change} at the {moment} of fault {fault}, {gap} earlier.")
}

/// `on n1 at 1.204 s`
fn place(op: &EvidenceOp) -> String {
    let node = op.node.as_deref().map(|node| format!("on {} ", text::bounded(node, 40)));
    format!("{}at {}", node.unwrap_or_default(), text::moment(end_of(op)))
}

fn scene_op(label: &'static str, op: &EvidenceOp) -> SceneOp {
    SceneOp {
        label,
        text: text::bounded(&text::operation(&op.text), 90),
        place: match &op.node {
            Some(node) if is_note(op) => format!("on {}", text::bounded(node, 40)),
            _ => place(op),
        },
        index: (!is_note(op)).then_some(op.invoke_index),
    }
}

fn scene_fault(
    (relation, injected): &(Relation, &Injected<'_>),
    evidence: &Evidence,
) -> SceneFault {
    let is_during = |ns| evidence.ops().iter().any(|op| (op.invoke_ns..=end_of(op)).contains(ns));
    let hits = injected.fault.hits.iter().filter(|(ns, _)| is_during(ns)).take(LISTED_MAX);
    let doubt = if injected.fault.effect == Effect::Installed { "" } else { ", not confirmed" };
    let (start, end) = (text::moment(injected.start_ns), text::moment(injected.end_ns));
    SceneFault {
        label: match relation {
            Relation::Active => "Active fault",
            Relation::Between => "Fault in between",
            Relation::Earlier => "Previous fault",
        },
        hits: hits.map(|(ns, hit)| format!("{}: {hit}", text::moment(*ns))).collect(),
        number: injected.fault.id,
        name: injected.fault.name.clone(),
        summary: injected.effects.summary.clone(),
        window: format!("{start} to {end}{doubt}"),
    }
}

fn headline(focus: &Focus<'_>, has_faults: bool) -> String {
    let anchor = focus.anchor();
    let subject = if focus.lost.is_some() { "A lost write was acknowledged" } else { "Seen" };
    let cause = match focus.faults.first() {
        Some((Relation::Active, fault)) => format!("during {}", fault.describe()),
        Some((_, fault)) if fault.start_ns > end_of(anchor) => {
            let gap = text::duration(fault.start_ns - end_of(anchor));
            format!("{gap} before {}", fault.describe())
        }
        Some((_, fault)) => {
            let gap = text::duration(anchor.invoke_ns.saturating_sub(fault.end_ns));
            format!("{gap} after the end of {}", fault.describe())
        }
        None if has_faults => "before any fault".to_owned(),
        None => "with no fault recorded".to_owned(),
    };
    format!("{subject} {}, {cause}.", place(anchor))
}

fn keys(evidence: &Evidence, context: &RunContext) -> Vec<(String, String)> {
    let mut keys: Vec<&String> = match evidence {
        Evidence::Order(order) => order.key.iter().collect(),
        Evidence::Silence(silence) => silence.key.iter().collect(),
        Evidence::Anomalies(anomalies) => {
            let first = anomalies.found.iter().take(1);
            let of_edges = first.clone().flat_map(|it| &it.edges).filter_map(|it| it.key.as_ref());
            first.filter_map(|it| it.key.as_ref()).chain(of_edges).collect()
        }
    };
    keys.sort();
    keys.dedup();
    let named = keys.into_iter().map(|key| explain::plain(key)).filter_map(|key| {
        let real = context.real_key(&key)?;
        Some((text::bounded(&key, 40), text::bounded(&real, 120)))
    });
    named.take(LISTED_MAX).collect()
}
