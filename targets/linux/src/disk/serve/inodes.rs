//! The inodes that the kernel knows of a mount. It may know every file of a node, so only the
//! recently used ones keep a descriptor. The others are opened again by name.

use crate::disk::tree::{handle_path, open_handle};
use fuser::INodeNo;
use std::collections::{HashMap, VecDeque};
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::sync::{Arc, Weak};

/// A directory's inode, and a name in it.
pub(super) type Name<'a> = (INodeNo, &'a OsStr);

#[derive(Debug)]
pub(super) struct Inodes {
    root: Arc<File>,
    known: HashMap<INodeNo, Inode>,
    /// Keeps the last descriptors open, the oldest first.
    recent: VecDeque<Arc<File>>,
    recent_max: usize,
}

#[derive(Debug, Default)]
struct Inode {
    /// How often the kernel was told of it.
    lookups: u64,
    names: Vec<(INodeNo, OsString)>,
    descriptor: Weak<File>,
    /// Keeps a file without a name open. The kernel forgets it once the node has closed it.
    nameless: Option<Arc<File>>,
}

impl Inodes {
    pub(super) fn new(root: Arc<File>, recent_max: usize) -> Self {
        Self { root, known: HashMap::new(), recent: VecDeque::new(), recent_max }
    }

    /// Counts that the kernel is told of an inode, which `file` has just opened by this name.
    pub(super) fn register(&mut self, number: INodeNo, file: File, name: Option<Name<'_>>) {
        let (inode, file) = (self.known.entry(number).or_default(), Arc::new(file));
        inode.lookups += 1;
        match name {
            Some(name) => inode.add_name(name),
            None => inode.nameless = Some(Arc::clone(&file)),
        }
        if inode.descriptor.strong_count() == 0 {
            inode.descriptor = Arc::downgrade(&file);
            self.keep_open(file);
        }
    }

    /// Says whether the kernel has now forgotten the inode altogether.
    pub(super) fn forget(&mut self, number: INodeNo, times: u64) -> bool {
        let Some(inode) = self.known.get_mut(&number) else { return false };
        inode.lookups = inode.lookups.saturating_sub(times);
        if inode.lookups > 0 {
            return false;
        }
        // A descriptor would keep the space of a removed file in use.
        if let Some(file) = self.known.remove(&number).and_then(|it| it.descriptor.upgrade()) {
            self.recent.retain(|other| !Arc::ptr_eq(other, &file));
        }
        true
    }

    /// A descriptor of the inode. It fails with `ESTALE` if no known name leads there.
    pub(super) fn open(&mut self, number: INodeNo) -> io::Result<Arc<File>> {
        if number == INodeNo::ROOT {
            return Ok(Arc::clone(&self.root));
        }
        let inode = self.known.get_mut(&number).ok_or_else(stale)?;
        if let Some(file) = inode.descriptor.upgrade() {
            return Ok(file);
        }
        // While its names are taken away, no search can come back to this inode.
        let names = std::mem::take(&mut inode.names);
        let file = self.open_by_any_name(number, &names).map(Arc::new);
        let inode = self.known.entry(number).or_default();
        inode.names = names;
        let file = file?;
        inode.descriptor = Arc::downgrade(&file);
        self.keep_open(Arc::clone(&file));
        Ok(file)
    }

    /// The inode that has this name. While the descriptor lives, the inode needs no name, so the
    /// caller can change that.
    pub(super) fn open_named(&mut self, name: Name<'_>) -> io::Result<Option<Named>> {
        let path = handle_path(&self.open(name.0)?).join(name.1);
        let number = std::fs::symlink_metadata(path).ok().map(|status| INodeNo(status.ino()));
        let Some(number) = number.filter(|it| self.known.contains_key(it)) else { return Ok(None) };
        self.known.entry(number).or_default().add_name(name);
        Ok(Some(Named { number, file: self.open(number)? }))
    }

    /// Follows an inode from one name to another, or to none.
    pub(super) fn moved(&mut self, named: Named, from: Name<'_>, to: Option<Name<'_>>) {
        let Some(mut inode) = self.known.remove(&named.number) else { return };
        let is_known =
            |parent: &INodeNo| *parent == INodeNo::ROOT || self.known.contains_key(parent);
        inode.names.retain(|(parent, name)| (*parent, &**name) != from && is_known(parent));
        to.into_iter().for_each(|name| inode.add_name(name));
        inode.nameless = inode.names.is_empty().then_some(named.file);
        self.known.insert(named.number, inode);
    }

    fn open_by_any_name(
        &mut self,
        number: INodeNo,
        names: &[(INodeNo, OsString)],
    ) -> io::Result<File> {
        for (parent, name) in names {
            let directory = self.open(*parent);
            match directory.and_then(|it| open_handle(&handle_path(&it).join(name))) {
                Ok(file) if file.metadata()?.ino() == number.0 => return Ok(file),
                // The controller has replaced or removed it beneath the disk.
                Ok(_) => {}
                Err(error) if matches!(error.raw_os_error(), Some(libc::ENOENT | libc::ESTALE)) => {
                }
                Err(error) => return Err(error),
            }
        }
        Err(stale())
    }

    fn keep_open(&mut self, file: Arc<File>) {
        self.recent.push_back(file);
        if self.recent.len() > self.recent_max {
            self.recent.pop_front();
        }
    }
}

/// An inode whose name is about to change.
#[derive(Debug)]
pub(super) struct Named {
    pub(super) number: INodeNo,
    file: Arc<File>,
}

impl Inode {
    fn add_name(&mut self, (parent, name): Name<'_>) {
        if self.names.iter().all(|known| (known.0, &*known.1) != (parent, name)) {
            self.names.push((parent, name.to_owned()));
        }
        self.nameless = None;
    }
}

fn stale() -> io::Error {
    io::Error::from_raw_os_error(libc::ESTALE)
}

#[cfg(test)]
mod tests {
    use super::{INodeNo, Inodes, Name, handle_path, open_handle};
    use std::fs;
    use std::os::unix::fs::MetadataExt;
    use std::sync::Arc;

    const ROOT: INodeNo = INodeNo::ROOT;

    fn name(parent: INodeNo, text: &str) -> Name<'_> {
        (parent, text.as_ref())
    }

    fn look_up(inodes: &mut Inodes, name: Name<'_>) -> INodeNo {
        let file = open_handle(&handle_path(&inodes.open(name.0).unwrap()).join(name.1)).unwrap();
        let number = INodeNo(file.metadata().unwrap().ino());
        inodes.register(number, file, Some(name));
        number
    }

    /// Reads after the only cached descriptor has gone to another inode.
    fn read(inodes: &mut Inodes, number: INodeNo) -> Option<String> {
        look_up(inodes, name(ROOT, "other"));
        fs::read_to_string(handle_path(&inodes.open(number).ok()?)).ok()
    }

    #[test]
    fn an_inode_without_a_descriptor_is_found_after_every_change_of_names() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        fs::create_dir(path("old")).unwrap();
        for (file, text) in [("old/a", "first"), ("other", ""), ("replaced", "before")] {
            fs::write(path(file), text).unwrap();
        }
        fs::hard_link(path("old/a"), path("b")).unwrap();
        let mut inodes = Inodes::new(Arc::new(open_handle(directory.path()).unwrap()), 1);
        let parent = look_up(&mut inodes, name(ROOT, "old"));
        let file = look_up(&mut inodes, name(parent, "a"));
        assert_eq!(look_up(&mut inodes, name(ROOT, "b")), file);

        let changes = [
            (name(ROOT, "b"), "b", None),
            (name(ROOT, "old"), "old", Some("new")),
            (name(parent, "a"), "new/a", None),
        ];
        for (from, old_path, to) in changes {
            let named = inodes.open_named(from).unwrap().unwrap();
            match to {
                Some(to) => fs::rename(path(old_path), path(to)).unwrap(),
                None => fs::remove_file(path(old_path)).unwrap(),
            }
            inodes.moved(named, from, to.map(|to| name(ROOT, to)));
            assert_eq!(read(&mut inodes, file).as_deref(), Some("first"), "after {old_path}");
        }
        assert!(!inodes.forget(file, 1) && inodes.forget(file, 1));
        assert_eq!(read(&mut inodes, file), None);

        let replaced = look_up(&mut inodes, name(ROOT, "replaced"));
        fs::write(path("successor"), "after").unwrap();
        fs::rename(path("successor"), path("replaced")).unwrap();
        assert_eq!(read(&mut inodes, replaced), None, "another file has its name");
    }
}
