//! The chunks that a node stores, and how the first copy of a chunk keeps the others the same.

use super::message::{Chunk, ChunkId, Message, Record};
use super::{Bug, FileStore, MASTER, Place, Surroundings, TICK_NS};
use std::collections::{BTreeMap, VecDeque};
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// The most records that a copy is sent again at once.
const AGAIN_MAX: usize = 256;

/// What a node stores.
#[derive(Clone, Debug, Default)]
pub(super) struct Chunks {
    copies: BTreeMap<ChunkId, Copy>,
    /// The chunks of which this node's copy comes first, in this life.
    leading: BTreeMap<ChunkId, Leading>,
}

#[derive(Clone, Debug, Default)]
struct Copy {
    /// Nothing if only the fence is known.
    version: Option<u64>,
    records: Vec<i64>,
    /// Nothing of an earlier version is stored.
    fence: u64,
}

#[derive(Clone, Debug)]
struct Leading {
    version: u64,
    /// How many records the others were sent at first.
    copied: u64,
    /// The other copies, and how many records they have. Those that were not brought to the same
    /// yet have none at all.
    others: VecMap<NodeId, Option<u64>>,
    /// Who waits for how many records, and since when.
    waiting: VecDeque<(u64, (NodeId, u64), u64)>,
    /// When the others were last sent again what they lack.
    asked_ns: u64,
}

impl Leading {
    /// So many records are in all copies; nothing if one of them is not ready.
    fn stored(&self) -> Option<u64> {
        self.others.values().copied().min().unwrap_or(Some(u64::MAX))
    }
}

impl Chunks {
    pub(super) fn take(&mut self, record: Record) {
        match record {
            Record::Copy(id, version, records) => {
                let copy = self.copies.entry(id).or_default();
                (copy.version, copy.records) = (Some(version), records);
            }
            Record::Added(id, record) => self.copies.entry(id).or_default().records.push(record),
            Record::Fenced(id, next) => self.copies.entry(id).or_default().fence = next,
            Record::Deleted(id) => _ = self.copies.remove(&id),
            Record::Name(..)
            | Record::NoName(_)
            | Record::Chunk(..)
            | Record::Gone(_)
            | Record::Begun(..) => {}
        }
    }

    /// Everything that the disk must hold.
    pub(super) fn records(&self) -> impl Iterator<Item = Record> {
        self.copies.iter().flat_map(|(id, copy)| {
            let fence = (copy.fence > 0).then_some(Record::Fenced(*id, copy.fence));
            let all = copy.version.map(|version| Record::Copy(*id, version, copy.records.clone()));
            [fence, all].into_iter().flatten()
        })
    }

    pub(super) fn size(&self) -> u64 {
        self.copies.values().map(|copy| 1 + copy.records.len() as u64).sum()
    }

    pub(super) fn len(&self) -> usize {
        self.copies.len()
    }
}

impl FileStore {
    pub(super) fn on_put(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        call: u64,
        id: ChunkId,
        records: Vec<i64>,
    ) {
        if !self.chunks.copies.contains_key(&id) {
            self.write(step, Record::Copy(id, 1, records));
        }
        self.send(step, from, Message::HasPut { call, id });
    }

    pub(super) fn on_get(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        call: u64,
        id: ChunkId,
        version: Option<u64>,
    ) {
        let copy = self.chunks.copies.get(&id).filter(|copy| copy.version.is_some());
        let leading = self.chunks.leading.get(&id).filter(|one| Some(one.version) == version);
        // What not all copies have may vanish with this one.
        let shown = match version {
            Some(_) => leading.and_then(Leading::stored),
            None => Some(u64::MAX),
        };
        let records = copy.zip(shown).map(|(copy, shown)| {
            copy.records
                .iter()
                .take(usize::try_from(shown).unwrap_or(usize::MAX))
                .copied()
                .collect()
        });
        self.send(step, from, Message::Got { call, records });
    }

    pub(super) fn on_delete(&mut self, step: &mut Surroundings<'_>, id: ChunkId) {
        if self.chunks.copies.contains_key(&id) {
            self.write(step, Record::Deleted(id));
        }
    }

    pub(super) fn on_fence(&mut self, step: &mut Surroundings<'_>, id: ChunkId, next: u64) {
        let known = self.chunks.copies.get(&id).map_or(0, |copy| copy.fence);
        if next > known {
            self.write(step, Record::Fenced(id, next));
        }
        if self.chunks.leading.get(&id).is_some_and(|leading| leading.version < next) {
            let waiting = self.chunks.leading.remove(&id).map(|leading| leading.waiting);
            for (_, (node, call), _) in waiting.unwrap_or_default() {
                self.send(step, node, Message::Appended { call, done: false });
            }
        }
        let version = self.chunks.copies.get(&id).and_then(|copy| copy.version);
        self.send(step, MASTER, Message::Holding { id, next, version });
    }

    pub(super) fn on_lead(&mut self, step: &mut Surroundings<'_>, id: ChunkId, chunk: Chunk) {
        let Chunk { version, copies } = chunk;
        let copy = self.chunks.copies.get(&id);
        if copy.is_some_and(|copy| copy.fence > version || copy.version >= Some(version)) {
            return;
        }
        let records = copy.map_or_default(|copy| copy.records.clone());
        self.write(step, Record::Copy(id, version, records.clone()));
        let others = copies.into_iter().filter(|node| *node != self.me);
        let others: VecMap<_, _> = others.map(|node| (node, None)).collect();
        for node in others.keys() {
            self.send(step, *node, Message::Copy { id, version, records: records.clone() });
        }
        let (copied, waiting) = (records.len() as u64, VecDeque::new());
        let asked_ns = step.now_ns;
        self.chunks.leading.insert(id, Leading { version, copied, others, waiting, asked_ns });
        self.tell_ready(step, id);
    }

    fn tell_ready(&mut self, step: &mut Surroundings<'_>, id: ChunkId) {
        let leading = self.chunks.leading.get(&id).filter(|leading| leading.stored().is_some());
        if let Some(version) = leading.map(|leading| leading.version) {
            self.send(step, MASTER, Message::Ready { id, version });
        }
    }

    pub(super) fn on_copy(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        id: ChunkId,
        version: u64,
        records: Vec<i64>,
    ) {
        let copy = self.chunks.copies.get(&id);
        if copy.is_some_and(|copy| copy.fence > version || copy.version > Some(version)) {
            step.reached(Place::VersionOutdated);
            return;
        }
        if copy.is_none_or(|copy| copy.version < Some(version)) {
            if copy.is_some_and(|copy| copy.version.is_some() && copy.records != records) {
                step.reached(Place::CopyReplaced);
            }
            self.write(step, Record::Copy(id, version, records));
        }
        self.send(step, from, Message::Copied { id, version });
    }

    pub(super) fn on_copied(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        id: ChunkId,
        version: u64,
    ) {
        let leading = self.chunks.leading.get_mut(&id).filter(|one| one.version == version);
        let Some(leading) = leading else { return };
        let (copied, other) = (leading.copied, leading.others.get_mut(&from));
        if let Some(stored @ None) = other {
            *stored = Some(copied);
            self.tell_ready(step, id);
        }
    }

    /// Whoever knows the version has it from the master: so it counts, and all copies are the same.
    pub(super) fn on_append(
        &mut self,
        step: &mut Surroundings<'_>,
        client: (NodeId, u64),
        id: ChunkId,
        version: u64,
        record: i64,
    ) {
        let is_first = self.chunks.leading.get(&id).is_some_and(|one| one.version == version);
        if !is_first {
            self.send(step, client.0, Message::Appended { call: client.1, done: false });
            return;
        }
        self.write(step, Record::Added(id, record));
        let length = self.chunks.copies.get(&id).map_or(0, |copy| copy.records.len() as u64);
        let Some(leading) = self.chunks.leading.get_mut(&id) else { return };
        leading.waiting.push_back((length, client, step.now_ns));
        for node in leading.others.keys().copied().collect::<Vec<_>>() {
            self.send(step, node, Message::Store { id, version, place: length - 1, record });
        }
        self.acknowledge(step, id);
    }

    pub(super) fn on_store(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        id: ChunkId,
        version: u64,
        place: u64,
        record: i64,
    ) {
        let copy = self.chunks.copies.get(&id);
        let Some(copy) = copy.filter(|one| one.version == Some(version) && one.fence <= version)
        else {
            step.reached(Place::VersionOutdated);
            return;
        };
        let length = copy.records.len() as u64;
        if place == length {
            self.write(step, Record::Added(id, record));
            self.send(step, from, Message::Stored { id, version, place: length + 1 });
        } else if place < length {
            self.send(step, from, Message::Stored { id, version, place: length });
        }
    }

    pub(super) fn on_stored(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        id: ChunkId,
        version: u64,
        place: u64,
    ) {
        let leading = self.chunks.leading.get_mut(&id).filter(|one| one.version == version);
        if let Some(stored) = leading.and_then(|leading| leading.others.get_mut(&from)) {
            *stored = (*stored).max(Some(place));
            self.acknowledge(step, id);
        }
    }

    /// Answers whoever waits for records that are in all copies now.
    fn acknowledge(&mut self, step: &mut Surroundings<'_>, id: ChunkId) {
        let Some(leading) = self.chunks.leading.get_mut(&id) else { return };
        let stored = leading.stored().unwrap_or_default();
        let mut done = Vec::new();
        while let Some((_, client, _)) =
            leading.waiting.pop_front_if(|(length, ..)| *length <= stored)
        {
            done.push(client);
        }
        for (node, call) in done {
            self.send(step, node, Message::Appended { call, done: true });
        }
    }

    /// Sends the other copies again what they lack, and tells the master if one stays silent.
    pub(super) fn watch_copies(&mut self, step: &mut Surroundings<'_>) {
        let (now_ns, patience_ns) = (step.now_ns, self.config.patience_ns());
        let forgives = self.has(Bug::AcksWithoutReplica);
        let mut messages = Vec::new();
        for (id, leading) in &mut self.chunks.leading {
            let version = leading.version;
            let is_late = |since_ns: u64| now_ns >= since_ns + patience_ns;
            if forgives {
                while let Some((_, (node, call), _)) =
                    leading.waiting.pop_front_if(|(.., since_ns)| is_late(*since_ns))
                {
                    messages.push((node, Message::Appended { call, done: true }));
                }
            }
            let Some((.., since_ns)) = leading.waiting.front() else { continue };
            if is_late(*since_ns) {
                messages.push((MASTER, Message::Silent { id: *id, version }));
            }
            if now_ns < leading.asked_ns + 2 * TICK_NS {
                continue;
            }
            leading.asked_ns = now_ns;
            let records = self.chunks.copies.get(id).map_or(&[][..], |copy| &copy.records);
            for (node, stored) in &leading.others {
                let stored = stored.unwrap_or_default();
                let rest = records.iter().zip(0..).skip(stored as usize).take(AGAIN_MAX);
                messages.extend(rest.map(|(record, place)| {
                    (*node, Message::Store { id: *id, version, place, record: *record })
                }));
            }
        }
        for (node, message) in messages {
            self.send(step, node, message);
        }
    }
}
