//! Faults that need to know the leader: they count only if they reached it.
//!
//! | the system | in a group, such as `mixed` | named by `--faults` |
//! |---|---|---|
//! | a user's that has no way to find its leader | left out, and listed as not tested | refused |
//! | any other | not observed if it found no leader | `unknown` if none of that name did |

use crate::backends::not_injected;
use crate::{TestCase, stands_for};
use checkers_core::reason::Reason;
use harness_config::exit::Failure;
use nemesis::catalogue::Entry;
use reports::Warnings;

/// Removes the faults that need a leader from a request whose system never reports one, and says
/// what was left out.
pub fn leave_out(case: &mut TestCase) -> Result<Warnings, Failure> {
    let mut said = Warnings::default();
    if !case.target.system.is_a_program() || case.finds_leader() {
        return Ok(said);
    }
    let (left_out, kept): (Vec<&'static Entry>, Vec<&'static Entry>) =
        case.faults.iter().partition(|entry| entry.needs_leader());
    if left_out.is_empty() {
        return Ok(said);
    }
    let mut named = case.missing_claims(|entry| !entry.needs_leader());
    named.retain(|name| left_out.iter().any(|entry| stands_for(name, entry)));
    let why = format!("the leader of {} is not known", case.target.name);
    if !named.is_empty() && !case.spec.allow_missing_faults {
        let text = format!(
            "--faults {} is not supported: {why}, so it would hit a random node\nadd [leader] \
             (docs/reference/system-file.md), or use a fault such as kill-one\n\
             to continue without it: \
             --allow-missing-faults",
            named.join(",")
        );
        return Err(if kept.is_empty() { Failure::Nothing(text) } else { Failure::SetUp(text) });
    }
    let names: Vec<&str> = left_out.iter().map(|entry| entry.name).collect();
    let text = not_injected(&why, &names);
    let add = if named.is_empty() { Warnings::not_tested } else { Warnings::warn };
    // Nobody expects a service to have a leader.
    let is_expected = named.is_empty() && case.is_service();
    add(&mut said, Reason::NoLeader, (!is_expected).then_some(text));
    case.faults = kept;
    Ok(said)
}
