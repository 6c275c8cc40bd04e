//! What a Redis server is told for a request, and what its answers mean. Pure.
//!
//! | interface | is kept as | promises |
//! |---|---|---|
//! | `kv`, `counter`, `ids` | a string for each key | each command takes place at one moment |
//! | `set` | a set | the same |
//! | `queue`, `log` | a list | the same |
//! | `txn` | a string and a list for each key | `MULTI` and `EXEC`: one moment for all steps |
//!
//! Only the errors in [`DEFINITE`] mean that a command was not executed: proxies and RedisRaft
//! also report timeouts as errors. In a transaction, an error of one step leaves the others done.

use super::super::encoding::Encoding;
use super::super::login_refused;
use super::super::wire::NoReply;
use super::answer::Answer;
use checkers_core::ranges::Entry;
use targets_core::interfaces::counter::CounterRequest;
use targets_core::interfaces::ids::IdsRequest;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::log::{LogRequest, POLL_MAX};
use targets_core::interfaces::queue::QueueRequest;
use targets_core::interfaces::set::SetRequest;
use targets_core::interfaces::txn::{Micro, TxnRequest};
use targets_core::interfaces::{Interface, Reply, Request, Value};

/// A compare-and-set, which Redis has as a script only.
const CAS: &str = "if redis.call('GET', KEYS[1]) == ARGV[1] then \
                   redis.call('SET', KEYS[1], ARGV[2]) return 1 end return 0";

/// The codes of errors with which a server rejects a command before it executes it.
const DEFINITE: [&str; 16] = [
    "ASK",
    "BUSY",
    "CLUSTERDOWN",
    "CROSSSLOT",
    "EXECABORT",
    "LOADING",
    "MASTERDOWN",
    "MISCONF",
    "MOVED",
    "NOAUTH",
    "NOPERM",
    "NOREPLICAS",
    "OOM",
    "READONLY",
    "TRYAGAIN",
    "WRONGTYPE",
];

/// A command, word by word.
pub(super) type Command = Vec<String>;

fn command(name: &str, words: &[&dyn ToString]) -> Command {
    let words = words.iter().map(|word| word.to_string());
    std::iter::once(name.to_owned()).chain(words).collect()
}

/// The name of a key, with `{key}` for its number. A list of a transaction has `:list` after it.
pub(super) fn key_pattern(interface: Interface, encoding: &Encoding) -> String {
    match interface {
        Interface::Txn => register("{key}", encoding),
        _ => name("{key}", encoding),
    }
}

fn name(key: impl std::fmt::Display, encoding: &Encoding) -> String {
    format!("{}{key}", encoding.prefix("tribunal:"))
}

/// A cluster executes a transaction only if its keys are in one slot, and the hash tag in braces
/// puts them there.
fn register(key: impl std::fmt::Display, encoding: &Encoding) -> String {
    format!("{}{{tribunal}}:{key}", encoding.prefix(""))
}

/// Redis has one kind of value for each name.
fn list(key: i64, encoding: &Encoding) -> String {
    format!("{}:list", register(key, encoding))
}

/// The command that deletes all that a key stands for. Ids are counted under the key 0, unless
/// their operations have one.
pub(super) fn removal(interface: Interface, key: Option<i64>, encoding: &Encoding) -> Command {
    let key = key.unwrap_or_default();
    match interface {
        Interface::Txn => command("DEL", &[&register(key, encoding), &list(key, encoding)]),
        _ => command("DEL", &[&name(key, encoding)]),
    }
}

/// The command for the next id of the counter under this key.
pub(super) fn next_id(key: Option<i64>, encoding: &Encoding) -> Command {
    command("INCR", &[&name(key.unwrap_or_default(), encoding)])
}

/// The commands for a request, which are sent at once; none if a server is not asked for it.
pub(super) fn commands(request: &Request, encoding: &Encoding) -> Vec<Command> {
    let name = |key: i64| name(key, encoding);
    let register = |key: i64| register(key, encoding);
    let list = |key: i64| list(key, encoding);
    let stored = |value: &i64| encoding.value(*value);
    let one = |verb: &str, key: i64, words: &[&dyn ToString]| {
        let name = name(key);
        let all: Vec<&dyn ToString> =
            std::iter::once(&name as &dyn ToString).chain(words.iter().copied()).collect();
        vec![command(verb, &all)]
    };
    match request {
        Request::Kv(KvRequest::Read { key }) | Request::Counter(CounterRequest::Read { key }) => {
            one("GET", *key, &[])
        }
        Request::Kv(KvRequest::Write { key, value }) => one("SET", *key, &[&stored(value)]),
        Request::Kv(KvRequest::Cas { key, from, to }) => {
            vec![command("EVAL", &[&CAS, &1, &name(*key), &stored(from), &stored(to)])]
        }
        Request::Counter(CounterRequest::Add { key, by }) => one("INCRBY", *key, &[by]),
        Request::Ids(IdsRequest) => vec![next_id(None, encoding)],
        Request::Set(SetRequest::Add { key, element }) => one("SADD", *key, &[&stored(element)]),
        Request::Set(SetRequest::Read { key }) => one("SMEMBERS", *key, &[]),
        Request::Queue(QueueRequest::Enqueue { key, value })
        | Request::Log(LogRequest::Append { key, value }) => one("RPUSH", *key, &[&stored(value)]),
        Request::Queue(QueueRequest::Dequeue { key }) => one("LPOP", *key, &[]),
        Request::Log(LogRequest::Poll { key, from }) => {
            one("LRANGE", *key, &[from, &(from + POLL_MAX as i64 - 1)])
        }
        Request::Txn(TxnRequest(steps)) => {
            let steps = steps.iter().flat_map(|step| match step {
                Micro::Read(key) => vec![
                    command("GET", &[&register(*key)]),
                    command("LRANGE", &[&list(*key), &0, &-1]),
                ],
                Micro::Write(key, value) => vec![command("SET", &[&register(*key), value])],
                Micro::Append(key, value) => vec![command("RPUSH", &[&list(*key), value])],
            });
            let (begin, end) = (command("MULTI", &[]), command("EXEC", &[]));
            std::iter::once(begin).chain(steps).chain([end]).collect()
        }
        _ => Vec::new(),
    }
}

/// What the answers to the commands of a request mean.
pub(super) fn reply(request: &Request, answers: &[Answer]) -> Result<Reply, NoReply> {
    let (last, earlier) = answers.split_last().expect("a request has a command");
    // If MULTI was rejected, the steps ran one by one.
    let is_atomic = earlier.first().is_none_or(is_ok);
    match last {
        Answer::Error(why)
            if is_definite(last) && (is_atomic || earlier.iter().all(is_definite)) =>
        {
            // EXECABORT does not say which step was rejected.
            let cause = earlier.iter().find_map(error).unwrap_or(why);
            let is_denied = matches!(cause.split(' ').next(), Some("NOAUTH" | "NOPERM"));
            Ok(Reply::Refused(if is_denied { login_refused(cause) } else { cause.clone() }.into()))
        }
        Answer::Error(why) => Err(NoReply::Indefinite(why.clone())),
        _ => {
            let failed_step = match (request, last) {
                (Request::Txn(_), Answer::List(results)) => results.iter().find_map(error),
                _ => None,
            };
            match failed_step {
                Some(why) => Err(NoReply::Indefinite(why.clone())),
                None => success(request, last).ok_or_else(|| NoReply::Unreadable(last.to_string())),
            }
        }
    }
}

pub(super) fn changes(entries: &[Entry], encoding: &Encoding) -> Vec<Command> {
    let to_command = |(key, value): &Entry| match value {
        Some(value) => command("SET", &[&name(key, encoding), &encoding.value(*value)]),
        None => command("DEL", &[&name(key, encoding)]),
    };
    entries.iter().map(to_command).collect()
}

/// The last answer is that of a single `DEL`, or of `EXEC`.
pub(super) fn reply_to_changes(answers: &[Answer]) -> Result<Reply, NoReply> {
    let is_done = |answer: &Answer| is_ok(answer) || matches!(answer, Answer::Number(0 | 1));
    match answers.last().expect("a request has a command") {
        Answer::Number(0 | 1) => Ok(Reply::Done),
        Answer::List(results) if results.iter().all(is_done) => Ok(Reply::Done),
        last @ Answer::Error(why) if is_definite(last) => {
            Ok(Reply::Refused(answers.iter().find_map(error).unwrap_or(why).clone().into()))
        }
        last => Err(NoReply::Indefinite(format!("{:.200}", last.to_string()))),
    }
}

fn error(answer: &Answer) -> Option<&String> {
    match answer {
        Answer::Error(why) => Some(why),
        _ => None,
    }
}

fn is_definite(answer: &Answer) -> bool {
    error(answer).and_then(|why| why.split(' ').next()).is_some_and(|code| DEFINITE.contains(&code))
}

fn is_ok(answer: &Answer) -> bool {
    matches!(answer, Answer::Text(text) if text == "OK")
}

/// The meaning of an answer that is not an error; nothing if the command cannot have that answer.
fn success(request: &Request, answer: &Answer) -> Option<Reply> {
    let value = match request {
        Request::Kv(KvRequest::Write { .. }) => return is_ok(answer).then_some(Reply::Done),
        Request::Kv(KvRequest::Cas { .. }) => {
            return match integer(answer)? {
                0 => Some(Reply::Refused("mismatch".into())),
                1 => Some(Reply::Done),
                _ => None,
            };
        }
        Request::Counter(CounterRequest::Add { .. })
        | Request::Set(SetRequest::Add { .. })
        | Request::Queue(QueueRequest::Enqueue { .. }) => {
            return integer(answer).map(|_| Reply::Done);
        }
        // Nobody has added anything yet.
        Request::Counter(CounterRequest::Read { .. }) if *answer == Answer::Nil => Value::Int(0),
        Request::Ids(IdsRequest) => Value::Int(integer(answer)?),
        Request::Log(LogRequest::Append { .. }) => {
            Value::Int(integer(answer).filter(|length| *length > 0)? - 1)
        }
        Request::Log(LogRequest::Poll { from, .. }) => {
            let entry = |(at, value)| Value::List(vec![Value::Int(at), value]);
            Value::List((*from..).zip(integers(answer)?).map(entry).collect())
        }
        Request::Set(SetRequest::Read { .. }) => {
            let mut elements = integers(answer)?;
            elements.sort();
            Value::List(elements)
        }
        Request::Txn(TxnRequest(steps)) => transaction(steps, answer)?,
        _ => optional_integer(answer)?,
    };
    Some(Reply::Value(value))
}

fn transaction(steps: &[Micro], answer: &Answer) -> Option<Value> {
    let Answer::List(results) = answer else { return None };
    let mut results = results.iter();
    let done = steps.iter().map(|step| {
        let result = results.next()?;
        let found = match step {
            Micro::Read(_) => match (optional_integer(result)?, integers(results.next()?)?) {
                (register, list) if list.is_empty() => register,
                (_, list) => Value::List(list),
            },
            Micro::Write(..) => is_ok(result).then_some(Value::Nil)?,
            Micro::Append(..) => integer(result).map(|_| Value::Nil)?,
        };
        Some(step.done(found))
    });
    let done = done.collect::<Option<_>>()?;
    results.next().is_none().then_some(Value::List(done))
}

/// Redis returns the bytes that were written, so `+7` and `007` are not 7.
fn integer(answer: &Answer) -> Option<i64> {
    match answer {
        Answer::Number(number) => Some(*number),
        Answer::Text(text) => text.parse().ok().filter(|number: &i64| number.to_string() == *text),
        _ => None,
    }
}

fn optional_integer(answer: &Answer) -> Option<Value> {
    if *answer == Answer::Nil { Some(Value::Nil) } else { integer(answer).map(Value::Int) }
}

fn integers(answer: &Answer) -> Option<Vec<Value>> {
    let Answer::List(list) = answer else { return None };
    list.iter().map(|element| integer(element).map(Value::Int)).collect()
}

#[cfg(test)]
mod tests {
    use super::{Answer, NoReply, commands, reply};
    use targets_core::interfaces::ids::IdsRequest;
    use targets_core::interfaces::kv::KvRequest;
    use targets_core::interfaces::log::LogRequest;
    use targets_core::interfaces::set::SetRequest;
    use targets_core::interfaces::txn::{Micro, TxnRequest};
    use targets_core::interfaces::{Reply, Request, Value};

    fn text(text: &str) -> Answer {
        Answer::Text(text.to_owned())
    }

    fn error(why: &str) -> Answer {
        Answer::Error(why.to_owned())
    }

    fn class(request: &Request, answers: &[Answer]) -> &'static str {
        match reply(request, answers) {
            Ok(Reply::Refused(_)) => "fail",
            Ok(_) => "ok",
            Err(NoReply::Unreadable(_)) => "unreadable",
            Err(_) => "info",
        }
    }

    #[test]
    fn a_transaction_is_one_moment_or_nobody_knows() {
        let request = Request::Txn(TxnRequest(vec![Micro::Append(1, 7), Micro::Read(1)]));
        let sent: Vec<String> = commands(&request, &super::Encoding::default())
            .iter()
            .map(|words| words.join(" "))
            .collect();
        assert_eq!(
            sent,
            [
                "MULTI",
                "RPUSH {tribunal}:1:list 7",
                "GET {tribunal}:1",
                "LRANGE {tribunal}:1:list 0 -1",
                "EXEC"
            ]
        );
        let (list, one) = (Answer::List, Answer::Number(1));
        let queued = |exec| [text("OK"), text("QUEUED"), text("QUEUED"), text("QUEUED"), exec];
        let result = |element| list(vec![one.clone(), Answer::Nil, list(vec![text(element)])]);
        let step =
            |f: &'static str, value| Value::List(vec![Value::Text(f.into()), Value::Int(1), value]);
        let read = step("r", Value::List(vec![Value::Int(7)]));
        let wanted = Value::List(vec![step("append", Value::Int(7)), read]);
        assert_eq!(reply(&request, &queued(result("7"))).unwrap(), Reply::Value(wanted));
        for (exec, wanted) in [
            (list(vec![one.clone(), error("WRONGTYPE"), list(vec![])]), "info"),
            (error("EXECABORT"), "fail"),
            (error("TIMEOUT not committed yet"), "info"),
            (list(vec![]), "unreadable"),
            (result("7x"), "unreadable"),
        ] {
            assert_eq!(class(&request, &queued(exec.clone())), wanted, "{exec}");
        }
        let busy = || error("BUSY running a script");
        assert_eq!(class(&request, &[busy(), busy(), busy(), busy(), busy()]), "fail");
        assert_eq!(class(&request, &[busy(), one, busy(), busy(), busy()]), "info");
    }

    #[test]
    fn only_listed_errors_mean_that_a_command_was_not_executed() {
        let write = Request::Kv(KvRequest::Write { key: 1, value: 2 });
        for (why, wanted) in [
            ("MOVED 12 10.0.0.2:6379", "fail"),
            ("READONLY You can't write against a read only replica.", "fail"),
            ("LOADING", "fail"),
            ("ERR Connection timed out", "info"),
            ("ERR upstream said READONLY", "info"),
            ("BUSYKEY", "info"),
            ("", "info"),
        ] {
            assert_eq!(class(&write, &[error(why)]), wanted, "{why}");
        }
    }

    #[test]
    fn an_answer_that_the_command_cannot_have_is_unreadable() {
        let read = Request::Kv(KvRequest::Read { key: 1 });
        let members = Request::Set(SetRequest::Read { key: 1 });
        for (request, answer) in [
            (&read, text("OK")),
            (&read, text("012")),
            (&read, text("1.5")),
            (&read, Answer::List(vec![text("1")])),
            (&members, Answer::List(vec![text("1"), Answer::Nil])),
            (&members, text("1")),
            (&Request::Kv(KvRequest::Write { key: 1, value: 2 }), Answer::Nil),
            (&Request::Kv(KvRequest::Cas { key: 1, from: 1, to: 2 }), text("yes")),
            (&Request::Log(LogRequest::Append { key: 1, value: 2 }), Answer::Number(i64::MIN)),
            (&Request::Ids(IdsRequest), Answer::Nil),
        ] {
            assert_eq!(class(request, &[answer]), "unreadable", "{request:?}");
        }
    }
}
