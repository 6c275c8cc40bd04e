//! A message is overtaken if another one was sent after it had been acknowledged, and yet was first
//! delivered before it. Under `producer-order`, both have to come from the same process.
//!
//! In a log, "before" means at a lower offset. In a queue, the one dequeue has ended before the
//! other began, or one drain has returned both.

use super::super::Complaints;
use super::super::fifo_order::{Passage, passages};
use super::super::queue::{Queues, Take, key};
use super::super::reading::Doubts;
use super::claim::{DeliveryClaim, Order};
use checkers_core::history::{History, Process, Symbol};
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

/// A message, and the interval of positions in which its first delivery lies.
#[derive(Clone, Copy)]
struct Delivery<'a> {
    message: &'a Passage<'a>,
    take: Take,
    earliest: i64,
    latest: i64,
}

/// The messages whose deliveries are compared: of one queue, and perhaps of one producer or drain.
type Group = (Option<Symbol>, Option<Process>, Option<usize>);

pub(super) fn complain(
    claim: DeliveryClaim,
    history: &History,
    queues: &Queues<'_>,
    complaints: &mut Complaints<'_>,
    doubts: &mut Doubts,
) {
    if claim.order == Order::None {
        return;
    }
    let (messages, repeated) = passages(queues);
    if repeated > 0 {
        doubts.add(format!("{repeated} values were sent twice, so their order is unknown"));
    }
    let mut overtaken = BTreeMap::new();
    for group in group_deliveries(claim.order, history, queues, &messages).into_values() {
        let pairs = find_overtaken(group).into_iter();
        overtaken.extend(pairs.map(|pair| (pair.0.message.put.op.invoke_index(), pair)));
    }
    // If messages may be delivered again, an indeterminate dequeue may have been a first delivery.
    // Under any claim, a message loses its place if it is received and not acknowledged.
    let mut excuses = FxHashMap::default();
    for (earlier, later) in overtaken.into_values() {
        let queue = earlier.message.life.queue;
        let left = excuses.entry(queue).or_insert_with(|| {
            let state = queues.queues.get(&queue).copied().unwrap_or_default();
            let unknown = if claim.allows_duplicates() { state.unknown_consumption() } else { 0 };
            unknown.saturating_add(state.unacknowledged_takes)
        });
        if *left > 0 {
            *left -= 1;
            continue;
        }
        let ops =
            vec![earlier.message.put.op, later.message.put.op, later.take.op, earlier.take.op];
        complaints.add("out-of-order", key(history, queue), ops, || {
            let [earlier, later] = [earlier, later].map(|it| queues.show(&it.message.life));
            format!("{earlier} was sent before {later}, but {later} was delivered first")
        });
    }
}

fn group_deliveries<'a>(
    order: Order,
    history: &History,
    queues: &Queues<'_>,
    messages: &'a [Passage<'a>],
) -> FxHashMap<Group, Vec<Delivery<'a>>> {
    let (mut groups, drain) = (FxHashMap::<Group, Vec<_>>::default(), history.symbols.get("drain"));
    for message in messages {
        let first = match queues.are_logs {
            true => message.life.takes.iter().min_by_key(|take| take.place).copied(),
            false => message.take,
        };
        let Some(take) = first else { continue };
        let process = history.events()[message.put.op.invoke_index()].process;
        let producer = (order == Order::OfEachProducer).then_some(process);
        let mut add = |drain, earliest, latest| {
            let group = groups.entry((message.life.queue, producer, drain)).or_default();
            group.push(Delivery { message, take, earliest, latest });
        };
        if queues.are_logs {
            add(None, take.place, take.place);
            continue;
        }
        let position = |index| i64::try_from(index).unwrap_or(i64::MAX);
        add(None, position(message.out_from), position(message.out_by));
        if Some(take.op.f()) == drain && message.out_from == take.op.invoke_index() {
            add(Some(message.out_from), take.place, take.place);
        }
    }
    groups
}

/// Each overtaken message, with the one that was delivered first among those sent after it.
fn find_overtaken(mut group: Vec<Delivery<'_>>) -> Vec<(Delivery<'_>, Delivery<'_>)> {
    let sent_from = |delivery: &Delivery<'_>| delivery.message.put.op.invoke_index();
    group.sort_by_key(sent_from);
    let mut first_from = group.clone();
    for at in (1..first_from.len()).rev() {
        first_from[at - 1] =
            std::cmp::min_by_key(first_from[at - 1], first_from[at], |it| it.latest);
    }
    let pairs = group.iter().filter_map(|earlier| {
        let sent_later = group.partition_point(|it| sent_from(it) <= earlier.message.in_by);
        Some((*earlier, *first_from.get(sent_later).filter(|it| it.latest < earlier.earliest)?))
    });
    pairs.collect()
}
