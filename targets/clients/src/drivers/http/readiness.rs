//! The request of `ready = "GET /health"`, sent as clients send theirs.

use super::super::tls::Tls;
use super::super::{ClientConfig, ConfigError};
use super::exchange::{self, Protocol, Response, Target};
use super::headers::{StorableHeaders, resolve_one};
use super::login::{Login, LoginStep};
use super::sequence::POLL_PAUSE_MAX;
use super::{Message, tls_of};
use bytes::Bytes;
use hyper::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use targets_core::saved_values;
use tokio::time::{Instant, timeout_at};

/// A `GET` can be repeated, so the probe follows every kind of redirect.
const REDIRECTS: [u16; 5] = [301, 302, 303, 307, 308];

const REDIRECTS_MAX: usize = 5;

/// The body of a response, or the output of a command.
#[derive(Debug, Default)]
pub struct Page {
    pub text: String,
    /// 0 for a command.
    pub status: u16,
    /// By their names in lower case. The values of a repeated one are separated by commas.
    pub headers: BTreeMap<String, String>,
}

/// Asks a node whether it is ready.
#[derive(Debug)]
pub struct HttpProbe {
    tls: Option<Tls>,
    headers: HeaderMap,
    /// Only steps have it. Nodes are not told how to log in.
    login: Option<Login>,
    /// A header is a literal secret, or its variable is not set where the node runs.
    lacks_header: bool,
    body: Bytes,
}

impl HttpProbe {
    pub fn new(
        folder: &Path,
        client: &ClientConfig,
        stored: &StorableHeaders,
    ) -> Result<Self, ConfigError> {
        let resolved = |(name, value): (&String, &Option<String>)| {
            let value = value.as_ref().filter(|it| saved_values::first_missing_in(it).is_none())?;
            resolve_one(name, value).ok()
        };
        let headers: HeaderMap = stored.iter().filter_map(resolved).collect();
        let lacks_header = headers.len() < stored.len();
        Ok(Self {
            tls: tls_of(folder, client)?,
            headers,
            login: Login::declared(client)?,
            lacks_header,
            body: Bytes::new(),
        })
    }

    /// The same for the request of a step, whose placeholders are filled in already.
    pub fn with_content(
        mut self,
        headers: &[(String, String)],
        body: String,
    ) -> Result<Self, ConfigError> {
        if crate::template::is_json(&body) {
            self.headers
                .entry(CONTENT_TYPE)
                .or_insert(HeaderValue::from_static("application/json"));
        }
        for (name, value) in headers {
            let (name, value) = resolve_one(name, &value.replace('{', "{{"))?;
            self.headers.insert(name, value);
        }
        Ok(Self { body: body.into(), ..self })
    }

    /// Whether the node at `address` answers with a success. Without all headers the probe cannot
    /// expect one, and accepts the refusal of a server that is up.
    pub fn is_ready(&self, address: SocketAddr, path: &str, patience: Duration) -> bool {
        let status = self.fetch("GET", address, path, patience).map(|page| page.status);
        let accepted = if self.lacks_header { 200..500 } else { 200..300 };
        status.is_some_and(|status| accepted.contains(&status))
    }

    /// The response, if one comes in time.
    pub fn fetch(
        &self,
        method: &str,
        address: SocketAddr,
        path: &str,
        patience: Duration,
    ) -> Option<Page> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
        let response = runtime.block_on(async {
            let deadline = Instant::now() + patience;
            timeout_at(deadline, self.send_in_session(method, address, path, deadline))
                .await
                .ok()
                .flatten()
        })?;
        let values = |name: &hyper::header::HeaderName| {
            let values = response.headers.get_all(name).iter().filter_map(|it| it.to_str().ok());
            (name.to_string(), Vec::from_iter(values).join(","))
        };
        let headers = response.headers.keys().map(values).collect();
        let text = String::from_utf8_lossy(&response.body).into_owned();
        Some(Page { text, status: response.status, headers })
    }

    async fn send_in_session(
        &self,
        method: &str,
        address: SocketAddr,
        path: &str,
        deadline: Instant,
    ) -> Option<Response> {
        let headers = self.login.as_ref().and_then(Login::newest_session).unwrap_or_default();
        let message = Message { method, path: path.to_owned(), headers, body: self.body.clone() };
        let response = self.send(&message, address, deadline).await?;
        let Some(login) = self.login.as_ref().filter(|login| login.is_rejected(&response)) else {
            return Some(response);
        };
        let mut attempt = login.begin();
        let headers = loop {
            match attempt.receive(&self.send(&attempt.message().ok()?, address, deadline).await?) {
                Ok(LoginStep::Next) => {}
                Ok(LoginStep::Again) => tokio::time::sleep(POLL_PAUSE_MAX).await,
                Ok(LoginStep::Done(headers)) => break headers,
                Err(_) => return Some(response),
            }
        };
        login.share_session(&headers);
        self.send(&Message { headers, ..message }, address, deadline).await
    }

    async fn send(
        &self,
        message: &Message<'_>,
        address: SocketAddr,
        deadline: Instant,
    ) -> Option<Response> {
        let (method, mut headers) = (message.method, self.headers.clone());
        headers.extend(message.headers.clone());
        let mut target = Target { node: 0, path: message.path.clone() };
        for _ in 0..=REDIRECTS_MAX {
            let mut sender =
                exchange::open(address, self.tls.as_ref(), Protocol::Http1, (deadline, deadline))
                    .await
                    .ok()?;
            let request =
                exchange::request(method, (address, &target.path), &headers, message.body.clone());
            let response = exchange::send(&mut sender, request.ok()?).await.ok()?;
            // Another node's answer says nothing about this one.
            let next = response.redirect(&target, &[address], self.tls.is_some(), &self.headers);
            match next.filter(|_| method == "GET" && REDIRECTS.contains(&response.status)) {
                Some(next) => target = next,
                None => return Some(response),
            }
        }
        None
    }
}
