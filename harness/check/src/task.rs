//! One history file that is being checked, with its flags and its limits.

use super::model::Model;
use super::question;
use crate::args::CheckArgs;
use crate::args::functions::EventOrder;
use checkers::invariants::Invariant;
use checkers_core::history::fields::FieldPolicy;
use checkers_core::history::import::Format;
use checkers_linearizable::Object;
use harness_config::exit::Failure;
use harness_config::terminal::shell;
use harness_run::verdict::judge::Spend;
use harness_store::history_file::{self, Limits, Loaded};
use std::io::BufRead;
use std::path::Path;
use std::time::Instant;

/// What the inputs of a command share.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub(super) args: &'a CheckArgs,

    pub(super) model: &'a Model,
    /// The words of the command line, if it is one of `tribunal check`.
    pub(super) command: &'a [String],
    /// Whether the answer includes the history.
    pub(super) keeps_history: bool,
}

#[derive(Clone, Copy)]
pub(super) struct Task<'a> {
    pub(super) request: Request<'a>,
    /// As the command line names it.
    pub(super) input: &'a str,
    pub(super) file: &'a Path,
    pub(super) began: Instant,
}

impl Request<'_> {
    pub(super) fn field_policy(&self) -> FieldPolicy {
        FieldPolicy {
            ignored: self.args.functions.ignore_field.clone(),
            mapped_functions: Vec::from_iter(
                self.args
                    .functions
                    .rules()
                    .into_iter()
                    .filter_map(|(f, to)| Some((f.into(), to?.into()))),
            ),
            declared: self
                .args
                .functions
                .key_field
                .iter()
                .chain(&self.args.functions.argument_field)
                .cloned()
                .collect(),
            is_sorted_later: self.args.functions.event_order == Some(EventOrder::Time),
            is_verbatim: matches!(self.model, Model::Program(_)),
            distrusts_echoes: self.model.object() == Some(Object::Counter)
                || self.model.invariant() == Some(Invariant::Counter),
            uses_arguments_and_results: self.model.uses_arguments_and_results(),
            is_accounted_later: !self.args.stream,
        }
    }

    /// A line that can be pasted: the command with these flags added.
    pub(super) fn command_with(&self, flags: &[String]) -> String {
        let start = match self.command {
            [] => &["tribunal".to_owned(), "check".to_owned(), "FILE".to_owned()],
            words => words,
        };
        // Most of the flags need the whole history.
        let words = start.iter().filter(|word| *word != "--stream").chain(flags);
        format!("\n    {}", shell::command(&Vec::from_iter(words.cloned())))
    }
}

impl Task<'_> {
    pub(super) fn open(&self) -> Result<(Box<dyn BufRead + Send>, Format), Failure> {
        let args = self.request.args;
        let limits = Limits::new(args.mem, self.began.checked_add(args.budget));
        history_file::open_limited(self.file, question::read_as(args).format, limits)
    }

    pub(super) fn load(&self) -> Result<Loaded, Failure> {
        let ((reader, format), policy) = (self.open()?, self.request.field_policy());
        let options = question::read_as(self.request.args).options;
        history_file::load_with_fields(reader, format, self.file, options, &policy)
    }

    /// What is left for a checker, beside a history of so many events.
    pub(super) fn spend(&self, events_held: usize) -> Spend {
        let whole = question::spend(self.request.args, events_held);
        Spend { time: whole.time.saturating_sub(self.began.elapsed()), ..whole }
    }

    /// The refusal of what stands in this line.
    pub(super) fn refusal(&self, line: usize, problem: impl std::fmt::Display) -> Failure {
        Failure::Usage(format!("{}:{line}: {problem}", self.file.display()))
    }
}
