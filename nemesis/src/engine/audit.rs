//! `audit` steps. Each is a sequence of parts, some of which need the runner: it says when clients
//! were served, and holds them back during a quiet period.

use super::scenarios::{AuditPart, Progress};
use super::{Engine, ServiceReport};
use crate::cluster::{Cluster, Effect, Stage, UNTIL_HEALED_MS};
use crate::scenario::{Action, Audit, StepKind, Target};
use crate::shape::list;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;
use targets_core::environment::Environment;
use targets_core::inspection::AuditStep;
use targets_core::links::NodeId;

impl<E: Environment> Engine<E> {
    /// Whether an audit step is under way, which `--time` does not cut short.
    pub fn is_auditing(&self) -> bool {
        self.scenarios.iter().any(|progress| !progress.audit.is_empty())
    }

    /// Whether a step or the next random fault waits for [`Self::report_service`].
    pub fn awaits_service(&self) -> bool {
        let mut steps = self.scenarios.iter().filter_map(Progress::step);
        self.schedule.as_ref().is_some_and(super::adapt::Schedule::awaits_work)
            || self.is_auditing()
            || steps.any(|it| matches!(it.kind, StepKind::AwaitRecovery { .. }))
    }

    /// Whether the clients have to stay idle.
    pub fn is_quiet(&self) -> bool {
        self.scenarios.iter().any(|it| matches!(it.audit.front(), Some(AuditPart::Quiet { .. })))
    }

    pub fn report_service(&mut self, report: ServiceReport) {
        for progress in self.scenarios.iter_mut().chain(self.requests.progress_mut()) {
            progress.service = Some(report);
        }
        self.schedule.iter_mut().for_each(|schedule| schedule.observe_service(report));
    }

    /// The audits for the history. A restart is left out, since its kills are recorded as faults.
    pub fn take_audits(&mut self) -> Vec<AuditStep> {
        std::mem::take(&mut self.cluster.outbox.audits)
    }
}

impl Progress {
    /// Works on an audit step, and says whether it is done.
    pub(super) fn take_audit(
        &mut self,
        cluster: &mut Cluster,
        audit: Audit,
        fault: Option<&(Action, Target)>,
    ) -> Result<bool, String> {
        if self.audit.is_empty() {
            self.audit = parts_of(cluster, audit, fault);
        }
        while let Some(part) = self.audit.pop_front() {
            if !self.take_audit_part(cluster, &part)? {
                self.audit.push_front(part);
                return Ok(false);
            }
            self.begin_again(cluster.now_ms);
        }
        Ok(true)
    }

    fn take_audit_part(&mut self, cluster: &mut Cluster, part: &AuditPart) -> Result<bool, String> {
        let (start_ms, end_ms) = (self.since_ms, cluster.now_ms);
        match part {
            AuditPart::Step(step) => self.take_step(cluster, step),
            AuditPart::KeepMinorityAway { is_optional } => {
                let (kept, away) = keep_minority_away(cluster, &self.injected);
                if !kept.is_empty() {
                    let step = "audit quorum or skip".to_owned();
                    cluster.outbox.audits.push(AuditStep { step, start_ms, end_ms, failure: None });
                    self.audit.push_front(AuditPart::AwaitService { kept, away });
                } else if !is_optional {
                    return Err("no active fault keeps only a minority away".to_owned());
                }
                Ok(true)
            }
            AuditPart::AwaitService { kept, away } => {
                if self.injected.iter().any(|id| !kept.contains(id) && cluster.is_in_force(*id)) {
                    self.since_ms = cluster.now_ms;
                    return Ok(false);
                }
                let Some(ServiceReport { served_ms, patience, .. }) = self.service else {
                    return Ok(false);
                };
                if served_ms > start_ms || Duration::from_millis(end_ms - start_ms) <= patience {
                    return Ok(served_ms > start_ms);
                }
                let mut present = cluster.roster.candidates.clone();
                present.retain(|node| !away.contains(node));
                let why =
                    format!("{} did not serve within {} s", list(&present), patience.as_secs());
                let step = self.step().map_or_default(|step| step.text.clone());
                cluster.outbox.audits.push(AuditStep {
                    step,
                    start_ms,
                    end_ms,
                    failure: Some(why.clone()),
                });
                Err(why)
            }
            AuditPart::Quiet { ms } => {
                let is_over = end_ms - start_ms >= *ms;
                let step = || format!("audit quiet for {}s", *ms as f64 / 1e3);
                cluster.outbox.audits.extend(is_over.then(|| AuditStep {
                    step: step(),
                    start_ms,
                    end_ms,
                    failure: None,
                }));
                Ok(is_over)
            }
        }
    }
}

fn parts_of(
    cluster: &Cluster,
    audit: Audit,
    fault: Option<&(Action, Target)>,
) -> VecDeque<AuditPart> {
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
            let nodes = cluster.roster.victims();
            let is_shared = cluster.roster.is_existing_service || cluster.roster.max_down.is_some();
            let groups = nodes.chunks(if is_shared { 1 } else { usize::MAX });
            let restart = |group: &[NodeId]| {
                [inject((Action::Kill, Target::Nodes(group.to_vec()))), heal(), serve()]
            };
            [heal(), serve()].into_iter().chain(groups.flat_map(restart)).collect()
        }
    }
}

/// Prefers the latest faults. Returns those that stay, and their nodes.
fn keep_minority_away(cluster: &mut Cluster, injected: &[u32]) -> (Vec<u32>, Vec<NodeId>) {
    let (mut kept, mut away) = (Vec::new(), BTreeSet::new());
    for &id in injected.iter().rev() {
        let members = &cluster.roster.candidates;
        let holding = cluster.find(id).filter(|it| it.stage == Stage::Holding);
        let nodes = holding.into_iter().flat_map(|it| &it.effects).find_map(|it| match it {
            Effect::KeepsAway(nodes) => Some(nodes),
            _ => None,
        });
        let all = nodes.map(|nodes| BTreeSet::from_iter(away.iter().chain(nodes).copied()));
        match all {
            Some(all)
                if 2 * all.len() < members.len() && all.iter().all(|it| members.contains(it)) =>
            {
                cluster[id].stop_ms = UNTIL_HEALED_MS;
                kept.push(id);
                away = all;
            }
            _ => cluster.end_fault(id),
        }
    }
    (kept, away.into_iter().collect())
}
