//! A strategy for tests, which shows what one takes: this file and one line of the table.
//!
//! It injects no faults until it has seen two valid cases, and then kills all nodes.

use super::{
    CaseDraft, Cause, Failure, Knowledge, Observation, PartialSpec, Seed, Strategy, TestCase,
};

struct Toy(CaseDraft);

#[expect(clippy::unnecessary_wraps, reason = "the table has this signature")]
pub(super) fn create(
    base: &CaseDraft,
    _: &TestCase,
    _: &PartialSpec,
) -> Result<Option<Box<dyn Strategy>>, Failure> {
    Ok(Some(Box::new(Toy(base.clone()))))
}

impl Strategy for Toy {
    fn propose(
        &self,
        seed: Seed,
        knowledge: &mut Knowledge,
        _: &[Cause],
    ) -> Result<TestCase, Failure> {
        let (mut draft, is_warm) = (self.0.clone(), knowledge.coverage.cases >= 2);
        draft.spec.faults = vec![if is_warm { "kill-all" } else { "none" }.to_owned()];
        draft.spec.seed = Some(seed.0);
        draft.resolve()
    }

    fn observe(&self, observation: &Observation, knowledge: &mut Knowledge) {
        knowledge.coverage.cases += u64::from(!observation.has_failed());
    }
}

#[cfg(test)]
mod tests {
    use crate::cli::invocation::Invocation;
    use crate::search::journal::Journal;
    use std::process::ExitCode;

    #[test]
    fn a_toy_strategy_learns_from_observations_and_is_resumed() {
        let store = tempfile::tempdir().unwrap();
        let hunt = |cases: u32| {
            let line = format!(
                "tribunal hunt raft --strategy toy --bug no-fsync --seed 1 --threads 1 \
                 --seeds {cases} --store {}",
                store.path().display()
            );
            let code = crate::commands::dispatch(
                Invocation::parse_words(line.split(' ')).unwrap().command,
                None,
            );
            let journal = Journal::read(&store.path().join("hunts/raft-1-no-fsync")).unwrap();
            (code, Vec::from_iter(journal.tally.faults.into_keys()))
        };
        assert_eq!(hunt(2), (ExitCode::SUCCESS, vec![]));
        assert_eq!(hunt(50), (ExitCode::FAILURE, vec!["kill-all".to_owned()]));
    }
}
