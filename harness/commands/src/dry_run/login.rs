//! Tests the client's login on an existing service, with a request that changes nothing.

use checkers_core::history::{Datum, Op};
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal::activity::Activity;
use harness_config::terminal::screen::harmless_sentence;
use harness_run::greeting::first_read;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use targets_clients::drivers::VERSION;
use targets_core::remote_client::ClientOptions;
use targets_core::system::ClientSeat;
use targets_system_file::SystemFile;
use targets_system_file::greeting::await_answers_to;

#[derive(Debug, thiserror::Error)]
enum WhyNotTested {
    #[error("a dry run does not connect to the nodes in this environment")]
    Unreachable,
    #[error("it may depend on [cluster.setup], which a dry run does not run")]
    NeedsSetup,
    #[error("this client has no request that is certain to change nothing")]
    NoReadOnlyRequest,
}

/// The result in words; nothing unless the system is an existing service.
///
/// # Errors
/// Those of a run whose first requests fail.
pub(super) fn check(
    case: &TestCase,
    addresses: Option<&Arc<[SocketAddr]>>,
) -> Result<Option<String>, Failure> {
    let file = case.system.configuration.map(|config| &config.description);
    let Some(file) = file.filter(|file| file.runs_already()) else { return Ok(None) };
    let interface = case.client_interface();
    let request = addresses.ok_or(WhyNotTested::Unreachable).and_then(|addresses| {
        read_only_request(file, first_read(case)).map(|request| (addresses, request))
    });
    let (addresses, request) = match request {
        Ok(found) => found,
        Err(why) => return Ok(Some(format!("not tested, because {why}"))),
    };
    let _activity = Activity::begin(case.spec.progress, "testing the client's login");
    let options = ClientOptions { op_timeout: case.spec.op_timeout, ..ClientOptions::default() };
    // Only client programs write a log.
    let seat = ClientSeat { interface, addresses, options, log: Path::new(""), tap: None };
    let silence =
        await_answers_to(&request, case.target.system, seat, case.initial_client_nodes(), None);
    match silence.map_err(Failure::SetUp)? {
        None => Ok(Some("accepted, for a request that changes nothing".to_owned())),
        Some(it) => {
            Err(Failure::SetUp(format!("{}: {}", it.summary(), harmless_sentence(&it.why))))
        }
    }
}

fn read_only_request(file: &SystemFile, read: Option<Op>) -> Result<Op, WhyNotTested> {
    if !file.cluster.setup.is_empty() {
        return Err(WhyNotTested::NeedsSetup);
    }
    let request =
        file.driver().ok().and_then(|driver| match driver.reads_may_write(&file.client) {
            false => read,
            true => {
                driver.finds_version().then_some(Op { f: VERSION, key: None, value: Datum::Nil })
            }
        });
    request.ok_or(WhyNotTested::NoReadOnlyRequest)
}

#[cfg(test)]
mod tests {
    use super::{VERSION, read_only_request};
    use harness_config::system_file::SystemUnderTest;
    use targets_core::interfaces::Interface;
    use targets_system_file::greeting::look;

    #[test]
    fn a_read_that_may_create_something_is_not_sent() {
        let directory = tempfile::tempdir().unwrap();
        let s3 =
            "s3 = 'http://{ip}:9000/test'\nsigv4 = { access-key = 'a', secret-key = '{env:PATH}' }";
        let clients = [
            ("redis = 'redis://{ip}'", Some("read")),
            ("redis = 'redis://{ip}'\n[cluster]\nsetup = 'add-user'", None),
            ("postgres = 'postgres://tester@{ip}/app'", Some(VERSION)),
            ("mysql = 'mysql://tester@{ip}/app'", Some(VERSION)),
            ("program = 'client {ip}'", None),
            (s3, Some("read")),
            (&format!("{s3}\ncreate-bucket = true"), None),
        ];
        for (number, (client, expected)) in clients.into_iter().enumerate() {
            let path = directory.path().join(format!("{number}.toml"));
            let system = "[system]\nname = 'db'\nruns = 'unit:db'\n";
            std::fs::write(&path, format!("{system}[client]\n{client}\n")).unwrap();
            let system = SystemUnderTest::find(path.to_str().unwrap()).unwrap();
            let file = &system.configuration.unwrap().description;
            let request = read_only_request(file, look(Interface::Kv));
            assert_eq!(request.ok().map(|op| op.f), expected, "{client}");
        }
    }
}
