//! The first requests to a user's system: a port that is open does not mean that a node answers.

use checkers_core::client_error::ErrorCode;
use checkers_core::history::{Datum, Op, Outcome};
use std::time::{Duration, Instant};
use targets_core::client::Client;
use targets_core::interfaces::Interface;
use targets_core::interfaces::topic::TopicRequest;
use targets_core::links::NodeId;
use targets_core::secrets::{mask, mask_error};
use targets_core::system::{ClientSeat, System};
use targets_core::tap::Tap;

/// How long a cluster may take until every node answers: a new one has a leader to elect.
const ANSWERS_WITHIN: Duration = Duration::from_secs(30);

const ASK_EVERY: Duration = Duration::from_millis(50);

/// Servers lock an account that keeps sending wrong credentials.
const REJECTION_PAUSE: Duration = Duration::from_secs(2);

/// A node that has not answered as its file says.
#[derive(Debug)]
#[non_exhaustive]
pub struct Silence {
    /// Which.
    pub node: NodeId,
    /// The function that it was asked.
    pub f: &'static str,
    /// The last error, without secrets.
    pub why: String,
    /// Whether the client program could not be started.
    pub has_no_client: bool,
}

impl Silence {
    /// What is wrong with the node, as a clause that [`Self::why`] can follow.
    pub fn summary(&self) -> String {
        let Self { node, f, why, .. } = self;
        match ErrorCode::of(why).is_permanent() {
            _ if ErrorCode::of(why).is_rejection() => {
                format!("{node} is running, but rejects the client's login")
            }
            true => format!("{node} is running, but the client cannot use it"),
            false => format!(
                "{node} is running, but its response to `{f}` does not match the system file"
            ),
        }
    }
}

/// Something to ask that changes nothing; there is not always one.
pub fn look(interface: Interface) -> Option<Op> {
    let (f, key, value) = match interface {
        Interface::Kv | Interface::Set | Interface::Counter | Interface::Lock => {
            ("read", Some(0), Datum::Nil)
        }
        Interface::Bank | Interface::Broadcast => ("read", None, Datum::Nil),
        Interface::Consensus => ("learn", Some(0), Datum::Nil),
        Interface::Log => ("poll", Some(0), Datum::Int(0)),
        Interface::Txn => ("txn", None, Datum::from_json_text("[[\"r\",0,null]]")),
        Interface::Topic => return Some(TopicRequest::Read { key: 0 }.op()),
        Interface::Queue | Interface::Ids | Interface::Commit | Interface::Commands => return None,
    };
    Some(Op { f, key, value })
}

/// Asks the first `nodes` until each has answered something, and one of them what was asked: others
/// may not lead. Must run in the clients' network.
///
/// # Errors
/// No client can be created.
pub fn await_answers(
    system: &dyn System,
    seat: ClientSeat<'_>,
    nodes: u8,
) -> Result<Option<Silence>, String> {
    look(seat.interface).map_or(Ok(None), |op| await_answers_to(&op, system, seat, nodes, None))
}

/// The same with any request. It gives up without an error as soon as the run is `interrupted`.
pub fn await_answers_to(
    op: &Op,
    system: &dyn System,
    seat: ClientSeat<'_>,
    nodes: u8,
    interrupted: Option<&dyn Fn() -> bool>,
) -> Result<Option<Silence>, String> {
    let tap = Tap::default();
    let mut clients = system.clients(&ClientSeat { tap: Some(&tap), ..seat }, 1)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let answers = async {
        let deadline = Instant::now() + ANSWERS_WITHIN;
        let mut silent: Vec<NodeId> = (0..nodes).map(NodeId).collect();
        let mut served = false;
        loop {
            let mut last = None;
            for node in (0..nodes).map(NodeId) {
                let outcome = clients[0].invoke(node, op).await;
                let response = tap.take().pop().map(|(_, response)| response);
                if response.is_some() || matches!(outcome, Outcome::Ok(_)) {
                    silent.retain(|other| *other != node);
                }
                let has_no_client = tap.take_no_client();
                match outcome {
                    Outcome::Ok(_) => served = true,
                    Outcome::Fail(why) if ErrorCode::of(&why) == ErrorCode::MissingKey => {
                        served = true;
                    }
                    Outcome::Fail(why) | Outcome::Info(why) => {
                        // The body usually says what a status does not.
                        let quoted =
                            response.map(|it| format!("answered {:.300}", mask(it.trim())));
                        let why = quoted.filter(|it| it.starts_with(&*why)).map_or(why, Into::into);
                        last = Some((node, why, has_no_client));
                    }
                }
            }
            let (node, why, has_no_client) = last.filter(|_| !(served && silent.is_empty()))?;
            // Neither a certificate nor a password changes by being looked at again.
            if Instant::now() > deadline || ErrorCode::of(&why).is_permanent() || has_no_client {
                return Some(Silence {
                    node: *silent
                        .first()
                        .filter(|_| !ErrorCode::of(&why).is_rejection())
                        .unwrap_or(&node),
                    f: op.f,
                    why: mask_error(&why).into_owned(),
                    has_no_client,
                });
            }
            tokio::time::sleep(if ErrorCode::of(&why).is_rejection() {
                REJECTION_PAUSE
            } else {
                ASK_EVERY
            })
            .await;
        }
    };
    Ok(runtime.map_err(|error| error.to_string())?.block_on(async {
        // Simulated clients get no further timer, which would change their histories.
        let Some(interrupted) = interrupted else { return answers.await };
        tokio::select! {
            silence = answers => silence,
            () = until(interrupted) => None,
        }
    }))
}

/// Waits for a condition that can only be polled.
pub async fn until(condition: &dyn Fn() -> bool) {
    while !condition() {
        tokio::time::sleep(ASK_EVERY).await;
    }
}
