//! `tribunal compare`: two stored runs side by side, on the terminal and as a page.

use crate::cli::CompareArgs;
use harness_check::stored::{self, StoredRun};
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::{listing, say};
use harness_run::verdict::judge::Spend;
use harness_store::{RunDir, write_whole};
use reports::{Comparison, Side};
use std::time::Duration;

/// Both runs are judged again, as for a report.
const CHECK_BUDGET: Duration = Duration::from_secs(300);

/// Prints the figures, and writes the page if a place is given.
pub(super) fn compare(args: &CompareArgs) -> Result<Ending, Failure> {
    let read = |name: &str| -> Result<_, Failure> {
        let run = RunDir::find(&args.store.store, name)?;
        let StoredRun { record, history, judged, .. } =
            stored::load(&run, |_| Spend::time(CHECK_BUDGET))?;
        Ok((record.facts, history, judged.judgements))
    };
    let runs = [read(&args.first)?, read(&args.second)?];
    let sides =
        runs.each_ref().map(|(facts, history, judgements)| Side { facts, history, judgements });
    let Comparison { rows, page } = reports::compare(sides)
        .map_err(|error| Failure::Internal(format!("cannot generate the page: {error}")))?;
    let names = runs.each_ref().map(|(facts, ..)| facts.run.as_str());
    let rows = rows.into_iter().map(|row| {
        let [first, second] = row.values;
        [row.label.to_owned(), first, second, row.change]
    });
    say(&listing(["", names[0], names[1], "change"], &rows.collect::<Vec<_>>()));
    if let Some(path) = &args.output {
        write_whole(path, page.as_bytes()).map_err(|error| {
            Failure::Usage(format!("{error}\nchoose another path with -o FILE"))
        })?;
        say(&path.display().to_string());
    }
    Ok(Ending::Valid)
}
