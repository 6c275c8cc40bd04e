//! What a client's library would do: the node that is asked finds the file, and asks again until it
//! knows what became of the request.
//!
//! ```text
//!   append   Locating -> Appending                     once more if nobody knows: at least once
//!   read     Locating -> Reading
//!   write    Creating -> Putting -> Renaming
//!   cas      Locating -> Reading -> Creating -> Putting -> Renaming, if the name leads there still
//! ```

use super::message::{Chunk, ChunkId, FileName, Message};
use super::{FileStore, MASTER, Place, Surroundings, TICK_NS};
use std::collections::BTreeSet;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::set::SetRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;

/// How long a client's request is worked on.
const CALL_NS: u64 = 2_000_000_000;
/// The most requests under way; more are refused.
const CALLS_MAX: usize = 10_000;

/// What a client waits for.
#[derive(Clone, Debug)]
pub(super) struct Call {
    client: RequestId,
    wish: Wish,
    stage: Stage,
    since_ns: u64,
    /// When the present stage began, or somebody was asked again.
    asked_ns: u64,
    /// Whether it may have happened.
    may_be_done: bool,
}

#[derive(Clone, Copy, Debug)]
enum Wish {
    Append(FileName, i64),
    Read(FileName),
    Write(FileName, i64),
    /// The second value takes the place of the first.
    Swap(FileName, i64, i64),
}

impl Wish {
    fn file(self) -> FileName {
        match self {
            Self::Append(file, _) | Self::Read(file) => file,
            Self::Write(file, _) | Self::Swap(file, ..) => file,
        }
    }
}

#[derive(Clone, Debug)]
enum Stage {
    Locating,
    Appending(ChunkId, Chunk),
    /// The last one is asked. Of a file that is appended to, only the first copy can tell, and only
    /// in this version.
    Reading(ChunkId, Vec<NodeId>, Option<u64>),
    /// The name has to lead there still, if that matters.
    Creating(Option<ChunkId>),
    Putting(Placed, BTreeSet<NodeId>),
    Renaming(Placed),
}

/// A new file, and where the name must have led so far.
#[derive(Clone, Debug)]
struct Placed {
    id: ChunkId,
    copies: Vec<NodeId>,
    expected: Option<ChunkId>,
}

impl FileStore {
    pub(super) fn on_request(
        &mut self,
        step: &mut Surroundings<'_>,
        client: RequestId,
        request: &Request,
    ) {
        let wish = match *request {
            Request::Set(SetRequest::Add { key, element }) => {
                Wish::Append(FileName::Log(key), element)
            }
            Request::Set(SetRequest::Read { key }) => Wish::Read(FileName::Log(key)),
            Request::Kv(KvRequest::Read { key }) => Wish::Read(FileName::Whole(key)),
            Request::Kv(KvRequest::Write { key, value }) => {
                Wish::Write(FileName::Whole(key), value)
            }
            Request::Kv(KvRequest::Cas { key, from, to }) => {
                Wish::Swap(FileName::Whole(key), from, to)
            }
            _ => {
                step.reply(client, Reply::Refused("this system serves files".into()));
                return;
            }
        };
        if self.calls.len() >= CALLS_MAX {
            step.reply(client, Reply::Refused("too many requests are under way".into()));
            return;
        }
        let number = self.next_call();
        let stage = match wish {
            Wish::Write(..) => Stage::Creating(None),
            Wish::Append(..) | Wish::Read(_) | Wish::Swap(..) => Stage::Locating,
        };
        let (since_ns, asked_ns) = (step.now_ns, step.now_ns);
        let call = Call { client, wish, stage, since_ns, asked_ns, may_be_done: false };
        self.calls.insert(number, call);
        self.ask(step, number);
    }

    fn next_call(&mut self) -> u64 {
        self.last_call = self.last_call.wrapping_add(1);
        self.last_call
    }

    fn enter(&mut self, step: &mut Surroundings<'_>, number: u64, stage: Stage) {
        if let Some(call) = self.calls.get_mut(&number) {
            call.stage = stage;
            self.ask(step, number);
        }
    }

    /// Asks for what the present stage needs.
    fn ask(&mut self, step: &mut Surroundings<'_>, number: u64) {
        let Some(Call { wish, stage, may_be_done, asked_ns, .. }) = self.calls.get_mut(&number)
        else {
            return;
        };
        *asked_ns = step.now_ns;
        let (call, file) = (number, wish.file());
        let messages = match (&stage, *wish) {
            (Stage::Locating, wish) => {
                let make = matches!(wish, Wish::Append(..));
                vec![(MASTER, Message::Locate { call, file, make })]
            }
            (Stage::Appending(id, Chunk { version, copies }), Wish::Append(_, record)) => {
                *may_be_done = true;
                let append = Message::Append { call, id: *id, version: *version, record };
                copies.first().map(|first| (*first, append)).into_iter().collect()
            }
            (Stage::Reading(id, copies, version), _) => {
                let get = Message::Get { call, id: *id, version: *version };
                copies.last().map(|node| (*node, get)).into_iter().collect()
            }
            (Stage::Creating(_), _) => vec![(MASTER, Message::Create { call })],
            (Stage::Putting(placed, missing), Wish::Write(_, value) | Wish::Swap(_, _, value)) => {
                let put = Message::Put { call, id: placed.id, records: vec![value] };
                missing.iter().map(|node| (*node, put.clone())).collect()
            }
            (Stage::Renaming(placed), _) => {
                *may_be_done = true;
                let Placed { id, copies, expected } = placed.clone();
                vec![(MASTER, Message::Rename { call, to: file, id, copies, expected })]
            }
            (Stage::Appending(..) | Stage::Putting(..), _) => Vec::new(),
        };
        for (node, message) in messages {
            self.send(step, node, message);
        }
    }

    fn end(&mut self, step: &mut Surroundings<'_>, number: u64, reply: Reply) {
        if let Some(call) = self.calls.remove(&number) {
            step.reply(call.client, reply);
        }
    }

    pub(super) fn on_located(
        &mut self,
        step: &mut Surroundings<'_>,
        number: u64,
        file: Option<(ChunkId, Chunk)>,
    ) {
        let Some(Call { wish, stage: Stage::Locating, .. }) = self.calls.get(&number) else {
            return;
        };
        match (*wish, file) {
            (Wish::Read(FileName::Whole(_)), None) => {
                self.end(step, number, Reply::Value(Value::Nil));
            }
            (Wish::Read(FileName::Log(_)), None) => {
                self.end(step, number, Reply::Value(Value::List(Vec::new())));
            }
            (Wish::Swap(..), None) => self.end(step, number, Reply::Refused("mismatch".into())),
            // The chunk has no copies yet. The next tick asks again.
            (_, Some((_, chunk))) if chunk.copies.is_empty() => {}
            (Wish::Append(..), Some((id, chunk))) => {
                self.enter(step, number, Stage::Appending(id, chunk));
            }
            (Wish::Read(FileName::Log(_)), Some((id, Chunk { version, mut copies }))) => {
                copies.truncate(1);
                self.enter(step, number, Stage::Reading(id, copies, Some(version)));
            }
            (_, Some((id, Chunk { mut copies, .. }))) => {
                let turn = number as usize % copies.len();
                copies.rotate_left(turn);
                self.enter(step, number, Stage::Reading(id, copies, None));
            }
            (Wish::Append(..) | Wish::Write(..), None) => {}
        }
    }

    pub(super) fn on_appended(&mut self, step: &mut Surroundings<'_>, number: u64, done: bool) {
        let call = self.calls.get_mut(&number);
        if let Some(Call { stage: stage @ Stage::Appending(..), .. }) = call {
            if done {
                self.end(step, number, Reply::Done);
            } else {
                // The next tick looks for the chunk's next version.
                *stage = Stage::Locating;
            }
        }
    }

    pub(super) fn on_got(
        &mut self,
        step: &mut Surroundings<'_>,
        number: u64,
        records: Option<Vec<i64>>,
    ) {
        let call = self.calls.get_mut(&number);
        let Some(Call { wish, stage: Stage::Reading(id, ..), .. }) = call else { return };
        let (wish, id) = (*wish, *id);
        let Some(records) = records else {
            self.read_elsewhere(step, number);
            return;
        };
        match wish {
            Wish::Read(FileName::Whole(_)) => {
                self.end(step, number, Reply::Value(records.first().copied().into()));
            }
            Wish::Swap(_, from, _) if records.first() == Some(&from) => {
                self.enter(step, number, Stage::Creating(Some(id)));
            }
            Wish::Swap(..) => self.end(step, number, Reply::Refused("mismatch".into())),
            Wish::Read(FileName::Log(_)) | Wish::Append(..) | Wish::Write(..) => {
                // A record that was appended twice is the same element.
                let elements: BTreeSet<i64> = records.into_iter().collect();
                let elements = elements.into_iter().map(Value::Int).collect();
                self.end(step, number, Reply::Value(Value::List(elements)));
            }
        }
    }

    /// A copy was deleted, is silent, or does not come first any more.
    fn read_elsewhere(&mut self, step: &mut Surroundings<'_>, number: u64) {
        let call = self.calls.get_mut(&number);
        let Some(Call { stage: Stage::Reading(id, copies, version), .. }) = call else { return };
        let (id, version) = (*id, *version);
        copies.pop();
        let rest = std::mem::take(copies);
        if let Some(version) = version {
            self.send(step, MASTER, Message::Silent { id, version });
        }
        if !rest.is_empty() {
            self.enter(step, number, Stage::Reading(id, rest, version));
        } else if let Some(mut call) = self.calls.remove(&number) {
            // The next tick asks where the file is now. At once, this step might never end.
            (call.stage, call.asked_ns) = (Stage::Locating, step.now_ns);
            // A late answer does not name its chunk. A compare-and-set must not take it for the
            // content of the next one, so it continues under a new number.
            let number = if let Wish::Swap(..) = call.wish { self.next_call() } else { number };
            self.calls.insert(number, call);
        }
    }

    pub(super) fn on_created(
        &mut self,
        step: &mut Surroundings<'_>,
        number: u64,
        id: ChunkId,
        copies: Vec<NodeId>,
    ) {
        let Some(Call { stage: Stage::Creating(expected), .. }) = self.calls.get(&number) else {
            return;
        };
        if !copies.is_empty() {
            let missing = copies.iter().copied().collect();
            let placed = Placed { id, copies, expected: *expected };
            self.enter(step, number, Stage::Putting(placed, missing));
        }
    }

    pub(super) fn on_has_put(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        number: u64,
        id: ChunkId,
    ) {
        let call = self.calls.get_mut(&number);
        if let Some(Call { stage: Stage::Putting(placed, missing), .. }) = call
            && placed.id == id
            && missing.remove(&from)
            && missing.is_empty()
        {
            let placed = placed.clone();
            self.enter(step, number, Stage::Renaming(placed));
        }
    }

    pub(super) fn on_renamed(&mut self, step: &mut Surroundings<'_>, number: u64, done: bool) {
        if let Some(Call { stage: Stage::Renaming(_), .. }) = self.calls.get(&number) {
            let reply = if done { Reply::Done } else { Reply::Refused("changed".into()) };
            self.end(step, number, reply);
        }
    }

    /// Goes on with calls that nobody has answered, and gives up the oldest.
    pub(super) fn ask_again(&mut self, step: &mut Surroundings<'_>) {
        let (now_ns, patience_ns) = (step.now_ns, self.config.patience_ns());
        let late = self.calls.extract_if(|_, call| now_ns >= call.since_ns + CALL_NS);
        for (_, call) in late {
            let refused = || Reply::Refused("somebody does not answer".into());
            step.reply(call.client, if call.may_be_done { Reply::Unknown } else { refused() });
        }
        let mut due = Vec::new();
        for (number, call) in &self.calls {
            let is_late = now_ns >= call.asked_ns + patience_ns;
            let is_waiting = matches!(call.stage, Stage::Locating);
            if is_late || is_waiting && now_ns >= call.asked_ns + 2 * TICK_NS {
                due.push(*number);
            }
        }
        for number in due {
            self.try_again(step, number);
        }
    }

    /// Somebody has not answered in time.
    fn try_again(&mut self, step: &mut Surroundings<'_>, number: u64) {
        let Some(call) = self.calls.get(&number) else { return };
        match &call.stage {
            Stage::Locating | Stage::Creating(_) | Stage::Renaming(_) => self.ask(step, number),
            Stage::Reading(..) => self.read_elsewhere(step, number),
            Stage::Appending(id, Chunk { version, .. }) => {
                step.reached(Place::RecordRepeated);
                let silent = Message::Silent { id: *id, version: *version };
                self.send(step, MASTER, silent);
                self.enter(step, number, Stage::Locating);
            }
            Stage::Putting(placed, _) => {
                step.reached(Place::FilePlacedAgain);
                let expected = placed.expected;
                self.enter(step, number, Stage::Creating(expected));
            }
        }
    }
}
