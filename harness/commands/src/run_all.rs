//! `tribunal run TARGET --workload all`: each workload that fits the target, one after the other.

use harness_case::CaseDraft;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::{listing, say};
use harness_run::executor::{self, Output};
use harness_run::runner::interrupt::Interrupts;
use workloads::catalogue::{Workload, that_fit};

/// The workload that stands for every one.
pub(super) const ALL: &str = "all";

/// Makes one run for each workload, with the other options as they are.
pub(super) fn run_all(options: &CaseDraft) -> Result<Ending, Failure> {
    if options.spec.json {
        return Err(Failure::Usage(
            "--json describes a single run: choose one workload".to_owned(),
        ));
    }
    let with_workload = |workload: &Workload| {
        let mut options = options.clone();
        workload.name.clone_into(&mut options.spec.workload);
        options.resolve()
    };
    let specs = that_fit(options.system.target).into_iter().map(with_workload);
    let specs = specs.collect::<Result<Vec<_>, _>>()?;
    let interrupts = Interrupts::for_command()?;
    let mut rows = Vec::new();
    let mut ending = Ending::Valid;
    for case in specs {
        let workload = case.workload.name;
        let output = Output::Terminal;
        let execution = executor::execute(&case, output, &|| interrupts.interrupted());
        let one = execution.map_err(|error| Failure::SetUp(format!("{workload}: {error}")))?.ending;
        let word = match one {
            Ending::Valid => "valid",
            Ending::Invalid => "invalid",
            Ending::Unknown => "unknown",
            Ending::FaultsRemain => "faults remain",
            Ending::Interrupted => "interrupted",
        };
        rows.push([workload.to_owned(), word.to_owned()]);
        ending = ending.merge(one);
        if one == Ending::Interrupted || interrupts.interrupted() {
            break;
        }
    }
    say(&listing(["workload", "verdict"], &rows));
    Ok(ending)
}
