//! How a scenario says what survives a power failure: the words after `keeping`.

use super::DiskModel;
use super::update::{BLOCK_BYTES, Fate, SECTOR_BYTES};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Range;

/// The unsynced updates that survive a power failure: `nothing`, `everything`, `1-3,5[0..512]`,
/// `all but 2`, `state 7` or `random 42`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survivors(pub(super) Choice);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Choice {
    Only(Vec<Listed>),
    AllBut(Vec<Listed>),
    /// One of the distinct states, counted from 1 and cyclically.
    State(u64),
    Random(u64),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Listed {
    pub(super) positions: Range<usize>,
    /// The part of each block, if it is torn.
    pub(super) bytes: Option<Range<u64>>,
}

/// A text that names no [`Survivors`].
#[derive(Debug, thiserror::Error)]
#[error(
    "expected nothing, everything, numbers from 1 such as 1-3,5 or 2[0..512], `all but 2`, \
     `state 7` or `random 42`"
)]
#[non_exhaustive]
pub struct SurvivorsError;

impl Survivors {
    /// Those of [`Environment::power_off`](crate::environment::Environment::power_off).
    pub fn of_seed(torn: Option<u64>) -> Self {
        Self(torn.map_or(Choice::Only(Vec::new()), Choice::Random))
    }

    pub(super) fn of_fates(fates: &[Fate]) -> Self {
        let runs = |is_lost: bool| {
            let mut start = 0;
            let listed = fates.chunk_by(PartialEq::eq).filter_map(|run| {
                let positions = start..start + run.len();
                start = positions.end;
                let bytes =
                    if let Fate::Torn(bytes) = &run[0] { Some(bytes.clone()) } else { None };
                ((run[0] == Fate::Lost) == is_lost).then_some(Listed { positions, bytes })
            });
            listed.collect::<Vec<_>>()
        };
        let (kept, lost) = (runs(false), runs(true));
        let is_torn = kept.iter().any(|listed| listed.bytes.is_some());
        Self(if lost.len() < kept.len() && !is_torn {
            Choice::AllBut(lost)
        } else {
            Choice::Only(kept)
        })
    }

    /// The first model that can tear blocks as it says.
    pub fn required_model(&self) -> DiskModel {
        let Choice::Only(listed) = &self.0 else { return DiskModel::Ext4 };
        let model = |bytes: &Range<u64>| match (bytes.start | bytes.end) % SECTOR_BYTES {
            0 => DiskModel::Posix,
            _ => DiskModel::Bytes,
        };
        listed.iter().flat_map(|it| &it.bytes).map(model).max().unwrap_or_default()
    }
}

impl Listed {
    fn parse(word: &str) -> Option<Self> {
        let (numbers, bytes) = match word.split_once('[') {
            Some((numbers, rest)) => {
                let (start, end) = rest.strip_suffix(']')?.split_once("..")?;
                (numbers, Some(start.parse().ok()?..end.parse().ok()?))
            }
            None => (word, None),
        };
        let (first, last) = numbers.split_once('-').unwrap_or((numbers, numbers));
        let positions = first.parse::<usize>().ok()?.checked_sub(1)?..last.parse().ok()?;
        let fits = |bytes: &Range<u64>| !bytes.is_empty() && bytes.end <= BLOCK_BYTES;
        (!positions.is_empty() && bytes.iter().all(fits)).then_some(Self { positions, bytes })
    }
}

impl std::str::FromStr for Survivors {
    type Err = SurvivorsError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let words = text.split(|c: char| c == ',' || c.is_whitespace()).filter(|it| !it.is_empty());
        let list = |words: &[&str]| {
            let listed: Option<Vec<_>> = words.iter().map(|word| Listed::parse(word)).collect();
            listed.filter(|listed| !listed.is_empty())
        };
        let choice = match &words.collect::<Vec<_>>()[..] {
            ["nothing"] => Some(Choice::Only(Vec::new())),
            ["everything"] => Some(Choice::AllBut(Vec::new())),
            ["state", number] => number.parse().ok().filter(|it| *it > 0).map(Choice::State),
            ["random", seed] => seed.parse().ok().map(Choice::Random),
            ["all", "but", lost @ ..] if !text.contains('[') => list(lost).map(Choice::AllBut),
            kept => list(kept).map(Choice::Only),
        };
        choice.map(Self).ok_or(SurvivorsError)
    }
}

impl fmt::Display for Listed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.positions.start + 1)?;
        if self.positions.len() > 1 {
            write!(f, "-{}", self.positions.end)?;
        }
        self.bytes.iter().try_for_each(|bytes| write!(f, "[{bytes:?}]"))
    }
}

impl fmt::Display for Survivors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |it: &[Listed]| Vec::from_iter(it.iter().map(Listed::to_string)).join(",");
        match &self.0 {
            Choice::Only(kept) if kept.is_empty() => f.write_str("nothing"),
            Choice::AllBut(lost) if lost.is_empty() => f.write_str("everything"),
            Choice::Only(kept) => f.write_str(&list(kept)),
            Choice::AllBut(lost) => write!(f, "all but {}", list(lost)),
            Choice::State(number) => write!(f, "state {number}"),
            Choice::Random(seed) => write!(f, "random {seed}"),
        }
    }
}
