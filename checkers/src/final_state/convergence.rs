//! The verdict on convergence: nodes that still disagree after the deadline.

use super::model::Contents;
use super::{FinalState, KeyState, Observation, of_key};
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, Verdict};
use checkers_core::words::{quoted, seconds, shortened};

/// The most that is quoted of a name, a value or an error, in characters.
const TEXT_CHARS_MAX: usize = 80;

/// The last read of a key on a node.
type NodeRead<'a> = (usize, &'a Observation);

impl FinalState {
    /// Judges whether all nodes that serve reads return the same in the end.
    pub fn convergence(&self, target: &str, history: &History) -> Judgement {
        let keys = self.written().count();
        let diverged: Vec<_> = self.written().filter(|(_, key)| key.has_diverged()).collect();
        let mut overdue = diverged
            .iter()
            .filter_map(|(key, state)| Some((*key, self.overdue_difference(state)?)));

        let verdict = if let Some((key, (one, other))) = overdue.next() {
            let sentence = format!(
                "nodes still disagree on {} of {keys} keys after {}; in the last reads{}, {}",
                diverged.len(),
                seconds(self.requirements.deadline_ms.saturating_mul(1_000_000)),
                of_key(key),
                self.describe_difference(one, other)
            );
            let ops = evidence_at(history, vec![one.1.invoke_index, other.1.invoke_index]);
            let evidence = OrderEvidence::of(key.map(|key| key.to_string()), ops, sentence);
            Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) }
        } else if !diverged.is_empty() {
            let count = diverged.len();
            let why = format!("nodes disagreed on {count} keys, and were not read at the deadline");
            Verdict::unknown(Reason::ReplicationLag, self.describe_backlog().unwrap_or(why))
        } else if let Some(why) = self.unread() {
            Verdict::unknown(Reason::FinalReadsMissing, why)
        } else {
            let why = self.describe_missing_nodes(history);
            why.map_or(Verdict::Valid, |why| Verdict::unknown(Reason::NodeUnresponsive, why))
        };
        let answering = self.nodes.iter().filter(|node| node.has_answered).count();
        let figures = vec![
            ("keys".to_owned(), keys.to_string()),
            ("nodes that serve reads".to_owned(), format!("{answering} of {}", self.nodes.len())),
            ("keys that differ".to_owned(), diverged.len().to_string()),
        ];
        let claim = format!("the nodes of {target} converge");
        let has_compared = self.written().any(|(_, key)| key.observations().nth(1).is_some());
        Judgement::new("convergence", claim, verdict, figures)
            .skipped_if(!has_compared, "no key was read from more than one node")
    }

    /// Two reads after the deadline that differ; the first is the one that fewest nodes share.
    fn overdue_difference<'a>(&self, key: &'a KeyState) -> Option<(NodeRead<'a>, NodeRead<'a>)> {
        let reads = || key.observations().filter(|(_, read)| self.is_overdue(read));
        let sharing =
            |one: &NodeRead<'_>| reads().filter(|r| r.1.contents == one.1.contents).count();
        let outlier = reads().min_by_key(sharing)?;
        let others = reads().filter(|(_, read)| read.contents != outlier.1.contents);
        Some((outlier, others.max_by_key(sharing)?))
    }

    fn describe_difference(&self, one: NodeRead<'_>, other: NodeRead<'_>) -> String {
        for (lacking, having) in [(one, other), (other, one)] {
            let lists = lacking.1.contents.as_elements().zip(having.1.contents.as_elements());
            let Some((fewer, more)) = lists else { break };
            let present: rustc_hash::FxHashSet<&i64> = fewer.iter().collect();
            let mut absent = more.iter().filter(|element| !present.contains(element));
            if let Some(first) = absent.next() {
                let (lacking, having) = (self.name(lacking.0), self.name(having.0));
                let count = 1 + absent.count();
                return format!("{lacking} lacks {count} that {having} has, such as {first}");
            }
        }
        let [one, other] =
            [one, other].map(|(node, read)| format!("{} has {}", self.name(node), show(read)));
        format!("{one} and {other}")
    }

    fn describe_missing_nodes(&self, history: &History) -> Option<String> {
        // Without a write there was nothing to read.
        self.written().next()?;
        let missing = self.missing_nodes().into_iter().map(|node| {
            let error = self.nodes[node].last_error.map_or("not read", |error| history.text(error));
            format!("{} ({})", self.name(node), shortened(error, TEXT_CHARS_MAX))
        });
        let missing = missing.collect::<Vec<_>>().join(", ");
        (!missing.is_empty())
            .then(|| format!("no final read succeeded on {missing}; {}", super::UNREAD_ADVICE))
    }

    fn name(&self, node: usize) -> String {
        quoted(&self.nodes[node].name, TEXT_CHARS_MAX)
    }
}

fn show(read: &Observation) -> String {
    let text = match &read.contents {
        Contents::Empty => "nothing".to_owned(),
        Contents::Value(value) => value.to_string(),
        Contents::Elements(elements) => format!("{elements:?}"),
        Contents::Balances(balances) => format!("{balances:?}"),
        Contents::Other(json) => json.clone(),
    };
    quoted(&text, TEXT_CHARS_MAX)
}
