//! Unmodified programs in deterministic virtual time, for the simulator.
//!
//! ```text
//!   simulator --Step: time, input--> machine (process 1 of its namespaces) --ptrace--> program
//!             <--Report: output, when it wakes--
//! ```
//!
//! Each node has a machine: this executable, started again with [`MACHINE_FLAG`]. It runs one
//! thread of the program at a time, chosen by the seed, and answers the system calls through which
//! time, randomness and scheduling could leak in. Nothing runs between two steps.

mod core_pin;
mod machine;
#[cfg(target_arch = "x86_64")]
mod tracer;
mod wire;

pub(crate) use core_pin::CorePin;
pub(crate) use machine::Machine;
pub use wire::{ASSERTIONS, DATA_DIRECTORY, Launch, ProcessSpec};
pub(crate) use wire::{
    Action, ChildEvent, Content, FileEvent, MachineError, Report, Segment, Step,
};

/// The only argument with which this executable is a machine.
pub const MACHINE_FLAG: &str = machine::FLAG;

/// Serves steps on standard input and output, until the input ends.
pub fn serve_machine() {
    #[cfg(target_arch = "x86_64")]
    let served = targets_core::sys::with_block_cache(tracer::serve);
    #[cfg(not(target_arch = "x86_64"))]
    let served: Result<(), _> = Err(MachineError::Architecture);
    if let Err(error) = served {
        // If this fails, the simulator is gone.
        let _ = wire::send(&mut std::io::stdout(), &wire::Reply::Failed(error));
    }
}

/// Simulates this executable, and says why that is not possible here, if it is not.
pub fn why_unavailable() -> Option<String> {
    let words = vec!["/proc/self/exe".to_owned(), "--version".to_owned()];
    let processes =
        vec![ProcessSpec { words, directory: "/".to_owned(), ..ProcessSpec::default() }];
    let actions = vec![Action::Launch(Launch { processes, ..Launch::default() })];
    match Machine::start()
        .and_then(|mut it| it.step(&Step { actions, ..Step::default() }, |_| false))
    {
        Ok(report) if !report.stdout.is_empty() => None,
        Ok(report) => Some(String::from_utf8_lossy(&report.stderr).trim().to_owned()),
        Err(error) => Some(error.to_string()),
    }
}
