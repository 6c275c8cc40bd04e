//! What clients can do to a key, as functions from the value that it holds to the one that it is to
//! hold. Pure.
//!
//! Both interfaces are served by the same rounds: a register whose value may change, and one that
//! keeps its first value for ever.

use targets_core::interfaces::consensus::ConsensusRequest;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::{Reply, Request, Value};

/// What a client asks of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// Say what it holds: `read`, `learn`.
    Look,
    /// Let it hold this.
    Write(i64),
    /// Let it hold `to` if it holds `from`.
    Cas { from: i64, to: i64 },
    /// Let it hold this if it holds nothing yet, and say what it holds then.
    Decide(i64),
}

/// What comes of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Effected {
    /// The value stays, and this is the answer.
    Keep(Reply),
    /// This is the new value, and the answer once it is chosen.
    Set(i64, Reply),
}

impl Change {
    /// A request's key and change; nothing if it is of another interface.
    pub(super) fn of(request: &Request) -> Option<(i64, Self)> {
        Some(match *request {
            Request::Kv(KvRequest::Read { key }) => (key, Self::Look),
            Request::Kv(KvRequest::Write { key, value }) => (key, Self::Write(value)),
            Request::Kv(KvRequest::Cas { key, from, to }) => (key, Self::Cas { from, to }),
            Request::Consensus(ConsensusRequest::Propose { key, value }) => {
                (key, Self::Decide(value))
            }
            Request::Consensus(ConsensusRequest::Learn { key }) => (key, Self::Look),
            _ => return None,
        })
    }

    /// Applies it to what the key holds.
    pub(super) fn apply(self, held: Option<i64>) -> Effected {
        let say = |value: Option<i64>| Reply::Value(Value::from(value));
        match (self, held) {
            (Self::Look, _) | (Self::Decide(_), Some(_)) => Effected::Keep(say(held)),
            (Self::Decide(value), None) => Effected::Set(value, say(Some(value))),
            (Self::Write(value), _) => Effected::Set(value, Reply::Done),
            (Self::Cas { from, to }, Some(value)) if value == from => {
                Effected::Set(to, Reply::Done)
            }
            (Self::Cas { .. }, _) => Effected::Keep(Reply::Refused("mismatch".into())),
        }
    }

    /// Whether to do it once more changes nothing and gives the same answer, so that nobody needs
    /// to know whether it was done already.
    pub(super) fn is_idempotent(self) -> bool {
        matches!(self, Self::Look | Self::Decide(_))
    }
}

#[cfg(test)]
mod tests {
    use super::{Change, Effected};
    use targets_core::interfaces::Reply;

    #[test]
    fn a_key_decides_once_and_compares_before_it_changes() {
        let value = |value: i64| Reply::Value(Some(value).into());
        assert_eq!(Change::Decide(4).apply(None), Effected::Set(4, value(4)));
        assert_eq!(Change::Decide(4).apply(Some(3)), Effected::Keep(value(3)));
        assert_eq!(Change::Cas { from: 3, to: 5 }.apply(Some(3)), Effected::Set(5, Reply::Done));
        let mismatch = Effected::Keep(Reply::Refused("mismatch".into()));
        assert_eq!(Change::Cas { from: 3, to: 5 }.apply(Some(5)), mismatch);
        assert_eq!(Change::Cas { from: 3, to: 5 }.apply(None), mismatch);
    }
}
