//! Keeps secrets that a system echoes out of the history.

use crate::client::{AnyClient, Client};
use crate::interfaces::commands::RUN;
use crate::links::NodeId;
use crate::secrets::{End, Secrets, registered};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::integrity::is_unreadable;
use serde_json::Value;
use std::borrow::Cow;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, LazyLock};

/// Its key is random, so a hash cannot be used to test guesses at a secret.
static ID_HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// A client whose errors and results are masked.
#[derive(Debug)]
pub struct MaskingClient {
    inner: AnyClient,
    secrets: Arc<Secrets>,
}

impl MaskingClient {
    /// Even a process without secrets may be told a credential in an error.
    pub fn wrap(inner: AnyClient) -> AnyClient {
        Box::new(Self { inner, secrets: registered().unwrap_or_default() })
    }
}

impl Client for MaskingClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        mask_outcome(&self.secrets, op.f, self.inner.invoke(node, op).await)
    }
}

/// Masks only what the system chose freely. A secret may be an ordinary word such as `append`, and
/// the words that checkers depend on must stay.
pub fn mask_outcome(secrets: &Secrets, f: &str, mut outcome: Outcome) -> Outcome {
    match &mut outcome {
        Outcome::Ok(Datum::Json(id)) if f == "generate" => mask_strings(id, &|text| {
            // Different ids must stay different.
            let Cow::Owned(masked) = secrets.mask_with_credentials(text, End::Whole) else {
                return None;
            };
            Some(format!("{masked}#{:016x}", ID_HASHER.hash_one(text)))
        }),
        Outcome::Ok(Datum::Json(complaint)) if f == RUN => {
            mask_strings(complaint, &|text| {
                Some(secrets.mask_with_credentials(text, End::Cut).into_owned())
            });
        }
        Outcome::Fail(Cow::Owned(error)) | Outcome::Info(Cow::Owned(error)) => {
            let label = error.find(": ").filter(|_| is_unreadable(error)).map_or(0, |at| at + 2);
            // Clients shorten the responses that they quote.
            if let Cow::Owned(masked) = secrets.mask_with_credentials(&error[label..], End::Cut) {
                error.replace_range(label.., &masked);
            }
        }
        _ => {}
    }
    outcome
}

fn mask_strings(value: &mut Value, mask: &dyn Fn(&str) -> Option<String>) {
    match value {
        Value::String(text) => {
            if let Some(masked) = mask(text) {
                *text = masked;
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| mask_strings(item, mask)),
        Value::Object(fields) => fields.values_mut().for_each(|item| mask_strings(item, mask)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
