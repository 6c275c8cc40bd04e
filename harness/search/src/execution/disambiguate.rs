//! Decides whether a read that missed a write was only stale, or the write is lost.
//!
//! A run stops writing at such a read, heals, and reads every key. That decides it, unless another
//! client has overwritten the key meanwhile. The case is then repeated with fewer such writes.

use super::runner::Runner;
use crate::analysis::observation::Observation;
use crate::analysis::recipe::Recipe;
use crate::analysis::symptom::Symptom;

/// Each repetition multiplies the keys and the share of reads by these factors.
const FACTORS: [(u32, u32); 6] = [(4, 2), (1, 8), (8, 1), (1, 1), (4, 8), (2, 2)];

/// A run with one of the two anomalies; the caller has a slot. If that `decides_verdict`, the
/// deadline does not end the repetitions.
pub(crate) fn disambiguate(
    runner: &Runner<'_>,
    mut recipe: Recipe,
    symptom: &Symptom,
    decides_verdict: bool,
) -> Option<Observation> {
    let [stale, lost] = symptom.interpretations()?;
    recipe.steps = recipe.uninterrupted_steps(Some(&u64::MAX));
    recipe.skips_missing_events = true;
    let has_time = || !runner.is_aborted() && (decides_verdict || !runner.is_stopped());
    FACTORS.into_iter().take_while(|_| has_time()).enumerate().find_map(
        |(number, (keys, reads))| {
            let mut variant = recipe.in_try(number);
            let spec = &mut variant.options.spec;
            // Nodes that others use get only the load that was asked for.
            if !runner.has_shared_nodes() {
                spec.keys =
                    Some((spec.keys.unwrap_or((spec.clients / 5).max(2)) * keys).min(10_000));
                spec.mix.0 = spec.mix.0.saturating_mul(reads);
            }
            let case = variant.spec().ok()?;
            let mut repeated = match decides_verdict {
                true => runner.repeat_to_the_end(&case).ok()?,
                false => runner.repeat(&case, &|| false).ok()?,
            };
            let decided =
                repeated.symptoms().into_iter().find(|it| stale.covers(it) || lost.covers(it))?;
            repeated.focus_on(&decided).then_some(repeated)
        },
    )
}
