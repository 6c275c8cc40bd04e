//! Where a run fell short of what was requested: dropped and shortened faults above all.
//!
//! What the user can mend is a warning. A limit of the environment, or of what can be observed, is
//! listed as not tested. A note only says what the run did. All are stored in `warnings.json`, from
//! which a suite takes them.

use super::assertions;
use crate::runner::Recorded;
use crate::verdict::checks::SYNCING;
use crate::verdict::fault_coverage::FaultCoverage;
use crate::verdict::records::ModelResult;
use crate::verdict::watch::Watch;
use checkers::invariants::DeliveryClaim;
use checkers::logins::Rejection;
use checkers::recovery::{Capability, Probes};
use checkers_core::client_error::ClientError;
use checkers_core::crashes::{Incident, Ruling};
use checkers_core::history::model::{Exit, FaultSpan};
use checkers_core::reason::Reason;
use checkers_core::service::Record;
use checkers_core::service::listing::Listing;
use checkers_core::verdict::{Judgement, Verdict};
use harness_case::backends::{Nodes, Site, not_injected};
use harness_case::{TestCase, last_value};
use harness_config::exit::Failure;
use harness_config::terminal::screen;
use harness_store::RunDir;
use harness_store::crash_states::CrashStatesFile;
use nemesis::catalogue::{Entry, fault};
use nemesis::fault::Need;
use nemesis::plan::{longest_mean_ms, main_phase_for_ms};
use nemesis::registry::display_name;
use reports::Warnings;
use std::collections::{BTreeMap, BTreeSet};
use targets_core::child_exits::ChildExits;
use targets_linux::may_have_missed_syncs;

const FILE: &str = "warnings.json";

/// The limits of the site. `dropped` are requested faults that it may not support.
pub(super) fn of_site(site: &Site, dropped: &[&'static Entry]) -> Warnings {
    let (mut found, dropped) = (Warnings::default(), by_reason(dropped.iter().copied(), site));
    found.not_tested(Reason::EnvironmentLimit, site.warning.clone());
    for (why, names) in dropped {
        let text = not_injected(&why, &names);
        found.warn(Reason::Unsupported, [text]);
    }
    found
}

/// What else is known before the run, whatever the timing of its faults.
pub(super) fn of_setup(case: &TestCase, site: &Site) -> Warnings {
    let mut found = Warnings::default();
    found.not_tested(Reason::NoTarget, nothing_to_partition(case));
    found.not_tested(Reason::EffectUnverified, unverified_removals(case));
    found.warn(Reason::ClockAssumption, beyond_clock_bounds(case));
    found.not_tested(Reason::AbsoluteDeadlines, true_deadlines(case, site));
    found.warn(Reason::UnlistedServices, unlisted_services(case, site));
    if let Nodes::Real { deployment, .. } = &site.nodes {
        if case.scenarios().iter().any(nemesis::scenario::Scenario::deletes) {
            found.warn(Reason::PodDeletion, deployment.deletion_warnings());
        }
        let large_keys = "a mounted directory may hold data of earlier runs, so this run uses large, \
                          unique keys (64-bit integers); if none does, set no-data = true in [mounts]";
        let has_mounts = deployment.may_hold_earlier_data() && !deployment.outlives_run();
        found
            .note(Reason::TestData, (has_mounts && !case.is_exec()).then(|| large_keys.to_owned()));
    }
    let spared = "power failures spare the setup; to test it too: --check spare-setup=false";
    let loses_power = case.faults.iter().any(|it| it.needs.contains(&Need::Disk))
        || case.plan.iter().any(|it| it.does.needs().contains(&Need::Disk))
        || case.scenarios().iter().any(|it| it.needs(Need::Disk));
    found.not_tested(
        Reason::EnvironmentLimit,
        (case.has_durable_setup() && loses_power).then(|| spared.to_owned()),
    );
    found.warn(Reason::AssertionsNotCollected, assertions::warning(case));
    found
}

fn unverified_removals(case: &TestCase) -> Option<String> {
    let membership = case.system.configuration?.description.membership.as_ref()?;
    let scenarios = case.scenarios();
    let mut faults = scenarios.iter().flat_map(nemesis::scenario::Scenario::faults);
    let removes = faults.any(|it| it.1.feature == Some(nemesis::registry::Feature::Membership));
    (removes && membership.list.is_none())
        .then(|| "changes of members are unverified: add `list` to [membership]".to_owned())
}

/// A protocol whose default fault is a partition has no default fault on one node.
fn nothing_to_partition(case: &TestCase) -> Option<String> {
    let text = "one node cannot be partitioned, so there are no faults";
    let has_no_faults = case.faults.is_empty() && case.scenarios().is_empty();
    let flags =
        case.description().filter(|_| case.spec.nodes == 1 && has_no_faults)?.description.flags();
    flags.contains(&("faults", "partition")).then(|| text.to_owned())
}

/// Faults that go beyond what the system relies on.
fn beyond_clock_bounds(case: &TestCase) -> Option<String> {
    let option = |name: &str| last_value(&case.options, name);
    let mut beyond = planned_names(case);
    beyond.retain(|name| fault(name).is_some_and(|entry| !entry.bounded_clocks()));
    let (system, interface) = (case.target.system, case.workload.interface);
    let relies = !beyond.is_empty() && system.interface_relies_on_clocks(interface, &option);
    relies.then(|| {
        format!(
            "{} assumes that clocks do not jump, and {} breaks that assumption: a violation may \
             not be a bug",
            case.target.name,
            beyond.join(", ")
        )
    })
}

/// Services that every node still reaches during a partition, so that it may cause no failover.
fn unlisted_services(case: &TestCase, site: &Site) -> Option<String> {
    let Nodes::Real { deployment, .. } = &site.nodes else { return None };
    // The other services of an Antithesis project are its clients.
    if !case.needs(Need::Links) || case.spec.antithesis {
        return None;
    }
    let services = Some(deployment.unlisted_services().join(", ")).filter(|it| !it.is_empty())?;
    Some(format!(
        "partitions do not affect these running services: {services}\nif they coordinate the \
         nodes, a partition causes no failover; add them as [roles.NAME] with clients = false, and \
         also faults = false to exclude them on purpose"
    ))
}

/// Clock faults where a program's absolute deadlines keep to the true clock.
fn true_deadlines(case: &TestCase, site: &Site) -> Option<String> {
    let Nodes::Real { deployment, .. } = &site.nodes else { return None };
    let skews = case.plan.iter().any(|planned| planned.does.needs().contains(&Need::Clock))
        || case.scenarios().iter().any(|scenario| scenario.needs(Need::Clock));
    let calls = "processes that Tribunal did not start";
    (skews && !deployment.translates_deadlines()).then(|| describe_true_deadlines(calls))
}

/// The same for the calls and the nodes that only the run has shown.
pub(super) fn untranslated_deadlines() -> Vec<String> {
    let calls = targets_linux::clock::untranslated_waits();
    let has_unfiltered = calls.contains(targets_linux::clock::UNFILTERED_CONTAINERS);
    let of_programs = "in containers without a seccomp filter, direct system calls and a program \
                       that starts during a clock fault may see the real clock";
    let of_programs = has_unfiltered.then(|| of_programs.to_owned());
    calls.into_iter().map(describe_true_deadlines).chain(of_programs).collect()
}

fn describe_true_deadlines(calls: &str) -> String {
    format!(
        "under clock faults, waits until an absolute time follow the real clock in {calls}, so \
         only the wall clock is skewed there (see \
         docs/reference/faults.md#clocks-of-real-processes)"
    )
}

/// What a pass of `durability` does not say.
pub(super) fn untested_syncing(case: &TestCase, judgements: &[Judgement]) -> Option<String> {
    let has_figure = |it: &Judgement| it.figures.iter().any(|(name, _)| name == SYNCING);
    let remedy = if case.spec.opening { "" } else { "; add --opening, or `power` to --faults" };
    judgements
        .iter()
        .any(|it| it.word() == "valid" && has_figure(it))
        .then(|| format!("whether writes are synced, because the run had no power failure{remedy}"))
}

/// What a pass of `delivery` does not say.
pub(super) fn excused_losses(judgements: &[Judgement]) -> Option<String> {
    let text = "whether the messages that were never delivered are lost, because indeterminate \
                dequeues may have consumed them; a client has to report `fail` if it has sent no \
                acknowledgment";
    let mut figures = judgements.iter().flat_map(|it| &it.figures);
    figures.any(|(name, _)| name == DeliveryClaim::EXCUSED).then(|| text.to_owned())
}

/// A limit of the disks that may be the cause of a violation.
pub(super) fn missed_syncs(verdict: &Verdict, run: &RunDir) -> Option<String> {
    let text = "sync and syncfs could not be intercepted on every node, or in the commands that \
                were executed in containers: if the system relies on them, data that a power \
                failure has lost is not a bug (see docs/design/disk-model.md#limits)";
    let has_lost_power = || CrashStatesFile::read(run).is_some();
    (matches!(verdict, Verdict::Invalid { .. }) && may_have_missed_syncs() && has_lost_power())
        .then(|| text.to_owned())
}

fn requested_length_ms(case: &TestCase) -> Option<u64> {
    case.spec.fault_length.map(|length| length.as_millis() as u64)
}

fn unsupported_sql_forms(history: &checkers_core::history::History) -> BTreeSet<String> {
    let errors = history.events().iter().filter_map(|event| Some(history.text(event.error?)));
    let forms = errors.filter_map(|error| ClientError::parse(error).unsupported_form());
    forms.map(|form| screen::harmless(&form)).collect()
}

fn seconds(ms: u64) -> String {
    format!("{:.1} s", ms as f64 / 1e3)
}

/// Adds planned faults that are shorter than `--fault-length`. Lengths are spread around it by
/// design, which is only a note: a warning that depends on the seed would make CI flaky.
pub(super) fn add_planned_lengths(found: &mut Warnings, case: &TestCase) {
    let Some(requested_ms) = requested_length_ms(case) else { return };
    let lengths = || case.plan.iter().map(|planned| planned.stop_ms - planned.start_ms);
    let Some((shortest, longest)) = lengths().min().zip(lengths().max()) else { return };
    let lasts = match shortest == longest {
        true => seconds(shortest),
        false => format!("{} to {}", seconds(shortest), seconds(longest)),
    };
    let (requested, time_ms) = (seconds(requested_ms), case.spec.time.as_millis() as u64);
    if requested_ms > longest_mean_ms(time_ms) && shortest < requested_ms {
        found.warn(Reason::FaultsShortened, [format!(
            "faults are shortened to {lasts}: a --fault-length of {requested} needs --time {}s or \
             more",
            main_phase_for_ms(requested_ms).div_ceil(1000)
        )]);
    } else if shortest < requested_ms {
        let text = format!("--fault-length is a mean of {requested}: faults last {lasts}");
        found.note(Reason::FaultsShortened, [text]);
    }
}

/// What only the history shows.
pub(super) fn of_history(
    case: &TestCase,
    recorded: &Recorded,
    coverage: FaultCoverage,
) -> Warnings {
    let history = &recorded.history;
    let (model, mut left_out) = (history.model(), BTreeMap::<_, Vec<String>>::new());
    let name = |fault: &FaultSpan| display_name(&fault.name).to_owned();
    for fault in model.faults.iter().filter(|fault| fault.is_left_out) {
        let reason = fault.reason.unwrap_or(Reason::NotInjected);
        left_out.entry((reason, &fault.result)).or_default().push(name(fault));
    }
    let missed = Vec::from_iter(model.faults.iter().filter(|it| it.has_missed_leader).map(name));
    let lasted_ms = BTreeMap::from_iter(model.observed_faults().filter_map(|it| {
        Some((it.id, it.ended?.time_ns.saturating_sub(it.applied?.time_ns) / 1_000_000))
    }));
    let requested = || model.faults.iter().filter(|fault| fault.is_requested);
    let begun = requested().map(|fault| fault.request.replaces.unwrap_or(fault.id)).collect();
    let replaced = requested().filter(|fault| fault.request.replaces.is_some()).count();
    let restarts = model.external_restarts.len();
    let mut found = Warnings::default();
    // A run that was stopped early cuts its faults short, and says so itself.
    if !recorded.interrupted && recorded.violation.is_none() {
        let supervised = "kills were much shorter than --fault-length, because of a supervisor";
        let explain = |text| if restarts == 0 { text } else { supervised.to_owned() };
        found.warn(Reason::FaultsShortened, cut_short(case, &lasted_ms).map(explain));
        found.note(
            Reason::OutOfTime,
            dropped_faults(case, &begun).filter(|_| !case.is_exec() && !case.drops_faults()),
        );
        for (reason, text) in coverage.warnings {
            found.warn(reason, [text]);
        }
    }
    let of_model = ModelResult::all_in(history).last();
    let lenient = of_model.and_then(|(_, it)| checkers_linearizable::program::warning(&it.0));
    found.warn(Reason::LenientModel, lenient);
    found.not_tested(Reason::SettingIgnored, unsupported_sql_forms(history));
    match Rejection::lasting(history) {
        Some(rejection) => found.warn(Reason::CredentialsRejected, [rejection.describe()]),
        None => found.note(
            Reason::CredentialsRejected,
            Rejection::all(history).next().map(|it| it.describe()),
        ),
    }
    let ignored = history.symbols.get(targets_clients::drivers::IGNORES_IF_NONE_MATCH);
    found.warn(Reason::ConditionIgnored, ignored.map(|text| history.text(text).to_owned()));
    let baseline = checkers::audit::RollCall::baseline(history).filter(|it| !it.serving.is_empty());
    let standbys = Vec::from_iter(baseline.into_iter().flat_map(|it| it.errors.into_keys()));
    let text = format!(
        "the recovery of these nodes, which did not serve before the first fault and were taken \
         for standbys: {}",
        standbys.join(", ")
    );
    found.not_tested(Reason::Other, (!standbys.is_empty()).then_some(text));
    found.not_tested(Reason::Other, possible_relapses(case, history));
    let results_with = |reason| {
        let faults = model.faults.iter().filter(|fault| fault.reason == Some(reason));
        BTreeSet::from_iter(faults.map(|it| screen::harmless(&it.result)))
    };
    found.warn(Reason::KeptAnswering, results_with(Reason::KeptAnswering));
    found.not_tested(Reason::EffectUnverified, results_with(Reason::EffectUnverified));
    let stopped = crate::verdict::recovery::stopped_by_damage(case, history).into_iter();
    let excuse = |node| format!("{node} exited after its files were damaged, and need not serve");
    found.note(Reason::DamagedNodeDown, stopped.map(excuse));
    found.note(
        Reason::FaultEndedLate,
        model.faults.iter().filter_map(overrun).max().map(|(_, text)| text),
    );
    let count = |what: &str, count: usize| (count > 0).then(|| format!("{what}: {count}"));
    let what = "faults that were replaced by others, because their nodes were not available";
    found.note(Reason::FaultsReplaced, count(what, replaced));
    let what = "nodes that a supervisor restarted, which ends a kill";
    found.note(Reason::SupervisorRestart, count(what, restarts));
    for ((reason, why), names) in left_out {
        found.note(reason, tally(&format!("faults skipped because {why}"), &names));
    }
    let what = "leader faults that hit a random node because no leader was known, and do not count \
                as observed";
    found.note(Reason::MissedLeader, tally(what, &missed));
    let has_isolated_leader = model.observed_faults().any(|it| it.name == "partition-leader");
    let has_one_leader = model.leaders.windows(2).all(|pair| pair[0].node == pair[1].node);
    let failover = "a failover, because no other node took over while the leader was isolated";
    found.not_tested(
        Reason::Other,
        (case.spec.opening && has_isolated_leader && has_one_leader).then(|| failover.to_owned()),
    );
    let has_isolated_each = model.observed_faults().any(|it| it.name == "partition-node");
    let of_standbys = "a failover to a standby, because an isolation waits for one only if the \
                       leader is known; add [leader] to the system file";
    let may_lack_failover =
        case.spec.opening && has_isolated_each && model.leaders.is_empty() && !standbys.is_empty();
    found.not_tested(Reason::Other, may_lack_failover.then(|| of_standbys.to_owned()));
    add_incidents(&mut found, case, history);
    let unconfirmed = Probes::all_in(history).flat_map(|(_, it)| it.unconfirmed);
    let functions = unconfirmed.filter_map(|it| match it.capability {
        Capability::Function(name) => Some(name),
        _ => None,
    });
    let what = "functions that were too rare to confirm their recovery";
    found.not_tested(Reason::TooFewOperations, tally(what, &Vec::from_iter(functions)));
    let uncompared = Vec::from_iter(Probes::all_in(history).flat_map(|(_, it)| it.uncompared));
    let text = format!(
        "whether these functions fail more often after the faults, because too few of them \
         succeeded before: {}",
        uncompared.join(", ")
    );
    found.not_tested(Reason::TooFewOperations, (!uncompared.is_empty()).then_some(text));
    let listing = Listing::all_in(history).last();
    let what = "values that stayed in the broker until the workers were restarted";
    let redelivered = listing.and_then(|(_, it)| it.after_restart);
    found.warn(Reason::ReplicationLag, count(what, redelivered.unwrap_or(0)));
    found
}

/// What a pass of `recovery` does not say of a node that has gone out of service by itself.
fn possible_relapses(case: &TestCase, history: &checkers_core::history::History) -> Option<String> {
    let nodes = crate::verdict::recovery::expectation(case, history)?.relapsed_nodes(history);
    (!nodes.is_empty()).then(|| {
        format!(
            "whether these nodes stay in service, because they failed for a while without any \
             fault in force: {}",
            Vec::from_iter(nodes).join(", ")
        )
    })
}

/// The exits and logged failures that are no violations, with the first of each kind as an example.
fn add_incidents(found: &mut Warnings, case: &TestCase, history: &checkers_core::history::History) {
    let disk_faults =
        crate::verdict::run_checks::disk_faults(&case.plan, history, &case.node_names());
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for incident in checkers_core::crashes::incidents(history, &disk_faults) {
        let (reason, what) = match (incident.exit, incident.ruling) {
            (Some(_), Ruling::Warning) => {
                (Reason::LateExit, "error exits of supervised nodes that no fault explains")
            }
            (Some(_), Ruling::Note(Reason::SupervisorRestart)) => (
                Reason::SupervisorRestart,
                "exits of supervised nodes, clean or explained by a fault",
            ),
            (Some(_), _) => (Reason::NodeDied, "nodes that exited by themselves or were lost"),
            (None, Ruling::Note(_)) if incident.is_child_exit => {
                (Reason::SupervisorRestart, "error exits of permanent child processes")
            }
            (None, Ruling::Warning) if incident.is_child_exit => (
                Reason::UncaughtException,
                "repeated error exits of a helper process, which ignore-panic can accept",
            ),
            (None, Ruling::Warning) => (
                Reason::UncaughtException,
                "uncaught exceptions or aborts, which ignore-panic can accept",
            ),
            (None, Ruling::Note(_)) => {
                (Reason::UncaughtException, "uncaught exceptions that a fault or a client explains")
            }
            (None, _) => continue,
        };
        groups.entry((reason, what)).or_default().push(incident);
    }
    for ((reason, what), all) in groups {
        let Incident { node, exit, log, ruling, .. } = &all[0];
        let detail = exit.map(|it| &it.death.how).or(log.last()).map_or("", String::as_str);
        let example = screen::harmless_sentence(&format!("{node}: {detail}"));
        let is_warning = *ruling == Ruling::Warning && case.checks().enforces("crashes");
        let add = if is_warning { Warnings::warn } else { Warnings::note };
        add(found, reason, [format!("{what}: {} ({example})", all.len())]);
    }
}

/// Adds the exits of children that cannot be judged. The texts have no counts, so that a hunt can
/// list each once for all cases.
pub(super) fn add_unjudged_child_exits(found: &mut Warnings, children: &ChildExits) {
    for (exit, reason, what) in [
        (
            Exit::Unknown,
            Reason::ChildExitUnknown,
            "these child processes crashed, because the kernel did not report their exit status",
        ),
        (
            Exit::Code(0),
            Reason::SupervisorRestart,
            "these servers stopped on purpose, because they exited with code 0 inside their node",
        ),
    ] {
        let exits = children.iter().filter(|(_, it)| it.exit == exit);
        let programs = exits.map(|(_, it)| screen::harmless(&it.program));
        let programs = Vec::from_iter(BTreeSet::from_iter(programs)).join(", ");
        let text = screen::harmless_sentence(&format!("whether {what}: {programs}"));
        found.not_tested(reason, (!programs.is_empty()).then_some(text));
    }
}

fn tally(what: &str, faults: &[String]) -> Option<String> {
    let names = Vec::from_iter(BTreeSet::from_iter(faults.iter().map(String::as_str))).join(", ");
    (!faults.is_empty()).then(|| format!("{what}: {} ({names})", faults.len()))
}

/// How late a fault has ended, with a sentence about it.
fn overrun(fault: &FaultSpan) -> Option<(u64, String)> {
    let late_ms = fault.heal()?.late_ms?;
    let (id, name, late) = (fault.id, display_name(&fault.name), seconds(late_ms));
    let slow =
        if fault.heal()?.has_waited_for_earlier_step { "an earlier step" } else { "healing it" };
    let text = format!("fault {id} ({name}) ended up to {late} late, because {slow} was slow");
    Some((late_ms, text))
}

/// The planned faults that the run ended before.
fn dropped_faults(case: &TestCase, begun: &BTreeSet<u32>) -> Option<String> {
    let dropped = || case.plan.iter().filter(|planned| !begun.contains(&planned.id));
    let names: BTreeSet<&str> = dropped().map(|planned| display_name(&planned.fault)).collect();
    (!names.is_empty()).then(|| {
        format!(
            "{} of {} planned faults were never requested, because waiting for the cluster between \
             faults used up --time: {}",
            dropped().count(),
            case.plan.len(),
            Vec::from_iter(names).join(", ")
        )
    })
}

/// Faults that began so late that they lasted less than half of their window and of
/// `--fault-length`.
fn cut_short(case: &TestCase, lasted_ms: &BTreeMap<u32, u64>) -> Option<String> {
    let requested_ms = requested_length_ms(case)?;
    let short = case.plan.iter().filter_map(|planned| {
        let wanted_ms = requested_ms.min(planned.stop_ms - planned.start_ms);
        let lasted_ms = *lasted_ms.get(&planned.id)?;
        (lasted_ms < wanted_ms / 2).then_some((lasted_ms, display_name(&planned.fault)))
    });
    let (count, (shortest_ms, name)) = (short.clone().count(), short.min()?);
    Some(format!(
        "faults that began late and were shortened to less than half of --fault-length: {count} \
         (the shortest, {name}, to {}); use fewer kinds of faults or a longer --fault-interval",
        seconds(shortest_ms)
    ))
}

/// Stores them in the run's directory, if there are any.
pub(super) fn write(run: &RunDir, warnings: &Warnings) -> Result<(), Failure> {
    if warnings.is_empty() {
        return Ok(());
    }
    let json = serde_json::to_vec_pretty(warnings);
    run.write(FILE, &json.map_err(|error| Failure::Internal(format!("{FILE}: {error}")))?)
}

/// Those of a stored run.
pub fn read(run: &RunDir) -> Warnings {
    let stored = std::fs::read(run.file(FILE)).ok();
    stored.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

/// Adds the settings that were accepted, and cannot take effect in this run.
pub fn add_ignored_settings(warnings: &mut Warnings, case: &TestCase) {
    let (spec, is_calm) = (&case.spec, case.spec.faults == ["none"] && case.spec.attempt.is_none());
    let is_watched = !case.runs_in_memory() || Watch::for_case(case).is_some();
    let in_file =
        |key| case.system.configuration.is_some_and(|it| it.description.test.contains_key(key));
    let ignored = [
        ("antithesis", in_file("antithesis"), "of a system file"),
        ("fault-interval", is_calm && spec.fault_interval.is_some(), "without random faults"),
        ("fault-length", is_calm && spec.fault_length.is_some(), "without random faults"),
        ("stop-on", !is_watched && spec.stop_on.is_some(), "that is checked only at its end"),
    ];
    let text = |(flag, _, mode)| format!("--{flag} has no effect in a run {mode}");
    warnings.warn(Reason::SettingIgnored, ignored.into_iter().filter(|it| it.1).map(text));
    let text = |f| format!("`{f}` is not retried, because no header gives it an idempotency key");
    warnings.note(Reason::SettingIgnored, case.unsafe_retry().map(text));
    let has_effects = case.system.configuration.is_some_and(|it| it.description.effects.is_some());
    let is_unchecked = has_effects && case.is_exec() && spec.attempt.is_none();
    let text = "[effects] is checked only by `run`, `hunt` and `exec --explore`";
    warnings.not_tested(Reason::SettingIgnored, is_unchecked.then(|| text.to_owned()));
}

/// The names of those faults that the site does not support, by the reason why not.
pub(super) fn by_reason<'a>(
    faults: impl IntoIterator<Item = &'a Entry>,
    site: &Site,
) -> Vec<(String, Vec<&'static str>)> {
    let mut reasons: Vec<(String, Vec<&str>)> = Vec::new();
    for entry in faults {
        let Some(reason) = site.why_not(entry) else { continue };
        match reasons.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, names)) => names.push(entry.name),
            None => reasons.push((reason, vec![entry.name])),
        }
    }
    reasons
}

/// The names of the faults of a plan, each once.
pub(super) fn planned_names(case: &TestCase) -> Vec<String> {
    let mut names: Vec<String> = case.plan.iter().map(|planned| planned.fault.clone()).collect();
    names.sort_unstable();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::cut_short;
    use harness_case::CaseDraft;

    #[test]
    fn a_fault_that_lost_most_of_its_window_is_a_warning() {
        let words = "raft --on sim --faults pause-one --time 30s --fault-length 4s --seed 1";
        let spec = CaseDraft::parse(words.split(' ')).unwrap().resolve().unwrap();
        let case = spec;
        assert_eq!(cut_short(&case, &[(1, 2000), (2, 4000)].into()), None);
        let warning = cut_short(&case, &[(1, 400), (2, 4000)].into()).unwrap();
        assert!(warning.contains(": 1 (the shortest, pause-one, to 0.4 s)"), "{warning}");
    }
}
