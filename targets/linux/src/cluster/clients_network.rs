//! Where the controller's clients and commands are, so that faults of links reach them.

use super::names::NameFile;
use super::shell::{LocalShell, NodeCommand, NodeShell};
use crate::cluster::CommandError;
use crate::nursery::{self, Nursery};
use nix::sched::{CloneFlags, setns};
use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;

/// The network in which clients live. Threads that enter it open their sockets there.
#[derive(Clone, Debug)]
pub struct ClientsNetwork(pub(super) Option<Arc<OwnedFd>>, pub(super) Option<NameFile>);

impl ClientsNetwork {
    /// The network that this process is in.
    pub const OWN: Self = Self(None, None);

    /// Moves the calling thread there, for good. Sockets that it opened before stay where they are.
    /// Without namespaces there is nowhere to go, and nothing happens.
    ///
    /// # Errors
    /// What setns(2) says; not if the controller is enclosed.
    pub fn enter(&self) -> io::Result<()> {
        // Where mounts are refused, clients still reach nodes by their addresses.
        let _ = self.1.as_ref().map(NameFile::mount);
        match &self.0 {
            Some(namespace) => Ok(setns(namespace, CloneFlags::CLONE_NEWNET)?),
            None => Ok(()),
        }
    }

    /// The same for a thread that starts a program, which then finds its own processes in `/proc`.
    ///
    /// # Errors
    /// As of [`Self::enter`].
    pub fn enter_for_program(&self) -> io::Result<()> {
        if self.0.is_some() && std::process::id() == 1 {
            nursery::mount_own_processes();
        }
        self.enter()
    }

    /// What runs commands there, on the controller's machine.
    pub fn shell(&self) -> Arc<dyn NodeShell> {
        Arc::new(ControllerShell(self.clone()))
    }
}

/// Commands on the controller's machine, in the network of the clients.
#[derive(Debug)]
struct ControllerShell(ClientsNetwork);

impl ControllerShell {
    /// A nursery whose children are in that network.
    fn open_nursery(&self) -> io::Result<Nursery> {
        let (nursery, network) = (Nursery::open()?, self.0.clone());
        nursery.run(move || network.enter_for_program())??;
        Ok(nursery)
    }
}

impl NodeShell for ControllerShell {
    fn run(
        &self,
        command: &NodeCommand,
        cancelled: &dyn Fn() -> bool,
    ) -> (Result<(), CommandError>, String) {
        let nursery = match self.open_nursery() {
            Ok(nursery) => Arc::new(nursery),
            Err(error) => {
                return (
                    Err(CommandError::NotRun(format!("cannot start a command: {error}"))),
                    String::new(),
                );
            }
        };
        let shell = LocalShell {
            directory: command.directory.clone(),
            network: None,
            disk: None,
            memory: None,
            nursery: Arc::downgrade(&nursery),
            environment: Vec::new(),
        };
        shell.run(command, cancelled)
    }

    fn data_directory(&self) -> String {
        String::new()
    }
}
