//! The dependencies of a history as a graph, inferred once and held against one promise after
//! another.
//!
//! ```text
//!   ww, wr, rw  +  the order of processes, or of real time, or none     what a promise needs
//!               \--> cycles --> anomalies, and which of them the promise prohibits
//! ```
//!
//! Only the orders beside the dependencies differ from promise to promise. They were added last, so
//! that they can be taken out again and others be put in their place.

use super::cycles::{self, Found, Search};
use super::finding::{Finding, Inferred, Reasons};
use super::graph::{Dep, Graph};
use super::lattice::{self, Anomalies, Anomaly};
use super::options::Options;
use super::order::{self, Orders};
use super::report::{self, Analysis, Outcome, Silence};
use super::table::Table;
use super::{kinds, prove};
use checkers_core::budget::Budget;
use checkers_core::reason::Reason;

/// Why a history is vacuous whose transactions have nothing to do with each other.
const NO_DEPENDENCIES: &str = "no transaction depends on another, so there is nothing to check";

/// What was inferred from a history.
#[derive(Debug)]
pub(super) struct Dependencies<'a> {
    table: &'a Table,
    graph: Graph,
    /// What is in the graph beside the dependencies.
    orders: Orders,
    /// How many vertices the graph has without those.
    vertices: u32,
    findings: Vec<Finding>,
    gaps: Vec<String>,
    unjudged: Option<String>,
}

/// What the search for prohibited anomalies gave.
#[derive(Debug)]
pub(super) struct Searched {
    pub(super) found: Found,
    /// Every anomaly that was found, prohibited or not.
    pub(super) anomalies: Anomalies,
    /// Those that break the promise, without what others already say.
    pub(super) reported: Anomalies,
    /// Whether no transaction depends on another one.
    pub(super) empty: bool,
    /// Why it says nothing that no prohibited anomaly was found, if there is a reason.
    pub(super) undecided: Option<(Reason, String)>,
}

impl<'a> Dependencies<'a> {
    /// The graph of what was inferred, and of these orders.
    pub(super) fn new(table: &'a Table, inferred: Inferred, orders: Orders) -> Self {
        let Inferred { mut edges, findings, gaps, unjudged } = inferred;
        let vertices = edges.vertices();
        orders.add(table, &mut edges);
        Self { table, graph: edges.into_graph(), orders, vertices, findings, gaps, unjudged }
    }

    /// The dependencies and the orders beside them.
    pub(super) fn graph(&self) -> &Graph {
        &self.graph
    }

    /// The anomalies that need no cycle.
    pub(super) fn findings(&self) -> &[Finding] {
        &self.findings
    }

    /// Puts these orders beside the dependencies, in the place of those that are there.
    pub(super) fn set_orders(&mut self, orders: Orders) {
        if self.orders == orders {
            return;
        }
        let mut edges =
            std::mem::take(&mut self.graph).into_edges(self.vertices, Some(Dep::Process));
        orders.add(self.table, &mut edges);
        self.graph = edges.into_graph();
        self.orders = orders;
    }

    /// Looks for what these options prohibit, in the graph as it is.
    pub(super) fn search(
        &self,
        reasons: &dyn Reasons,
        options: &Options,
        budget: &Budget<'_>,
    ) -> Searched {
        let prohibited = options.prohibited();
        let search = Search {
            prohibited: prohibited.union(kinds::looked_for_as(prohibited)),
            found: self
                .findings
                .iter()
                .map(|finding| finding.anomaly)
                .filter(|anomaly| !kinds::KINDS.contains(anomaly))
                .collect(),
            precedence: reasons.precedence(),
            steps_per_component_max: options.steps_per_component_max,
            all_cycles: options.all_cycles,
        };
        let (found, stopped) = match cycles::search(&self.graph, &search, budget) {
            Ok(found) => (found, false),
            Err(found) => (found, true),
        };
        let anomalies = everything(&self.findings, &found, reasons);
        let in_turn = self.orders.strongest() == Some(Dep::Realtime) && report::in_turn(self.table);
        let empty = !in_turn && !report::connected(&self.graph);
        let undecided = if let Some(why) = &self.unjudged {
            Some((Reason::Undecided, why.clone()))
        } else if empty {
            Some((Reason::TooFewOperations, NO_DEPENDENCIES.to_owned()))
        } else if stopped {
            Some((Reason::CheckTimedOut, "time limit exceeded during the cycle search".to_owned()))
        } else {
            found.unfinished.iter().max().map(|size| {
                let why = format!(
                    "the cycle search reached its step limit in {} components, the largest with \
                     {size} transactions",
                    found.unfinished.len()
                );
                (Reason::Undecided, why)
            })
        };
        let reported = report::reported(anomalies, prohibited);
        Searched { found, anomalies, reported, empty, undecided }
    }

    /// Looks for what these options prohibit, and says how much it means if nothing is there.
    pub(super) fn analyse(
        &self,
        reasons: &dyn Reasons,
        options: &Options,
        budget: &Budget<'_>,
    ) -> Analysis {
        let Searched { found, anomalies, reported, empty, undecided } =
            self.search(reasons, options, budget);
        let outcome = if !reported.is_empty() {
            Outcome::Broken
        } else if let Some((reason, why)) = undecided {
            Outcome::Unknown(reason, why)
        } else {
            self.silence(options)
        };
        Analysis {
            outcome,
            anomalies,
            reported,
            boundary: lattice::boundary(anomalies),
            empty,
            figures: self.figures(&found),
            findings: self.findings.clone(),
            cycles: found.cycles,
        }
    }

    /// What it means that nothing prohibited was found.
    fn silence(&self, options: &Options) -> Outcome {
        let mut gaps = self.gaps.clone();
        let with_last_tries = self.with_last_tries();
        if with_last_tries.is_some() {
            gaps.push(
                "the last, indeterminate transaction of a process may have been observed before it \
                 began"
                    .to_owned(),
            );
        }
        if self.findings.iter().any(|finding| finding.anomaly == Anomaly::Internal) {
            let why = "a transaction's read contradicts its own earlier reads or writes";
            gaps.push(why.to_owned());
        }
        let mut respects = self.orders.strongest();
        if respects == Some(Dep::Realtime) && !order::is_known(self.table) {
            respects = None;
            gaps.push("transaction start times are unknown without invocations".to_owned());
        }
        let replay = prove::replay(self.table, with_last_tries.as_ref().unwrap_or(&self.graph));
        Silence { options, respects, gaps: &gaps, replay }.outcome()
    }

    /// The graph that a proof about sessions needs, where it is more than the one that accuses.
    fn with_last_tries(&self) -> Option<Graph> {
        if !self.orders.leave_out_last_tries() {
            return None;
        }
        let tries = order::tries_after_the_last_ok(self.table);
        // Only a history that has such transactions pays for a copy of all its edges.
        if tries.is_empty() {
            return None;
        }
        let mut edges = self.graph.clone().into_edges(self.graph.vertices(), None);
        for (before, after) in tries {
            edges.add(before.0, after.0, Dep::Process);
        }
        Some(edges.into_graph())
    }

    fn figures(&self, found: &Found) -> Vec<(String, String)> {
        let (components, greatest) = found.components;
        let table = self.table;
        let mops = table.txns().last().map_or(0, |(id, _)| table.mop_range(id).end);
        let figure = |(name, count): (&str, usize)| (name.to_owned(), count.to_string());
        let mut figures = vec![("transactions".to_owned(), table.counts().all().to_string())];
        figures.extend(
            [
                ("micro-operations", mops),
                ("keys", table.key_count()),
                ("dependencies", self.graph.edges()),
                ("components with cycles", components),
            ]
            .map(figure),
        );
        if components > 0 {
            figures.push(figure(("transactions in the greatest", greatest)));
        }
        figures
    }
}

/// Every anomaly that was found, and what more can be said of the cycles.
fn everything(findings: &[Finding], found: &Found, reasons: &dyn Reasons) -> Anomalies {
    let findings = findings.iter().map(|finding| finding.anomaly);
    let cycles = found.cycles.iter().map(|cycle| cycle.anomaly);
    let exists = found.exists.iter().map(|(anomaly, _)| *anomaly);
    let kinds = found.cycles.iter().flat_map(|cycle| kinds::of(cycle, reasons));
    let all: Anomalies = findings.chain(cycles).chain(exists).chain(kinds).collect();
    if all.has(Anomaly::LostUpdate) { all.with(Anomaly::GCursor) } else { all }
}
