//! The audit steps that end some cases. Pure.

use super::link::{Link, Start, Target};
use super::steps::{Steps, Writer};
use crate::case::TestCase;
use crate::search::symptom::Cause;
use nemesis::registry::Verb;
use nemesis::scenario::Audit;
use targets::seed::Stream;

/// One case in so many gets each step.
const ONE_IN: u64 = 6;

/// On real nodes, a quiet period takes as long as ten cases. The first cases have none.
const REAL_QUIET_ONE_IN: u64 = 40;

impl Writer<'_> {
    /// Adds the audits that the system's claims and the hunt's faults allow.
    pub(super) fn add_audits(
        &self,
        steps: &mut Steps,
        case: &TestCase,
        may_wait: bool,
        mut stream: Stream,
    ) {
        let mut verbs = Vec::from_iter(self.profile.verbs());
        verbs.retain(|it| {
            self.profile.allows_step(it.on_one)
                && !Cause::new(it.word, false).includes_any(self.avoided)
        });
        // A damaged node may stay down, which leaves no quorum if another is away.
        let verb = stream.pick(&verbs).copied().filter(|_| steps.damaged.is_none());
        let mut draw = |audit, one_in| stream.below(one_in) == 0 && case.lacks_for(audit).is_none();
        let mut lines = Vec::new();
        if let Some(verb) = verb.filter(|_| draw(Audit::Quorum { is_optional: true }, ONE_IN)) {
            // First the nodes that the last chain has left away, and then the leader of the time.
            let last_heal = steps.lines.iter().rposition(|line| line == "heal");
            if let Some(wait) =
                last_heal.map(|at| &mut steps.lines[at - 1]).filter(|it| it.starts_with("wait"))
            {
                "audit quorum or skip".clone_into(wait);
            }
            let (fault, target) = (verb.word.to_owned(), Target::LeadersMinority);
            let link = Link { start: Start::Overlap, delay: 0, fault, target, length: 0 };
            let nodes = self.target(&link, false).words(self.roster);
            lines.push(format!("{} {nodes}; audit quorum or skip", verb.word));
        }
        let quiet_one_in = if case.is_simulated() { ONE_IN } else { REAL_QUIET_ONE_IN };
        if may_wait
            && self.has_files
            && self.coverage.cases >= quiet_one_in
            && draw(Audit::Quiet { ms: 0 }, quiet_one_in)
        {
            lines.push("audit quiet".to_owned());
        }
        if verbs.contains(&&Verb::KILL)
            && self.may_hit_most(Verb::KILL.word)
            && draw(Audit::Restart, ONE_IN)
        {
            lines.push("audit restart".to_owned());
        }
        let end = steps.lines.len() - 1;
        steps.lines.splice(end..end, lines);
    }
}
