//! Extended attributes, which no power failure loses.

use super::{Server, errno_for_node, path};
use fuser::{INodeNo, ReplyXattr};
use rustix::fs::{XattrFlags, getxattr, listxattr, removexattr, setxattr};
use rustix::io::Errno;
use std::ffi::OsStr;
use std::io;

/// The kernel's limit for a value, and for a list of names.
const BYTES_MAX: usize = 64 << 10;

/// The other namespaces grant rights, and this server may have more of them than its node.
fn require_user_namespace(name: &[u8]) -> io::Result<()> {
    if name.starts_with(b"user.") { Ok(()) } else { Err(Errno::OPNOTSUPP.into()) }
}

impl Server {
    /// Without a value, it removes the attribute.
    pub(super) fn set_attribute(
        &self,
        inode: INodeNo,
        name: &OsStr,
        value: Option<(&[u8], i32)>,
    ) -> io::Result<()> {
        require_user_namespace(name.as_encoded_bytes())?;
        let (file, _disk) = (self.inode(inode)?, self.disk()?);
        Ok(match value {
            Some((value, flags)) => setxattr(
                path(&file),
                name,
                value,
                XattrFlags::from_bits_retain(flags.cast_unsigned()),
            ),
            None => removexattr(path(&file), name),
        }?)
    }

    /// Answers with a value, or without a name with all names. A size of zero asks for the size.
    pub(super) fn get_attribute(
        &self,
        inode: INodeNo,
        name: Option<&OsStr>,
        size: u32,
        reply: ReplyXattr,
    ) {
        match self.read_attribute(inode, name) {
            Ok(bytes) if size == 0 => reply.size(bytes.len() as u32),
            Ok(bytes) if bytes.len() <= size as usize => reply.data(&bytes),
            Ok(_) => reply.error(fuser::Errno::ERANGE),
            Err(error) => reply.error(errno_for_node(&error)),
        }
    }

    fn read_attribute(&self, inode: INodeNo, name: Option<&OsStr>) -> io::Result<Vec<u8>> {
        name.iter().try_for_each(|name| require_user_namespace(name.as_encoded_bytes()))?;
        let (file, mut bytes) = (self.inode(inode)?, vec![0; BYTES_MAX]);
        if let Some(name) = name {
            let length = getxattr(path(&file), name, &mut bytes[..])?;
            return Ok(bytes[..length].to_vec());
        }
        let length = listxattr(path(&file), &mut bytes[..])?;
        let names = bytes[..length].split_inclusive(|byte| *byte == 0);
        Ok(names.filter(|name| require_user_namespace(name).is_ok()).flatten().copied().collect())
    }
}
