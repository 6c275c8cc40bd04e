//! One client: what it wants, what it believes to hold, and what it does next.

use super::Shared;
use checkers_core::history::{Datum, Op};
use targets_core::seed::Stream;

const MS: u64 = 1_000_000;

/// How long a client waits before it asks for a lock again.
const PAUSE_NS: (u64, u64) = (2 * MS, 60 * MS);

/// How long somebody oversleeps at most. Usually it is up to one and a half of the lock's times:
/// long enough for somebody else to have the lock by then.
const OVERSLEPT_NS_MAX: u64 = 2_000 * MS;

#[derive(Clone, Copy, Debug)]
pub(super) enum Client {
    /// It wants a lock.
    Wants {
        /// Not before this time.
        from_ns: u64,
        /// The lock and the number of an acquire that was never answered.
        unanswered: Option<(i64, i64)>,
    },
    /// It believes that it holds one.
    Holds(Hold),
}

/// What a client that was given a lock knows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Hold {
    lock: i64,
    token: i64,
    /// When it asked for the lock, or last had it renewed, and for how long that was good.
    asked_ns: u64,
    length_ns: u64,
    habit: Habit,
    /// What it does next, and when.
    next: Task,
    from_ns: u64,
    /// Writes until it has done its work.
    writes_left: u64,
}

/// What a holder is like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Habit {
    /// It works at once, and is done.
    Brief,
    /// It keeps the lock for several of its times.
    Lasting,
    /// It stands still between reading and writing until its time is over.
    Oversleeps,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    Read,
    Write,
    Renew,
    Release,
}

impl Default for Client {
    fn default() -> Self {
        Self::Wants { from_ns: 0, unanswered: None }
    }
}

impl Hold {
    fn over_ns(&self) -> u64 {
        self.asked_ns.saturating_add(self.length_ns)
    }

    /// When a cautious holder renews.
    fn renew_ns(&self) -> u64 {
        self.asked_ns.saturating_add(self.length_ns / 2)
    }
}

impl Client {
    /// When it next does something.
    pub(super) fn due_ns(&self) -> u64 {
        match self {
            Self::Wants { from_ns, .. } => *from_ns,
            Self::Holds(hold) => hold.from_ns,
        }
    }

    /// Whom to ask first: the least.
    pub(super) fn urgency(&self, now_ns: u64) -> (bool, bool, u64) {
        (self.due_ns() > now_ns, matches!(self, Self::Wants { .. }), self.due_ns())
    }

    /// What it does now.
    pub(super) fn act(&mut self, now_ns: u64, shared: &mut Shared, stream: &mut Stream) -> Op {
        match self {
            Self::Wants { unanswered, .. } => {
                let (lock, owner) = unanswered.unwrap_or_else(|| {
                    shared.next_owner += 1;
                    (stream.below(shared.locks.into()) as i64, shared.next_owner - 1)
                });
                // Until it is answered: when it was asked for, and under which number.
                *self = Self::Wants { from_ns: now_ns, unanswered: Some((lock, owner)) };
                Op { f: "acquire", key: Some(lock), value: Datum::Int(owner) }
            }
            Self::Holds(hold) => {
                let (key, token) = (Some(hold.lock), Datum::Int(hold.token));
                // Whoever is to renew looks at the clock before everything else that it does.
                // What is held for no time at all is looked after now and then.
                let late = match hold.length_ns {
                    0 => stream.below(3) == 0,
                    _ => now_ns >= hold.renew_ns(),
                };
                if hold.habit == Habit::Lasting && late && hold.next != Task::Release {
                    hold.next = Task::Renew;
                }
                match hold.next {
                    Task::Read => Op { f: "read", key, value: Datum::Nil },
                    Task::Write => {
                        shared.next_value += 1;
                        let value = Datum::Pair(hold.token, shared.next_value - 1);
                        Op { f: "write", key, value }
                    }
                    Task::Renew => {
                        // The time counts from here if it is granted.
                        hold.from_ns = now_ns;
                        Op { f: "renew", key, value: token }
                    }
                    Task::Release => Op { f: "release", key, value: token },
                }
            }
        }
    }

    pub(super) fn succeeded(&mut self, now_ns: u64, op: &Op, value: &Datum, stream: &mut Stream) {
        match (&mut *self, value) {
            (Self::Wants { from_ns, .. }, Datum::Pair(token, ms)) if op.f == "acquire" => {
                let length_ns = u64::try_from(*ms).unwrap_or_default().saturating_mul(MS);
                let asked_ns = *from_ns;
                *self = granted((op.key, *token), (asked_ns, length_ns), now_ns, stream);
            }
            (Self::Holds(hold), _) => {
                if op.f == "renew" {
                    hold.asked_ns = hold.from_ns;
                }
                self.go_on(now_ns, op, stream);
            }
            _ => self.want(now_ns, None, stream),
        }
    }

    /// It certainly did not happen: somebody else has the lock, or the system could not do it. A
    /// holder goes on with its work, as most do, unless its time is over and cannot be renewed.
    pub(super) fn failed(&mut self, now_ns: u64, op: &Op, stream: &mut Stream) {
        match self {
            Self::Wants { .. } => self.want(now_ns, None, stream),
            Self::Holds(hold) if op.f == "renew" && now_ns >= hold.over_ns() => {
                (hold.next, hold.from_ns) = (Task::Release, now_ns);
            }
            Self::Holds(_) => self.go_on(now_ns, op, stream),
        }
    }

    /// Nobody knows whether it happened. The client is gone, and what it held is held by nobody who
    /// would release it; a new one takes its place, which may ask for the same lock once more.
    pub(super) fn lost_track(&mut self, now_ns: u64, op: &Op, stream: &mut Stream) {
        let unanswered = match self {
            Self::Wants { unanswered, .. } if op.f == "acquire" => *unanswered,
            _ => None,
        };
        let again = stream.below(4) > 0;
        self.want(now_ns, unanswered.filter(|_| again), stream);
    }

    fn want(&mut self, now_ns: u64, unanswered: Option<(i64, i64)>, stream: &mut Stream) {
        let from_ns = now_ns.saturating_add(stream.between(PAUSE_NS.0, PAUSE_NS.1));
        *self = Self::Wants { from_ns, unanswered };
    }

    /// A holder has done something, or tried to.
    fn go_on(&mut self, now_ns: u64, op: &Op, stream: &mut Stream) {
        let Self::Holds(hold) = self else { return };
        hold.from_ns = now_ns;
        hold.next = match op.f {
            "read" => Task::Write,
            "write" => {
                hold.writes_left = hold.writes_left.saturating_sub(1);
                if hold.writes_left == 0 { Task::Release } else { Task::Read }
            }
            "renew" => Task::Read,
            _ => return self.want(now_ns, None, stream),
        };
        match hold.habit {
            Habit::Brief => {}
            // Several looks within each of the lock's times.
            Habit::Lasting => hold.from_ns += stream.between(0, hold.length_ns / 4),
            Habit::Oversleeps if hold.next == Task::Write => {
                let most_ns = (hold.length_ns + hold.length_ns / 2).clamp(MS, OVERSLEPT_NS_MAX);
                hold.from_ns = hold.over_ns().max(now_ns) + stream.between(0, most_ns);
                if stream.below(3) == 0 {
                    hold.next = Task::Renew;
                    hold.habit = Habit::Brief;
                }
            }
            Habit::Oversleeps => {}
        }
    }
}

/// Somebody was given a lock.
fn granted(
    (lock, token): (Option<i64>, i64),
    (asked_ns, length_ns): (u64, u64),
    now_ns: u64,
    stream: &mut Stream,
) -> Client {
    let (habit, writes_left) = match stream.below(20) {
        0..10 => (Habit::Brief, stream.between(1, 3)),
        10..15 => (Habit::Lasting, stream.between(2, 12)),
        15..19 => (Habit::Oversleeps, 1),
        // It vanishes.
        _ => {
            let mut client = Client::default();
            client.want(now_ns, None, stream);
            return client;
        }
    };
    let lock = lock.unwrap_or_default();
    let (next, from_ns) = (Task::Read, now_ns);
    Client::Holds(Hold { lock, token, asked_ns, length_ns, habit, next, from_ns, writes_left })
}
