//! Elections: each term has one leader at most. Beside that, how long there was none.
//!
//! ```text
//!   n1 leads, term 4 --- ok --- ok --- ok |                      | n3 leads, term 5 --- ok
//!                                         |<---- no leader ----->|
//! ```
//!
//! A node that leads says so, and that stands in the history. A term is whatever
//! numbers the leaderships of a system: terms, ballots, epochs, views.
//!
//! Nobody can see when a leader has lost its power, least of all the leader itself. So the time
//! without one is what clients saw of it: from the last change that was acknowledged until the next
//! leader says that it leads. Clients that ask for little make it look longer than it was.

use checkers_core::history::model::Leader;
use checkers_core::history::{EventType, History, Process};
use checkers_core::verdict::{Evidence, EvidenceOp, Judgement, OrderEvidence, Verdict};
use checkers_core::words::{quoted, seconds};
use std::collections::BTreeMap;

/// The name of a node is cut behind so many characters.
const NODE_CHARS_MAX: usize = 40;

/// Judges the elections of a run. There is nothing to say of one in which nobody led. `changes` are
/// the functions that only a leader can do.
pub fn check(target: &str, history: &History, changes: &[&str]) -> Option<Judgement> {
    let leaders = &history.model().leaders;
    if leaders.is_empty() {
        return None;
    }
    let mut terms: BTreeMap<u64, &Leader> = BTreeMap::new();
    let mut seconds_of_a_term = Vec::new();
    for leader in leaders {
        let first = *terms.entry(leader.term).or_insert(leader);
        if first.node != leader.node {
            seconds_of_a_term.push((first, leader));
        }
    }
    let mut figures = vec![
        ("elections".to_owned(), leaders.len().to_string()),
        ("terms with a leader".to_owned(), terms.len().to_string()),
    ];
    if let Some((gap_ns, from_ns)) = longest_gap(history, leaders, changes) {
        let longest = format!("{} ms (from {} on)", gap_ns / 1_000_000, seconds(from_ns));
        figures.push(("without a leader at most".to_owned(), longest));
    }
    Some(Judgement::new(
        "elections",
        format!("{target} has at most one leader per term"),
        verdict(&seconds_of_a_term),
        figures,
    ))
}

/// The longest time between a change that was acknowledged and the next leader: how long it was,
/// and when it began.
fn longest_gap(history: &History, leaders: &[Leader], changes: &[&str]) -> Option<(u64, u64)> {
    let changes: Vec<_> = changes.iter().filter_map(|f| history.symbols.get(f)).collect();
    let mut events = history.events().iter();
    let (mut seen, mut last_ns, mut longest) = (0, None, None);
    for leader in leaders {
        for event in events.by_ref().take(leader.at.index - seen) {
            let is_change = event.kind == EventType::Ok && changes.contains(&event.f);
            if is_change && event.process != Process::NEMESIS {
                last_ns = Some(event.time_ns);
            }
        }
        seen = leader.at.index;
        let gap = last_ns.map(|from_ns| (leader.at.time_ns.saturating_sub(from_ns), from_ns));
        longest = longest.max(gap);
    }
    longest
}

fn verdict(doubled: &[(&Leader, &Leader)]) -> Verdict {
    let Some((first, second)) = doubled.first() else { return Verdict::Valid };
    let [one, other] = [first, second].map(|leader| quoted(&leader.node, NODE_CHARS_MAX));
    let mut sentence = format!(
        "{one} and {other} were both leader in term {}: {one} reported it at {}, {other} at {}",
        first.term,
        seconds(first.at.time_ns),
        seconds(second.at.time_ns)
    );
    if doubled.len() > 1 {
        sentence.push_str(&format!(" ({} times in all)", doubled.len()));
    }
    let ops = vec![evidence(first), evidence(second)];
    let evidence = Evidence::Order(OrderEvidence::of(None, ops, sentence));
    Verdict::Invalid { evidence: Box::new(evidence) }
}

/// The note as if the node had done something at that moment.
fn evidence(leader: &Leader) -> EvidenceOp {
    let node = quoted(&leader.node, NODE_CHARS_MAX);
    EvidenceOp {
        invoke_index: leader.at.index,
        complete_index: Some(leader.at.index),
        process: node.clone(),
        node: Some(node),
        f: "leader".to_owned(),
        text: format!("is leader in term {}", leader.term),
        outcome: "ok".to_owned(),
        invoke_ns: leader.at.time_ns,
        complete_ns: Some(leader.at.time_ns),
        note: None,
    }
}

#[cfg(test)]
mod tests {
    use super::check;
    use checkers_core::history::notes::Note;
    use checkers_core::history::{Datum, Event, EventType, History, Process};
    use checkers_core::verdict::Verdict;

    /// `(ms, node, term)` is a leader; `(ms, f, 0)` an answer to a client.
    fn judged(steps: &[(u64, &str, u64)]) -> Option<(Verdict, String)> {
        let mut history = History::new();
        for (ms, word, term) in steps {
            let time_ns = ms * 1_000_000;
            if *term > 0 {
                let note = Note::Leader { node: (*word).to_owned(), term: *term };
                let event = note.to_event(time_ns, &mut history.symbols);
                history.push(event);
                continue;
            }
            let (f, value) = (history.symbols.intern(word), history.compact(&Datum::Int(1)));
            let process = Process::client(0);
            for kind in [EventType::Invoke, EventType::Ok] {
                history.push(Event {
                    time_ns,
                    value,
                    process,
                    f,
                    key: None,
                    node: None,
                    error: None,
                    kind,
                });
            }
        }
        let judgement = check("it", &history, &["write"])?;
        let figure = judgement.figures.iter().find(|(name, _)| name.contains("without"));
        let longest = figure.map_or_default(|(_, figure)| figure.clone());
        Some((judgement.verdict, longest))
    }

    #[test]
    fn a_term_has_one_leader_however_often_it_says_so() {
        assert!(judged(&[(1, "write", 0)]).is_none());
        let kept = [(1, "n1", 4), (2, "n1", 4), (3, "n2", 5), (4, "n1", 6)];
        assert_eq!(judged(&kept).expect("somebody led").0, Verdict::Valid);
        let broken = [(1, "n1", 4), (2, "n3", 5), (3, "n2", 4), (9, "n2", 5)];
        let (Verdict::Invalid { evidence }, _) = judged(&broken).expect("somebody led") else {
            panic!("two led in term 4");
        };
        let said = "n1 and n2 were both leader in term 4: n1 reported it at 0.001 s, n2 at 0.003 s \
                    (2 times in all)";
        assert_eq!((evidence.sentence(), evidence.len()), (said, 2));
    }

    #[test]
    fn the_time_without_a_leader_is_counted_from_the_last_change() {
        let steps = [
            (1, "n1", 1),
            (10, "write", 0),
            (40, "read", 0),
            (310, "n2", 2),
            (320, "write", 0),
            (400, "n3", 3),
        ];
        assert_eq!(judged(&steps).expect("somebody led").1, "300 ms (from 0.010 s on)");
        assert_eq!(judged(&steps[..1]).expect("somebody led").1, "");
    }
}
