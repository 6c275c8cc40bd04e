//! The cases of a system that is its own model. Pure.

use super::settings::set_unless_given;
use super::writer::Writer;
use crate::findings::finding::Finding;
use harness_case::{TRANSITIONS, TestCase};
use harness_config::CaseSpec;
use nemesis::scenario::step::StepKind;
use std::collections::BTreeSet;
use targets_core::seed::Stream;
use workloads::catalogue::WorkloadOption;
use workloads::user_operations::UserOperations;
use workloads::user_operations::rounds::{ACROSS, IGNORE, ROUNDS};

/// A case with faults spends its time on those.
pub(super) const ROUNDS_AFTER_FAULTS: &str = "2";

/// A transition waits until the system is quiet, and a comparison of replicas does not.
const ROUNDS_WITH_TRANSITIONS: (u64, u64) = (6, 18);
const ROUNDS_OF_REPLICAS: (u64, u64) = (10, 40);

/// Concurrent calls cannot be replayed in their order, so a case of views has few.
const MAIN_PHASE_MS: u64 = 100;

/// What a finding or an accepted entry needs to show itself.
#[derive(Clone, Debug)]
pub(crate) struct KnownDifference {
    operation: Option<String>,
    field: Option<String>,
}

impl KnownDifference {
    pub(crate) fn of(finding: &Finding) -> Option<Self> {
        let field = finding.field().filter(|it| !it.contains(','));
        let known = Self { operation: finding.needed_operation.clone(), field };
        (known.operation.is_some() || known.field.is_some()).then_some(known)
    }
}

/// A case ends at its first difference, so it goes without either the operation or the field of
/// each known one. Each of the two hides only some of the other bugs.
pub(super) fn avoid(known: &[KnownDifference], spec: &mut CaseSpec, stream: &mut Stream) {
    let (mut operations, mut fields) = (BTreeSet::new(), BTreeSet::new());
    for KnownDifference { operation, field } in known {
        match (operation, field) {
            (Some(operation), None) => _ = operations.insert(&**operation),
            (Some(operation), _) if stream.below(3) == 0 => _ = operations.insert(&**operation),
            (_, field) => fields.extend(field.as_deref()),
        }
    }
    for (option, names) in [(WorkloadOption::WITHOUT.name, operations), (IGNORE, fields)] {
        let prefix = format!("{option}=");
        let earlier = spec.options.extract_if(.., |it| it.starts_with(&prefix)).last();
        let earlier = earlier.iter().map(|it| &it[prefix.len()..]);
        let all = Vec::from_iter(earlier.chain(names)).join(",");
        spec.options.extend((!all.is_empty()).then(|| prefix + &all));
    }
}

impl Writer<'_> {
    /// Nothing if the views would have nothing to be compared across.
    pub(super) fn write_views(&mut self, case: &TestCase, spec: &mut CaseSpec) -> Option<()> {
        let (has_neutral, needs_fault) = (has_neutral_operation(case), needs_transition(case));
        let has_fault = needs_fault || self.picker.stream.below(2) == 0;
        let across = self.draw_transition(case).filter(|_| has_fault);
        (across.is_some() || !needs_fault).then_some(())?;
        let (fewest, most) = match across.is_some() || has_neutral {
            true => ROUNDS_WITH_TRANSITIONS,
            false => ROUNDS_OF_REPLICAS,
        };
        set_unless_given(spec, ROUNDS, &self.picker.stream.spread(fewest, most).to_string());
        set_unless_given(spec, ACROSS, across.unwrap_or("none"));
        self.steps = vec![StepKind::Wait { ms: MAIN_PHASE_MS }];
        Some(())
    }

    /// Gives a case of another kind something to compare across, in case it has no crash.
    pub(super) fn add_transition(&mut self, case: &TestCase, spec: &mut CaseSpec) {
        if let Some(across) = needs_transition(case).then(|| self.draw_transition(case)).flatten() {
            set_unless_given(spec, ACROSS, across);
        }
    }

    fn draw_transition(&mut self, case: &TestCase) -> Option<&'static str> {
        let is_permitted = |name: &&str| {
            let step = StepKind::parse(&format!("{name} all"), &self.roster);
            step.is_some_and(|it| {
                !self.is_avoided(&it)
                    && self.profile.permits(&it, &self.roster)
                    && it.is_valid(&self.roster)
            }) && case.checks().enforces("durability")
                && !self.profile.is_exclusive
        };
        let permitted = Vec::from_iter(TRANSITIONS.into_iter().filter(is_permitted));
        self.picker.stream.pick(&permitted).copied()
    }
}

fn has_neutral_operation(case: &TestCase) -> bool {
    let operations = UserOperations::of(&case.settings());
    operations.is_ok_and(|all| all.names().iter().any(|f| all.get(f).is_some_and(|it| it.neutral)))
}

fn needs_transition(case: &TestCase) -> bool {
    let has_replicas = case.client_nodes() > 1 && case.checks().enforces("convergence");
    case.compares_views() && !has_replicas && !has_neutral_operation(case)
}
