//! The functions of each invariant, and what other functions mean for its verdict.
//!
//! An unsupported operation that may have taken effect can hide a violation or explain one. So the
//! verdict is `unknown`, unless a violation is independent of all such operations.

use super::Invariant;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{EventType, History, Symbol, Value};
use checkers_core::reason::Reason;
use checkers_core::verdict::Verdict;
use checkers_core::words::quoted;

/// Functions of Jepsen and Maelstrom suites that neither change nor return the data.
const HOUSEKEEPING: [&str; 7] =
    ["debug-topic-partitions", "topology", "refresh", "ping", "stats", "noop", "sleep"];

/// So many functions are named; the others are counted.
const NAMED_MAX: usize = 5;

/// A longer name is cut, in characters.
const NAME_CHARS_MAX: usize = 40;

impl Invariant {
    /// The functions that it judges.
    pub fn functions(self) -> &'static [&'static str] {
        match self {
            Self::Bank => &["transfer", "read"],
            Self::LongFork => &["read", "write", "txn"],
            Self::CausalReverse => &["write", "insert", "add", "read"],
            Self::Set | Self::SetFull => &["add", "read"],
            Self::Counter => &["add", "increment", "inc", "decrement", "dec", "read", "read-final"],
            Self::UniqueIds => &["generate"],
            // A `cas` is checked through the reads that follow it.
            Self::Monotonic => {
                &["read", "insert", "add", "inc", "increment", "append", "write", "cas"]
            }
            Self::TotalQueue | Self::FifoOrder => &["enqueue", "dequeue", "drain"],
            Self::Kafka => &["send", "poll", "txn", "assign", "subscribe", "crash"],
            Self::Broadcast => &["broadcast", "read"],
            Self::AtomicCommit => &["vote", "decide", "outcome"],
            Self::FencedLocks => {
                &["acquire", "lock", "release", "unlock", "renew", "write", "read"]
            }
        }
    }
}

/// The operations of a history that an invariant does not support.
pub(super) struct Unsupported<'a> {
    history: &'a History,
    invariant: Invariant,
    pub(super) checker: &'static str,
    supported: &'static [&'static str],
    operations: Vec<Operation>,
}

impl<'a> Unsupported<'a> {
    pub(super) fn of(history: &'a History, invariant: Invariant) -> Self {
        Self::among(history, invariant, invariant.name(), invariant.functions())
    }

    /// The same for a checker whose violations are named like those of this invariant.
    pub(super) fn among(
        history: &'a History,
        invariant: Invariant,
        checker: &'static str,
        supported: &'static [&'static str],
    ) -> Self {
        let known: Vec<Symbol> = supported.iter().filter_map(|f| history.symbols.get(f)).collect();
        // Long fork reads micro-operations whatever their function is.
        let is_transaction = |op: &Operation| match history.events()[op.invoke_index()].value {
            Value::Interned(value) if invariant == Invariant::LongFork => {
                ["[[\"r\",", "[[\"w\","].iter().any(|start| history.text(value).starts_with(start))
            }
            _ => false,
        };
        let all = history.operations().iter().copied();
        let operations = all.filter(|op| !known.contains(&op.f()) && !is_transaction(op)).collect();
        Self { history, invariant, checker, supported, operations }
    }

    /// Those that may have changed or returned data.
    fn effective(&self) -> impl Iterator<Item = Operation> {
        self.operations.iter().copied().filter(|op| {
            op.outcome(self.history) != EventType::Fail
                && !HOUSEKEEPING.contains(&self.history.text(op.f()))
        })
    }

    /// Whether one of them may explain a violation of this kind among these operations.
    pub(super) fn may_explain(&self, kind: &str, evidence: &[Operation]) -> bool {
        use Invariant as I;
        // These claim that something never happened, so later operations count too.
        let is_omission = match (self.invariant, kind) {
            (I::UniqueIds | I::Set | I::SetFull | I::Broadcast, "duplicated")
            | (I::Kafka, "inconsistent-offsets")
            | (I::AtomicCommit, "disagreement") => return false,
            (I::TotalQueue | I::FifoOrder, "lost") | (_, "lost-write" | "blocked") => true,
            _ => false,
        };
        let key = |op: Operation| self.history.events()[op.invoke_index()].key;
        let end = evidence.iter().map(|op| op.complete_index().unwrap_or(op.invoke_index())).max();
        self.effective().any(|op| {
            let shares_key =
                |other: &Operation| key(op).zip(key(*other)).is_none_or(|(a, b)| a == b);
            let f = self.history.text(op.f());
            let only_reads = f.starts_with("read-") && !f.contains("and") && !f.contains("write");
            evidence.iter().any(shares_key)
                && (is_omission || !only_reads && Some(op.invoke_index()) < end)
        })
    }

    /// The verdict on the whole history, given that on the supported operations. It is neither
    /// valid nor vacuous if another operation may have taken effect.
    pub(super) fn verdict(&self, of_supported: Verdict) -> Verdict {
        if self.operations.is_empty() {
            return of_supported;
        }
        let named = self.describe();
        let (name, known) = (self.checker, self.supported.join(", "));
        let advice = format!(
            "not checked: {named}; {name} supports {known}; pass --map-function FROM=TO for a \
             synonym, or --ignore-function NAME if it does not affect the invariant"
        );
        let may_matter = self.effective().next().is_some();
        match of_supported {
            Verdict::Unknown { mut reasons, why } => {
                if may_matter {
                    reasons.add(Reason::Undecided);
                }
                Verdict::Unknown { reasons, why: format!("{why}; {advice}") }
            }
            Verdict::Valid if may_matter => {
                let why =
                    format!("unsupported operations may have taken effect, and were {advice}");
                Verdict::unknown(Reason::Undecided, why)
            }
            Verdict::Valid | Verdict::Invalid { .. } => of_supported,
        }
    }

    /// The figure that names them, if there are any.
    pub(super) fn figure(&self) -> Option<(String, String)> {
        (!self.operations.is_empty()).then(|| ("not judged".to_owned(), self.describe()))
    }

    /// Each function with how often it was invoked.
    fn describe(&self) -> String {
        let mut functions: Vec<Symbol> = self.operations.iter().map(|op| op.f()).collect();
        functions.sort_unstable();
        let mut groups = functions.chunk_by(PartialEq::eq);
        let named = groups.by_ref().take(NAMED_MAX).map(|group| {
            let (f, count) = (quoted(self.history.text(group[0]), NAME_CHARS_MAX), group.len());
            format!("{f} ({count} operation{})", if count == 1 { "" } else { "s" })
        });
        let mut named: Vec<String> = named.collect();
        if let more @ 1.. = groups.count() {
            named.push(format!("{more} more functions"));
        }
        named.join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::super::reading::tests::history;
    use super::super::{Invariant, Options, check};

    #[test]
    fn every_invariant_names_the_functions_that_it_does_not_judge() {
        let history = history("1 invoke look-around\n1 ok look-around 5\n");
        for (name, invariant, _) in Invariant::ALL {
            let judgement = check("it holds", &history, *invariant, &Options::default());
            let said = format!("{judgement:?}");
            assert_eq!(judgement.verdict.word(), "unknown", "{name}: {said}");
            assert!(said.contains("look-around (1 operation); "), "{name}: {said}");
        }
    }

    #[test]
    fn a_history_with_an_unsupported_function_is_not_valid() {
        let text = "1 invoke read\n1 ok read 5\n2 invoke look\n2 ok look 3\n1 invoke read\n\
                    1 ok read 6\n";
        let judgement =
            check("it holds", &history(text), Invariant::Monotonic, &Options::default());
        assert_eq!(judgement.verdict.word(), "unknown");
        let figure = ("not judged".to_owned(), "look (1 operation)".to_owned());
        assert!(judgement.figures.contains(&figure), "{judgement:?}");
        let known = check(
            "it holds",
            &history("1 invoke read\n1 ok read 5\n"),
            Invariant::Monotonic,
            &Options::default(),
        );
        assert!(known.figures.iter().all(|(name, _)| name != "not judged"), "{known:?}");
    }
}
