//! The sessions that clients share, and their renewal.
//!
//! A token may be valid on one node or on all, and a new one may end all others. So each node keeps
//! the session that it accepts, and is offered the newest one before another login is made.

use super::super::login_refused;
use super::exchange::{Failed, Response, Target};
use super::login::{Login, LoginStep, Refusal, reason};
use super::sequence::POLL_PAUSE_MAX;
use super::{HttpClient, Message, Plan};
use checkers_core::client_error::ErrorCode;
use hyper::header::HeaderMap;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// Hashing a password may take longer than an operation is given.
const LOGIN_TIMEOUT_MIN: Duration = Duration::from_secs(3);
/// So long a refusal stands, so that the load does not become a flood of wrong passwords.
const REFUSAL_PAUSE: Duration = Duration::from_secs(1);
/// A request is repeated with the newest session, and then with a new one.
const REPETITIONS_MAX: usize = 2;

/// The newest session of each login. Clients, probes and steps all share it.
static NEWEST: Mutex<Vec<(Login, HeaderMap)>> = Mutex::new(Vec::new());

impl Login {
    pub(super) fn newest_session(&self) -> Option<HeaderMap> {
        let newest = NEWEST.lock();
        newest.iter().find(|(login, _)| login == self).map(|(_, session)| session.clone())
    }

    pub(super) fn share_session(&self, session: &HeaderMap) {
        let mut newest = NEWEST.lock();
        newest.retain(|(login, _)| login != self);
        newest.push((self.clone(), session.clone()));
    }
}

/// The state of the login at one node. It is locked during a login, which all clients then await.
pub(super) type SharedSession = Arc<tokio::sync::Mutex<NodeSession>>;

#[derive(Debug, Default)]
pub(super) struct NodeSession {
    headers: Option<HeaderMap>,
    refusal: Option<(Instant, String)>,
}

impl Plan {
    fn refusal(&self, response: &Response) -> Option<Refusal> {
        if self.login.as_ref().is_some_and(|login| login.is_rejected(response)) {
            return Some(Refusal::StaleSession);
        }
        let is_etcd_error = self.is_etcd && response.status >= 400;
        is_etcd_error.then(|| Refusal::of_etcd_error(&String::from_utf8_lossy(&response.body)))?
    }
}

impl HttpClient {
    /// Sends a request and reads the whole response. A request whose session is rejected has had no
    /// effect (RFC 9110, section 15.5.2), so it is sent again with another.
    pub(super) async fn exchange(
        &mut self,
        message: &Message<'_>,
        target: &Target,
        deadline: Instant,
    ) -> Result<Response, Failed> {
        let mut rejected = Vec::new();
        loop {
            let session = self.session(&rejected, (target.node, deadline)).await?;
            let response = self.send_once(message, &session, target, deadline).await?;
            self.show_exchange(message, target, &response);
            match self.plan.refusal(&response) {
                None => return Ok(response),
                Some(Refusal::StaleSession) if self.plan.login.is_none() => {
                    let advice = "name a user in the address, as in USER:{env:PASSWORD}@{ip}";
                    return Err(Failed::Denied(login_refused(&format!(
                        "{}; {advice}",
                        reason(&response)
                    ))));
                }
                Some(Refusal::StaleSession) if rejected.len() < REPETITIONS_MAX => {
                    rejected.push(session);
                }
                Some(Refusal::StaleSession) => {
                    let why = login_refused(&reason(&response));
                    if let Ok(mut state) = self.plan.sessions[target.node].try_lock() {
                        state.refusal = Some((Instant::now(), why.clone()));
                    }
                    return Err(Failed::Denied(why));
                }
                Some(Refusal::Denied) => {
                    let advice = "the user needs access to the keys under `key-prefix`";
                    return Err(Failed::Denied(login_refused(&format!(
                        "{}; {advice}",
                        reason(&response)
                    ))));
                }
            }
        }
    }

    /// The headers of a session other than those that the node has rejected.
    pub(super) async fn session(
        &self,
        rejected: &[HeaderMap],
        (node, deadline): (usize, Instant),
    ) -> Result<HeaderMap, Failed> {
        let Some(login) = &self.plan.login else { return Ok(HeaderMap::new()) };
        let find_or_log_in = async {
            let mut state = Arc::clone(&self.plan.sessions[node]).lock_owned().await;
            let is_untried = |session: &HeaderMap| !rejected.contains(session);
            state.headers = state.headers.take().filter(is_untried);
            if state.headers.is_none() && rejected.len() < REPETITIONS_MAX {
                state.headers = login.newest_session().filter(is_untried);
            }
            match (&state.headers, &state.refusal) {
                (Some(session), _) => return Ok(session.clone()),
                (_, Some((at, why))) if at.elapsed() < REFUSAL_PAUSE => {
                    return Err(Failed::NoLogin(why.clone()));
                }
                _ => {}
            }
            let (mut client, login) =
                (Self::new(Arc::clone(&self.plan), self.options), login.clone());
            // It outlives this operation. Otherwise clients could cancel one login after another.
            let task = tokio::spawn(async move {
                let result = client.log_in(&login, node).await;
                match &result {
                    Ok(session) => {
                        login.share_session(session);
                        *state = NodeSession { headers: Some(session.clone()), refusal: None };
                    }
                    Err(Failed::NoLogin(why)) if ErrorCode::of(why).is_rejection() => {
                        state.refusal = Some((Instant::now(), why.clone()));
                    }
                    Err(_) => {}
                }
                result
            });
            task.await.unwrap_or(Err(Failed::NotSent("the login was cancelled")))
        };
        timeout_at(deadline, find_or_log_in)
            .await
            .unwrap_or(Err(Failed::NotSent("login timed out")))
    }

    async fn log_in(&mut self, login: &Login, node: usize) -> Result<HeaderMap, Failed> {
        let deadline = Instant::now() + self.options.op_timeout.max(LOGIN_TIMEOUT_MIN);
        let mut attempt = login.begin();
        loop {
            let response = self.send_login_request(&attempt.message()?, (node, deadline)).await?;
            match attempt.receive(&response)? {
                LoginStep::Next => {}
                LoginStep::Again if Instant::now() + POLL_PAUSE_MAX >= deadline => {
                    return Err(Failed::NotSent("login timed out while polling"));
                }
                LoginStep::Again => sleep(POLL_PAUSE_MAX).await,
                LoginStep::Done(session) => return Ok(session),
            }
        }
    }

    async fn send_login_request(
        &mut self,
        message: &Message<'_>,
        (node, deadline): (usize, Instant),
    ) -> Result<Response, Failed> {
        let mut target = Target { node, path: message.path.clone() };
        for _ in 0..=self.options.redirects_max {
            let response = match self.send_once(message, &HeaderMap::new(), &target, deadline).await
            {
                // Whatever became of the login, the operation was not sent.
                Err(Failed::Open(why)) => {
                    return Err(Failed::NoLogin(format!("the login failed: {why}")));
                }
                result => result?,
            };
            match self.plan.redirect(&target, &response) {
                Some(next) => target = next,
                None => return Ok(response),
            }
        }
        Err(Failed::NotSent("too many redirects"))
    }
}
