//! The user's command, behind the connection to its supervisor. A command that announces the body
//! of its test waits at both ends of that body.

use super::test_turns::TestTurns;
use checkers_core::service::test_command::CommandEnd;
use harness_case::control::{
    Announcement, BodyFailure, BodyOrder, CommandOrder, Connection, Reply,
};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};
use targets_core::inspection::CommandResult;
use targets_core::secrets::mask;
use tokio::io::AsyncBufReadExt;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::sleep;

pub(super) const FAILED_ITS_TEST: &str = "failed its test";
/// A test that hangs is asked for its stack so long before it is stopped.
const TIME_FOR_STACK: Duration = Duration::from_secs(2);

pub(super) struct TestCommand<'a> {
    supervisor: Connection,
    announcements: UnboundedReceiver<(Announcement, Connection)>,
    turns: &'a RefCell<TestTurns>,
    /// Nothing while it runs.
    end: Option<CommandEnd>,
    /// The test, if it waits for an order.
    waiting: Option<Connection>,
    can_repeat: bool,
    can_trace: bool,
    has_invariant: bool,
    /// Whether it went on to another body after the one that was explored.
    pub(super) has_further_bodies: bool,
    pub(super) had_failed_teardown: bool,
    /// Whether its last run ended before the body.
    pub(super) has_failed_fixtures: bool,
    /// What it has said about the last run of its body.
    pub(super) failure: BodyFailure,
    pub(super) stack: Vec<String>,
}

impl<'a> TestCommand<'a> {
    pub(super) fn new(
        supervisor: Connection,
        announcements: UnboundedReceiver<(Announcement, Connection)>,
        turns: &'a RefCell<TestTurns>,
    ) -> Self {
        let (waiting, can_repeat, has_invariant, has_further_bodies) = Default::default();
        let end = Some(CommandEnd::Interrupted);
        Self {
            supervisor,
            announcements,
            turns,
            end,
            waiting,
            can_repeat,
            can_trace: false,
            has_invariant,
            has_further_bodies,
            had_failed_teardown: false,
            has_failed_fixtures: false,
            failure: BodyFailure::default(),
            stack: Vec::new(),
        }
    }

    /// Runs all of it once. Here and below, it ends as `Interrupted` if it exceeds the limit.
    pub(super) async fn run(&mut self, limit: Duration) -> io::Result<CommandEnd> {
        self.start().await?;
        self.finish(limit).await
    }

    pub(super) async fn start(&mut self) -> io::Result<()> {
        // Its previous run may have ended in the middle of a test.
        self.turns.take();
        while self.announcements.try_recv().is_ok() {}
        self.end = None;
        self.supervisor.send(&CommandOrder::Start).await
    }

    /// Returns how it ended if it never came that far.
    pub(super) async fn run_fixtures(
        &mut self,
        order: BodyOrder<'_>,
        limit: Duration,
    ) -> io::Result<Option<CommandEnd>> {
        let end = match self.advance(order, limit).await? {
            Ok(Announcement::Begins { .. }) => None,
            Ok(_) => Some(CommandEnd::Failed("did not reach the body of its test".to_owned())),
            Err(end) => Some(end),
        };
        self.has_failed_fixtures = end.is_some();
        Ok(end)
    }

    /// Returns at the end of the body, or else at that of the command.
    pub(super) async fn run_body(
        &mut self,
        limit: Duration,
        last_line: Option<u32>,
        calling_sites: &BTreeSet<u32>,
    ) -> io::Result<CommandEnd> {
        let began = Instant::now();
        (self.failure, self.stack) = Default::default();
        let milliseconds = limit.saturating_sub(TIME_FOR_STACK).as_millis() as u64;
        let order = match self.can_trace {
            true => BodyOrder::Watch { milliseconds, last_line, calling_sites },
            false => BodyOrder::Continue,
        };
        loop {
            match self.advance(order, limit.saturating_sub(began.elapsed())).await? {
                Ok(Announcement::Ended { has_passed: true, .. }) => {
                    return Ok(CommandEnd::Succeeded);
                }
                Ok(Announcement::Ended { failure, .. }) => {
                    self.failure = failure;
                    return Ok(CommandEnd::Failed(FAILED_ITS_TEST.to_owned()));
                }
                Ok(_) => {}
                Err(end) => return Ok(end),
            }
        }
    }

    /// Asks a test that waits after its body which of its call sites were running at these times.
    pub(super) async fn find_sites(
        &mut self,
        sorted_times_ns: &[u64],
        limit: Duration,
    ) -> io::Result<BTreeSet<u32>> {
        if self.can_trace
            && self.is_waiting()
            && let Ok(Announcement::FoundSites { sites }) =
                self.advance(BodyOrder::FindSites(sorted_times_ns), limit).await?
        {
            return Ok(sites);
        }
        Ok(BTreeSet::new())
    }

    pub(super) async fn finish(&mut self, limit: Duration) -> io::Result<CommandEnd> {
        let (began, is_after_body) = (Instant::now(), self.is_waiting());
        loop {
            match self.advance(BodyOrder::Continue, limit.saturating_sub(began.elapsed())).await? {
                Ok(Announcement::Begins { .. }) => self.has_further_bodies |= is_after_body,
                Ok(_) => {}
                Err(end) => return Ok(end),
            }
        }
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.waiting.is_some()
    }

    pub(super) fn can_repeat_body(&self) -> bool {
        self.can_repeat && self.is_waiting()
    }

    /// Nothing if the test has no invariant of its own.
    pub(super) async fn check_invariant(&mut self, limit: Duration) -> Option<CommandResult> {
        let mut result = self.has_invariant.then(CommandResult::default)?;
        (result.command, result.node) = ("tribunal_invariant".to_owned(), "clients".to_owned());
        match self.advance(BodyOrder::Check, limit).await {
            Ok(Ok(Announcement::Checked { error, is_violation })) => {
                result.error = error.as_ref().map(|_| "it failed".to_owned());
                result.output = mask(&error.unwrap_or_default()).into_owned();
                result.is_violation = is_violation;
            }
            _ => result.error = Some("the test's process hung or ended".to_owned()),
        }
        Some(result)
    }

    /// Gives a waiting test this order, and returns its next announcement or the command's end.
    async fn advance(
        &mut self,
        order: BodyOrder<'_>,
        limit: Duration,
    ) -> io::Result<Result<Announcement, CommandEnd>> {
        if let Some(end) = &self.end {
            return Ok(Err(end.clone()));
        } else if let Some(mut test) = self.waiting.take() {
            // If it has died, the supervisor says so.
            let _ = test
                .send(&Reply { error: None, status: serde_json::json!({ "next": order }) })
                .await;
        }
        let mut timeout = std::pin::pin!(sleep(limit));
        loop {
            let (announcement, test) = tokio::select! {
                Some(announced) = self.announcements.recv() => announced,
                _ = self.supervisor.0.fill_buf() => break,
                () = &mut timeout => break self.supervisor.send(&CommandOrder::Stop).await?,
            };
            match announcement {
                Announcement::Hangs { stack } => {
                    self.stack = stack;
                    continue;
                }
                Announcement::Begins {
                    can_repeat,
                    can_trace,
                    has_invariant,
                    follows_failed_teardown,
                } => {
                    self.had_failed_teardown |= follows_failed_teardown;
                    (self.can_repeat, self.can_trace) = (can_repeat, can_trace);
                    self.has_invariant = has_invariant;
                }
                Announcement::Ended { .. }
                | Announcement::FoundSites { .. }
                | Announcement::Checked { .. } => {}
            }
            self.waiting = Some(test);
            return Ok(Ok(announcement));
        }
        Ok(Err(self.end.insert(self.supervisor.receive().await?).clone()))
    }
}
