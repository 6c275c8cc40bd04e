//! The orchestrator: takes each saga from step to step, and backwards if need be.
//!
//! ```text
//!   Debiting --accepted--> Crediting --accepted--> over: done
//!      |  '--refused--> over            |refused
//!      '--no answer in time----------> Refunding --undone--> over: refused
//!
//!   Trying --both accepted--> Confirming --both ended--> over: done
//!      '--refused, or late--> Cancelling --both ended--> over: refused
//! ```

use super::state::{Phase, Record, SagaId, Transfer};
use super::{Bug, Leg, Message, Place, RETRY_NS, Saga, Style, Surroundings};
use std::collections::BTreeSet;
use targets_core::interfaces::Reply;
use targets_core::protocol::RequestId;

/// The most sagas under way; more are refused.
const SAGAS_MAX: usize = 10_000;

/// What is known of a saga in this life only.
#[derive(Clone, Debug)]
pub(super) struct Running {
    since_ns: u64,
    /// When somebody was last asked for a step.
    asked_ns: u64,
    /// Who waits for it. After a restart, nobody does.
    client: Option<RequestId>,
    /// Which steps have been answered in a phase that asks for both at once.
    answered: BTreeSet<Leg>,
}

impl Running {
    fn new(now_ns: u64, client: Option<RequestId>) -> Self {
        Self { since_ns: now_ns, asked_ns: now_ns, client, answered: BTreeSet::new() }
    }

    /// Whether with this answer all are there.
    fn has_both(&mut self, leg: Leg) -> bool {
        self.answered.insert(leg);
        self.answered.len() == 2
    }
}

impl Saga {
    pub(super) fn begin(
        &mut self,
        step: &mut Surroundings<'_>,
        client: RequestId,
        transfer: Transfer,
    ) {
        let exists = |account: i64| (0..self.config.accounts as i64).contains(&account);
        let refused = if !exists(transfer.from) || !exists(transfer.to) {
            Some("there is no such account")
        } else if transfer.amount <= 0 || transfer.from == transfer.to {
            Some("nothing to move")
        } else {
            (self.running.len() >= SAGAS_MAX).then_some("too many transfers are under way")
        };
        if let Some(why) = refused {
            step.reply(client, Reply::Refused(why.into()));
            return;
        }
        let number = self.state.next();
        self.running.insert(number, Running::new(step.now_ns, Some(client)));
        let phase = match self.config.style {
            Style::Saga => Phase::Debiting,
            Style::Tcc => Phase::Trying,
        };
        self.enter(step, number, transfer, phase);
    }

    /// Goes on with the sagas of the node's former life.
    pub(super) fn resume(&mut self, step: &mut Surroundings<'_>) {
        if self.has(Bug::LeftBehind) {
            return;
        }
        for (number, (what, phase)) in self.state.sagas().clone() {
            self.running.insert(number, Running::new(step.now_ns, None));
            self.go_on(step, number, what, phase);
        }
        if !self.running.is_empty() {
            step.reached(Place::SagaResumed);
        }
    }

    /// A phase begins: it is on disk before anybody hears of it.
    fn enter(&mut self, step: &mut Surroundings<'_>, number: u64, what: Transfer, phase: Phase) {
        self.write(step, Record::Saga(number, what, phase));
        if let Some(running) = self.running.get_mut(&number) {
            running.answered.clear();
        }
        self.go_on(step, number, what, phase);
    }

    /// Asks for the step of a phase, perhaps again.
    fn go_on(&mut self, step: &mut Surroundings<'_>, number: u64, what: Transfer, phase: Phase) {
        if let Some(running) = self.running.get_mut(&number) {
            running.asked_ns = step.now_ns;
        }
        let saga = SagaId { node: self.me, number };
        let Transfer { from, to, amount } = what;
        let over = self.state.over();
        let both = [(Leg::Debit, from), (Leg::Credit, to)];
        let [debit, credit] =
            both.map(|(leg, account)| (account, Message::Do { saga, leg, account, amount, over }));
        let end = |confirmed| {
            both.map(|(leg, account)| (account, Message::End { saga, leg, confirmed })).to_vec()
        };
        let messages = match phase {
            Phase::Debiting => vec![debit],
            Phase::Crediting => vec![credit],
            Phase::Refunding => vec![(from, Message::Undo { saga })],
            Phase::Trying => vec![debit, credit],
            Phase::Confirming => end(true),
            Phase::Cancelling => end(false),
        };
        for (account, message) in messages {
            self.send(step, self.config.owner(account), message);
        }
        if phase == Phase::Refunding && self.has(Bug::ErrorSwallowed) {
            self.end(step, number, Reply::Refused("compensated".into()));
        }
    }

    /// Asks again whoever has not answered. What can be called off is asked for once: it is, if
    /// that takes too long.
    pub(super) fn go_on_with_all(&mut self, step: &mut Surroundings<'_>) {
        let times = self.running.iter().map(|(number, run)| (*number, run.since_ns, run.asked_ns));
        for (number, since_ns, asked_ns) in times.collect::<Vec<_>>() {
            let Some(&(what, phase)) = self.state.sagas().get(&number) else { continue };
            let is_late = step.now_ns >= since_ns + self.config.patience_ns();
            match phase {
                Phase::Debiting if is_late => {
                    step.reached(Place::DebitCalledOff);
                    self.enter(step, number, what, Phase::Refunding);
                }
                Phase::Trying if is_late => self.enter(step, number, what, Phase::Cancelling),
                Phase::Debiting | Phase::Trying => {}
                _ if step.now_ns >= asked_ns + RETRY_NS => self.go_on(step, number, what, phase),
                _ => {}
            }
        }
    }

    pub(super) fn on_done(
        &mut self,
        step: &mut Surroundings<'_>,
        saga: SagaId,
        leg: Leg,
        accepted: bool,
    ) {
        let Some(&(what, phase)) = self.state.sagas().get(&saga.number) else { return };
        match (phase, leg, accepted) {
            (Phase::Debiting, Leg::Debit, true) => {
                self.enter(step, saga.number, what, Phase::Crediting);
            }
            (Phase::Debiting, Leg::Debit, false) => {
                self.end(step, saga.number, Reply::Refused("too little money".into()));
            }
            (Phase::Crediting, Leg::Credit, true) => self.end(step, saga.number, Reply::Done),
            (Phase::Crediting, Leg::Credit, false) => {
                step.reached(Place::Compensated);
                self.enter(step, saga.number, what, Phase::Refunding);
            }
            (Phase::Trying, _, true) => {
                let running = self.running.get_mut(&saga.number);
                if running.is_some_and(|running| running.has_both(leg)) {
                    self.enter(step, saga.number, what, Phase::Confirming);
                }
            }
            (Phase::Trying, _, false) => {
                step.reached(Place::ReservationCancelled);
                self.enter(step, saga.number, what, Phase::Cancelling);
            }
            // It comes twice, or too late.
            _ => {}
        }
    }

    /// What was reserved for a step is done, or free again.
    pub(super) fn on_ended(&mut self, step: &mut Surroundings<'_>, saga: SagaId, leg: Leg) {
        let reply = match self.state.sagas().get(&saga.number) {
            Some((_, Phase::Confirming)) => Reply::Done,
            Some((_, Phase::Cancelling)) => Reply::Refused("cancelled".into()),
            _ => return,
        };
        let one_is_enough = self.has(Bug::ConfirmedByOne) && reply == Reply::Done;
        let running = self.running.get_mut(&saga.number);
        if running.is_some_and(|running| running.has_both(leg) || one_is_enough) {
            self.end(step, saga.number, reply);
        }
    }

    pub(super) fn on_undone(&mut self, step: &mut Surroundings<'_>, saga: SagaId) {
        let phase = self.state.sagas().get(&saga.number).map(|(_, phase)| *phase);
        if phase == Some(Phase::Refunding) {
            self.end(step, saga.number, Reply::Refused("compensated".into()));
        }
    }

    fn end(&mut self, step: &mut Surroundings<'_>, number: u64, reply: Reply) {
        self.write(step, Record::Over(number));
        if let Some(client) = self.running.remove(&number).and_then(|running| running.client) {
            step.reply(client, reply);
        }
    }
}
