//! A host's copy of `{shared}`, which travels as a tar archive in base64.

use base64::prelude::{BASE64_STANDARD, Engine};
use std::io::{self, Cursor, ErrorKind};
use std::path::Path;

/// An archive has to fit into one message.
const ARCHIVE_MIB_MAX: usize = 40;

pub(super) fn export(directory: &Path) -> io::Result<String> {
    let mut buffer = vec![0; ARCHIVE_MIB_MAX << 20];
    let mut archive = tar::Builder::new(Cursor::new(&mut buffer[..]));
    archive.follow_symlinks(false);
    match archive.append_dir_all(".", directory).and_then(|()| Ok(archive.into_inner()?.position()))
    {
        Ok(length) => Ok(BASE64_STANDARD.encode(&buffer[..length as usize])),
        Err(error) if error.kind() == ErrorKind::WriteZero => Err(io::Error::other(format!(
            "it exceeds {ARCHIVE_MIB_MAX} MiB; use storage that all hosts mount instead"
        ))),
        Err(error) => Err(error),
    }
}

pub(super) fn import(directory: &Path, archive: &str) -> io::Result<()> {
    let bytes = BASE64_STANDARD.decode(archive).map_err(io::Error::other)?;
    if directory.exists() {
        std::fs::remove_dir_all(directory)?;
    }
    tar::Archive::new(&bytes[..]).unpack(directory)
}

#[cfg(test)]
mod tests {
    use super::{ARCHIVE_MIB_MAX, export, import};
    use std::fs;

    #[test]
    fn a_copy_replaces_the_directory_unless_it_is_too_large() {
        let hosts = tempfile::tempdir().unwrap();
        let [one, other] = ["one", "other"].map(|it| hosts.path().join(it));
        for (directory, name) in [(&one, "backup"), (&other, "stale")] {
            import(directory, "").unwrap();
            fs::write(directory.join(name), name).unwrap();
        }
        import(&other, &export(&one).unwrap()).unwrap();
        assert_eq!(fs::read(other.join("backup")).unwrap(), b"backup");
        assert!(!other.join("stale").exists());
        fs::write(one.join("backup"), vec![1; ARCHIVE_MIB_MAX << 20]).unwrap();
        assert!(export(&one).unwrap_err().to_string().contains("exceeds 40 MiB"));
    }
}
