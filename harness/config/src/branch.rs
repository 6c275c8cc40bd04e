//! `--branch TIME:SEED[:STEPS]`: the instant from which a simulated run takes another course.

use super::values::duration;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    /// Since the main phase began.
    pub at_ms: u64,
    /// Without one, only the faults change.
    pub seed: Option<u64>,
    pub faults: LaterFaults,
}

/// What becomes of the faults that have not begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LaterFaults {
    Kept,
    Dropped,
    Steps(String),
}

#[derive(Debug, thiserror::Error)]
#[error("expected TIME:SEED, TIME:SEED:none or TIME:SEED:STEPS, such as 8.4s:7")]
pub struct BranchSyntax;

impl FromStr for Branch {
    type Err = BranchSyntax;

    fn from_str(text: &str) -> Result<Self, BranchSyntax> {
        let mut parts = text.splitn(3, ':').map(str::trim);
        let at = parts.next().and_then(|it| duration(it).ok()).ok_or(BranchSyntax)?;
        let seed = match parts.next().ok_or(BranchSyntax)? {
            "same" => None,
            digits => Some(digits.parse().or(Err(BranchSyntax))?),
        };
        let faults = match parts.next() {
            None => LaterFaults::Kept,
            Some("none") => LaterFaults::Dropped,
            Some(steps) => LaterFaults::Steps(steps.to_owned()),
        };
        Ok(Self { at_ms: ((at.as_micros() + 500) / 1000) as u64, seed, faults })
    }
}

impl fmt::Display for Branch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}ms:{}", self.at_ms, self.seed.map_or("same".to_owned(), |it| it.to_string()))?;
        match &self.faults {
            LaterFaults::Kept => Ok(()),
            LaterFaults::Dropped => f.write_str(":none"),
            LaterFaults::Steps(steps) => write!(f, ":{steps}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Branch;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn what_is_accepted_is_printed_with_the_same_meaning(
            text in "[0-9.]{0,5}(ms|s|é)?:(same|[0-9]{0,21})(:none|:[a-z:; é]{0,9})?",
        ) {
            if let Ok(branch) = text.parse::<Branch>() {
                prop_assert_eq!(branch.to_string().parse().ok(), Some(branch));
            }
        }
    }
}
