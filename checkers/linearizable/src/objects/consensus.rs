//! Consensus: one value is decided, and stays: `propose v`, `learn`. Also called a write-once
//! register, or a sticky one.
//!
//! | operation | argument | answer |
//! |---|---|---|
//! | `propose` | a value | the value that is decided, its own or another's |
//! | `learn`, `read` | not looked at | the decided value; nil as the semantics say |
//!
//! It begins undecided, or at the semantics' initial value.
//!
//! **Procedure**, exact for every history that was recorded, O(n). All answers name one value v.
//! Somebody proposed v before the first of those answers was given, and whoever learned that
//! nothing was decided had begun before that, too.
//!
//! ```text
//!    propose 1 -> 1      |---------------------|
//!    learn -> 1               |----|
//!    learn -> nil                      |---|          decided before it began: illegal
//! ```
//!
//! Why that suffices: let v be decided immediately before the first answer that names it. Whoever
//! proposed v may have been first then, whoever learned nil came before, everybody else after.

use super::super::model::{Answer, Call, Misfit, Model, Monitored, Part};
use super::super::semantics::{NilRead, Semantics};
use checkers_core::history::Datum;
use checkers_core::words::quoted;

/// The longest value that is quoted, in characters.
const VALUE_CHARS_MAX: usize = 60;

/// One value is decided.
#[derive(Clone, Debug)]
pub struct Consensus {
    initial: Datum,
    nil_read: NilRead,
}

/// An operation on a consensus object.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ConsensusOp {
    /// This is decided if nothing was, and the second is what was decided then, if anybody knows.
    Propose(Datum, Option<Datum>),
    /// This was decided; nil if nothing was.
    Learn(Datum),
}

impl Consensus {
    /// A consensus object that begins at the semantics' initial value.
    pub fn new(semantics: &Semantics) -> Self {
        Self { initial: semantics.initial.clone(), nil_read: semantics.nil_read }
    }
}

impl ConsensusOp {
    /// What it says was decided: nil says that nothing was.
    fn says(&self) -> Option<&Datum> {
        match self {
            Self::Propose(_, decided) => decided.as_ref(),
            Self::Learn(decided) => Some(decided),
        }
    }

    fn proposes(&self, value: &Datum) -> bool {
        matches!(self, Self::Propose(proposed, _) if proposed == value)
    }
}

impl Model for Consensus {
    type Op = ConsensusOp;
    /// The decided value, or nil.
    type State = Datum;

    fn read(&self, call: &Call<'_>) -> Result<Option<ConsensusOp>, Misfit> {
        match (call.f, &call.answer) {
            ("propose" | "learn" | "read", Answer::Fail(_)) => Ok(None),
            ("propose", _) if call.argument == Datum::Nil => {
                Err(Misfit::Shape("a value to propose"))
            }
            ("propose", Answer::Ok(Datum::Nil)) => {
                Err(Misfit::Shape("the decided value as the result"))
            }
            ("propose", Answer::Ok(decided)) => {
                Ok(Some(ConsensusOp::Propose(call.argument.clone(), Some(decided.clone()))))
            }
            ("propose", Answer::Unknown) => {
                Ok(Some(ConsensusOp::Propose(call.argument.clone(), None)))
            }
            ("learn" | "read", Answer::Unknown) => Ok(None),
            ("learn" | "read", Answer::Ok(Datum::Nil)) => {
                Ok((self.nil_read == NilRead::Found).then_some(ConsensusOp::Learn(Datum::Nil)))
            }
            ("learn" | "read", Answer::Ok(decided)) => {
                Ok(Some(ConsensusOp::Learn(decided.clone())))
            }
            _ => Err(Misfit::Function("propose, learn")),
        }
    }

    fn initial(&self) -> Datum {
        self.initial.clone()
    }

    fn step(&self, state: &Datum, op: &ConsensusOp, next: &mut Vec<Datum>) {
        let after = match op {
            ConsensusOp::Propose(value, _) if *state == Datum::Nil => value,
            _ => state,
        };
        if op.says().is_none_or(|decided| decided == after) {
            next.push(after.clone());
        }
    }

    fn observes_only(&self, op: &ConsensusOp) -> bool {
        matches!(op, ConsensusOp::Learn(_))
    }

    fn monitor(&self, part: &Part<ConsensusOp>) -> Monitored {
        // What is read from a history has either both or none.
        if part.ops.iter().any(|timed| !timed.is_optional() && timed.op.says().is_none()) {
            return Monitored::Unfit("a proposal completed without a result".to_owned());
        }
        self.contradiction(part).unwrap_or(Monitored::Legal)
    }

    fn op_text(&self, op: &ConsensusOp) -> String {
        match op {
            ConsensusOp::Propose(value, None) => format!("propose {}", shown(value)),
            ConsensusOp::Propose(value, Some(decided)) => {
                format!("propose {} -> {}", shown(value), shown(decided))
            }
            ConsensusOp::Learn(decided) => format!("learn -> {}", shown(decided)),
        }
    }

    fn state_text(&self, state: &Datum) -> String {
        match state {
            Datum::Nil => "nothing decided".to_owned(),
            decided => format!("{} decided", shown(decided)),
        }
    }
}

impl Consensus {
    fn contradiction(&self, part: &Part<ConsensusOp>) -> Option<Monitored> {
        let illegal = |culprits: &[usize], sentence: String| {
            let mut culprits: Vec<u32> = culprits.iter().map(|at| *at as u32).collect();
            culprits.sort_unstable();
            Some(Monitored::Illegal { culprits, sentence })
        };
        let text = |at: usize| self.op_text(&part.ops[at].op);
        let certain = part.ops.iter().enumerate().filter(|(_, timed)| !timed.is_optional());
        let answers = certain.filter_map(|(at, timed)| Some((at, timed.op.says()?)));
        if self.initial != Datum::Nil {
            let (at, _) = answers.into_iter().find(|(_, decided)| **decided != self.initial)?;
            let initial = shown(&self.initial);
            return illegal(&[at], format!("{}: {initial} was already decided", text(at)));
        }
        let (nothing, decided): (Vec<_>, Vec<_>) =
            answers.partition(|(_, decided)| **decided == Datum::Nil);
        let (first, value) = decided.iter().min_by_key(|(at, _)| part.ops[*at].ret).copied()?;
        if let Some((other, _)) = decided.iter().find(|(_, other)| *other != value) {
            let sentence = format!("two values were decided: {}, {}", text(first), text(*other));
            return illegal(&[first, *other], sentence);
        }
        let first_ret = part.ops[first].ret;
        match part.ops.iter().position(|timed| timed.op.proposes(value)) {
            None => {
                let sentence = format!("{}: that value was never proposed", text(first));
                return illegal(&[first], sentence);
            }
            // Operations are in order of invocation: every other proposal of it came later still.
            Some(proposed) if part.ops[proposed].invoke > first_ret => {
                let sentence =
                    format!("{} completed before {} was proposed", text(first), shown(value));
                return illegal(&[first, proposed], sentence);
            }
            Some(_) => {}
        }
        let (late, _) = nothing.into_iter().find(|(at, _)| part.ops[*at].invoke > first_ret)?;
        illegal(&[first, late], format!("{} completed before {} began", text(first), text(late)))
    }
}

fn shown(value: &Datum) -> String {
    match value {
        Datum::Nil => "nil".to_owned(),
        value => quoted(&value.to_string(), VALUE_CHARS_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::engine::NEVER;
    use super::super::agreement::{Said, compare, on_all, part, parts};
    use super::*;
    use checkers_core::history::Process;
    use proptest::prelude::*;

    fn undecided() -> Consensus {
        Consensus::new(&Semantics::STRICT)
    }

    fn propose(value: i64, decided: i64) -> ConsensusOp {
        ConsensusOp::Propose(Datum::Int(value), Some(Datum::Int(decided)))
    }

    fn learn(value: i64) -> ConsensusOp {
        ConsensusOp::Learn(Datum::Int(value))
    }

    #[test]
    fn it_is_decided_as_brute_force_decides_it() {
        let kinds = [propose(1, 1), propose(2, 1), learn(1), ConsensusOp::Learn(Datum::Nil)];
        let said = on_all(&undecided(), 4, &kinds);
        assert!(said.legal > 10_000 && said.illegal > 10_000 && said.unfit == 0, "{said:?}");
        let decided = Consensus { initial: Datum::Int(1), ..undecided() };
        let said = on_all(&decided, 3, &[propose(2, 1), propose(2, 2), learn(1), learn(2)]);
        assert!(said.legal > 100 && said.illegal > 100 && said.unfit == 0, "{said:?}");
    }

    proptest! {
        #[test]
        fn larger_histories_too(part in parts(
            vec![
                propose(1, 1),
                propose(2, 1),
                propose(2, 2),
                ConsensusOp::Propose(Datum::Int(1), None),
                learn(1),
                ConsensusOp::Learn(Datum::Nil),
            ],
            7
        )) {
            let mut part = part;
            for timed in part.ops.iter_mut().filter(|timed| timed.op.says().is_none()) {
                timed.ret = NEVER;
            }
            compare(&undecided(), &part, &mut Said::default());
        }
    }

    #[test]
    fn what_contradicts_an_answer_is_named() {
        let sentence =
            |ops: &[(ConsensusOp, u32, Option<u32>)]| match undecided().monitor(&part(ops)) {
                Monitored::Illegal { culprits, sentence } => (culprits, sentence),
                other => panic!("{other:?}"),
            };
        let two = [(propose(1, 1), 0, Some(2)), (propose(2, 2), 1, Some(3))];
        let expected = "two values were decided: propose 1 -> 1, propose 2 -> 2".to_owned();
        assert_eq!(sentence(&two), (vec![0, 1], expected));
        let late = [
            (propose(1, 1), 0, Some(9)),
            (learn(1), 1, Some(2)),
            (ConsensusOp::Learn(Datum::Nil), 3, Some(4)),
        ];
        let expected = "learn -> 1 completed before learn -> nil began".to_owned();
        assert_eq!(sentence(&late), (vec![1, 2], expected));
        let (_, never) = sentence(&[(propose(1, 3), 0, Some(1))]);
        assert_eq!(never, "propose 1 -> 3: that value was never proposed");
    }

    #[test]
    fn a_proposal_without_an_answer_may_have_been_decided() {
        let read = |f: &str, argument: &str, answer: Answer<'_>| {
            let argument = Datum::from_json_text(argument);
            undecided().read(&Call { process: Process::client(0), f, key: None, argument, answer })
        };
        let open = ConsensusOp::Propose(Datum::Int(4), None);
        assert_eq!(read("propose", "4", Answer::Unknown), Ok(Some(open)));
        assert_eq!(read("propose", "4", Answer::Fail(None)), Ok(None));
        assert_eq!(read("learn", "null", Answer::Unknown), Ok(None));
        assert_eq!(read("learn", "null", Answer::Ok(Datum::Int(4))), Ok(Some(learn(4))));
        let nil = read("propose", "4", Answer::Ok(Datum::Nil));
        assert!(matches!(nil, Err(Misfit::Shape(_))), "{nil:?}");
        assert!(matches!(read("write", "4", Answer::Unknown), Err(Misfit::Function(_))));
    }
}
