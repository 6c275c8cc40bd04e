//! The files in which tracers record basic blocks. The nodes of a run and the runs of a hunt share
//! them, so an executable is decoded once, and a common block traps only a few times.
//!
//! ```text
//!   ID.path     a link to the executable
//!   ID.blocks   the address of each block
//!   ID.state    a byte for each block
//! ```

mod report;

pub use report::{LCOV, Summary, write_report};

use crate::program::{Function, Program};
use crate::protocol::FileId;
use crate::{CodeError, instructions};
use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The name of their directory in that of a run or a hunt.
pub const DIRECTORY: &str = "coverage";
const UNREACHED: u8 = 0;
const AFTER_FAULT: u8 = 1;
const BEFORE_FAULTS: u8 = 2;

pub struct BlockMap {
    addresses: Vec<u64>,
    state: File,
}

fn blocks_of(program: &Program) -> impl Iterator<Item = (&Function, Vec<Range<u64>>)> {
    program
        .own_functions()
        .filter_map(|it| Some((it, instructions::blocks(program.code(it), it.range.start)?)))
}

impl BlockMap {
    /// `executable` is the link of a process in `/proc`. Also returns the blocks that need a
    /// breakpoint.
    pub fn open(directory: &Path, executable: &Path) -> Result<(Self, Vec<u64>), CodeError> {
        let base = directory.join(FileId::of(executable)?.0);
        let [path, blocks, states] = ["path", "blocks", "state"].map(|it| base.with_extension(it));
        let state =
            File::options().read(true).write(true).create(true).truncate(false).open(&states)?;
        // The other nodes wait for the first one to decode the executable.
        state.lock()?;
        if state.metadata()?.len() == 0 {
            // The link stays even if this fails, so that the report can say why.
            let _ = std::os::unix::fs::symlink(executable.read_link()?, path);
            let program = Program::read(executable)?;
            let all = Vec::from_iter(
                blocks_of(&program).flat_map(|it| it.1).map(|it| it.start.to_le_bytes()),
            );
            fs::write(&blocks, all.as_flattened())?;
            state.set_len(all.len() as u64)?;
        }
        state.unlock()?;
        let addresses = Vec::from_iter(
            fs::read(blocks)?.as_chunks().0.iter().map(|it| u64::from_le_bytes(*it)),
        );
        let open = addresses.iter().zip(fs::read(states)?).filter(|it| it.1 != BEFORE_FAULTS);
        let open = open.map(|(address, _)| *address).collect();
        Ok((Self { addresses, state }, open))
    }

    pub fn record(&self, address: u64, follows_fault: bool) -> std::io::Result<()> {
        let Ok(index) = self.addresses.binary_search(&address) else { return Ok(()) };
        let (mut old, new) = ([0], if follows_fault { AFTER_FAULT } else { BEFORE_FAULTS });
        self.state.read_exact_at(&mut old, index as u64)?;
        if old[0] < new { self.state.write_all_at(&[new], index as u64) } else { Ok(()) }
    }
}

fn state_files(directory: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(directory).into_iter().flatten().flatten().map(|it| it.path());
    let mut files =
        Vec::from_iter(files.filter(|it| it.extension().is_some_and(|it| it == "state")));
    files.sort();
    files
}

/// Of all programs together.
pub fn reached_blocks(directory: &Path) -> usize {
    state_files(directory).iter().flat_map(fs::read).flatten().filter(|it| *it != UNREACHED).count()
}
