//! Plans of faults, and the engine that carries them out. It is one program: each more would have
//! everything linked to it once again. A new file is named here and not in `Cargo.toml`.

mod adapt;
mod crashed;
mod engine;
mod maintenance;
mod plans;
mod registry;
mod removal;
mod support;
mod undo;
