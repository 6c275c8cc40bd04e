//! `tribunal node`: one node of a bundled target, as the controller starts it.

use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::output::tell;
use std::path::Path;
use std::process::ExitCode;
use targets_core::node::{DISK_COMES, HAS_CLOCK_FAULTS, NodeConfig, NodeError, await_disk};
use targets_linux::clock::report_calls;

/// Runs a node until it is killed or cannot go on.
pub(super) fn node(file: &Path) -> ExitCode {
    targets_code::protocol::await_tracer_if_asked();
    match serve(file) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tell(&format!("tribunal node: {error}"));
            ExitCode::FAILURE
        }
    }
}

fn serve(file: &Path) -> Result<(), NodeError> {
    await_disk(file)?;
    let is_set = |variable| std::env::var_os(variable).is_some();
    report_calls(is_set(DISK_COMES), is_set(HAS_CLOCK_FAULTS));
    let config = NodeConfig::read(file)?;
    let refuse = |reason: String| NodeError::Config { path: file.to_owned(), reason };
    if config.protocol == targets_system_file::PROTOCOL {
        return targets_system_file::run(file, &config);
    }
    match SystemUnderTest::find(&config.protocol) {
        Ok(found) => found.target.system.run(file, config),
        Err(unknown) => Err(refuse(unknown.to_string())),
    }
}
