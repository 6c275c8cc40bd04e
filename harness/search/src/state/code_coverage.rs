//! The code that the runs of a hunt with `--coverage` have reached. The search does not use it.

use harness_config::exit::Failure;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use targets_code::coverage::{DIRECTORY, Summary, reached_blocks};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct CodeCoverage {
    /// For each total of reached blocks, how many cases had ended when it was first seen.
    growth: BTreeMap<usize, u64>,
    summary: Summary,
}

impl CodeCoverage {
    /// After so many cases of the hunt in this directory, if it records coverage.
    pub(crate) fn count(coverage: &mut Option<Self>, hunt: &Path, cases: u64) {
        if let Some(directory) = Some(hunt.join(DIRECTORY)).filter(|it| it.exists()) {
            coverage
                .get_or_insert_default()
                .growth
                .entry(reached_blocks(&directory))
                .or_insert(cases);
        }
    }

    pub(crate) fn summarize(&mut self, hunt: &Path) -> Result<(), Failure> {
        self.summary = harness_run::code_coverage::summarize(&hunt.join(DIRECTORY))?;
        Ok(())
    }

    /// Headings, each with at least one line.
    pub(crate) fn sections(&self, cases: u64) -> Vec<(String, Vec<String>)> {
        let Self { growth, summary } = self;
        let blocks_after =
            |cases: u64| growth.iter().rfind(|it| *it.1 <= cases).map_or(0, |it| *it.0);
        let trend = match blocks_after(u64::MAX) - blocks_after(3 * cases / 4) {
            0 => "the last quarter of the cases reached no new block".to_owned(),
            new => {
                format!("coverage still grows: {new} new blocks in the last quarter of the cases")
            }
        };
        let totals =
            summary.programs.iter().cloned().chain(summary.programs.first().map(|_| trend));
        let sections = [
            ("Code coverage".to_owned(), totals.collect()),
            (
                "Functions with the most code that ran only after a fault".to_owned(),
                summary.after_faults.clone(),
            ),
        ];
        sections.into_iter().filter(|(_, lines)| !lines.is_empty()).collect()
    }
}
