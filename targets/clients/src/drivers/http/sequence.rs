//! Carries out an operation as a sequence of requests. The read of a version comes first in it, and
//! a redirect or a poll repeats one of them.
//!
//! One rule decides the outcome: once any request may have had an effect, a failure is `info`.

use super::super::request::{Operation, Source};
use super::exchange::{Failed, Response};
use super::{HttpClient, Message, Plan};
use crate::answer::{Heard, Meaning, Table, best_rule, extract, silence};
use crate::description::{Meanings, Request, Rule};
use checkers_core::client_error::MAY_HAVE_RECEIVED;
use checkers_core::history::{Datum, Op, Outcome};
use hyper::header::HeaderMap;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use targets_core::interfaces::Interface;
use targets_core::saved_values;
use tokio::time::{Instant, sleep};

/// The pause between two polls doubles from the one to the other.
const POLL_PAUSE_MIN: Duration = Duration::from_millis(2);
pub(super) const POLL_PAUSE_MAX: Duration = Duration::from_millis(50);

/// The name under which the shorthand `version` saves its value.
pub(super) const VERSION: &str = "version";

const AFTER_REDIRECT: &str =
    " after a redirect; if a node does nothing before it redirects, list that status under fail";

/// What the earlier requests of an operation have saved.
pub(super) type Saved = BTreeMap<String, String>;

/// One request of a sequence, with its rules parsed.
#[derive(Debug)]
pub(super) struct Stage {
    pub(super) operation: Operation,
    pub(super) table: Table,
    done: Table,
    again: Vec<Rule>,
    /// Whether its result is the current value of the key.
    reads_key: bool,
}

/// The rules follow from the request.
impl PartialEq for Stage {
    fn eq(&self, other: &Self) -> bool {
        self.operation == other.operation
    }
}

impl Stage {
    /// The requests of an operation. `read` is prepended if it has to fetch `{version}`.
    pub(super) fn all_of(
        operation: &Operation,
        read: Option<&Operation>,
    ) -> Result<Vec<Self>, String> {
        let of_version = read.filter(|_| operation.needs_version());
        let of_version =
            of_version.map(|read| Self::new(&Operation { read_only: true, ..read.clone() }, true));
        let own = operation.sequence().map(|it| Self::new(it, it.reads_current_value()));
        of_version.into_iter().chain(own).collect()
    }

    fn new(operation: &Operation, reads_key: bool) -> Result<Self, String> {
        let mut operation = Operation { then: Vec::new(), ..operation.clone() };
        operation.saves.extend(operation.version.take().map(|it| (VERSION.to_owned(), it)));
        let [done, again] =
            [&operation.done, &operation.again].map(|it| it.clone().unwrap_or_default());
        let done = Request { ok: done, fail: Meanings::default(), ..operation.request.clone() };
        let (table, done) = (Table::new(&operation.request)?, Table::new(&done)?);
        Ok(Self { table, done, again: again.rules()?, reads_key, operation })
    }

    /// As between `ok` and `fail`, an entry with a condition wins over one without.
    pub(super) fn asks_again(&self, heard: Heard<'_>) -> bool {
        best_rule(&self.again, heard).is_some_and(|again| {
            Some(again.holds.is_some()) > self.table.weight(heard).max(self.done.weight(heard))
        })
    }

    fn ends_early(&self, heard: Heard<'_>) -> bool {
        self.done.weight(heard).is_some_and(|done| Some(done) >= self.table.weight(heard))
    }
}

/// What follows a response to one request of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Continuation {
    /// The same request is sent again.
    Again,
    /// The next request is sent, if there is one.
    Next,
    /// The step has succeeded without its later requests.
    Done,
    /// The response is not listed.
    Failed,
}

impl Operation {
    /// Without `ok`, any status from 200 to 299 is a success. The rules must have been checked.
    pub fn continuation(&self, status: u16, body: &str) -> Continuation {
        let heard = Heard { status, body: body.as_bytes() };
        let Ok(stage) = Stage::new(self, false) else { return Continuation::Failed };
        let is_success = if self.request.ok == Meanings::default() {
            (200..300).contains(&status)
        } else {
            matches!(stage.table.meaning(heard), Meaning::Done(_))
        };
        if stage.asks_again(heard) {
            Continuation::Again
        } else if stage.ends_early(heard) {
            Continuation::Done
        } else if is_success {
            Continuation::Next
        } else {
            Continuation::Failed
        }
    }
}

/// Fails with the name of a value that the response lacks.
pub(super) fn values_to_save<'a>(
    saves: &'a BTreeMap<String, Source>,
    op: &Op,
    response: &Response,
    saved: &Saved,
) -> Result<Saved, &'a str> {
    let text = String::from_utf8_lossy(&response.body);
    let json = crate::exact_json::parse(&text).ok();
    let find = |source: &Source| {
        let fill = |template: &str| {
            extract(template, op, (&text, json.as_ref()), &look_up(response, saved))
        };
        source
            .find(response.status, &text, fill)
            .filter(|value| value.len() <= saved_values::BYTES_MAX)
    };
    saves.iter().map(|(name, source)| Ok((name.clone(), find(source).ok_or(&**name)?))).collect()
}

/// A value of an earlier request, or else of a step.
pub(super) fn saved_value(saved: &Saved, name: &str) -> Option<String> {
    saved.get(name).cloned().or_else(|| saved_values::get(name))
}

/// The values of `{header:NAME}` and `{saved:NAME}`.
pub(super) fn look_up<'a>(
    response: &'a Response,
    saved: &'a Saved,
) -> impl Fn(&str, &str) -> Option<String> + 'a {
    |kind, name| if kind == "header" { response.header(name) } else { saved_value(saved, name) }
}

impl Response {
    pub(super) fn heard(&self) -> Heard<'_> {
        Heard { status: self.status, body: &self.body }
    }
}

/// An operation that is under way.
struct Progress<'a> {
    plan: &'a Plan,
    op: &'a Op,
    node: usize,
    deadline: Instant,
    saved: Saved,
    /// Present once a request may have had an effect, with what that adds to a later error.
    effect: Option<&'static str>,
    /// Whether a read-only request may have been carried out.
    may_have_read: bool,
}

impl Progress<'_> {
    fn silence(&self, why: impl Into<String>) -> Outcome {
        silence(self.plan.interface, self.op, why.into())
    }

    fn note_effect_of(&mut self, stage: &Stage) {
        match stage.operation.read_only {
            true => self.may_have_read = true,
            false => self.effect = Some(""),
        }
    }

    /// The outcome of the operation, given that of the request with which it has ended.
    fn conclude(&self, stage: &Stage, outcome: Outcome) -> Outcome {
        match (outcome, self.effect) {
            (Outcome::Fail(why), Some(addition)) => match self.silence(why) {
                Outcome::Info(why) => Outcome::Info(format!("{why}{addition}").into()),
                of_read => of_read,
            },
            (Outcome::Info(why), None) if stage.operation.read_only => self.fail_after_read(why),
            (Outcome::Fail(why), None) if self.may_have_read => self.fail_after_read(why),
            (outcome, _) => outcome,
        }
    }

    /// A message that was received and not acknowledged stays in its queue, but loses its place.
    fn fail_after_read(&self, why: Cow<'static, str>) -> Outcome {
        match self.op.f {
            "dequeue" => Outcome::Fail(format!("{why}{MAY_HAVE_RECEIVED}").into()),
            _ => Outcome::Fail(why),
        }
    }
}

impl HttpClient {
    /// Returns the outcome and the last response. Every request also gets `headers`.
    pub(super) async fn perform(
        &mut self,
        node: usize,
        op: &Op,
        headers: &HeaderMap,
        deadline: Instant,
    ) -> (Outcome, Option<Response>) {
        let plan = &*Arc::clone(&self.plan);
        let stages = plan.stages(op.f).unwrap_or_default();
        let saved = Saved::new();
        let mut progress =
            Progress { plan, op, node, deadline, saved, effect: None, may_have_read: false };
        for (position, stage) in stages.iter().enumerate() {
            let (response, address) = match self.poll(stage, headers, &mut progress).await {
                Ok(answered) => answered,
                Err(outcome) => return (progress.conclude(stage, outcome), None),
            };
            let is_done = stage.ends_early(response.heard());
            let outcome = if is_done || position + 1 == stages.len() {
                let table = if is_done { &stage.done } else { &stage.table };
                plan.outcome((table, op), (&response, address), &progress.saved, self.options).await
            } else {
                match self.prepare_next(stage, (&response, address), &mut progress).await {
                    Ok(()) => continue,
                    Err(outcome) => outcome,
                }
            };
            if let ("read", Outcome::Ok(found), false) =
                (op.f, &outcome, stage.operation.saves.is_empty())
                && let Ok(values) =
                    values_to_save(&stage.operation.saves, op, &response, &progress.saved)
            {
                plan.remember(op.key, found, &values);
            }
            return (progress.conclude(stage, outcome), Some(response));
        }
        (Outcome::Fail("unsupported operation".into()), None)
    }

    /// Saves what the next requests need, or fails with the outcome of this one.
    async fn prepare_next(
        &self,
        stage: &Stage,
        (response, address): (&Response, SocketAddr),
        progress: &mut Progress<'_>,
    ) -> Result<(), Outcome> {
        let Progress { plan, op, .. } = *progress;
        let read = Op { f: "read", key: op.key, value: Datum::Nil };
        let compares = stage.reads_key && op.f == "cas" && plan.interface != Interface::Commands;
        let mut current = None;
        if compares || !matches!(stage.table.meaning(response.heard()), Meaning::Done(_)) {
            let asked = (&stage.table, if compares { &read } else { op });
            match plan.outcome(asked, (response, address), &progress.saved, self.options).await {
                Outcome::Ok(found) => current = compares.then_some(found),
                failure => return Err(failure),
            }
        }
        progress.note_effect_of(stage);
        let saves = &stage.operation.saves;
        let mut values = values_to_save(saves, op, response, &progress.saved).map_err(|name| {
            let (send, status) = (&stage.operation.request.send, response.status);
            let send = targets_core::secrets::mask(send);
            Outcome::Fail(format!("the response {status} to {send} has no {name}").into())
        });
        if let (Some(found), Datum::Pair(from, _)) = (current, &op.value) {
            values.iter().for_each(|values| plan.remember(op.key, &found, values));
            // The server has to reject what belongs to an earlier value.
            if found != Datum::Int(*from) {
                let stale = plan.recall(op.key, *from, &Vec::from_iter(saves.keys()));
                // What has not changed with the value is no version, unless the file calls it one.
                let stale = stale.filter(|it| {
                    saves.contains_key(VERSION) || values.as_ref().is_ok_and(|now| now != it)
                });
                values = stale.ok_or(Outcome::Fail("mismatch".into()));
            }
        }
        progress.saved.extend(values?);
        Ok(())
    }

    /// Sends a request until its response is not listed under `again`.
    async fn poll(
        &mut self,
        stage: &Stage,
        headers: &HeaderMap,
        progress: &mut Progress<'_>,
    ) -> Result<(Response, SocketAddr), Outcome> {
        let message = progress.plan.fill(&stage.operation, progress.op, &progress.saved);
        let mut message =
            message.ok_or(Outcome::Fail("cannot build a request for the operation".into()))?;
        message.headers.extend(headers.clone());
        let mut pause = POLL_PAUSE_MIN;
        loop {
            let (response, address) = self.follow_redirects(stage, &message, progress).await?;
            if !stage.asks_again(response.heard()) {
                return Ok((response, address));
            }
            progress.note_effect_of(stage);
            if Instant::now() + pause >= progress.deadline {
                return Err(progress.silence("timeout while polling"));
            }
            sleep(pause).await;
            pause = POLL_PAUSE_MAX.min(2 * pause);
        }
    }

    async fn follow_redirects(
        &mut self,
        stage: &Stage,
        message: &Message<'_>,
        progress: &mut Progress<'_>,
    ) -> Result<(Response, SocketAddr), Outcome> {
        let Progress { plan, op, node, deadline, .. } = *progress;
        let mut target = plan.target(node, &message.path);
        for _ in 0..=self.options.redirects_max {
            let response = match self.exchange(message, &target, deadline).await {
                Ok(response) => response,
                Err(Failed::NotSent(why)) => return Err(Outcome::Fail(why.into())),
                Err(Failed::NoLogin(why)) => return Err(Outcome::Fail(why.into())),
                Err(Failed::Denied(why)) => return Err(progress.silence(why)),
                Err(Failed::Open(why)) => return Err(progress.silence(why)),
            };
            if let Some(outcome) = self.s3_error((target.node, op), &response, deadline).await {
                return Err(outcome);
            }
            let Some(next) = plan.redirect(&target, &response) else {
                return Ok((response, plan.address(target.node)));
            };
            // A node may forward a request, and redirect its client when the forwarding breaks.
            let is_listed = matches!(stage.table.meaning(response.heard()), Meaning::NeverDone);
            if !is_listed && !stage.operation.read_only {
                progress.effect.get_or_insert(AFTER_REDIRECT);
            }
            target = next;
        }
        Err(Outcome::Fail("too many redirects".into()))
    }
}
