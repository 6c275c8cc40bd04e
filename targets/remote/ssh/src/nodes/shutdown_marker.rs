//! Distinguishes a power failure from a shutdown, which syncs the disks and so hides lost writes.
//! An agent removes the marker whenever it is asked to end, so only a sudden stop leaves it behind.

use crate::environments::linux::sys::exit_now;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use tokio::signal::unix::{SignalKind, signal};

const NAME: &str = "running";

pub(super) fn exists_in(directory: &Path) -> bool {
    directory.join(NAME).exists()
}

/// Creates it durably, in a directory that the agent removes when its connection ends.
pub(super) fn create_in(directory: &Path) -> io::Result<()> {
    let marker = directory.join(NAME);
    fs::create_dir_all(directory)?;
    File::create(&marker)?.sync_all()?;
    // A parent that cannot be synced, such as a read-only root, has not just been changed.
    directory.ancestors().flat_map(File::open).for_each(|it| drop(it.sync_all()));

    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let (mut terminate, mut hangup) = {
        let _context = runtime.enter();
        (signal(SignalKind::terminate())?, signal(SignalKind::hangup())?)
    };
    crate::threads::try_spawn("shutdown", move || {
        runtime.block_on(async {
            tokio::select! { _ = terminate.recv() => {}, _ = hangup.recv() => {} }
        });
        let _ = fs::remove_file(marker);
        exit_now(1);
    })
}
