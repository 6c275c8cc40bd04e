//! `tribunal matrix`: every planted bug hunted, and the target without one.
//!
//! In the simulated world each bug is hunted several times, from other seeds. On real processes the
//! run that exposes it is made several times, each as a `tribunal run` of its own, because an
//! enclosure belongs to a process.

use super::print_json;
use crate::cli::hunt::MatrixArgs;
use checkers_core::verdict::Verdict;
use harness_case::backends::Selection;
use harness_case::{CaseDraft, TestCase};
use harness_config::PartialSpec;
use harness_config::exit::{Ending, Failure};
use harness_config::shard::Shard;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::say;
use harness_config::terminal::{Progress, progress};
use harness_run::executor::outcome::{CaseOutcome, Violation};
use harness_run::executor::{self, ExecutionError, Output};
use harness_run::runner::interrupt::Interrupts;
use harness_search::execution::runner::Runner;
use harness_search::findings::finding::PANIC;
use harness_search::hunt::Hunt;
use harness_search::output::matrix::{self, Caught, Hunted, MatrixRow, Smaller};
use harness_search::output::matrix_coverage::Coverage;
use harness_search::shrink::{ShrinkBudget, Standing, shrink_in_memory};
use harness_search::state::journal::{self, Journal};
use harness_search::strategies::{self, swarm};
use harness_store::write_whole;
use serde_json::json;
use std::path::Path;
use std::time::{Duration, Instant};
use targets_bundled::catalogue::{PlantedBug, Target, all};
use targets_core::seed::Seed;
use workloads::catalogue::that_fit;

/// Makes the matrix.
pub(super) fn matrix(args: &MatrixArgs) -> Result<Ending, Failure> {
    let environment = &args.on;
    let subjects = subjects(args, environment)?;
    args.write.as_deref().map(read_page).transpose()?;
    let interrupts = Interrupts::for_command()?;
    let cancelled = || interrupts.interrupted();
    let mut maker =
        Maker { args, environment, cancelled: &cancelled, coverage: Coverage::default() };
    let wanted = subjects.iter().map(|one| maker.wanted(*one)).sum();
    let mut rows = Vec::new();
    let made = maker.rows(&subjects, &mut rows);
    let closing = matrix::closing(&rows, wanted, cancelled());
    let whole = made.is_ok() && !closing.interrupted;
    match &args.write {
        Some(path) if whole => write(args, environment, path, &rows, &maker.coverage)?,
        Some(path) => tell(&format!("{} was not modified", path.display())),
        None => {}
    }
    if args.json {
        let mut document = document(args, environment, &rows, &maker.coverage);
        document["whole"] = whole.into();
        print_json(&document)?;
    } else {
        say(&matrix::table(&rows));
        if let Some(text) = maker.coverage.text() {
            say(&text);
        }
        if made.is_ok() {
            say(&closing.text);
        }
    }
    made?;
    Ok(closing.ending())
}

/// What the hunts' seeds are drawn from, if nothing is said.
const SEED_DEFAULT: u64 = 1;

/// How long a hunt may take, if nothing is said.
const TIME_DEFAULT: Duration = Duration::from_secs(60);

/// How long shrinking may take, if nothing is said.
const SHRINK_BUDGET_DEFAULT: Duration = Duration::from_secs(30);

/// Flags that mean nothing on real processes are refused: they would be ignored.
fn elsewhere(args: &MatrixArgs, environment: &Selection) -> Result<(), Failure> {
    let given = [
        ("time", args.time.is_some()),
        ("seed", args.seed.is_some()),
        ("each-interface", args.each_interface.is_some()),
        ("shrink", args.shrink.is_some()),
        ("shrink-budget", args.shrink_budget.is_some()),
        ("threads", args.threads.is_some()),
    ];
    match given.iter().find(|(_, given)| *given && !environment.is_simulated()) {
        None => Ok(()),
        Some((flag, _)) => Err(Failure::Usage(format!(
            "--{flag} applies only with --on sim: real runs use each bug's `exposed_by` flags \
             (tribunal show TARGET)"
        ))),
    }
}

/// What one row is about.
#[derive(Clone, Copy)]
struct Subject {
    system: SystemUnderTest,
    bug: Option<&'static PlantedBug>,
    variant: Option<Variant>,
}

/// A further way to try a target without a bug. Nobody may be accused in it.
#[derive(Clone, Copy)]
enum Variant {
    /// With this workload, of a further interface.
    Workload(&'static str),
    /// With this option, under which a target keeps the claim that it breaks by design.
    Setting(&'static str),
}

impl Subject {
    /// Whether every hunt is to find something: a planted bug, or a design that breaks its claim.
    fn is_wrong(self) -> bool {
        self.variant.is_none() && (self.bug.is_some() || self.system.target.breaks_claim.is_some())
    }
}

/// The workload that shows most of each interface of a target but the first.
fn other_workloads(target: &Target) -> impl Iterator<Item = &'static str> {
    let mut workloads = that_fit(target);
    workloads.dedup_by_key(|workload| workload.interface);
    workloads.into_iter().skip(1).map(|workload| workload.name)
}

/// Who is tried: every target with every planted bug, then without one.
fn subjects(args: &MatrixArgs, environment: &Selection) -> Result<Vec<Subject>, Failure> {
    elsewhere(args, environment)?;
    if args.time.is_some_and(|time| time.is_zero()) {
        return Err(Failure::Usage("--time 0s is too short for a hunt: use at least 1s".into()));
    }
    if args.shrink != Some(0) && args.shrink_budget.is_some_and(|time| time.is_zero()) {
        let text = "--shrink-budget 0s is too short: use at least 1s, or --shrink 0";
        return Err(Failure::Usage(text.into()));
    }
    let systems: Vec<SystemUnderTest> = match &args.target {
        Some(name) => vec![SystemUnderTest::find_unambiguous(name)?],
        None if !args.bug.is_empty() => {
            let name = &args.bug[0];
            let has = |target: &&Target| target.bugs.iter().any(|bug| bug.name == name);
            let whose = all().find(has).map_or("TARGET", |target| target.name);
            return Err(Failure::Usage(format!(
                "--bug requires a target, as in tribunal matrix {whose} --bug {name}"
            )));
        }
        None => all().map(SystemUnderTest::bundled).collect(),
    };
    let mut subjects = Vec::new();
    for system in systems {
        if environment.is_simulated() {
            refuse_programs(system)?;
        }
        let spec = harness_config::CaseSpec { on: environment.to_string(), ..Default::default() };
        CaseDraft { system, spec }.configure()?;
        let target = system.target;
        let subject = |bug, variant| Subject { system, bug, variant };
        if args.bug.is_empty() {
            subjects.extend(target.bugs.iter().map(|bug| subject(Some(bug), None)));
        }
        for name in &args.bug {
            subjects.push(subject(Some(harness_case::bug(target, name)?), None));
        }
        if args.bug.is_empty() && args.correct != Some(0) {
            subjects.push(subject(None, None));
            if target.breaks_claim.is_some() && environment.is_simulated() {
                // To find a planted bug under this option proves nothing unless it is sound.
                let setting = exposing(target.bugs.first(), "--set").map(Variant::Setting);
                subjects.extend(setting.map(|setting| subject(None, Some(setting))));
            }
        }
        if args.each_interface.is_some_and(|cases| cases > 0) && target.breaks_claim.is_none() {
            let workloads = other_workloads(target).map(Variant::Workload);
            subjects.extend(workloads.map(|workload| subject(None, Some(workload))));
        }
    }
    Ok(subjects)
}

/// The command that makes the same matrix.
fn command(args: &MatrixArgs, on: &Selection) -> String {
    let target = args.target.as_ref().map_or(String::new(), |target| format!(" {target}"));
    let bugs = args.bug.iter().map(|bug| format!(" --bug {bug}")).collect::<String>();
    let hunts = args.hunts;
    let time = args.time.unwrap_or(TIME_DEFAULT).as_secs_f64();
    let correct = args.correct.map_or_default(|cases| format!(" --correct {cases}"));
    let each = args.each_interface.map(|cases| format!(" --each-interface {cases}"));
    let correct = correct + &each.unwrap_or_default();
    match on.is_simulated() {
        true => format!(
            "tribunal matrix{target}{bugs} --on {on} --hunts {hunts} --time {time}s{correct} --seed {}",
            args.seed.unwrap_or(SEED_DEFAULT)
        ),
        false => {
            format!("tribunal matrix{target}{bugs} --on {on} --hunts {hunts}{correct}")
        }
    }
}

fn document(
    args: &MatrixArgs,
    on: &Selection,
    rows: &[MatrixRow],
    coverage: &Coverage,
) -> serde_json::Value {
    let (name, command) = (on.backend.name(), command(args, on));
    json!({ "on": name, "command": command, "rows": rows, "coverage": coverage })
}

/// What stands on the page. Read before anything is tried too: a page that cannot be had is
/// refused then and not after hours.
fn read_page(path: &Path) -> Result<String, Failure> {
    let refused = |error: &dyn std::fmt::Display| {
        Failure::Usage(format!("--write {}: {error}", path.display()))
    };
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    if folder.is_some_and(|folder| !folder.is_dir()) {
        return Err(refused(&"no such directory"));
    }
    match std::fs::read_to_string(path) {
        Ok(page) => Ok(page),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(String::new()),
        Err(error) => Err(refused(&error)),
    }
}

/// Writes the whole matrix onto the page, and beside it. One that is not whole would stand there
/// as if it were.
fn write(
    args: &MatrixArgs,
    environment: &Selection,
    path: &Path,
    rows: &[MatrixRow],
    coverage: &Coverage,
) -> Result<(), Failure> {
    let on = environment.backend.name();
    let table = matrix::markdown(rows, on, &command(args, environment));
    let text = format!("{table}\n{}", coverage.text().unwrap_or_default());
    write_whole(path, matrix::on_page(&read_page(path)?, on, &text).as_bytes())?;
    let json = serde_json::to_vec_pretty(&document(args, environment, rows, coverage))
        .map_err(|error| Failure::Internal(error.to_string()))?;
    write_whole(&path.with_extension(format!("{on}.json")), &json)
}

struct Maker<'a> {
    args: &'a MatrixArgs,
    environment: &'a Selection,
    cancelled: &'a (dyn Fn() -> bool + Sync),
    coverage: Coverage,
}

impl Maker<'_> {
    /// Makes one row after the other, as far as it comes.
    fn rows(&mut self, subjects: &[Subject], rows: &mut Vec<MatrixRow>) -> Result<(), Failure> {
        for subject in subjects {
            if (self.cancelled)() {
                break;
            }
            let row = match self.environment.is_simulated() {
                true => self.simulated(*subject)?,
                false => self.local(*subject)?,
            };
            if self.args.progress != Progress::None {
                let found = row.caught().count();
                tell(&format!("{}: found {found} of {}", row.name(), row.hunts.len()));
            }
            rows.push(row);
        }
        Ok(())
    }

    /// How many hunts, or runs on real processes, there are to be for this bug.
    fn wanted(&self, subject: Subject) -> u64 {
        let hunts = self.args.hunts.into();
        match (self.environment.is_simulated(), subject.bug) {
            (_, None) if subject.is_wrong() => hunts,
            (true, Some(_)) => hunts,
            (true, None) => 1,
            (false, Some(bug)) if simulated_only(bug.exposed_by) => 0,
            (false, Some(_)) => hunts,
            (false, None) => self.args.correct.unwrap_or(hunts),
        }
    }

    /// Hunts in the simulated world.
    fn simulated(&mut self, subject: Subject) -> Result<MatrixRow, Failure> {
        let mut hunts: Vec<Hunted> = Vec::new();
        for number in 0..self.wanted(subject) {
            if (self.cancelled)() {
                break;
            }
            let Some((mut hunted, found)) = self.hunt(subject, number)? else { break };
            let shrunk = hunts.iter().filter_map(|hunt| hunt.caught.as_ref()?.shrunk.as_ref());
            let shrink = self.args.shrink.unwrap_or(1) as usize;
            let wanted = shrunk.count() < shrink && subject.is_wrong();
            if let (Some(caught), Some(run)) = (&mut hunted.caught, found)
                && wanted
            {
                caught.shrunk = self.shrink(run, &caught.checker)?;
            }
            hunts.push(hunted);
        }
        let arguments = subject.variant.map(|variant| match variant {
            Variant::Workload(name) => format!("--workload {name}"),
            Variant::Setting(option) => format!("--set {option}"),
        });
        Ok(row(subject, arguments.as_deref(), hunts))
    }

    /// One hunt, and the run it found. Nothing if the user ended it before it came to anything: it
    /// has missed nothing.
    fn hunt(
        &mut self,
        subject @ Subject { system, bug, variant }: Subject,
        number: u64,
    ) -> Result<Option<(Hunted, Option<TestCase>)>, Failure> {
        let target = system.target;
        let name = bug.map_or("(none)", |bug| bug.name);
        let correct = !subject.is_wrong();
        let seed = self.args.seed.unwrap_or(SEED_DEFAULT);
        let seed = Seed(seed).stream(&format!("hunt {number} {name}")).draw() >> 11;
        let (workload, options, cases) = match variant {
            Some(Variant::Workload(name)) => (Some(name), Vec::new(), self.args.each_interface),
            Some(Variant::Setting(option)) => (None, vec![option.to_owned()], self.args.correct),
            // A mistake in serving locks shows to nobody who reads registers.
            None => (exposing(bug, "--workload"), Vec::new(), self.args.correct),
        };
        let given = PartialSpec {
            on: Some(self.environment.to_string()),
            bug: Some(bug.map(|bug| bug.name.to_owned())),
            workload: workload.map(str::to_owned),
            options: Some(options),
            ..PartialSpec::default()
        };
        let draft = CaseDraft::merge(system, given.clone())?;
        let strategy = strategies::create(None, &draft, &draft.clone().resolve()?, &given)?;
        let threads = self.args.threads.map(usize::from);
        let mut runner = Runner::new(Default::default(), self.environment, threads, self.cancelled);
        runner.deadline =
            (!correct).then(|| Instant::now() + self.args.time.unwrap_or(TIME_DEFAULT));
        let cases_max = if correct { cases.unwrap_or(CORRECT_CASES) } else { u64::MAX };
        let hunt = Hunt {
            strategy: &*strategy,
            runner: &runner,
            cases_max,
            stops_on_violation: !correct,
            known_cases: &[],
            corpus: None,
            store: None,
        };
        let hunted = journal::Subject {
            system: target.name.to_owned(),
            flags: Vec::new(),
            checksum: 0,
            shard: Shard::ALL,
            build: Some(String::new()),
        };
        let mut progress = progress::Progress::new(self.args.progress);
        progress.phase(name, 0);
        let (ended, failure) = hunt.run(Journal::new(hunted, seed), progress, &|_| {});
        failure.map_or_else(|| ended.conclude(false), Err)?;
        if bug.is_none() {
            self.coverage.add(target, &ended.tally);
        }
        let finding = ended.findings.iter().find(|finding| !finding.harness_panicked);
        if finding.is_none() && (self.cancelled)() {
            return Ok(None);
        }
        let caught = finding.as_ref().map(|finding| Caught {
            checker: finding.checker.clone(),
            evidence_ops: finding.evidence_ops,
            words: finding.words.clone(),
            shrunk: None,
        });
        let hunted = Hunted {
            seed,
            runs: ended.tally.cases,
            simulated_ns: Some(ended.tally.simulated_ns),
            wall_ms: ended.wall_ms,
            caught,
        };
        let run =
            finding.map(|finding| swarm::draw_case(system, &given, finding.seed)).transpose()?;
        Ok(Some((hunted, run)))
    }

    /// Makes a finding small; one that panicked stays as it is.
    fn shrink(&self, run: TestCase, checker: &str) -> Result<Option<Smaller>, Failure> {
        if checker == PANIC {
            return Ok(None);
        }
        let time = self.args.shrink_budget.unwrap_or(SHRINK_BUDGET_DEFAULT);
        let shrunk = shrink_in_memory(
            run,
            Some(checker),
            ShrinkBudget::within(time),
            self.cancelled,
            &mut |_| {},
        );
        if (self.cancelled)() {
            // Not as small as it gets, whatever came of it.
            return Ok(None);
        }
        let shrunk = shrunk?;
        let evidence_ops = match &shrunk.best.judgement.verdict {
            Verdict::Invalid { evidence } => evidence.len(),
            _ => return Err(Failure::Internal("the shrunk run is not a violation".to_owned())),
        };
        let Standing { operations, faults, runs, .. } = shrunk.after;
        Ok(Some(Smaller { operations, faults, evidence_ops, runs }))
    }

    /// Makes the run that exposes the bug, as often as asked for, on real processes.
    fn local(&self, subject @ Subject { system, bug, .. }: Subject) -> Result<MatrixRow, Failure> {
        let target = system.target;
        let without = || target.breaks_claim.unwrap_or_else(|| correct_local(target));
        let given = bug.map_or_else(without, |bug| bug.exposed_by);
        if simulated_only(given) {
            let skipped = Some("simulation only".to_owned());
            return Ok(MatrixRow { skipped, ..row(subject, Some(given), Vec::new()) });
        }
        let mut hunts = Vec::new();
        for seed in 1..=self.wanted(subject) {
            if (self.cancelled)() {
                break;
            }
            let flags = [system.argument].into_iter().chain(given.split_whitespace());
            let mut options = CaseDraft::parse(flags)?;
            options.spec.on = self.environment.to_string();
            options.spec.bug = bug.map(|bug| bug.name.to_owned());
            options.spec.seed = Some(seed);
            match self.run_once(&options.resolve()?)? {
                Some(hunted) => hunts.push(hunted),
                None => break,
            }
        }
        Ok(row(subject, Some(given), hunts))
    }

    /// One run on real processes. Nothing if the user ended it.
    fn run_once(&self, spec: &TestCase) -> Result<Option<Hunted>, Failure> {
        let seed = spec.seed.0;
        let words = spec.portable_words().split_off(1);
        let lost = |why: &dyn std::fmt::Display| {
            Failure::ControlLost(format!("tribunal {}: {why}", words.join(" ")))
        };
        let store = &self.args.store.store.join("matrix").join(seed.to_string());
        let begin = Instant::now();
        let output = Output::Logged { store, log: "log.txt" };
        let execution = match executor::execute(spec, output, self.cancelled) {
            Ok(execution) => execution,
            Err(_) if (self.cancelled)() => return Ok(None),
            Err(error @ ExecutionError::Exited { .. }) => return Err(lost(&error)),
            Err(error) => return Err(error.into()),
        };
        let wall_ms = begin.elapsed().as_millis() as u64;
        let caught = match (execution.ending, execution.tried.map(|tried| tried.outcome)) {
            // For a user's system, exit code 0 would read as a pass although nothing was decided.
            (Ending::Unknown, _) if spec.system.configuration.is_some() => {
                return Err(lost(&format!("the verdict is unknown; see {}", store.display())));
            }
            (Ending::Valid | Ending::Unknown, _) => None,
            (Ending::Interrupted, _) => return Ok(None),
            (Ending::FaultsRemain, _) => return Err(lost(&"faults may remain: tribunal heal")),
            (Ending::Invalid, Some(CaseOutcome::Violation(found))) => {
                let Violation { checker, evidence_ops, .. } = found;
                Some(Caught { checker, evidence_ops, words, shrunk: None })
            }
            (Ending::Invalid, _) => {
                return Err(lost(&"the exit code is 1, but verdict.json contains no violation"));
            }
        };
        Ok(Some(Hunted { seed, runs: 1, simulated_ns: None, wall_ms, caught }))
    }
}

/// The value of this flag in the run that exposes a bug, if it has the flag.
fn exposing(bug: Option<&PlantedBug>, flag: &str) -> Option<&'static str> {
    let mut words = bug?.exposed_by.split_whitespace();
    words.find(|word| *word == flag)?;
    words.next()
}

/// Whether the run that exposes a bug is one of the simulated world.
fn simulated_only(exposed_by: &str) -> bool {
    exposed_by.contains("--on sim")
}

/// Cases of the correct target, if nothing else is asked for.
const CORRECT_CASES: u64 = 10_000;

/// What a correct target has to bear on real processes: everything, but for clocks that jump if it
/// relies on them.
fn correct_local(target: &Target) -> &'static str {
    match target.system.relies_on_clocks(&|_| None) {
        false => "--faults all --time 60s",
        true => "--faults partition,clients,kill,pause,links,clock-rate-all --time 60s",
    }
}

fn row(
    subject @ Subject { system, bug, .. }: Subject,
    arguments: Option<&str>,
    hunts: Vec<Hunted>,
) -> MatrixRow {
    MatrixRow {
        target: system.target.name.to_owned(),
        bug: bug.map(|bug| bug.name.to_owned()),
        breaks_claim: bug.is_none() && subject.is_wrong(),
        arguments: arguments.map(str::to_owned),
        skipped: None,
        hunts,
    }
}

/// Refuses a user's program, and says what can test it.
fn refuse_programs(system: SystemUnderTest) -> Result<(), Failure> {
    if !system.target.system.is_a_program() {
        return Ok(());
    }
    let file = harness_config::terminal::shell::quoted(system.argument);
    Err(Failure::Usage(format!(
        "{file} describes an external program, and `tribunal matrix` simulates only bundled \
         systems\nfor one run on real processes: tribunal run {file}\nfor a search: tribunal hunt \
         {file}"
    )))
}
