//! What `--model` and `--consistency` name: a built-in model, the checkers of a workload, or a
//! program. The flags are validated here, before any input is read.

use super::{question, unused};
use crate::args::CheckArgs;
use checkers::invariants::{DeliveryClaim, Invariant};
use checkers_linearizable::{Object, Semantics};
use harness_config::claim;
use harness_config::exit::Failure;
use harness_run::verdict::judge::{Promise, Question};
use targets_core::interfaces::Interface;
use workloads::catalogue::Workload;
use workloads::eventual::EVENTUAL;

#[derive(Clone)]
pub(super) enum Model {
    BuiltIn(Question),
    /// A workload whose own checkers decide this consistency model.
    Workload(&'static Workload, &'static str),
    /// The words of its command.
    Program(Vec<String>),
}

impl Model {
    /// `base` has the semantics where the flags say nothing.
    pub(super) fn of(args: &CheckArgs, base: Semantics) -> Result<Self, Failure> {
        // A command has a space or a slash, and the name of a built-in model has neither.
        if let Some(command) = args.model.as_deref().filter(|model| model.contains([' ', '/'])) {
            return Self::of_program(args, command);
        }
        if args.functions.order.is_some() {
            return Err(Failure::Usage("--order applies only to a model program".to_owned()));
        }
        if let Some(workload) = named_workload(args) {
            return Self::of_workload(args, workload);
        }
        let question = question::question(args, base)?;
        unused::refuse(args, Some(&question))?;
        Ok(Self::BuiltIn(question))
    }

    fn of_program(args: &CheckArgs, command: &str) -> Result<Self, Failure> {
        unused::refuse(args, None)?;
        if args.stream || args.consistency.iter().any(|it| it != question::LINEARIZABLE) {
            let problem = "a model program supports only linearizable, and no --stream";
            return Err(Failure::Usage(problem.to_owned()));
        }
        let words = shlex::split(command);
        words
            .map(Self::Program)
            .ok_or(Failure::Usage("--model: a quotation mark is missing".into()))
    }

    fn of_workload(args: &CheckArgs, workload: &'static Workload) -> Result<Self, Failure> {
        let nil_read = args.nil_read.filter(|_| !workload.has_scans);
        unused::refuse(&CheckArgs { nil_read, ..args.clone() }, None)?;
        if args.stream || args.consistency.len() > 1 {
            return Err(Failure::Usage(format!(
                "--model {} supports one consistency model, and no --stream",
                workload.name
            )));
        }
        let claim = claim::known(workload.interface, args.consistency.first().map(String::as_str))
            .map_err(Failure::Usage)?;
        if workload.has_scans && [EVENTUAL, "convergence"].contains(&claim) {
            let problem = "needs the final state of a stored run: check the run without flags";
            return Err(Failure::Usage(format!("--consistency {claim} {problem}")));
        }
        Ok(Self::Workload(workload, claim))
    }

    pub(super) fn object(&self) -> Option<Object> {
        match self {
            Self::BuiltIn(Question::Object(question)) => Some(question.object),
            _ => None,
        }
    }

    pub(super) fn invariant(&self) -> Option<Invariant> {
        match self {
            Self::BuiltIn(Question::Invariant(invariant, _)) => Some(*invariant),
            _ => None,
        }
    }

    pub(super) fn has_scans(&self) -> bool {
        matches!(self, Self::Workload(workload, _) if workload.has_scans)
    }

    /// Whether its checker takes the names of topics, transactions or messages from the values.
    pub(super) fn ignores_keys(&self) -> bool {
        use {Interface as F, Invariant as I};
        match self {
            Self::Workload(it, _) => {
                matches!(it.interface, F::Topic | F::Commit | F::Txn | F::Broadcast)
            }
            _ => matches!(self.invariant(), Some(I::Kafka | I::AtomicCommit | I::Broadcast)),
        }
    }

    /// Whether it needs no key, so that one beside the value may only have routed the request.
    pub(super) fn has_names_in_values(&self) -> bool {
        self.ignores_keys() || matches!(self, Self::BuiltIn(Question::Transactions(_)))
    }

    /// Whether its reads may have arguments and its updates results, such as offsets.
    pub(super) fn uses_arguments_and_results(&self) -> bool {
        use {Interface as F, Invariant as I};
        match self {
            Self::Workload(it, _) => {
                matches!(it.interface, F::Topic | F::Commit | F::Log | F::Commands)
                    || it.has_subscriptions
            }
            _ => {
                self.object() == Some(Object::Log)
                    || matches!(self.invariant(), Some(I::Kafka | I::AtomicCommit | I::LongFork))
            }
        }
    }

    /// Whether it may constrain the order of a client's operations other than by real time.
    pub(super) fn may_have_sessions(&self) -> bool {
        match self {
            Self::BuiltIn(Question::Object(question)) => question.promise != Promise::Linearizable,
            Self::Program(_) => false,
            Self::BuiltIn(_) | Self::Workload(..) => true,
        }
    }
}

/// The workload that the flags ask for, if they ask for no general model.
fn named_workload(args: &CheckArgs) -> Option<&'static Workload> {
    let name = args.model.as_deref()?;
    let is_of_workloads =
        |claim: &str| claim == EVENTUAL || DeliveryClaim::from_name(claim).is_some();
    match matches!(&args.consistency[..], [claim] if is_of_workloads(claim)) {
        true => {
            workloads::catalogue::workload(if name == "cas-register" { "register" } else { name })
        }
        false => question::workloads_without_a_model().find(|it| it.name == name),
    }
}
