//! What a workload is, what a run asks of it, and the phases that it makes.
//!
//! ```text
//!   Workload.build(settings, seed) -> Phases
//!
//!   main ............ done      begin_final_reads()      final reads ............ done
//!        faults come and go  |  heal, settle: the runner |
//! ```
//!
//! Both phases limit their own time: the runner asks until it is told `Done`, and need not know how
//! long a phase lasts. [`Phases`] is one generator with a switch, because what is read in the end
//! depends on what was done before: every phase is told of every event of the run. What has to be
//! there before anything may go wrong is made by a phase of its own, before the main one.

use crate::generator::{BoxGenerator, Context, Generator, GeneratorExt, Next, TimeLimit, Update};
use crate::question::Question;
use checkers::final_state::DataModel;
use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::ranges;
use checkers_core::verdict::Judgement;
use checkers_core::watch::{GET, PUT, WATCH};
use std::sync::Arc;
use std::time::Duration;
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// Something for clients to do, and who judges it.
#[derive(Clone, Copy)]
pub struct Workload {
    /// Its name on the command line.
    pub name: &'static str,
    /// One sentence.
    pub about: &'static str,
    /// What the target must serve.
    pub interface: Interface,
    /// The functions of which each must be acknowledged in the main phase: without, the run tested
    /// nothing.
    pub functions: &'static [&'static str],
    /// The functions that show what became of a key. Each key that was changed must be looked at
    /// once more in the end, or a loss on it shows to nobody.
    pub looks: &'static [&'static str],
    /// Who judges the history, by the names that judgements bear.
    pub checkers: &'static [&'static str],
    /// How it can be set up.
    pub options: &'static [WorkloadOption],
    /// Makes its generators.
    pub build: fn(&Settings, Seed) -> Result<Phases, SettingsError>,
    /// What its history is asked. The first answer is the one that people look at first.
    pub questions: fn(&Settings) -> Vec<Question>,
    /// What its final reads are checked against; nothing if it has its own check for losses.
    pub data_model: Option<DataModel>,
    /// Its claim as a sentence about `{target}`, if it has no consistency model.
    pub claim: Option<&'static str>,
    /// Why its history cannot be continued from an earlier state of the disks.
    pub why_not_rewindable: Option<&'static str>,
    /// Whether it deletes, scans and writes batches, which the checker `ranges` understands.
    pub has_scans: bool,
    /// Whether clients follow streams of changes, so that a stale node may go unnoticed. Its
    /// operations then return revisions, unlike the reads and writes of its interface.
    pub has_subscriptions: bool,
    /// Whether a client has to stay with its node.
    pub has_sessions: bool,
    /// Whether the user's commands do the work, and choose their own nodes.
    pub runs_test_commands: bool,
    /// Whether its operations come from `[workload]`.
    pub has_user_operations: bool,
    /// Whether it submits unique values, whose effects are listed.
    pub submits_values: bool,
    /// Whether a definite failure is a proper answer, as for a lock that is taken.
    pub accepts_refusals: bool,
    /// Whether a conflict may be final, as for a seat that is taken.
    pub has_lasting_conflicts: bool,
    /// Whether a healthy system refuses a varying share of its operations, as it does transfers
    /// without funds. That share then says nothing about recovery.
    pub has_varying_refusals: bool,
    /// A test's own operations, in place of the main phase of `build`.
    pub own_generator: Option<&'static CreateGenerator>,
    /// A test's own checks, which precede the questions.
    pub own_checks: &'static [Checker],
    /// What a run injects if it names no faults; if none, the usual ones.
    pub default_faults: &'static [&'static str],
    /// Whether every run of this program uses it, unless it names another workload.
    pub is_default: bool,
}

/// Makes the generator of a test.
pub type CreateGenerator = Arc<dyn Fn(Stream) -> BoxGenerator + Send + Sync>;

/// A check of a test.
pub type Checker = Arc<dyn Fn(&History, &Budget<'_>) -> Judgement + Send + Sync>;

impl std::fmt::Debug for Workload {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Workload").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Workload {
    /// What follows from the interface. A definition adds its functions, checkers and questions.
    pub const fn new(
        name: &'static str,
        interface: Interface,
        build: fn(&Settings, Seed) -> Result<Phases, SettingsError>,
    ) -> Self {
        Self {
            name,
            about: "",
            interface,
            functions: &[],
            looks: &[],
            checkers: &[],
            options: &[],
            build,
            questions: |_| Vec::new(),
            data_model: crate::read_back::data_model(interface),
            claim: None,
            why_not_rewindable: None,
            has_scans: false,
            has_subscriptions: false,
            has_sessions: matches!(
                interface,
                Interface::Lock | Interface::Topic | Interface::Commands
            ),
            runs_test_commands: false,
            has_user_operations: false,
            submits_values: false,
            accepts_refusals: matches!(interface, Interface::Lock | Interface::Commands),
            has_lasting_conflicts: false,
            has_varying_refusals: matches!(
                interface,
                Interface::Bank | Interface::Lock | Interface::Commit | Interface::Topic
            ),
            own_generator: None,
            own_checks: &[],
            default_faults: &[],
            is_default: false,
        }
    }

    /// Its generators for one run.
    ///
    /// # Errors
    /// It cannot follow a setting.
    pub fn phases(&self, settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
        let phases = (self.build)(settings, seed)?;
        Ok(match self.own_generator {
            Some(create) => phases.with_main(create(seed.stream("own generator")), settings, seed),
            None => phases,
        })
    }

    /// Whether it can be tried without this function: one that is drawn by a weight is left out.
    pub fn does_without(&self, f: &str) -> bool {
        f == "cas" && self.has("mix")
            || self.has_subscriptions && ![PUT, GET, WATCH].contains(&f)
            || self.has_scans && (f == "cas" || ranges::FUNCTIONS.contains(&f))
    }

    /// Whether it has an option of this name.
    pub fn has(&self, option: &str) -> bool {
        self.options.iter().any(|known| known.name == option)
    }
}

/// A way to set a workload up.
#[derive(Clone, Copy, Debug)]
pub struct WorkloadOption {
    /// Its name on the command line, without the dashes.
    pub name: &'static str,
    /// What it takes: the choices, or the unit.
    pub takes: &'static str,
    /// What it is without being given.
    pub default: &'static str,
    /// What it does, in a sentence.
    pub about: &'static str,
}

impl WorkloadOption {
    /// How many keys are in use, for workloads that use each key for a while.
    pub const KEYS: Self = Self {
        name: "keys",
        takes: "a number",
        default: "a fifth of the clients, at least 2",
        about: "Keys in use at once.",
    };

    /// What an option takes that says how often something happens. Hunts draw such options.
    pub const FREQUENCIES: &str = "few, some or many";
    /// How operations are spread over the keys in use.
    pub const DISTRIBUTION: Self = Self {
        name: "distribution",
        takes: "uniform, zipf or hotspot",
        default: "uniform",
        about: "How often each key in use is chosen.",
    };
    /// The functions that a run leaves out.
    pub const WITHOUT: Self = Self {
        name: "without",
        takes: "functions, separated by commas",
        default: "none",
        about: "Functions that the main phase leaves out. Hunts draw them.",
    };

    /// How long a key is in use.
    pub const OPS_PER_KEY: Self = Self {
        name: "ops-per-key",
        takes: "MIN..MAX",
        default: "150..250",
        about: "Operations per key before it is replaced by a new one.",
    };
}

/// How often each function is drawn. Not all are zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Weights {
    /// Of reads.
    pub read: u32,
    /// Of writes.
    pub write: u32,
    /// Of compare-and-sets.
    pub cas: u32,
}

impl Default for Weights {
    /// Half reads: they see what the others did.
    fn default() -> Self {
        Self { read: 2, write: 1, cas: 1 }
    }
}

/// What a run asks of its workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// How many threads there are.
    pub threads: u32,
    /// Operations per second over all threads together, on average; as fast as possible if none.
    pub rate_per_s: Option<u32>,
    /// How long the main phase lasts.
    pub main_phase_ms: u64,
    /// How long the final reads last at most.
    pub final_reads_max_ms: u64,
    /// How many keys are in use at once; a fifth of the threads, and at least two, if none.
    pub keys_active: Option<u32>,
    /// The fewest operations on a key.
    pub ops_per_key_min: u32,
    /// The most operations on a key.
    pub ops_per_key_max: u32,
    /// How often each function is drawn.
    pub weights: Weights,
    /// How many nodes there are.
    pub nodes: u8,
    /// The workload's other options that were set; of two values the later one counts.
    pub options: Vec<(&'static str, String)>,
    /// Functions of the workload that the target does not serve, and that it does without.
    pub unserved: Vec<&'static str>,
    /// Whether the target only claims that its nodes agree in the end.
    pub eventual: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            threads: 10,
            rate_per_s: None,
            main_phase_ms: 30_000,
            final_reads_max_ms: 10_000,
            keys_active: None,
            ops_per_key_min: 150,
            ops_per_key_max: 250,
            weights: Weights::default(),
            nodes: 5,
            options: Vec::new(),
            unserved: Vec::new(),
            eventual: false,
        }
    }
}

/// Settings that no workload can follow: say it to the user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingsError {
    /// A number that may not be zero.
    #[error("{setting} is zero: it must be at least 1")]
    Zero {
        /// Which.
        setting: &'static str,
    },
    /// A range that runs downwards.
    #[error("operations per key range from {min} to {max}: put the smaller number first")]
    Range {
        /// The fewest asked for.
        min: u32,
        /// The most asked for.
        max: u32,
    },
    /// A function that would never be drawn although it must be acknowledged.
    #[error("the weight of {f} is zero, so the run would always be vacuous: it must be at least 1")]
    Weight {
        /// Which.
        f: &'static str,
    },
    /// An option's value that it cannot have.
    #[error("--set {name}=...: expected {expected}")]
    Option {
        /// Which.
        name: &'static str,
        /// What it takes.
        expected: &'static str,
    },
}

impl Settings {
    /// The value of one of the workload's other options, if it was set.
    pub fn option(&self, name: &str) -> Option<&str> {
        let set = self.options.iter().rfind(|(option, _)| *option == name);
        set.map(|(_, value)| value.as_str())
    }

    /// The option with which a run asks for requests that keep evidence from being erased.
    pub const AUDIT: &str = "audit";

    /// The option with which a run states the size of its largest values.
    pub const VALUE_BYTES_MAX: &str = "value-size";

    pub(crate) fn omitted_functions(&self) -> impl Iterator<Item = &str> {
        let list = self.option(WorkloadOption::WITHOUT.name).filter(|it| *it != "none");
        list.unwrap_or_default().split_terminator(',')
    }

    pub(crate) fn keeps_evidence(&self) -> bool {
        self.option(Self::AUDIT).is_some()
    }

    /// A number from 1 to a million.
    ///
    /// # Errors
    /// The value is no such number.
    pub fn number(&self, name: &'static str, default: u32) -> Result<u32, SettingsError> {
        let Some(value) = self.option(name) else { return Ok(default) };
        let number = value.parse().ok().filter(|number| (1..=1_000_000).contains(number));
        number.ok_or(SettingsError::Option { name, expected: "a number from 1 to 1000000" })
    }

    /// The phases of a workload whose clients do these operations, at the rate and for the time
    /// that the run asks for, and these in the end.
    pub fn phases(
        &self,
        operations: impl Generator + 'static,
        final_reads: impl Generator + 'static,
        seed: Seed,
    ) -> Phases {
        let main_phase = Duration::from_millis(self.main_phase_ms);
        let final_reads = final_reads.time_limit(Duration::from_millis(self.final_reads_max_ms));
        let main = Main::Timed(self.paced(operations, seed).time_limit(main_phase));
        Phases { preparation: None, main, final_reads: final_reads.boxed(), reading: false }
    }

    /// These operations at the rate that the run asks for.
    pub(crate) fn paced(&self, operations: impl Generator + 'static, seed: Seed) -> BoxGenerator {
        match self.rate_per_s {
            Some(rate_per_s) => {
                let mean = Duration::from_secs(1) / rate_per_s;
                operations.stagger(mean, seed.stream("workload stagger")).boxed()
            }
            None => operations.boxed(),
        }
    }

    /// Refuses what no workload can follow.
    ///
    /// # Errors
    /// The first such setting.
    pub fn validate(&self) -> Result<(), SettingsError> {
        for (setting, zero) in [
            ("the number of threads", self.threads == 0),
            ("the rate per second", self.rate_per_s == Some(0)),
            ("the length of the main phase", self.main_phase_ms == 0),
            ("the number of active keys", self.keys_active == Some(0)),
            ("the number of operations per key", self.ops_per_key_min == 0),
        ] {
            if zero {
                return Err(SettingsError::Zero { setting });
            }
        }
        let (min, max) = (self.ops_per_key_min, self.ops_per_key_max);
        if min > max {
            return Err(SettingsError::Range { min, max });
        }
        Ok(())
    }
}

/// The phases of a workload as one generator: the main phase until the switch is turned, then the
/// final reads. `Done` at the end of each.
#[derive(Debug)]
pub struct Phases {
    preparation: Option<BoxGenerator>,
    main: Main,
    final_reads: BoxGenerator,
    reading: bool,
}

/// The generator of the main phase.
#[derive(Debug)]
enum Main {
    Timed(TimeLimit<BoxGenerator>),
    /// It decides by itself when it is done.
    Other(BoxGenerator),
}

impl Phases {
    /// A main phase and its final reads.
    pub fn new(main: impl Generator + 'static, final_reads: impl Generator + 'static) -> Self {
        let (main, final_reads) = (Main::Other(main.boxed()), final_reads.boxed());
        Self { preparation: None, main, final_reads, reading: false }
    }

    /// The same after this, during which nothing goes wrong.
    #[must_use]
    pub fn prepared_by(self, preparation: impl Generator + 'static) -> Self {
        Self { preparation: Some(preparation.boxed()), ..self }
    }

    /// The same with other operations in the main phase.
    pub(crate) fn with_main(
        self,
        operations: BoxGenerator,
        settings: &Settings,
        seed: Seed,
    ) -> Self {
        Self {
            preparation: self.preparation,
            ..settings.phases(operations, self.final_reads, seed)
        }
    }

    /// Whether something comes before the main phase.
    pub fn are_prepared(&self) -> bool {
        self.preparation.is_some()
    }

    /// Turns the switch from the preparation to the main phase.
    pub fn begin_main(&mut self) {
        self.preparation = None;
    }

    /// Lets the main phase go on for this long, and says whether it can.
    pub fn extend_main(&mut self, length: Duration) -> bool {
        let Main::Timed(main) = &mut self.main else { return false };
        main.renew(length);
        true
    }

    /// The same after the final reads.
    pub fn resume_main(&mut self, length: Duration) -> bool {
        self.reading = false;
        self.extend_main(length)
    }

    /// Turns the switch: faults are healed, the system has settled, and the main phase is over,
    /// done or not.
    pub fn begin_final_reads(&mut self) {
        self.reading = true;
    }
}

impl Generator for Phases {
    fn next(&mut self, context: &Context<'_>) -> Next {
        match &mut self.preparation {
            Some(preparation) => preparation.next(context),
            None if self.reading => self.final_reads.next(context),
            None => match &mut self.main {
                Main::Timed(main) => main.next(context),
                Main::Other(main) => main.next(context),
            },
        }
    }

    fn update(&mut self, context: &Context<'_>, update: &Update<'_>) {
        if let Some(preparation) = &mut self.preparation {
            preparation.update(context, update);
        }
        match &mut self.main {
            Main::Timed(main) => main.update(context, update),
            Main::Other(main) => main.update(context, update),
        }
        self.final_reads.update(context, update);
    }
}
