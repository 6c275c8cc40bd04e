//! `hunt`, `shrink` and `merge` for runs on real nodes and on simulated programs.

use crate::backends::Selection;
use crate::case::{CaseDraft, random_seed};
use crate::cli::hunt::HuntArgs;
use crate::cli::hunt::HuntFlags;
use crate::cli::invocation::{Action, Invocation};
use crate::cli::{MergeArgs, ShrinkArgs, StopOn};
use crate::config::PartialSpec;
use crate::config::system_file::SystemUnderTest;
use crate::exit::{Ending, Failure};
use crate::real_hunt::attempt::{Observed, RUNS, Runner};
use crate::real_hunt::draw::CaseTemplate;
use crate::real_hunt::journal::{Finding, Journal, Subject, remove_run, store_of};
use crate::real_hunt::minimize::minimize;
use crate::real_hunt::profile::{DEFAULT_FAULTS, validate_faults};
use crate::real_hunt::{Hunt, HuntRequest};
use crate::run::needs;
use crate::run::runner::interrupt::Interrupts;
use crate::search::shard::Shard;
use crate::store::{RunDir, copy_tree};
use crate::terminal::output::{say_json, tell};
use crate::terminal::progress::Progress;
use crate::terminal::screen::{harmless, say};
use crate::terminal::shell;
use crate::verdict::run_checks;
use nix::fcntl::{Flock, FlockArg};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use targets::external::SystemConfig;

/// How long a hunt or a shrink takes at most by default.
pub(super) const TIME_DEFAULT: Duration = Duration::from_secs(600);

const SHORT_SETTLE: Duration = Duration::from_millis(500);

pub(super) fn hunt(
    args: &HuntArgs,
    environment: Option<&Selection>,
    flags: &HuntFlags,
) -> Result<Ending, Failure> {
    if args.time.is_some_and(|time| time.is_zero()) {
        return Err(Failure::Usage("--time 0s is too short for a hunt".to_owned()));
    }
    let words = run_words(args, environment, flags);
    let (request, seed) = request(args, &words, flags)?;
    let system = request.template.options.system;
    let spec = request.template.options.clone().resolve()?;
    needs::check_installed(system, &spec.environment)?;
    spec.install_node_names();
    let description = system.configuration.map(SystemConfig::fingerprint);
    let subject = Subject {
        system: system.target.name.to_owned(),
        flags: words,
        checksum: description.unwrap_or_default(),
        shard: args.shard,
    };
    let (directory, _lock, journal) = open(args, subject, seed)?;
    let interrupts = listen()?;
    let time = args.time.or(args.seeds.is_none().then_some(TIME_DEFAULT));
    let (began, seed) = (Instant::now(), journal.seed);
    let cancelled = || interrupts.interrupted();
    let threads = args.threads.map(usize::from).or(simulated_parallelism(&spec.environment));
    let mut runner = Runner::new(directory.clone(), threads, &cancelled);
    runner.deadline = time.and_then(|time| began.checked_add(time));
    let announce = |text: &str| {
        if !args.json {
            say(text);
        }
    };
    let name = harmless(system.target.name);
    announce(&format!("hunting {name} with seed {seed}, in {}", directory.display()));
    let hunt = Hunt::new(&request, &runner, journal, &announce);
    let mut progress = Progress::new(args.progress);
    std::thread::scope(|scope| {
        let hunting = scope.spawn(|| hunt.run());
        while !hunting.is_finished() {
            progress.line(began.elapsed().as_nanos() as u64, || hunt.journal().progress_line());
            std::thread::sleep(Duration::from_millis(50));
        }
    });
    progress.finish();
    let (journal, failure) = hunt.finish();
    let halted = runner.why_halted().filter(|(_, why)| !why.is_empty());
    if journal.tally.cases == 0
        && halted.is_none()
        && let Some(failure) = failure
    {
        let _ = fs::remove_dir_all(&directory);
        return Err(failure);
    }
    let stored = journal.write(&directory).and_then(|()| journal.write_report(&directory));
    if args.json {
        say_json(&journal.document(&directory));
    } else {
        say(&journal.text(&directory));
    }
    let mut ending = ending_of(&journal, flags.deny_warnings || spec.spec.deny_warnings);
    if let Some((halt, why)) = halted {
        tell(&format!("tribunal: the hunt was stopped: {why}"));
        ending = ending.merge(*halt);
    }
    match failure.or(stored.err()) {
        Some(failure) if ending != Ending::Invalid => return Err(failure),
        failure => failure.iter().for_each(|failure| tell(&format!("tribunal: {failure}"))),
    }
    Ok(if interrupts.interrupted() { ending.merge(Ending::Interrupted) } else { ending })
}

/// A simulated run takes one core, and no load changes its result.
fn simulated_parallelism(environment: &Selection) -> Option<usize> {
    environment.is_simulated().then(|| crate::run::executor::parallelism(environment))
}

fn ending_of(journal: &Journal, denies_warnings: bool) -> Ending {
    if denies_warnings && journal.ending() == Ending::Valid && !journal.warnings.is_empty() {
        tell("tribunal: the hunt has warnings, and --deny-warnings was given");
        return Ending::Unknown;
    }
    journal.ending()
}

/// Validates the command line of a hunt, and gives what its cases have in common.
pub(super) fn options_of(words: &[String]) -> Result<CaseDraft, Failure> {
    let parsed = Invocation::parse_words([&["tribunal".to_owned()], words].concat());
    match parsed.map_err(|error| Failure::Usage(error.to_string()))? {
        Invocation { command: Action::Hunt { args, flags: hunt }, environment, .. }
            if environment.as_ref().is_none_or(|it| !it.is_simulated())
                || SystemUnderTest::find(&args.target)
                    .is_ok_and(|it| it.target.system.is_a_program()) =>
        {
            let words = run_words(&args, environment.as_ref(), &hunt);
            Ok(request(&args, &words, &hunt)?.0.template.options)
        }
        _ => Err(Failure::Usage("`hunt` needs real nodes, such as on = \"local\"".to_owned())),
    }
}

fn listen() -> Result<Interrupts, Failure> {
    Interrupts::listen()
        .map_err(|error| Failure::SetUp(format!("cannot install signal handlers: {error}")))
}

/// What follows `tribunal run` for every case.
fn run_words(args: &HuntArgs, environment: Option<&Selection>, flags: &HuntFlags) -> Vec<String> {
    let mut pinned = super::pins::pinned(&args.pins);
    pinned.run_time = None;
    let mut words = vec![args.target.clone()];
    words.extend(environment.map(|environment| format!("--on={environment}")));
    words.extend(args.bug.as_ref().map(|bug| format!("--bug={bug}")));
    [words, pinned.words(), flags.run_flags.clone()].concat()
}

/// Validates what was asked before anything starts, and gives the seed if there is one.
fn request(
    args: &HuntArgs,
    words: &[String],
    flags: &HuntFlags,
) -> Result<(HuntRequest, Option<u64>), Failure> {
    let mut given = PartialSpec::parse(words)?;
    if given.scenario.is_some() {
        return Err(Failure::Usage(
            "a hunt generates its own scenarios: use `tribunal run`".to_owned(),
        ));
    }
    let faults = given.faults.get_or_insert_with(|| vec![DEFAULT_FAULTS.to_owned()]).clone();
    let seed = args.seed.or(given.seed.flatten());
    let mut options = CaseDraft::load(given.clone())?;
    let of_file = options.system.configuration.iter().flat_map(|it| it.description.test.keys());
    let pinned: BTreeSet<String> =
        of_file.cloned().chain(given.names().into_iter().map(String::from)).collect();
    options.spec.faults = vec!["none".to_owned()];
    (options.spec.seed, options.spec.stop_on) = (None, Some(StopOn::Violation));
    options.spec.events = true;
    if let Some(time) = args.pins.run_time {
        options.spec.time = time;
    }
    let spec = options.clone().resolve()?;
    validate_faults(&spec, &faults)?;
    // Final reads that are repeated until the nodes agree need no fixed wait before them.
    let awaits_nodes = run_checks::requirements(&spec, &[], &spec.checks())
        .is_some_and(|it| it.awaits_convergence && it.awaits_durability);
    let settle_after_steps =
        if awaits_nodes && !pinned.contains("settle") { SHORT_SETTLE } else { options.spec.settle };
    let template =
        CaseTemplate { options, pinned, run_time: args.pins.run_time, settle_after_steps };
    let cases_max = args.seeds.map_or(u64::MAX, |cases| args.shard.share(cases));
    Ok((
        HuntRequest { template, faults, cases_max, stops_on_violation: flags.stop_on.is_some() },
        seed,
    ))
}

fn cannot_use(directory: &Path, error: &std::io::Error) -> Failure {
    Failure::SetUp(format!(
        "{} cannot be used: {error}\nchoose another directory",
        directory.display()
    ))
}

/// Creates a hunt's directory, and keeps other processes out of it.
fn lock(directory: &Path) -> Result<Flock<File>, Failure> {
    let file = fs::create_dir_all(directory).and_then(|()| File::create(directory.join("lock")));
    let file = file.map_err(|error| cannot_use(directory, &error))?;
    Flock::lock(file, FlockArg::LockExclusiveNonblock)
        .map_err(|_| Failure::SetUp(format!("another process is using {}", directory.display())))
}

/// Begins a hunt, or finds the one to go on with.
fn open(
    args: &HuntArgs,
    subject: Subject,
    seed: Option<u64>,
) -> Result<(PathBuf, Flock<File>, Journal), Failure> {
    let store = &args.store.store;
    let is_same_system =
        |it: &Journal| (&it.subject.system, it.subject.shard) == (&subject.system, subject.shard);
    let latest = || {
        let journals =
            Journal::directories(store).into_iter().rev().filter_map(|it| Journal::read(&it).ok());
        let journals: Vec<Journal> = journals.filter(is_same_system).collect();
        let latest = journals.iter().find(|it| it.subject == subject).or(journals.first());
        latest.map(|journal| journal.seed).ok_or_else(|| {
            Failure::Nothing(format!(
                "no hunt to resume for this system and shard in {}",
                store.display()
            ))
        })
    };
    let seed = if args.resume { latest()? } else { seed.unwrap_or_else(random_seed) };
    let Shard { part, of } = subject.shard;
    let shard = if of == 1 { String::new() } else { format!("-shard-{}-of-{of}", part + 1) };
    let directory = store.join("hunts").join(format!("{}-real-{seed}{shard}", subject.system));
    let lock = lock(&directory)?;
    if args.fresh || !Journal::is_in(&directory) {
        let _ = fs::remove_dir_all(directory.join(RUNS));
        return Ok((directory, lock, Journal::new(subject, seed)));
    }
    let journal = Journal::read(&directory)?;
    if journal.subject != subject {
        let why = match journal.subject.flags == subject.flags {
            true => "the system file has changed".to_owned(),
            false => format!("it used different flags: {}", shell::command(&journal.subject.flags)),
        };
        return Err(Failure::Usage(format!(
            "cannot resume the hunt in {} because {why}\nstart over with another seed or --fresh",
            directory.display()
        )));
    }
    Ok((directory, lock, journal))
}

/// Minimizes a stored run, which stays as it is.
pub(super) fn shrink(args: &ShrinkArgs, run: RunDir, budget: Duration) -> Result<Ending, Failure> {
    let mut original = Observed::read(run)?;
    let (spec, name) = (original.spec.clone(), original.run.name());
    // Repetitions read the system's file, which may have moved.
    SystemUnderTest::find(spec.system.argument)?;
    needs::check_installed(spec.system, &spec.environment)?;
    spec.install_node_names();
    // Its steps name nodes, which now have their names.
    original = Observed::read(original.run.clone())?;
    let directory = args.store.store.join("hunts").join(format!("shrink-{}", original.run.time()));
    let (_lock, interrupts, began) = (lock(&directory)?, listen()?, Instant::now());
    let _ = fs::remove_dir_all(directory.join(RUNS));
    let cancelled = || interrupts.interrupted() || args.runs.is_none() && began.elapsed() >= budget;
    let mut runner =
        Runner::new(directory.clone(), simulated_parallelism(&spec.environment), &cancelled);
    runner.repetitions_max = args.runs.unwrap_or(u64::MAX);
    // A run of an earlier release does not say whether its nodes are shared.
    let may_be_shared = spec.environment.argument().is_some() || spec.spec.compose.is_some();
    if original.events.is_exclusive || may_be_shared && original.events.supported_faults.is_empty()
    {
        runner.share_nodes();
    }
    let mut finding = Finding::new(&mut original, &directory)
        .ok_or_else(|| Failure::Nothing(format!("nothing to shrink: {name} is not invalid")))?;
    say(&format!("shrinking {name}, which has {} faults", finding.faults));
    let mut improved = |recipe: &_, observed, rate| {
        let replaced = finding.improve(recipe, observed, rate, &directory);
        replaced.iter().for_each(|run| remove_run(&directory, run));
        // The last write, below, reports what goes wrong.
        let _ = finding.write_scenario(&directory);
    };
    finding.is_minimized = minimize(&runner, &original, &mut improved);
    finding.write_scenario(&directory)?;
    say(&format!("{} runs\n\n{}", runner.repetitions(), finding.text(&directory)));
    let halted = runner.why_halted().filter(|(_, why)| !why.is_empty());
    halted.iter().for_each(|(_, why)| tell(&format!("tribunal: {why}")));
    Ok(Ending::Invalid)
}

/// The hunt in a directory, or the latest one if it is a store.
pub(super) fn hunt_in(directory: &Path) -> Option<PathBuf> {
    Journal::is_in(directory)
        .then(|| directory.to_owned())
        .or_else(|| Journal::directories(directory).pop())
}

/// Joins the hunts of several machines.
pub(super) fn merge(args: &MergeArgs, denies_warnings: bool) -> Result<Ending, Failure> {
    let mut parts = Vec::new();
    for given in &args.folders {
        let directory = hunt_in(given).ok_or_else(|| {
            Failure::Usage(format!(
                "{} does not contain a hunt, unlike the other directories",
                given.display()
            ))
        })?;
        if fs::canonicalize(&directory).ok() == fs::canonicalize(&args.out).ok() {
            return Err(Failure::Usage(format!(
                "--out {} is also one of the hunts to merge",
                args.out.display()
            )));
        }
        parts.push((Journal::read(&directory)?, directory));
    }
    let subjects: Vec<Subject> = parts.iter().map(|(part, _)| part.subject.clone()).collect();
    if let Some(other) = subjects.iter().find(|it| it.system != subjects[0].system) {
        let (one, other) = (harmless(&subjects[0].system), harmless(&other.system));
        return Err(Failure::Usage(format!(
            "cannot merge hunts of different systems, {one} and {other}"
        )));
    }
    let mut merged =
        Journal::new(Subject { shard: Shard::ALL, ..subjects[0].clone() }, parts[0].0.seed);
    let mut findings = Vec::new();
    for (position, (mut part, directory)) in parts.into_iter().enumerate() {
        findings.extend(part.findings.drain(..).map(|it| (it, position, directory.clone())));
        merged.merge_counts(part);
    }
    // A minimized finding explains cases that other shards had no time for.
    findings.sort_by_key(|(finding, ..)| !finding.is_minimized);
    fs::create_dir_all(&args.out).map_err(|error| cannot_use(&args.out, &error))?;
    for (mut finding, position, directory) in findings {
        let from = store_of(&finding.run).map(|store| directory.join(store));
        finding.run =
            format!("{RUNS}/{}-{}", position + 1, finding.run.trim_start_matches("runs/"));
        let to = store_of(&finding.run).map(|store| args.out.join(store));
        if let (None, Some(from), Some(to)) = (merged.add(finding), from, to) {
            copy_tree(&from, &to).map_err(|error| cannot_use(&args.out, &error))?;
        }
    }
    merged.write(&args.out).and_then(|()| merged.write_report(&args.out))?;
    say(&merged.text(&args.out));
    let of = subjects[0].shard.of;
    let missing = (0..of).map(|part| Shard { part, of });
    let missing: Vec<String> = missing
        .filter(|shard| subjects.iter().all(|it| it.shard != *shard))
        .map(|it| it.to_string())
        .collect();
    if missing.is_empty() {
        return Ok(ending_of(&merged, denies_warnings));
    }
    tell(&format!("tribunal: these shards are missing: {}", missing.join(", ")));
    Ok(merged.ending().merge(Ending::Unknown))
}
