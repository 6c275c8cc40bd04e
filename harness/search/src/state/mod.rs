//! What a hunt remembers and stores.

pub(crate) mod code_coverage;
pub mod corpus_directory;
pub mod directory;
pub(crate) mod earlier_findings;
pub(crate) mod grouping;
pub mod journal;
pub mod migrate;
pub(crate) mod page_facts;
pub(crate) mod scope;
pub(crate) mod subject;
pub mod tally;
