//! Requests to etcd over gRPC. Its JSON gateway refuses a client certificate that names a user, and
//! may be disabled.
//!
//! A gRPC library would reconnect by itself, and hide whether a request was sent.

use super::etcd_messages::{Call, Decoder};
use super::exchange::{self, BodyEnd, Failed, Protocol, Response};
use super::{HttpClient, Message};
use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{CONTENT_TYPE, HOST, HeaderMap, HeaderValue, TE};
use percent_encoding::percent_decode_str;
use serde_json::json;
use tokio::time::Instant;

/// A compression flag and a length precede each message.
pub(super) const PREFIX_BYTES: usize = 5;
const STATUS: &str = "grpc-status";

/// The length of the first message with its prefix, once all of it has arrived.
pub(super) fn frame_length(bytes: &[u8]) -> Option<usize> {
    let [_, length @ ..] = *bytes.first_chunk::<PREFIX_BYTES>()?;
    Some(PREFIX_BYTES + u32::from_be_bytes(length) as usize).filter(|it| *it <= bytes.len())
}

/// The response that the gateway would have made of a gRPC response.
pub(super) fn to_gateway_response(
    mut response: Response,
    decode: Decoder,
) -> Result<Response, Failed> {
    if response.end == BodyEnd::Oversized || response.status != 200 {
        return Ok(response);
    }
    let code = response.header(STATUS).and_then(|code| code.parse::<u8>().ok());
    let code = code.ok_or(Failed::Open("the response has no gRPC status"))?;
    let body = if code == 0 {
        let length = frame_length(&response.body).ok_or(Failed::Open("the response is empty"))?;
        let message = &response.body[PREFIX_BYTES..length];
        // Text that is not JSON makes the response unreadable.
        decode(message).map_or_else(
            || format!("invalid message: {}", message.escape_ascii()),
            |it| it.to_string(),
        )
    } else {
        let text = response.header("grpc-message").unwrap_or_default();
        json!({ "code": code, "message": percent_decode_str(&text).decode_utf8_lossy() })
            .to_string()
    };
    (response.status, response.body) = (http_status(code), body.into_bytes());
    Ok(response)
}

/// The usual mapping of gRPC's status codes.
fn http_status(code: u8) -> u16 {
    match code {
        0 => 200,
        3 | 9 | 11 => 400,
        4 => 504,
        5 => 404,
        6 | 10 => 409,
        7 => 403,
        8 => 429,
        12 => 501,
        14 => 503,
        16 => 401,
        _ => 500,
    }
}

impl HttpClient {
    /// The call that replaces a request, if this cluster is reached by gRPC. Until that is known, a
    /// status request tests it, because a proxy may forward only the gateway.
    pub(super) async fn grpc_call(
        &mut self,
        message: &Message<'_>,
        (node, deadline): (usize, Instant),
    ) -> Result<Option<Call>, Failed> {
        if self.plan.uses_grpc.get() == Some(&false) {
            return Ok(None);
        }
        let Some(call) = Call::for_gateway_request(&message.path, &message.body) else {
            return Ok(None);
        };
        if self.plan.uses_grpc.get().is_none() {
            let request = self.grpc_request(&Call::status(), node, &self.plan.headers)?;
            match self.round_trip(request, Protocol::Http2, (node, deadline)).await {
                Ok(response) if response.header(STATUS).is_some() => {
                    self.plan.uses_grpc.get_or_init(|| true);
                }
                Err(refused @ Failed::NoLogin(_)) => return Err(refused),
                _ if Instant::now() >= deadline => {
                    return Err(Failed::NotSent("connecting timed out"));
                }
                _ => return Ok(None),
            }
        }
        Ok(Some(call))
    }

    pub(super) fn grpc_request(
        &self,
        call: &Call,
        node: usize,
        headers: &HeaderMap,
    ) -> Result<hyper::Request<Full<Bytes>>, Failed> {
        let address = self.plan.address(node);
        let scheme = if self.plan.tls.is_some() { "https" } else { "http" };
        let uri = format!("{scheme}://{address}/etcdserverpb.{}", call.method);
        let frame = [&[0][..], &(call.message.len() as u32).to_be_bytes(), &call.message].concat();
        let mut request = exchange::request("POST", (address, &uri), headers, frame.into())?;
        let headers = request.headers_mut();
        headers.remove(HOST);
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        headers.insert(TE, HeaderValue::from_static("trailers"));
        Ok(request)
    }
}
