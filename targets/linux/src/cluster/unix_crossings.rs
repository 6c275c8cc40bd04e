//! Finds traffic between nodes that passes through Unix sockets, which no fault of links reaches.
//!
//! The kernel lists lasting connections with both ends. For everything else, each socket file that
//! a node can open across a cut is watched. It counts as used unless its access time, or the
//! absence of any lookup by that node, shows the opposite.

use super::RealCluster;
use crate::clock::open_process;
use crate::unix_sockets::{LookupWatch, SocketFile, UnixSocket, holders};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use targets_core::environment::Crossing;
use targets_core::links::{Endpoint, NodeId};

/// How often new sockets and processes are looked for during a cut.
const SEARCH_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct SocketWatch {
    /// What the watches were made for, and when that was last compared.
    listed: Option<(Listing, Instant)>,
    files: Vec<WatchedFile>,
    /// The files that each node has bound, from the time when it first served.
    own_paths: BTreeMap<NodeId, BTreeSet<PathBuf>>,
    /// The uses that nobody has asked for yet.
    crossings: Vec<Crossing>,
}

/// The first process of each running node, and the sockets with a file that are open to anybody.
#[derive(Debug, PartialEq)]
struct Listing {
    processes: BTreeMap<NodeId, i32>,
    bound: BTreeMap<u64, PathBuf>,
}

#[derive(Debug)]
struct WatchedFile {
    owner: NodeId,
    file: SocketFile,
    peers: Vec<Peer>,
}

/// A node on the other side of a cut that can open a file.
#[derive(Debug)]
struct Peer {
    node: NodeId,
    updates_access_time: bool,
    /// Nothing if a mount is refused, or would propagate to the machine.
    lookups: Option<LookupWatch>,
}

impl Listing {
    fn of(processes: BTreeMap<NodeId, i32>) -> Self {
        let open = sockets_of(&processes).into_iter().filter(|it| it.is_open);
        Self { bound: open.filter_map(|it| Some((it.inode, it.path?))).collect(), processes }
    }

    fn open_files(&self) -> Vec<(NodeId, SocketFile)> {
        if self.bound.is_empty() {
            return Vec::new();
        }
        let holders = holders(&self.processes);
        let open = |(inode, path): (&u64, &PathBuf)| {
            let (node, process) = *holders.get(inode)?;
            Some((node, SocketFile::open(process, path)?))
        };
        self.bound.iter().filter_map(open).collect()
    }
}

/// A process that has just ended has none.
fn sockets_of(processes: &BTreeMap<NodeId, i32>) -> Vec<UnixSocket> {
    processes.values().flat_map(|it| UnixSocket::in_network_of(*it)).flatten().collect()
}

impl RealCluster {
    /// To be called when a node serves. A node that binds the same path as another removes that
    /// one's file when it starts, which a mount on it would prevent.
    pub(super) fn note_own_socket_files(&mut self, node: NodeId) {
        let mut processes = self.local_processes();
        processes.retain(|it, _| *it == node && self.capabilities.links.is_ok());
        let paths = Listing::of(processes).open_files().into_iter().map(|(_, it)| it.path);
        self.socket_watch.own_paths.entry(node).or_default().extend(paths);
    }

    /// Watches the files that are shared across the current cuts. To be called often.
    pub(super) fn watch_socket_files(&mut self) {
        let is_fresh = |(_, listed): &(_, Instant)| listed.elapsed() < SEARCH_EVERY;
        if self.socket_watch.listed.as_ref().is_some_and(is_fresh)
            || self.links.touched().all(|(.., link)| !link.drop)
        {
            return;
        }
        let listing = Listing::of(self.local_processes());
        if self.socket_watch.listed.as_ref().is_none_or(|(earlier, _)| *earlier != listing) {
            self.end_socket_watches();
            for (owner, mut file) in listing.open_files() {
                let peers = self.watch_peers(&listing, owner, &file);
                if !peers.is_empty() {
                    file.forget_use();
                    self.socket_watch.files.push(WatchedFile { owner, file, peers });
                }
            }
        }
        self.socket_watch.listed = Some((listing, Instant::now()));
    }

    fn watch_peers(&self, listing: &Listing, owner: NodeId, file: &SocketFile) -> Vec<Peer> {
        let watch = |(&node, &process): (&NodeId, &i32)| {
            self.cuts_between(node, owner).next()?;
            let (path, updates_access_time) = file.path_for(process)?;
            self.socket_watch.own_paths.get(&node).filter(|own| !own.contains(&path))?;
            let lookups = LookupWatch::start(process, listing.processes[&owner], &path).ok();
            Some(Peer { node, updates_access_time, lookups })
        };
        listing.processes.iter().filter_map(watch).collect()
    }

    /// Notes which files were used. To be called before the links change, and before a node ends,
    /// since the watches keep its disk busy.
    pub(super) fn end_socket_watches(&mut self) {
        self.socket_watch.listed = None;
        for WatchedFile { owner, file, peers } in std::mem::take(&mut self.socket_watch.files) {
            for Peer { node, updates_access_time, lookups } in peers {
                let may_have_looked = lookups.is_none_or(LookupWatch::finish);
                if may_have_looked && !(updates_access_time && file.looks_unused()) {
                    self.note_socket_use(node, owner, &file.path);
                }
            }
        }
    }

    /// Forgets the uses that belong to cuts which have ended.
    pub(super) fn forget_healed_socket_uses(&mut self) {
        self.socket_watch.crossings.retain(|it| self.links.link(it.from, it.to).drop);
    }

    pub(super) fn take_unix_crossings(&mut self) -> Vec<Crossing> {
        self.end_socket_watches();
        let processes = self.local_processes();
        let sockets = sockets_of(&processes);
        let paths = BTreeMap::from_iter(
            sockets.iter().filter_map(|it| Some((it.inode, it.path.as_ref()?))),
        );
        let to_files =
            sockets.iter().filter_map(|it| Some((it.inode, it.peer?, *paths.get(&it.peer?)?)));
        let to_files = Vec::from_iter(to_files);
        let holders = if to_files.is_empty() { BTreeMap::new() } else { holders(&processes) };
        for (caller, server, path) in to_files {
            if let Some((caller, server)) = holders.get(&caller).zip(holders.get(&server)) {
                self.note_socket_use(caller.0, server.0, path);
            }
        }
        std::mem::take(&mut self.socket_watch.crossings)
    }

    fn note_socket_use(&mut self, caller: NodeId, owner: NodeId, file: &Path) {
        let path = format!("the Unix socket {}", file.display());
        let cuts = self.cuts_between(caller, owner);
        let crossings = Vec::from_iter(cuts.map(|(from, to)| Crossing {
            from,
            to,
            path: path.clone(),
            relay: None,
        }));
        self.socket_watch.crossings.extend(crossings);
    }

    /// The directions between two nodes that are cut.
    fn cuts_between(
        &self,
        one: NodeId,
        other: NodeId,
    ) -> impl Iterator<Item = (Endpoint, Endpoint)> {
        let [one, other] = [one, other].map(Endpoint::Node);
        let directions = [(one, other), (other, one)].into_iter();
        directions.filter(|(from, to)| from != to && self.links.link(*from, *to).drop)
    }

    /// The first process of each node that runs on this machine, by its id in `/proc`.
    fn local_processes(&self) -> BTreeMap<NodeId, i32> {
        let nodes = (0..).map(NodeId).zip(&self.nodes);
        nodes
            .filter_map(|(node, it)| Some((node, open_process(it.local_process()?).ok()?.1)))
            .collect()
    }
}
