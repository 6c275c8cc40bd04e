//! A client that writes marked values. Histories and checkers see only the plain ones.

use crate::client::{AnyClient, Client};
use crate::links::NodeId;
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::value_path::marker::{Marker, values_in_argument};
use serde_json::Value;

#[derive(Debug)]
pub struct MarkingClient(pub AnyClient);

impl Client for MarkingClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let mut argument = op.value.to_json();
        for (key, value) in values_in_argument(op.f, op.key.unwrap_or(0), &mut argument) {
            if let Some(marker) = value.as_i64().and_then(|it| Marker::new(key, it)) {
                *value = marker.number().into();
            }
        }
        let marked = Op { value: Datum::from_json(argument), ..*op };
        match self.0.invoke(node, &marked).await {
            Outcome::Ok(result) => Outcome::Ok(Datum::from_json(unmarked(result.to_json()))),
            other => other,
        }
    }
}

fn unmarked(result: Value) -> Value {
    match result {
        Value::Array(parts) => parts.into_iter().map(unmarked).collect(),
        other => other.as_i64().and_then(Marker::from_number).map_or(other, |it| it.value().into()),
    }
}
