//! The `custom` workload: operations of the user's own domain, chosen by their weights and checked
//! by the user's own program.

use crate::generator::{Context, Generator, Next, Rotation, Update, from_fn};
use crate::question::Question;
use crate::user_operations::UserOperations;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers_core::history::{Op, Outcome};
use targets::external::user_workload::{ANY_OPERATION, OPERATIONS_OPTION};
use targets_core::seed::Seed;
use targets_systems::catalogue::Interface;

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    name: "custom",
    about: "operations defined in the system file, checked by your own program",
    // Like test commands, they mean nothing to Tribunal.
    interface: Interface::Commands,
    functions: &[ANY_OPERATION],
    looks: &[],
    checkers: &["custom"],
    options: &[WorkloadOption {
        name: OPERATIONS_OPTION,
        takes: "a JSON object",
        default: "from the system file",
        about: "The operations, with their weights and arguments.",
    }],
    build,
    questions: |_| vec![Question::Own(checkers::user_checker::check)],
};

/// The pause before a final operation is tried again.
const RETRY_NS: u64 = 250_000_000;

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let (mut operations, mut stream) =
        (UserOperations::of(settings)?, seed.stream("workload custom"));
    let mut for_the_end = operations.clone();
    let mut left: Vec<Op> =
        (0..settings.nodes).flat_map(|_| for_the_end.finals(&mut stream)).collect();
    left.reverse();
    let finals = Finals { left, is_running: false, not_before_ns: 0, turn: Rotation::default() };
    Ok(settings.phases(from_fn(stream, move |stream| Some(operations.draw(stream))), finals, seed))
}

/// The final operations, one at a time and by one client after the other, each until it succeeds.
#[derive(Debug)]
struct Finals {
    /// The next one last.
    left: Vec<Op>,
    is_running: bool,
    not_before_ns: u64,
    turn: Rotation,
}

impl Generator for Finals {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(op) = self.left.last() else { return Next::Done };
        if self.is_running {
            return Next::Pending;
        }
        if context.now_ns < self.not_before_ns {
            return Next::WaitUntil { at_ns: self.not_before_ns };
        }
        let Some(thread) = self.turn.take(context.free) else { return Next::Pending };
        self.is_running = true;
        Next::Op { thread, op: op.clone() }
    }

    fn update(&mut self, context: &Context<'_>, update: &Update<'_>) {
        if let Update::Completed { outcome, .. } = update
            && std::mem::take(&mut self.is_running)
        {
            match outcome {
                Outcome::Ok(_) => drop(self.left.pop()),
                Outcome::Fail(_) | Outcome::Info(_) => {
                    self.not_before_ns = context.now_ns + RETRY_NS;
                }
            }
        }
    }
}
