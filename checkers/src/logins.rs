//! Rejected credentials. A client that is locked out learns nothing about a system's availability.

use crate::recovery::Probes;
use crate::roll_call::RollCall;
use checkers_core::client_error::ClientError;
use checkers_core::history::{Event, EventType, History};

use checkers_core::service::Record;

use checkers_core::words::shortened;
use std::collections::BTreeSet;

const REASON_CHARS_MAX: usize = 250;

/// An operation whose credentials were rejected.
#[derive(Clone, Copy, Debug)]
pub struct Rejection<'a> {
    node: &'a str,
    reason: &'a str,
    time_ns: u64,
}

impl<'a> Rejection<'a> {
    fn of(history: &'a History, event: &Event) -> Option<Self> {
        let reason = ClientError::parse(history.text(event.error?)).rejection()?;
        let node = event.node.map_or("a node", |node| history.text(node));
        Some(Self { node, reason, time_ns: event.time_ns })
    }

    /// Every rejection of a history.
    pub fn all(history: &'a History) -> impl Iterator<Item = Self> {
        history.events().iter().filter_map(|event| Self::of(history, event))
    }

    /// The last rejection after which its function never succeeded on its node.
    pub fn lasting(history: &'a History) -> Option<Self> {
        Self::all(history).next()?;
        let mut succeeded = BTreeSet::new();
        history.events().iter().rev().find_map(|event| {
            if event.kind == EventType::Ok {
                succeeded.insert((event.node, event.f));
            }
            Self::of(history, event).filter(|_| !succeeded.contains(&(event.node, event.f)))
        })
    }

    /// The node and its reason, as a sentence.
    pub fn describe(&self) -> String {
        let reason = shortened(self.reason, REASON_CHARS_MAX);
        format!("{} rejected the client's credentials: {reason}", self.node)
    }
}

/// The requests of the final roll call and the probes are not operations of the history.
fn rejection_in_audit(history: &History) -> Option<String> {
    let of_roll_call =
        RollCall::all_in(history).filter(|(_, it)| it.is_final).flat_map(|(_, it)| it.errors);
    let of_probes =
        Probes::all_in(history).filter_map(|(_, it)| it.shortfall).flat_map(|it| it.errors);
    of_roll_call.chain(of_probes).find_map(|(node, error)| {
        Some(
            Rejection { node: &node, reason: ClientError::parse(&error).rejection()?, time_ns: 0 }
                .describe(),
        )
    })
}

/// Describes a rejection of credentials during this span of nanoseconds, or one that lasts until
/// the end. It may be why clients got no answers.
pub fn rejection_during(span: Option<(u64, u64)>, history: &History) -> Option<String> {
    let is_in_span =
        |it: &Rejection<'_>| span.is_some_and(|(from, to)| (from..=to).contains(&it.time_ns));
    let rejection =
        Rejection::all(history).find(is_in_span).or_else(|| Rejection::lasting(history));
    rejection.map(|it| it.describe()).or_else(|| rejection_in_audit(history))
}

#[cfg(test)]
mod tests {
    use super::rejection_during;
    use checkers_core::evidence_ops::evidence_at;
    use checkers_core::verdict::{Evidence, OrderEvidence};
    use test_support::test_history::Builder;

    #[test]
    fn only_a_rejection_that_can_explain_an_outage_withdraws_it() {
        for (last_error, is_withdrawn) in [("no login: expired", true), ("no leader", false)] {
            let mut run = Builder::default();
            run.refuse("n1", "read", "no login: an earlier, passing rejection");
            run.ok("n1", "read", 0, "null", "null");
            run.at_ms(1000);
            run.refuse("n1", "read", last_error);
            let ops = evidence_at(&run.history, vec![4]);
            let evidence = Evidence::Order(OrderEvidence::of(None, ops, "no reads".to_owned()));
            let rejection = rejection_during(evidence.span_ns(), &run.history);
            assert_eq!(rejection.is_some(), is_withdrawn);
        }
    }
}
