//! One client program, and the operations that it is doing.
//!
//! ```text
//!   ask --line--> to_send --> standard input
//!    ^                             |
//!    '--- answer, by id --- standard output
//! ```
//!
//! Lines that are written at the same time go out together, and answers come in any order.

use super::super::encoding::Encoding;
use super::super::lines::{Heard, read_line, request_line};
use checkers_core::client_error::PROGRAM_HAS_EXITED;
use checkers_core::history::Op;
use parking_lot::{Mutex, MutexGuard};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;
use targets_core::vec_map::VecMap;
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout};
use tokio::sync::{Notify, oneshot};
use tokio::task::AbortHandle;
use tokio::time::timeout;

/// How much longer than others the operations before the first answer may take: an interpreter
/// needs a moment, and on a busy machine a long one.
const STARTS_WITHIN: Duration = Duration::from_secs(10);

/// A restart would end a program's subscription, so its watches may time out so often in a row.
const WATCH_TIMEOUTS_MAX: u32 = 5;
const NO_JSON: &str = "the client program wrote invalid JSON";

/// A program that runs. It is killed when this is dropped.
#[derive(Debug)]
pub(super) struct Process {
    talk: Arc<Talk>,
    keeper: AbortHandle,
}

/// What is said between the clients and the program.
#[derive(Debug, Default)]
struct Talk {
    state: Mutex<State>,
    /// There is something to send.
    more: Notify,
}

#[derive(Debug, Default)]
struct State {
    asked: u64,
    answered: u64,
    /// Since the last answer.
    timeouts: u32,
    waiting: VecMap<u64, oneshot::Sender<Heard>>,
    to_send: Vec<u8>,
    /// Why nothing can be asked any more.
    ended: Option<&'static str>,
}

impl Process {
    /// Talks with a program that was just started.
    pub(super) fn new(child: Child, input: ChildStdin, output: ChildStdout) -> Self {
        let talk = Arc::new(Talk::default());
        let kept = Arc::clone(&talk);
        let keeper = tokio::spawn(async move {
            let _killed_at_the_end = child;
            let why = tokio::select! {
                why = kept.send_all(input) => why,
                why = kept.hear_all(BufReader::new(output)) => why,
            };
            kept.end(why);
        });
        Self { talk, keeper: keeper.abort_handle() }
    }

    /// Whether it can be asked nothing more.
    pub(super) fn has_ended(&self) -> bool {
        self.talk.state().ended.is_some()
    }

    /// Has it do an operation. The line that was sent is shown to whoever wants to read along.
    pub(super) async fn ask(
        &self,
        op: &Op,
        encoding: &Encoding,
        patience: Duration,
        shown: impl FnOnce(&[u8], &[u8]),
    ) -> Result<Heard, &'static str> {
        let (answer, answered) = oneshot::channel();
        let (id, line, answered_before) = {
            let mut state = self.talk.state();
            if let Some(why) = state.ended {
                return Err(why);
            }
            state.asked += 1;
            let id = state.asked;
            let line = request_line(Some(id), op, encoding);
            state.to_send.extend_from_slice(&line);
            state.waiting.insert(id, answer);
            (id, line, state.answered)
        };
        self.talk.more.notify_one();
        let first = if answered_before == 0 { STARTS_WITHIN } else { Duration::ZERO };
        match timeout(patience + first, answered).await {
            Ok(Ok(heard)) => {
                shown(&line, heard.line.as_bytes());
                Ok(heard)
            }
            Ok(Err(_)) => Err(self.talk.state().ended.unwrap_or(PROGRAM_HAS_EXITED)),
            Err(_) => {
                let mut state = self.talk.state();
                state.waiting.remove(&id);
                state.timeouts += 1;
                let is_subscribed =
                    op.f == checkers_core::watch::WATCH && state.timeouts <= WATCH_TIMEOUTS_MAX;
                // One that has answered others meanwhile is well: only this answer is missing.
                let is_stuck = state.answered == answered_before && !is_subscribed;
                drop(state);
                if is_stuck {
                    self.talk.end("the client program was stuck");
                    self.keeper.abort();
                }
                Err("timeout")
            }
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.keeper.abort();
    }
}

impl Talk {
    fn state(&self) -> MutexGuard<'_, State> {
        // Every change of the state is whole, whoever panicked after it.
        self.state.lock()
    }

    /// Tells everybody who waits that no answer will come.
    fn end(&self, why: &'static str) {
        let mut state = self.state();
        state.ended.get_or_insert(why);
        state.waiting.clear();
    }

    async fn send_all(&self, mut input: ChildStdin) -> &'static str {
        loop {
            self.more.notified().await;
            let lines = take(&mut self.state().to_send);
            if input.write_all(&lines).await.is_err() {
                return PROGRAM_HAS_EXITED;
            }
        }
    }

    async fn hear_all(&self, mut output: BufReader<ChildStdout>) -> &'static str {
        loop {
            let Some(line) = read_line(&mut output).await else { return PROGRAM_HAS_EXITED };
            let Some(heard) = Heard::parse(&line) else { return NO_JSON };
            let is_json = heard.is_json;
            let mut state = self.state();
            let id = heard.id().filter(|id| (1..=state.asked).contains(id));
            let Some(id) = id else { return "the client program responded with the wrong id" };
            state.answered += 1;
            state.timeouts = 0;
            // Nobody waits any more for an answer that comes too late.
            let answer = state.waiting.remove(&id);
            drop(state);
            if let Some(answer) = answer {
                let _ = answer.send(heard);
            }
            if !is_json {
                return NO_JSON;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Process;
    use checkers_core::history::{Datum, Op};
    use serde_json::{Value, json};
    use std::process::Stdio;
    use std::time::Duration;

    /// What is heard of a program that answers with `printf FORMAT`, and ends.
    fn heard(format: &str) -> Result<Value, &'static str> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let mut command = tokio::process::Command::new("sh");
            command.args(["-c", "read -r request; printf \"$0\"", format]);
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            let (input, output) = (child.stdin.take().unwrap(), child.stdout.take().unwrap());
            let op = Op { f: "read", key: Some(1), value: Datum::Nil };
            let process = Process::new(child, input, output);
            Ok(process
                .ask(&op, &crate::drivers::Encoding::default(), Duration::from_secs(60), |_, _| {})
                .await?
                .said)
        })
    }

    #[test]
    fn a_damaged_success_is_passed_on_and_a_partial_line_is_not() {
        let without_value = json!({"id": 1, "type": "ok"});
        assert_eq!(heard(r#"{"id": 1, "type": "ok", "value": NaN}\n"#), Ok(without_value));
        assert_eq!(
            heard(r#"{"id":1,"type":"ok","value":"4\377"}\n"#).unwrap()["value"],
            "4\u{fffd}"
        );
        assert_eq!(heard(r#"{"id":1,"type":"ok","value":[1,"#), Err(super::NO_JSON));
    }
}
