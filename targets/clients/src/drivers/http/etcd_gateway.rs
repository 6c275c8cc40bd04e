//! The requests to etcd's JSON gateway beyond those of a register. The gateway writes 64-bit
//! numbers as text, and omits fields that are zero.

use super::super::ClientConfig;
use super::exchange::Failed;
use super::{HttpClient, Message, Plan};
use crate::answer::{silence, success, unreadable};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD as BASE64;
use checkers_core::client_error::ErrorCode;
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::ranges::{Entry, RangeRequest};
use checkers_core::watch::{COMPACT, DELETE, GET, GRANT, KEEP_ALIVE, PUT, WATCH};
use hyper::header::HeaderMap;
use serde_json::{Value, json};
use tokio::time::Instant;

/// No workload writes it.
const UNUSED_KEY: i64 = -1;

#[derive(Debug, thiserror::Error)]
pub(super) enum GatewayError {
    #[error("{0}")]
    NotSent(&'static str),
    #[error("{0}")]
    NoResponse(&'static str),
    #[error("{0}")]
    NoLogin(String),
    #[error("{0:.200}")]
    Server(String),
    #[error("{}", ErrorCode::Compacted.with(format_args!("the events before revision {_0} are gone")))]
    Compacted(i64),
    #[error("the server cancelled the watch: {0:.200}")]
    Cancelled(String),
    #[error("{0:.200}")]
    Unreadable(String),
}

impl From<Failed> for GatewayError {
    fn from(failed: Failed) -> Self {
        match failed {
            Failed::NotSent(why) => Self::NotSent(why),
            Failed::Open(why) => Self::NoResponse(why),
            Failed::NoLogin(why) => Self::NoLogin(why),
            Failed::Denied(why) => Self::Server(why),
        }
    }
}

/// A compaction affects every key of the store, so `functions` has to ask for it.
pub(super) fn offers(client: &ClientConfig, function: &str) -> bool {
    let listed = client.get::<Vec<String>>("functions");
    listed.map_or(function != COMPACT, |listed| listed.iter().any(|it| it == function))
}

pub(super) fn number(field: &Value) -> Option<i64> {
    field.as_str()?.parse().ok()
}

pub(super) fn gateway_message(call: &str, body: &Value) -> Message<'static> {
    Message {
        method: "POST",
        path: format!("/v3/{call}"),
        headers: HeaderMap::new(),
        body: body.to_string().into(),
    }
}

/// One message. A stream has status 200, and wraps each message in `result` or `error`.
pub(super) fn parse(status: u16, body: &[u8]) -> Result<Value, GatewayError> {
    let text = || String::from_utf8_lossy(body).trim().to_owned();
    let mut json: Value = serde_json::from_slice(body).unwrap_or_default();
    if status != 200 || json.get("error").is_some() {
        let message = json["message"].as_str().or(json["error"]["message"].as_str());
        return Err(GatewayError::Server(
            message.map_or_else(|| format!("answered {status}: {}", text()), str::to_owned),
        ));
    }
    if !json.is_object() {
        return Err(GatewayError::Unreadable(text()));
    }
    Ok(json.get_mut("result").map(Value::take).unwrap_or(json))
}

impl Plan {
    /// The body of the file's `read`.
    fn etcd_read(&self, key: Option<i64>) -> Result<Value, GatewayError> {
        let read = Op { f: "read", key: key.or(Some(UNUSED_KEY)), value: Datum::Nil };
        let message = self
            .stages("read")
            .and_then(|it| self.fill(&it.first()?.operation, &read, &Default::default()));
        let body = message.and_then(|it| serde_json::from_slice::<Value>(&it.body).ok());
        body.filter(|it| it.get("key").is_some())
            .ok_or(GatewayError::NotSent("the body of [client.read] has no key"))
    }

    /// The name of a key in base64, as the file's `read` has it.
    pub(super) fn etcd_key(&self, key: Option<i64>) -> Result<Value, GatewayError> {
        Ok(self.etcd_read(key)?["key"].take())
    }

    fn etcd_change(&self, (key, value): Entry) -> Result<Value, GatewayError> {
        let key = self.etcd_key(Some(key))?;
        Ok(match value.map(|it| BASE64.encode(self.encoding.value(it))) {
            Some(value) => json!({ "request_put": { "key": key, "value": value } }),
            None => json!({ "request_delete_range": { "key": key } }),
        })
    }

    /// The value of a key-value pair as text, which is empty if it cannot be decoded.
    pub(super) fn etcd_value(&self, pair: &Value) -> Value {
        let bytes = BASE64.decode(pair["value"].as_str().unwrap_or_default()).unwrap_or_default();
        self.encoding.decode(&String::from_utf8_lossy(&bytes)).into()
    }
}

impl HttpClient {
    pub(super) async fn invoke_with_revisions(
        &mut self,
        node: usize,
        op: &Op,
        deadline: Instant,
    ) -> Outcome {
        let interface = self.plan.interface;
        match self.result_of(op, (node, deadline)).await {
            Ok(result) => success(interface, op, Some(&result), &result.to_string()),
            Err(GatewayError::NotSent(why)) => Outcome::Fail(why.into()),
            Err(GatewayError::NoLogin(why)) => Outcome::Fail(why.into()),
            Err(GatewayError::Unreadable(body)) => unreadable(interface, op, &body),
            Err(error) => silence(interface, op, error.to_string()),
        }
    }

    async fn result_of(&mut self, op: &Op, to: (usize, Instant)) -> Result<Value, GatewayError> {
        match RangeRequest::of(op) {
            Some(RangeRequest::Scan(first, end)) => return self.scan(first, end, to).await,
            Some(RangeRequest::Batch(entries)) => {
                let changes = entries.into_iter().map(|it| self.plan.etcd_change(it));
                let body = json!({ "success": changes.collect::<Result<Value, _>>()? });
                return self.post("kv/txn", body, to).await;
            }
            Some(RangeRequest::Delete(_)) | None => {}
        }
        let (key, argument) =
            (self.plan.etcd_key(op.key)?, op.value.to_json().as_i64().unwrap_or_default());
        let revision = |response: &Value| response["header"]["revision"].clone();
        Ok(match op.f {
            WATCH => self.next_events(key, argument, to).await?.into(),
            PUT => {
                let value = BASE64.encode(self.plan.encoding.value(argument));
                revision(&self.post("kv/put", json!({ "key": key, "value": value }), to).await?)
            }
            GET => {
                let found = self.post("kv/range", json!({ "key": key }), to).await?;
                json!([revision(&found), found["kvs"].get(0).map(|it| self.plan.etcd_value(it))])
            }
            DELETE => {
                let done = self.post("kv/deleterange", json!({ "key": key }), to).await?;
                (number(&done["deleted"]) > Some(0)).then(|| revision(&done)).into()
            }
            COMPACT => {
                match self.post("kv/compaction", json!({ "revision": argument }), to).await {
                    // A concurrent compaction went further.
                    Err(GatewayError::Server(why)) if why.contains("has been compacted") => {
                        Value::Null
                    }
                    done => done?,
                }
            }
            GRANT => self.post("lease/grant", json!({ "TTL": argument }), to).await?["ID"].clone(),
            KEEP_ALIVE => self.keep_alive(&argument.to_string(), key, to).await?.into(),
            _ => revision(&self.post("kv/range", json!({ "key": key }), to).await?),
        })
    }

    /// It has the options of a read. A key outside the range stays in base64, and so unreadable.
    async fn scan(
        &mut self,
        first: i64,
        end: i64,
        to: (usize, Instant),
    ) -> Result<Value, GatewayError> {
        let mut body = self.plan.etcd_read(Some(first))?;
        (body["range_end"], body["limit"]) = (self.plan.etcd_key(Some(end))?, 0.into());
        let names: Vec<_> =
            (first..=end).map(|key| self.plan.etcd_key(Some(key))).collect::<Result<_, _>>()?;
        let found = self.post("kv/range", body, to).await?;
        let to_entry = |pair: &Value| {
            let key = (first..).zip(&names).find(|(_, name)| **name == pair["key"]);
            vec![key.map_or(pair["key"].clone(), |(key, _)| key.into()), self.plan.etcd_value(pair)]
        };
        Ok(found["kvs"].as_array().into_iter().flatten().map(to_entry).collect())
    }

    async fn keep_alive(
        &mut self,
        id: &str,
        unused_key: Value,
        to: (usize, Instant),
    ) -> Result<i64, GatewayError> {
        let renewed = self.post("lease/keepalive", json!({ "ID": id }), to).await?;
        if let Some(seconds @ 1..) = number(&renewed["TTL"]) {
            return Ok(seconds);
        }
        // A renewal bypasses the log, so its node may merely lag. This put goes through the log,
        // and fails either way: for its lease, or else for its absent key.
        let probe = json!({ "key": unused_key, "lease": id, "ignore_value": true });
        match self.post("kv/put", probe, to).await {
            Err(GatewayError::Server(why)) if why.contains("lease not found") => Ok(0),
            _ => Err(GatewayError::NoResponse("the lease was not renewed")),
        }
    }

    pub(super) async fn remove_from_etcd(
        &mut self,
        node: usize,
        op: &Op,
        deadline: Instant,
    ) -> Outcome {
        // `UNUSED_KEY` would stand in for it, and is not ours to delete.
        if op.key.is_none() {
            return Outcome::Fail("no such request is configured".into());
        }
        self.invoke_with_revisions(node, &Op { f: DELETE, ..op.clone() }, deadline).await
    }

    /// Whether an etcd member leads, with its term as the rank.
    pub(super) async fn etcd_status(&mut self, node: usize, deadline: Instant) -> Outcome {
        let status =
            self.post("maintenance/status", json!({}), (node, deadline)).await.unwrap_or_default();
        match number(&status["raftTerm"]) {
            Some(term) if status["leader"] == status["header"]["member_id"] => {
                Outcome::Ok(Datum::Int(term))
            }
            Some(_) => Outcome::Ok(Datum::Nil),
            None => Outcome::Fail("no status".into()),
        }
    }

    pub(super) async fn post(
        &mut self,
        call: &str,
        body: Value,
        (node, deadline): (usize, Instant),
    ) -> Result<Value, GatewayError> {
        let message = gateway_message(call, &body);
        let response =
            self.exchange(&message, &self.plan.target(node, &message.path), deadline).await?;
        // A stream that is cancelled ends without a message, or has an error after it.
        let first = response.body.split(|byte| *byte == b'\n').next().unwrap_or_default();
        if first.is_empty() && response.status == 200 {
            return Err(GatewayError::NoResponse("the response is empty"));
        }
        parse(response.status, first)
    }
}
