//! A share of a hunt's cases, for machines that hunt side by side.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// The most shards of a hunt or a suite.
const PARTS_MAX: u64 = 10_000;

/// A part of all cases: of `of` parts the one with this number, from zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Unchecked")]
pub struct Shard {
    /// Which part, from zero.
    pub part: u64,
    /// How many parts there are.
    pub of: u64,
}

/// A shard as a file or a flag gives it.
#[derive(Deserialize)]
struct Unchecked {
    part: u64,
    of: u64,
}

#[derive(Debug, thiserror::Error)]
#[error("expected PART/PARTS with 1 <= PART <= PARTS <= {PARTS_MAX}, such as 3/8, for a shard")]
struct InvalidShard;

impl TryFrom<Unchecked> for Shard {
    type Error = InvalidShard;

    fn try_from(Unchecked { part, of }: Unchecked) -> Result<Self, InvalidShard> {
        (part < of && of <= PARTS_MAX).then_some(Self { part, of }).ok_or(InvalidShard)
    }
}

impl Shard {
    /// The shards that are needed to complete these.
    pub fn missing(present: impl Iterator<Item = Self>) -> std::vec::IntoIter<Self> {
        let present: BTreeSet<(u64, u64)> = present.map(|shard| (shard.of, shard.part)).collect();
        let counts: BTreeSet<u64> = present.iter().map(|(of, _)| *of).collect();
        let all = counts.into_iter().flat_map(|of| (0..of).map(move |part| Self { part, of }));
        Vec::from_iter(all.filter(|shard| !present.contains(&(shard.of, shard.part)))).into_iter()
    }

    /// Everything.
    pub const ALL: Self = Self { part: 0, of: 1 };

    /// The number of the case at this position of the shard.
    pub fn index(self, position: u64) -> u64 {
        self.part + position * self.of
    }

    /// How many of the first `cases` cases belong to the shard.
    pub fn share(self, cases: u64) -> u64 {
        cases.saturating_sub(self.part).div_ceil(self.of)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.part + 1, self.of)
    }
}

impl FromStr for Shard {
    type Err = String;

    /// `3/8`: the third of eight.
    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.split_once('/').and_then(|(part, of)| {
            let (part, of): (u64, u64) = (part.parse().ok()?, of.parse().ok()?);
            Self::try_from(Unchecked { part: part.checked_sub(1)?, of }).ok()
        });
        parts.ok_or_else(|| InvalidShard.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::Shard;
    use serde_json::{from_value, json};

    #[test]
    fn shards_are_read_as_people_write_them() {
        assert_eq!("3/8".parse(), Ok(Shard { part: 2, of: 8 }));
        assert_eq!("1/1".parse(), Ok(Shard::ALL));
        for bad in ["0/8", "9/8", "3", "3/0", "a/b", "-1/2", "3/8/1", "1/99999"] {
            let error = bad.parse::<Shard>().expect_err(bad);
            assert!(error.contains("such as 3/8"), "{error}");
        }
        assert_eq!([0, 1, 2].map(|part| Shard { part, of: 3 }.share(10)), [4, 3, 3]);
    }

    #[test]
    fn a_stored_shard_has_the_limits_of_the_flag() {
        for (part, of, is_valid) in
            [(9_999, 10_000, true), (0, 10_001, false), (0, 0, false), (3, 3, false)]
        {
            assert_eq!(from_value::<Shard>(json!({ "part": part, "of": of })).is_ok(), is_valid);
            assert_eq!(format!("{}/{of}", part + 1).parse::<Shard>().is_ok(), is_valid);
        }
    }
}
