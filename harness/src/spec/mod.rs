//! The typed specification of a run, which every command that starts runs builds.
//!
//! ```text
//!   command line, suite --+
//!   hunt, matrix ---------+--> RunOptions --resolve--> RunSpec --> executor, or this process
//!   description's [test] -+                              |  ^
//!                                                        v  |
//!                                              words in run.json
//! ```
//!
//! Words are only the format in which a run is stored and handed to another process.

mod description_flags;

use crate::backends::docker::antithesis;
use crate::backends::{Launch, Preparation, Selection, Site};
use crate::checks;
use crate::cli::{Command, RunArgs};
use crate::command_line::{DENY_WARNINGS, DRY_RUN, Given, Invocation};
use crate::exit::{Ending, Failure, conclude};
use crate::request::Request;
use crate::store::{RunDir, RunRecord};
use crate::system_file::SystemUnderTest;
use nemesis::sweep;
use serde::Deserialize;
use std::path::Path;
use std::process::ExitCode;
use targets::environment::Capabilities;
use targets::external::SystemConfig;

/// A run that has not been validated yet.
#[derive(Clone, Debug)]
pub(crate) struct RunOptions {
    pub(crate) system: SystemUnderTest,
    pub(crate) environment: Selection,
    /// The other flags. The two fields above override what it says about target and environment.
    pub(crate) args: RunArgs,
}

/// A run in which every name and number is known to be good. It succeeds [`Request`], which cannot
/// grow.
#[derive(Clone, Debug)]
pub(crate) struct RunSpec {
    pub(crate) system: SystemUnderTest,
    pub(crate) environment: Selection,
    pub(crate) request: Request,
}

impl RunOptions {
    /// A run with the default of every flag.
    pub(crate) fn new(system: SystemUnderTest) -> Self {
        Self { system, environment: Selection::local(), args: RunArgs::defaults(system.argument) }
    }

    /// The run of a command line, with what the system's description adds to it.
    pub(crate) fn load(
        args: RunArgs,
        environment: Selection,
        given: &Given,
    ) -> Result<Self, Failure> {
        let mut options = Self { system: Self::system_of(&args)?, environment, args };
        options.apply_description(given)?;
        Ok(options)
    }

    /// As [`Self::load`], for what follows `tribunal run` in a suite or a catalogue.
    pub(crate) fn parse<'a>(words: impl IntoIterator<Item = &'a str>) -> Result<Self, Failure> {
        let (args, environment, given) = parse_run(["tribunal", "run"].into_iter().chain(words))?;
        Self::load(args, environment, &given)
    }

    /// The system that the flags name.
    pub(crate) fn system_of(args: &RunArgs) -> Result<SystemUnderTest, Failure> {
        if !args.antithesis {
            return SystemUnderTest::find(&args.target);
        }
        if targets::catalogue::target(&args.target).is_some() {
            let what = format!("{0} is a bundled system: for a directory, use ./{0}", args.target);
            return Err(Failure::Usage(format!("--antithesis: {what}")));
        }
        SystemUnderTest::described(&args.target, antithesis::load(Path::new(&args.target))?)
    }

    /// Validates the run and draws its seed if it has none. Nothing is started.
    pub(crate) fn resolve(self) -> Result<RunSpec, Failure> {
        let Self { system, environment, args } = self.configure()?;
        let system = system.with_settings(&crate::extra_options::settings(&args))?;
        check_nodes(system, &args)?;
        let simulated = system.configuration.filter(|_| environment.is_simulated());
        let capabilities = simulated
            .map_or_else(|| environment.capabilities(), SystemConfig::simulated_capabilities);
        let request = Request::validate(system.target, args, &capabilities)?;
        if environment.is_simulated()
            && !system.target.system.is_a_program()
            && !request.checks().log_patterns.is_empty()
        {
            return Err(Failure::Usage(
                "--check log-pattern: simulated logs are not searched for a bundled system"
                    .to_owned(),
            ));
        }
        let runs_already = system.configuration.is_some_and(|it| it.description.runs_already());
        if !runs_already && request.scenarios().iter().any(nemesis::scenario::Scenario::deletes) {
            return Err(Failure::Usage(
                "`delete` needs existing pods, with --on k8s; see docs/kubernetes.md".to_owned(),
            ));
        }
        Ok(RunSpec { system, environment, request })
    }

    /// Lets the backend accept the system and the flags, and set what it decides.
    pub(crate) fn configure(self) -> Result<Self, Failure> {
        let Self { system, environment, mut args } = self;
        let environment = environment.or_implied_by(&args);
        if !environment.backend.names_nodes() {
            args.services.check()?;
        }
        system.argument.clone_into(&mut args.target);
        args.select(&environment);
        let system = environment.backend.complete_system(environment.argument(), system)?;
        environment.configure(system, &mut args)?;
        environment.refuse_foreign_flags(&args)?;
        crate::jepsen_values::resolve_concurrency(&mut args)?;
        Ok(Self { system, environment, args })
    }
}

impl RunSpec {
    /// The run that a record describes. It needs neither the system's file nor the environment,
    /// whatever has become of them.
    pub(crate) fn of_record(record: &RunRecord) -> Result<Self, Failure> {
        let (mut args, environment, _) = parse_run(record.arguments.iter().map(String::as_str))?;
        // The checks add reads, with which the replay would differ from the stored history.
        if record.facts.simulated && record.predates_checks() {
            args.options.push(checks::ALL_OFF.to_owned());
        } else if record.facts.version == "0.1.0" {
            args.options.push(checks::RECOVERY_OFF.to_owned());
        }
        let system = match &record.system {
            None => SystemUnderTest::find(&args.target)?,
            Some(stored) => {
                let configuration = SystemConfig::deserialize(stored).map_err(|error| {
                    Failure::Usage(format!("run.json: invalid system description: {error}"))
                })?;
                SystemUnderTest::described(&args.target, configuration)?
            }
        };
        // A run that was replayed in another environment may name faults that this one lacks.
        let request = Request::validate(system.target, args.clone(), &environment.capabilities())
            .or_else(|_| Request::validate(system.target, args, &Capabilities::ALL))?;
        Ok(Self { system, environment, request })
    }

    /// The same run in another environment, whose flags alone are kept.
    pub(crate) fn move_to(&mut self, environment: Selection) -> Result<(), Failure> {
        let args = &mut self.request.args;
        let nodes = args.nodes;
        args.select(&environment);
        if !environment.backend.flags().contains(&"compose") {
            args.services.compose = None;
            args.services.names.clear();
        }
        environment.configure(self.system, args)?;
        if args.nodes != nodes {
            let there = args.nodes;
            let text = format!("--on {environment} has {there} nodes, but the run has {nodes}");
            return Err(Failure::Usage(text));
        }
        self.environment = environment;
        Ok(())
    }

    /// The command that repeats the run on any machine, word by word: it names no store.
    pub(crate) fn portable_words(&self) -> Vec<String> {
        let mut request = self.request.clone();
        request.args.store = RunArgs::defaults(self.system.argument).store;
        if let (Some(file), Ok(here)) =
            (&mut request.args.services.compose, std::env::current_dir())
            && let Ok(relative) = file.strip_prefix(here)
        {
            *file = relative.to_owned();
        }
        request.words_on(&self.environment.to_string())
    }

    /// The run's directory: a new one, unless this process was started for one that exists.
    pub(crate) fn run_dir(&self) -> Result<RunDir, Failure> {
        match self.environment.backend.inherited_run() {
            Some(run) => Ok(run),
            None => RunDir::create(&self.request.args.store.store, &self.request.name()),
        }
    }

    /// Prepares the environment and calls `body` there. If the backend makes another process the
    /// controller, `body` runs in that one. No thread may have been started yet.
    pub(crate) fn launch(
        &self,
        run: &RunDir,
        body: impl FnOnce(&Site) -> Result<Ending, Failure>,
    ) -> ExitCode {
        self.request.install_node_names();
        let launch = Launch {
            argument: self.environment.argument(),
            system: self.system,
            args: &self.request.args,
            run,
            // It names the process that the user started, so it is taken before any fork.
            tag: &sweep::tag(&run.name()),
            needs_disks: self.request.needs(nemesis::fault::Need::Disk),
        };
        let (ending, finish) = match self.environment.backend.prepare(&launch) {
            Ok(Preparation::Delegated(code)) => return code,
            Ok(Preparation::Here { site, finish }) => (body(&site), finish),
            Err(failure) => (Err(failure), None),
        };
        if ending.is_err() {
            run.remove_if_unused();
        }
        if let Some(finish) = finish {
            finish();
        }
        conclude(ending)
    }
}

/// Refuses other nodes than the roles of a description make.
fn check_nodes(system: SystemUnderTest, args: &RunArgs) -> Result<(), Failure> {
    let Some(file) = system.configuration.map(|config| &config.description) else { return Ok(()) };
    let topology = file.topology(args.nodes);
    let is_fixed = !file.roles.is_empty() || topology.nodes().iter().any(|node| node.is_proxy);
    let names: Vec<String> = topology.labels().into_iter().map(|label| label.name).collect();
    let is_same = names.len() == usize::from(args.nodes)
        && (args.services.names.is_empty() || args.services.names == names || file.runs_already());
    if is_fixed && !is_same {
        let (file, names) = (system.argument, names.join(", "));
        return Err(Failure::Usage(format!(
            "{file} has the nodes {names}: change `count` of a role, not --nodes"
        )));
    }
    Ok(())
}

/// Refuses a flag that says how to execute a command, where only a run is described.
fn misplaced_flag(flag: &str) -> Failure {
    Failure::Usage(format!(
        "--{flag} is not supported here: give it on the command line of `tribunal run`"
    ))
}

/// Parses `tribunal run ...`. Flags that the result cannot hold are refused, never dropped.
pub(crate) fn parse_run<'a>(
    words: impl IntoIterator<Item = &'a str>,
) -> Result<(RunArgs, Selection, Given), Failure> {
    let words: Vec<&str> = words.into_iter().collect();
    match Invocation::parse(&words).map_err(|error| Failure::Usage(error.to_string()))? {
        Invocation { is_dry_run: true, .. } => Err(misplaced_flag(DRY_RUN)),
        Invocation { deny_warnings: true, .. } => Err(misplaced_flag(DENY_WARNINGS)),
        Invocation { command: Command::Run(args), environment: Some(on), given, .. } => {
            Ok((*args, on, given))
        }
        _ => Err(Failure::Usage(format!("not a run: {}", words.join(" ")))),
    }
}
