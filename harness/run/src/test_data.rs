//! The data of a run in a system that outlives it: keys that no other run has, and their removal.

use checkers_core::history::{Datum, EventType, History, Op, Outcome};
use harness_case::TestCase;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};
use targets_bundled::catalogue::Interface;
use targets_clients::drivers::REMOVE;
use targets_core::client::Client;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::system::ClientSeat;

/// What the history's key 0 is in the system. A process has one real run, and no run has so many
/// keys that the next one, which begins later, could meet them.
pub static FIRST_KEY: LazyLock<i64> = LazyLock::new(|| jiff::Timestamp::now().as_microsecond());

/// The removal is given up when no key could be removed for so long.
const PATIENCE: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
enum RemovalError {
    #[error("this kind of client cannot delete")]
    Unsupported,
    #[error("{0}")]
    Failed(String),
}

/// Lets a workload submit values that no earlier run has used, unless the user has chosen them.
pub(crate) fn use_fresh_values(case: &mut TestCase) {
    if case.workload.submits_values {
        case.workload_options
            .insert(0, (workloads::submissions::FIRST_VALUE, FIRST_KEY.to_string()));
    }
}

/// Removes the data of a valid run. Otherwise it gives a note that says where they are.
pub(crate) fn remove_if(
    is_valid: bool,
    case: &TestCase,
    history: &History,
    addresses: &Arc<[SocketAddr]>,
    log: &Path,
) -> Option<String> {
    let why = match is_valid && !case.spec.keep_data {
        true => remove(case, history, addresses, log).err()?.to_string(),
        false => "they are removed only after a valid run without --keep-data".to_owned(),
    };
    let why = harness_config::terminal::screen::harmless_sentence(&why);
    Some(format!("the keys of this run, from {} on, stay in the service: {why}", *FIRST_KEY))
}

/// Each key is tried on one node after the other, as only some accept writes.
fn remove(
    case: &TestCase,
    history: &History,
    addresses: &Arc<[SocketAddr]>,
    log: &Path,
) -> Result<(), RemovalError> {
    let file = case.description().map(|config| config.description);
    if !file.is_some_and(|file| file.driver().is_ok_and(|driver| driver.removes_keys(&file.client)))
    {
        return Err(RemovalError::Unsupported);
    }
    let interface = case.workload.interface;
    let mut keys = BTreeSet::new();
    for event in history.events().iter().filter(|event| event.kind == EventType::Invoke) {
        let named = interface.keys(
            event.key.and_then(|key| history.text(key).parse().ok()),
            &history.datum(event.value).to_json(),
        );
        keys.extend(named.into_iter().map(|key| Some(*FIRST_KEY + key)));
    }
    keys.extend((interface == Interface::Bank).then_some(None));
    keys.extend((interface == Interface::Ids).then_some(Some(*FIRST_KEY)));
    let seat =
        ClientSeat { interface, addresses, options: ClientOptions::default(), log, tap: None };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| RemovalError::Failed(error.to_string()))?.block_on(async {
        let mut clients = case.target.system.clients(&seat, 1).map_err(RemovalError::Failed)?;
        let mut node = 0;
        for key in keys {
            let (op, began) = (Op { f: REMOVE, key, value: Datum::Nil }, Instant::now());
            while let Outcome::Fail(why) | Outcome::Info(why) =
                clients[0].invoke(NodeId(node), &op).await
            {
                if began.elapsed() > PATIENCE {
                    return Err(RemovalError::Failed(
                        targets_core::secrets::mask_error(&why).into_owned(),
                    ));
                }
                node = (node + 1) % case.client_nodes();
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        }
        Ok(())
    })
}
