//! The bundled systems (`bundled`), the building blocks that they share (`parts`), and the state
//! machine that replicated logs drive (`machine`).

pub mod bundled;
pub mod catalogue;
pub mod machine;
mod named;
pub mod parts;

pub use crate::bundled::of::Of;
