//! Finds the kinds of goroutine or thread, and a frequent function that only each of them calls.
//!
//! Every function gets a breakpoint several times. A frequent one is hit early in each round.

use super::probes::Thread;
use crate::program::{Function, Program};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const ROUNDS: u32 = 5;
const ROUND: Duration = Duration::from_millis(200);
const FRAMES_MAX: usize = 200;

pub(super) struct Profile {
    program: Program,
    round: u32,
    pub(super) round_end: Instant,
    functions: BTreeMap<u64, Calls>,
}

#[derive(Default)]
struct Calls {
    kinds: BTreeSet<String>,
    /// For each round with a call, how much of it was left.
    time_left: BTreeMap<u32, Duration>,
}

impl Profile {
    pub(super) fn new(program: Program) -> Self {
        Self { program, round: 1, round_end: Instant::now() + ROUND, functions: BTreeMap::new() }
    }

    /// Returns false after the last one.
    pub(super) fn begin_round(&mut self) -> bool {
        (self.round, self.round_end) = (self.round + 1, Instant::now() + ROUND);
        self.round <= ROUNDS
    }

    pub(super) fn record(&mut self, thread: &Thread, function: u64) {
        let kind = match self.program.go {
            Some(_) => self.root_function(thread, function),
            None => std::fs::read_to_string(thread.tracee.file("comm"))
                .ok()
                .map(|name| name.trim().replace(char::is_numeric, "")),
        };
        let calls = self.functions.entry(function).or_default();
        calls.kinds.extend(kind);
        calls.time_left.entry(self.round).or_insert(self.round_end - Instant::now());
    }

    /// The function with which the thread's goroutine began.
    fn root_function(&self, Thread { tracee, bias, .. }: &Thread, function: u64) -> Option<String> {
        let registers = tracee.registers().ok()?;
        let (mut callee, mut caller) = (function + bias, tracee.read(registers.rsp).ok()?);
        let name =
            |address: u64| Some(&self.program.function_at(address.wrapping_sub(*bias))?.name);
        let mut frame = registers.rbp;
        for _ in 0..FRAMES_MAX {
            if name(caller)? == "runtime.goexit" {
                return name(callee).cloned();
            }
            (callee, caller) = (caller, tracee.read(frame.wrapping_add(8)).ok()?);
            frame = tracee.read(frame).ok()?;
        }
        None
    }

    /// Go's import paths change between versions of a program, so one is kept only if it is needed.
    fn portable_name<'a>(&self, function: &'a Function) -> Option<&'a str> {
        let names = [function.name.rsplit('/').next()?, &function.name];
        let leads_here = |it: &Function| it.range == function.range;
        names.into_iter().find(|name| self.program.find(name).is_ok_and(leads_here))
    }

    /// By kind.
    pub(super) fn frequent_functions(&self) -> BTreeMap<String, String> {
        let recurs = |calls: &Calls| calls.kinds.len() == 1 && calls.time_left.len() > 1;
        let mut all = Vec::from_iter(self.functions.iter().filter(|it| recurs(it.1)));
        all.sort_by_key(|(_, calls)| calls.time_left.values().sum::<Duration>());
        let mut found = BTreeMap::new();
        for (address, calls) in all.into_iter().rev() {
            // A step has only the name, so that has to lead here, and to fit into a scenario.
            if let Some(kind) = calls.kinds.first().filter(|it| !found.contains_key(*it))
                && let Some(function) = self.program.function_at(*address)
                && !function.name.contains(|c: char| c.is_control() || "\"#;{".contains(c))
                && self.program.site(function).is_ok()
                && let Some(name) = self.portable_name(function)
            {
                found.insert(kind.clone(), name.to_owned());
            }
        }
        found
    }
}
