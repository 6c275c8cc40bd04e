//! `tribunal hunt`: validates the settings, opens the journal, and runs the search.

use crate::cli::exec::ExploreFlags;
use crate::cli::hunt::HuntArgs;
use crate::cli::invocation::{Action, Invocation};
use crate::stored_hunt;
use checkers_core::reason::Reason;
use harness_case::backends::Selection;
use harness_case::{CaseDraft, TestCase, random_seed};
use harness_config::PartialSpec;
use harness_config::exit::{Ending, Failure};
use harness_config::shard::Shard;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::output::{say, say_json, tell};
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::harmless;
use harness_config::terminal::shell;
use harness_config::values::StopOn;
use harness_run::needs;
use harness_run::runner::interrupt::Interrupts;
use harness_search::execution::runner::Runner;
use harness_search::findings::known::{KnownFinding, changed_settings};
use harness_search::findings::{known_directory, known_file};
use harness_search::hunt::Hunt;
use harness_search::state::corpus_directory::CorpusDirectory;
use harness_search::state::directory;
use harness_search::state::journal::{Journal, Subject};
use harness_search::strategies::explore::Explorer;
use harness_search::strategies::{self, Strategy};
use harness_store::build_id;
use nemesis::plan::MIN_MAIN_PHASE_MS;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use targets_system_file::SystemConfig;

const ONLY_FOR_RUN: [&str; 9] = [
    "faults",
    "fault-interval",
    "fault-length",
    "scenario",
    "time",
    "seed",
    "store",
    "progress",
    "json",
];

/// How long a hunt or a shrink takes at most by default.
pub(super) fn default_time(case: &TestCase) -> Duration {
    Duration::from_secs(if case.runs_in_memory() { 60 } else { 600 })
}

/// A hunt whose settings are valid.
pub(super) struct Settings {
    given: PartialSpec,
    /// What all cases have in common.
    base: TestCase,
    /// Of the system's file, before a backend or a setting has changed the description.
    checksum: u32,
    pub(super) strategy: Box<dyn Strategy>,
    stops_on_violation: bool,
    cases_max: u64,
    known: Vec<KnownFinding>,
    /// Says that the directory of `--known` does not exist.
    absent_known_note: Option<String>,
    /// What the runs of their scenarios take from the hunt.
    system: SystemUnderTest,
    common: PartialSpec,
    pub(super) warnings: Vec<String>,
}

pub(super) fn hunt(args: &HuntArgs) -> Result<Ending, Failure> {
    search(args, &Settings::new(args)?)
}

pub(super) fn search(args: &HuntArgs, settings: &Settings) -> Result<Ending, Failure> {
    let Settings { base, stops_on_violation, cases_max, .. } = settings;
    needs::check_installed(base.system, &base.environment)?;
    base.install_node_names();
    let (path, new) = settings.locate(args)?;
    let corpus =
        args.corpus.as_ref().map(|it| CorpusDirectory::open(it, &new.subject)).transpose()?;
    let _lock = directory::lock(&path)?;
    let (mut journal, note) = settings.open(args, &path, new)?;
    settings.warnings.iter().for_each(|it| _ = journal.add_warning(Reason::SettingIgnored, it));
    journal.accepted_codes.clone_from(&base.spec.accept_warnings);
    journal.set_known(&settings.known);
    let record_notes = corpus.as_ref().map_or_default(|it| it.read_findings(&mut journal));
    let notes = note.into_iter().chain(record_notes).chain(settings.absent_known_note.clone());
    let notes = Vec::from_iter(notes);
    // An exploration tries the steps of its known findings anyway.
    let known_cases =
        if base.is_exec() { Vec::new() } else { settings.rechecked_cases(&mut journal) };
    journal.start();
    journal.write(&path).map_err(|failure| Failure::SetUp(failure.to_string()))?;

    let interrupts = Interrupts::for_command()?;
    let cancelled = || interrupts.interrupted();
    let threads = args.threads.map(usize::from);
    let mut runner = Runner::new(path.clone(), &base.environment, threads, &cancelled);
    let time = args.time.or(args.seeds.is_none().then(|| default_time(base)));
    runner.deadline = time.and_then(|time| Instant::now().checked_add(time));
    let announce = |text: &str| (!args.json).then_some(text).into_iter().for_each(say);
    let name = harmless(base.target.name);
    announce(&match base.is_exec() {
        true => format!("exploring the calls of a test of {name}, in {}", path.display()),
        false => format!("hunting {name} with seed {}, in {}", journal.seed, path.display()),
    });
    notes.iter().for_each(|note| announce(&format!("NOTE: {note}")));
    let keys = base.system.configuration.iter().flat_map(|it| it.description.test.keys());
    // It is no warning, since the same file also serves `run`.
    let unused = Vec::from_iter(keys.map(String::as_str).filter(|key| ONLY_FOR_RUN.contains(key)));
    if !unused.is_empty() && !base.is_exec() {
        let unused = unused.join(", ").replace("faults", "faults (except its exclusions)");
        announce(&format!("NOTE: a hunt ignores these keys of [test]: {unused}"));
    }
    let hunt = Hunt {
        strategy: &*settings.strategy,
        runner: &runner,
        cases_max: *cases_max,
        stops_on_violation: *stops_on_violation,
        known_cases: &known_cases,
        store: Some(&args.store.store),
        corpus: corpus.as_ref(),
    };
    let (mut journal, mut failure) = hunt.run(journal, Progress::new(args.progress), &announce);

    let halted = runner.why_halted().filter(|(_, why)| !why.is_empty());
    if let Some(failure) = failure.take_if(|_| journal.tally.cases == 0 && halted.is_none()) {
        directory::remove_unused(&path);
        return Err(failure);
    }
    let why = halted.map(|(_, why)| why.clone()).or(failure.as_ref().map(Failure::to_string));
    journal.incomplete = why.map(|why| format!("the hunt was stopped: {why}"));
    journal.is_unfinished = cancelled();
    if let Some(Err(why)) = corpus.as_ref().map(|it| it.write_findings(&journal)) {
        journal
            .add_warning(Reason::NotSaved, &format!("the record of findings was not saved: {why}"));
    }
    let failure = failure.or(journal.write(&path).and_then(|()| journal.write_report(&path)).err());
    announce(&journal.text(&path));
    if cancelled() && !base.is_exec() {
        announce("the hunt was interrupted; continue it with --resume");
    }
    if args.json {
        let has_time_left = runner.deadline.is_some_and(|it| Instant::now() < it);
        let endings = [
            (journal.incomplete.is_some(), "broken"),
            (*stops_on_violation && journal.new_findings().next().is_some(), "found"),
            (cancelled(), "cancelled"),
            (journal.position >= *cases_max || base.is_exec() && has_time_left, "cases"),
        ];
        let pinned =
            PartialSpec { on: None, bug: None, seed: None, ..settings.given.clone() }.words();
        let mut document = journal.document(&path);
        document["ended"] = json!(endings.iter().find(|it| it.0).map_or("time", |it| it.1));
        document["pinned"] = json!(as_hunt_flags(&pinned));
        (document["bug"], document["notes"]) = (json!(base.spec.bug), json!(notes));
        document["headline"] = json!(journal.headline());
        document["threads"] = json!(runner.capacity.limit());
        say_json(&document);
        halted.iter().for_each(|(_, why)| tell(&format!("tribunal: the hunt was stopped: {why}")));
    }
    let ending = journal.conclude(args.deny_warnings || base.spec.deny_warnings)?;
    let ending = halted.map_or(ending, |(halt, _)| ending.merge(*halt));
    match failure {
        Some(failure) if ending != Ending::Invalid => return Err(failure),
        failure => failure.iter().for_each(|failure| tell(&format!("tribunal: {failure}"))),
    }
    Ok(if cancelled() { ending.merge(Ending::Interrupted) } else { ending })
}

/// Validates the command line of a hunt, and gives what its cases have in common.
pub(super) fn validate(words: &[String]) -> Result<CaseDraft, Failure> {
    let parsed = Invocation::parse_words([&["tribunal".to_owned()], words].concat());
    match parsed.map_err(|error| Failure::Usage(error.to_string()))?.command {
        Action::Hunt(args) => Ok(Settings::new(&args)?.base.draft()),
        _ => Err(Failure::Internal(format!("not a hunt: {}", shell::command(words)))),
    }
}

/// The settings before and after `--`.
fn given_settings(args: &HuntArgs) -> Result<PartialSpec, Failure> {
    let reads = args.reads.as_ref().map(|reads| format!("reads={reads}"));
    let own = PartialSpec {
        target: Some(args.target.clone()),
        on: args.on.as_ref().map(Selection::to_string),
        coverage: args.coverage.then_some(true),
        disk_model: args.disk_model.map(Some),
        bug: args.bug.clone().map(Some),
        seed: args.seed.map(Some),
        workload: args.workload.clone(),
        nodes: args.nodes,
        services: args.nodes.map(|_| Vec::new()),
        clients: args.clients,
        rate: args.rate.map(Some),
        faults: args.faults.clone(),
        options: Some(args.options.iter().cloned().chain(reads).collect()),
        time: args.run_time,
        ..PartialSpec::default()
    };
    let more = PartialSpec::parse(&args.run_flags)?;
    // `--set` adds up.
    match own.names().into_iter().find(|it| more.names().contains(it) && *it != "options") {
        Some(name) => Err(Failure::Usage(format!("--{name} is given both before and after --"))),
        None => {
            let mut given = own.with_varied_settings().over(more);
            harness_case::take_defaults_of_program(&mut given);
            Ok(given)
        }
    }
}

/// The names of the faults that a system file defines.
pub(super) fn own_faults(system: SystemUnderTest) -> Vec<String> {
    system.configuration.iter().flat_map(|it| it.description.faults.keys().cloned()).collect()
}

pub(super) fn read_known(
    path: Option<&Path>,
    system: SystemUnderTest,
) -> Result<Vec<KnownFinding>, Failure> {
    path.map_or(Ok(Vec::new()), |it| known_file::read(it, system.target.name, &own_faults(system)))
}

/// The run of a known finding's scenario. The hunt's settings override those of its entry.
fn known_case(
    system: SystemUnderTest,
    common: &PartialSpec,
    own: PartialSpec,
) -> Result<CaseDraft, Failure> {
    let common = PartialSpec {
        seed: own.seed.or(Some(None)),
        time: None,
        crash_states: None,
        stop_on: Some(Some(StopOn::Violation)),
        ..common.clone()
    };
    let mut draft = CaseDraft::merge(system, common.over(own))?;
    draft.clone().resolve()?;
    draft.spec.events = draft.spec.crash_states.is_none();
    Ok(draft)
}

/// The flags by which a journal is recognized.
fn identifying_flags(mut given: PartialSpec, is_in_memory: bool) -> Vec<String> {
    given.on = given.on.filter(|_| !is_in_memory);
    // Where a seed does not repeat a case, a resumed hunt may change its length.
    given.time = given.time.filter(|_| is_in_memory);
    (given.seed, given.deny_warnings, given.accept_warnings) = (None, None, None);
    given.target.iter().cloned().chain(given.words()).collect()
}

/// The length of a run has another flag in a hunt.
fn as_hunt_flags(words: &[String]) -> Vec<String> {
    words.iter().map(|word| if word == "--time" { "--run-time" } else { word }.to_owned()).collect()
}

impl Settings {
    pub(super) fn new(args: &HuntArgs) -> Result<Self, Failure> {
        let refuse = |text: String| Err(Failure::Usage(text));
        let (system, given) =
            (SystemUnderTest::find_unambiguous(&args.target)?, given_settings(args)?);
        let cases_max = args.seeds.map_or(u64::MAX, |cases| args.shard.share(cases));
        let is_calm = given.faults.as_ref().is_some_and(|faults| *faults == ["none"]);
        let least_ms = if is_calm { 1 } else { MIN_MAIN_PHASE_MS };
        if args.time.is_some_and(|time| time.is_zero()) {
            return refuse("--time 0s is too short for a hunt: use at least 1s".into());
        } else if cases_max == 0 {
            return refuse(format!(
                "--cases leaves no case for shard {}: increase --cases",
                args.shard
            ));
        } else if given.scenario.is_some() {
            return refuse(
                "--scenario: a hunt generates its own scenarios; use `tribunal run`".into(),
            );
        } else if given.opening == Some(true) {
            return refuse("--opening is not supported in a hunt; use `tribunal run`".into());
        } else if given.branch.is_some() {
            return refuse("--branch is not supported in a hunt; use `tribunal run`".into());
        } else if given.antithesis.is_some() {
            return refuse("--antithesis is not supported in a hunt; use `tribunal run`".into());
        } else if let Some(time) = given.time.filter(|it| *it < Duration::from_millis(least_ms)) {
            return refuse(format!("--run-time {time:?} is too short: use at least {least_ms}ms"));
        }
        // The faults and the seed in the system's file are those of `run`.
        let mut common =
            PartialSpec { faults: Some(vec!["none".into()]), seed: Some(None), ..given.clone() };
        if !system.target.system.is_a_program() {
            common.on.get_or_insert_with(|| Selection::simulator().to_string());
        }
        let draft = CaseDraft::merge(system, common.clone())?;
        let base = draft.clone().resolve()?;
        let strategy = strategies::create(args.strategy.as_deref(), &draft, &base, &given)?;

        let mut ignored = [&["store", "progress", "json"], strategy.overridden_settings()].concat();
        ignored.extend(base.runs_in_memory().then_some("check_budget"));
        ignored.retain(|name| given.names().contains(name));
        let mode = format!("in the cases of a hunt with --on {}", base.environment);
        let warning = |name: &&str| format!("--{} has no effect {mode}", name.replace('_', "-"));
        let mut warnings: Vec<String> = ignored.iter().map(warning).collect();
        if args.keep_going && args.stop_on.is_some() {
            warnings.push("--keep-going has no effect in a hunt with --stop-on".to_owned());
        }
        if args.corpus.is_some() && !strategy.keeps_corpus() {
            return refuse("--corpus needs --strategy guided, or mixed for processes".into());
        }
        if args.known.is_some() && base.runs_in_memory() {
            return refuse("--known is not supported for a simulated bundled system".into());
        }
        let known_path = args.known.as_deref();
        let absent_known_note = known_path.map_or(Ok(None), known_directory::note_if_absent)?;
        let mut known = read_known(known_path.filter(|_| absent_known_note.is_none()), system)?;
        known.retain(|entry| entry.test().is_empty());
        let stops_on_violation =
            args.stop_on.is_some() || base.runs_in_memory() && !args.keep_going;
        let checksum = system.configuration.map_or_default(SystemConfig::fingerprint);
        Ok(Self {
            given,
            base,
            checksum,
            strategy,
            stops_on_violation,
            cases_max,
            known,
            absent_known_note,
            system,
            common,
            warnings,
        })
    }

    /// Those of `tribunal exec --explore`, with the case of its baseline.
    pub(super) fn of_exploration(
        draft: CaseDraft,
        given: PartialSpec,
        ExploreFlags { known, calls, .. }: &ExploreFlags,
    ) -> Result<Self, Failure> {
        let (base, system) = (draft.clone().resolve()?, draft.system);
        let values = given.faults.clone().unwrap_or(vec![nemesis::registry::DEFAULT.to_owned()]);
        let refuse = |error| Failure::Usage(format!("--faults {}: {error}", values.join(",")));
        let faults = base.roster().select_faults(&values).map_err(refuse)?;
        let mut known = read_known(known.as_deref(), system)?;
        // Earlier releases stored a test with its secrets masked.
        let masked = base
            .spec
            .command
            .iter()
            .map(|it| targets_core::secrets::mask_declared(it).into_owned());
        let forms = [base.stored_spec().command, masked.collect()];
        known.retain(|entry| forms.contains(&entry.test()));
        Ok(Self {
            given,
            base,
            checksum: system.configuration.map_or_default(SystemConfig::fingerprint),
            strategy: Box::new(Explorer { base: draft, faults, calls: calls.clone() }),
            stops_on_violation: false,
            cases_max: u64::MAX,
            known,
            absent_known_note: None,
            system,
            common: PartialSpec::default(),
            warnings: Vec::new(),
        })
    }

    /// The runs of the scenarios of known and earlier findings, each with the position of its
    /// entry.
    fn rechecked_cases(&self, journal: &mut Journal) -> Vec<(usize, CaseDraft)> {
        let mut cases = Vec::new();
        for (position, entry) in journal.rechecked_entries() {
            let case = |own| known_case(self.system, &self.common, own);
            match entry.settings().and_then(|own| own.map(case).transpose()) {
                Ok(None) => {}
                Ok(Some(draft)) => {
                    journal.void_rate_if(position, !self.keeps_rate(&entry, &draft));
                    cases.push((position, draft));
                }
                Err(why) if position < self.known.len() => {
                    let text = format!(
                        "the scenario of known finding {} cannot run: {why}",
                        harmless(&entry.name)
                    );
                    journal.add_warning(Reason::SettingIgnored, &text);
                }
                // Users cannot edit that record, and the summary lists the finding as not seen.
                Err(_) => {}
            }
        }
        cases
    }

    /// Whether this hunt repeats a finding with the settings that its rate was measured with.
    fn keeps_rate(&self, entry: &KnownFinding, draft: &CaseDraft) -> bool {
        entry.baseline(self.system).is_some_and(|mut spec| {
            // Every hunt sets these itself.
            let new = &draft.spec;
            (spec.events, spec.stop_on, spec.restart_crashed) =
                (new.events, new.stop_on, new.restart_crashed);
            spec.faults.clone_from(&new.faults);
            entry.has_rate_for(&changed_settings(&spec, new))
        })
    }

    fn has_same_flags(&self, stored: &Subject, new: &Subject) -> bool {
        let flags = PartialSpec::parse_stored(&stored.flags);
        flags.is_ok_and(|it| identifying_flags(it, self.base.runs_in_memory()) == new.flags)
    }

    /// The directory of the hunt, and its journal if it is a new one.
    fn locate(&self, args: &HuntArgs) -> Result<(PathBuf, Journal), Failure> {
        let (base, store, is_in_memory) =
            (&self.base, &args.store.store, self.base.runs_in_memory());
        let subject = Subject {
            system: base.target.name.to_owned(),
            flags: identifying_flags(self.given.clone(), is_in_memory),
            checksum: self.checksum,
            shard: args.shard,
            build: is_in_memory.then(build_id::build).transpose()?,
        };
        let path = |seed: u64| {
            let mut name = match base.bug {
                _ if base.is_exec() => format!("{}-{seed}", subject.system),
                _ if !is_in_memory => format!("{}-real-{seed}", subject.system),
                Some(bug) => format!("{}-{seed}-{}", subject.system, bug.name),
                None => format!("{}-{seed}", subject.system),
            };
            let Shard { part, of } = args.shard;
            name.extend((of > 1).then(|| format!("-shard-{}-of-{of}", part + 1)));
            store.join(if base.is_exec() { "explorations" } else { "hunts" }).join(name)
        };
        let mut seed = self.given.seed.flatten().unwrap_or_else(random_seed);
        if args.resume {
            let read =
                |at: PathBuf| stored_hunt::read_journal(&at).ok().filter(|it| path(it.seed) == at);
            let journals = directory::all_in(store).into_iter().filter_map(read);
            let latest = journals.max_by_key(|it| self.has_same_flags(&it.subject, &subject));
            let none =
                format!("no hunt to resume for this system and shard in {}", store.display());
            seed = latest.ok_or(Failure::Nothing(none))?.seed;
        }
        Ok((path(seed), Journal::new(subject, seed)))
    }

    /// The journal to go on with, and a note about it.
    fn open(
        &self,
        args: &HuntArgs,
        path: &Path,
        new: Journal,
    ) -> Result<(Journal, Option<String>), Failure> {
        let start_over = |new, why: &str| {
            let (was_hunted, aside) =
                (Journal::file_in(path).is_some(), stored_hunt::set_aside(path)?);
            Ok((new, was_hunted.then(|| format!("{why}; its results are in {}", aside.display()))))
        };
        if args.fresh || Journal::file_in(path).is_none() {
            return start_over(new, "this hunt replaces an earlier one");
        }
        let mut journal = stored_hunt::read_journal(path)?;
        journal.set_known(&self.known);
        let (stored, asked) = (&journal.subject, &new.subject);
        let difference = match self.has_same_flags(stored, asked) {
            true => {
                (stored.checksum != asked.checksum).then(|| "the system file has changed".into())
            }
            false => Some(format!(
                "it used different flags:\n  stored     {}\n  requested  {}",
                shell::command(&as_hunt_flags(&stored.flags)),
                shell::command(&as_hunt_flags(&asked.flags))
            )),
        };
        if let Some(why) = difference {
            return Err(Failure::Usage(format!(
                "cannot resume the hunt in {} because {why}\nstart over with another seed or --fresh",
                path.display()
            )));
        }
        let finished = match journal.position {
            _ if self.stops_on_violation && journal.new_findings().next().is_some() => {
                Some(("the hunt had stopped at a finding".to_owned(), "--keep-going"))
            }
            done if done >= self.cases_max => {
                Some((format!("all {done} cases had been tried"), "--cases MORE"))
            }
            _ => None,
        };
        if stored.build != asked.build {
            // The system is a part of the build, so old cases alone say nothing about this one.
            if !args.resume || finished.is_some() {
                return start_over(
                    new,
                    "the earlier hunt used a different build, so this one starts over",
                );
            }
            let text = format!("a different build ran the first {} cases", journal.position);
            journal.add_warning(Reason::OtherBuild, &text);
            journal.subject = new.subject;
        }
        let note = |(why, flag)| {
            format!(
                "nothing new was tried: {why}; use --fresh to start over, or {flag} to continue"
            )
        };
        Ok((journal, finished.map(note)))
    }
}
