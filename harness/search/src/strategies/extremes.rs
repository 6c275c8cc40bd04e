//! Cases for what chains leave out with their light load and short faults: heavy contention, and a
//! disk that hangs for longer than leases and sessions last. Pure.

use super::Knowledge;
use super::at_event::{EventStep, cause, least_tried_pair};
use super::draw::{CaseTemplate, Focus};
use crate::case::TestCase;
use crate::search::symptom::Cause;
use nemesis::registry::Verb;
use targets::catalogue::Interface;
use targets::events::{Event, FileOperation};
use targets::seed::Seed;

const CONTENTION_PERCENT: u64 = 25;
const CONTENTION_MS: u64 = 5000;
const CONTENTION_RATE: u32 = 1500;
const HANG_PERCENT: u64 = 7;
const HANG_MS: (u64, u64) = (4000, 12_000);
const HANG_RATE: u32 = 100;
const SPARE_MS: u64 = 30_000;

/// Nothing for most seeds. Neither suits a service that has other users.
pub(super) fn propose(
    template: &CaseTemplate,
    seed: Seed,
    knowledge: &Knowledge,
    known: &[Cause],
) -> Option<TestCase> {
    let is_free = template.run_time.is_none() && !knowledge.profile.as_ref()?.is_exclusive;
    let file = &template.options.system.configuration.filter(|_| is_free)?.description;
    let draw = seed.stream("extremes").below(100);
    if draw < HANG_PERCENT {
        return hanging_disk(template, seed, knowledge, known);
    }
    // A short hunt must not consist of cases without faults.
    let has_faults = !knowledge.coverage.drawn_faults.is_empty();
    let has_transactions = file.interface().is_ok_and(|it| it == Interface::Txn);
    (draw < HANG_PERCENT + CONTENTION_PERCENT && has_faults && has_transactions)
        .then(|| contention(template, seed))?
}

fn contention(template: &CaseTemplate, seed: Seed) -> Option<TestCase> {
    if template.admission.has_fixed_rate() {
        return None;
    }
    let mut draft = template.draw_load(seed, Focus::AllFaults);
    draft.spec.rate = Some(template.scaled(CONTENTION_RATE));
    draft.spec.keys = Some(seed.stream("contention").between(3, 8) as u32);
    template.set_steps(
        &mut draft,
        &format!("wait {CONTENTION_MS}ms; end"),
        CONTENTION_MS + SPARE_MS,
    );
    template.admission.admit(draft).ok()
}

/// Unlike a pause, a sync that hangs leaves the node's timers running.
fn hanging_disk(
    template: &CaseTemplate,
    seed: Seed,
    knowledge: &Knowledge,
    known: &[Cause],
) -> Option<TestCase> {
    let (profile, coverage) =
        (knowledge.profile.as_ref().filter(|it| it.victims > 1)?, &knowledge.coverage);
    let mut stream = seed.stream("hanging disk");
    let is_sync =
        |event: &Event| matches!(event, Event::File { operation: FileOperation::Fsync, .. });
    let (name, action) = least_tried_pair(
        &mut stream,
        (profile, coverage),
        |_, stats| is_sync(&stats.event) && coverage.short_interval_ms(stats).is_some(),
        |action, stats| {
            action == Verb::HOLD.word && !cause(action, Some(stats)).includes_any(known)
        },
    )?;
    let nodes = match profile.has_leader {
        true if profile.selection.excludes(Verb::PAUSE.on_leader) => "a follower",
        true => "the leader",
        false => "",
    };
    let length_ms = stream.spread(HANG_MS.0, HANG_MS.1);
    let step = EventStep {
        stats: &coverage.events[&name],
        skipped: 0,
        nodes,
        within_ms: Some(HANG_MS.0),
        action: &action,
        survivors: "",
        hold_ms: 0,
        length_ms,
    }
    .text();
    let (before_ms, after_ms) = (profile.warm_up_ms, 1000 + 2 * profile.failover_ms);
    let steps =
        format!("wait {before_ms}ms; {step}; wait {length_ms}ms; heal; wait {after_ms}ms; end");
    let mut draft = template.draw_load(seed, Focus::AllFaults);
    draft.spec.rate = Some(HANG_RATE);
    // Many clients wait for the node that hangs.
    draft.spec.clients *= 2;
    template.set_steps(&mut draft, &steps, before_ms + length_ms + after_ms + SPARE_MS);
    template.admission.admit(draft).ok()
}
