//! The master: which name leads to which chunk, and where its copies are.
//!
//! ```text
//!   a copy is silent --Fence 5--> everybody     store nothing more of version 4. What do you have?
//!                    <--Holding-- a: 4, c: 4    both have every acknowledged record
//!                    --Lead 5---> a             brings c and a new copy to the same
//!                    <--Ready 5--               written down: version 5 counts
//! ```

use super::message::{Chunk, ChunkId, FileName, Message, Record};
use super::{Bug, FileStore, Place, Surroundings, TICK_NS};
use std::collections::BTreeMap;
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// What the master knows. Only the first four survive it.
#[derive(Clone, Debug, Default)]
pub(super) struct Master {
    names: BTreeMap<FileName, ChunkId>,
    chunks: BTreeMap<ChunkId, Chunk>,
    latest: ChunkId,
    /// The latest version of each chunk that was begun, and may be on some disk.
    begun: BTreeMap<ChunkId, u64>,
    heard_ns: VecMap<NodeId, u64>,
    repairs: VecMap<ChunkId, Repair>,
    /// [`Bug::DeletesBeforeRename`]: names that get their chunks with the next tick.
    unnamed: Vec<(FileName, ChunkId)>,
}

/// A chunk gets its next version.
#[derive(Clone, Debug)]
struct Repair {
    next: u64,
    since_ns: u64,
    /// Who has answered, and which version of it they have.
    holding: VecMap<NodeId, Option<u64>>,
    /// What it is to be, as soon as its copies are ready.
    chosen: Option<Chunk>,
}

impl Master {
    pub(super) fn take(&mut self, record: &Record) {
        match record {
            Record::Name(name, id) => {
                self.names.insert(*name, *id);
                // A crash can tear the records of a rename, so this one alone completes it.
                if let (FileName::Whole(_), Some(chunk)) = (name, self.chunks.get_mut(id)) {
                    chunk.version = 1;
                }
            }
            Record::NoName(name) => _ = self.names.remove(name),
            Record::Chunk(id, chunk) => {
                self.latest = self.latest.max(*id);
                self.chunks.insert(*id, chunk.clone());
            }
            Record::Gone(id) => {
                self.chunks.remove(id);
                self.begun.remove(id);
            }
            Record::Begun(id, version) => _ = self.begun.insert(*id, *version),
            Record::Copy(..) | Record::Added(..) | Record::Fenced(..) | Record::Deleted(_) => {}
        }
    }

    /// Everything that the disk must hold.
    pub(super) fn records(&self) -> impl Iterator<Item = Record> {
        // The latest number must not be given away again, whatever became of its chunk.
        let used = Record::Chunk(self.latest, Chunk { version: 1, copies: Vec::new() });
        let latest = (self.latest > 0 && !self.chunks.contains_key(&self.latest)).then_some(used);
        let chunks = self.chunks.iter().map(|(id, chunk)| Record::Chunk(*id, chunk.clone()));
        let begun = self.begun.iter().map(|(id, version)| Record::Begun(*id, *version));
        let names = self.names.iter().map(|(name, id)| Record::Name(*name, *id));
        latest.into_iter().chain(chunks).chain(begun).chain(names)
    }

    pub(super) fn size(&self) -> u64 {
        (self.names.len() + self.chunks.len()) as u64
    }

    pub(super) fn hear(&mut self, node: NodeId, now_ns: u64) {
        self.heard_ns.insert(node, now_ns);
    }
}

impl FileStore {
    /// So many nodes that are there. Each chunk begins with another one.
    fn choose(&self, now_ns: u64, id: ChunkId) -> Vec<NodeId> {
        let nodes = u64::from(self.config.nodes);
        let in_turn = (0..nodes).map(|at| NodeId(((id + at) % nodes) as u8));
        let is_there = |node: &NodeId| {
            let heard_ns = self.master.heard_ns.get(node);
            heard_ns.is_some_and(|heard_ns| now_ns < heard_ns + self.config.patience_ns())
        };
        in_turn.filter(is_there).take(self.config.copies as usize).collect()
    }

    /// A chunk with a number that no other one has, and nothing else.
    fn make_chunk(&mut self, step: &mut Surroundings<'_>) -> ChunkId {
        let id = self.master.latest + 1;
        self.write(step, Record::Chunk(id, Chunk { version: 0, copies: Vec::new() }));
        id
    }

    pub(super) fn on_locate(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        call: u64,
        name: FileName,
        make: bool,
    ) {
        if make && !self.master.names.contains_key(&name) {
            let id = self.make_chunk(step);
            self.write(step, Record::Name(name, id));
            self.repair(step, id);
        }
        let id = self.master.names.get(&name);
        let file = id.and_then(|id| Some((*id, self.master.chunks.get(id)?.clone())));
        self.send(step, from, Message::Located { call, file });
    }

    pub(super) fn on_create(&mut self, step: &mut Surroundings<'_>, from: NodeId, call: u64) {
        let id = self.make_chunk(step);
        let copies = self.choose(step.now_ns, id);
        self.send(step, from, Message::Created { call, id, copies });
    }

    pub(super) fn on_rename(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        call: u64,
        to: FileName,
        (id, copies): (ChunkId, Vec<NodeId>),
        expected: Option<ChunkId>,
    ) {
        // A chunk gets a name once: whoever asks again was answered before, and did not hear it.
        let is_new = self.master.chunks.get(&id).is_some_and(|chunk| chunk.version == 0);
        let old = self.master.names.get(&to).copied();
        let is_expected = expected.is_none() || expected == old || self.has(Bug::RenamesBlindly);
        if !is_new || !is_expected {
            if is_new {
                step.reached(Place::RenameRefused);
            }
            self.send(step, from, Message::Renamed { call, done: !is_new });
            return;
        }
        self.write(step, Record::Chunk(id, Chunk { version: 0, copies }));
        if old.is_some() && self.has(Bug::DeletesBeforeRename) {
            self.write(step, Record::NoName(to));
            self.master.unnamed.push((to, id));
        } else {
            self.write(step, Record::Name(to, id));
        }
        if let Some(old) = old {
            let copies = self.master.chunks.get(&old).map(|chunk| chunk.copies.clone());
            self.write(step, Record::Gone(old));
            for node in copies.unwrap_or_default() {
                self.send(step, node, Message::Delete { id: old });
            }
        }
        self.send(step, from, Message::Renamed { call, done: true });
    }

    pub(super) fn on_silent(&mut self, step: &mut Surroundings<'_>, id: ChunkId, version: u64) {
        let is_current = self.master.chunks.get(&id).is_some_and(|one| one.version == version);
        if is_current && !self.master.repairs.contains_key(&id) {
            step.reached(Place::VersionRaised);
            self.repair(step, id);
        }
    }

    /// Asks everybody what they have of a chunk, and to store nothing more of an earlier version.
    /// No version is begun twice, or two copies of the same one would not have to be the same.
    fn repair(&mut self, step: &mut Surroundings<'_>, id: ChunkId) {
        let counts = self.master.chunks.get(&id).map_or(0, |chunk| chunk.version);
        let next = 1 + counts.max(self.master.begun.get(&id).copied().unwrap_or_default());
        self.write(step, Record::Begun(id, next));
        let (since_ns, holding) = (step.now_ns, VecMap::new());
        self.master.repairs.insert(id, Repair { next, since_ns, holding, chosen: None });
        for node in (0..self.config.nodes).map(NodeId) {
            self.send(step, node, Message::Fence { id, next });
        }
    }

    pub(super) fn on_holding(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        id: ChunkId,
        next: u64,
        version: Option<u64>,
    ) {
        let Some(repair) = self.master.repairs.get_mut(&id) else { return };
        if next == repair.next {
            repair.holding.insert(from, version);
            if repair.holding.len() == usize::from(self.config.nodes) {
                self.choose_copies(step, id);
            }
        }
    }

    /// Lets somebody come first who has every acknowledged record, if there is one.
    fn choose_copies(&mut self, step: &mut Surroundings<'_>, id: ChunkId) {
        let counts_stale = self.has(Bug::StaleCopyCounts);
        let Some(chunk) = self.master.chunks.get(&id) else { return };
        let Some(repair) = self.master.repairs.get_mut(&id) else { return };
        if repair.chosen.is_some() {
            return;
        }
        // Whoever has a later version than the one that counts got it from somebody who had all.
        let has_all = |(node, version): (&NodeId, &Option<u64>)| {
            let is_copy = chunk.copies.contains(node) && *version >= Some(chunk.version);
            chunk.version == 0 || is_copy || counts_stale && version.is_some()
        };
        let holding = repair.holding.iter().filter(|(node, version)| has_all((node, version)));
        let able: Vec<NodeId> = holding.map(|(node, _)| *node).collect();
        // Each chunk has another one that comes first.
        let Some(first) = able.get(id as usize % able.len().max(1)).copied() else { return };
        let others = repair.holding.keys().copied().filter(|node| *node != first);
        // Copies stay where they are as long as these nodes answer.
        let (old, new): (Vec<_>, Vec<_>) = others.partition(|node| chunk.copies.contains(node));
        let copies = [first].into_iter().chain(old).chain(new).take(self.config.copies as usize);
        let chosen = Chunk { version: repair.next, copies: copies.collect() };
        repair.chosen = Some(chosen.clone());
        repair.since_ns = step.now_ns;
        self.send(step, first, Message::Lead { id, chunk: chosen });
    }

    pub(super) fn on_ready(&mut self, step: &mut Surroundings<'_>, id: ChunkId, version: u64) {
        let is_chosen = |repair: &&Repair| {
            repair.chosen.as_ref().is_some_and(|chosen| chosen.version == version)
        };
        if self.master.repairs.get(&id).filter(is_chosen).is_some()
            && let Some(Repair { chosen: Some(chunk), .. }) = self.master.repairs.remove(&id)
        {
            self.write(step, Record::Chunk(id, chunk));
        }
    }

    /// Goes on with repairs, and begins others where copies are missing.
    pub(super) fn supervise(&mut self, step: &mut Surroundings<'_>) {
        for (name, id) in std::mem::take(&mut self.master.unnamed) {
            self.write(step, Record::Name(name, id));
        }
        let (now_ns, patience_ns) = (step.now_ns, self.config.patience_ns());
        let under_way = self.master.repairs.iter();
        let under_way: Vec<_> = under_way.map(|(id, one)| (*id, one.since_ns)).collect();
        for (id, since_ns) in under_way {
            if now_ns >= since_ns + patience_ns {
                self.repair(step, id);
            } else if now_ns >= since_ns + 2 * TICK_NS {
                self.choose_copies(step, id);
            }
        }
        let there = self.choose(now_ns, 0).len();
        let is_log = |(name, _): &(&FileName, &ChunkId)| matches!(name, FileName::Log(_));
        let logs = self.master.names.iter().filter(is_log);
        let wanting = logs.filter_map(|(_, id)| {
            let chunk = self.master.chunks.get(id)?;
            let is_due = chunk.copies.len() < there && !self.master.repairs.contains_key(id);
            is_due.then_some(*id)
        });
        for id in wanting.collect::<Vec<_>>() {
            self.repair(step, id);
        }
    }
}
