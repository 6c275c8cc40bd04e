//! Options that the question does not use: refused, with what does use them.

use super::initial_flag;
use crate::args::{CheckArgs, ElleArgs};
use checkers::invariants::Invariant;
use checkers_transactions::Kind;
use harness_config::exit::Failure;
use harness_run::verdict::judge::Question;

/// Who uses an option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum By {
    Objects,
    /// Also the invariants that have an initial value.
    States,
    /// Also the invariant of counters.
    NilReads,
    Transactions,
    /// Transactions over registers: the order of their versions needs assumptions.
    Registers,
    Invariant(Invariant),
}

impl By {
    fn uses(self, question: &Question) -> bool {
        match (self, question) {
            (Self::States, Question::Invariant(invariant, _)) => {
                initial_flag::is_supported(*invariant)
            }
            (Self::Objects | Self::States | Self::NilReads, Question::Object(_))
            | (Self::NilReads, Question::Invariant(Invariant::Counter, _))
            | (Self::Transactions, Question::Transactions(_)) => true,
            (Self::Registers, Question::Transactions(asked)) => asked.kind == Kind::RwRegister,
            (Self::Invariant(by), Question::Invariant(asked, _)) => by == *asked,
            _ => false,
        }
    }

    /// The flags that ask such a question.
    fn flags(self) -> String {
        match self {
            Self::Objects | Self::States | Self::NilReads => {
                "an object, such as --model cas-register".to_owned()
            }
            Self::Transactions => "transactions, such as --model list-append".to_owned(),
            Self::Registers => "--model rw-register".to_owned(),
            // The object of that name is asked for without it.
            Self::Invariant(Invariant::Counter) => {
                "--model counter --consistency invariant".to_owned()
            }
            Self::Invariant(invariant) => format!("--model {}", invariant.name()),
        }
    }
}

/// Refuses the first option that was given and would be without effect.
pub(super) fn refuse(args: &CheckArgs, question: Option<&Question>) -> Result<(), Failure> {
    let elle: &ElleArgs = &args.elle;
    let options = [
        ("--semantics", args.semantics.is_some(), By::Objects),
        ("--initial", args.initial.is_some(), By::States),
        ("--nil-read", args.nil_read.is_some(), By::NilReads),
        ("--failed-cas", args.failed_cas.is_some(), By::Objects),
        ("--open", args.open.is_some(), By::Objects),
        ("--permits", args.permits.is_some(), By::Objects),
        ("--linearization", args.linearization, By::Objects),
        ("--anomalies", !elle.anomalies.is_empty(), By::Transactions),
        ("--cycle-search-timeout", elle.cycle_search_timeout.is_some(), By::Transactions),
        ("--all-cycles", elle.all_cycles, By::Transactions),
        ("--directory", elle.directory.is_some(), By::Transactions),
        ("--wfr-keys", elle.wfr_keys, By::Registers),
        ("--sequential-keys", elle.sequential_keys, By::Registers),
        ("--linearizable-keys", elle.linearizable_keys, By::Registers),
        ("--group-size", elle.group_size.is_some(), By::Invariant(Invariant::LongFork)),
        ("--total-amount", elle.total_amount.is_some(), By::Invariant(Invariant::Bank)),
        ("--allow-negative-balances", elle.allow_negative_balances, By::Invariant(Invariant::Bank)),
        ("--linearizable", elle.linearizable, By::Invariant(Invariant::SetFull)),
        ("--final-reads-only", elle.final_reads_only, By::Invariant(Invariant::Counter)),
        ("--final-polls", elle.final_polls, By::Invariant(Invariant::Kafka)),
        ("--participants", elle.participants.is_some(), By::Invariant(Invariant::AtomicCommit)),
        ("--nonblocking", elle.nonblocking, By::Invariant(Invariant::AtomicCommit)),
    ];
    let unused = options
        .into_iter()
        .find(|(_, given, by)| *given && !question.is_some_and(|it| by.uses(it)));
    unused.map_or(Ok(()), |(flag, _, by)| {
        let model = args.model.as_deref().unwrap_or("cas-register");
        let by = by.flags();
        Err(Failure::Usage(format!("{flag} does not apply to --model {model}: it is for {by}")))
    })
}
