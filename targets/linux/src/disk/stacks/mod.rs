//! Records the call stacks of a sample of the file operations of one disk.
//!
//! Nobody knows during a run which write will be lost. So rare operations all get a stack, and
//! frequent ones a few in each second.

mod helper;
mod python;

pub(crate) use helper::make_way_for_tracer;

use super::recording_time_ns;
use crate::clock::thread_directory;
use checkers_core::value_path::stack::{FileCall, Frame, Frames, RecordedStack};
use helper::Helper;
use parking_lot::{Mutex, MutexGuard};
use python::{PythonThread, is_interpreter};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use targets_code::stacks::{Address, Mappings, Modules, Snapshot, StackError, name_addresses};
use targets_core::events::{FileOperation, mask_path};

const STACKS_MAX: usize = 4000;
const FRAMES_MAX: usize = 24;

/// How many operations get a stack at once, and then how often: writes and syncs of one kind of
/// file, other operations of one kind, and all of them together.
const FREQUENT: Allowance = Allowance { burst: 2, interval: Duration::from_millis(1000) };
const RARE: Allowance = Allowance { burst: 12, interval: Duration::from_millis(100) };
const OVERALL: Allowance = Allowance { burst: 80, interval: Duration::from_millis(40) };

/// Stacks delay a node for at most a tenth of the time, after an advance. Frequent operations get
/// less of that, so that they leave some for the rare ones.
const TIME_PER_DELAY: u32 = 10;
const ADVANCE_OF_RARE: Duration = Duration::from_millis(400);
const ADVANCE_OF_FREQUENT: Duration = Duration::from_millis(50);

/// After so many long delays, a disk takes no more stacks. One may be due to a busy machine.
const LONG_DELAYS_MAX: u32 = 2;

/// All nodes of a run usually have the same programs.
static MODULES: Mutex<Modules> = Mutex::new(Modules::new());

struct Allowance {
    burst: u32,
    interval: Duration,
}

impl Allowance {
    /// `paid_until` is when the earlier operations will have been paid for.
    fn take(&self, paid_until: &mut Instant, now: Instant) -> bool {
        let later = now.max(*paid_until) + self.interval;
        let is_allowed = later <= now + self.interval * self.burst;
        if is_allowed {
            *paid_until = later;
        }
        is_allowed
    }
}

#[derive(Debug, Default)]
pub(super) struct StackRecorder(Mutex<Recorded>);

#[derive(Debug, Default)]
struct Recorded {
    paid_until: BTreeMap<Option<(FileCall, String)>, Instant>,
    delays_paid_until: Option<Instant>,
    long_delays: u32,
    stacks: Vec<UnnamedStack>,
}

impl Recorded {
    fn note_delay(&mut self, began: Instant, delay: Duration) {
        let from = self.delays_paid_until.map_or(began, |it| it.max(began));
        self.delays_paid_until = Some(from + delay * TIME_PER_DELAY);
        self.long_delays += u32::from(delay >= helper::ANSWER_WITHIN);
    }

    fn may_delay(&self, call: FileCall, now: Instant) -> bool {
        let is_frequent = matches!(call, FileCall::Write | FileCall::Sync);
        let advance = if is_frequent { ADVANCE_OF_FREQUENT } else { ADVANCE_OF_RARE };
        self.long_delays < LONG_DELAYS_MAX
            && self.delays_paid_until.is_none_or(|it| it <= now + advance * TIME_PER_DELAY)
    }
}

#[derive(Clone, Debug)]
struct UnnamedStack {
    call: FileCall,
    path: String,
    span_ns: (u64, u64),
    /// The native frames, and those of Python that have called them.
    frames: Result<(Vec<Address>, Vec<Frame>), String>,
}

/// When the disk has performed an operation. A trigger may do that on another thread.
#[derive(Clone, Default)]
pub(super) struct Span(Arc<OnceLock<(u64, u64)>>);

impl Span {
    pub(super) fn measure<T>(&self, perform: impl FnOnce() -> T) -> T {
        let began_ns = recording_time_ns(Instant::now());
        let result = perform();
        let _ = self.0.set((began_ns, recording_time_ns(Instant::now())));
        result
    }
}

impl StackRecorder {
    fn recorded(&self) -> MutexGuard<'_, Recorded> {
        self.0.lock()
    }

    /// Nothing if this operation gets no stack.
    pub(super) fn admit(&self, operation: FileOperation, path: &str) -> Option<FileCall> {
        let (call, allowance) = match operation {
            FileOperation::Write => (FileCall::Write, FREQUENT),
            FileOperation::Fsync => (FileCall::Sync, FREQUENT),
            FileOperation::Create => (FileCall::Create, RARE),
            FileOperation::Rename => (FileCall::Rename, RARE),
            FileOperation::Unlink => (FileCall::Unlink, RARE),
            FileOperation::Truncate => (FileCall::Truncate, RARE),
            _ => return None,
        };
        let (mut recorded, now) = (self.recorded(), Instant::now());
        (recorded.stacks.len().max(recorded.paid_until.len()) < STACKS_MAX).then_some(())?;
        recorded.may_delay(call, now).then_some(())?;
        let mut take = |kind, allowance: Allowance| {
            allowance.take(recorded.paid_until.entry(kind).or_insert(now), now)
        };
        (take(Some((call, mask_path(path))), allowance) && take(None, OVERALL)).then_some(call)
    }

    /// Lets `proceed` go on with the operation for which a thread waits, whatever becomes of its
    /// stack. It blocks, so it must not run on the thread that serves the disk.
    pub(super) fn record(
        &self,
        thread: i32,
        call: FileCall,
        path: String,
        proceed: impl FnOnce(Span),
    ) {
        let began = Instant::now();
        let (pending, span) = (PendingStack::begin(thread), Span::default());
        self.recorded().note_delay(began, began.elapsed());
        proceed(span.clone());
        let frames = pending.and_then(PendingStack::finish);
        if let Some(&span_ns) = span.0.get() {
            self.recorded().stacks.push(UnnamedStack { call, path, span_ns, frames });
        }
    }

    /// Reads the debug information of the programs, which takes up to seconds.
    pub(super) fn named_stacks(&self) -> Vec<RecordedStack> {
        let stacks = self.recorded().stacks.clone();
        let addresses =
            Vec::from_iter(stacks.iter().flat_map(|it| &it.frames).flat_map(|it| &it.0));
        // The files are shared, and so are their positions.
        let reading = MODULES.lock();
        let mut names = name_addresses(&addresses).into_iter();
        drop(reading);
        let mut name = |(addresses, of_python): &(Vec<Address>, Vec<Frame>)| {
            let native = addresses.iter().zip(names.by_ref()).flat_map(|(address, frames)| {
                frames.into_iter().map(|it| Frame {
                    function: it.function,
                    location: it.location,
                    module: address.module_name().to_owned(),
                    is_standard: it.is_standard,
                })
            });
            require_names(native.chain(of_python.iter().cloned()).collect())
        };
        let named = stacks.iter().map(|stack| RecordedStack {
            node: 0,
            call: stack.call,
            path: stack.path.clone(),
            span_ns: stack.span_ns,
            frames: stack.frames.as_ref().map_err(String::clone).and_then(&mut name),
        });
        named.collect()
    }
}

fn require_names(mut frames: Vec<Frame>) -> Frames {
    frames.truncate(FRAMES_MAX);
    let mut own = frames.iter().filter(|it| !it.is_standard);
    match own.clone().next() {
        None => Err("the stack could not be followed into the program".to_owned()),
        Some(first) if own.all(|it| it.function.is_none()) => {
            Err(format!("{} has no symbols; use a build with debug information", first.module))
        }
        Some(_) => Ok(frames),
    }
}

/// A thread that will stop for a moment when its operation returns.
struct PendingStack {
    helper: Helper,
    mappings: Mappings,
    /// Python's frames have to be read while the thread still waits.
    python: Option<Vec<PythonThread>>,
    own_id: Option<u64>,
}

impl PendingStack {
    fn begin(thread: i32) -> Result<Self, String> {
        let directory =
            thread_directory(thread).map_err(|_| StackError::ThreadEnded.to_string())?;
        let mappings = Mappings::read(&directory).map_err(|_| StackError::Denied.to_string())?;
        let is_python = mappings.file_names().any(is_interpreter);
        let python = is_python.then(|| python::read_threads(&directory)).transpose();
        let python = python.map_err(|error| error.to_string())?;
        let own_id = python::own_thread_id(&directory);
        Ok(Self { helper: Helper::attach(thread, &directory)?, mappings, python, own_id })
    }

    fn finish(self) -> Result<(Vec<Address>, Vec<Frame>), String> {
        let snapshot = Snapshot::parse(&self.helper.output()?);
        let snapshot = snapshot.ok_or_else(|| StackError::ThreadEnded.to_string())?;
        let mut modules = MODULES.lock();
        let mut addresses = modules.unwind(&snapshot, &self.mappings);
        let thread = self.python.iter().flatten().find(|it| {
            it.os_thread_id
                .map_or(it.thread_id == snapshot.thread_pointer, |id| Some(id) == self.own_id)
        });
        // A thread of a native library has no frames of Python.
        let Some(thread) = thread else { return Ok((addresses, Vec::new())) };
        let interpreter = addresses.iter().position(|it| is_interpreter(it.module_name()));
        addresses.truncate(interpreter.unwrap_or(usize::MAX).min(FRAMES_MAX / 2));
        Ok((addresses, thread.frames()))
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, FileCall, FileOperation, Instant, Recorded, StackRecorder};

    #[test]
    fn frequent_operations_leave_room_for_rare_ones() {
        let recorder = StackRecorder::default();
        let writes =
            (0..1000).filter_map(|it| recorder.admit(FileOperation::Write, &format!("{it}.log")));
        assert!((2..50).contains(&writes.count()));
        assert!(recorder.admit(FileOperation::Rename, "1.log").is_some());
        assert!(recorder.admit(FileOperation::Read, "1.log").is_none());
    }

    #[test]
    fn slow_stacks_delay_a_node_for_a_small_share_of_the_time() {
        for (delay_ms, expected_ms) in [(20, 6000..6500), (300, 6000..6700), (500, 1000..1001)] {
            let (mut recorded, start) = (Recorded::default(), Instant::now());
            let (mut elapsed_ms, mut delayed_ms) = (0, 0);
            while elapsed_ms < 60_000 {
                let now = start + Duration::from_millis(elapsed_ms);
                if recorded.may_delay(FileCall::Rename, now) {
                    recorded.note_delay(now, Duration::from_millis(delay_ms));
                    (elapsed_ms, delayed_ms) = (elapsed_ms + delay_ms, delayed_ms + delay_ms);
                }
                elapsed_ms += 1;
            }
            assert!(expected_ms.contains(&delayed_ms), "{delay_ms}: {delayed_ms}");
        }
    }
}
