//! Assertions of the Antithesis SDKs, collected from nodes and test commands.
//!
//! Outside Antithesis, an SDK writes a line of JSON for each assertion to the file that
//! `ANTITHESIS_SDK_LOCAL_OUTPUT` names. Programs without an SDK write the same lines to
//! `$ANTITHESIS_OUTPUT_DIR/sdk.jsonl`. Both have to be regular files: the Go SDK truncates its
//! file, and drops every assertion if that fails.
//!
//! ```text
//!   output     the variables and file names
//!   records    what the lines say              tail       reads a file as it grows
//!   spool      a file of its own for each writer, and the thread that reads
//!   late       findings that belong to no operation
//! ```

pub mod late;
pub mod output;
pub mod records;
pub mod spool;
mod sys;
pub mod tail;
#[cfg(test)]
mod tests;

pub use output::variables;
