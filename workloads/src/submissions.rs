//! The unique values that a workload submits to a service.

use crate::workload::{Settings, SettingsError};
use targets_core::seed::Seed;

/// The option that sets the first value.
pub const FIRST_VALUE: &str = "first-value";

/// The option with which a run says that a value may be submitted more than once.
pub const IDEMPOTENT: &str = "idempotent";

/// By default, values fit a 32-bit column, and are long enough to be found in logs.
///
/// # Errors
/// The option is not a number that JavaScript can count on from.
pub fn first_value(settings: &Settings, seed: Seed) -> Result<i64, SettingsError> {
    let Some(given) = settings.option(FIRST_VALUE) else {
        return Ok(seed.stream(FIRST_VALUE).between(1000, 8999).cast_signed() * 100_000 + 1);
    };
    let value = given.parse().ok().filter(|value| (0..=1 << 52).contains(value));
    value.ok_or(SettingsError::Option { name: FIRST_VALUE, expected: "a number from 0 to 2^52" })
}
