//! `tribunal export`: a stored run's history, or any other, in the format of another tool.

use crate::cli::ExportArgs;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::output;
use harness_store::history_file::{self, ReadAs};
use harness_store::{RunDir, export};
use std::fs::File;
use std::io::ErrorKind;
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
    loaded.reading.history.restore_nil_reads_of_a_run();
    let history = &loaded.reading.history;
    let Some(path) = &args.output else {
        let mut out = std::io::stdout().lock();
        return match export::write(history, args.format, &mut out) {
            Err(error) if error.kind() != ErrorKind::BrokenPipe => {
                Err(Failure::ControlLost(format!("standard output cannot be written: {error}")))
            }
            _ => Ok(Ending::Valid),
        };
    };
    let written =
        File::create(path).and_then(|mut file| export::write(history, args.format, &mut file));
    written.map_err(|error| {
        Failure::Usage(format!("{} cannot be written: {error}", path.display()))
    })?;
    Ok(Ending::Valid)
}
