//! The `effects` workload: clients submit unique values, and a command lists what took effect.

mod repeats;

use crate::generator::from_fn;
use crate::question::Question;
use crate::submissions::{FIRST_VALUE, IDEMPOTENT, first_value};
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers_core::history::{Datum, Op};
use checkers_core::service::effects::{CHECKER, SUBMIT, check};
use repeats::{Repeating, Unanswered};
use targets_bundled::catalogue::Interface;
use targets_core::seed::Seed;

const REPEATS: WorkloadOption = WorkloadOption {
    name: "repeats",
    takes: "a percentage",
    default: "10",
    about: "With `retry`, the share of requests that are sent twice at once, and the share that \
            are sent again after their acknowledgement.",
};

/// Its description and its checker.
pub const WORKLOAD: Workload = Workload {
    about: "unique requests to a service, whose effects must not be lost or duplicated",
    functions: &[SUBMIT],
    checkers: &[CHECKER],
    options: &[
        WorkloadOption {
            name: FIRST_VALUE,
            takes: "a number",
            default: "nine digits from the seed; the time for an existing service",
            about: "The first value that is submitted.",
        },
        REPEATS,
    ],
    questions: |_| vec![Question::Own(check)],
    claim: Some("the requests to {target} have the expected effects"),
    submits_values: true,
    accepts_refusals: false,
    ..Workload::new("effects", Interface::Commands, build)
};

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let (mut values, stream) = (first_value(settings, seed)?.., || seed.stream("workload effects"));
    let submissions = from_fn(stream(), move |_| {
        Some(Op { f: SUBMIT, key: None, value: Datum::Int(values.next()?) })
    });
    let percent = settings.option(REPEATS.name).unwrap_or(REPEATS.default).parse().ok();
    let percent = percent
        .filter(|it| *it <= 100)
        .ok_or(SettingsError::Option { name: REPEATS.name, expected: "a number from 0 to 100" })?;
    if settings.option(IDEMPOTENT).is_none() {
        return Ok(settings.phases(submissions, from_fn(stream(), |_| None), seed));
    }
    // A repeat must not wait for its turn in the rate.
    let main = Repeating::new(settings.paced(submissions, seed), percent, seed.stream("repeats"));
    Ok(Settings { rate_per_s: None, ..settings.clone() }.phases(main, Unanswered::default(), seed))
}
