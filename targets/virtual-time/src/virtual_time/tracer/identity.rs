//! Gives a node the host name and the network interface that it has with `--on local`.

use super::state::{Call, CallResult, Handled, Program};
use super::sys;
use crate::virtual_time::wire::{Launch, MachineError};
use socket2::{Domain, Socket, Type};
use targets_linux::namespace::add_unconnected_interface;

impl Program {
    /// Only the first launch has an effect.
    pub(super) fn assume_identity(&mut self, launch: &Launch) -> Result<(), MachineError> {
        let position = launch.hosts.iter().position(|(ip, _)| Some(*ip) == launch.address);
        let Some(position) = position.filter(|_| self.connections.address.is_none()) else {
            return Ok(());
        };
        let (ip, name) = &launch.hosts[position];
        nix::unistd::sethostname(name)?;
        match sys::with_real_time(|| add_unconnected_interface(position, *ip))? {
            // It has to last as long as this process.
            Ok(other_end) => std::mem::forget(other_end),
            Err(error) => self.note_refusal(&format!("the interface eth0 ({error})")),
        }
        Ok(())
    }
}

/// An `ioctl` for an address of an interface.
pub(super) fn query_interface(call: &Call) -> CallResult {
    let [_, query, address, ..] = call.arguments;
    let mut request = call.memory.read(address, size_of::<libc::ifreq>())?;
    sys::query_interface(
        &Socket::new(Domain::IPV4, Type::DGRAM, None)?,
        u64::from(query as u32),
        &mut request,
    )?;
    call.memory.write(address, &request)?;
    Ok(Handled::returns(0))
}
