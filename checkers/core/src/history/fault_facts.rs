//! The part of a fault's evidence by which checks decide. The rest of it is only shown.

use crate::reason::Reason;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::ops::Not;

/// Fields of [`super::notes::FaultNote::seen`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FaultFacts {
    /// Why the fault had no effect.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
    /// An earlier confirmation is withdrawn: the fault did not reach the system.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Not::not")]
    pub refuted: bool,
    /// A leader fault hit a random node, because no leader was known.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Not::not")]
    pub missed_leader: bool,
    /// The cluster had nothing for the fault, such as a leader.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Not::not")]
    pub left_out: bool,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub system_packets: Option<SystemPackets>,
    /// The nodes that did not become ready after the undo. Nothing if that was not looked at.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub not_serving: Option<Vec<String>>,
    /// Whether what is left after the undo can keep the system from serving.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub hinders: Option<bool>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Not::not")]
    pub keeps_crashing: bool,
    /// The operator's command has failed, which may be mistyped. Nothing if all nodes serve.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub restart_command_failed: Option<bool>,
    /// How long the fault lasted until its undo began.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub held_ms: Option<u64>,
    /// How much later than planned it ended.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub late_ms: Option<u64>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub waited_for: Option<Delay>,
}

/// The packets of the system on the links of a fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SystemPackets {
    pub all: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub between_nodes: Option<u64>,
}

/// What made a fault end late.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Delay {
    #[serde(rename = "an earlier step")]
    EarlierStep,
    #[serde(rename = "its undo")]
    Undo,
}

impl FaultFacts {
    pub fn of(seen: &Value) -> Self {
        seen.as_object().and_then(|fields| Self::deserialize(fields).ok()).unwrap_or_default()
    }

    /// Those of a fault whose confirmation is withdrawn.
    pub fn refutation(reason: Reason) -> Self {
        Self { refuted: true, reason: Some(reason), ..Self::default() }
    }

    /// Those of a fault for which the cluster had nothing.
    pub fn omission(reason: Reason) -> Self {
        Self { left_out: true, reason: Some(reason), ..Self::default() }
    }

    /// Whether the system is known to have sent nothing over the fault's links.
    pub fn had_no_traffic(&self) -> bool {
        self.system_packets.is_some_and(|packets| packets.all == 0)
    }

    /// Evidence that has nothing else.
    pub fn to_evidence(&self) -> Value {
        serde_json::json!(self)
    }

    /// Adds the facts that are set to other evidence, unless that is a bare value.
    pub fn add_to(&self, seen: &mut Value) {
        if let Value::Object(facts) = self.to_evidence()
            && (seen.is_object() || seen.is_null())
        {
            facts.into_iter().for_each(|(name, fact)| seen[name] = fact);
        }
    }
}

/// The same object holds evidence under the names of nodes and of users' own fields. One that has
/// the name of a fact must not hide the other facts.
fn or_default<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(T::deserialize(Value::deserialize(deserializer)?).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::{FaultFacts, Reason};
    use serde_json::json;

    #[test]
    fn facts_are_read_beside_evidence_that_has_the_name_of_another_fact() {
        let mut seen = json!({ "hinders": { "seen": "gone" }, "n1": 3 });
        let facts = FaultFacts::refutation(Reason::CutBypassed);
        facts.add_to(&mut seen);
        assert_eq!(FaultFacts::of(&seen), facts);
        assert_eq!(seen["n1"], 3);
    }
}
