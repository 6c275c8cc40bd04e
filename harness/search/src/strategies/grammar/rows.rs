//! The kinds of cases. A row fixes some dimensions, and an empty list is a hole that is drawn.

use super::dimensions::Effect::{
    Crash, Degradation, Error, Interception, Outage, Slowdown, Stall, TornCrash,
};
use super::dimensions::Span::{
    Brief, Failover, Instant, Long, Outlasting, Partial, Seconds, Throughout, Timeout,
};
use super::dimensions::Trigger::{
    BackgroundEvent, EventInContext, FrequentEvent, Handover, NewLeader, Overlap, RareEvent,
    Recovery,
};
use super::dimensions::Victim::{
    All, Another, Any, Follower, Followers, Leader, LeadersMinority, Marked, Minority, OldLeader,
    Others, Same,
};
use super::dimensions::{Data, Effect, Ending, Load, Span, Trigger, Victim};

pub(super) struct Row {
    pub(super) name: &'static str,
    /// Its share of the CPU time without a replicated role, and with one.
    pub(super) shares: [u64; 2],
    pub(super) form: Form,
    /// A group of faults, which is repeated until the case is long enough.
    pub(super) faults: &'static [Slot],
    pub(super) load: &'static [Load],
    pub(super) data: &'static [Data],
    pub(super) ending: &'static [Ending],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// A run without faults, which looks for more kinds of event.
    Discovery,
    /// It tries points of the work list.
    Sweep,
    Steps,
    /// Crashes where an acknowledged write had the fewest synced copies.
    WeakMoments,
    /// Nodes change their versions or settings one by one.
    Upgrade,
    /// Nodes join and leave one by one.
    Resizing,
    /// Faults between the steps of a user's procedure.
    Procedure,
    /// Its holes ignore the weights, so that every combination of values has a chance.
    UniformSteps,
    /// Its faults are added to a scenario of the corpus.
    Mutation,
    /// Rounds of single calls, with a comparison of views after each.
    Views,
    /// Transactions without faults.
    Contention,
    /// A run without faults, whose crash states are then recovered one by one.
    Recording,
    /// The random plan of `tribunal run`, which alone supports `FAULT@TARGET`.
    Plan,
}

/// A place for faults in a row.
#[derive(Clone, Copy)]
pub(super) struct Slot {
    pub(super) trigger: &'static [Trigger],
    pub(super) delay: &'static [Span],
    pub(super) effect: &'static [Effect],
    pub(super) victim: &'static [Victim],
    pub(super) length: &'static [Span],
    /// The fewest and the most faults in this place.
    pub(super) count: (u64, u64),
}

const fn slot(
    trigger: &'static [Trigger],
    delay: &'static [Span],
    effect: &'static [Effect],
    victim: &'static [Victim],
    length: &'static [Span],
) -> Slot {
    Slot { trigger, delay, effect, victim, length, count: (1, 1) }
}

pub(super) const fn at_once(
    effect: &'static [Effect],
    victim: &'static [Victim],
    length: &'static [Span],
) -> Slot {
    slot(&[Overlap], &[Instant], effect, victim, length)
}

impl Slot {
    pub(super) const fn times(self, fewest: u64, most: u64) -> Self {
        Self { count: (fewest, most), ..self }
    }
}

const fn row(name: &'static str, shares: [u64; 2], faults: &'static [Slot]) -> Row {
    Row { name, shares, form: Form::Steps, faults, load: &[], data: &[], ending: &[] }
}

impl Row {
    const fn under(self, load: &'static [Load], data: &'static [Data]) -> Self {
        Self { load, data, ..self }
    }

    const fn in_form(self, form: Form) -> Self {
        Self { form, ..self }
    }

    /// Whether it is about the rare events of real files, such as those of a recovery.
    pub(super) fn needs_files(&self) -> bool {
        matches!(self.form, Form::Discovery | Form::WeakMoments)
            || self.form == Form::Steps
                && self.faults.iter().any(|it| matches!(it.trigger, [BackgroundEvent | RareEvent]))
    }

    /// Whether `--strategy NAME,-PART` disables it.
    pub(super) fn belongs_to(&self, part: &str) -> bool {
        match part {
            "chains" => self.faults.iter().map(|it| it.count.1).sum::<u64>() > 1,
            "patterns" => self.faults.iter().filter(|it| !it.effect.is_empty()).count() > 1,
            _ => self.name == part,
        }
    }
}

const SOON: &[Span] = &[Instant, Brief, Brief, Partial];
const ONE_NODE: &[Victim] = &[Leader, Leader, Follower, Any];
const STEADY: &[Load] = &[Load::Steady];
const ANY_FAULT: Slot = slot(&[], SOON, &[], &[], &[]);
pub(super) const CRASH_AT_RARE_EVENT: Slot =
    slot(&[BackgroundEvent], &[Instant, Brief], &[Crash], &[Any], &[Instant]);

pub(crate) const DISCOVERY: &str = "discovery";

pub(super) const PLAN: Row = row("plan", [1, 1], &[]).under(STEADY, &[]).in_form(Form::Plan);

#[rustfmt::skip]
pub(super) const ROWS: &[Row] = &[
    row(DISCOVERY, [2, 1], &[]).under(STEADY, &[Data::Growing, Data::Growing, Data::Bulk])
        .in_form(Form::Discovery),
    row("work-list", [20, 8], &[]).in_form(Form::Sweep),
    row("views", [300, 300], &[]).under(STEADY, &[Data::Hot]).in_form(Form::Views),
    row("upgrades", [30, 40], &[]).under(STEADY, &[]).in_form(Form::Upgrade),
    row("members", [30, 40], &[]).under(STEADY, &[]).in_form(Form::Resizing),
    row("procedures", [15, 20], &[]).under(STEADY, &[]).in_form(Form::Procedure),
    row("weak-moments", [2, 1], &[]).in_form(Form::WeakMoments),
    row("chains", [4, 24], &[
        at_once(&[Degradation], &[Leader, Any], &[Throughout]).times(0, 2),
        ANY_FAULT.times(1, 3),
        slot(&[Overlap, Recovery], SOON, &[Outage], &[Leader], &[Failover]).times(0, 1),
    ]),
    row("uniform", [3, 2], &[slot(&[], &[], &[], &[], &[]).times(1, 3)])
        .in_form(Form::UniformSteps),
    row("contexts", [2, 3], &[
        slot(&[EventInContext], SOON, &[Crash, Stall, Error], &[Any], &[]).times(1, 2),
        at_once(&[Outage], &[], &[Failover]),
    ]),
    row("stalls", [0, 8], &[slot(&[FrequentEvent], &[Instant], &[Stall], ONE_NODE, &[Timeout])]),
    row("power-failures", [3, 2], &[
        slot(&[BackgroundEvent], &[Brief], &[TornCrash], &[Any, All], &[Brief]).times(0, 4),
        slot(&[FrequentEvent, Overlap], &[Brief], &[TornCrash], &[Leader, Any, All], &[Brief]),
    ]),
    row("requests", [10, 14], &[at_once(&[Interception], &[All], &[Seconds])]).under(STEADY, &[]),
    // Several functions share the startup of one cluster. Each backlog drains before the next.
    row("backlog", [6, 12], &[
        slot(&[Recovery], &[Partial], &[Slowdown], &[All], &[Seconds]).times(2, 4),
    ]).under(STEADY, &[Data::OneKey]),
    // Each leader is deposed before it has caught the others up.
    row("failovers", [0, 3], &[
        at_once(&[Outage], &[Leader, LeadersMinority], &[Failover]),
        slot(&[NewLeader], SOON, &[Outage, Crash], &[Leader, Leader, OldLeader], &[]).times(0, 3),
    ]),
    // The rest of the cluster fails while a part is away, and nodes return at different times.
    row("lost-quorum", [0, 4], &[
        at_once(&[Outage], &[Leader, Minority, Followers], &[]),
        slot(&[Overlap], SOON, &[Crash], &[Another], &[]).times(0, 1),
        slot(&[Overlap, Overlap, Handover], SOON, &[Crash, Outage], &[Others], &[]),
    ]),
    // A node falls behind, and catches up from peers that may have only what they stored.
    row("catch-up", [0, 7], &[
        at_once(&[Crash, Outage], &[Follower], &[Long]),
        Slot { victim: &[Same], ..CRASH_AT_RARE_EVENT }.times(0, 32),
        slot(&[Handover], &[Partial], &[Crash], &[Others], &[Brief]).times(0, 1),
    ]).under(STEADY, &[]),
    // Peers repair a node that loses data in a crash, which hides the bug. Here they cannot.
    row("quorum-swap", [0, 3], &[
        at_once(&[Crash, Outage], &[Minority], &[Seconds]),
        slot(&[FrequentEvent, RareEvent], &[Partial], &[Crash], &[Another], &[Instant]),
        at_once(&[Crash], &[Others], &[Outlasting]),
    ]).under(&[], &[Data::Wide, Data::ShortLived]),
    row("catch-up-swap", [0, 4], &[
        at_once(&[Crash], &[Marked], &[Long]),
        slot(&[Handover], &[Partial], &[Crash], &[Minority], &[Seconds]),
        slot(&[RareEvent], &[Instant], &[Crash], &[Marked], &[Instant]),
        at_once(&[Crash], &[Others], &[Outlasting]),
    ]).under(&[], &[Data::Wide, Data::ShortLived]),
    row("volume", [2, 1], &[
        at_once(&[Outage], &[Follower], &[Brief, Timeout]),
        CRASH_AT_RARE_EVENT.times(0, 4),
        slot(&[Recovery], &[Seconds], &[], &[], &[]),
    ]).under(&[Load::Heavy], &[Data::Bulk, Data::Wide]),
    Row { ending: &[Ending::QuietAudit], ..row("quiet", [1, 1], &[ANY_FAULT]) },
    row("corpus", [6, 6], &[Slot { effect: &[], length: &[], ..CRASH_AT_RARE_EVENT }.times(1, 6)])
        .in_form(Form::Mutation),
    row("contention", [16, 14], &[]).under(&[Load::Heavy], &[Data::Hot, Data::ShortLived])
        .in_form(Form::Contention),
    row("recording", [16, 1], &[]).under(&[Load::Heavy], &[Data::Hot, Data::Wide])
        .in_form(Form::Recording),
    PLAN,
];
