//! Taps on a bridge that carries packets by itself.
//!
//! ```text
//!   container a --veth--> [tap] --bridge--> [table] drops what goes over a taken link
//!                           |
//!                           +--> switch: lose, delay, ... --> bridge device --veth--> container b
//! ```
//!
//! A tap hears a packet before the table can drop it. The switch carries the packets of taken links
//! and hands them to the bridge device, which knows behind which port an address is, and whose own
//! packets the table does not see. All other links stay the kernel's, and as quick as before; when
//! no link is taken, nobody listens.

use super::table::{Contents, Table};
use crate::switch::{Directory, Wire, packet};
use crate::sys;
use nix::errno::Errno;
use std::net::Ipv4Addr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use targets_core::links::LinkMatrix;

const INTERFACES: &str = "/sys/class/net";

/// The taps on a bridge.
#[derive(Debug)]
pub struct Taps {
    bridge: String,
    table: Table,
    out: OwnedFd,
    names: Vec<String>,
    inputs: Vec<OwnedFd>,
    directory: Directory,
    /// The links that the switch carries, by `from * endpoints + to`.
    taken: Vec<bool>,
    /// The same after the links have been set.
    next: Vec<bool>,
}

impl Taps {
    /// Taps on this interface, in the network namespace of the calling thread. No link is taken.
    pub fn open(
        bridge: &str,
        subnet: (Ipv4Addr, Ipv4Addr),
        endpoints: usize,
    ) -> Result<Self, String> {
        let index = index_of(bridge)?;
        let out = sys::deaf_packet_socket(index).map_err(|why| refused(bridge, why))?;
        let table = Table::create(subnet).map_err(|error| error.to_string())?;
        let taken = vec![false; endpoints * endpoints];
        Ok(Self {
            bridge: bridge.to_owned(),
            table,
            out,
            names: Vec::new(),
            inputs: Vec::new(),
            directory: Directory::default(),
            next: taken.clone(),
            taken,
        })
    }

    /// Hears every port that the bridge has now. A container that is started again has a new one.
    fn listen(&mut self) -> Result<(), String> {
        let ports = format!("{INTERFACES}/{}/brif", self.bridge);
        let folder = std::fs::read_dir(&ports).map_err(|error| format!("{ports}: {error}"))?;
        let found = folder.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned());
        let found: Vec<String> = found.collect();
        let old = self.names.drain(..).zip(self.inputs.drain(..));
        let (mut names, mut inputs): (Vec<String>, Vec<OwnedFd>) =
            old.filter(|(name, _)| found.contains(name)).unzip();
        for name in found {
            if names.contains(&name) {
                continue;
            }
            // A port that has gone since it was listed is nobody's.
            let Ok(index) = index_of(&name) else { continue };
            match sys::packet_socket(index) {
                Ok(input) => {
                    names.push(name);
                    inputs.push(input);
                }
                Err((_, Errno::ENODEV | Errno::ENXIO)) => {}
                Err(why) => return Err(refused(&name, why)),
            }
        }
        (self.names, self.inputs) = (names, inputs);
        Ok(())
    }

    fn fill(&self, taken: &[bool]) -> Result<(), String> {
        let contents = contents(&self.directory, taken);
        self.table.fill(&contents).map_err(|error| error.to_string())
    }

    fn position(&self, address: Ipv4Addr) -> Option<usize> {
        self.directory.endpoints.iter().position(|known| *known == Some(address))
    }
}

impl Wire for Taps {
    fn inputs(&self) -> &[OwnedFd] {
        &self.inputs
    }

    fn way(&self, _input: usize, packet: &[u8]) -> Option<(usize, usize)> {
        let (from, to) = packet::addresses(packet)?;
        let (from, to) = (self.position(from)?, self.position(to)?);
        self.taken[from * self.directory.endpoints.len() + to].then_some((from, to))
    }

    fn output(&self, _to: usize) -> BorrowedFd<'_> {
        self.out.as_fd()
    }

    fn prepare(&mut self, matrix: &LinkMatrix) -> Result<bool, String> {
        let pairs =
            matrix.endpoints().flat_map(|from| matrix.endpoints().map(move |to| (from, to)));
        let next: Vec<bool> = pairs.map(|(from, to)| !matrix.link(from, to).is_clear()).collect();
        if next.contains(&true) {
            self.listen()?;
        }
        self.fill(&next)?;
        self.next = next;
        Ok(true)
    }

    fn adopt(&mut self) {
        self.taken.clone_from(&self.next);
        if !self.taken.contains(&true) {
            self.names.clear();
            self.inputs.clear();
        }
    }

    fn learn(&mut self, directory: Directory) -> Result<(), String> {
        self.directory = directory;
        if self.taken.contains(&true) {
            self.listen()?;
        }
        self.fill(&self.taken)
    }
}

/// What the table must hold. While a node is away, its successor may come up under any address,
/// and old addresses may be given to others: then nodes only hear who is known.
fn contents(directory: &Directory, taken: &[bool]) -> Contents {
    let endpoints = &directory.endpoints;
    let side = endpoints.len();
    let present = || endpoints.iter().enumerate().filter_map(|(at, one)| Some((at, (*one)?)));
    let pairs = present().flat_map(|from| present().map(move |to| (from, to)));
    let pairs = pairs.filter(|((from, _), (to, _))| taken[from * side + to]);
    let here: Vec<Ipv4Addr> = present().map(|(_, address)| address).collect();
    let is_away = here.len() < side;
    Contents {
        taken: pairs.map(|((_, from), (_, to))| (from, to)).collect(),
        guarded: if is_away { here.clone() } else { Vec::new() },
        known: here.into_iter().chain(directory.others.iter().copied()).collect(),
    }
}

fn index_of(interface: &str) -> Result<i32, String> {
    let path = format!("{INTERFACES}/{interface}/ifindex");
    let text = std::fs::read_to_string(&path).map_err(|error| format!("{path}: {error}"))?;
    text.trim().parse().map_err(|_| format!("{path}: not a number"))
}

fn refused(interface: &str, (step, errno): (&'static str, Errno)) -> String {
    format!("a packet socket on {interface}, {step}: {errno}")
}

#[cfg(test)]
mod tests {
    use super::{Contents, Directory, contents};
    use std::net::Ipv4Addr;

    const fn at(host: u8) -> Ipv4Addr {
        Ipv4Addr::new(172, 18, 0, host)
    }

    #[test]
    fn strangers_are_kept_away_while_a_node_has_no_address() {
        let (all, one_way) = (vec![Some(at(2)), Some(at(3)), Some(at(9))], vec![at(1)]);
        let mut taken = vec![false; 9];
        taken[1] = true;
        let mut directory = Directory { endpoints: all, others: one_way };
        let known = vec![at(2), at(3), at(9), at(1)];
        let expected = Contents { taken: vec![(at(2), at(3))], guarded: vec![], known };
        assert_eq!(contents(&directory, &taken), expected);
        directory.endpoints[1] = None;
        let (here, known) = (vec![at(2), at(9)], vec![at(2), at(9), at(1)]);
        let expected = Contents { taken: vec![], guarded: here, known };
        assert_eq!(contents(&directory, &taken), expected, "its link waits for its address");
    }
}
