//! The flags of `tribunal check` that rename or ignore the functions of a history.

use clap::Args;

/// They stand beside the released `CheckArgs`, which cannot grow.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Function names")]
pub struct FunctionArgs {
    /// Check operations of the function FROM as the model's function TO; may be repeated
    #[arg(long, value_name = "FROM=TO", value_parser = mapping)]
    #[arg(value_delimiter = ',', conflicts_with = "stream")]
    map_function: Vec<(String, String)>,
    /// Skip operations of this function, which must not affect the model; may be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',', conflicts_with = "stream")]
    ignore_function: Vec<String>,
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
