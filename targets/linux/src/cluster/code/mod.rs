//! Keeps a tracer on each local node for as long as a slow function, a call event or coverage needs
//! one. A tracer has one job, so it is replaced whenever these change.

mod session;

use super::RealCluster;
use crate::nursery::Nursery;
use crate::relatives;
use checkers_core::history::model::Exit;
use parking_lot::Mutex;
use session::{Recipient, Reports, Session};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use targets_code::CodeError;
use targets_code::program::{Program, require_native};
use targets_code::protocol::{CoverageFiles, FileId, Job, PROBES_MAX, Probe, Wait};
use targets_core::connections::Hits;
use targets_core::environment::{EnvironmentError, Slowdown};
use targets_core::links::NodeId;
use targets_core::seed::Seed;

#[derive(Debug, Default)]
pub(super) struct CodeTracing {
    coverage: Option<CoverageFiles>,
    programs: BTreeMap<FileId, Arc<Program>>,
    nodes: BTreeMap<NodeId, NodeTracing>,
}

#[derive(Debug, Default)]
struct NodeTracing {
    /// By fault, each with the number of calls that it has delayed.
    slowdowns: BTreeMap<u32, (Slowdown, u64)>,
    /// By kind of goroutine or thread. The first slowdown without a function finds them.
    frequent_functions: Option<BTreeMap<String, String>>,
    /// It has no probes before it serves, since its program may not run yet.
    is_starting: bool,
    is_paused: bool,
    /// What its tracer does, or has failed to do.
    tasks: Option<Tasks>,
    session: Option<Session>,
    reports: Arc<Mutex<Reports>>,
    /// These are about its current process.
    was_traced: bool,
    has_parked: bool,
    has_tracer_failed: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Tasks {
    profiles: bool,
    probes: BTreeMap<String, Wait>,
}

impl NodeTracing {
    fn take_reports(&mut self) {
        let reports = std::mem::take(&mut *self.reports.lock());
        self.frequent_functions = reports.frequent_functions.or(self.frequent_functions.take());
        for (slowdown, calls) in self.slowdowns.values_mut() {
            if let Some(function) = &slowdown.function {
                *calls += reports.calls.get(function).unwrap_or(&0);
            } else if let Some(all) = &self.frequent_functions {
                let all = Vec::from_iter(all.values().cloned());
                slowdown.function = Seed(slowdown.seed).stream("function").pick(&all).cloned();
            }
        }
    }

    fn needed_tasks(&self, awaited_calls: Vec<String>) -> Tasks {
        let mut tasks = Tasks::default();
        if self.is_starting || self.is_paused {
            return tasks;
        }
        for (Slowdown { function, delay_ms, .. }, _) in self.slowdowns.values() {
            match function {
                Some(name) => tasks.probes.entry(name.clone()).or_default().delay_ms += delay_ms,
                None => tasks.profiles = self.frequent_functions.is_none(),
            }
        }
        for name in awaited_calls {
            tasks.probes.entry(name).or_default().needs_release = true;
        }
        tasks
    }

    /// Returns whether the tracer is gone.
    fn detach(&mut self) -> bool {
        self.tasks = None;
        let ended = self.session.as_mut().map_or(Some(true), Session::end);
        self.has_tracer_failed |= ended == Some(false);
        self.session.take_if(|_| ended.is_some());
        ended.is_some()
    }
}

impl CodeTracing {
    fn node(&mut self, node: NodeId) -> &mut NodeTracing {
        self.nodes.entry(node).or_default()
    }

    pub(super) fn node_serves(&mut self, node: NodeId) {
        self.node(node).is_starting = false;
    }

    /// Until the next update. Setting a clock has to know for sure that a process is stopped.
    pub(super) fn detach(&mut self, node: NodeId) {
        self.node(node).detach();
    }

    /// Whether the tracer may have caused this exit.
    pub(super) fn is_suspected_of(&mut self, node: NodeId, exit: Exit) -> bool {
        let node = self.node(node);
        node.detach();
        let is_suspected = match exit {
            // A breakpoint that was left behind.
            Exit::Signal(5) => node.was_traced,
            // A fatal error of Go's runtime.
            Exit::Code(2) | Exit::Signal(6 | 11) => node.has_parked,
            _ => false,
        };
        is_suspected || node.has_tracer_failed
    }
}

fn unsupported(error: &CodeError) -> EnvironmentError {
    EnvironmentError::Unsupported { what: "setting breakpoints", reason: error.to_string() }
}

/// Succeeds if any does, since nodes of different roles run different programs.
fn on_any(
    nodes: &[NodeId],
    act: impl FnMut(NodeId) -> Result<(), CodeError>,
) -> Result<(), CodeError> {
    let rank = |result: &Result<(), CodeError>| match result {
        Ok(()) => 0,
        Err(CodeError::Interpreter(_) | CodeError::NoProcess) => 2,
        Err(_) => 1,
    };
    nodes.iter().copied().map(act).min_by_key(rank).unwrap_or(Ok(()))
}

impl RealCluster {
    /// To be called before the first start, for nodes that wait for their tracer.
    pub fn record_coverage(&mut self, files: CoverageFiles) {
        self.code.coverage = Some(files);
    }

    /// Whether some node runs a native program, in which this function can be stopped.
    pub fn check_code(&mut self, function: Option<&str>) -> Result<(), CodeError> {
        on_any(&Vec::from_iter((0..).map(NodeId).take(self.nodes.len())), |node| match function {
            Some(name) => {
                self.program_of(node).and_then(|(_, it)| it.site(it.find(name)?).map(drop))
            }
            None => require_native(&self.executable_of(node)?),
        })
    }

    pub(super) fn begin_slowdown(
        &mut self,
        id: u32,
        nodes: &[NodeId],
        slowdown: &Slowdown,
    ) -> Result<(), EnvironmentError> {
        let begun = on_any(nodes, |node| {
            self.code.node(node).slowdowns.insert(id, (slowdown.clone(), 0));
            self.update_tracer(node).inspect_err(|_| _ = self.code.node(node).slowdowns.remove(&id))
        });
        begun.map_err(|error| unsupported(&error))
    }

    /// Nothing if the fault is of another kind.
    pub(super) fn end_slowdown(&mut self, id: u32) -> Option<Hits> {
        let mut hits = None::<Hits>;
        for (node, tracing) in &mut self.code.nodes {
            tracing.take_reports();
            let Some((slowdown, calls)) = tracing.slowdowns.remove(&id) else { continue };
            let hits = hits.get_or_insert_default();
            hits.count += calls;
            let text = slowdown
                .function
                .as_ref()
                .map(|it| (0, format!("{calls} calls of {it} on {node} were delayed")));
            hits.first.extend(Hits::new(calls, text.into_iter()).first);
            hits.slowed_functions.extend(slowdown.function);
            let found = tracing.frequent_functions.iter().flatten();
            hits.frequent_functions
                .extend(found.map(|(kind, name)| (*node, kind.clone(), name.clone())));
        }
        hits.inspect(|_| self.update_tracers())
    }

    pub(super) fn trace_awaited_calls(&mut self, nodes: &[NodeId]) -> Result<(), EnvironmentError> {
        on_any(nodes, |node| self.update_tracer(node)).map_err(|error| unsupported(&error))
    }

    pub(super) fn trace_new_process(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        let NodeTracing { slowdowns, .. } = std::mem::take(self.code.node(node));
        *self.code.node(node) =
            NodeTracing { slowdowns, is_starting: true, ..NodeTracing::default() };
        self.update_tracer(node).map_err(|error| unsupported(&error))
    }

    /// A held thread would not take part in a pause.
    pub(super) fn set_probes_paused(&mut self, node: NodeId, is_paused: bool) {
        self.code.node(node).is_paused = is_paused;
        self.update_tracers();
    }

    /// A fault whose tracer cannot attach again shows that by its lack of hits.
    pub(super) fn update_tracers(&mut self) {
        (0..).map(NodeId).take(self.nodes.len()).for_each(|node| _ = self.update_tracer(node));
    }

    fn update_tracer(&mut self, node: NodeId) -> Result<(), CodeError> {
        let calls = self.hub().map_or_default(|hub| hub.awaited_calls(node));
        let has_fired = !calls.is_empty() && self.hub().is_some_and(|hub| hub.has_fired(node));
        let runs = self.nodes[usize::from(node.0)].child().is_some();
        let (has_coverage, tracing) = (self.code.coverage.is_some(), self.code.node(node));
        tracing.take_reports();
        let tasks = Some(tracing.needed_tasks(calls))
            .filter(|it| runs && (has_coverage || *it != Tasks::default()));
        // Another tracer would release the call that an event holds.
        if tasks.is_some() && (tasks == tracing.tasks || has_fired && !tracing.is_paused)
            || !tracing.detach()
        {
            return Ok(());
        }
        let Some(tasks) = tasks else { return Ok(()) };
        tracing.tasks = Some(tasks.clone());
        let (job, functions, result) = self.job_for(node, &tasks);
        if job.profiles || !job.probes.is_empty() || has_coverage {
            let hub = self.events.as_ref().map_or_default(|(hub, _)| Arc::downgrade(hub));
            let (nursery, tracing) = (self.nursery()?, self.code.node(node));
            tracing.has_parked |= job.probes.iter().any(|it| it.site.parking.is_some());
            let recipient =
                Recipient { node, functions, hub, reports: Arc::clone(&tracing.reports) };
            tracing.session = Some(Session::start(&nursery, job, recipient)?);
            tracing.was_traced = true;
        }
        result
    }

    /// As many of the tasks as the node's program supports, with the names of the probes, and why
    /// the others are left out.
    fn job_for(
        &mut self,
        node: NodeId,
        tasks: &Tasks,
    ) -> (Job, Vec<String>, Result<(), CodeError>) {
        let (processes, coverage) = (self.processes_of(node), self.code.coverage.clone());
        let (mut job, mut names, mut result) =
            (Job { processes, coverage, ..Job::default() }, Vec::new(), Ok(()));
        let (id, program) = match (*tasks != Tasks::default()).then(|| self.program_of(node)) {
            Some(Ok(found)) => found,
            other => return (job, names, other.transpose().map(drop)),
        };
        (job.program, job.profiles) = (Some(id), tasks.profiles);
        for (name, wait) in &tasks.probes {
            match program.find(name).and_then(|it| program.site(it)) {
                Ok(_) if names.len() == PROBES_MAX => result = Err(CodeError::TooManyProbes),
                Ok(site) => {
                    job.probes.push(Probe { site, wait: *wait });
                    names.push(name.clone());
                }
                Err(error) => result = Err(error),
            }
        }
        (job, names, result)
    }

    fn nursery(&self) -> Result<Arc<Nursery>, CodeError> {
        self.children.as_ref().map(|it| Arc::clone(&it.nursery)).ok_or(CodeError::NoProcess)
    }

    fn processes_of(&self, node: NodeId) -> Vec<i32> {
        let local = self.nursery().ok().zip(self.nodes[usize::from(node.0)].child());
        local.map_or_default(|(nursery, pid)| {
            relatives::by_memory(&nursery.process_directory(), pid)
        })
    }

    /// That of its largest process, since the others are usually wrappers.
    fn executable_of(&self, node: NodeId) -> Result<PathBuf, CodeError> {
        let (proc, own) =
            (self.nursery()?.process_directory(), FileId::of("/proc/self/exe".as_ref())?);
        let mut all =
            self.processes_of(node).into_iter().map(|pid| proc.join(format!("{pid}/exe")));
        all.find(|path| FileId::of(path).is_ok_and(|id| id != own)).ok_or(CodeError::NoProcess)
    }

    fn program_of(&mut self, node: NodeId) -> Result<(FileId, Arc<Program>), CodeError> {
        let path = self.executable_of(node)?;
        let id = FileId::of(&path)?;
        if !self.code.programs.contains_key(&id) {
            self.code.programs.insert(id.clone(), Arc::new(Program::read(&path)?));
        }
        let program = Arc::clone(&self.code.programs[&id]);
        program.require_probes().map(|()| (id, program))
    }
}
