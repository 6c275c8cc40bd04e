//! The `effects` workload: clients submit unique values, and a command lists what took effect.

use crate::generator::from_fn;
use crate::question::Question;
use crate::submissions::{FIRST_VALUE, first_value};
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers::history::{Datum, Op};
use checkers::service::effects::{CHECKER, SUBMIT, check};
use targets::catalogue::Interface;
use targets::seed::Seed;

/// Its description and its checker.
pub const WORKLOAD: Workload = Workload {
    name: "effects",
    about: "unique requests to a service, whose effects must not be lost or duplicated",
    interface: Interface::Commands,
    functions: &[SUBMIT],
    looks: &[],
    checkers: &[CHECKER],
    options: &[WorkloadOption {
        name: FIRST_VALUE,
        takes: "a number",
        default: "nine digits from the seed; the time for an existing service",
        about: "The first value that is submitted.",
    }],
    build,
    questions: |_| vec![Question::Own(check)],
};

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let (mut values, stream) = (first_value(settings, seed)?.., || seed.stream("workload effects"));
    let submissions = from_fn(stream(), move |_| {
        Some(Op { f: SUBMIT, key: None, value: Datum::Int(values.next()?) })
    });
    Ok(settings.phases(submissions, from_fn(stream(), |_| None), seed))
}
