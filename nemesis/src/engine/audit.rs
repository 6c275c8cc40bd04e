//! `audit` steps. Each is a sequence of parts, some of which need the runner: it says when clients
//! were served, and holds them back during a quiet period.

use super::scenarios::{AuditPart, Progress};
use super::{Engine, Stage};
use crate::fault::{Fault, Victims};
use crate::scenario::{Action, Audit, StepKind, Target};
use crate::shape::{Shape, list};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;
use targets::environment::Environment;
use targets::inspection::AuditStep;
use targets::links::NodeId;

/// What the runner knows of the clients.
#[derive(Clone, Copy, Debug, Default)]
#[doc(hidden)]
pub struct ServiceReport {
    /// Reads and writes have succeeded that began at this time of the main phase or later.
    pub served_ms: u64,
    /// How long an audit waits for that.
    pub patience: Duration,
}

impl<E: Environment> Engine<E> {
    /// Whether an audit step is under way, which `--time` does not cut short.
    #[doc(hidden)]
    pub fn is_auditing(&self) -> bool {
        self.scenarios.iter().any(|progress| !progress.audit.is_empty())
    }

    /// Whether the clients have to stay idle.
    #[doc(hidden)]
    pub fn is_quiet(&self) -> bool {
        self.scenarios.iter().any(|it| matches!(it.audit.front(), Some(AuditPart::Quiet { .. })))
    }

    #[doc(hidden)]
    pub fn report_service(&mut self, report: ServiceReport) {
        self.service = Some(report);
    }

    /// The audits for the history. A restart is left out, since its kills are recorded as faults.
    #[doc(hidden)]
    pub fn take_audits(&mut self) -> Vec<AuditStep> {
        std::mem::take(&mut self.audits)
    }

    /// Works on an audit step, and says whether it is done.
    pub(super) fn take_audit(
        &mut self,
        progress: &mut Progress,
        audit: Audit,
        fault: Option<&(Action, Target)>,
    ) -> Result<bool, String> {
        if progress.audit.is_empty() {
            progress.audit = self.parts_of(audit, fault);
        }
        while let Some(part) = progress.audit.pop_front() {
            if !self.take_audit_part(progress, &part)? {
                progress.audit.push_front(part);
                return Ok(false);
            }
            progress.begin_again(self.now_ms);
        }
        Ok(true)
    }

    fn parts_of(&self, audit: Audit, fault: Option<&(Action, Target)>) -> VecDeque<AuditPart> {
        let heal = || AuditPart::Step(StepKind::Heal.into());
        let serve = || AuditPart::AwaitService { kept: Vec::new(), away: Vec::new() };
        let inject = |(action, target)| {
            AuditPart::Step(StepKind::Inject { action, target, length_ms: None }.into())
        };
        match audit {
            Audit::Quorum { is_optional } => {
                let rest = [AuditPart::KeepMinorityAway { is_optional }, heal()];
                fault.cloned().map(inject).into_iter().chain(rest).collect()
            }
            Audit::Quiet { ms } => [heal(), serve(), AuditPart::Quiet { ms }, serve()].into(),
            Audit::Restart => {
                let nodes = self.roster.victims();
                let is_shared = self.roster.is_existing_service || self.roster.max_down.is_some();
                let groups = nodes.chunks(if is_shared { 1 } else { usize::MAX });
                let restart = |group: &[NodeId]| {
                    [inject((Action::Kill, Target::Nodes(group.to_vec()))), heal(), serve()]
                };
                [heal(), serve()].into_iter().chain(groups.flat_map(restart)).collect()
            }
        }
    }

    fn take_audit_part(
        &mut self,
        progress: &mut Progress,
        part: &AuditPart,
    ) -> Result<bool, String> {
        let (start_ms, end_ms) = (progress.since_ms, self.now_ms);
        match part {
            AuditPart::Step(step) => self.take_step(progress, step),
            AuditPart::KeepMinorityAway { is_optional } => {
                let (kept, away) = self.keep_minority_away(&progress.injected);
                if !kept.is_empty() {
                    let step = "audit quorum or skip".to_owned();
                    self.audits.push(AuditStep { step, start_ms, end_ms, failure: None });
                    progress.audit.push_front(AuditPart::AwaitService { kept, away });
                } else if !is_optional {
                    return Err("no active fault keeps only a minority away".to_owned());
                }
                Ok(true)
            }
            AuditPart::AwaitService { kept, away } => {
                if progress.injected.iter().any(|id| !kept.contains(id) && self.is_in_force(*id)) {
                    progress.since_ms = self.now_ms;
                    return Ok(false);
                }
                let Some(ServiceReport { served_ms, patience }) = self.service else {
                    return Ok(false);
                };
                if served_ms > start_ms || Duration::from_millis(end_ms - start_ms) <= patience {
                    return Ok(served_ms > start_ms);
                }
                let mut present = self.roster.candidates.clone();
                present.retain(|node| !away.contains(node));
                let why =
                    format!("{} did not serve within {} s", list(&present), patience.as_secs());
                let step = progress.step().map(|step| step.text.clone()).unwrap_or_default();
                self.audits.push(AuditStep { step, start_ms, end_ms, failure: Some(why.clone()) });
                Err(why)
            }
            AuditPart::Quiet { ms } => {
                let is_over = end_ms - start_ms >= *ms;
                let step = || format!("audit quiet for {}s", *ms as f64 / 1e3);
                self.audits.extend(is_over.then(|| AuditStep {
                    step: step(),
                    start_ms,
                    end_ms,
                    failure: None,
                }));
                Ok(is_over)
            }
        }
    }

    /// Prefers the latest faults. Returns those that stay, and their nodes.
    fn keep_minority_away(&mut self, injected: &[u32]) -> (Vec<u32>, Vec<NodeId>) {
        let (mut kept, mut away) = (Vec::new(), BTreeSet::new());
        for &id in injected.iter().rev() {
            let members = &self.roster.candidates;
            let holding =
                self.index_of(id).filter(|at| matches!(self.active[*at].stage, Stage::Holding));
            let nodes =
                holding.and_then(|at| nodes_taken_away(&self.active[at].planned.does, members));
            let all = nodes.map(|nodes| BTreeSet::from_iter(away.iter().chain(nodes).copied()));
            match holding.zip(all) {
                Some((at, all))
                    if 2 * all.len() < members.len()
                        && all.iter().all(|it| members.contains(it)) =>
                {
                    self.active[at].planned.stop_ms = self.stop_after(None);
                    kept.push(id);
                    away = all;
                }
                _ => self.end_fault(id),
            }
        }
        (kept, away.into_iter().collect())
    }
}

fn nodes_taken_away<'a>(fault: &'a Fault, members: &[NodeId]) -> Option<&'a Vec<NodeId>> {
    match fault {
        Fault::Kill { on: Victims::Nodes(nodes) }
        | Fault::Pause { on: Victims::Nodes(nodes) }
        | Fault::Power { on: Victims::Nodes(nodes), .. } => Some(nodes),
        Fault::Partition(Shape::Split { one, other })
            if members.iter().all(|it| one.contains(it) || other.contains(it)) =>
        {
            [one, other].into_iter().min_by_key(|side| side.len())
        }
        _ => None,
    }
}
