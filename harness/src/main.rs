//! `tribunal`: controller, node server and node agent in one static file.

use std::process::ExitCode;
use targets_core::sys::LargePages;

#[global_allocator]
static MEMORY: LargePages = LargePages;

fn main() -> ExitCode {
    tribunal::main_with(&[])
}
