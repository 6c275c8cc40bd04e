//! Reads `nodes`, which is a number or a list of numbers.

use serde::{Deserialize, Deserializer, de};

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a number of nodes, or a list such as [3, 5]")]
enum Nodes {
    Fixed(u8),
    Choice(Vec<u8>),
}

/// Reads `nodes` as the default, which is the first of a list.
pub(super) fn default_count<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u8, D::Error> {
    match Nodes::deserialize(deserializer)? {
        Nodes::Fixed(count) => Ok(count),
        Nodes::Choice(counts) => {
            counts.first().copied().ok_or_else(|| de::Error::custom("the list is empty"))
        }
    }
}
