//! `tribunal heal` and `tribunal agent`: undoing what a run that is gone may have left behind.
//!
//! `heal` recovers stored and registered runs and then looks for left-over processes by their tag,
//! which finds them even when the ledger is lost. With `--on`, it asks that environment instead.
//! `agent` is the watchdog that replays one ledger as soon as its controller is silent.

use crate::cli::{AgentArgs, HealArgs};
use harness_case::backends::{Selection, all_backends, registry};
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::{harmless, harmless_sentence, listing, say};
use harness_config::terminal::shell;
use harness_store::RunDir;
use nemesis::agent::{self, Ended};
use nemesis::ledger::{self, Mode, Outcome, Replay};
use nemesis::sweep::{self, Owner, Swept};

/// Undoes, or only says, what is left over.
pub(super) fn heal(args: &HealArgs) -> Result<Ending, Failure> {
    let mode = if args.check { Mode::Check } else { Mode::Undo };
    let remaining = match &args.on {
        Some(environment) => heal_environment(environment, mode)?,
        None => heal_runs(args, mode)?,
    };
    Ok(if remaining { Ending::FaultsRemain } else { Ending::Valid })
}

/// Returns whether faults may remain.
fn heal_environment(environment: &Selection, mode: Mode) -> Result<bool, Failure> {
    let findings = environment.backend.heal(environment.argument(), mode)?;
    say(&format!("looked at {}:", harmless(&environment.to_string())));
    for (place, Ok(state) | Err(state)) in &findings {
        say(&format!("  {}: {}", harmless(place), harmless_sentence(state)));
    }
    let remaining = findings.iter().any(|(_, state)| state.is_err());
    say(if remaining { "faults may remain" } else { "nothing is left over" });
    Ok(remaining)
}

/// Prints where it looks. Returns the runs, oldest first, and whether some may be missing.
fn find_runs(args: &HealArgs) -> Result<(Vec<RunDir>, bool), Failure> {
    let store = &args.store.store;
    if let Some(name) = &args.run {
        let run = RunDir::find(store, name)?;
        say(&format!("looking at the run {}", shell::path(run.path())));
        return Ok((vec![run], false));
    }
    let mut runs = registry::runs_below(&store.canonicalize().unwrap_or_else(|_| store.clone()));
    say(&format!("looking at the runs below {}: {} found", shell::path(store), runs.len()));
    let registered = registry::registered_runs();
    let count = registered.as_ref().map(|runs| format!("{} found", runs.len()));
    let count = count.unwrap_or_else(ToString::to_string);
    say(&match registry::directory() {
        Ok(path) => format!("looking at the runs registered in {}: {count}", shell::path(&path)),
        Err(error) => format!("there is no registry of runs: {error}"),
    });
    let is_incomplete = registered.is_err();
    runs.extend(registered.unwrap_or_default());
    runs.sort_by_cached_key(|run| (run.time(), run.path().to_owned()));
    runs.dedup();
    Ok((runs, is_incomplete))
}

/// Returns whether faults may remain.
fn heal_runs(args: &HealArgs, mode: Mode) -> Result<bool, Failure> {
    let (runs, mut remaining) = find_runs(args)?;
    let (mut rows, mut has_asked_hosts) = (Vec::new(), false);
    for run in runs {
        if registry::is_active(&run) {
            rows.push([run.name(), "the run".into(), "skipped: it is still active".into()]);
            continue;
        }
        for (host, state) in all_backends().flat_map(|backend| backend.recover(&run, mode)) {
            remaining |= state.is_err();
            has_asked_hosts = true;
            let (Ok(state) | Err(state)) = state;
            rows.push([run.name(), harmless(&host), harmless_sentence(&state)]);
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
    say(match mode {
        Mode::Undo => "looking at the processes and containers of this machine",
        Mode::Check => "looking at the processes of this machine",
    });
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
    if !rows.is_empty() {
        say(&listing(["run", "what", "state"], &rows));
    } else if !remaining {
        say("nothing is left over in these places");
    }
    if !has_asked_hosts {
        say("no remote host was asked; to ask them: tribunal heal --on ssh:INVENTORY, or k8s:...");
    }
    Ok(remaining)
}

fn rows_of(run: &str, replay: &Replay) -> Vec<[String; 3]> {
    let state = |outcome: &Outcome| match outcome {
        Outcome::Undone => "undone".to_owned(),
        Outcome::Needed => "still in effect".to_owned(),
        Outcome::NotNeeded => "no longer in effect".to_owned(),
        Outcome::Gone => "its process has exited".to_owned(),
        Outcome::Vanished => "nothing to undo: it ended when its run did".to_owned(),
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
