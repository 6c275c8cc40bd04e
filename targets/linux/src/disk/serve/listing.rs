//! Directory listings. The kernel asks for one in pieces, by position, so an open directory keeps
//! its names: in a fresh list, a removal would shift an untouched entry to a position already read.

use super::{Server, kind, path};
use fuser::{FileHandle, INodeNo, ReplyDirectory};
use std::os::unix::fs::MetadataExt;
use std::{fs, io};

impl Server {
    pub(super) fn list(
        &self,
        inode: INodeNo,
        handle: FileHandle,
        offset: u64,
        reply: &mut ReplyDirectory,
    ) -> io::Result<()> {
        let directory = self.inode(inode)?;
        // An operation that was held changes names from another thread.
        let _names = self.ground.state();
        let mut known = self.known();
        let names = known.listings.entry(handle.0).or_default();
        if offset == 0 || names.is_empty() {
            let entries = fs::read_dir(path(&directory))?.map(|entry| Ok(entry?.file_name()));
            *names = entries.collect::<io::Result<_>>()?;
            names.sort();
            names.splice(0..0, [".".into(), "..".into()]);
        }
        for (position, name) in names.iter().enumerate().skip(offset as usize) {
            let status = match fs::symlink_metadata(path(&directory).join(name)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                status => status?,
            };
            let number = if name == "." { inode } else { INodeNo(status.ino()) };
            if reply.add(number, position as u64 + 1, kind(status.file_type()), name) {
                break;
            }
        }
        Ok(())
    }
}
