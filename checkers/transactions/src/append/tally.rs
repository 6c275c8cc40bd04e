//! What was found without a cycle: of each anomaly the smallest example, and how many there are.

use crate::atom::Atom;
use crate::finding::Finding;
use crate::lattice::Anomaly;
use crate::table::{KeyId, Table, TxnId};
use crate::{explain, tally};
use checkers_core::words::quoted;

/// So much of a key, an element or a list is quoted.
const QUOTED_CHARS_MAX: usize = 60;

/// Keeps one of each, and lends words to its sentence.
#[derive(Debug)]
pub(super) struct Tally<'a> {
    table: &'a Table,
    found: tally::Tally,
}

impl<'a> Tally<'a> {
    pub(super) fn new(table: &'a Table) -> Self {
        Self { table, found: tally::Tally::keeping(1) }
    }

    /// Counts an anomaly; it is put into words if it is the smallest so far.
    pub(super) fn add(
        &mut self,
        anomaly: Anomaly,
        key: KeyId,
        txns: &[TxnId],
        sentence: impl FnOnce(&Words<'_>) -> String,
    ) {
        let table = self.table;
        self.found.add(table, anomaly, Some(key), txns, || sentence(&Words(table)));
    }

    /// The findings, by anomaly.
    pub(super) fn finish(self) -> Vec<Finding> {
        let mut findings = self.found.finish();
        findings.sort_by_key(|finding| finding.anomaly);
        findings
    }
}

/// Names and values in sentences, bounded.
#[derive(Clone, Copy, Debug)]
pub(super) struct Words<'a>(pub(super) &'a Table);

impl Words<'_> {
    pub(super) fn txn(self, id: TxnId) -> String {
        explain::name(self.0, id)
    }

    pub(super) fn key(self, key: KeyId) -> String {
        quoted(&self.0.key_text(key), QUOTED_CHARS_MAX)
    }

    pub(super) fn element(self, element: Atom) -> String {
        quoted(&self.0.text(element), QUOTED_CHARS_MAX)
    }

    /// A list; of a long one the end, which is what a reader compares.
    pub(super) fn list(self, elements: &[Atom]) -> String {
        const SHOWN_MAX: usize = 12;
        let rest = &elements[elements.len().saturating_sub(SHOWN_MAX)..];
        let texts: Vec<String> = rest.iter().map(|element| self.element(*element)).collect();
        let cut = if rest.len() < elements.len() { "... " } else { "" };
        format!("[{cut}{}]", texts.join(" "))
    }
}
