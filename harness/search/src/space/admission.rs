//! The settings that a user has given, which hold whatever a strategy draws. Pure.

use super::profile::Profile;
use harness_case::{CaseDraft, TestCase};
use harness_config::exit::Failure;
use harness_config::{CaseSpec, PartialSpec};
use nemesis::scenario::Roster;
use nemesis::scenario::step::StepKind;

/// The settings that strategies vary, each with the flags that pin it.
const DRAWN_SETTINGS: [(&str, &[&str]); 12] = [
    ("workload", &["workload"]),
    ("nodes", &["nodes"]),
    ("clients", &["clients"]),
    ("clients_per_node", &["clients"]),
    ("rate", &["rate"]),
    ("idle_rate", &["idle-rate", "rate"]),
    ("keys", &["keys"]),
    ("ops_per_key", &["ops-per-key"]),
    ("mix", &["mix"]),
    ("value_size", &["value-size"]),
    ("op_timeout", &["op-timeout"]),
    ("settle", &["settle"]),
];

#[derive(Clone, Debug, Default)]
pub struct Admission {
    pinned: PartialSpec,
    /// The rate of the command line or of the system file, unless it is unlimited.
    rate_max: Option<u32>,
    clients_max: Option<u32>,
    /// Once it is calibrated, it has the faults that the hunt allows.
    pub(crate) profile: Option<Profile>,
}

impl Admission {
    /// From the merged settings, their case, and the settings of the command line.
    pub(crate) fn new(
        base: &CaseDraft,
        case: &TestCase,
        given: &PartialSpec,
    ) -> Result<Self, Failure> {
        let of_file = base.system.configuration.iter().flat_map(|it| it.description.test.keys());
        let mut flags = Vec::from_iter(of_file.cloned());
        // The file's rate is only a ceiling, since lighter cases are cheaper and allow bursts.
        let has_ceiling = flags.extract_if(.., |it| it == "rate").count() > 0;
        // A service has a rate of its own, above which it would only build a backlog.
        flags.extend(case.workload.submits_values.then(|| "rate".to_owned()));
        flags.extend(given.names().into_iter().map(|it| it.replace('_', "-")));
        let options = base.spec.options.iter().filter_map(|it| Some(it.split_once('=')?.0));
        flags.extend(options.filter(|it| case.workload.has(it)).map(String::from));

        let mut spec = base.spec.clone();
        spec.take_flags_from_options(|name| case.workload.has(name))?;
        let pinned = PartialSpec::select(spec, |setting| {
            let mut pins = DRAWN_SETTINGS.iter().filter(|it| it.0 == setting).flat_map(|it| it.1);
            pins.any(|pin| flags.iter().any(|it| it == pin))
        });
        let rate_max =
            base.spec.rate.filter(|it| *it > 0 && (has_ceiling || pinned.rate.is_some()));
        let clients_max = pinned.clients.filter(|_| !base.spec.clients_per_node);
        Ok(Self { pinned, rate_max, clients_max, profile: None })
    }

    /// The case of a draft, with the user's settings in place of those that were drawn.
    pub(crate) fn admit(&self, draft: CaseDraft) -> Result<TestCase, Failure> {
        self.admit_within(draft, None)
    }

    /// The same with drawn values no larger than this disk space allows.
    pub(crate) fn admit_within(
        &self,
        mut draft: CaseDraft,
        free_bytes: Option<u64>,
    ) -> Result<TestCase, Failure> {
        draft.spec = self.pinned.clone().over(draft.spec.into()).complete();
        let spec = &mut draft.spec;
        self.limit_load(spec);
        if let Some((bytes, (smallest, largest))) =
            free_bytes.zip(spec.value_size).filter(|_| self.pinned.value_size.is_none())
        {
            let limit =
                bytes.checked_div(stored_values(spec)).unwrap_or(0).min(largest.into()) as u32;
            spec.value_size = (limit >= smallest).then_some((smallest, limit));
        }
        draft.resolve()
    }

    /// Whether the hunt allows these steps. Outside a hunt, any are allowed.
    pub(crate) fn permits(&self, steps: &[StepKind], roster: &Roster) -> bool {
        self.profile.as_ref().is_none_or(|it| it.permits_in_turn(steps, roster))
    }

    /// Minimization may use less load than the user has given, but never more, or other keys.
    pub(crate) fn limit_load(&self, spec: &mut CaseSpec) {
        for rate in spec.rate.iter_mut().chain(&mut spec.idle_rate) {
            *rate = self.rate_max.unwrap_or(u32::MAX).min(*rate);
        }
        spec.clients = self.clients_max.unwrap_or(u32::MAX).min(spec.clients);
        spec.keys = self.pinned.keys.unwrap_or(spec.keys);
        spec.ops_per_key = self.pinned.ops_per_key.unwrap_or(spec.ops_per_key);
        spec.mix = self.pinned.mix.unwrap_or(spec.mix);
    }
}

/// Each node may keep a value in its log, its tables and a snapshot.
fn stored_values(spec: &CaseSpec) -> u64 {
    3 * u64::from(spec.nodes) * u64::from(spec.rate.unwrap_or(0)) * spec.time.as_secs()
}

pub(crate) fn fits_on_disk(spec: &CaseSpec, free_bytes: Option<u64>) -> bool {
    let sizes = free_bytes.zip(spec.value_size);
    sizes.is_none_or(|(free, (_, largest))| {
        stored_values(spec).saturating_mul(largest.into()) <= free
    })
}
