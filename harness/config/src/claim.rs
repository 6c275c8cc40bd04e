//! What can be claimed of an interface, and so be held against a run.

use crate::terminal::suggest;
use checkers::consistency::Consistency;
use checkers::invariants::DeliveryClaim;
use checkers_transactions::lattice::{self, Model};
use targets_bundled::catalogue::Interface;
use workloads::eventual::EVENTUAL;

/// The consistency model of this name; the strongest that the interface knows if nothing is said.
///
/// # Errors
/// Nobody can judge that, in words for people.
pub fn known(interface: Interface, claimed: Option<&str>) -> Result<&'static str, String> {
    let known = of_interface(interface);
    let Some(claimed) = claimed else { return Ok(known[0]) };
    known.iter().copied().find(|name| *name == claimed).ok_or_else(|| {
        suggest::unknown("claim", claimed, known.iter().copied(), "tribunal list consistency")
    })
}

/// The claims that may hold although this one does not, the strongest first.
pub fn alternatives(interface: Interface, violated: &str) -> Vec<&'static str> {
    let mut claims = match interface {
        // The evidence of an anomaly names them.
        Interface::Txn => return Vec::new(),
        Interface::Lock => {
            return Vec::from_iter(["mutual-exclusion"].into_iter().filter(|it| *it != violated));
        }
        _ => of_interface(interface),
    };
    // A queue that is too weak for one claim about deliveries may keep any other.
    if DeliveryClaim::from_name(violated).is_some() {
        claims.retain(|it| *it != violated && DeliveryClaim::from_name(it).is_some());
        return claims;
    }
    claims.into_iter().skip_while(|it| *it != violated).skip(1).collect()
}

/// The default comes first.
fn of_interface(interface: Interface) -> Vec<&'static str> {
    match interface {
        Interface::Kv => {
            let weaker = Consistency::ALL.iter().map(|(name, _)| *name);
            ["linearizable"].into_iter().chain(weaker).chain([EVENTUAL]).collect()
        }
        Interface::Txn => {
            let judged = Model::ALL.iter().filter(|model| lattice::is_judged(**model));
            ["strict-serializable"].into_iter().chain(judged.map(|model| model.name())).collect()
        }
        Interface::Set | Interface::Counter => vec!["linearizable", EVENTUAL],
        Interface::Queue => ["linearizable"].into_iter().chain(DeliveryClaim::names()).collect(),
        Interface::Log => {
            ["linearizable", EVENTUAL].into_iter().chain(DeliveryClaim::names()).collect()
        }
        Interface::Lock => vec!["mutual-exclusion", "fenced", "versioned"],
        Interface::Bank => vec!["serializable", EVENTUAL],
        Interface::Commit => vec!["atomic"],
        Interface::Topic => vec!["exactly-once"],
        Interface::Broadcast => vec![EVENTUAL],
        Interface::Commands => vec!["as-tested"],
        _ => vec!["linearizable"],
    }
}

#[cfg(test)]
mod tests {
    use super::known;
    use targets_bundled::catalogue::Interface;

    #[test]
    fn a_claim_is_one_that_somebody_can_judge() {
        assert_eq!(known(Interface::Kv, None), Ok("linearizable"));
        assert_eq!(known(Interface::Kv, Some("sequential")), Ok("sequential"));
        let said = known(Interface::Kv, Some("linearisable")).unwrap_err();
        assert!(said.contains("did you mean \"linearizable\"?"), "{said}");
        assert!(known(Interface::Set, Some("causal")).is_err());
    }
}
