//! The cluster, the load and the data of a case. Pure.

use super::Grammar;
use super::dimensions::{Data, Load};
use super::witness::{Configuration, Extreme, Shape};
use crate::space::profile::Profile;
use crate::strategies::swarm::{self, weighted};
use harness_case::{CaseDraft, TestCase};
use harness_config::exit::Failure;
use harness_config::{CaseSpec, PartialSpec};
use std::time::Duration;
use targets_bundled::catalogue::Interface;
use targets_clients::drivers::SqlForms;
use targets_core::seed::{Seed, Stream};
use workloads::catalogue::{WorkloadOption, that_fit};

/// The most operations per second that a case gets.
const FULL_RATE: u32 = 1900;

impl Grammar {
    /// A case without faults. The seed alone decides its workload and its system's settings.
    pub(super) fn draw_settings(
        &self,
        Configuration { seed, load, data, extreme, shape }: Configuration,
        profile: &Profile,
    ) -> Result<TestCase, Failure> {
        let is_random = extreme.is_none() && shape.is_none();
        let (case, mut stream) =
            (self.draw_system(Seed(seed), extreme, is_random)?, Seed(seed).stream("load"));
        let mut loaded = case.draft();
        self.draw_load(&mut loaded.spec, load, &mut stream);
        // Clients that wait for a node that is away observe nothing.
        if load == Load::Bursts && !profile.is_exclusive && !has_client_program(&case) {
            loaded.spec.clients *= stream.between(1, 2) as u32;
        }
        let usual_ms = loaded.spec.op_timeout.as_millis() as u64;
        if let Some(shortest_ms) = profile.slowest_operation_ms.map(|ms| (8 * ms).max(200))
            && shortest_ms < usual_ms
            && load != Load::Heavy
            && is_random
            && !profile.is_exclusive
            && has_cheap_clients(&case)
        {
            loaded.spec.clients = stream.spread(8, 32) as u32;
            loaded.spec.op_timeout = Duration::from_millis(stream.spread(shortest_ms, usual_ms));
        }
        let mut shaped = loaded.clone();
        draw_data(&mut shaped.spec, &case, data, profile, &mut stream);
        if let Some(shape) = shape {
            self.apply_shape(&mut shaped.spec, shape, &case, profile);
        } else if let Some(extreme) = extreme {
            let largest = profile
                .value_bytes_max
                .filter(|_| extreme.has_large_values() && case.supports_value_size());
            // A size follows from its value, and short-lived keys have only a few values.
            shaped.spec.value_size = largest.map(|bytes| (bytes / 4, bytes));
            shaped.spec.rate = Some(self.scaled(if load == Load::Heavy { 1000 } else { 200 }));
        }
        // Some operations hide what others expose (swarm testing, Groce et al. 2012).
        if case.may_omit_functions() && is_random && stream.below(2) == 0 {
            let omitted = case.workload.functions.iter().copied().filter(|_| stream.below(3) == 0);
            let (omitted, mut subset) = (Vec::from_iter(omitted).join(","), shaped.clone());
            set_unless_given(&mut subset.spec, WorkloadOption::WITHOUT.name, &omitted);
            if let (Ok(case), false) = (self.admission.admit(subset), omitted.is_empty()) {
                return Ok(case);
            }
        }
        // A workload may need more keys or other operations.
        self.admission.admit(shaped).or_else(|_| self.admission.admit(loaded))
    }

    fn draw_system(
        &self,
        seed: Seed,
        extreme: Option<Extreme>,
        may_change_workload: bool,
    ) -> Result<TestCase, Failure> {
        let (CaseDraft { system, mut spec }, mut stream) =
            (self.base.clone(), seed.stream("system"));
        spec.seed = Some(seed.0);
        let mut sizes = system.node_counts();
        if let Some(file) = system.configuration.map(|it| &it.description) {
            for (name, values) in file.initial_settings() {
                if let Some(value) = extreme.map_or(stream.pick(&values), |it| it.choose(&values)) {
                    spec.vary.entry(name).or_insert_with(|| value.clone());
                }
            }
            // Some forms create tables, which an existing service gets only on request.
            let forms = SqlForms::OPTION.name;
            if !file.runs_already() && system.target.options.iter().any(|it| it.name == forms) {
                set_unless_given(&mut spec, forms, &SqlForms::draw(&mut stream));
            }
        } else {
            let pinned =
                PartialSpec { options: Some(spec.options.clone()), ..PartialSpec::default() };
            let bug = spec.bug.as_ref().and_then(|it| harness_case::bug(system.target, it).ok());
            spec.options = swarm::draw(system.target, bug, &pinned, seed.0).options;
            sizes = vec![3, 3, 5];
        }
        spec.nodes = stream.pick(&sizes).copied().unwrap_or(spec.nodes);
        // The first workload shows most, and another one may not take its flags.
        let mut others = that_fit(system.target);
        others.retain(|it| it.name != spec.workload && may_change_workload);
        let other = stream.pick(&others).filter(|_| stream.below(3) == 0).and_then(|it| {
            let spec = CaseSpec { workload: it.name.to_owned(), ..spec.clone() };
            self.admission.admit(CaseDraft { system, spec }).ok()
        });
        other.map_or_else(|| self.admission.admit(CaseDraft { system, spec }), Ok)
    }

    fn apply_shape(&self, spec: &mut CaseSpec, shape: Shape, case: &TestCase, profile: &Profile) {
        let largest = profile.value_bytes_max.filter(|_| case.supports_value_size());
        let (rate, smallest) = match shape {
            Shape::ContendedKey => (FULL_RATE, None),
            Shape::LargeValues => (200, largest.map(|bytes| bytes / 16)),
            Shape::LongLivedKeys => (200, Some(16)),
        };
        (spec.rate, spec.value_size) = (Some(self.scaled(rate)), smallest.zip(largest));
        spec.clients = 10;
        // A size follows from its value, so only a key with many values has many sizes.
        if shape == Shape::LongLivedKeys && case.workload.has(WorkloadOption::OPS_PER_KEY.name) {
            spec.ops_per_key = (1000, 2000);
        }
    }

    fn draw_load(&self, spec: &mut CaseSpec, load: Load, stream: &mut Stream) {
        // The CPU time of a small server's case is nearly proportional to its requests.
        let rate = match load {
            Load::Bursts => stream.spread(16, 160),
            Load::Steady => stream.spread(50, 390),
            Load::Heavy => stream.spread(1000, FULL_RATE.into()),
        } as u32;
        spec.rate = Some(if load == Load::Bursts { rate } else { self.scaled(rate) });
        spec.idle_rate = (load == Load::Bursts).then_some(10 + rate / 8);
        spec.clients = stream.between(3, 10) as u32;
    }

    /// A simulation skips only idle time, so it tries more faults under a lighter load.
    pub(super) fn scaled(&self, rate: u32) -> u32 {
        if self.is_simulated { rate / 5 } else { rate }
    }
}

fn draw_data(
    spec: &mut CaseSpec,
    case: &TestCase,
    data: Data,
    profile: &Profile,
    stream: &mut Stream,
) {
    let workload = case.workload;
    if workload.has("keys") {
        let (fewest, most) = match data {
            Data::Hot | Data::ShortLived => (1, 7),
            Data::OneKey => (1, 1),
            Data::Wide | Data::Growing => (8, 60),
            Data::Bulk => (64, 500),
        };
        spec.keys = Some(stream.spread(fewest, most) as u32);
    }
    if matches!(data, Data::ShortLived | Data::Growing)
        && workload.has(WorkloadOption::OPS_PER_KEY.name)
    {
        // Each key needs a final read, so a heavy load must not retire too many.
        let most = if data == Data::Growing { 3 } else { 30 };
        let fewest = (stream.spread(2, most) as u32).max(spec.rate.unwrap_or(0) / 200);
        spec.ops_per_key = (fewest, 2 * fewest);
    }
    if workload.has("mix") {
        let mostly_writes = (1, 3, 1);
        let mixes = [(2, spec.mix), (2, (6, 1, 1)), (1, mostly_writes)];
        // A steady load is meant to fill logs, which only writes do.
        let fills_logs = data == Data::Bulk || spec.idle_rate.is_none();
        spec.mix = if fills_logs { mostly_writes } else { weighted(stream, &mixes) };
    }
    if let Some(limit) = profile.value_bytes_max
        && (data == Data::Bulk || stream.below(3) == 0)
        && case.supports_value_size()
    {
        let largest =
            if data == Data::Bulk { limit } else { stream.spread(256, limit.into()) as u32 };
        spec.value_size = Some((largest / 16, largest));
    }
    let distribution = WorkloadOption::DISTRIBUTION.name;
    if workload.has(distribution) && stream.below(3) == 0 {
        set_unless_given(spec, distribution, weighted(stream, &[(2, "zipf"), (1, "hotspot")]));
    }
    for option in workload.options.iter().filter(|it| it.takes == WorkloadOption::FREQUENCIES) {
        set_unless_given(
            spec,
            option.name,
            weighted(stream, &[(1, "few"), (1, "some"), (1, "many")]),
        );
    }
}

pub(super) fn set_unless_given(spec: &mut CaseSpec, name: &str, value: &str) {
    if spec.options.iter().all(|it| it.split('=').next() != Some(name)) {
        spec.options.push(format!("{name}={value}"));
    }
}

/// Each such client is a process.
fn has_client_program(case: &TestCase) -> bool {
    case.system.configuration.is_some_and(|it| it.description.client.has("program"))
}

/// The other workloads of a user's system may block by design.
fn has_cheap_clients(case: &TestCase) -> bool {
    !has_client_program(case)
        && case.system.configuration.is_none_or(|it| {
            it.description.client.timeout.is_none() && case.workload.interface == Interface::Kv
        })
}
