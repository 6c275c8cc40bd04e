//! What is tried of the crate from outside. It is one program, since each more would have the whole
//! crate linked to it once again. A new file is named here, or its tests never run.

mod anomalies;
mod bad_input;
mod bombs;
mod consistency;
mod corpus;
mod elle;
mod history_file;
mod invariants_corpus;
mod isolation;
mod list_orders;
mod live;
mod planted;
mod readers;
mod readers_corpus;
mod scripts;
mod simulated;
