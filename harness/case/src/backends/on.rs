//! The parser of the flag `--on`.

use super::{Selection, SelectionError, all_backends};
use clap::Arg;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::error::ErrorKind;
use std::any::TypeId;
use std::ffi::OsStr;

/// Lets the command's `--on` take every backend, whether its field is a [`Selection`] or a string.
pub fn with_all_backends(command: clap::Command) -> clap::Command {
    let command = command.mut_args(with_argument_forms);
    command.mut_args(|flag| match flag.get_id() == "on" {
        true if flag.get_value_parser().type_id() == TypeId::of::<String>() => {
            flag.value_parser(EnvironmentParser.map(|it| it.to_string()))
        }
        true => flag.value_parser(EnvironmentParser),
        false => flag,
    })
}

/// `-h` lists only the names of the backends, without the descriptions that show their arguments.
fn with_argument_forms(flag: Arg) -> Arg {
    let Some(help) = flag.get_help().filter(|_| flag.get_id() == "on").cloned() else {
        return flag;
    };
    let forms =
        all_backends().filter_map(|it| Some(format!("{}:{}", it.name(), it.argument_name()?)));
    let short_help = format!("{help} (remote: {})", Vec::from_iter(forms).join(", "));
    let long_help = flag.get_long_help().cloned().unwrap_or(help);
    flag.help(short_help).long_help(long_help)
}

#[derive(Clone, Copy, Debug)]
struct EnvironmentParser;

fn backend_names() -> impl Iterator<Item = PossibleValue> {
    all_backends().map(|backend| PossibleValue::new(backend.name()).help(backend.about()))
}

impl TypedValueParser for EnvironmentParser {
    type Value = Selection;

    fn parse_ref(
        &self,
        command: &clap::Command,
        flag: Option<&Arg>,
        value: &OsStr,
    ) -> Result<Selection, clap::Error> {
        let text = clap::builder::StringValueParser::new().parse_ref(command, flag, value)?;
        let error = match text.parse::<Selection>() {
            Ok(selection) => return Ok(selection),
            Err(error) => error,
        };
        if let SelectionError::Unknown(_) = error {
            // Fails with the list of names and a suggestion.
            PossibleValuesParser::new(backend_names()).parse_ref(command, flag, value)?;
        }
        let message = format!("--on {text}: {error}\n");
        Err(clap::Error::raw(ErrorKind::InvalidValue, message).with_cmd(command))
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(backend_names()))
    }
}
