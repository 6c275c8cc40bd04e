//! Adapts the shares of the rows to the system, and to how far the hunt has got. Pure.

use super::dimensions::Effect;
use super::points::Stage;
use super::rows::{Form, Row};
use super::{Grammar, Knowledge};
use crate::space::fault_admission::intercepts;
use crate::space::profile::Profile;
use harness_case::TestCase;
use nemesis::registry;
use std::collections::BTreeSet;

/// These multiply the share of discovery while it finds events, and that of the work list while it
/// has untried points. With replicas, most bugs need several faults, and the list is much longer.
const DISCOVERY_BOOST: [u64; 2] = [40, 6];
const LIST_BOOST: [u64; 2] = [8, 2];
/// The same while points without an event wait, which are few.
const BROAD_BOOST: [u64; 2] = [16, 12];
/// Crash states find missing syncs much sooner than live power failures, so they keep up.
const RECORDING_BOOST: [u64; 2] = [4, 1];
/// The share of weak moments until so many cases have tried them. They fail soon or never.
const FIRST_WEAK_SHARE: u64 = 24;
const FIRST_WEAK_CASES: u64 = 3;
/// Slow code gets its whole share if it has so many functions.
const FUNCTIONS_FOR_WHOLE_SHARE: u64 = 4;

/// Whether several nodes that get faults have one role, serve clients, or choose a leader.
pub(super) fn has_replicas(case: &TestCase) -> bool {
    let roster = case.roster();
    let victims = roster.victims();
    let roles =
        BTreeSet::from_iter(victims.iter().map(|it| &roster.labels[usize::from(it.0)].role));
    roles.len() < victims.len()
        || victims.len() > 1 && (case.client_nodes() > 1 || case.finds_leader())
}

impl Grammar {
    pub(super) fn boost_of(
        &self,
        row: &Row,
        Knowledge { work_list, profile, .. }: &Knowledge,
        waiting_stage: Option<Stage>,
    ) -> u64 {
        let progress = || work_list.progress(profile.as_ref()?);
        let boosts = match row.form {
            Form::Sweep if waiting_stage.is_some() => BROAD_BOOST,
            Form::Sweep => LIST_BOOST,
            Form::Recording => RECORDING_BOOST,
            _ => return 1,
        };
        if progress().is_none_or(|it| !it.remaining.is_empty()) {
            boosts[usize::from(self.has_replicas)]
        } else {
            1
        }
    }

    pub(super) fn share_of(&self, row: &Row, profile: &Profile, knowledge: &Knowledge) -> u64 {
        let Knowledge { work_list: list, rows, .. } = knowledge;
        let only_slows = |effect: &Effect| match effect {
            Effect::Interception => {
                let mut faults = profile.faults.iter().filter_map(|it| registry::find(it));
                faults.all(|it| !intercepts(it) || it.name == registry::SLOW_CODE.name)
            }
            effect => *effect == Effect::Slowdown,
        };
        let share = row.shares[usize::from(self.has_replicas)];
        match row.form {
            // A short hunt needs a case with faults and a verdict before anything else.
            Form::Discovery if !rows.has_verdict() || !list.has_room_for_discovery() => 0,
            Form::Discovery if list.is_discovering() => {
                share * DISCOVERY_BOOST[usize::from(self.has_replicas)]
            }
            Form::WeakMoments => match profile.weak_moments.first() {
                None => 0,
                // Other replicas make up for a node that loses its copy.
                Some(it) if self.has_replicas && 2 * it.synced_copies > profile.victims => share,
                _ if rows.0.get(row.name).is_some_and(|it| it.cases >= FIRST_WEAK_CASES) => share,
                _ => FIRST_WEAK_SHARE,
            },
            _ if row.faults.iter().flat_map(|it| it.effect).any(only_slows) => {
                let functions = (profile.functions.len() as u64).min(FUNCTIONS_FOR_WHOLE_SHARE);
                (share * functions).div_ceil(FUNCTIONS_FOR_WHOLE_SHARE)
            }
            _ => share,
        }
    }
}
