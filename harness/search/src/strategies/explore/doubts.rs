//! What an attempt without a finding still leaves in doubt. Pure.

use super::{Exploration, State, TRIES_MAX, has_same_order, summary};
use crate::analysis::observation::Observation;
use checkers_core::service::exploration::{AttemptResult, NewEffects, SameFixtures, TestEnd};
use checkers_core::service::listing::Guarantee;
use harness_config::checks::FIXTURE_RECOVERY;

impl Exploration {
    /// The attempt at this position already has the state that its verdict gives it.
    pub(super) fn note_doubts(&mut self, position: usize, observed: &Observation) {
        let result = observed.attempt.clone().unwrap_or_default();
        let AttemptResult { body, test, was_hit, is_hang_forbidden, .. } = &result;
        let effects = observed.new_effects().cloned().unwrap_or_default();
        // Control runs have shown that the number varies, so the attempt did not check it.
        let is_uncounted = observed.case.spec.baseline.as_ref().is_some_and(|it| it.effects == 0);
        if is_uncounted && std::mem::take(&mut self.baseline.effects) > 0 {
            self.limits.push(summary::VARYING_EFFECTS.to_owned());
        }
        let attempt = &mut self.attempts[position];
        (attempt.was_aborted, attempt.outcome) = (result.was_aborted, test.clone());
        attempt.outcome.stack.clear();
        attempt.had_new_fixtures =
            self.baseline.keeps_all_fixtures && body.same_fixtures != Some(SameFixtures::Passed);
        self.runs_failed_without_fault +=
            u64::from(*was_hit == Some(false) && test.end.is_failure());
        self.without_timeout
            .extend(attempt.timeout_scope.clone().filter(|_| test.has_awaited_reply));
        // Without a first hang, the stack is that of a repetition.
        if (test.end == TestEnd::Hung || !test.stack.is_empty()) && *was_hit == Some(true) {
            self.hang.get_or_insert_with(|| (attempt.step.clone(), test.stack.clone()));
            self.baseline.has_hung |= test.end == TestEnd::Hung;
        }
        if body.same_fixtures == Some(SameFixtures::Undecided) {
            self.steps_with_new_fixtures.insert(attempt.step.clone());
        }
        if attempt.state == State::Passed && body.has_begun && !body.has_ended {
            self.steps_without_end.insert(attempt.step.clone());
        }
        if body.has_lost_process {
            // The next try goes on to the other repetitions.
            (attempt.renews_fixtures, attempt.tries) = (true, attempt.tries.saturating_sub(1));
        }

        let is_passed = attempt.state == State::Passed;
        let expected = observed.case.checked_effects().map_or(&[][..], |it| &it.expect);
        let NewEffects { count, order, .. } = &effects;
        if is_passed && observed.has_presumed_error(self.baseline.effects) {
            self.steps_with_presumed_error.insert(attempt.step.clone());
        }
        let has_more_effects = is_passed
            && (1..*count).contains(&self.baseline.effects)
            && !Guarantee::AtLeastOnce.is_sole_count(expected);
        let are_fixtures_stuck = body.has_repeated
            && body.needed_new_fixtures
            && observed.case.checks().enforces(FIXTURE_RECOVERY);
        let final_doubt = (!has_same_order(order, &self.effect_order))
            .then_some(summary::OTHER_ORDER)
            .or(are_fixtures_stuck.then_some(summary::NEW_FIXTURES))
            .filter(|_| is_passed && !has_more_effects);
        if let Some(why) = final_doubt.or(has_more_effects.then_some(summary::MORE_EFFECTS)) {
            attempt.state = State::Inconclusive(why.to_owned());
        }
        let State::Inconclusive(why) = &attempt.state else { return };
        let may_be_loss = test.went_on && effects.is_short();
        // Another try would only wait as long again for the same result.
        let is_final =
            final_doubt.is_some() || *is_hang_forbidden || may_be_loss && test.last_line.is_none();
        // These may be symptoms of an intermittent bug, so a later try that passes is no excuse.
        let is_lasting = has_more_effects
            || body.has_suspect_fixtures
            || body.is_broken_by_abort
            || body.may_be_flaky
            || body.has_lost_process && body.same_fixtures == Some(SameFixtures::Stuck);
        attempt.has_lasting_doubt |= is_lasting;
        if is_final || is_lasting {
            self.gap.get_or_insert_with(|| summary::without_result(&attempt.step, why));
        }
        if is_final {
            attempt.tries = attempt.tries.max(TRIES_MAX);
        } else if let Some(line) = test.last_line.filter(|_| may_be_loss) {
            attempt.state = State::EndedEarly { line, effects: *count, why: why.clone() };
        }
    }
}
