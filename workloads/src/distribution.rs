//! How often each of the active keys is chosen.

use crate::workload::{Settings, SettingsError, WorkloadOption};
use targets_core::seed::Stream;

#[derive(Clone, Debug)]
pub(crate) enum KeyDistribution {
    Uniform {
        keys: u32,
    },
    /// The running totals of the keys' weights. Integers keep a seed portable.
    Weighted(Vec<u64>),
}

impl KeyDistribution {
    pub(crate) fn of(settings: &Settings, keys: u32) -> Result<Self, SettingsError> {
        let WorkloadOption { name, default, takes, .. } = WorkloadOption::DISTRIBUTION;
        let weight: fn(u64, u64) -> u64 = match settings.option(name).unwrap_or(default) {
            "uniform" => return Ok(Self::Uniform { keys }),
            "zipf" => |rank, _| (1 << 32) / rank,
            "hotspot" => |rank, keys| if rank == 1 { 9 * (keys - 1).max(1) } else { 1 },
            _ => return Err(SettingsError::Option { name, expected: takes }),
        };
        let totals = (1..=keys.into()).scan(0, |total, rank| {
            *total += weight(rank, keys.into());
            Some(*total)
        });
        Ok(Self::Weighted(totals.collect()))
    }

    pub(crate) fn draw(&self, stream: &mut Stream) -> usize {
        match self {
            Self::Uniform { keys } => stream.below((*keys).into()) as usize,
            Self::Weighted(totals) => {
                let point = stream.below(totals[totals.len() - 1]);
                totals.partition_point(|total| *total <= point)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{KeyDistribution, Settings};

    #[test]
    fn keys_get_their_documented_shares() {
        for (name, percentages) in
            [("uniform", [25; 4]), ("zipf", [48, 24, 16, 12]), ("hotspot", [90, 3, 3, 3])]
        {
            let settings =
                Settings { options: vec![("distribution", name.into())], ..Settings::default() };
            let (keys, mut counts) = (KeyDistribution::of(&settings, 4).unwrap(), [0_u32; 4]);
            let mut stream = targets_core::seed::Seed(1).stream(name);
            (0..100_000).for_each(|_| counts[keys.draw(&mut stream)] += 1);
            let is_close = |(count, percent): (&u32, u32)| count.abs_diff(1000 * percent) < 1000;
            assert!(counts.iter().zip(percentages).all(is_close), "{name}: {counts:?}");
        }
    }
}
