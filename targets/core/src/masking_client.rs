//! Keeps secrets that a system echoes in its errors out of the history. Results stay as they are
//! until they are stored, because checks compare them.

use crate::client::{AnyClient, Client};
use crate::interfaces::commands::RUN;
use crate::links::NodeId;
use crate::secrets::{End, Secrets, registered};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::integrity::is_unreadable;
use checkers_core::logins::server_reason;
use checkers_core::watch::COMPACTED;
use serde_json::Value;
use std::borrow::Cow;

/// A client whose errors are masked.
#[derive(Debug)]
pub struct MaskingClient(AnyClient);

impl MaskingClient {
    /// Even a process without secrets may be told a credential in an error.
    pub fn wrap(inner: AnyClient) -> AnyClient {
        Box::new(Self(inner))
    }
}

impl Client for MaskingClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let outcome = self.0.invoke(node, op).await;
        match &outcome {
            Outcome::Ok(_) if op.f != RUN => outcome,
            _ => mask_outcome(&registered().unwrap_or_default(), op.f, outcome),
        }
    }
}

/// Masks the texts that the system has chosen freely: errors, and the output of a test command.
pub fn mask_outcome(secrets: &Secrets, f: &str, mut outcome: Outcome) -> Outcome {
    // Clients shorten the texts that they quote.
    let mask = |text: &mut String, start: usize| {
        if let Cow::Owned(masked) = secrets.mask_with_credentials(&text[start..], End::Cut) {
            text.replace_range(start.., &masked);
        }
    };
    match &mut outcome {
        Outcome::Ok(Datum::Json(complaint)) if f == RUN => {
            for_each_string(complaint, &|text| mask(text, 0));
        }
        Outcome::Fail(Cow::Owned(error)) | Outcome::Info(Cow::Owned(error)) => {
            let start = label_length(error);
            mask(error, start);
        }
        _ => {}
    }
    outcome
}

/// The length of the words with which a client tells checks what kind of error this is. A secret
/// may equal one of them.
fn label_length(error: &str) -> usize {
    if let Some(reason) = server_reason(error) {
        error.len() - reason.len()
    } else if is_unreadable(error) {
        error.find(": ").map_or(0, |at| at + 2)
    } else if error.starts_with(COMPACTED) {
        COMPACTED.len()
    } else {
        0
    }
}

fn for_each_string(value: &mut Value, change: &dyn Fn(&mut String)) {
    match value {
        Value::String(text) => change(text),
        Value::Array(items) => items.iter_mut().for_each(|item| for_each_string(item, change)),
        Value::Object(fields) => fields.values_mut().for_each(|item| for_each_string(item, change)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
