//! The entry point for tests in Rust.

mod check;
mod registration;
mod run;

pub use check::{Operation, Violation};
pub use run::TestRun;

use checkers_linearizable::Model;
use harness_config::exit::{Failure, conclude};
use nemesis::fault::Need;
use nemesis::registry::{CustomFault, FaultType};
use std::any::TypeId;
use std::fmt;
use std::process::ExitCode;
use std::sync::Arc;
use targets_core::seed::Stream;
use targets_core::system::Target;
use workloads::catalogue::{Checker, CreateGenerator};
use workloads::generator::{Generator, GeneratorExt};

/// A bundled workload with your own systems, generator, model, checks and faults.
///
/// Every part is optional. [`Test::run`] simulates it once, and [`Test::main`] gives it the whole
/// command line. The built-in checks, such as `durability` and `crashes`, apply as in any run.
#[must_use]
pub struct Test {
    name: &'static str,
    workload: &'static str,
    systems: Vec<&'static Target>,
    generator: Option<(&'static [&'static str], CreateGenerator)>,
    model: Option<Checker>,
    checks: Vec<(&'static str, Checker)>,
    faults: Vec<(TypeId, FaultType)>,
}

impl Test {
    /// `name` identifies the test in stored runs, so it must be unique in its program. `workload`
    /// is one of `tribunal list workloads`, such as `register`. It supplies the interface, the
    /// final reads, and whatever you do not replace.
    pub fn new(name: &'static str, workload: &'static str) -> Self {
        let (systems, generator, model, checks, faults) = Default::default();
        Self { name, workload, systems, generator, model, checks, faults }
    }

    /// Makes your own protocol available by its name. Tests that share one pass the same `static`.
    pub fn system(mut self, system: &'static Target) -> Self {
        self.systems.push(system);
        self
    }

    /// Replaces the operations of the main phase. Each run calls `create` with a stream of its
    /// seed, and applies `--rate` and `--time` to the result.
    ///
    /// `functions` are those that it generates; a run is `unknown` unless each one succeeds. Keys
    /// count up from 0. Use each value only once for a key, because a repeated one can hide a loss.
    pub fn generator<G: Generator + 'static>(
        mut self,
        functions: &'static [&'static str],
        create: impl Fn(Stream) -> G + Send + Sync + 'static,
    ) -> Self {
        self.generator = Some((functions, Arc::new(move |stream| create(stream).boxed())));
        self
    }

    /// Replaces the workload's checkers: the history must be linearizable under this model.
    pub fn model(mut self, model: impl Model + Send + 'static) -> Self {
        self.model = Some(check::of_model(model));
        self
    }

    /// Adds a check of all operations, which it gets in the order of their invocations. It runs
    /// after the faults are healed, and a panic makes its result `unknown`.
    pub fn check(
        mut self,
        name: &'static str,
        check: impl Fn(&[Operation<'_>]) -> Result<(), Violation> + Send + Sync + 'static,
    ) -> Self {
        self.checks.push((name, check::of_function(name, check)));
        self
    }

    /// Adds a fault for `--faults` and scenarios. A run that names neither injects the test's own
    /// faults. An environment that lacks one of `needs` refuses it.
    pub fn fault<F: CustomFault + Default + 'static>(
        mut self,
        name: &'static str,
        needs: &'static [Need],
    ) -> Self {
        let about = "A fault of this program.";
        let fault = FaultType::custom(name, about, needs, || Box::new(F::default()));
        self.faults.push((TypeId::of::<F>(), fault));
        self
    }

    /// Simulates a protocol in this process, and stores the run with its report. `arguments` are
    /// those of `tribunal run`, beginning with the system. The seed is random by default.
    ///
    /// # Errors
    /// A name or an argument is wrong, the run needs [`Test::main`], or it cannot be stored. A
    /// violation is no error: see [`TestRun::assert_valid`].
    pub fn run(&self, arguments: &str) -> Result<TestRun, Failure> {
        registration::register(self, false)?;
        run::simulate(self.name, arguments)
    }

    /// Makes this program `tribunal`, with this test as its default workload. That gives it hunts,
    /// systems from files, and real nodes. Nodes run this program too, so `main` must do nothing
    /// else.
    pub fn main(self) -> ExitCode {
        match registration::register(&self, true) {
            Ok(()) => crate::main_with(&[]),
            Err(failure) => conclude(Err(failure)),
        }
    }
}

impl fmt::Debug for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Test").field("name", &self.name).finish_non_exhaustive()
    }
}
