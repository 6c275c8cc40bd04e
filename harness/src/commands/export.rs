//! `tribunal export`: a stored run's history, or any other, in the format of another tool.

use crate::cli::ExportArgs;
use crate::exit::{Ending, Failure};
use crate::store::history_file::{self, ReadAs};
use crate::store::{RunDir, export};
use crate::terminal::output;
use checkers::history::NilAnswer;
use std::fs::File;
use std::io::{BufWriter, ErrorKind, Write};
use std::path::Path;

/// Writes to a file or to standard output.
pub(super) fn export(args: &ExportArgs) -> Result<Ending, Failure> {
    let given = Path::new(&args.run);
    let file = match given.is_file() {
        true => given.to_owned(),
        false => RunDir::find(&args.store.store, &args.run)?.history()?,
    };
    let mut loaded = history_file::load(&file, ReadAs::default())?;
    loaded.notes.iter().for_each(|note| output::tell(&format!("NOTE: {note}")));
    if !given.is_file() {
        // A run's clients leave out the nil that they found; `check` of a file cannot know that.
        for f in ["read", "get"] {
            loaded.reading.history.treat_nil_as_found(f, NilAnswer::Unknown);
        }
    }
    let history = &loaded.reading.history;
    let Some(path) = &args.output else {
        let mut out = BufWriter::new(std::io::stdout().lock());
        return match export::write(history, args.format, &mut out).and_then(|()| out.flush()) {
            Err(error) if error.kind() != ErrorKind::BrokenPipe => {
                Err(Failure::ControlLost(format!("standard output cannot be written: {error}")))
            }
            _ => Ok(Ending::Valid),
        };
    };
    let written = File::create(path).and_then(|file| {
        let mut out = BufWriter::new(file);
        export::write(history, args.format, &mut out)?;
        out.flush()
    });
    written.map_err(|error| {
        Failure::Usage(format!("{} cannot be written: {error}", path.display()))
    })?;
    Ok(Ending::Valid)
}
