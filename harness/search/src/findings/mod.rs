//! Findings, their files, and their verification.

pub mod finding;
pub(crate) mod finding_record;
pub mod known;
pub mod known_directory;
pub mod known_file;
pub(crate) mod rate;
pub mod verify;
