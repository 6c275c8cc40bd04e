//! The worker: maps and reduces, and keeps in memory what it has mapped.

use super::{Bug, COORDINATOR, MapReduce, Message, Pair, Surroundings, TICK_NS, TaskId};
use std::collections::BTreeMap;
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// What a worker has.
#[derive(Clone, Debug, Default)]
pub(super) struct Worker {
    /// The records of each map, by reducer.
    mapped: VecMap<TaskId, VecMap<u64, Vec<Pair>>>,
    reducing: VecMap<TaskId, Reducing>,
}

/// A reducer that waits for the output of maps.
#[derive(Clone, Debug)]
struct Reducing {
    attempt: u64,
    since_ns: u64,
    asked_ns: u64,
    /// The splits that are missing, with the workers that were asked.
    missing: VecMap<u64, NodeId>,
    sums: BTreeMap<i64, i64>,
}

impl Worker {
    pub(super) fn describe(&self) -> String {
        format!("keeps {} maps, reduces {}", self.mapped.len(), self.reducing.len())
    }

    /// Nobody asks for an earlier job any more.
    fn forget_before(&mut self, job: u64) {
        self.mapped.retain(|task, _| task.job >= job);
        self.reducing.retain(|task, _| task.job >= job);
    }
}

impl MapReduce {
    pub(super) fn on_map(&mut self, step: &mut Surroundings<'_>, task: TaskId, pairs: Vec<Pair>) {
        self.worker.forget_before(task.job);
        let mut groups: VecMap<u64, Vec<Pair>> = VecMap::new();
        for pair in pairs {
            groups.entry(self.config.reducer(pair.0)).or_default().push(pair);
        }
        self.worker.mapped.insert(task, groups);
        self.send(step, COORDINATOR, Message::Mapped { task });
    }

    pub(super) fn on_reduce(
        &mut self,
        step: &mut Surroundings<'_>,
        task: TaskId,
        attempt: u64,
        sources: Vec<(u64, NodeId)>,
    ) {
        self.worker.forget_before(task.job);
        let (since_ns, asked_ns) = (step.now_ns, step.now_ns);
        let (missing, sums) = (sources.into_iter().collect(), BTreeMap::new());
        let reducing = Reducing { attempt, since_ns, asked_ns, missing, sums };
        self.worker.reducing.insert(task, reducing);
        self.fetch(step, task);
        self.finish_reducing(step, task);
    }

    fn fetch(&mut self, step: &mut Surroundings<'_>, task: TaskId) {
        let Some(reducing) = self.worker.reducing.get(&task) else { return };
        for (split, node) in reducing.missing.clone() {
            let map = TaskId { number: split, ..task };
            self.send(step, node, Message::Fetch { map, reducer: task.number });
        }
    }

    pub(super) fn on_fetch(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        map: TaskId,
        reducer: u64,
    ) {
        let groups = self.worker.mapped.get(&map);
        let mut pairs = groups.map(|groups| groups.get(&reducer).cloned().unwrap_or_default());
        if self.has(Bug::LostIsEmpty) {
            pairs = Some(pairs.unwrap_or_default());
        }
        self.send(step, from, Message::Fetched { map, reducer, pairs });
    }

    pub(super) fn on_fetched(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        map: TaskId,
        reducer: u64,
        pairs: Option<Vec<Pair>>,
    ) {
        let task = TaskId { number: reducer, ..map };
        let Some(reducing) = self.worker.reducing.get_mut(&task) else { return };
        if reducing.missing.get(&map.number) != Some(&from) {
            return;
        }
        let Some(pairs) = pairs else {
            self.worker.reducing.remove(&task);
            let sources = vec![(map.number, from)];
            self.send(step, COORDINATOR, Message::Missing { task, sources });
            return;
        };
        reducing.missing.remove(&map.number);
        for (key, by) in pairs {
            let sum = reducing.sums.entry(key).or_default();
            *sum = sum.saturating_add(by);
        }
        self.finish_reducing(step, task);
    }

    fn finish_reducing(&mut self, step: &mut Surroundings<'_>, task: TaskId) {
        let is_complete = |reducing: &Reducing| reducing.missing.is_empty();
        if self.worker.reducing.get(&task).is_some_and(is_complete)
            && let Some(Reducing { attempt, sums, .. }) = self.worker.reducing.remove(&task)
        {
            let pairs = sums.into_iter().collect();
            self.send(step, COORDINATOR, Message::Output { task, attempt, pairs });
        }
    }

    /// Asks again for what may have been lost on the way, and gives tasks back whose sources say
    /// nothing.
    pub(super) fn ask_again(&mut self, step: &mut Surroundings<'_>) {
        let (now_ns, patience_ns) = (step.now_ns, self.config.patience_ns());
        let is_late = |_: &TaskId, one: &mut Reducing| now_ns >= one.since_ns + patience_ns;
        let late = self.worker.reducing.extract_if(is_late);
        for (task, Reducing { missing, .. }) in late {
            let sources = missing.into_iter().collect();
            self.send(step, COORDINATOR, Message::Missing { task, sources });
        }
        let mut due = Vec::new();
        for (task, reducing) in self.worker.reducing.iter_mut() {
            if now_ns >= reducing.asked_ns + 2 * TICK_NS {
                reducing.asked_ns = now_ns;
                due.push(*task);
            }
        }
        for task in due {
            self.fetch(step, task);
        }
    }
}
