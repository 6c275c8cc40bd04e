//! The results of a suite by system, claim and class of fault.

use super::{Outcome, SuiteFacts};
use crate::text;
use std::collections::{BTreeMap, BTreeSet};

/// Stored results may come from anywhere, and the grid grows with the product of these.
const ROWS_MAX: usize = 200;
const COLUMNS_MAX: usize = 40;

const NO_FAULT: &str = "no fault";

pub(super) struct Grid {
    pub(super) classes: Vec<String>,
    pub(super) rows: Vec<GridRow>,
}

pub(super) struct GridRow {
    pub(super) system: String,
    pub(super) claim: String,
    /// The names of its tests, which the filter searches.
    pub(super) tests: String,
    /// Nothing where no such fault has taken effect.
    pub(super) cells: Vec<Option<Cell>>,
}

/// The worst result of the tests in which a class of faults has taken effect.
#[derive(Clone)]
pub(super) struct Cell {
    pub(super) outcome: Outcome,
    /// Whether that test has passed by finding the violation that it expects.
    pub(super) is_expected_violation: bool,
    /// That test.
    pub(super) number: usize,
    pub(super) name: String,
    /// In all of them.
    pub(super) faults: u64,
}

impl Grid {
    /// Nothing if no test has recorded its system.
    pub(super) fn of(results: &SuiteFacts) -> Option<Self> {
        let mut rows = Vec::<((String, String), Vec<&str>, BTreeMap<String, Cell>)>::new();
        for test in results.worst_first() {
            let tested = test.details.tested.as_ref();
            let Some((tested, node)) = tested.and_then(|it| Some((it, it.nodes.first()?))) else {
                continue;
            };
            let key = (text::plain(&node.system), text::plain(&tested.claim));
            if rows.iter().all(|it| it.0 != key) && rows.len() < ROWS_MAX {
                rows.push((key.clone(), Vec::new(), BTreeMap::new()));
            }
            let Some((_, names, cells)) = rows.iter_mut().find(|it| it.0 == key) else { continue };
            names.push(&test.name);
            let is_expected_violation =
                test.outcome == Outcome::Passed && test.verdict.as_deref() == Some("invalid");
            // Earlier releases recorded only the names of faults.
            let faults = if tested.fault_classes.is_empty() {
                &tested.faults
            } else {
                &tested.fault_classes
            };
            let counts = faults.iter().map(|(class, count)| (text::bounded(class, 40), *count));
            for (class, count) in counts.chain(faults.is_empty().then(|| (NO_FAULT.to_owned(), 0)))
            {
                let (outcome, number, name) = (test.outcome, test.number, test.name.clone());
                let cell = cells.entry(class).or_insert(Cell {
                    outcome,
                    is_expected_violation,
                    number,
                    name,
                    faults: 0,
                });
                cell.faults = cell.faults.saturating_add(count);
            }
        }
        let classes = BTreeSet::from_iter(rows.iter().flat_map(|it| it.2.keys().cloned()));
        let classes = Vec::from_iter(classes.into_iter().take(COLUMNS_MAX));
        let rows = rows.into_iter().map(|((system, claim), names, cells)| GridRow {
            system,
            claim,
            tests: names.join(" "),
            cells: classes.iter().map(|it| cells.get(it).cloned()).collect(),
        });
        let rows = Vec::from_iter(rows);
        (!rows.is_empty()).then_some(Self { classes, rows })
    }
}
