//! The calls of a failing run with the operations of `[workload]`, as lists that may fail again
//! when they are sent one at a time. Pure.

use super::call_list::CallList;
use super::observation::Observation;
use checkers_core::history::model::FaultSpan;
use checkers_core::history::notes::Phase;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{EventType, History, Op};
use checkers_core::verdict::{Evidence, Verdict};
use checkers_core::views::{self, Summary, Transition};
use nemesis::registry::{self, Verb};
use std::collections::BTreeSet;
use targets_core::links::NodeId;
use workloads::call_list::Entry;
use workloads::user_operations::UserOperations;

/// A list is first tried with only so many of its last entries, which usually suffice.
const RECENT_ENTRIES: usize = 300;

/// So many words of a read are tried as the subject of its difference.
const WORDS_MAX: usize = 8;

/// An entry with its place in the history.
struct Recorded {
    index: usize,
    entry: Entry,
    /// Whether the call has failed, or concerns another key, and so is unlikely to matter.
    is_doubtful: bool,
}

impl Observation {
    /// The lists to try for the violation that is being looked at, the shortest first.
    pub(crate) fn call_lists(&self) -> Vec<CallList> {
        if let Some(own) = CallList::of_case(&self.case) {
            return vec![own];
        }
        let Some((recorded, ending)) = self.recorded_entries() else { return Vec::new() };
        let list = |is_wanted: &dyn Fn(&Recorded) -> bool, count| {
            let entries = recorded.iter().filter(|it| is_wanted(it)).map(|it| it.entry.clone());
            CallList { entries: entries.collect(), ending: ending.clone() }
                .with_latest(count, &self.case)
        };
        let is_plain = |it: &Recorded| !it.is_doubtful && !matches!(it.entry, Entry::Step(_));
        // The calls that matter usually have an argument in common with the read, such as its key.
        let with_word = |word: &String| {
            list(&|it| is_plain(it) && words_of(&it.entry).contains(word), RECENT_ENTRIES)
        };
        let words = ending.first().map_or_default(words_of);
        let mut lists = Vec::from_iter(words.iter().take(WORDS_MAX).map(with_word));
        lists.retain(|it| !it.entries.is_empty());
        lists.sort_by_key(|it| it.entries.len());
        lists.extend([
            list(&is_plain, RECENT_ENTRIES),
            list(&is_plain, usize::MAX),
            list(&|it| !it.is_doubtful, usize::MAX),
            list(&|_| true, usize::MAX),
        ]);
        lists.dedup();
        lists
    }

    /// The operations that its calls have had.
    pub(crate) fn sent_operations(&self) -> BTreeSet<String> {
        let history = self.history.iter().filter(|_| self.case.may_list_calls());
        let sent = |history: &History| {
            let calls = history.events().iter().filter(|it| it.kind == EventType::Invoke);
            Vec::from_iter(
                BTreeSet::from_iter(calls.map(|it| history.text(it.f)))
                    .into_iter()
                    .map(String::from),
            )
        };
        history.flat_map(sent).collect()
    }

    fn evidence(&self) -> Option<(&str, &Evidence)> {
        let check = &self.violation.as_ref()?.0.check;
        self.judgements.iter().find_map(|it| match &it.verdict {
            Verdict::Invalid { evidence } if it.checker == *check => Some((&**check, &**evidence)),
            _ => None,
        })
    }

    fn recorded_entries(&self) -> Option<(Vec<Recorded>, Vec<Entry>)> {
        let history = self.history.as_ref().filter(|_| self.case.may_list_calls())?;
        let (operations, (check, evidence)) =
            (UserOperations::of(&self.case.settings()).ok()?, self.evidence()?);
        let names = BTreeSet::from_iter(operations.names());
        let nodes = self.case.node_names();
        let call_at = |index: usize| {
            let event = &history.events()[index];
            let node =
                nodes.iter().position(|it| Some(&**it) == event.node.map(|it| history.text(it)))?;
            let key = event.key.and_then(|key| history.text(key).parse().ok());
            let (f, value) = (*names.get(history.text(event.f))?, history.datum(event.value));
            Some((NodeId(node as u8), Op { f, key, value }))
        };
        let summary = Summary::of(history).unwrap_or_default();
        let mut steps = summary.steps.clone();
        steps.extend(
            history.model().observed_faults().filter_map(|it| crash_in_main_phase(it, history)),
        );
        let named = BTreeSet::from_iter(evidence.ops().iter().map(|op| op.invoke_index));
        let (mut end, mut ending) = (*named.last()? + 1, Vec::new());
        if check == views::CHECKER {
            let difference = summary.into_difference()?;
            let view = Entry::View(vec![call_at(difference.sides[1].index)?.1]);
            ending.push(view.clone());
            if let Some(transition) = difference.transition {
                end = transition.index();
                ending.push(match transition {
                    Transition::Step(text, _) => Entry::Step(text),
                    Transition::Operation(..) => {
                        let (node, op) = (end..history.len()).find_map(call_at)?;
                        Entry::Call { node, op, may_fail: false }
                    }
                });
                ending.push(view);
            }
        }
        // With a model, the partitions of other keys play no part.
        let keys =
            BTreeSet::from_iter(named.iter().filter_map(|it| history.events().get(*it)?.key));
        let of_operation = |operation: &Operation| {
            let (index, outcome) = (operation.invoke_index(), operation.outcome(history));
            let (node, op) = call_at(index).filter(|_| index < end)?;
            let is_named = named.contains(&index) && ending.is_empty();
            // A read that got no answer may have crashed its node.
            let matters =
                !operations.get(op.f)?.read_only || is_named || outcome == EventType::Info;
            let key = history.events()[index].key;
            let is_related = keys.is_empty() || key.is_none_or(|it| keys.contains(&it));
            let is_doubtful = !is_related || outcome == EventType::Fail && !is_named;
            let entry = Entry::Call { node, op, may_fail: outcome != EventType::Ok };
            matters.then_some(Recorded { index, entry, is_doubtful })
        };
        let mut recorded = Vec::from_iter(history.operations().iter().filter_map(of_operation));
        for (index, text) in steps.into_iter().filter(|it| it.0 < end) {
            let position = recorded.partition_point(|it| it.index < index);
            recorded
                .insert(position, Recorded { index, entry: Entry::Step(text), is_doubtful: false });
        }
        Some((recorded, ending))
    }
}

fn words_of(entry: &Entry) -> BTreeSet<String> {
    let call = match entry {
        Entry::Call { op, .. } => Some(op),
        Entry::View(reads) => reads.last(),
        Entry::Step(_) => None,
    };
    let text = call.map_or_default(|op| op.value.to_json().to_string());
    let words = text.split(|c: char| !c.is_alphanumeric() && !"-_".contains(c));
    words.filter(|it| !it.is_empty()).map(String::from).collect()
}

fn crash_in_main_phase(fault: &FaultSpan, history: &History) -> Option<(usize, String)> {
    let verb = [&Verb::KILL, &Verb::POWER_OFF]
        .into_iter()
        .find(|it| it.name == registry::class_of(&fault.name))?;
    let is_in_main = history.model().phase_at(fault.began.index) == Some(Phase::Main);
    let text = format!("{} {}", verb.word, fault.killed.join(" "));
    (is_in_main && !fault.killed.is_empty()).then_some((fault.began.index, text))
}
