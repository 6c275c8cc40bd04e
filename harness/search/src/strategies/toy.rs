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
    use super::{CaseDraft, PartialSpec};
    use crate::exit::Ending;
    use crate::hunt::Hunt;
    use crate::journal::{Journal, Subject};
    use crate::runner::Runner;
    use crate::terminal::{self, progress::Progress};

    #[test]
    fn a_toy_strategy_learns_from_observations_and_is_resumed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        let draft =
            CaseDraft::parse("raft --on sim --bug no-fsync --faults none".split(' ')).unwrap();
        let base = draft.clone().resolve().unwrap();
        let subject = Subject {
            system: "raft".to_owned(),
            flags: Vec::new(),
            checksum: 0,
            shard: "1/1".parse().unwrap(),
            build: None,
        };
        Journal::new(subject, 1).write(path).unwrap();
        let resume = |cases_max| {
            let given = PartialSpec::default();
            let hunt = Hunt {
                strategy: &*crate::strategies::create(Some("toy"), &draft, &base, &given).unwrap(),
                runner: &Runner::new(path.to_owned(), &base.environment, Some(1), &|| false),
                cases_max,
                stops_on_violation: true,
                known_cases: &[],
                store: Some(path),
                corpus: None,
            };
            let progress = Progress::new(terminal::Progress::None);
            let (journal, failure) = hunt.run(Journal::read(path).unwrap(), progress, &|_| ());
            assert!(failure.is_none(), "{failure:?}");
            journal.write(path).unwrap();
            (journal.conclude(false).unwrap(), Vec::from_iter(journal.tally.faults.into_keys()))
        };
        assert_eq!(resume(2), (Ending::Valid, vec![]));
        assert_eq!(resume(50), (Ending::Invalid, vec!["kill-all".to_owned()]));
    }
}
