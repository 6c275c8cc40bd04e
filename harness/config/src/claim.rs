//! What can be claimed of an interface, and so be held against a run.

use crate::terminal::suggest;
use checkers::consistency::Consistency;
use checkers_transactions::lattice::{self, Model};
use targets_systems::catalogue::Interface;
use workloads::eventual::EVENTUAL;

/// The consistency model of this name; the strongest that the interface knows if nothing is said.
///
/// # Errors
/// Nobody can judge that, in words for people.
pub fn known(interface: Interface, claimed: Option<&str>) -> Result<&'static str, String> {
    let known: Vec<&'static str> = match interface {
        Interface::Kv => {
            let weaker = Consistency::ALL.iter().map(|(name, _)| *name);
            ["linearizable"].into_iter().chain(weaker).chain([EVENTUAL]).collect()
        }
        Interface::Txn => {
            let judged = Model::ALL.iter().filter(|model| lattice::is_judged(**model));
            ["strict-serializable"].into_iter().chain(judged.map(|model| model.name())).collect()
        }
        Interface::Set | Interface::Counter | Interface::Log => vec!["linearizable", EVENTUAL],
        Interface::Lock => vec!["mutual-exclusion", "fenced", "versioned"],
        Interface::Bank => vec!["serializable", EVENTUAL],
        Interface::Commit => vec!["atomic"],
        Interface::Topic => vec!["exactly-once"],
        Interface::Broadcast => vec![EVENTUAL],
        Interface::Commands => vec!["as-tested"],
        _ => vec!["linearizable"],
    };
    let Some(claimed) = claimed else { return Ok(known[0]) };
    known.iter().copied().find(|name| *name == claimed).ok_or_else(|| {
        suggest::unknown("claim", claimed, known.iter().copied(), "tribunal list consistency")
    })
}

#[cfg(test)]
mod tests {
    use super::known;
    use targets_systems::catalogue::Interface;

    #[test]
    fn a_claim_is_one_that_somebody_can_judge() {
        assert_eq!(known(Interface::Kv, None), Ok("linearizable"));
        assert_eq!(known(Interface::Kv, Some("sequential")), Ok("sequential"));
        let said = known(Interface::Kv, Some("linearisable")).unwrap_err();
        assert!(said.contains("did you mean \"linearizable\"?"), "{said}");
        assert!(known(Interface::Set, Some("causal")).is_err());
    }
}
