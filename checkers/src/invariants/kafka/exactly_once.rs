//! Transactions are atomic, and a consumer group takes each record exactly once.
//!
//! A poll in a `txn` belongs to the group: its records are consumed if the transaction commits. The
//! operation `poll` reads the keys that its answer names, from their beginning to their end.
//!
//! | complaint | what is wrong |
//! |---|---|
//! | `lost-write` | a read lacks a record whose transaction was acknowledged before it began |
//! | `torn-transaction` | a read lacks a record whose transaction somebody had seen before |
//! | `consumed-twice` | two transactions that committed polled one record |
//! | `consumed-out-of-order` | the group took a record only after one that stands behind it |
//! | `skipped` | the group passed over a record |
//! | `int-nonmonotonic-poll` | one answer has the records of a key in the wrong order |
//!
//! A transaction of unknown result may have consumed what nobody saw it poll. Each one excuses one
//! gap in each key. What the invariant `kafka` says of offsets, aborted reads, phantoms, cycles and
//! the order of sends holds here, too.

use super::super::reading::Doubts;
use super::super::subject::figure;
use super::logs::{Logs, NONE, found_text};
use super::read::{Records, Step};
use super::{Found, cycles, positions};
use crate::invariants::Invariant;
use checkers_core::history::{EventType, History};
use checkers_core::verdict::Judgement;

pub(in super::super) fn check(claim: &str, history: &History) -> Judgement {
    let mut doubts = Doubts::default();
    let records = Records::read(history, &mut doubts);
    let mut found = Found::new(history, &records);
    let logs = Logs::read(&records, &mut found, &mut doubts);
    logs.reads(&records, &mut found);
    cycles::check(&records, &logs, &mut found);
    positions::check_sends(&records, &logs, &mut found);
    let topic = Topic { records: &records, logs: &logs };
    topic.order_of_answers(&mut found);
    let unread = topic.whole_reads(&mut found);
    let consumers = topic.consumers(&mut found);
    let excused = topic.progress(&consumers, &mut found);
    let consumed = consumers.iter().filter(|step| **step != NONE).count();
    if consumed == 0 {
        doubts.vacuous("the group consumed nothing");
    }
    if unread > 0 {
        doubts.add(format!("{unread} acknowledged records appear in no read of their key"));
    }
    let ended =
        |outcome| records.txns().filter(|(_, step)| step.is_txn && step.outcome == outcome).count();
    let figures = vec![
        figure("keys", records.keys.len()),
        figure("transactions committed", ended(EventType::Ok)),
        figure("transactions failed", ended(EventType::Fail)),
        figure("records consumed", consumed),
        figure("gaps that a transaction of unknown result excuses", excused),
    ];
    let judgement = found.complaints.judgement(Invariant::Kafka, claim, figures, doubts.verdict());
    Judgement { checker: "exactly-once".to_owned(), ..judgement }
}

struct Topic<'a> {
    records: &'a Records<'a>,
    logs: &'a Logs,
}

impl Topic<'_> {
    fn acknowledged(&self) -> impl Iterator<Item = (usize, &Step)> {
        self.records.txns().filter(|(_, step)| step.outcome == EventType::Ok)
    }

    fn step(&self, number: u32) -> &Step {
        &self.records.steps[number as usize]
    }

    fn text(&self, message: u32) -> String {
        found_text(self.records, message)
    }

    fn order_of_answers(&self, found: &mut Found<'_>) {
        for (number, step) in self.acknowledged() {
            for [one, next] in self.records.polls(number).array_windows() {
                let steps_back = one.offset.zip(next.offset).is_some_and(|(one, next)| next <= one);
                if one.key == next.key && steps_back {
                    found.add("int-nonmonotonic-poll", one.key, vec![step.op], || {
                        let (one, next) = (self.text(one.message), self.text(next.message));
                        format!("polled {one} and then {next}, whose offset is not higher")
                    });
                }
            }
        }
    }

    /// By step: the step whose answer was the first to show that it had committed.
    fn witnesses(&self) -> Vec<u32> {
        let mut witnesses = vec![NONE; self.records.steps.len()];
        for (number, step) in self.acknowledged() {
            let polled = self.records.polls(number).iter();
            let polled = polled.map(|polled| &self.logs.messages[polled.message as usize]);
            let writers = polled.filter(|message| message.sends == 1).map(|message| message.writer);
            for writer in writers.chain([number as u32]) {
                let witness = &mut witnesses[writer as usize];
                if *witness == NONE || step.ended() < self.step(*witness).ended() {
                    *witness = number as u32;
                }
            }
        }
        witnesses
    }

    /// Complains of reads that lack a committed record. Gives how many acknowledged records no read
    /// has.
    fn whole_reads(&self, found: &mut Found<'_>) -> usize {
        let (records, messages) = (self.records, &self.logs.messages);
        let witnesses = self.witnesses();
        // By key: the index of the event from which on a record is due, and the record.
        let mut due: Vec<Vec<(usize, usize)>> = vec![Vec::new(); records.keys.len()];
        for (number, message) in messages.iter().enumerate().filter(|(_, one)| one.sends == 1) {
            let witness = witnesses[message.writer as usize];
            if witness != NONE && self.step(message.writer).outcome != EventType::Fail {
                due[message.key as usize].push((self.step(witness).ended(), number));
            }
        }
        due.iter_mut().for_each(|due| due.sort());
        let mut last_read = vec![NONE; messages.len()];
        for (number, read) in self.acknowledged().filter(|(_, step)| !step.is_txn) {
            let mut keys = records.ends(number).to_vec();
            for polled in records.polls(number) {
                last_read[polled.message as usize] = number as u32;
                keys.push(polled.key);
            }
            keys.dedup();
            for key in keys {
                let began = read.op.invoke_index();
                let mut due = due[key as usize].iter().take_while(|(from, _)| *from < began);
                if let Some((_, missing)) = due.find(|(_, one)| last_read[*one] != number as u32) {
                    let witness = witnesses[messages[*missing].writer as usize];
                    self.missing(found, *missing as u32, self.step(witness), read);
                }
            }
        }
        let sent = self.acknowledged().flat_map(|(number, _)| records.sends(number));
        sent.filter(|send| last_read[send.message as usize] == NONE).count()
    }

    fn missing(&self, found: &mut Found<'_>, number: u32, witness: &Step, read: &Step) {
        let message = &self.logs.messages[number as usize];
        let writer = self.step(message.writer);
        if writer.outcome == EventType::Ok && writer.ended() < read.op.invoke_index() {
            found.add("lost-write", message.key, vec![writer.op, read.op], || {
                format!("{} was committed, but is missing from a later read", self.text(number))
            });
        } else {
            found.add(
                "torn-transaction",
                message.key,
                vec![writer.op, witness.op, read.op],
                || {
                    let text = self.text(number);
                    format!(
                        "the transaction that sent {text} was observed, but {text} is missing from \
                         a later read"
                    )
                },
            );
        }
    }

    /// By record: the transaction that consumed it. Complains if there are two.
    fn consumers(&self, found: &mut Found<'_>) -> Vec<u32> {
        let mut consumers = vec![NONE; self.logs.messages.len()];
        for (number, step) in self.acknowledged().filter(|(_, step)| step.is_txn) {
            for polled in self.records.polls(number) {
                let at = polled.message as usize;
                if consumers[at] == NONE {
                    consumers[at] = number as u32;
                } else if self.logs.messages[at].sends == 1 {
                    let ops = vec![self.step(consumers[at]).op, step.op];
                    found.add("consumed-twice", polled.key, ops, || {
                        format!("the group consumed {} twice", self.text(polled.message))
                    });
                }
            }
        }
        consumers
    }

    /// Follows the group through each key, and complains of gaps and steps back. Gives how many
    /// gaps have an excuse.
    fn progress(&self, consumers: &[u32], found: &mut Found<'_>) -> usize {
        let unknown = self.records.steps.iter().filter(|step| step.outcome == EventType::Info);
        let unknown: Vec<&Step> = unknown.filter(|step| step.is_txn && step.polls).collect();
        let mut logs: Vec<Vec<(usize, usize)>> = vec![Vec::new(); self.records.keys.len()];
        for (number, message) in self.logs.messages.iter().enumerate() {
            let place = message.place().filter(|_| message.sends == 1);
            logs[message.key as usize].extend(place.map(|place| (place as usize, number)));
        }
        let mut excused = 0;
        for (key, mut log) in (0..).zip(logs) {
            log.sort();
            let (mut gap, mut gaps) = (None, 0);
            // Of the consumers so far, the one that began last, with its record.
            let mut latest: Option<(&Step, u32)> = None;
            for (_, number) in log {
                if consumers[number] == NONE {
                    gap = gap.or(Some(number));
                    continue;
                }
                let (consumer, message) = (self.step(consumers[number]), number as u32);
                let is_before = |step: &Step| step.op.invoke_index() < consumer.ended();
                match gap.take() {
                    Some(_) if unknown.get(gaps).is_some_and(|step| is_before(step)) => gaps += 1,
                    Some(skipped) => {
                        let writer = self.step(self.logs.messages[skipped].writer);
                        found.add("skipped", key, vec![writer.op, consumer.op], || {
                            let (one, other) = (self.text(message), self.text(skipped as u32));
                            format!(
                                "the group consumed {one}, but never {other}, which precedes it"
                            )
                        });
                    }
                    None => {}
                }
                if let Some((step, earlier)) = latest.filter(|(step, _)| !is_before(step)) {
                    found.add("consumed-out-of-order", key, vec![consumer.op, step.op], || {
                        let (one, other) = (self.text(message), self.text(earlier));
                        format!("the group consumed {one}, and then {other}, which precedes it")
                    });
                }
                if latest
                    .is_none_or(|(step, _)| step.op.invoke_index() < consumer.op.invoke_index())
                {
                    latest = Some((consumer, message));
                }
            }
            excused += gaps;
        }
        excused
    }
}

#[cfg(test)]
mod tests {
    use crate::invariants::reading::tests::{history, said};

    const KINDS: [&str; 7] = [
        "lost-write",
        "torn-transaction",
        "consumed-twice",
        "consumed-out-of-order",
        "skipped",
        "int-nonmonotonic-poll",
        "G1a",
    ];

    /// The verdict on these operations, one after the other, each by a process of its own.
    fn verdict(operations: &[(&str, &str, String)]) -> String {
        let lines = operations.iter().enumerate().map(|(process, (f, outcome, steps))| {
            let asked = if *outcome == "ok" { "" } else { steps };
            format!("{process} invoke {f} [{asked}]\n{process} {outcome} {f} [{steps}]\n")
        });
        said(&super::check("test", &history(&lines.collect::<String>())), &KINDS)
    }

    type Operation = (&'static str, &'static str, String);

    /// Sends 10, 11, ... to the offsets 0, 1, ...
    fn sent(count: u32) -> Operation {
        let sends = (0..count).map(|offset| format!(r#"["send",7,[{offset},1{offset}]]"#));
        ("txn", "ok", sends.collect::<Vec<_>>().join(","))
    }

    fn read(offsets: &[u32]) -> Operation {
        let records: Vec<_> =
            offsets.iter().map(|offset| format!("[{offset},1{offset}]")).collect();
        ("poll", "ok", format!(r#"["poll",{{"7":[{}]}}]"#, records.join(",")))
    }

    fn consumed(offsets: &[u32]) -> Operation {
        ("txn", "ok", read(offsets).2)
    }

    #[test]
    fn the_group_takes_each_record_once_and_in_order() {
        let group = |one, other| verdict(&[sent(2), consumed(one), consumed(other), read(&[0, 1])]);
        assert_eq!(group(&[0], &[1]), "valid");
        assert_eq!(group(&[0], &[]), "valid");
        assert_eq!(group(&[0], &[0, 1]), "consumed-twice 1");
        assert_eq!(group(&[1], &[0]), "consumed-out-of-order 1");
        assert_eq!(group(&[1], &[]), "skipped 1");
        assert_eq!(group(&[1, 0], &[]), "int-nonmonotonic-poll 1");
        assert_eq!(group(&[], &[]), "unknown: vacuous: the group consumed nothing");
    }

    #[test]
    fn a_poll_of_unknown_result_excuses_one_later_gap() {
        let poll = |outcome| ("txn", outcome, r#"["poll"]"#.to_owned());
        let group = |one, other| verdict(&[sent(4), one, other, read(&[0, 1, 2, 3])]);
        assert_eq!(group(poll("info"), consumed(&[2, 3])), "valid");
        assert_eq!(group(poll("info"), consumed(&[1, 3])), "skipped 1");
        assert_eq!(group(poll("fail"), consumed(&[2, 3])), "skipped 1");
        assert_eq!(group(consumed(&[2, 3]), poll("info")), "skipped 1");
        let only_sends = ("txn", "info", r#"["send",8,1]"#.to_owned());
        assert_eq!(group(only_sends, consumed(&[2, 3])), "skipped 1");
    }

    #[test]
    fn a_read_has_every_record_that_was_committed_before_it() {
        assert_eq!(verdict(&[sent(2), consumed(&[0]), read(&[0])]), "lost-write 1");
        assert_eq!(verdict(&[sent(1), consumed(&[0]), read(&[])]), "lost-write 1");
        let unread = "unknown: 1 acknowledged records appear in no read of their key";
        assert_eq!(verdict(&[read(&[]), sent(1), consumed(&[0])]), unread);
    }

    #[test]
    fn a_transaction_that_somebody_has_seen_is_there_whole() {
        let both = |outcome| ("txn", outcome, r#"["send",7,10],["send",8,20]"#.to_owned());
        let other = || ("poll", "ok", r#"["poll",{"8":[]}]"#.to_owned());
        assert_eq!(verdict(&[both("info"), consumed(&[0]), other()]), "torn-transaction 1");
        assert_eq!(verdict(&[both("info"), other(), consumed(&[0])]), "valid");
        assert_eq!(verdict(&[both("fail"), consumed(&[0]), other()]), "G1a 1");
    }
}
