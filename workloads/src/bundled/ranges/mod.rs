//! The `ranges` workload: registers with deletes, scans and atomic batches.

mod traffic;

use crate::final_reads::FinalReads;
use crate::generator::{Context, Generator, Next, Update};
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers::ranges::{Claims, check};
use checkers_core::budget::Budget;
use checkers_core::history::{Datum, History, Op};
use checkers_core::ranges::{BATCH, CHECKER, DELETE, RangeRequest, SCAN};
use checkers_core::verdict::{Judgement, decisive};
use std::collections::BTreeSet;
use targets_bundled::catalogue::Interface;
use targets_core::seed::Seed;

const KEYS_PER_SCAN_MAX: u32 = 40;
/// Half of the longest request or response of most clients.
const MESSAGE_BYTES_MAX: u32 = 512 << 10;

const REVERSED_SCANS: WorkloadOption = WorkloadOption {
    name: "reversed-scans",
    takes: "true or false",
    default: "false",
    about: "Whether some scans end before they begin, and so have to be empty.",
};

/// Its description and its checkers.
pub const WORKLOAD: Workload = Workload {
    about: "registers with deletes, scans and atomic batches; then a final read and scan of each key",
    functions: &["read", "write", "cas", DELETE, SCAN, BATCH],
    looks: &["read", SCAN],
    checkers: &["linearizable", CHECKER],
    options: &[
        WorkloadOption::KEYS,
        WorkloadOption::OPS_PER_KEY,
        WorkloadOption::DISTRIBUTION,
        WorkloadOption::WITHOUT,
        REVERSED_SCANS,
    ],
    questions: |_| vec![Question::Own(check_by_default)],
    has_scans: true,
    ..Workload::new("ranges", Interface::Kv, build)
};

/// A run has claims of its own, which such a question cannot carry.
fn check_by_default(sentence: &str, history: &History, budget: &Budget<'_>) -> Judgement {
    let claims = &Claims { sentence, model: "linearizable", has_atomic_scans: false };
    let all = check(claims, history, &|check| check(budget));
    decisive(&all).expect("there is at least one judgement").clone()
}

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    if !settings.omitted_functions().all(|f| WORKLOAD.does_without(f)) {
        let expected = "some of cas, delete, scan and batch";
        return Err(SettingsError::Option { name: WorkloadOption::WITHOUT.name, expected });
    }
    let fitting = MESSAGE_BYTES_MAX / settings.number(Settings::VALUE_BYTES_MAX, 1)?;
    let width = fitting.clamp(1, KEYS_PER_SCAN_MAX).into();
    let traffic = traffic::Traffic::new(settings, width, seed.stream("workload ranges"))?;
    let scan_width = (!settings.unserved.contains(&SCAN)).then_some(width as i64);
    Ok(settings.phases(traffic, Finals { scan_width, written: BTreeSet::new(), reads: None }, seed))
}

/// Reads each key that was written or deleted, and then scans them all.
struct Finals {
    scan_width: Option<i64>,
    written: BTreeSet<i64>,
    reads: Option<FinalReads>,
}

impl Generator for Finals {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let reads = self.reads.get_or_insert_with(|| {
            let keys = self.written.iter().rev();
            let scan = |key| {
                self.scan_width.map(|width| {
                    let from = key - (key - traffic::FIRST_KEY) % width;
                    RangeRequest::Scan(from, from + width).op()
                })
            };
            let mut scans = Vec::from_iter(keys.clone().filter_map(scan));
            scans.dedup();
            let read = |key: &i64| Op { f: "read", key: Some(*key), value: Datum::Nil };
            FinalReads::listed(keys.map(read).chain(scans))
        });
        reads.next(context)
    }

    fn update(&mut self, context: &Context<'_>, update: &Update<'_>) {
        match (&mut self.reads, update) {
            (Some(reads), _) => reads.update(context, update),
            (None, Update::Invoked { op, .. }) if !WORKLOAD.looks.contains(&op.f) => {
                self.written.extend(Interface::Kv.keys(op.key, &op.value.to_json()));
            }
            (None, _) => {}
        }
    }
}
