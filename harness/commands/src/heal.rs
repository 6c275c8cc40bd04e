//! `tribunal heal` and `tribunal agent`: undoing what a run that is gone may have left behind.
//!
//! `heal` replays the ledgers of stored runs and then looks for left-over processes by their tag,
//! which finds them even when the ledger is lost. `agent` is the watchdog that does the same for
//! one ledger as soon as its controller is silent.

use crate::backends::all_backends;
use crate::cli::{AgentArgs, HealArgs};
use crate::exit::{Ending, Failure};
use crate::store::RunDir;
use crate::terminal::output::tell;
use crate::terminal::screen::{harmless, listing, say};
use nemesis::agent::{self, Ended};
use nemesis::ledger::{self, Mode, Outcome, Replay};
use nemesis::sweep::{self, Owner, Swept};

/// Undoes, or only says, what is left over.
pub(super) fn heal(args: &HealArgs) -> Result<Ending, Failure> {
    let mode = if args.check { Mode::Check } else { Mode::Undo };
    let runs = match &args.run {
        Some(name) => vec![RunDir::find(&args.store.store, name)?],
        None => RunDir::all(&args.store.store),
    };
    let mut rows = Vec::new();
    let mut remaining = false;
    for run in runs {
        for (host, state) in all_backends().flat_map(|backend| backend.recover(&run, mode)) {
            remaining |= state.is_err();
            rows.push([run.name(), harmless(&host), harmless(&state.unwrap_or_else(|why| why))]);
        }
        let path = run.file("faults.jsonl");
        if !path.exists() {
            continue;
        }
        match ledger::replay(&path, mode) {
            Ok(replay) => {
                remaining |= replay.leaves_faults();
                rows.extend(rows_of(&run.name(), &replay));
            }
            Err(error) => {
                remaining = true;
                rows.push([run.name(), "the ledger".into(), harmless(&error.to_string())]);
            }
        }
    }
    let tagged = sweep::sweep(mode)
        .map_err(|error| Failure::SetUp(format!("processes cannot be listed: {error}")))?;
    for process in tagged {
        let fate = match (&process.swept, process.owner) {
            (Swept::LeftAlone, Owner::Alive) => "skipped: its run is still active".to_owned(),
            (Swept::LeftAlone, _) => "skipped: its owner is unknown".to_owned(),
            (Swept::LeftOver, _) => {
                remaining = true;
                "left over".to_owned()
            }
            (Swept::Killed, _) => "killed".to_owned(),
            (Swept::Gone, _) => "gone".to_owned(),
            (Swept::Failed(why), _) => {
                remaining = true;
                format!("cannot be killed: {why}")
            }
        };
        rows.push([harmless(&process.tag), format!("process {}", process.pid), fate]);
    }
    for left in all_backends().flat_map(|backend| backend.clean_up(mode)) {
        remaining |= left.removed.is_err();
        let fate = left.removed.map_or_else(|why| harmless(&why), |()| "removed".into());
        rows.push([harmless(&left.run), left.what.to_owned(), fate]);
    }
    if rows.is_empty() {
        say("nothing is left over");
    } else {
        say(&listing(["run", "what", "state"], &rows));
    }
    Ok(if remaining { Ending::FaultsRemain } else { Ending::Valid })
}

fn rows_of(run: &str, replay: &Replay) -> Vec<[String; 3]> {
    let state = |outcome: &Outcome| match outcome {
        Outcome::Undone => "undone".to_owned(),
        Outcome::Needed => "still in effect".to_owned(),
        Outcome::NotNeeded => "no longer in effect".to_owned(),
        Outcome::Gone => "its process has exited".to_owned(),
        Outcome::Vanished => "removed with its run".to_owned(),
        Outcome::Failed(why) => format!("cannot be undone: {}", harmless(why)),
    };
    let mut rows: Vec<_> = replay
        .replayed
        .iter()
        .map(|one| [run.to_owned(), harmless(&one.text), state(&one.outcome)])
        .collect();
    for line in &replay.unreadable_lines {
        let what = format!("line {line} of the ledger");
        rows.push([run.to_owned(), what, "truncated or unrecognized: ignored".into()]);
    }
    rows
}

/// Watches over a ledger until its controller is gone or hangs.
pub(super) fn agent(args: &AgentArgs) -> Result<Ending, Failure> {
    let mut input = std::io::stdin().lock();
    let (ended, replay) = agent::run(&args.ledger, args.lease, &mut input)
        .map_err(|error| Failure::Usage(error.to_string()))?;
    let why = match ended {
        Ended::InputClosed => "the controller closed the connection",
        Ended::LeaseMissed => "the controller's lease expired",
    };
    tell(&format!("tribunal agent: {why}; {} faults checked", replay.replayed.len()));
    Ok(if replay.leaves_faults() { Ending::FaultsRemain } else { Ending::Valid })
}
