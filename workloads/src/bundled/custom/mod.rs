//! The `custom` workload: operations of the user's own domain, chosen by their weights and checked
//! by the user's own program or by views.

use crate::call_list;
use crate::final_reads::FinalReads;
use crate::generator::{Context, Generator, Next, Rotation, Update};
use crate::keys::{KeyUse, Keys};
use crate::question::Question;
use crate::user_operations::{UserOperations, rounds};
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers_core::history::{Op, Outcome};
use std::collections::BTreeSet;
use targets_bundled::catalogue::Interface;
use targets_clients::user_workload::{ANY_OPERATION, OPERATIONS_OPTION, POOLS_OPTION};
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "operations defined in the system file, checked by views or by your own program",
    functions: &[ANY_OPERATION],
    checkers: &["custom"],
    options: &[
        WorkloadOption::KEYS,
        WorkloadOption::OPS_PER_KEY,
        WorkloadOption::WITHOUT,
        WorkloadOption {
            name: OPERATIONS_OPTION,
            takes: "a JSON object",
            default: "from the system file",
            about: "The operations, with their weights and arguments.",
        },
        WorkloadOption {
            name: POOLS_OPTION,
            takes: "a JSON object",
            default: "from the system file",
            about: "The values of the placeholders in those arguments.",
        },
        WorkloadOption {
            name: call_list::OPTION,
            takes: "one call in each line",
            default: "none",
            about: "The calls that are sent one at a time, in place of random ones.",
        },
        WorkloadOption {
            name: rounds::ROUNDS,
            takes: "a number",
            default: "6",
            about: "Rounds of calls after the main phase, each with a comparison of views.",
        },
        WorkloadOption {
            name: rounds::ACROSS,
            takes: "kill, restart, power-off, upgrade or none, separated by commas",
            default: "the crashes and restarts of the main phase",
            about: "The faults across which views are compared.",
        },
        WorkloadOption {
            name: rounds::IGNORE,
            takes: "names or JSON pointers, separated by commas",
            default: "none",
            about: "Further fields of answers that views do not compare.",
        },
    ],
    questions: |_| vec![Question::Own(checkers::user_checker::check)],
    claim: Some("{target} passes its own checker"),
    has_user_operations: true,
    has_lasting_conflicts: true,
    has_varying_refusals: true,
    // Like test commands, they mean nothing to Tribunal.
    ..Workload::new("custom", Interface::Commands, build)
};

/// The pause before a final operation is tried again.
const RETRY_NS: u64 = 250_000_000;

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    settings.number(rounds::ROUNDS, 1)?;
    let operations = UserOperations::of(settings)?;
    let stream = seed.stream("workload custom");
    let finals = Finals {
        operations: operations.clone(),
        stream: seed.stream("workload custom finals"),
        nodes: settings.nodes,
        keys: BTreeSet::new(),
        of_keys: None,
        left: Vec::new(),
        is_running: false,
        not_before_ns: 0,
        turn: Rotation::default(),
    };
    let mut key_stream = seed.stream("workload custom keys");
    let keys = Keys::new(KeyUse::of(settings), &mut key_stream);
    let main = Main { operations, stream, keys, key_stream, turn: Rotation::default() };
    Ok(settings.phases(main, finals, seed))
}

struct Main {
    operations: UserOperations,
    stream: Stream,
    keys: Keys<()>,
    key_stream: Stream,
    turn: Rotation,
}

impl Generator for Main {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(thread) = self.turn.take(context.free) else { return Next::Pending };
        let key = self.keys.with_any(&mut self.key_stream, |key, (), _| key);
        self.operations.draw(key, &mut self.stream).map_or(Next::Done, |op| Next::Op { thread, op })
    }

    fn update(&mut self, _: &Context<'_>, update: &Update<'_>) {
        self.operations.observe(update);
    }
}

/// The final operations of each key. The others follow one at a time and by one client after the
/// other, each until it succeeds.
#[derive(Debug)]
struct Finals {
    operations: UserOperations,
    stream: Stream,
    nodes: u8,
    keys: BTreeSet<i64>,
    /// Nothing until this phase begins, when its keys and saved values are known.
    of_keys: Option<FinalReads>,
    /// The next one last.
    left: Vec<Op>,
    is_running: bool,
    not_before_ns: u64,
    turn: Rotation,
}

impl Generator for Finals {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let of_keys = self.of_keys.get_or_insert_with(|| {
            let mut finals = |key| self.operations.finals(key, &mut self.stream);
            self.left = (0..self.nodes).flat_map(|_| finals(None)).collect();
            self.left.reverse();
            FinalReads::listed(self.keys.iter().rev().flat_map(|key| finals(Some(*key))))
        });
        let next = of_keys.next(context);
        if next != Next::Done {
            return next;
        }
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
        match (&mut self.of_keys, update) {
            (Some(of_keys), _) => of_keys.update(context, update),
            (None, Update::Invoked { op, .. }) => self.keys.extend(op.key),
            (None, _) => self.operations.observe(update),
        }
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
