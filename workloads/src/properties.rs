//! What the harness has to know about a workload. The released [`Workload`] cannot have more
//! fields, so this is the only file that tells workloads apart.

use crate::workload::Workload;
use crate::{read_back, submissions, user_operations};
use checkers::final_state::DataModel;
use targets_bundled::catalogue::Interface;

#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Properties {
    /// What its final reads are checked against; nothing if it has its own check for losses.
    pub data_model: Option<DataModel>,
    /// Its claim as a sentence about `{target}`, if it has no consistency model.
    pub claim: Option<&'static str>,
    /// Why its history cannot be continued from an earlier state of the disks.
    pub why_not_rewindable: Option<&'static str>,
    /// Whether it deletes, scans and writes batches, which the checker `ranges` understands.
    pub has_scans: bool,
    /// Whether clients follow streams of changes, so that a stale node may go unnoticed.
    pub has_subscriptions: bool,
    /// Whether a client has to stay with its node.
    pub has_sessions: bool,
    /// Whether the user's commands do the work, and choose their own nodes.
    pub runs_test_commands: bool,
    /// Whether its operations come from `[workload]`.
    pub has_user_operations: bool,
    /// Whether it submits unique values, whose effects are listed.
    pub submits_values: bool,
    /// Whether a definite failure is a proper answer, as for a lock that is taken.
    pub accepts_refusals: bool,
    /// Whether a conflict may be final, as for a seat that is taken.
    pub has_lasting_conflicts: bool,
    /// Whether a healthy system refuses a varying share of its operations, as it does transfers
    /// without funds. That share then says nothing about recovery.
    pub has_varying_refusals: bool,
}

impl Workload {
    #[doc(hidden)]
    pub fn properties(&self) -> Properties {
        let of_interface = Properties {
            data_model: read_back::data_model(self.interface),
            has_sessions: matches!(
                self.interface,
                Interface::Lock | Interface::Topic | Interface::Commands
            ),
            accepts_refusals: matches!(self.interface, Interface::Lock | Interface::Commands),
            has_varying_refusals: matches!(
                self.interface,
                Interface::Bank | Interface::Lock | Interface::Commit | Interface::Topic
            ),
            ..Properties::default()
        };
        if self.uses_ranges() {
            Properties { has_scans: true, ..of_interface }
        } else if self.uses_revisions() {
            Properties {
                data_model: None,
                why_not_rewindable: Some("revisions and leases differ after a rewind"),
                has_subscriptions: true,
                has_sessions: true,
                has_varying_refusals: true,
                ..of_interface
            }
        } else if user_operations::are_used_by(self) {
            Properties {
                claim: Some("{target} passes its own checker"),
                has_user_operations: true,
                has_lasting_conflicts: true,
                has_varying_refusals: true,
                ..of_interface
            }
        } else if submissions::are_used_by(self) {
            Properties {
                claim: Some("the requests to {target} have the expected effects"),
                submits_values: true,
                accepts_refusals: false,
                ..of_interface
            }
        } else if self.interface == Interface::Commands {
            Properties {
                claim: Some("{target} passes its own test commands"),
                runs_test_commands: true,
                ..of_interface
            }
        } else {
            of_interface
        }
    }
}
