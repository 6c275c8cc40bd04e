//! Which method decides which promise, and what they say together.
//!
//! ```text
//!   weak promises of registers     decided completely ([`weak`])
//!   serializability and snapshot isolation
//!                                  anomalies first, which are found sooner and say more; where
//!                                  there are none, an order is looked for ([`serial`])
//!   everything else                anomalies that the models prohibit (Elle's method); where there
//!                                  are none, what a promise says of views and no anomaly tells
//! ```
//!
//! Each promise that is asked for has to be kept by itself, so that one more takes no accusation
//! back; and what is assumed of keys only adds accusations.

use super::append::{self, Append, Breach};
use super::assessment::{Assessment, Status};
use super::cycles::Cycle;
use super::dependencies::Dependencies;
use super::finding::{Finding, Reasons};
use super::lattice::{self, Anomalies, Anomaly, Boundary, Model, Models};
use super::options::{Options, Sources};
use super::order::{self, Orders};
use super::predicate::{self, Predicates};
use super::register::{self, Register};
use super::report::{Analysis, Outcome};
use super::serial::{Decided, Isolation, Serial};
use super::table::Table;
use super::weak::{self, Rule};
use super::{Kind, explain, kinds, own_writes};
use checkers_core::budget::Budget;
use checkers_core::reason::Reason;
use checkers_core::verdict::AnomalyEvidence;

/// A history, and what was inferred from it: once, when it is first needed, for all promises that
/// it is held against.
#[derive(Debug)]
pub(super) struct Subject<'a> {
    pub(super) table: &'a Table,
    pub(super) kind: Kind,
    pub(super) sources: Sources,
    /// Whether sessions include indeterminate transactions, whatever model is asked.
    pub(super) last_tries: bool,
    inferred: Option<(Dependencies<'a>, Source<'a>)>,
    /// The search for an order of all transactions; nothing if the history does not allow it.
    serial: Option<Option<Serial>>,
    /// Reads that miss a write of their own transaction.
    missed_own_writes: Option<Vec<Finding>>,
    /// The same registers with the order of versions that read committed forces.
    forced: Option<Box<Subject<'a>>>,
}

/// What the dependencies were inferred from, and can be explained by.
#[derive(Debug)]
pub(super) enum Source<'a> {
    Lists(Append<'a>),
    Registers(Register<'a>),
    Predicates(Predicates<'a>),
}

impl Source<'_> {
    pub(super) fn reasons(&self) -> &dyn Reasons {
        match self {
            Self::Lists(append) => append,
            Self::Registers(register) => register,
            Self::Predicates(predicates) => predicates,
        }
    }
}

impl<'a> Subject<'a> {
    pub(super) fn new(table: &'a Table, kind: Kind, sources: Sources) -> Self {
        Self {
            table,
            kind,
            sources,
            last_tries: false,
            inferred: None,
            serial: None,
            missed_own_writes: None,
            forced: None,
        }
    }

    /// The history where each write follows the version that its transaction read. The opposite
    /// order would be a G1c, so this is no assumption for models that contain read committed.
    pub(super) fn with_forced_order(&mut self) -> &mut Self {
        let (table, kind) = (self.table, self.kind);
        let sources = Sources { writes_follow_reads: true, ..Sources::default() };
        self.forced.get_or_insert_with(|| Box::new(Self::new(table, kind, sources)))
    }

    /// The dependencies, with the orders beside them that matter to what is asked.
    pub(super) fn dependencies(&mut self, options: &Options) -> (&Dependencies<'a>, &Source<'a>) {
        let orders = Orders::of(options).with_last_tries(self.last_tries);
        let &mut Self { table, kind, sources, .. } = self;
        let (dependencies, source) = self.inferred.get_or_insert_with(|| {
            let (inferred, source) = match kind {
                Kind::ListAppend => {
                    let (inferred, append) = append::infer(table);
                    (inferred, Source::Lists(append))
                }
                Kind::RwRegister => {
                    let (inferred, register) = register::infer(table, sources);
                    (inferred, Source::Registers(register))
                }
                Kind::ClosedPredicate => {
                    let (inferred, predicates) = predicate::infer(table);
                    (inferred, Source::Predicates(predicates))
                }
            };
            (Dependencies::new(table, inferred, orders), source)
        });
        dependencies.set_orders(orders);
        (dependencies, source)
    }
}

impl Subject<'_> {
    /// What decides about orders of all transactions, if it can be asked.
    pub(super) fn serial(&mut self) -> Option<&mut Serial> {
        let table = self.table;
        self.serial.get_or_insert_with(|| Serial::new(table)).as_mut()
    }

    /// Whether no order of all transactions keeps this promise.
    fn has_no_order(&mut self, model: Model, budget: &Budget<'_>) -> bool {
        let Some(isolation) = isolation(self.table, model) else { return false };
        self.serial().is_some_and(|serial| serial.is_broken(isolation, budget))
    }

    /// Whether the search for an order of all transactions decides this model.
    pub(super) fn is_decided_by_order(&mut self, model: Model) -> bool {
        isolation(self.table, model).is_some() && self.serial().is_some()
    }

    /// Evidence that a transaction missed its own write. Costs nothing where the inference has
    /// found no `internal`.
    pub(super) fn missed_own_write(&mut self) -> Option<AnomalyEvidence> {
        let (table, kind) = (self.table, self.kind);
        let (dependencies, source) = self.inferred.as_ref()?;
        let findings = dependencies.findings();
        findings.iter().find(|finding| finding.anomaly == Anomaly::Internal)?;
        let missed = self.missed_own_writes.get_or_insert_with(|| match kind {
            Kind::ClosedPredicate => own_writes::among(table, findings),
            Kind::ListAppend | Kind::RwRegister => own_writes::missed(table),
        });
        (!missed.is_empty()).then(|| {
            let broken = Models::default().with(Model::ReadCommitted);
            let internal = Anomalies::default().with(Anomaly::Internal);
            let boundary = lattice::boundary_with(internal, broken);
            let types = vec![Anomaly::Internal.name().to_owned()];
            explain::evidence(table, source.reasons(), missed, &[], types, &boundary)
        })
    }

    /// Whether a transaction missed its own write, with or without an inference.
    pub(super) fn misses_own_write(&mut self) -> bool {
        match self.inferred {
            Some(_) => self.missed_own_write().is_some(),
            None => !own_writes::missed(self.table).is_empty(),
        }
    }
}

/// The order of all transactions that decides a model. Without predicates, repeatable read
/// prohibits the same cycles as serializability.
fn isolation(table: &Table, model: Model) -> Option<Isolation> {
    let is_serial = model == Model::RepeatableRead && !table.has_predicates();
    Isolation::of(if is_serial { Model::Serializable } else { model })
}

/// Judges transactions by what they read and wrote.
pub(super) fn check(
    subject: &mut Subject<'_>,
    options: &Options,
    budget: &Budget<'_>,
) -> Assessment {
    match subject.kind {
        Kind::ListAppend => lists(subject, options, budget),
        Kind::RwRegister => registers(subject, options, budget),
        Kind::ClosedPredicate => {
            let assessment = by_anomalies(subject, options, budget).assessment;
            by_order(assessment, subject, options, budget)
        }
    }
}

/// The same options, but only this model is asked for.
pub(super) fn alone(model: Model, options: &Options) -> Options {
    let models = Models::default().with(model);
    Options { models, anomalies: Anomalies::default(), ..options.clone() }
}

/// The models that are broken by what was found.
pub(super) fn broken_by(evidence: &AnomalyEvidence) -> Models {
    let names = evidence.not.iter().chain(&evidence.also_not);
    names.filter_map(|name| Model::from_name(name)).collect()
}

/// The models that are broken for certain if this one is asked for and does not hold; nothing if
/// nothing speaks against it. No proof is looked for, which would take most of the time.
pub(super) fn refuted(
    subject: &mut Subject<'_>,
    model: Model,
    options: &Options,
    budget: &Budget<'_>,
) -> Option<Models> {
    let alone = alone(model, options);
    let broken = |anomalies| {
        let Boundary { not, also_not, .. } = lattice::boundary_with(anomalies, alone.models);
        not.union(also_not)
    };
    let rule = Rule::within(model).filter(|_| subject.kind == Kind::RwRegister);
    if !rule.is_some_and(|rule| rule.is_all()) || subject.sources != Sources::default() {
        let (dependencies, source) = subject.dependencies(&alone);
        let searched = dependencies.search(source.reasons(), &alone, budget);
        if !searched.reported.is_empty() {
            return Some(broken(searched.anomalies));
        }
        if let (Source::Lists(append), None) = (source, searched.undecided) {
            let steps_max = options.steps_per_component_max;
            if let Ok(Some(breach)) = append.breach(model, dependencies.graph(), steps_max) {
                return Some(broken(searched.anomalies.with(breach.anomaly())));
            }
        }
    }
    let refute = |rule| weak::check_rule(subject.table, rule, budget).status.into_evidence();
    let by_rule = rule.and_then(refute).map(|evidence| broken_by(&evidence));
    by_rule.or_else(|| subject.has_no_order(model, budget).then(|| Models::default().with(model)))
}

fn registers(subject: &mut Subject<'_>, options: &Options, budget: &Budget<'_>) -> Assessment {
    let assessment = without_order(subject, options, budget);
    by_order(assessment, subject, options, budget)
}

/// Decides by an order of all transactions what was neither refuted nor proved.
fn by_order(
    earlier: Assessment,
    subject: &mut Subject<'_>,
    options: &Options,
    budget: &Budget<'_>,
) -> Assessment {
    let is_open = matches!(earlier.status, Status::NothingFound(_));
    if !is_open || !options.anomalies.is_empty() {
        return earlier;
    }
    let table = subject.table;
    let asked = options.models.iter().filter_map(|model| Some((model, isolation(table, model)?)));
    let Some(serial) = subject.serial() else { return earlier };
    let (mut kept, mut proof) = (Models::default(), String::new());
    let mut unknown = None;
    for (model, isolation) in asked {
        match serial.decide(isolation, budget) {
            // Of what a predicate saw something may be open.
            Decided::Kept if !serial.proves() => {}
            // Without invocations nobody knows which came first, so that nothing is proved of that.
            Decided::Kept if isolation.is_about_time() && !order::is_known(table) => {}
            Decided::Kept => {
                kept = kept.with(model);
                proof = isolation.proof();
            }
            Decided::Unknown(why) => unknown = Some(why),
            Decided::Broken(refuted) => {
                let weaker = lattice::contained(Models::default().with(model)).iter();
                let is_broken = |weaker: &Model| subject.has_no_order(*weaker, budget);
                let broken: Models = weaker.filter(is_broken).collect();
                let evidence = refuted.evidence(table, broken.with(model));
                return Assessment { status: Status::broken(evidence), ..earlier };
            }
        }
    }
    let is_proved = !kept.is_empty() && options.models.without(lattice::contained(kept)).is_empty();
    match unknown {
        Some(why) => Assessment { status: Status::Unknown(Reason::Undecided, why), ..earlier },
        None if is_proved => Assessment { status: Status::Proved(proof), ..earlier },
        None => earlier,
    }
}

/// What is known of registers without an order of all transactions.
fn without_order(subject: &mut Subject<'_>, options: &Options, budget: &Budget<'_>) -> Assessment {
    let rules: Vec<Rule> = options.models.iter().filter_map(Rule::within).collect();
    let complete: Models = rules.iter().filter(|rule| rule.is_all()).map(Rule::model).collect();
    let only_complete = options.anomalies.is_empty() && options.models == complete;
    let mut judged = None;
    if !only_complete || options.models.is_empty() || options.sources != Sources::default() {
        // Of the others no anomaly speaks.
        let spoken_of = |model: &Model| lattice::is_judged(*model) || !complete.has(*model);
        let models: Models = options.models.iter().filter(spoken_of).collect();
        let asked = Options { models, ..options.clone() };
        let found = by_anomalies(subject, &asked, budget).assessment;
        let proved = found.status.is_proved() && models == options.models;
        if proved || found.status.is_broken() {
            return found;
        }
        judged = Some(found);
    }
    let (mut kept, mut undecided) = (None, None);
    for rule in rules {
        let decided = weak::check_rule(subject.table, rule, budget);
        match &decided.status {
            Status::Broken(_) => return decided,
            Status::Proved(_) | Status::NothingFound(_) => kept = Some(decided),
            Status::Unknown(..) if rule.is_all() => undecided = Some(decided),
            Status::Unknown(..) => {}
        }
    }
    let kept = kept.filter(|_| only_complete);
    undecided.or(kept).or(judged).expect("where nothing else is asked a rule was")
}

fn lists(subject: &mut Subject<'_>, options: &Options, budget: &Budget<'_>) -> Assessment {
    let Found { mut assessment, anomalies } = by_anomalies(subject, options, budget);
    let table = subject.table;
    let (dependencies, source) = subject.dependencies(options);
    let Source::Lists(append) = source else { return assessment };
    if !matches!(assessment.status, Status::NothingFound(_)) {
        return assessment;
    }
    let mut complete = options.anomalies.is_empty() && !options.models.is_empty();
    let steps_max = options.steps_per_component_max;
    for model in options.models.iter() {
        let breach = match append.breach(model, dependencies.graph(), steps_max) {
            Ok(breach) => breach,
            Err(append::Unfinished) => {
                complete = false;
                continue;
            }
        };
        complete &= append::is_all(model);
        let (findings, cycles) = match breach {
            None => continue,
            Some(Breach::Finding(finding)) => (vec![finding], Vec::new()),
            Some(Breach::Cycle(cycle)) => (Vec::new(), vec![cycle]),
        };
        let shown = findings.iter().map(|finding| finding.anomaly);
        let shown: Anomalies = shown.chain(cycles.iter().map(|cycle| cycle.anomaly)).collect();
        let types = shown.iter().map(|anomaly| anomaly.name().to_owned()).collect();
        let broken = Models::default().with(model);
        let boundary = lattice::boundary_with(anomalies.union(shown), broken);
        let evidence = explain::evidence(table, append, &findings, &cycles, types, &boundary);
        return Assessment { status: Status::broken(evidence), ..assessment };
    }
    if complete {
        let how = "all reads satisfy the model's visibility rules, and the order of the versions \
                   read is known";
        assessment.status = Status::Proved(how.to_owned());
    }
    by_order(assessment, subject, options, budget)
}

/// What the anomalies say.
pub(super) struct Found {
    pub(super) assessment: Assessment,
    anomalies: Anomalies,
}

pub(super) fn by_anomalies(
    subject: &mut Subject<'_>,
    options: &Options,
    budget: &Budget<'_>,
) -> Found {
    let table = subject.table;
    let (dependencies, source) = subject.dependencies(options);
    let reasons = source.reasons();
    let analysis = match source {
        Source::Lists(_) => dependencies.analyse(reasons, &options.in_parts(), budget),
        _ => dependencies.analyse(reasons, options, budget),
    };
    let Analysis { outcome, anomalies, reported, findings, cycles, figures, .. } = analysis;
    let status = match outcome {
        Outcome::Proved(how) => Status::Proved(how),
        Outcome::NothingFound(why) => Status::NothingFound(why),
        Outcome::Unknown(reason, why) => Status::Unknown(reason, why),
        Outcome::Broken => {
            let types = reported.iter().map(|anomaly| anomaly.name().to_owned()).collect();
            let findings: Vec<Finding> =
                findings.into_iter().filter(|found| reported.has(found.anomaly)).collect();
            let cycles: Vec<Cycle> =
                cycles.into_iter().filter(|cycle| speaks_of(cycle, reasons, reported)).collect();
            let boundary = lattice::boundary_with(anomalies, options.broken_by(anomalies));
            let evidence = explain::evidence(table, reasons, &findings, &cycles, types, &boundary);
            Status::broken(evidence)
        }
    };
    Found { assessment: Assessment { status, figures }, anomalies }
}

/// Whether a cycle shows one of these anomalies.
fn speaks_of(cycle: &Cycle, reasons: &dyn Reasons, reported: Anomalies) -> bool {
    reported.has(cycle.anomaly) || kinds::of(cycle, reasons).iter().any(|kind| reported.has(*kind))
}
