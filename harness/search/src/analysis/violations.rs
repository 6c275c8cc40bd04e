//! Every distinct way in which one run has failed, so that no symptom hides another.

use super::causes::Causes;
use super::observation::Observation;
use super::symptom::{ASSERTIONS, CRASHES, PANIC, Symptom, Violation};
use checkers::signature::{self, Anomaly};
use checkers_core::history::History;
use checkers_core::history::model::Exit;
use checkers_core::reason::Reason;
use checkers_core::service::verify;
use checkers_core::sorting::SharedSort;
use checkers_core::verdict::{Judgement, Verdict};
use checkers_core::watch;
use harness_config::terminal::screen::{harmless, harmless_sentence};
use harness_run::verdict::run_checks;
use targets_core::events::mask_line;

/// A system whose messages are random would otherwise have a symptom for each crash.
const PER_ANOMALY_MAX: usize = 8;

/// Of several checks that find one anomaly, these describe it best.
const MAIN_CHECKS: [&str; 3] = ["durability", "convergence", checkers::recovery::CHECKER];

impl Observation {
    /// One for each symptom, the worst first, except those that only follow from another.
    pub(crate) fn find_violations(&self) -> Vec<Violation> {
        let Some(history) = &self.history else { return Vec::new() };
        let mut found =
            Vec::from_iter(self.judgements.iter().flat_map(|it| self.violations_of(it)));
        found.shared_sort_by_key(|(it, _)| {
            (it.signature.severity(), !MAIN_CHECKS.contains(&&*it.check))
        });
        let has_lost_a_node =
            found.iter().any(|it| it.0.check == CRASHES) && self.has_lost_a_node();
        let mut distinct: Vec<(signature::Violation, _)> = Vec::new();
        for (new, message) in found {
            let anomaly = new.signature.anomaly;
            let is_explained = anomaly == Anomaly::Outage && has_lost_a_node
                || distinct.iter().any(|it| it.0.explains(&new, history));
            if !is_explained
                && distinct.iter().filter(|it| it.0.signature.anomaly == anomaly).count()
                    < PER_ANOMALY_MAX
            {
                distinct.push((new, message));
            }
        }
        let convert = |(it, crash): (signature::Violation, _)| {
            let times_ns =
                Vec::from_iter(it.ops.iter().map(|op| op.complete_ns.unwrap_or(op.invoke_ns)));
            // A crash is not its own cause.
            let crash_ns = times_ns.first().copied().filter(|_| it.check == CRASHES);
            Violation {
                caused_by: Causes::observed(history, &self.case, crash_ns.unwrap_or(u64::MAX)),
                symptom: Symptom { check: it.check, crash, signature: Some(it.signature) },
                sentence: harmless_sentence(&it.sentence),
                times_ns,
            }
        };
        distinct.into_iter().map(convert).collect()
    }

    /// Those of one check, each with the message by which earlier releases knew it.
    pub(crate) fn violations_of(
        &self,
        judgement: &Judgement,
    ) -> Vec<(signature::Violation, Option<String>)> {
        let (Some(history), Verdict::Invalid { .. }) = (&self.history, &judgement.verdict) else {
            return Vec::new();
        };
        if judgement.checker == CRASHES
            && let crashes = self.crashes(history)
            && !crashes.is_empty()
        {
            return crashes;
        }
        let model = self.case.workload.data_model;
        let reads_are_current = run_checks::CURRENT_READS.contains(&self.case.claim);
        let checks = self.case.checks();
        let can_show_loss = !self.case.runs_in_memory()
            && ["durability", checkers::audit::CHECKER].iter().all(|it| checks.enforces(it));
        let with_message = |mut it: signature::Violation| {
            // Elsewhere no experiment could decide it, unless this run has a loss to explain it.
            it.signature.may_be_lost &= can_show_loss || self.has_lost_writes();
            let is_free_text = [ASSERTIONS, "custom"].contains(&&*it.check);
            it.signature.name = it.signature.name.map(|name| {
                if is_free_text { mask_line(&harmless(&name)) } else { harmless(&name) }
            });
            let message = match &*it.check {
                ASSERTIONS => it.ops.first().map(|op| mask_line(&op.text)),
                watch::CHECKER => it.signature.name.clone(),
                _ => None,
            };
            (it, message)
        };
        signature::violations(judgement, history, model, reads_are_current)
            .into_iter()
            .map(with_message)
            .collect()
    }

    pub(crate) fn symptoms(&self) -> Vec<Symptom> {
        self.violations.iter().map(|it| it.symptom.clone()).collect()
    }

    /// Makes this symptom the run's violation, and says whether the run has it or a worse form.
    pub(crate) fn focus_on(&mut self, symptom: &Symptom) -> bool {
        let is_wanted = |it: &&Violation| symptom.is_repeated_by(&it.symptom);
        let Some(violation) = self.violations.iter().find(is_wanted) else { return false };
        let times =
            violation.times_ns.iter().map(|ns| ns.saturating_sub(self.main_start_ns) / 1_000_000);
        // The final reads are near no cause.
        self.evidence_ms =
            times.filter(|ms| symptom.crash.is_some() || *ms <= self.main_ms).collect();
        let mut found = violation.symptom.clone();
        // What one run of a scenario has decided stays decided.
        found.signature.iter_mut().for_each(|it| it.may_be_lost &= symptom.is_ambiguous());
        self.violation = Some((found, violation.sentence.clone()));
        true
    }

    /// The effects that preceded the violation that is being looked at.
    pub(crate) fn caused_by(&self) -> Option<Causes> {
        let (symptom, _) = self.violation.as_ref()?;
        Some(self.violations.iter().find(|it| it.symptom.covers(symptom))?.caused_by.clone())
    }

    /// Whether the last reads of some key differ between its nodes.
    pub(crate) fn has_disagreeing_nodes(&self) -> bool {
        self.judgements.iter().filter(|it| it.checker == "convergence").any(|it| {
            matches!(it.verdict, Verdict::Invalid { .. }) || it.has_reason(Reason::ReplicationLag)
        })
    }

    fn has_lost_writes(&self) -> bool {
        let mut failed =
            self.judgements.iter().filter(|it| matches!(it.verdict, Verdict::Invalid { .. }));
        failed.any(|it| Anomaly::of_check(&it.checker) == Anomaly::Lost)
    }

    /// Why this run could not have shown a symptom, if its check is missing or had no evidence.
    pub(crate) fn why_unchecked(&self, symptom: &Symptom) -> Option<String> {
        let check = symptom.check.as_str();
        if !self.case.checks().enforces(check) {
            return Some(format!("the check `{check}` is turned off"));
        }
        let Some(result) = self.judgements.iter().find(|it| it.checker == check) else {
            // These have a result only if they fail.
            return (![ASSERTIONS, PANIC].contains(&check))
                .then(|| format!("the check `{check}` did not run"));
        };
        match (&result.verdict, result.why_skipped(), symptom.signature().name) {
            (Verdict::Unknown { why, .. }, ..) => Some(why.clone()),
            (_, Some(why), _) => Some(format!("the check `{check}` was skipped: {why}")),
            (.., Some(name)) if check == verify::CHECKER && !self.has_invariant(&name) => {
                Some(format!("the invariant `{name}` did not run"))
            }
            _ => None,
        }
    }

    /// By the name that a violation of it has: its command, or else its step.
    fn has_invariant(&self, name: &str) -> bool {
        let Some(system) = self.case.description() else { return false };
        let commands = system.description.invariant_commands().map(|it| verify::name_of(&it));
        commands.chain(self.evaluated_invariants.iter().cloned()).any(|it| harmless(&it) == name)
    }

    /// Whether nodes crashed or failed assertions, and the run went on to pass its other checks.
    pub(crate) fn has_otherwise_passed(&self) -> bool {
        let mut others =
            self.relevant_judgements().filter(|it| ![CRASHES, ASSERTIONS].contains(&&*it.checker));
        self.violation.is_some()
            && !self.has_lost_a_node()
            && others.all(|it| it.verdict == Verdict::Valid)
    }

    /// Whether the system stayed down although its nodes run, whatever else has failed.
    pub(crate) fn has_unexplained_outage(&self) -> bool {
        let is_down = self.judgements.iter().any(|it| it.has_reason(Reason::NotRecovered));
        self.has_not_recovered()
            || is_down && !self.has_lost_a_node() && !self.has_outage_violation()
    }

    pub(crate) fn has_outage_violation(&self) -> bool {
        self.violations.iter().any(|it| it.symptom.is_outage())
    }

    fn has_lost_a_node(&self) -> bool {
        let Some(model) = self.history.as_ref().map(History::model) else { return false };
        let mut exits = model.exits.iter().filter(|it| !it.death.is_outside_cluster);
        exits.any(|it| !self.case.spec.restart_crashed || it.death.exit == Exit::NotRestarted)
            || model.faults.iter().flat_map(|it| &it.undos).any(|it| !it.not_serving.is_empty())
    }
}
