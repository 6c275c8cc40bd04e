//! The first words with a system of somebody's own: a port that is open does not mean that a node
//! answers.

pub use targets_system_file::greeting::look;

use crate::test_data::FIRST_KEY;
use checkers_core::history::Op;
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::log_excerpts::log_end;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use targets_core::fresh_keys::with_keys_from;
use targets_core::remote_client::ClientOptions;
use targets_core::system::ClientSeat;
use targets_system_file::greeting::await_answers_to;

/// A request that changes nothing. In a cluster that outlives the run, key 0 may be somebody
/// else's.
pub fn first_read(case: &TestCase) -> Option<Op> {
    let interface = case.client_interface();
    let read = look(interface)?;
    Some(if case.outlives_run() { with_keys_from(*FIRST_KEY, interface, &read) } else { read })
}

/// Asks until every node has answered something, and one of them what was asked: others may not
/// lead. Must run in the clients' network.
///
/// # Errors
/// The node that does not, with what came instead.
pub fn greet(
    case: &TestCase,
    addresses: &Arc<[SocketAddr]>,
    log: &Path,
    interrupted: &dyn Fn() -> bool,
) -> Result<(), Failure> {
    let interface = case.client_interface();
    let Some(op) = first_read(case) else { return Ok(()) };
    let options = ClientOptions { op_timeout: case.spec.op_timeout, ..Default::default() };
    let seat = ClientSeat { interface, addresses, options, log, tap: None };
    let nodes = case.initial_client_nodes();
    let silence = await_answers_to(&op, case.target.system, seat, nodes, Some(interrupted));
    let Some(silence) = silence.map_err(Failure::SetUp)? else {
        return Ok(());
    };
    let hint = match silence.has_no_client && case.spec.compose.is_some() {
        true => {
            Some("client programs run in the container specified by `image` in [system]".to_owned())
        }
        false => log_end(log),
    };
    let hint = hint.map_or_default(|hint| format!("\n{hint}"));
    Err(Failure::SetUp(format!(
        "{}: {}{hint}\nto see its responses: tribunal try {}",
        silence.summary(),
        harmless_sentence(&silence.why),
        harness_config::terminal::shell::quoted(&case.spec.target),
    )))
}
