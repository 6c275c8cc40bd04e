//! Shows whether a power failure has lost unsynced writes. A shutdown, or a command that syncs
//! before it halts, loses none, and so would let a store pass that never syncs.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

const NAME: &str = "marker";
const SYNCED: &[u8] = b"0";
const UNSYNCED: &[u8] = b"1";

/// This is done long before a power failure, because a sync also commits the metadata of others.
pub(super) fn create_in(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let mut marker = File::create(directory.join(NAME))?;
    marker.write_all(SYNCED).and_then(|()| marker.sync_all())?;
    // A parent that cannot be synced, such as a read-only root, has not just been changed.
    directory.ancestors().flat_map(File::open).for_each(|it| drop(it.sync_all()));
    Ok(())
}

/// It writes in place, because ext4 flushes a truncated file when that is closed.
pub(super) fn overwrite_in(directory: &Path) -> io::Result<()> {
    File::options().write(true).open(directory.join(NAME))?.write_all(UNSYNCED)
}

/// Returns whether the unsynced write was lost. An agent that ends in order removes the directory.
pub(super) fn reset_in(directory: &Path) -> io::Result<bool> {
    let was_lost = fs::read(directory.join(NAME))? != UNSYNCED;
    create_in(directory).map(|()| was_lost)
}
