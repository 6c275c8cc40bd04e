//! `tribunal replay`: the same run again.
//!
//! A simulated run is the same again, byte for byte, and this command checks it. Of a run on real
//! processes only the schedule of operations and faults is the same; how they interleave is up to
//! the machine.

use crate::cli::ReplayArgs;
use checkers_core::service::Record as _;
use harness_case::CaseDraft;
use harness_case::TestCase;
use harness_case::backends::Selection;
use harness_config::CaseSpec;
use std::path::{Path, PathBuf};
use targets_system_file::SystemConfig;

use harness_config::PartialSpec;
use harness_config::exit::{Ending, Failure, conclude};
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::activity::Activity;
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::{self, say};
use harness_run::runner::interrupt::Interrupts;
use harness_run::trial;
use harness_run::trial::simulated::{Halt, StoredTrial, keep_until};
use harness_run::verdict::records::EvidenceComplete;
use harness_search::strategies::swarm;
use harness_store::{RunDir, RunRecord};
use std::fs;
use std::io::BufRead;
use std::process::ExitCode;
use targets_bundled::catalogue::{Target, all, example};
use targets_core::links::NodeId;

/// What is to be played again.
struct Original {
    case: TestCase,
    /// In words.
    origin: String,
    /// The run that recorded it, if it is stored.
    stored: Option<(RunDir, RunRecord)>,
}

/// Plays a stored run, or the case of a hunt's seed, again: as `--on` says, or where it was.
pub(super) fn replay(args: &ReplayArgs) -> ExitCode {
    let original = match find(args).and_then(|found| found.moved(args, args.on.clone())) {
        Ok(original) => original,
        Err(failure) => return conclude(Err(failure)),
    };
    let is_simulated = original.case.environment.is_simulated();
    if is_simulated && args.rounds > 1 {
        let hint = "a simulated run is deterministic: use rounds with --on local";
        return conclude(Err(Failure::Usage(format!("--rounds: {hint}"))));
    }
    original.case.install_node_names();
    let halt = match halt_of(args, &original.case) {
        Ok(halt) => halt,
        Err(failure) => return conclude(Err(failure)),
    };
    if is_simulated {
        return conclude(replay_simulated(args, &original, halt));
    }
    if args.trace {
        let hint = "only simulated runs can be traced: remove --on local or --trace";
        return conclude(Err(Failure::Usage(format!("--trace: {hint}"))));
    }
    replay_real(args, &original)
}

fn halt_of(args: &ReplayArgs, case: &TestCase) -> Result<Option<Halt>, Failure> {
    let Some(at) = args.until else { return Ok(None) };
    if !case.environment.is_simulated() || !case.system.target.system.is_a_program() {
        let hint = "only your own programs in the simulator can be stopped; see also --trace";
        return Err(Failure::Usage(format!("--until: {hint}")));
    }
    let names = case.node_names();
    let find = |name: &String| {
        let position = names.iter().position(|known| known == name);
        let unknown = || format!("--debug {name}: the nodes are {}", names.join(", "));
        position.map(|at| NodeId(at as u8)).ok_or_else(|| Failure::Usage(unknown()))
    };
    Ok(Some(Halt { at, debugged: args.debug.as_ref().map(find).transpose()? }))
}

impl Original {
    /// With the store and the environment of the replay.
    fn moved(mut self, args: &ReplayArgs, environment: Option<Selection>) -> Result<Self, Failure> {
        self.case.spec.store = args.store.store.clone();
        self.case.move_to(environment.unwrap_or_else(|| self.case.environment.clone()))?;
        Ok(self)
    }
}

fn replay_real(args: &ReplayArgs, original: &Original) -> ExitCode {
    Interrupts::hold_back();
    let Original { case, origin, .. } = original;
    let case = TestCase { origin: Some(origin.clone()), ..case.repeated(args.rounds) };
    say(
        "real processes: the schedule of operations and faults is replayed, but their interleaving \
         is not deterministic\n",
    );
    let run = match case.run_dir() {
        Ok(run) => run,
        Err(failure) => return conclude(Err(failure)),
    };
    case.launch(&run, |site| trial::run_test(&case, &run, site))
}

fn replay_simulated(
    args: &ReplayArgs,
    original: &Original,
    halt: Option<Halt>,
) -> Result<Ending, Failure> {
    let interrupts = Interrupts::for_command()?;
    let (case, store) = (&original.case, &args.store.store);
    // A halted run may wait for the user's debugger.
    let _activity = halt
        .is_none()
        .then(|| Activity::begin(harness_config::terminal::Progress::Auto, "replaying"));
    let (kept, has_halted) =
        keep_until(case, store, &original.origin, (args.trace, halt), Some(&interrupts))?;
    let StoredTrial { run, record, simulated, sentence, report, failures, ending } = &kept;
    say(&record.describe(run));
    let mut next = vec![("report", report.clone())];
    if args.trace {
        next.push(("trace", run.file("trace.txt").display().to_string()));
    }
    if halt.is_some() {
        next.push(("files", run.file("nodes").display().to_string()));
    }
    next.push(("check", record.facts.check_command.clone()));
    next.extend(failures.iter().map(|failure| ("error", failure.to_string())));
    let stopped = match (simulated.recorded.interrupted, has_halted) {
        (false, _) => Stopped::No,
        (true, true) => Stopped::AsPlanned,
        (true, false) => Stopped::ByUser,
    };
    let same = original.stored.as_ref().map(|(before, old)| same_again(before, old, run, stopped));
    if let Some(same) = &same {
        let words = match same {
            Ok(words) | Err(Failure::Internal(words)) => words.clone(),
            Err(other) => other.to_string(),
        };
        next.push(("replay", words));
    }
    say(&screen::closing_of_run(
        &sentence.verdict,
        &sentence.judgements,
        &sentence.stats,
        &simulated.recorded.history,
        &next,
    ));
    if *ending == Ending::Invalid {
        return Ok(*ending);
    }
    let ending = *ending;
    match (same, kept.failures.into_iter().next()) {
        (Some(Err(failure)), _) | (_, Some(failure)) => Err(failure),
        _ => Ok(ending),
    }
}

/// Whether a replay has ended early.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stopped {
    No,
    /// By `--until`, which leaves the beginning of the same history.
    AsPlanned,
    ByUser,
}

/// Whether the replay recorded what the original did; says so in words.
fn same_again(
    before: &RunDir,
    old: &RunRecord,
    run: &RunDir,
    stopped: Stopped,
) -> Result<String, Failure> {
    let name = before.name();
    if !old.facts.simulated {
        return Ok(format!("{name} was recorded on real processes"));
    }
    if stopped == Stopped::ByUser || old.facts.interrupted {
        let which = if stopped == Stopped::ByUser { "this run" } else { &name };
        return Ok(format!("not compared with {name}: {which} was stopped early"));
    }
    let (one, other) = (before.file("history.jsonl"), run.file("history.jsonl"));
    let open = |path: &Path| {
        fs::File::open(path).map(std::io::BufReader::new).map_err(|error| {
            Failure::Usage(format!("{} cannot be opened: {error}", path.display()))
        })
    };
    let version = harness_store::build_id::VERSION;
    // A halted replay has the closing record earlier.
    let [mut left, mut right] = [open(&one)?, open(&other)?].map(|file| {
        file.split(b'\n').filter(|line| !line.as_deref().is_ok_and(is_closing_record)).peekable()
    });
    let same = format!("history.jsonl is identical to that of {name}");
    let mut line = 1_u64;
    let failed = |error| Failure::Usage(format!("the histories cannot be compared: {error}"));
    loop {
        match (left.next().transpose().map_err(failed)?, right.next().transpose().map_err(failed)?)
        {
            (None, None) => return Ok(same),
            (Some(_), None) if stopped == Stopped::AsPlanned => {
                return Ok(format!("until it stopped, {same}"));
            }
            (Some(a), Some(b)) if a == b => {}
            (a, Some(b)) if left.peek().is_none() && b.starts_with(a.as_deref().unwrap_or(&[])) => {
                return Ok(format!(
                    "history.jsonl of {name} is truncated at line {line}; it is identical up to \
                     that line"
                ));
            }
            _ => break,
        }
        line += 1;
    }
    let differs = format!("history.jsonl differs from that of {name} in line {line}");
    if let Some(why) = trial::programs::explain_difference(before, run) {
        return Ok(format!("{differs}; {why}"));
    }
    if old.facts.version != version {
        return Ok(format!("{differs}: it was recorded by version {}", old.facts.version));
    }
    Err(Failure::Internal(format!("{differs}, unless another build of {version} recorded it")))
}

fn is_closing_record(line: &[u8]) -> bool {
    let field = format!(r#""f":"{}""#, EvidenceComplete::NAME);
    str::from_utf8(line).is_ok_and(|it| it.contains(&field))
}

/// The case of a stored run, or of a hunt's seed.
fn find(args: &ReplayArgs) -> Result<Original, Failure> {
    let store = &args.store.store;
    let seed: Option<u64> = args.run.parse().ok();
    let draws = args.target.is_some() || args.bug.is_some();
    let run = match seed {
        Some(seed) if draws => return drawn(args, seed),
        None if draws => {
            return Err(Failure::Usage(format!(
                "--target and --bug require a seed, and {} is not one: a stored run has its own \
                 target and bug",
                args.run
            )));
        }
        // A number may also begin the time of a run; a seed is what it more likely means.
        Some(seed) => match (with_seed(store, seed), RunDir::find(store, &args.run)) {
            (Some(run), _) | (None, Ok(run)) => run,
            (None, Err(_)) => {
                return Err(Failure::Usage(format!(
                    "no simulated run with seed {seed} in {}\nto run the case that a hunt \
                     generates from it: tribunal replay {seed} --target {}",
                    store.display(),
                    example().name
                )));
            }
        },
        None => RunDir::find(store, &args.run)?,
    };
    let (record, case) = stored(&run)?;
    let origin = format!("replayed from {}", run.name());
    Ok(Original { case, origin, stored: Some((run, record)) })
}

/// The record of a stored run, and its specification. Says so if it may differ from what was
/// recorded.
pub(super) fn stored(run: &RunDir) -> Result<(RunRecord, TestCase), Failure> {
    let (mut record, spec) = run.record_and_case()?;
    let Some(spec) = spec else {
        return Err(Failure::Usage(format!(
            "{} was recorded by an earlier version, which did not store the data needed for a \
             replay\nrepeat it with: {}",
            run.name(),
            record.facts.repeat_command
        )));
    };
    if let Some(field) = run.changed_field() {
        return Err(Failure::Usage(format!(
            "{}: \"{field}\" was modified after the run was recorded, so it describes a different \
             run\nundo the change, or start a new run: {}",
            run.file("run.json").display(),
            record.facts.repeat_command
        )));
    }
    mention_other_build(run, &record);
    // In another checkout, the system's programs are beside its file in the current directory.
    if let Some(stored) = &mut record.system
        && stored["folder"].as_str().is_some_and(|it| !Path::new(it).exists())
        && let Ok(current) = harness_config::system_file::load(spec.target.as_ref())
    {
        stored["folder"] = current.folder.to_string_lossy().into();
    }
    let mut case = TestCase::of_stored(&record, Some(spec.clone()))?;
    if case.is_exec() {
        let text = "a stored test command is never executed; to repeat the run";
        return Err(Failure::Usage(format!("{text}: {}", record.facts.repeat_command)));
    }
    if let Some(stored) = case.system.configuration.filter(|it| it.is_redacted) {
        case = with_secrets(&record, &spec, stored).ok_or_else(|| {
            Failure::Usage(format!(
                "{} was stored without its headers and credentials, and its system file is \
                 missing or has changed\nrestore that file, or start a new run: {}",
                run.name(),
                record.facts.repeat_command
            ))
        })?;
    }
    Ok((record, case))
}

/// The stored case with the current system file, if that differs from the stored copy only in what
/// was left out of it.
fn with_secrets(record: &RunRecord, spec: &CaseSpec, stored: &SystemConfig) -> Option<TestCase> {
    let beside_programs =
        stored.folder.join(Path::new(&spec.target).file_name().unwrap_or_default());

    let candidates = [PathBuf::from(&spec.target), beside_programs, stored.folder.clone()];
    candidates.iter().filter(|path| path.exists()).find_map(|path| {
        let system = SystemUnderTest::find(path.to_str()?).ok()?;
        let mut case = CaseDraft { system, spec: spec.clone() }.resolve_unplanned().ok()?;
        case.plan.clone_from(&record.plan);
        case.operations.clone_from(&record.operations);
        (case.description()?.description == stored.description).then_some(case)
    })
}

/// Says so if another version or commit has recorded the run.
pub(super) fn mention_other_build(run: &RunDir, record: &RunRecord) {
    let version = harness_store::build_id::VERSION;
    if record.facts.version != version {
        tell(&format!(
            "tribunal: {} was recorded by version {}, this is version {version}: the replay may \
             differ",
            run.name(),
            record.facts.version
        ));
    }
}

/// The latest simulated run with this seed.
fn with_seed(store: &Path, seed: u64) -> Option<RunDir> {
    let has_seed = |run: &RunDir| {
        run.record().is_ok_and(|record| record.facts.simulated && record.facts.seed == seed)
    };
    RunDir::all(store).into_iter().rev().find(has_seed)
}

/// The case that a hunt without pins draws from this seed.
fn drawn(args: &ReplayArgs, seed: u64) -> Result<Original, Failure> {
    let system = match (&args.target, &args.bug) {
        (Some(target), _) => SystemUnderTest::find_unambiguous(target)?,
        // A planted bug says whose it is, unless two targets have one of that name.
        (None, bug) => {
            let has = |target: &&Target| target.bugs.iter().any(|b| Some(b.name) == bug.as_deref());
            let mut targets = all().filter(has);
            let (target, another) = (targets.next(), targets.next());
            target.filter(|_| another.is_none()).map(SystemUnderTest::bundled).ok_or_else(|| {
                Failure::Usage("--bug requires --target (tribunal list targets)".to_owned())
            })?
        }
    };
    if system.target.system.is_a_program() {
        return Err(Failure::Usage(
            "--target: for an external program, a hunt's cases depend on earlier ones\nreplay \
             the stored run instead of a seed"
                .to_owned(),
        ));
    }
    let given = PartialSpec { bug: Some(args.bug.clone()), ..PartialSpec::default() };
    let case = swarm::draw_case(system, &given, seed)?;
    Ok(Original { case, origin: format!("generated from seed {seed}"), stored: None })
}
