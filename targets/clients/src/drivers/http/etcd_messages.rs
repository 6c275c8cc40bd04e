//! etcd's gRPC messages, converted from and to the JSON of its gateway. Requests and their checks
//! are therefore written once for both protocols. The numbers are those of etcd's `rpc.proto`.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD as BASE64;
use prost::Message;
use serde_json::{Map, Value};

/// The JSON mapping of Protocol Buffers. `names` are the values of an enumeration, in order.
trait Json: Sized {
    fn from_json(json: &Value, names: &[&str]) -> Option<Self>;
    fn to_json(&self, names: &[&str]) -> Value;
}

macro_rules! scalars {
    ($($type:ty: $from:expr, $to:expr;)*) => {$(
        impl Json for $type {
            fn from_json(json: &Value, names: &[&str]) -> Option<Self> {
                let convert: fn(&Value, &[&str]) -> Option<Self> = $from;
                convert(json, names)
            }

            fn to_json(&self, names: &[&str]) -> Value {
                let convert: fn(&Self, &[&str]) -> Value = $to;
                convert(self, names)
            }
        }
    )*};
}

scalars! {
    bool: |it, _| it.as_bool(), |it, _| (*it).into();
    String: |it, _| it.as_str().map(str::to_owned), |it, _| it.as_str().into();
    Vec<u8>: |it, _| BASE64.decode(it.as_str()?).ok(), |it, _| BASE64.encode(it).into();
    i64: |it, _| it.as_i64().or_else(|| it.as_str()?.parse().ok()), |it, _| it.to_string().into();
    u64: |it, _| it.as_u64().or_else(|| it.as_str()?.parse().ok()), |it, _| it.to_string().into();
    i32: |it, names| (0..).zip(names).find(|(n, name)| it == *name || *it == *n).map(|it| it.0),
        |it, names| names.get(*it as usize).map_or((*it).into(), |name| (*name).into());
}

impl<T: Json> Json for Option<T> {
    fn from_json(json: &Value, names: &[&str]) -> Option<Self> {
        T::from_json(json, names).map(Some)
    }

    fn to_json(&self, names: &[&str]) -> Value {
        self.as_ref().map_or(Value::Null, |it| it.to_json(names))
    }
}

impl<T: Json> Json for Vec<T> {
    fn from_json(json: &Value, names: &[&str]) -> Option<Self> {
        json.as_array()?.iter().map(|it| T::from_json(it, names)).collect()
    }

    fn to_json(&self, names: &[&str]) -> Value {
        if self.is_empty() {
            Value::Null
        } else {
            self.iter().map(|it| it.to_json(names)).collect()
        }
    }
}

/// A request may spell `request_put` as `requestPut`.
fn is_same_field(given: &str, name: &str) -> bool {
    given == name || given.eq_ignore_ascii_case(&name.replace('_', ""))
}

macro_rules! rust_type {
    (optional $kind:ident $($message:ident)?) => { Option<rust_type!($kind $($message)?)> };
    (repeated message $message:ident) => { Vec<$message> };
    (message $message:ident) => { $message };
    (bytes) => { Vec<u8> };
    (string) => { String };
    (bool) => { bool };
    (int32) => { i32 };
    (int64) => { i64 };
    (uint64) => { u64 };
}

macro_rules! messages {
    ($($name:ident {$(
        $tag:tt $field:ident: $label:ident $kind:ident $($message:ident)? $([$($value:ident)*])?
    ),*})*) => {$(
        #[derive(Message)]
        struct $name {$(
            #[prost($kind, $label, tag = $tag)]
            $field: rust_type!($label $kind $($message)?),
        )*}

        impl Json for $name {
            fn from_json(json: &Value, _: &[&str]) -> Option<Self> {
                let mut message = Self::default();
                for (given, value) in json.as_object()? {
                    match given {
                        $(_ if is_same_field(given, json_name(stringify!($field))) => {
                            let names = &[$($(stringify!($value)),*)?];
                            message.$field = Json::from_json(value, names)?;
                        })*
                        _ => return None,
                    }
                }
                Some(message)
            }

            fn to_json(&self, _: &[&str]) -> Value {
                let mut fields = Map::from_iter([$((
                    json_name(stringify!($field)).to_owned(),
                    self.$field.to_json(&[$($(stringify!($value)),*)?]),
                )),*]);
                fields.retain(|_, value| !value.is_null());
                fields.into()
            }
        }
    )*};
}

/// The names that cannot be those of Rust fields.
fn json_name(field: &str) -> &str {
    match field {
        "event_type" => "type",
        "lease_id" => "ID",
        "lease_ttl" => "TTL",
        "status_term" => "raftTerm",
        other => other,
    }
}

messages! {
    Header {
        1 cluster_id: optional uint64, 2 member_id: optional uint64, 3 revision: optional int64,
        4 raft_term: optional uint64
    }
    KeyValue {
        1 key: optional bytes, 2 create_revision: optional int64, 3 mod_revision: optional int64,
        4 version: optional int64, 5 value: optional bytes, 6 lease: optional int64
    }
    RangeRequest {
        1 key: optional bytes, 2 range_end: optional bytes, 3 limit: optional int64,
        4 revision: optional int64, 7 serializable: optional bool
    }
    RangeResponse {
        1 header: optional message Header, 2 kvs: repeated message KeyValue, 3 more: optional bool,
        4 count: optional int64
    }
    PutRequest {
        1 key: optional bytes, 2 value: optional bytes, 3 lease: optional int64,
        5 ignore_value: optional bool
    }
    Acknowledgement { 1 header: optional message Header }
    DeleteRequest { 1 key: optional bytes }
    DeleteResponse { 1 header: optional message Header, 2 deleted: optional int64 }
    Compare {
        1 result: optional int32 [EQUAL GREATER LESS NOT_EQUAL],
        2 target: optional int32 [VERSION CREATE MOD VALUE], 3 key: optional bytes,
        4 version: optional int64, 5 create_revision: optional int64,
        6 mod_revision: optional int64, 7 value: optional bytes
    }
    TxnOperation {
        2 request_put: optional message PutRequest,
        3 request_delete_range: optional message DeleteRequest
    }
    TxnResult { 2 response_put: optional message Acknowledgement }
    TxnRequest { 1 compare: repeated message Compare, 2 success: repeated message TxnOperation }
    TxnResponse {
        1 header: optional message Header, 2 succeeded: optional bool,
        3 responses: repeated message TxnResult
    }
    CompactionRequest { 1 revision: optional int64 }
    WatchCreation { 1 key: optional bytes, 3 start_revision: optional int64 }
    WatchRequest { 1 create_request: optional message WatchCreation }
    Event { 1 event_type: optional int32 [PUT DELETE], 2 kv: optional message KeyValue }
    WatchResponse {
        4 canceled: optional bool, 5 compact_revision: optional int64,
        6 cancel_reason: optional string, 11 events: repeated message Event
    }
    GrantRequest { 1 lease_ttl: optional int64 }
    KeepAliveRequest { 1 lease_id: optional int64 }
    Lease { 2 lease_id: optional int64, 3 lease_ttl: optional int64 }
    Status {
        1 header: optional message Header, 2 version: optional string, 4 leader: optional uint64,
        6 status_term: optional uint64
    }
    Credentials { 1 name: optional string, 2 password: optional string }
    Token { 2 token: optional string }
}

/// Turns a response message into the gateway's JSON.
pub(super) type Decoder = fn(&[u8]) -> Option<Value>;

/// A gRPC call that stands for a request to the gateway.
pub(super) struct Call {
    /// The service and its method.
    pub(super) method: &'static str,
    pub(super) message: Vec<u8>,
    pub(super) decode: Decoder,
}

impl Call {
    /// Nothing if the path or any field is unknown, so that no part of a request is dropped.
    pub(super) fn for_gateway_request(path: &str, body: &[u8]) -> Option<Self> {
        match path.strip_prefix("/v3/")? {
            "kv/range" => Self::new::<RangeRequest, RangeResponse>("KV/Range", body),
            "kv/put" => Self::new::<PutRequest, Acknowledgement>("KV/Put", body),
            "kv/deleterange" => Self::new::<DeleteRequest, DeleteResponse>("KV/DeleteRange", body),
            "kv/txn" => Self::new::<TxnRequest, TxnResponse>("KV/Txn", body),
            "kv/compaction" => Self::new::<CompactionRequest, Acknowledgement>("KV/Compact", body),
            "watch" => Self::new::<WatchRequest, WatchResponse>("Watch/Watch", body),
            "lease/grant" => Self::new::<GrantRequest, Lease>("Lease/LeaseGrant", body),
            "lease/keepalive" => Self::new::<KeepAliveRequest, Lease>("Lease/LeaseKeepAlive", body),
            "maintenance/status" => Some(Self::status()),
            "auth/authenticate" => Self::new::<Credentials, Token>("Auth/Authenticate", body),
            _ => None,
        }
    }

    /// The status of a member, which needs no quorum and changes nothing.
    pub(super) fn status() -> Self {
        Self { method: "Maintenance/Status", message: Vec::new(), decode: decode::<Status> }
    }

    fn new<Q: Json + Message, R: Json + Message + Default>(
        method: &'static str,
        body: &[u8],
    ) -> Option<Self> {
        let message = Q::from_json(&serde_json::from_slice(body).ok()?, &[])?.encode_to_vec();
        Some(Self { method, message, decode: decode::<R> })
    }
}

fn decode<R: Json + Message + Default>(bytes: &[u8]) -> Option<Value> {
    Some(R::decode(bytes).ok()?.to_json(&[]))
}

#[cfg(test)]
mod tests {
    use super::Call;
    use serde_json::json;

    #[test]
    fn a_request_is_converted_whole_or_not_at_all() {
        let call = |body: &str| Call::for_gateway_request("/v3/kv/range", body.as_bytes());
        let read = call(r#"{"key":"aw==","serializable":true}"#).unwrap();
        assert_eq!(read.message, b"\x0a\x01k\x38\x01");
        let found = json!({"kvs": [{"value": "Nw=="}], "count": "1"});
        assert_eq!((read.decode)(b"\x12\x03\x2a\x017\x20\x01"), Some(found));
        assert_eq!((read.decode)(b"\x12\x09"), None);
        assert!(call(r#"{"key":"aw==","keys_only":true}"#).is_none());
    }
}
