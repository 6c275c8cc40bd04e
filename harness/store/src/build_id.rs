//! Tells builds of this program apart.

pub use harness_config::sys::VERSION;

use harness_config::exit::Failure;
use std::fs::File;
use std::io::Read;

/// Which build this is: the length and a checksum of the running program's bytes.
///
/// The bytes and not the file's date: a copy on another machine goes on with a hunt, and a rebuild
/// that changed nothing does too. Every hunt reads the whole program, so the checksum is CRC-32,
/// which has hardware support, and not the standard library's hash.
pub fn build() -> Result<String, Failure> {
    let hashed = || -> std::io::Result<u64> {
        // The path of the program may lead to a newer build by now; this does not.
        let program = File::open("/proc/self/exe");
        let mut program = program.or_else(|_| File::open(std::env::current_exe()?))?;
        let (mut hasher, mut total) = (crc32fast::Hasher::new(), 0);
        let mut bytes = vec![0; 1 << 16];
        loop {
            match program.read(&mut bytes)? {
                0 => return Ok(total << 32 | u64::from(hasher.finalize())),
                length => {
                    hasher.update(&bytes[..length]);
                    total += length as u64;
                }
            }
        }
    };
    let refused = |error| Failure::SetUp(format!("cannot read this executable: {error}"));
    Ok(format!("{:016x}", hashed().map_err(refused)?))
}
