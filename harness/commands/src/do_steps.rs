//! `tribunal do`: passes scenario steps to the `tribunal exec` that it runs in.

use crate::cli::exec::DoFlags;
use crate::control::{Reply, Request, Socket, StepError, VARIABLE};
use crate::exit::{Ending, Failure};
use crate::terminal::output::{say_json, tell};
use harness_run::run::runner::event_loop;

pub(super) fn do_steps(DoFlags { steps, test, result, json }: DoFlags) -> Result<Ending, Failure> {
    let Some(path) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) else {
        return Err(Failure::Usage(format!(
            "`do` works only inside a command that `tribunal exec` runs, which sets {VARIABLE}\n\
             for example: tribunal exec -- pytest"
        )));
    };
    let (socket, request) =
        (Socket(path.into()), Request::Do { steps: steps.join(" "), test, result });
    let reply = event_loop()?.block_on(async { socket.open(&request).await?.receive().await });
    let Reply { error, mut status } = reply.map_err(|error| {
        Failure::ControlLost(format!("cannot reach `tribunal exec`, which may have ended: {error}"))
    })?;
    if json {
        status["error"] = error.as_ref().map(ToString::to_string).into();
        say_json(&status);
    }
    match error {
        None => Ok(Ending::Valid),
        Some(StepError::Invalid(why)) => {
            Err(Failure::Usage(format!("{why}\nsee docs/scenarios.md")))
        }
        Some(StepError::Failed(why)) => {
            tell(&format!("tribunal: {why}"));
            Ok(Ending::Invalid)
        }
    }
}
