//! A watch of etcd, whose stream stays open between operations. It is read only during one, so a
//! slow watcher exerts backpressure.

use super::HttpClient;
use super::etcd_gateway::{GatewayError, gateway_message, number, parse};
use super::etcd_grpc::{PREFIX_BYTES, frame_length};
use super::etcd_messages::Decoder;
use super::exchange::{self, Protocol, Sender};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// etcd serves watches that begin in the past every 100 ms.
const FIRST_WAIT: Duration = Duration::from_millis(250);
const LATER_WAIT: Duration = Duration::from_millis(5);
const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// An operation reads no further message once it has so many events.
const EVENTS_MAX: usize = 1000;

#[derive(Debug)]
pub(super) struct Subscription {
    /// The node, the key and the revision with which an operation continues it.
    position: (usize, Value, i64),
    _connection: Sender,
    /// Nothing if the stream has the gateway's lines of JSON.
    decoder: Option<Decoder>,
    status: u16,
    body: Incoming,
    unread: Vec<u8>,
    /// So many bytes of those have no line break.
    scanned: usize,
}

impl Subscription {
    /// The length of the first unread message, if it is complete.
    fn message_length(&self) -> Option<usize> {
        if self.decoder.is_some() {
            return frame_length(&self.unread);
        }
        let line_break = self.unread[self.scanned..].iter().position(|byte| *byte == b'\n')?;
        Some(self.scanned + line_break + 1)
    }

    /// Nothing is lost if it is cancelled.
    async fn next_message(&mut self) -> Result<Value, GatewayError> {
        let length = loop {
            if let Some(length) = self.message_length() {
                self.scanned = 0;
                break length;
            }
            self.scanned = self.unread.len();
            if self.scanned > MESSAGE_BYTES_MAX {
                return Err(GatewayError::NoResponse("a message of the watch exceeds 64 MiB"));
            }
            match self.body.frame().await {
                Some(Ok(frame)) => self.unread.extend(frame.into_data().unwrap_or_default()),
                _ if self.status != 200 => return parse(self.status, &self.unread),
                _ => return Err(GatewayError::NoResponse("the watch was disconnected")),
            }
        };
        let bytes = self.unread.drain(..length);
        let message = match self.decoder {
            None => parse(self.status, bytes.as_slice())?,
            Some(decode) => decode(&bytes.as_slice()[PREFIX_BYTES..]).ok_or_else(|| {
                GatewayError::Unreadable(bytes.as_slice().escape_ascii().to_string())
            })?,
        };
        match number(&message["compact_revision"]) {
            Some(revision @ 1..) => Err(GatewayError::Compacted(revision)),
            _ if message["canceled"] == true => Err(GatewayError::Cancelled(
                message["cancel_reason"].as_str().unwrap_or("no reason").to_owned(),
            )),
            _ => Ok(message),
        }
    }
}

impl HttpClient {
    /// The events that have arrived, exactly as the server sent them.
    pub(super) async fn next_events(
        &mut self,
        key: Value,
        from: i64,
        (node, deadline): (usize, Instant),
    ) -> Result<Vec<Value>, GatewayError> {
        let position = (node, key, from);
        let (mut subscription, wait) =
            match self.subscription.take().filter(|it| it.position == position) {
                Some(open) => (open, LATER_WAIT),
                None => (self.subscribe(position, deadline).await?, FIRST_WAIT),
            };
        let (mut events, mut until) = (Vec::new(), deadline.min(Instant::now() + wait));
        while events.len() < EVENTS_MAX
            && Instant::now() < deadline
            && let Ok(message) = timeout_at(until, subscription.next_message()).await
        {
            let message = match message {
                Ok(message) => message,
                Err(error) if events.is_empty() || matches!(error, GatewayError::Unreadable(_)) => {
                    return Err(error);
                }
                Err(_) => return Ok(events),
            };
            for event in message["events"].as_array().into_iter().flatten() {
                let (pair, is_put) = (&event["kv"], event["type"] != "DELETE");
                if pair["key"] != subscription.position.1 {
                    return Err(GatewayError::Unreadable(event.to_string()));
                }
                events.push(json!([
                    pair["mod_revision"],
                    is_put.then(|| self.plan.etcd_value(pair))
                ]));
                subscription.position.2 =
                    number(&pair["mod_revision"]).unwrap_or_default().saturating_add(1);
                until = until.min(Instant::now() + LATER_WAIT);
            }
        }
        self.subscription = Some(subscription);
        Ok(events)
    }

    async fn subscribe(
        &mut self,
        position: (usize, Value, i64),
        deadline: Instant,
    ) -> Result<Subscription, GatewayError> {
        let (node, key, from) = &position;
        if self.plan.login.is_some() {
            // A watch with a stale token is merely cancelled, whereas this read renews the token.
            self.post("kv/range", json!({ "key": key, "serializable": true }), (*node, deadline))
                .await?;
        }
        let session = self.session(&[], (*node, deadline)).await?;
        let message = gateway_message(
            "watch",
            &json!({ "create_request": { "key": key, "start_revision": from } }),
        );
        let target = self.plan.target(*node, &message.path);
        let (request, decoder) = self.build_request(&message, &session, &target, deadline).await?;
        let protocol = if decoder.is_some() { Protocol::Http2 } else { Protocol::Http1 };
        let (address, tls) = (self.plan.address(*node), self.plan.tls.as_ref());
        let mut connection = exchange::open_for_streaming(address, tls, protocol, deadline).await?;
        let response = timeout_at(deadline, connection.begin(request))
            .await
            .map_err(|_| GatewayError::NoResponse("timeout"))??;
        let (status, body) = (response.status().as_u16(), response.into_body());
        Ok(Subscription {
            position,
            _connection: connection,
            decoder,
            status,
            body,
            unread: Vec::new(),
            scanned: 0,
        })
    }
}
