//! The rules of the protocol, message by message. Whole clusters are tried by hunts.

use super::{Bug, Config, Leg, Message, Phase, Record, Saga, SagaId, Style, Timer, Transfer};
use crate::parts::by_hand::{answers, sent, step};
use targets_core::interfaces::bank::BankRequest;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Effect, Input, Protocol, RequestId};

type Effects = Vec<Effect<Saga>>;

/// One of three nodes, each with an account of 100.
fn node(me: u8, bug: Option<Bug>, records: Vec<Record>) -> Saga {
    styled(Style::Saga, me, bug, records)
}

fn styled(style: Style, me: u8, bug: Option<Bug>, records: Vec<Record>) -> Saga {
    let (nodes, accounts, balance) = (3, 3, 100);
    let (patience_ms, checkpoint_every) = (250, 100);
    let config = Config { nodes, accounts, balance, style, patience_ms, checkpoint_every, bug };
    Saga::recover(NodeId(me), config, records)
}

fn hear(node: &mut Saga, message: Message) -> Effects {
    step(node, 1, Input::Message { from: NodeId(0), message })
}

const SAGA: SagaId = SagaId { node: NodeId(0), number: 1 };
const UNDO: Message = Message::Undo { saga: SAGA };

fn debit(amount: i64) -> Message {
    Message::Do { saga: SAGA, leg: Leg::Debit, account: 1, amount, over: 1 }
}

fn done(leg: Leg, accepted: bool) -> Message {
    Message::Done { saga: SAGA, leg, accepted }
}

/// Asks the first node to move money from the second to the third.
fn begin(node: &mut Saga) -> Effects {
    let request = Request::Bank(BankRequest::Transfer { from: 1, to: 2, amount: 30 });
    step(node, 0, Input::Request { id: RequestId(1), request })
}

#[test]
fn a_credit_that_is_refused_is_followed_by_a_refund() {
    let mut orchestrator = node(0, None, Vec::new());
    assert_eq!(sent(&begin(&mut orchestrator)), [(1, debit(30))]);
    let credit = sent(&hear(&mut orchestrator, done(Leg::Debit, true)));
    assert!(matches!(&credit[..], [(2, Message::Do { leg: Leg::Credit, amount: 30, .. })]));
    assert_eq!(sent(&hear(&mut orchestrator, done(Leg::Credit, false))), [(1, UNDO)]);
    let end = answers(&hear(&mut orchestrator, Message::Undone { saga: SAGA }));
    assert_eq!(end, [Reply::Refused("compensated".into())]);
}

#[test]
fn a_refund_is_asked_for_until_it_is_confirmed() {
    let asked_again = |bug| {
        let mut orchestrator = node(0, bug, Vec::new());
        begin(&mut orchestrator);
        hear(&mut orchestrator, done(Leg::Debit, true));
        hear(&mut orchestrator, done(Leg::Credit, false));
        let again = step(&mut orchestrator, 60, Input::Timer(Timer::Tick));
        sent(&again).contains(&(1, UNDO))
    };
    assert!(asked_again(None) && !asked_again(Some(Bug::ErrorSwallowed)));
}

#[test]
fn an_orchestrator_goes_on_after_a_restart() {
    let resumed = |bug| {
        let transfer = Transfer { from: 1, to: 2, amount: 30 };
        let records = vec![Record::Saga(1, transfer, Phase::Crediting)];
        let sent = sent(&step(&mut node(0, bug, records), 0, Input::Start));
        sent.iter().any(|(to, message)| *to == 2 && matches!(message, Message::Do { .. }))
    };
    assert!(resumed(None) && !resumed(Some(Bug::LeftBehind)));
}

#[test]
fn a_step_counts_once_and_is_undone_once_in_whatever_order_that_comes() {
    let left = |bug, messages: &[Message]| {
        let mut participant = node(1, bug, Vec::new());
        for message in messages {
            hear(&mut participant, message.clone());
        }
        participant.state.balance(1).expect("its account")
    };
    assert_eq!(left(None, &[debit(30), debit(30)]), 70);
    assert_eq!(left(None, &[debit(130)]), 100, "there is not so much");
    assert_eq!(left(None, &[debit(30), UNDO, UNDO, debit(30)]), 100);
    assert_eq!(left(Some(Bug::CompensatedTwice), &[debit(30), UNDO, UNDO]), 130);
    assert_eq!(left(None, &[UNDO, debit(30)]), 100);
    assert_eq!(left(Some(Bug::LateTry), &[UNDO, debit(30)]), 70);
    // A later saga of the same orchestrator, after which the first one is forgotten.
    let next = SagaId { node: NodeId(0), number: 2 };
    let next = Message::Do { saga: next, leg: Leg::Debit, account: 1, amount: 1, over: 2 };
    assert_eq!(left(None, &[debit(30), next.clone(), debit(30)]), 69);
}

#[test]
fn both_accounts_reserve_before_anything_is_done() {
    let ended = |leg| Message::Ended { saga: SAGA, leg };
    let end = |leg, confirmed| Message::End { saga: SAGA, leg, confirmed };
    let mut orchestrator = styled(Style::Tcc, 0, None, Vec::new());
    assert_eq!(sent(&begin(&mut orchestrator)).len(), 2);
    assert_eq!(sent(&hear(&mut orchestrator, done(Leg::Credit, true))), []);
    let confirm = sent(&hear(&mut orchestrator, done(Leg::Debit, true)));
    assert_eq!(confirm, [(1, end(Leg::Debit, true)), (2, end(Leg::Credit, true))]);
    assert_eq!(answers(&hear(&mut orchestrator, ended(Leg::Debit))), []);
    assert_eq!(answers(&hear(&mut orchestrator, ended(Leg::Credit))), [Reply::Done]);

    let left = |bug, messages: &[Message]| {
        let mut participant = styled(Style::Tcc, 1, bug, Vec::new());
        for message in messages {
            hear(&mut participant, message.clone());
        }
        let state = &participant.state;
        (state.balance(1).expect("its account"), state.reserved(1, Leg::Debit))
    };
    let (confirm, cancel) = (end(Leg::Debit, true), end(Leg::Debit, false));
    assert_eq!(left(None, &[debit(30)]), (100, -30));
    assert_eq!(left(None, &[debit(30), confirm.clone(), confirm.clone()]), (70, 0));
    assert_eq!(left(Some(Bug::ConfirmedTwice), &[debit(30), confirm.clone(), confirm]), (40, 0));
    assert_eq!(left(None, &[debit(30), cancel.clone()]), (100, 0));
    assert_eq!(left(None, &[cancel, debit(30)]), (100, 0), "it comes late");
}

#[test]
fn what_is_reserved_cannot_be_spent_twice() {
    let mut participant = styled(Style::Tcc, 1, None, Vec::new());
    hear(&mut participant, debit(70));
    let saga = SagaId { node: NodeId(0), number: 2 };
    let next = Message::Do { saga, leg: Leg::Debit, account: 1, amount: 40, over: 1 };
    let refused = Message::Done { saga, leg: Leg::Debit, accepted: false };
    assert_eq!(sent(&hear(&mut participant, next)), [(0, refused)]);
}
