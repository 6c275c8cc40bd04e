//! `tribunal do`: passes scenario steps to the `exec` that it runs in, or to a running `up`.

use crate::cli::exec::DoFlags;
use harness_case::control::{
    Announcement, BodyFailure, Reply, Request, Socket, StepError, VARIABLE,
};
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::output::{say_json, tell};
use harness_config::terminal::shell;
use harness_run::runner::event_loop;
use std::path::Path;

/// The variable has priority, so that the command of `exec` never reaches another cluster.
fn find_socket(store: &Path) -> Result<Socket, Failure> {
    if let Some(path) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) {
        return Ok(Socket(path.into()));
    }
    match &Socket::of_held_clusters(store)[..] {
        [only] => Ok(only.clone()),
        [] => Err(Failure::Usage(format!(
            "no cluster is up in {}: run `do` in the directory of a running `tribunal up`, or \
             inside a command of `tribunal exec`",
            store.display()
        ))),
        several => {
            let choices = several.iter().map(|it| format!("\n{VARIABLE}={}", shell::path(&it.0)));
            let choices = String::from_iter(choices);
            Err(Failure::Usage(format!("several clusters are up; choose one with{choices}")))
        }
    }
}

fn send(store: &Path, request: &Request) -> Result<Reply, Failure> {
    let socket = find_socket(store)?;
    let reply = event_loop()?.block_on(async { socket.open(request).await?.receive().await });
    reply.map_err(|error| {
        Failure::ControlLost(format!("cannot reach the cluster, whose run may have ended: {error}"))
    })
}

pub(super) fn do_steps(flags: DoFlags) -> Result<Ending, Failure> {
    let DoFlags { steps, test, result, body, announce, json, store } = flags;
    if let Some(text) = announce {
        let announcement = serde_json::from_str(&text)
            .map_err(|error| Failure::Usage(format!("--announce: {error}")))?;
        say_json(&send(&store.store, &Request::Announce(announcement))?.status);
        return Ok(Ending::Valid);
    } else if let Some(moment) = body {
        let announcement = match &*moment {
            "begins" => Announcement::Begins {
                can_repeat: false,
                can_trace: false,
                has_invariant: false,
                follows_failed_teardown: false,
            },
            end => {
                let is_assertion = (end == "error").then_some(false);
                let failure = BodyFailure { is_assertion, ..BodyFailure::default() };
                Announcement::Ended { has_passed: end == "passed", failure }
            }
        };
        // The same test also runs without Tribunal.
        if std::env::var_os(VARIABLE).is_some_and(|path| !path.is_empty()) {
            send(&store.store, &Request::Announce(announcement))?;
        }
        return Ok(Ending::Valid);
    }
    let sequential_caller = Some(std::os::unix::process::parent_id()).filter(|parent| {
        std::fs::read_dir(format!("/proc/{parent}/task")).is_ok_and(|threads| threads.count() == 1)
    });
    let request = Request::Do { steps: steps.join(" "), test, result, sequential_caller };
    let Reply { error, mut status } = send(&store.store, &request)?;
    if json {
        status["error"] = error.as_ref().map(ToString::to_string).into();
        say_json(&status);
    }
    match error {
        None => Ok(Ending::Valid),
        Some(StepError::Invalid(why)) => {
            Err(Failure::Usage(format!("{why}\nsee docs/reference/scenarios.md")))
        }
        Some(StepError::Failed(why)) => {
            tell(&format!("tribunal: {why}"));
            Ok(Ending::Invalid)
        }
    }
}
