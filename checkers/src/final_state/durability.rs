//! The verdict on durability: acknowledged writes that no node has in the end.

use super::model::{Effect, Loss, Write};
use super::{FinalState, Key, KeyState, of_key};
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, Verdict};
use checkers_core::words::{quoted, seconds};
use std::collections::BTreeMap;

/// So many lost writes are shown beside the read that lacks them.
const WRITES_SHOWN_MAX: usize = 5;

/// The most that is quoted of a node's name, in characters.
const NAME_CHARS_MAX: usize = 40;

type KeyLoss<'a> = (Key, &'a KeyState, Loss);

impl FinalState {
    /// How many acknowledged writes are missing from the final reads, at least.
    pub fn lost_writes(&self) -> usize {
        self.losses().map(|(.., loss)| loss.count).sum()
    }

    /// The completion events of those writes, where the final state tells which they are.
    pub fn lost_write_events(&self) -> Vec<usize> {
        let events = self.losses().flat_map(|(_, key, loss)| {
            loss.writes.into_iter().filter_map(|position| key.writes.all[position].ok_index)
        });
        events.collect()
    }

    /// The invocations and completions of the lost writes, and of those that every final read has
    /// shown. Nothing if the final state does not tell which writes are lost.
    pub fn lost_and_kept_writes(&self) -> Option<[Vec<(usize, usize)>; 2]> {
        let events = |write: &Write| Some((write.invoke_index, write.ok_index?));
        let mut lost = Vec::new();
        for (_, key, loss) in self.losses() {
            (loss.writes.len() == loss.count).then_some(())?;
            lost.extend(loss.writes.iter().filter_map(|it| events(&key.writes.all[*it])));
        }
        let kept = self.written().flat_map(|(_, key)| {
            let found = Vec::from_iter(key.observations().map(|(_, read)| &read.contents));
            key.writes.shown_by(self.requirements.model, &found)
        });
        Some([lost, kept.filter_map(events).collect()])
    }

    /// Judges whether every acknowledged write is in the final reads.
    pub fn durability(&self, target: &str, history: &History) -> Judgement {
        let acknowledged: usize = self.written().map(|(_, key)| key.writes.acknowledged()).sum();
        let (lost, lagging): (Vec<_>, Vec<_>) = self.losses().partition(|(_, key, _)| {
            self.requirements.reads_are_current
                || key.observations().any(|(_, read)| self.is_overdue(read))
        });
        let count = |losses: &[KeyLoss<'_>]| losses.iter().map(|(.., l)| l.count).sum::<usize>();
        let mut figures = vec![
            ("acknowledged writes".to_owned(), acknowledged.to_string()),
            ("lost".to_owned(), count(&lost).to_string()),
        ];
        if !lagging.is_empty() {
            figures.push(("still missing".to_owned(), count(&lagging).to_string()));
        }
        let verdict = if let Some((key, state, loss)) = lost.first() {
            let is_exact = lost.iter().all(|(.., loss)| loss.writes.len() == loss.count);
            let at_least = if is_exact { "" } else { "at least " };
            let mut sentence = format!(
                "{at_least}{} of {acknowledged} acknowledged writes are missing from the final \
                 reads",
                count(&lost)
            );
            let by_node = self.describe_by_node(history, &lost);
            if !by_node.is_empty() {
                sentence += &format!(": {by_node}");
                figures.push(("lost by node".to_owned(), by_node));
            }
            let is_resurrected = |(_, key, loss): &&KeyLoss<'_>| {
                loss.writes.last().is_some_and(|at| key.writes.all[*at].effect == Effect::Delete)
            };
            if let count @ 1.. = lost.iter().filter(is_resurrected).count() {
                sentence += &format!("; deleted keys that have a value again: {count}");
            }
            let evidence = evidence(history, *key, state, loss, sentence);
            Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) }
        } else if let Some((key, ..)) = lagging.first() {
            let why = format!(
                "{} acknowledged writes, some{}, were still missing when reading stopped before \
                 the deadline",
                count(&lagging),
                of_key(*key)
            );
            Verdict::unknown(Reason::ReplicationLag, self.describe_backlog().unwrap_or(why))
        } else {
            self.unread()
                .map_or(Verdict::Valid, |why| Verdict::unknown(Reason::FinalReadsMissing, why))
        };
        let claim = format!("{target} keeps every acknowledged write");

        Judgement::new("durability", claim, verdict, figures)
            .skipped_if(acknowledged == 0, "no write was acknowledged")
    }

    fn losses(&self) -> impl Iterator<Item = KeyLoss<'_>> {
        self.written().filter_map(|(key, state)| Some((key, state, self.loss(state)?)))
    }

    /// `12 acknowledged by n1 between 1.600 s and 2.000 s`, for each node.
    fn describe_by_node(&self, history: &History, losses: &[KeyLoss<'_>]) -> String {
        let mut times: BTreeMap<usize, Vec<u64>> = BTreeMap::new();
        for (_, key, loss) in losses {
            for write in loss.writes.iter().map(|position| &key.writes.all[*position]) {
                let time_ns = write.ok_index.map(|index| history.events()[index].time_ns);
                times.entry(write.node).or_default().extend(time_ns);
            }
        }
        let parts = times.iter().filter_map(|(node, times)| {
            let (from, to) = (seconds(*times.iter().min()?), seconds(*times.iter().max()?));
            let name = quoted(&self.nodes[*node].name, NAME_CHARS_MAX);
            let when =
                if from == to { format!("at {from}") } else { format!("between {from} and {to}") };
            Some(format!("{} acknowledged by {name} {when}", times.len()))
        });
        parts.collect::<Vec<_>>().join(", ")
    }
}

/// The lost writes of one key, or else its last ones, and the last read that lacks them.
fn evidence(
    history: &History,
    key: Key,
    state: &KeyState,
    loss: &Loss,
    sentence: String,
) -> OrderEvidence {
    let writes = &state.writes.all;
    let mut shown: Vec<usize> = match loss.writes.is_empty() {
        true => {
            let last = writes.iter().rev().filter(|write| write.ok_index.is_some());
            last.take(WRITES_SHOWN_MAX).map(|write| write.invoke_index).collect()
        }
        false => {
            let first = loss.writes.iter().take(WRITES_SHOWN_MAX);
            first.map(|position| writes[*position].invoke_index).collect()
        }
    };
    shown.extend(state.observations().map(|(_, read)| read.invoke_index).max());
    OrderEvidence::of(key.map(|key| key.to_string()), evidence_at(history, shown), sentence)
}
