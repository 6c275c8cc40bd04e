//! A reentrant lock whose operations may say in their value who owns it.
//!
//! ```text
//!   p0  acquire "client-a" |--|
//!   p0  release "client-a"      |---- nobody saw the end: the worker goes on as process 5
//!   p5  release "client-a"                |--|     the same owner, so it may have held the lock
//! ```
//!
//! Lock services know their owner by a session or a thread and not by the process number of a
//! history, which is a new one after every `info`. The owner is the value of the invocation, or of
//! a map its `client` or `owner`; where nothing is said, the process is the owner, and everything
//! is as with [`super::ReentrantMutex`].

use super::super::super::model::{Call, Misfit, Model, Monitored, Part, Timed};
use super::{LockOp, reentrant};
use checkers_core::history::{Datum, Process};
use checkers_core::words::quoted;
use rustc_hash::FxHashMap;

/// The longest name of an owner, in characters.
const NAME_CHARS_MAX: usize = 60;

/// A lock that its owner may acquire again.
#[derive(Clone, Copy, Debug)]
pub struct OwnedMutex;

/// Who holds a lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Owner {
    /// A process, where the operations do not say more.
    Process(Process),
    /// Whoever the value names.
    Named(Datum),
}

/// An operation on the lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OwnedOp {
    /// Who acts.
    pub owner: Owner,
    /// Whether it lets go.
    pub is_release: bool,
}

impl Owner {
    fn of(call: &Call<'_>) -> Self {
        let named = match &call.argument {
            Datum::Nil => None,
            Datum::Json(json) if json.is_object() => {
                let name = ["client", "owner"].iter().find_map(|field| json.get(field));
                name.map(|name| Datum::from_json(name.clone()))
            }
            value => Some(value.clone()),
        };
        match named.filter(|name| *name != Datum::Nil) {
            Some(name) => Self::Named(name),
            None => Self::Process(call.process),
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Process(process) => format!("process {process}"),
            Self::Named(name) => quoted(&name.to_string(), NAME_CHARS_MAX),
        }
    }
}

impl Model for OwnedMutex {
    type Op = OwnedOp;
    /// Who holds it, and how often.
    type State = Option<(Owner, u32)>;

    fn read(&self, call: &Call<'_>) -> Result<Option<OwnedOp>, Misfit> {
        let op = LockOp::read(call)?;
        Ok(op.map(|op| OwnedOp { owner: Owner::of(call), is_release: op.is_release() }))
    }

    fn initial(&self) -> Self::State {
        None
    }

    fn step(&self, state: &Self::State, op: &OwnedOp, next: &mut Vec<Self::State>) {
        let times = match state {
            None => 0,
            Some((holder, times)) if *holder == op.owner => *times,
            Some(_) => return,
        };
        let after = if op.is_release { times.checked_sub(1) } else { times.checked_add(1) };
        next.extend(after.map(|times| (times > 0).then(|| (op.owner.clone(), times))));
    }

    /// The procedure of the reentrant mutex, with a number for each owner.
    fn monitor(&self, part: &Part<OwnedOp>) -> Monitored {
        let mut numbers: FxHashMap<&Owner, u32> = FxHashMap::default();
        let mut owners: Vec<&Owner> = Vec::new();
        let ops = part.ops.iter().map(|timed| {
            let owner = &timed.op.owner;
            let number = *numbers.entry(owner).or_insert_with(|| {
                owners.push(owner);
                owners.len() as u32 - 1
            });
            let process = Process::client(number);
            let op = match timed.op.is_release {
                true => LockOp::Release(process),
                false => LockOp::Acquire(process),
            };
            Timed { op, invoke: timed.invoke, ret: timed.ret, info: timed.info }
        });
        let numbered = Part { name: None, ops: ops.collect() };
        reentrant::decide(&numbered, &|process| {
            let number = process.number().expect("owners have numbers");
            owners[number as usize].text()
        })
    }

    fn op_text(&self, op: &OwnedOp) -> String {
        let what = if op.is_release { "release" } else { "acquire" };
        format!("{what} by {}", op.owner.text())
    }

    fn state_text(&self, state: &Self::State) -> String {
        match state {
            None => "free".to_owned(),
            Some((holder, 1)) => format!("held by {}", holder.text()),
            Some((holder, times)) => format!("held {times} times by {}", holder.text()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::super::model::{Answer, Call, Model};
    use super::super::super::agreement::on_all;
    use super::{Datum, OwnedMutex, OwnedOp, Owner, Process};

    fn op(name: &str, is_release: bool) -> OwnedOp {
        OwnedOp { owner: Owner::Named(Datum::from_json_text(name)), is_release }
    }

    #[test]
    fn owners_are_decided_as_brute_force_decides_them() {
        let kinds = [op("a", false), op("a", true), op("b", false), op("b", true)];
        let said = on_all(&OwnedMutex, 4, &kinds);
        assert!(said.legal > 500 && said.illegal > 1_000, "{said:?}");
    }

    #[test]
    fn the_value_names_the_owner_and_else_the_process_is_it() {
        let owner = |argument: &str| {
            let argument = Datum::from_json_text(argument);
            let process = Process::client(4);
            let answer = Answer::Ok(Datum::Nil);
            let call = Call { process, f: "acquire", key: None, argument, answer };
            OwnedMutex.read(&call).expect("an acquire").expect("it happened").owner
        };
        assert_eq!(owner("null"), Owner::Process(Process::client(4)));
        assert_eq!(owner(r#"{"fence": 3}"#), Owner::Process(Process::client(4)));
        assert_eq!(owner("7"), Owner::Named(Datum::Int(7)));
        assert_eq!(owner(r#""x""#), owner(r#"{"client": "x", "fence": 3}"#));
    }
}
