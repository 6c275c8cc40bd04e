//! Lists against the definitions of serializability and snapshot isolation, with sessions and real
//! time: every order of small histories is tried.

use checkers_core::budget::Budget;
use checkers_core::verdict::Verdict;
use checkers_transactions::lattice::Model;
use checkers_transactions::{Kind, Options, check_table};
use std::collections::HashSet;
use std::fmt::Write as _;
use test_support::random::Random;

/// How many histories there are.
const HISTORIES: usize = 200;

const KEYS: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Beside {
    Nothing,
    Sessions,
    Realtime,
}

/// Each promise, whether a snapshot may be older than the commit, and what is kept beside it.
const PROMISES: [(Model, bool, Beside); 6] = [
    (Model::Serializable, false, Beside::Nothing),
    (Model::StrongSessionSerializable, false, Beside::Sessions),
    (Model::StrictSerializable, false, Beside::Realtime),
    (Model::SnapshotIsolation, true, Beside::Nothing),
    (Model::StrongSessionSnapshotIsolation, true, Beside::Sessions),
    (Model::StrongSnapshotIsolation, true, Beside::Realtime),
];

#[derive(Clone, Debug, Default)]
struct Txn {
    process: usize,
    is_info: bool,
    /// What was read of each key, if it was.
    reads: [Option<Vec<u32>>; KEYS],
    /// What is appended to each key.
    appends: [Vec<u32>; KEYS],
    /// Where it was invoked and completed.
    begin: usize,
    end: usize,
}

/// The state while one order is tried: who has begun and who has committed, as bits, and the lists.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    begun: u32,
    done: u32,
    lists: [Vec<u32>; KEYS],
}

struct Orders<'a> {
    txns: &'a [Txn],
    has_snapshots: bool,
    beside: Beside,
    tried: HashSet<State>,
}

impl Orders<'_> {
    fn may_begin(&self, txn: &Txn, done: u32) -> bool {
        self.txns.iter().enumerate().all(|(at, other)| {
            let is_over = !other.is_info && other.end < txn.begin;
            let comes_first = match self.beside {
                Beside::Nothing => false,
                Beside::Sessions => is_over && other.process == txn.process,
                Beside::Realtime => is_over,
            };
            !comes_first || done >> at & 1 == 1
        })
    }

    /// Whether somebody who has begun and not committed appends to a key of this one.
    fn is_disturbed(&self, txn: &Txn, state: &State) -> bool {
        let open = state.begun & !state.done;
        let others = self.txns.iter().enumerate().filter(|(at, _)| open >> at & 1 == 1);
        let mut keys =
            others.flat_map(|(_, other)| (0..KEYS).filter(|key| !other.appends[*key].is_empty()));
        keys.any(|key| !txn.appends[key].is_empty())
    }

    fn exist(&mut self, state: &State) -> bool {
        if (0..self.txns.len()).all(|at| self.txns[at].is_info || state.done >> at & 1 == 1) {
            return true;
        }
        if !self.tried.insert(state.clone()) {
            return false;
        }
        for (at, txn) in self.txns.iter().enumerate() {
            let mut next = state.clone();
            if state.begun >> at & 1 == 0 {
                let agrees = |key: usize| {
                    txn.is_info
                        || txn.reads[key].as_ref().is_none_or(|read| *read == state.lists[key])
                };
                if !self.may_begin(txn, state.done)
                    || !(0..KEYS).all(agrees)
                    || self.has_snapshots && self.is_disturbed(txn, state)
                {
                    continue;
                }
                next.begun |= 1 << at;
                if self.has_snapshots {
                    if self.exist(&next) {
                        return true;
                    }
                    continue;
                }
            }
            if state.done >> at & 1 == 0 {
                next.done |= 1 << at;
                (0..KEYS).for_each(|key| next.lists[key].extend(&txn.appends[key]));
                if self.exist(&next) {
                    return true;
                }
            }
        }
        false
    }
}

/// A few transactions that overlap; most of what they read is what was there at some time.
fn history(random: &mut Random) -> Vec<Txn> {
    let count = 2 + random.below(5);
    let mut txns: Vec<Txn> = Vec::new();
    let mut lists: [Vec<u32>; KEYS] = Default::default();
    let mut element = 0;
    for at in 0..count {
        let is_info = random.below(8) == 0;
        let mut txn = Txn { is_info, ..Txn::default() };
        for (key, list) in lists.iter().enumerate() {
            if random.below(5) < 3 {
                let missed = if random.below(2) == 0 { 0 } else { random.below(list.len() + 1) };
                txn.reads[key] = Some(list[..list.len() - missed].to_vec());
            }
            for _ in 0..[0, 0, 0, 1, 1, 2][random.below(6)] {
                element += 1;
                txn.appends[key].push(element);
            }
        }
        if !is_info || random.below(2) == 0 {
            (0..KEYS).for_each(|key| lists[key].extend(&txn.appends[key]));
        }
        txn.process = if is_info { 10 + at } else { random.below(3) };
        txns.push(txn);
    }
    // Each is invoked somewhat before its turn, and completes somewhat after it.
    let mut places: Vec<(usize, usize, bool)> = Vec::new();
    for at in 0..count {
        let (early, late) = (random.below(15), random.below(15));
        places.push((20 + 10 * at - early, at, false));
        places.push((21 + 10 * at + late, at, true));
    }
    places.sort_unstable();
    for (place, (_, at, ends)) in places.into_iter().enumerate() {
        *(if ends { &mut txns[at].end } else { &mut txns[at].begin }) = place;
    }
    // A process does one thing at a time.
    for at in 0..count {
        let is_busy = |other: &Txn| {
            other.process == txns[at].process
                && other.end > txns[at].begin
                && txns[at].end > other.begin
        };
        if txns[..at].iter().any(is_busy) {
            txns[at].process = 20 + at;
        }
    }
    txns
}

fn lines(txns: &[Txn]) -> String {
    let mut lines = String::new();
    for place in 0..2 * txns.len() {
        let is_there = |txn: &&Txn| txn.begin == place || txn.end == place;
        let txn = txns.iter().find(is_there).expect("every place is somebody's");
        let kind = match (txn.begin == place, txn.is_info) {
            (true, _) => "invoke",
            (false, true) => "info",
            (false, false) => "ok",
        };
        let mut mops = Vec::new();
        for key in 0..KEYS {
            let read = txn.reads[key].as_ref().map(|read| match kind {
                "ok" => format!("[\"r\",{key},{read:?}]"),
                _ => format!("[\"r\",{key},null]"),
            });
            mops.extend(read);
            mops.extend(txn.appends[key].iter().map(|e| format!("[\"append\",{key},{e}]")));
        }
        let (process, value) = (txn.process, mops.join(",").replace(' ', ""));
        writeln!(
            lines,
            "{{\"index\":{place},\"time\":{place},\"process\":{process},\"type\":\"{kind}\",\
             \"f\":\"txn\",\"value\":[{value}]}}"
        )
        .expect("text takes everything");
    }
    lines
}

#[test]
fn every_promise_about_lists_is_decided_as_it_is_defined() {
    let mut random = Random(77);
    let mut broken = [0; PROMISES.len()];
    for _ in 0..HISTORIES {
        let txns = history(&mut random);
        let lines = lines(&txns);
        let table = checkers_transactions::read(lines.as_bytes(), "lists", Kind::ListAppend)
            .expect("lists");
        for ((model, has_snapshots, beside), broken) in PROMISES.into_iter().zip(&mut broken) {
            let mut orders = Orders { txns: &txns, has_snapshots, beside, tried: HashSet::new() };
            let start = State { begun: 0, done: 0, lists: Default::default() };
            let expected = if orders.exist(&start) { "valid" } else { "invalid" };
            *broken += usize::from(expected == "invalid");
            let options = Options { models: [model].into_iter().collect(), ..Options::default() };
            let judged =
                check_table("", &table.table, Kind::ListAppend, &options, &Budget::default());
            let (said, told) = match &judged.verdict {
                // Who depends on nobody, or does nothing, keeps every promise.
                Verdict::Unknown { why, .. } if why.contains("nothing") => ("valid", why.clone()),
                Verdict::Unknown { why, .. } => ("unknown", why.clone()),
                other => (other.word(), format!("{:?}", judged.figures)),
            };
            assert_eq!(said, expected, "{}: {told}\n{lines}", model.name());
        }
    }
    assert!(broken.iter().all(|broken| (HISTORIES / 20..HISTORIES).contains(broken)), "{broken:?}");
}
