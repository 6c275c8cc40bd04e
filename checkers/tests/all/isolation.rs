//! Isolation of small random histories against the definitions, by brute force.
//!
//! No history that keeps a promise may be called invalid, none that breaks it may be called proved,
//! and no model may be said to hold perhaps that would be refuted if it were asked for. What is
//! broken and not found is counted and printed: of registers much is out of reach without trying
//! all orders.

mod definitions;
use checkers_core::budget::Budget;
use checkers_core::history::{Event, EventType, History as Recorded, Process, Value};
use checkers_core::verdict::{Evidence, Judgement, Verdict};
use checkers_transactions::collect::Collector;
use checkers_transactions::lattice::{Model, Models};
use checkers_transactions::{Kind, Options, Sources, Table, can_refute, check_table};
use definitions::{End, History, MODELS, Step, Txn};
use std::fmt::Write as _;
use std::io::Write as _;
use test_support::random::Random;

/// Histories of each kind.
const HISTORIES: usize = 250;

const KEYS: usize = 3;

/// A few transactions whose reads are not far from what there was, done by some sessions.
fn history(random: &mut Random, sessions: &mut Random, lists: bool) -> Vec<Txn> {
    let count = 2 + random.below(3);
    history_of(count, random, sessions, lists)
}

fn history_of(count: usize, random: &mut Random, sessions: &mut Random, lists: bool) -> Vec<Txn> {
    let mut txns: Vec<Txn> = Vec::new();
    let mut handed_out = [0_u32; KEYS];
    let keys = 1 + random.below(KEYS);
    for _ in 0..count {
        let end = match random.below(12) {
            0 => End::Info,
            1 => End::Fail,
            _ => End::Ok,
        };
        let steps = (0..=random.below(3)).map(|_| {
            let key = random.below(keys);
            if random.below(5) < 2 {
                handed_out[key] += 1;
                Step::Write(key, handed_out[key])
            } else {
                Step::Read(key, Vec::new())
            }
        });
        let steps = steps.collect();
        let session = sessions.below(count);
        let gone = |txn: &Txn| txn.session == session && txn.end == End::Info;
        let session = if txns.iter().any(gone) { count + txns.len() } else { session };
        txns.push(Txn { session, end, steps });
    }
    // Versions are installed in the order of the transactions, most of the time.
    for reader in 0..count {
        let mut own: Vec<(usize, u32)> = Vec::new();
        let mut known: Vec<(usize, Vec<u32>)> = Vec::new();
        for at in 0..txns[reader].steps.len() {
            let key = match &txns[reader].steps[at] {
                Step::Write(key, value) => {
                    own.push((*key, *value));
                    continue;
                }
                Step::Read(key, _) => *key,
            };
            let again =
                known.iter().rfind(|(other, _)| *other == key).map(|(_, held)| held.clone());
            let mut held = again.filter(|_| random.below(8) > 0).unwrap_or_else(|| {
                let writers = (0..count)
                    .filter(|other| *other != reader)
                    .filter(|other| txns[*other].end != End::Fail || random.below(3) == 0);
                let versions: Vec<Vec<u32>> =
                    writers.map(|other| writes(&txns[other], key)).collect();
                let versions: Vec<_> = versions.into_iter().filter(|v| !v.is_empty()).collect();
                let mut held = versions[..random.below(versions.len() + 1)].concat();
                if random.below(8) == 0 {
                    held.truncate(random.below(held.len() + 1));
                }
                held
            });
            known.push((key, held.clone()));
            if random.below(12) > 0 {
                held.extend(own.iter().filter(|(other, _)| *other == key).map(|(_, value)| *value));
            }
            if !lists {
                held.drain(..held.len().saturating_sub(1));
            }
            if let Step::Read(_, found) = &mut txns[reader].steps[at] {
                *found = held;
            }
        }
    }
    txns
}

fn writes(txn: &Txn, key: usize) -> Vec<u32> {
    let values = txn.steps.iter().filter_map(|step| match step {
        Step::Write(other, value) if *other == key => Some(*value),
        _ => None,
    });
    values.collect()
}

/// A transaction as a client would log it.
fn value(txn: &Txn, lists: bool, answered: bool) -> String {
    let mut text = String::from("[");
    for (at, step) in txn.steps.iter().enumerate() {
        text.push_str(if at == 0 { "" } else { "," });
        match step {
            Step::Write(key, value) => {
                let name = if lists { "append" } else { "w" };
                write!(text, "[\"{name}\",{key},{value}]")
            }
            Step::Read(key, _) if !answered => write!(text, "[\"r\",{key},null]"),
            Step::Read(key, found) if lists => {
                write!(text, "[\"r\",{key},{}]", format!("{found:?}").replace(' ', ""))
            }
            Step::Read(key, found) => match found.first() {
                Some(value) => write!(text, "[\"r\",{key},{value}]"),
                None => write!(text, "[\"r\",{key},null]"),
            },
        }
        .expect("text takes everything");
    }
    text + "]"
}

/// As many transactions as there are sessions run at once, so that time says little.
fn table(txns: &[Txn], lists: bool) -> Table {
    let kind = if lists { Kind::ListAppend } else { Kind::RwRegister };
    let mut collector = Collector::new(kind);
    let f = Recorded::new().symbols.intern("txn");
    let turn = |at: &usize| {
        txns[..*at].iter().filter(|before| before.session == txns[*at].session).count()
    };
    let mut events = Vec::new();
    for now in 0..txns.len() {
        let at_once: Vec<usize> = (0..txns.len()).filter(|at| turn(at) == now).collect();
        events.extend(at_once.iter().map(|at| (*at, true)));
        events.extend(at_once.iter().map(|at| (*at, false)));
    }
    for (index, (at, invoked)) in events.into_iter().enumerate() {
        let txn = &txns[at];
        let kind = match txn.end {
            _ if invoked => EventType::Invoke,
            End::Ok => EventType::Ok,
            End::Info => EventType::Info,
            End::Fail => EventType::Fail,
        };
        let process = Process::client(u32::try_from(txn.session).expect("a few"));
        let value = value(txn, lists, kind == EventType::Ok);
        let event = Event {
            time_ns: index as u64,
            value: Value::Nil,
            process,
            f,
            key: None,
            node: None,
            error: None,
            kind,
        };
        collector.event(index, &event, "txn", &value).expect("a transaction");
    }
    collector.finish().expect("transactions")
}

fn verdict(table: &Table, lists: bool, models: &[Model], sources: Sources) -> Judgement {
    let kind = if lists { Kind::ListAppend } else { Kind::RwRegister };
    let models: Models = models.iter().copied().collect();
    let options = Options { models, sources, ..Options::default() };
    check_table("", table, kind, &options, &Budget::default())
}

fn is_invalid(judgement: &Judgement) -> bool {
    matches!(judgement.verdict, Verdict::Invalid { .. })
}

/// What was found of a model, in numbers.
#[derive(Clone, Copy, Debug, Default)]
struct Count {
    kept: usize,
    proved: usize,
    /// Called valid without a proof.
    open: usize,
    broken: usize,
    missed: usize,
}

/// The histories of one kind; gives what went wrong.
fn compare(lists: bool, seed: u64) -> Vec<String> {
    let (mut random, mut sessions) = (Random(seed), Random(!seed));
    let mut counts = [Count::default(); MODELS.len()];
    let mut wrong = Vec::new();
    for _ in 0..HISTORIES {
        let txns = history(&mut random, &mut sessions, lists);
        let table = table(&txns, lists);
        let told = |what: &str, model: Model, judgement: &Judgement| {
            let lines: Vec<_> = txns
                .iter()
                .map(|txn| format!("  p{} {:?} {}", txn.session, txn.end, value(txn, lists, true)))
                .collect();
            let said = match &judgement.verdict {
                Verdict::Invalid { evidence } => match &**evidence {
                    Evidence::Anomalies(found) => found.sentence.clone(),
                    other => format!("{other:?}"),
                },
                other => format!("{other:?} {:?}", judgement.figures),
            };
            format!("{what} {}\n{}\n  {said}", model.name(), lines.join("\n"))
        };
        let defined = History::new(&txns, lists, KEYS);
        for (model, count) in MODELS.into_iter().zip(&mut counts) {
            let keeps = defined.keeps(model);
            let judgement = verdict(&table, lists, &[model], Sources::default());
            let proved = judgement.figures.iter().any(|(name, _)| name == "proved");
            let invalid = is_invalid(&judgement);
            count.kept += usize::from(keeps);
            count.proved += usize::from(proved && !invalid);
            count.open += usize::from(!proved && judgement.verdict == Verdict::Valid);
            count.broken += usize::from(!keeps);
            count.missed += usize::from(!keeps && !invalid);
            if keeps && invalid {
                wrong.push(told("accused of breaking", model, &judgement));
            } else if !keeps && proved && !invalid {
                wrong.push(told("proved to keep", model, &judgement));
            }
            // These have no definition here, but allow all that this one allows.
            if keeps && model == Model::ParallelSnapshotIsolation {
                for weaker in [Model::CursorStability, Model::MonotonicView, Model::ConsistentView]
                {
                    let judgement = verdict(&table, lists, &[weaker], Sources::default());
                    wrong.extend(
                        is_invalid(&judgement).then(|| told("accused of", weaker, &judgement)),
                    );
                }
            }
            let Verdict::Invalid { evidence } = &judgement.verdict else { continue };
            let Evidence::Anomalies(evidence) = &**evidence else { continue };
            for name in &evidence.may_hold {
                let other = Model::from_name(name).expect("a model");
                let asked = verdict(&table, lists, &[other], Sources::default());
                if is_invalid(&asked) {
                    let what = format!("{} may hold beside a broken", other.name());
                    wrong.push(told(&what, model, &asked));
                }
            }
            // One more promise, or one more assumption, takes nothing back.
            let second = MODELS[random.below(MODELS.len())];
            let both = verdict(&table, lists, &[model, second], Sources::default());
            if !is_invalid(&both) {
                wrong.push(told(&format!("pardoned with {}:", second.name()), model, &both));
            }
            let sources = Sources { writes_follow_reads: true, ..Sources::default() };
            let assumed = verdict(&table, lists, &[model], sources);
            if !is_invalid(&assumed) {
                wrong.push(told("pardoned with an assumption:", model, &assumed));
            }
        }
    }
    // Past the test's own capture: what is missed is read in the log of a good run, too.
    let mut out = std::io::stdout().lock();
    let kind = if lists { "lists" } else { "registers" };
    writeln!(out, "\n{kind}, {HISTORIES} histories").expect("it takes everything");
    for (model, Count { kept, proved, open, broken, missed }) in MODELS.into_iter().zip(counts) {
        writeln!(
            out,
            "  {:28} {proved:5} of {kept:5} proved, {open:5} not   {missed:5} of {broken:5} missed",
            model.name()
        )
        .expect("it takes everything");
        let is_decided = [Model::Serializable, Model::SnapshotIsolation].contains(&model);
        assert!(!is_decided || open == 0, "every order is decided");
        assert!(kept > HISTORIES / 10 && broken > 4, "both kinds of histories");
    }
    wrong
}

fn none(wrong: &[String]) {
    wrong.iter().take(12).for_each(|wrong| println!("{wrong}"));
    assert!(wrong.is_empty(), "{} wrong verdicts", wrong.len());
}

#[test]
fn no_verdict_on_lists_contradicts_the_definitions() {
    none(&compare(true, 20));
}

#[test]
fn no_verdict_on_registers_contradicts_the_definitions() {
    none(&compare(false, 21));
}

/// Asks for every model, and returns the models that one verdict lists as broken and that pass
/// when they are requested directly.
fn listed_but_passing(lists: bool, seed: u64) -> Vec<String> {
    let (mut random, mut sessions) = (Random(seed), Random(!seed));
    let kind = if lists { Kind::ListAppend } else { Kind::RwRegister };
    let (mut wrong, mut ever_listed) = (Vec::new(), Models::default());
    for _ in 0..HISTORIES / 2 {
        let txns = history_of(2 + random.below(5), &mut random, &mut sessions, lists);
        let table = table(&txns, lists);
        let ask = |model: &Model| verdict(&table, lists, &[*model], Sources::default());
        let judgements: Vec<Judgement> = Model::ALL.iter().map(ask).collect();
        for (asked, judgement) in Model::ALL.iter().zip(&judgements) {
            let Verdict::Invalid { evidence } = &judgement.verdict else { continue };
            let Evidence::Anomalies(evidence) = &**evidence else { continue };
            for name in evidence.not.iter().chain(&evidence.also_not) {
                let listed = Model::from_name(name).expect("a model");
                ever_listed = ever_listed.with(listed);
                if !is_invalid(&judgements[listed as usize]) || !can_refute(kind, listed) {
                    let line = |txn: &Txn| {
                        format!("p{} {:?} {}", txn.session, txn.end, value(txn, lists, true))
                    };
                    let lines: Vec<String> = txns.iter().map(line).collect();
                    let (asked, why) = (asked.name(), &evidence.sentence);
                    wrong.push(format!("{asked} lists {name}: {why}\n{}", lines.join("\n")));
                }
            }
        }
    }
    assert!(ever_listed.iter().count() >= 28, "too few models were broken: {ever_listed:?}");
    wrong
}

#[test]
fn a_model_listed_as_broken_is_invalid_when_requested_of_lists() {
    none(&listed_but_passing(true, 22));
}

#[test]
fn a_model_listed_as_broken_is_invalid_when_requested_of_registers() {
    none(&listed_but_passing(false, 23));
}
