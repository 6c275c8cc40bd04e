//! What nodes log in passing cases with a restart. A crash that leaves only such lines has said
//! nothing about itself, although they are new in its own run.

use super::crash_site::NodeLog;
use super::observation::Observation;
use super::symptom::Cause;
use checkers::signature::Signature;
use harness_run::executor::outcome::CaseOutcome;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use targets_core::links::NodeId;

/// Masking whole logs is too slow for every case.
const CASES_MAX: usize = 12;
const LINES_MAX: usize = 2000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct OrdinaryLines {
    cases: usize,
    checksums: BTreeSet<u32>,
}

impl OrdinaryLines {
    pub(crate) fn wants_more(&self) -> bool {
        self.cases < CASES_MAX
    }

    pub(crate) fn read(observed: &Observation) -> Option<Self> {
        let run = observed.run.as_ref().filter(|_| {
            observed.tried.outcome == CaseOutcome::Valid
                && observed.tried.deaths == 0
                && observed.steps.iter().any(|it| Cause::of(it).ends_process())
        })?;
        let logs = (0..observed.case.spec.nodes)
            .map(|node| NodeLog::read(run, NodeId(node), i64::MAX.cast_unsigned()));
        Some(Self::of_case(logs.flat_map(NodeLog::into_usual_messages)))
    }

    pub(crate) fn of_case(messages: impl IntoIterator<Item = String>) -> Self {
        let checksums = messages.into_iter().map(|it| crc32fast::hash(it.as_bytes()));
        Self { cases: 1, checksums: checksums.collect() }
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.cases += other.cases;
        let room = LINES_MAX.saturating_sub(self.checksums.len());
        self.checksums.extend((&other.checksums - &self.checksums).into_iter().take(room));
    }

    pub(crate) fn has_all_of(&self, Signature { lines, .. }: &Signature) -> bool {
        !lines.is_empty()
            && lines.iter().all(|it| self.checksums.contains(&crc32fast::hash(it.as_bytes())))
    }
}
