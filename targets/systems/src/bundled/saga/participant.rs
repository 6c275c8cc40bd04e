//! The participant: does each step once, and undoes what it has done.

use super::state::{Mark, Record, SagaId};
use super::{Bug, Leg, Message, Place, Saga, Style, Surroundings};

impl Saga {
    pub(super) fn on_do(
        &mut self,
        step: &mut Surroundings<'_>,
        (saga, leg): (SagaId, Leg),
        (account, amount): (i64, i64),
        over: u64,
    ) {
        self.state.forget(saga.node, over);
        let is_done_late = self.has(Bug::LateTry) && leg == Leg::Debit;
        if self.state.is_over(saga) && !is_done_late {
            step.reached(Place::LateStepIgnored);
            return;
        }
        let accepted = match self.state.mark(saga, leg) {
            Some((mark, ..)) => {
                let place = match mark {
                    Mark::CalledOff => Place::LateStepIgnored,
                    _ => Place::StepRepeated,
                };
                step.reached(place);
                matches!(mark, Mark::Accepted | Mark::Reserved)
            }
            None => {
                let Some(balance) = self.state.balance(account) else { return };
                let balance = balance + self.state.reserved(account, leg);
                let (fits, change) = match leg {
                    Leg::Debit => (balance >= amount, -amount),
                    Leg::Credit => (balance + amount <= self.config.most(), amount),
                };
                let (mark, change) = match (fits, self.config.style) {
                    (true, Style::Saga) => (Mark::Accepted, change),
                    (true, Style::Tcc) => (Mark::Reserved, change),
                    (false, _) => (Mark::Refused, 0),
                };
                self.write(step, Record::Step(saga, leg, mark, account, change));
                fits
            }
        };
        self.send(step, saga.node, Message::Done { saga, leg, accepted });
    }

    pub(super) fn on_undo(&mut self, step: &mut Surroundings<'_>, saga: SagaId) {
        if self.state.is_over(saga) {
            return;
        }
        match self.state.mark(saga, Leg::Debit) {
            Some((Mark::Accepted, account, change)) => {
                let undone = Record::Step(saga, Leg::Debit, Mark::Undone, account, -change);
                self.write(step, undone);
            }
            Some((Mark::Undone, account, change)) if self.has(Bug::CompensatedTwice) => {
                let again = Record::Step(saga, Leg::Debit, Mark::Undone, account, change);
                self.write(step, again);
            }
            None => {
                step.reached(Place::UndoneBeforeItCame);
                if !self.has(Bug::LateTry) {
                    self.write(step, Record::Step(saga, Leg::Debit, Mark::CalledOff, 0, 0));
                }
            }
            Some(_) => {}
        }
        self.send(step, saga.node, Message::Undone { saga });
    }

    /// What was reserved is done, or free again.
    pub(super) fn on_end(
        &mut self,
        step: &mut Surroundings<'_>,
        (saga, leg): (SagaId, Leg),
        confirmed: bool,
    ) {
        if !self.state.is_over(saga) {
            let done_again = self.has(Bug::ConfirmedTwice);
            let ended = match self.state.mark(saga, leg) {
                Some((Mark::Reserved, account, change)) if confirmed => {
                    Some((Mark::Accepted, account, change))
                }
                Some((Mark::Accepted, ..)) if done_again => self.state.mark(saga, leg),
                // A try that is still on its way must not reserve anything when it comes.
                Some((Mark::Reserved, ..)) | None => Some((Mark::CalledOff, 0, 0)),
                Some(_) => None,
            };
            if let Some((mark, account, change)) = ended {
                self.write(step, Record::Step(saga, leg, mark, account, change));
            }
        }
        self.send(step, saga.node, Message::Ended { saga, leg });
    }
}
