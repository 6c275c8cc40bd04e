//! Tribunal's own lack of file descriptors, disk space or memory. A node or a client may see it as
//! an error, and the run must not blame the system for that.

use parking_lot::Mutex;
use std::fmt;
use std::io;

/// A process controls one run at a time.
static FIRST: Mutex<Option<Shortage>> = Mutex::new(None);

/// A resource that Tribunal could not get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shortage {
    resource: &'static str,
    activity: &'static str,
}

impl Shortage {
    /// Nothing if the error has another cause.
    fn of(error: &io::Error, activity: &'static str) -> Option<Self> {
        let resource = match error.raw_os_error()? {
            libc::EMFILE => "file descriptors (see ulimit -Hn)",
            libc::ENFILE => "file descriptors (see the sysctl fs.file-max)",
            libc::ENOSPC | libc::EDQUOT => "disk space",
            libc::ENOMEM => "memory",
            _ => return None,
        };
        Some(Self { resource, activity })
    }
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tribunal itself ran out of {} while {}", self.resource, self.activity)
    }
}

/// Remembers an error of one of Tribunal's own system calls, if it is the first shortage.
/// `activity` completes "while".
pub fn note(error: &io::Error, activity: &'static str) {
    if let Some(shortage) = Shortage::of(error, activity) {
        FIRST.lock().get_or_insert(shortage);
    }
}

/// The first shortage since the last call.
pub fn take() -> Option<Shortage> {
    FIRST.lock().take()
}

#[cfg(test)]
mod tests {
    use super::Shortage;
    use std::io::Error;

    #[test]
    fn only_the_kernels_errors_about_resources_are_shortages() {
        let of_code = |code| Shortage::of(&Error::from_raw_os_error(code), "reading");
        assert!(
            [libc::EMFILE, libc::ENOSPC, libc::ENOMEM].map(of_code).iter().all(Option::is_some)
        );
        assert_eq!([libc::ENOENT, libc::EIO].map(of_code), [None, None]);
        // An injected fault has no code of the kernel.
        assert_eq!(Shortage::of(&std::io::ErrorKind::StorageFull.into(), "reading"), None);
    }
}
