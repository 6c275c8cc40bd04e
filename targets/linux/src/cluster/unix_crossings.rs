//! Finds traffic between nodes that passes through Unix sockets, which no fault of links reaches.
//!
//! The kernel lists lasting connections with both ends. A short connection or a datagram leaves
//! only the access time of the socket file, so a file that is shared across a cut must stay unused.

use super::RealCluster;
use crate::clock::open_process;
use crate::process_sockets::{socket_files, unix_connections_between};
use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;
use std::fs::{self, Metadata};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use targets_core::environment::Crossing;
use targets_core::links::{Endpoint, LinkMatrix};

impl RealCluster {
    /// To be called before the links change to `next`.
    pub(super) fn watch_socket_files(&mut self, next: &LinkMatrix) {
        let has_cut = |matrix: &LinkMatrix| matrix.touched().any(|(.., link)| link.drop);
        if has_cut(&self.links) || has_cut(next) {
            self.note_used_socket_files();
        }
        self.socket_crossings.retain(|it| next.link(it.from, it.to).drop);
    }

    pub(super) fn take_unix_crossings(&mut self) -> Vec<Crossing> {
        self.note_used_socket_files();
        let processes = Vec::from_iter(self.nodes.iter().map(|it| it.local_process()));
        let mut crossings = Vec::new();
        for (caller, server, file) in unix_connections_between(&processes) {
            let path = format!("the Unix socket {}", file.display());
            crossings.extend(self.cuts_between(caller, server, &path));
        }
        crossings.append(&mut self.socket_crossings);
        crossings
    }

    /// Notes the shared files that were used since the last call, for the links that are cut now.
    fn note_used_socket_files(&mut self) {
        let ids = self.nodes.iter().map(|it| Some(open_process(it.local_process()?).ok()?.1));
        let running = Vec::from_iter(ids.enumerate().filter_map(|(node, id)| Some((node, id?))));
        for &(owner, owners_id) in &running {
            let own_directory = self.nodes[owner].own_directory();
            let is_private = |file: &Path| {
                // Only the node sees what is on its disk, so the path may exist in part.
                let resolved = file.ancestors().find_map(|it| it.canonicalize().ok());
                resolved.zip(own_directory.as_ref()).is_some_and(|(it, own)| it.starts_with(own))
            };
            for file in socket_files(owners_id).into_iter().filter(|it| !is_private(it)) {
                let Some(socket) = socket_as_seen_by(owners_id, &file) else { continue };
                let shares_it = |&&(node, id): &&(usize, i32)| {
                    let is_same =
                        |it: Metadata| (it.dev(), it.ino()) == (socket.dev(), socket.ino());
                    node != owner && socket_as_seen_by(id, &file).is_some_and(is_same)
                };
                let peers = Vec::from_iter(running.iter().filter(shares_it));
                if peers.is_empty() || !take_use(&within(owners_id, &file), &socket) {
                    continue;
                }
                let path = format!(
                    "the Unix socket {}, which both can open and which was used",
                    file.display()
                );
                for (peer, _) in peers {
                    let crossings = self.cuts_between(*peer, owner, &path);
                    self.socket_crossings.extend(crossings);
                }
            }
        }
    }

    /// A crossing for each direction between two nodes that is cut.
    fn cuts_between(&self, one: usize, other: usize, path: &str) -> Vec<Crossing> {
        let [one, other] = [one, other].map(|it| Endpoint::at(it, self.nodes.len()));
        let directions = [(one, other), (other, one)].into_iter();
        let cut = directions.filter(|(from, to)| self.links.link(*from, *to).drop);
        cut.map(|(from, to)| Crossing { from, to, path: path.to_owned() }).collect()
    }
}

/// A file of a process, by the id that it has in `/proc`.
fn within(process: i32, file: &Path) -> PathBuf {
    Path::new(&format!("/proc/{process}/root")).join(file.strip_prefix("/").unwrap_or(file))
}

fn socket_as_seen_by(process: i32, file: &Path) -> Option<Metadata> {
    fs::symlink_metadata(within(process, file)).ok().filter(|it| it.file_type().is_socket())
}

/// Whether a socket file was used since the last call. Under `relatime`, the kernel records only
/// the first use, so the access time is set back.
fn take_use(file: &Path, socket: &Metadata) -> bool {
    let was_used = (socket.atime(), socket.atime_nsec()) > (socket.mtime(), socket.mtime_nsec());
    let unused = TimeSpec::new(socket.mtime(), socket.mtime_nsec());
    let flags = UtimensatFlags::NoFollowSymlink;
    was_used && utimensat(AT_FDCWD, file, &unused, &TimeSpec::UTIME_OMIT, flags).is_ok()
}
