//! The value of `--scenario`. It travels among the options of `--set`, because the released types
//! that hold a run cannot grow.

use crate::cli::RunArgs;
use crate::exit::Failure;
use std::io::Read;
use std::path::Path;

pub(crate) const FLAG: &str = "scenario";
pub(crate) const PREFIX: &str = "scenario=";

const FILE_BYTES_MAX: u64 = 100 << 10;

/// The steps, or the path of their file until the run is resolved.
pub(crate) fn get(args: &RunArgs) -> Option<&str> {
    args.options.iter().rev().find_map(|option| option.strip_prefix(PREFIX))
}

pub(crate) fn set(args: &mut RunArgs, value: &str) {
    args.options.retain(|option| !option.starts_with(PREFIX));
    args.options.push(format!("{PREFIX}{value}"));
}

/// Whether a value names a file. A step of one word has neither a dot nor a slash.
pub(crate) fn is_path(value: &str) -> bool {
    Path::new(value).is_file() || value.contains(['.', '/']) && !value.contains(char::is_whitespace)
}

/// The text of a scenario's file. It becomes an argument of other processes, which limits its size.
pub(crate) fn read(path: &str) -> Result<String, Failure> {
    let mut text = String::new();
    let read = std::fs::File::open(path)
        .and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_string(&mut text));
    match read {
        Ok(bytes) if bytes as u64 > FILE_BYTES_MAX => {
            Err(Failure::Usage(format!("--scenario {path} is larger than 100 KiB")))
        }
        Ok(_) => Ok(text.trim_start_matches('\u{feff}').to_owned()),
        Err(error) => {
            Err(Failure::Usage(format!("--scenario {path} cannot be read as UTF-8 text: {error}")))
        }
    }
}
