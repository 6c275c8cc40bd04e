//! The flags of `tribunal check` about the functions and the fields of a history.

use clap::{Args, ValueEnum};

#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Functions and fields")]
pub struct FunctionArgs {
    /// Check operations of the function FROM as the model's function TO; may be repeated
    #[arg(long, value_name = "FROM=TO", value_parser = mapping)]
    #[arg(value_delimiter = ',', conflicts_with = "stream")]
    map_function: Vec<(String, String)>,
    /// Skip operations of this function, which must not affect the model; may be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',', conflicts_with = "stream")]
    ignore_function: Vec<String>,
    /// Accept a field that the model does not check: NAME or FUNCTION.NAME, where NAME may also be
    /// `argument` or `result`; may be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub ignore_field: Vec<String>,
    /// Treat this field beside the value as a part of the key; may be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',', conflicts_with = "stream")]
    pub key_field: Vec<String>,
    /// Treat this field beside the value as the argument of updates that have none
    #[arg(long, value_name = "NAME", conflicts_with = "stream")]
    pub argument_field: Option<String>,
    /// An error that means that its operation had no effect, where a final `*` matches the rest;
    /// may be repeated
    #[arg(long, value_name = "TEXT", conflicts_with = "stream")]
    pub definite_error: Vec<String>,
    /// An error that leaves open whether its operation had an effect, or `*` for all that are not
    /// declared definite; may be repeated
    #[arg(long, value_name = "TEXT")]
    pub indeterminate_error: Vec<String>,
    /// What orders the events, where their times contradict their order in the file
    #[arg(long, value_enum, value_name = "SOURCE", conflicts_with = "stream")]
    pub event_order: Option<EventOrder>,
    /// For a model program: a JSON pointer to the revision in a result. That order is tried first
    #[arg(long, value_name = "POINTER", value_parser = pointer)]
    pub order: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum EventOrder {
    File,
    Time,
}

impl FunctionArgs {
    /// Each function with its new name, or nothing if it is ignored.
    pub fn rules(&self) -> Vec<(&str, Option<&str>)> {
        let mapped = self.map_function.iter().map(|(from, to)| (bare(from), Some(bare(to))));
        mapped.chain(self.ignore_function.iter().map(|name| (bare(name), None))).collect()
    }
}

/// A name may be written as an EDN keyword.
fn bare(name: &str) -> &str {
    name.trim_start_matches(':')
}

#[derive(Debug, thiserror::Error)]
#[error("expected two function names, such as scan=read")]
struct BadMapping;

fn mapping(text: &str) -> Result<(String, String), BadMapping> {
    let names = text.split_once('=').filter(|(from, to)| !from.is_empty() && !to.is_empty());
    names.map(|(from, to)| (from.to_owned(), to.to_owned())).ok_or(BadMapping)
}

#[derive(Debug, thiserror::Error)]
#[error("expected a JSON pointer, such as /revision")]
struct BadPointer;

fn pointer(text: &str) -> Result<String, BadPointer> {
    (text.is_empty() || text.starts_with('/')).then(|| text.to_owned()).ok_or(BadPointer)
}
