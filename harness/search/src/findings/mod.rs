//! Findings, their files, and their verification.

mod current_baseline;
pub mod finding;
pub(crate) mod finding_record;
pub mod known;
pub mod known_directory;
pub mod known_file;
pub(crate) mod rate;
pub mod verify;
