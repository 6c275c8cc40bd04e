//! A server: keys that expire by its own clock, and the values that the locks guard.

use super::Bug;
use super::message::{Answer, Command, Keys, SetnxRecord};
use std::collections::BTreeMap;
use targets_core::vec_map::VecMap;

/// The data of one server.
#[derive(Clone, Debug, Default)]
pub(super) struct Server {
    locks: VecMap<i64, Key>,
    values: BTreeMap<i64, i64>,
}

/// The key of a lock that is held.
#[derive(Clone, Copy, Debug)]
struct Key {
    token: i64,
    /// When it is gone, on the server's own clock; never if nothing.
    until_ns: Option<u64>,
}

/// What a server knows while it does something.
#[derive(Clone, Copy, Debug)]
pub(super) struct Setting {
    pub(super) now_ns: u64,
    /// How long a key lives.
    pub(super) expiry_ns: u64,
    pub(super) bug: Option<Bug>,
}

impl Server {
    /// What was on disk. Nobody knows how long the server was down, so every key lives for its
    /// whole time again.
    pub(super) fn recover(records: &[SetnxRecord]) -> Self {
        let mut server = Self::default();
        for record in records {
            match *record {
                SetnxRecord::Lock { lock, token: Some(token), expires } => {
                    let until_ns = expires.then_some(0);
                    server.locks.insert(lock, Key { token, until_ns });
                }
                SetnxRecord::Lock { lock, token: None, .. } => _ = server.locks.remove(&lock),
                SetnxRecord::Value { lock, value } => _ = server.values.insert(lock, value),
                SetnxRecord::Epoch(_) => {}
            }
        }
        server
    }

    /// The server runs again: the time of its keys begins.
    pub(super) fn start(&mut self, setting: Setting) {
        for key in self.locks.values_mut() {
            key.until_ns = key.until_ns.map(|_| setting.now_ns + setting.expiry_ns);
        }
    }

    /// Does what it is told, and says what has to be on disk before anybody hears of it.
    pub(super) fn execute(
        &mut self,
        setting: Setting,
        command: Command,
    ) -> (Answer, Option<SetnxRecord>) {
        let until_ns = Some(setting.now_ns + setting.expiry_ns);
        let has = |bug| setting.bug == Some(bug);
        match command {
            Command::Set { lock, token, expires } => {
                let key = self.locks.get(&lock);
                let is_over = |key: &Key| key.until_ns.is_some_and(|end| end <= setting.now_ns);
                match key {
                    Some(key) if !is_over(key) => (Answer::No, None),
                    Some(_) if has(Bug::AllTakeTheExpired) => (Answer::Expired, None),
                    _ => self.put(lock, Key { token, until_ns: until_ns.filter(|_| expires) }),
                }
            }
            Command::Overwrite { lock, token } => self.put(lock, Key { token, until_ns }),
            Command::Extend { lock, token } if self.holds(setting, lock, token) => {
                self.put(lock, Key { token, until_ns })
            }
            Command::Delete { lock, token }
                if self.holds(setting, lock, token) || has(Bug::ReleasesAnyones) =>
            {
                self.locks.remove(&lock);
                (Answer::Yes, Some(SetnxRecord::Lock { lock, token: None, expires: false }))
            }
            Command::Extend { .. } | Command::Delete { .. } => (Answer::No, None),
            Command::Write { lock, value } => {
                self.values.insert(lock, value);
                (Answer::Yes, Some(SetnxRecord::Value { lock, value }))
            }
            Command::Read { lock } => (Answer::Value(self.values.get(&lock).copied()), None),
        }
    }

    fn put(&mut self, lock: i64, key: Key) -> (Answer, Option<SetnxRecord>) {
        self.locks.insert(lock, key);
        let (token, expires) = (Some(key.token), key.until_ns.is_some());
        (Answer::Yes, Some(SetnxRecord::Lock { lock, token, expires }))
    }

    /// Whether the key has this value, and is not over.
    fn holds(&self, setting: Setting, lock: i64, token: i64) -> bool {
        self.locks.get(&lock).is_some_and(|key| {
            key.token == token && key.until_ns.is_none_or(|end| end > setting.now_ns)
        })
    }

    /// What a replica is sent: keys with the time that they have left.
    pub(super) fn dump(&self, now_ns: u64) -> (Keys, Vec<(i64, i64)>) {
        let left = |key: &Key| key.until_ns.map(|end| end.saturating_sub(now_ns));
        let locks = self.locks.iter().map(|(lock, key)| (*lock, key.token, left(key)));
        (locks.collect(), self.values.iter().map(|(lock, value)| (*lock, *value)).collect())
    }

    /// Takes over what the primary holds.
    pub(super) fn restore(&mut self, now_ns: u64, locks: Keys, values: Vec<(i64, i64)>) {
        let until = |left: Option<u64>| left.map(|left_ns| now_ns + left_ns);
        let key = |(lock, token, left)| (lock, Key { token, until_ns: until(left) });
        self.locks = locks.into_iter().map(key).collect();
        self.values = values.into_iter().collect();
    }

    /// Everything that has to be on disk.
    pub(super) fn records(&self) -> Vec<SetnxRecord> {
        let locks = self.locks.iter().map(|(lock, key)| {
            let (token, expires) = (Some(key.token), key.until_ns.is_some());
            SetnxRecord::Lock { lock: *lock, token, expires }
        });
        let values = self.values.iter();
        let values = values.map(|(lock, value)| SetnxRecord::Value { lock: *lock, value: *value });
        locks.chain(values).collect()
    }
}
