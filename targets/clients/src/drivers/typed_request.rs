//! The requests of the clients that speak a server's own protocol.

use checkers_core::history::{Op, Outcome};
use checkers_core::ranges::RangeRequest;
use std::borrow::Cow;
use targets_core::interfaces::{Interface, Reply, Request};

/// The released [`Request`] cannot have further variants.
#[derive(Debug)]
pub(super) enum TypedRequest {
    Plain(Request),
    Range(RangeRequest),
}

impl TypedRequest {
    pub(super) fn of(interface: Interface, op: &Op) -> Option<Self> {
        let of_ranges = || RangeRequest::of(op).filter(|_| interface == Interface::Kv);
        interface.request(op).map(Self::Plain).or_else(|| of_ranges().map(Self::Range))
    }

    pub(super) fn is_read_only(&self) -> bool {
        match self {
            Self::Plain(request) => request.only_looks(),
            Self::Range(request) => matches!(request, RangeRequest::Scan(..)),
        }
    }

    /// The outcome if it was sent and not answered.
    pub(super) fn silence(&self, why: impl Into<Cow<'static, str>>) -> Outcome {
        if self.is_read_only() { Outcome::Fail(why.into()) } else { Outcome::Info(why.into()) }
    }

    pub(super) fn outcome(&self, op: &Op, reply: Reply) -> Outcome {
        match reply {
            Reply::Done => Outcome::Ok(op.value.clone()),
            Reply::Value(value) => Outcome::Ok(value.into()),
            Reply::Refused(why) => Outcome::Fail(why),
            Reply::Elsewhere(_) => self.silence("redirected"),
            Reply::Unknown => self.silence("unknown"),
        }
    }
}

impl std::fmt::Display for TypedRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Plain(request) => write!(f, "{request:?}"),
            Self::Range(request) => write!(f, "{request:?}"),
        }
    }
}
