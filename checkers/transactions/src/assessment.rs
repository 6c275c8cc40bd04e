//! What the stages of the check have established so far. Only the last one makes a result of it.

use checkers_core::reason::Reason;
use checkers_core::verdict::{AnomalyEvidence, Evidence, Judgement, Verdict};

/// The figure that says how a promise is known to be kept.
pub(crate) const PROVED: &str = "proved";
/// The figure that says why nothing was proved.
const NOT_PROVED: &str = "no anomaly found, not proved";

#[derive(Clone, Debug)]
pub struct Assessment {
    pub status: Status,
    pub figures: Vec<(String, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    /// The promise is kept, for this reason.
    Proved(String),
    /// Nothing speaks against the promise, but this stands in the way of a proof.
    NothingFound(String),
    Unknown(Reason, String),
    Broken(Box<AnomalyEvidence>),
}

impl Status {
    pub(crate) fn broken(evidence: AnomalyEvidence) -> Self {
        Self::Broken(Box::new(evidence))
    }

    pub(crate) fn is_proved(&self) -> bool {
        matches!(self, Self::Proved(_))
    }

    pub(crate) fn is_broken(&self) -> bool {
        matches!(self, Self::Broken(_))
    }

    pub(crate) fn into_evidence(self) -> Option<AnomalyEvidence> {
        match self {
            Self::Broken(evidence) => Some(*evidence),
            _ => None,
        }
    }

    pub fn into_verdict(self) -> Verdict {
        match self {
            Self::Proved(_) | Self::NothingFound(_) => Verdict::Valid,
            Self::Unknown(reason, why) => Verdict::unknown(reason, why),
            Self::Broken(evidence) => {
                Verdict::Invalid { evidence: Box::new(Evidence::Anomalies(*evidence)) }
            }
        }
    }
}

impl Assessment {
    /// `notes` are figures that follow the proof.
    pub(crate) fn into_judgement(
        mut self,
        claim: &str,
        notes: Option<(String, String)>,
    ) -> Judgement {
        match &self.status {
            Status::Proved(how) => self.figures.push((PROVED.to_owned(), how.clone())),
            Status::NothingFound(why) => self.figures.push((NOT_PROVED.to_owned(), why.clone())),
            Status::Unknown(..) | Status::Broken(_) => {}
        }
        self.figures.extend(notes);
        Judgement::new(super::CHECKER, claim, self.status.into_verdict(), self.figures)
    }
}
