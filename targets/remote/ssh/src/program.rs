//! The executable that is copied to a host: this one, or its build for the host's architecture.

use flate2::Compression;
use flate2::write::GzEncoder;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::env::consts::ARCH;
use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

pub(super) struct Program {
    pub(super) hash: String,
    bytes: Vec<u8>,
    packed: OnceLock<Vec<u8>>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ProgramError {
    #[error(
        "this binary is dynamically linked and would not run on other hosts; `tribunal doctor` \
         shows how to get a static one"
    )]
    Dynamic,
    #[error("cannot read {}: {}", .0.display(), .1)]
    Unreadable(PathBuf, io::Error),
    #[error(
        "the host is {0:.40}, but this binary is for {ARCH}; set `other-binary` in an inventory to \
         the same version for the host"
    )]
    Missing(String),
    #[error("the host is {machine:.40}, but {} is not a program for it", path.display())]
    WrongArchitecture { machine: String, path: PathBuf },
}

impl Program {
    pub(super) fn own() -> Result<Arc<Self>, ProgramError> {
        if !cfg!(target_feature = "crt-static") {
            return Err(ProgramError::Dynamic);
        }
        Self::read_once(Path::new("/proc/self/exe"))
    }

    /// `machine` is what `uname -m` prints.
    pub(super) fn for_machine(
        machine: &str,
        path: Option<&Path>,
    ) -> Result<Arc<Self>, ProgramError> {
        let path = path.ok_or_else(|| ProgramError::Missing(machine.to_owned()))?;
        let mut header = Vec::new();
        let read = File::open(path).and_then(|file| file.take(20).read_to_end(&mut header));
        read.map_err(|error| ProgramError::Unreadable(path.into(), error))?;
        // It ends with `e_machine` of elf(5).
        match (machine, header.strip_prefix(b"\x7fELF")) {
            ("x86_64", Some([.., 62, 0])) | ("aarch64", Some([.., 183, 0])) => {
                Self::read_once(path)
            }
            _ => {
                Err(ProgramError::WrongArchitecture { machine: machine.into(), path: path.into() })
            }
        }
    }

    fn read_once(path: &Path) -> Result<Arc<Self>, ProgramError> {
        static READ: Mutex<BTreeMap<PathBuf, Arc<Program>>> = Mutex::new(BTreeMap::new());
        let mut read = READ.lock();
        if !read.contains_key(path) {
            let bytes =
                std::fs::read(path).map_err(|it| ProgramError::Unreadable(path.into(), it))?;
            let mut hash = String::new();
            for byte in Sha256::digest(&bytes) {
                write!(hash, "{byte:02x}").expect("text takes everything");
            }
            read.insert(path.into(), Arc::new(Self { hash, bytes, packed: OnceLock::new() }));
        }
        Ok(Arc::clone(&read[path]))
    }

    pub(super) fn packed(&self) -> &[u8] {
        self.packed.get_or_init(|| {
            let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
            packer
                .write_all(&self.bytes)
                .and_then(|()| packer.finish())
                .expect("memory takes everything")
        })
    }
}
