//! Disks that lose what was not synced when the power fails, for processes of any program.
//!
//! ```text
//!   node   write, sync ---> file system in user space ---> the node's folder, as it always was
//!                                  |
//!                                  +--- log: what a power failure takes back
//! ```
//!
//! The file system is mounted over the node's folder where only the nodes see it: in the mount
//! namespace of the thread that forks them, or of a node's container. It vanishes with them and
//! with this program, and the files stay where they were.

mod damage;
mod io_uring;
mod log;
mod msync;
mod serve;
mod stacks;
#[cfg(test)]
mod tests;
mod tree;

pub use damage::Damaged;
pub use msync::shared_file_ranges;
pub(crate) use stacks::make_way_for_tracer;
pub use tree::{copy_directory, handle_path};

use super::clock::SyncTarget;
use super::nursery::{Nursery, enter_own_mounts};
use fuser::{Config, Session, SessionACL};
use log::DiskLog;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::{Mutex, MutexGuard};
use serve::{Server, Watch};
use stacks::StackRecorder;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, OnceLock, Weak};
use std::time::Instant;
use targets_core::environment::Disk;
use targets_core::events::{EventHub, FileDamage};
use targets_core::links::NodeId;
use targets_core::node::DISK_SOURCE as SOURCE;
use targets_core::persistence::{BLOCK_BYTES, DiskReply, DiskRequest, Survivors, SyncScope};
use targets_core::seed::Stream;
use targets_core::threads;

/// The configuration of Tribunal's launcher, in the directory of each node.
pub(crate) const NODE_FILE: &str = "node.conf";

/// What a file system in user space talks to the kernel through.
pub(crate) const DEVICE: &str = "/dev/fuse";

/// Why there are no such disks here; nothing if there are.
pub fn missing() -> Option<String> {
    let opened = OpenOptions::new().read(true).write(true).open(DEVICE);
    opened.err().map(|error| {
        format!(
            "cannot open {DEVICE}: {error}; load the module (modprobe fuse), or make it accessible \
             (chmod 666 {DEVICE}, the default on most systems)"
        )
    })
}

/// What is under the file system: it stays when the power fails.
#[derive(Debug)]
struct Ground {
    state: Mutex<State>,
    stacks: OnceLock<StackRecorder>,
}

/// Simulated disks have one too, without the file system.
#[derive(Debug)]
pub struct State {
    pub log: DiskLog,
    /// What the disk does.
    pub does: Disk,
    /// Counts power failures.
    session: u64,
    /// The power has failed, and the node is not dead yet.
    is_powerless: bool,
    /// The process that a real node was started as.
    main_process: Option<i32>,
    writes: u64,
    /// The FUSE server's handles of files that the node has opened for reading and writing.
    mappable_files: Vec<Weak<File>>,
    /// Decides which blocks cannot be read; another number each time that some cannot.
    salt: u64,
}

impl State {
    /// The paths are those of [`DiskLog::new`].
    pub fn new(root: &Path, data: PathBuf, attic: PathBuf, salt: u64) -> io::Result<Self> {
        let log = DiskLog::new(root, data, attic)?;
        Ok(Self {
            log,
            does: Disk::default(),
            session: 0,
            is_powerless: false,
            main_process: None,
            writes: 0,
            mappable_files: Vec::new(),
            salt,
        })
    }

    /// Says whether other blocks are readable now.
    pub fn set(&mut self, does: &Disk) -> bool {
        let has_changed = (self.does.corrupt_ppm > 0) != (does.corrupt_ppm > 0);
        if has_changed {
            self.salt = mixed(self.salt);
        }
        self.does = *does;
        has_changed
    }

    pub fn next_write_fails(&mut self) -> bool {
        self.writes += 1;
        mixed(self.writes ^ self.session << 40) % 1_000_000 < u64::from(self.does.write_error_ppm)
    }

    /// Whether something cannot be read in this part of a file.
    pub fn is_unreadable(&self, inode: u64, offset: u64, length: u64) -> bool {
        let ppm = u64::from(self.does.corrupt_ppm);
        let blocks = offset / BLOCK_BYTES..offset.saturating_add(length).div_ceil(BLOCK_BYTES);
        let lot = |block: u64| mixed(mixed(self.salt ^ inode) ^ block) % 1_000_000;
        ppm > 0 && blocks.into_iter().any(|block| lot(block) < ppm)
    }
}

/// The time that recordings of real disks give to this instant.
pub fn recording_time_ns(instant: Instant) -> u64 {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    instant.saturating_duration_since(*ORIGIN).as_nanos() as u64
}

/// Spreads the bits of a number (the finisher of SplitMix64).
fn mixed(number: u64) -> u64 {
    let number = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}

impl Ground {
    fn state(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock();
        state.log.now_ns = recording_time_ns(Instant::now());
        state
    }

    /// Ends the session: the kernel is told anew what is there.
    fn unplug<T>(&self, then: impl FnOnce(&mut DiskLog) -> T) -> T {
        let mut state = self.state();
        (state.session, state.is_powerless) = (state.session + 1, false);
        then(&mut state.log)
    }

    /// A sync for which `thread` waits.
    fn sync(&self, scope: SyncScope, thread: i32) -> io::Result<()> {
        let mut state = self.state();
        let (session, began) = (state.session, state.log.begin_sync(&scope)?);
        let delay = std::time::Duration::from_micros(state.does.sync_delay_us.into());
        drop(state);
        std::thread::sleep(delay);
        let mut state = self.state();
        if state.is_powerless || state.session != session {
            // It must act neither on a success nor on an error. While it waits, its id is its own.
            if thread > 1 && state.is_powerless {
                let _ = kill(Pid::from_raw(thread), Signal::SIGKILL);
            }
            return Err(io::Error::from_raw_os_error(libc::EIO));
        }
        if !state.does.lies {
            state.log.end_sync(scope, began);
        }
        Ok(())
    }
}

/// The disk of one node.
#[derive(Debug)]
pub struct NodeDisk {
    folder: PathBuf,
    ground: Arc<Ground>,
    is_mounted: bool,
    /// What the kernel remembers of the files is not what can be read of them.
    is_stale: bool,
    watch: Option<Watch>,
    damaged: Option<Damaged>,
}

impl NodeDisk {
    /// A disk over this folder, not mounted yet.
    pub fn new(folder: &Path) -> io::Result<Self> {
        let root = folder.canonicalize()?;
        let state =
            State::new(&root, root.clone(), root.with_extension("undo"), root.metadata()?.ino())?;
        let ground = Arc::new(Ground { state: Mutex::new(state), stacks: OnceLock::new() });
        let (folder, watch, damaged) = (folder.to_owned(), None, None);
        Ok(Self { folder, ground, is_mounted: false, is_stale: false, watch, damaged })
    }

    /// For a node's own directory, which holds its logs and configuration beside its data.
    pub fn with_data_directory(self) -> Self {
        self.ground.state().log.data.push("data");
        self
    }

    /// Reports its file operations as those of this node, from the next mount on.
    pub(crate) fn watch_events(&mut self, hub: &Arc<EventHub>, node: NodeId) {
        self.watch = Some(Watch { hub: Arc::clone(hub), node });
    }

    /// Damages a file of a dead node, and gives its path and the offset; nothing if no file fits.
    pub(crate) fn damage(
        &mut self,
        damage: FileDamage,
        pattern: &str,
        stream: &mut Stream,
    ) -> io::Result<Option<(String, u64)>> {
        self.forget()?;
        self.is_stale = true;
        self.damaged = Damaged::apply(&self.ground.state().log, damage, pattern, stream)?;
        Ok(self.damaged.as_ref().map(|damaged| (damaged.name.clone(), damaged.offset)))
    }

    /// Takes that damage back while the node is dead, unless it has changed the file.
    pub(crate) fn restore(&mut self) -> io::Result<()> {
        let Some(damaged) = self.damaged.take() else { return Ok(()) };
        self.forget()?;
        self.is_stale = true;
        damaged.restore()
    }

    /// Sets what the disk does from now on.
    pub fn set(&mut self, does: &Disk) {
        self.is_stale |= self.ground.state().set(does);
    }

    /// Mounts the disk where the nodes of this nursery see it, if it is not there.
    pub(crate) fn mount(&mut self, nursery: &Nursery) -> io::Result<()> {
        self.is_stale |= self.ground.state().log.evict_dropped_pages()?;
        if std::mem::take(&mut self.is_stale) {
            self.ground.unplug(|_| ());
            self.unmount(nursery)?;
        }
        if self.is_mounted {
            return Ok(());
        }
        let folder = self.folder.clone();
        let device = nursery.run(move || mount_over(device()?, &folder))??;
        self.is_mounted = true;
        self.serve(device)
    }

    /// Mounts the disk over this folder in the mounts of a process, as its container has them. It
    /// goes with them.
    pub fn mount_in(&mut self, process: i32, folder: &str) -> io::Result<()> {
        self.set_main_process(process);
        self.ground.state().log.evict_dropped_pages()?;
        self.is_stale = false;
        let folder = folder.to_owned();
        let mounted = std::thread::spawn(move || {
            let (device, mounts) = (device()?, File::open(format!("/proc/{process}/ns/mnt"))?);
            // A thread has to have a root of its own to go there.
            unshare(CloneFlags::CLONE_FS)?;
            setns(mounts, CloneFlags::CLONE_NEWNS)?;
            mount_over(device, Path::new(&folder))
        });
        let device = mounted.join().map_err(|_| io::Error::other("a thread has died"))??;
        self.serve(device)
    }

    /// Answers what the kernel asks for, until the disk is mounted nowhere any more.
    fn serve(&self, device: OwnedFd) -> io::Result<()> {
        let session = self.ground.state().session;
        let server =
            Server::new(Arc::clone(&self.ground), &self.folder, session, self.watch.clone())?;
        // Not a thread that mounts: it sees the folder as it is below.
        let serve = move || {
            // It ends with its last user. There is nobody to tell.
            let _ = Session::from_fd(server, device, SessionACL::All, Config::default())
                .and_then(Session::run);
        };
        threads::try_spawn("disk", serve)
    }

    /// What `sync` and `syncfs` do for a node that sees the disk at this path.
    pub fn sync_target(&self, mount_point: &Path) -> SyncTarget {
        let (listed, synced) = (Arc::clone(&self.ground), Arc::clone(&self.ground));
        SyncTarget {
            mount_point: std::path::absolute(mount_point).unwrap_or_else(|_| mount_point.into()),
            mappable_files: Arc::new(move || {
                let state = listed.state();
                let files = state.mappable_files.iter().filter_map(Weak::upgrade);
                files.filter_map(|file| state.log.name_of(&file)).collect()
            }),
            // It fails only for a thread that is dead.
            make_durable: Arc::new(move |thread| _ = synced.sync(SyncScope::Disk, thread)),
        }
    }

    pub(crate) fn set_main_process(&mut self, process: i32) {
        self.ground.state().main_process = Some(process);
    }

    /// Without power no sync completes, so the disk loses it before its node is killed.
    pub(crate) fn set_power(&mut self, has_power: bool) {
        self.ground.state().is_powerless = !has_power;
    }

    /// Ends a power failure, once the node is dead. What still comes from it is refused.
    pub fn lose(&mut self, survivors: &Survivors) -> io::Result<()> {
        self.ground.unplug(|log| log.lose_power(survivors))
    }

    pub(crate) fn answer(&mut self, request: DiskRequest) -> io::Result<DiskReply> {
        if matches!(&request, DiskRequest::Configure(options) if options.records) {
            targets_core::sys::zero_large_blocks_lazily();
        }
        if matches!(&request, DiskRequest::Configure(options) if options.records_stacks) {
            self.ground.stacks.get_or_init(StackRecorder::default);
        }
        if matches!(request, DiskRequest::TakeRecording | DiskRequest::Rewrite(_)) {
            self.is_stale = true;
            self.ground.unplug(|_| ());
        }
        let mut reply = self.ground.state().log.answer(request)?;
        if let (DiskReply::MarkerTrace(trace), Some(stacks)) =
            (&mut reply, self.ground.stacks.get())
        {
            trace.stacks = stacks.named_stacks();
        }
        Ok(reply)
    }

    /// Forgets what was on the disk, after the folder was emptied.
    pub fn forget(&mut self) -> io::Result<()> {
        self.ground.unplug(DiskLog::write_back);
        Ok(())
    }

    /// Takes the disk away from where the nodes of this nursery see it.
    pub(crate) fn unmount(&mut self, nursery: &Nursery) -> io::Result<()> {
        if std::mem::replace(&mut self.is_mounted, false) {
            let folder = self.folder.clone();
            nursery.run(move || umount2(&folder, MntFlags::MNT_DETACH))??;
        }
        Ok(())
    }
}

impl Drop for NodeDisk {
    fn drop(&mut self) {
        // The server may outlast this by a moment, and has nothing to do any more.
        self.ground.unplug(DiskLog::close);
    }
}

/// Mounts a disk where nobody else sees it, for good: to be called in a process that ends then.
pub(crate) fn attempt() -> io::Result<()> {
    enter_own_mounts()?;
    mount_over(device()?, Path::new("/")).map(drop)
}

/// Tries whether a disk can be mounted: to be called in a process that ends then.
///
/// # Errors
/// What is missing.
pub fn try_out() -> Result<(), String> {
    missing().map_or(Ok(()), Err)?;
    attempt().map_err(|error| format!("a disk cannot be mounted: {error}"))
}

fn device() -> io::Result<OwnedFd> {
    Ok(OpenOptions::new().read(true).write(true).open(DEVICE)?.into())
}

fn mount_over(device: OwnedFd, folder: &Path) -> io::Result<OwnedFd> {
    let (fd, uid, gid) = (device.as_raw_fd(), nix::unistd::geteuid(), nix::unistd::getegid());
    let options = format!(
        "fd={fd},rootmode=40755,user_id={uid},group_id={gid},allow_other,default_permissions"
    );
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    mount(Some(SOURCE), folder, Some("fuse"), flags, Some(options.as_str()))?;
    Ok(device)
}
