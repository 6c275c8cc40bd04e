//! The bundled systems (`systems`), the building blocks that they share (`parts`), and the state
//! machine that replicated logs drive (`machine`).

pub mod catalogue;
pub mod machine;
mod named;
pub mod parts;
pub mod systems;

pub use systems::of::Of;
