//! The `[client]` table of a system's file. Drivers declare its keys, so it has no field for any.

use super::error::ConfigError;
use super::request::Operation;
use super::{ClientDriver, all};
use crate::description::{OPERATIONS, Request, without_password};
use serde::de::{self, DeserializeOwned, DeserializeSeed, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt;

/// The keys that every driver has.
const TIMEOUT: &str = "timeout";
const SAFE: &str = "safe";
/// For drivers whose requests the user defines, and so can make idempotent.
pub(super) const RETRY: Key = Key::new::<u8>("retry");

/// Any client may have these: `functions` also selects the workload, and readiness checks and the
/// requests of steps read the others.
const COMMON_KEYS: [&str; 6] = ["functions", "headers", "ca", "server-name", "certificate", "key"];

/// A key of `[client]`: its name, its type, and whether it may be stored.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    name: &'static str,
    check_type: fn(&Value) -> Result<(), serde_json::Error>,
    secrecy: Secrecy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Secrecy {
    Public,
    PasswordInUrl,
    Secret,
}

impl Key {
    /// A key whose value is a `T`.
    pub const fn new<T: DeserializeOwned>(name: &'static str) -> Self {
        let check_type = |value: &Value| T::deserialize(value).map(drop);
        Self { name, check_type, secrecy: Secrecy::Public }
    }

    /// A URL that may have a login. Its password has to be `{env:NAME}`.
    pub const fn url(name: &'static str) -> Self {
        Self { secrecy: Secrecy::PasswordInUrl, ..Self::new::<String>(name) }
    }

    /// A key that only clients see. It is left out of `run.json`, the files of nodes and `Debug`
    /// output, so [`ClientDriver::check`] must accept its absence. Its value is masked in what a
    /// system prints.
    pub const fn secret<T: DeserializeOwned>(name: &'static str) -> Self {
        Self { secrecy: Secrecy::Secret, ..Self::new::<T>(name) }
    }

    pub(super) fn name(&self) -> &'static str {
        self.name
    }
}

/// Every declaration of a key; drivers may share a name.
fn declarations(name: &str) -> impl Iterator<Item = &'static Key> {
    all().flat_map(ClientDriver::keys).filter(move |key| key.name == name)
}

/// How clients reach a system.
#[derive(Clone, Default, PartialEq, Serialize)]
pub struct ClientConfig {
    /// How long a client waits for an answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout: Option<String>,
    /// Whether all that it sends may go to a cluster that outlives the run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub safe: bool,
    #[serde(flatten)]
    values: BTreeMap<&'static str, Value>,
    #[serde(flatten)]
    requests: BTreeMap<&'static str, Operation>,
}

impl ClientConfig {
    /// The value of a key, if it is set. `T` is the type that its [`Key`] declares.
    pub fn get<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        T::deserialize(self.values.get(key)?).ok()
    }

    /// Whether a key is set. An empty table counts as absent.
    pub fn has(&self, key: &str) -> bool {
        let is_empty = |value: &Value| value.as_object().is_some_and(serde_json::Map::is_empty);
        self.values.get(key).is_some_and(|value| !is_empty(value))
    }

    /// Whether a built-in client may use a function. `functions` can leave out those that a proxy
    /// or a compatible server lacks.
    pub(super) fn allows(&self, function: &str) -> bool {
        !checkers_core::ranges::FUNCTIONS.contains(&function)
            || self
                .get::<Vec<String>>("functions")
                .is_none_or(|all| all.iter().any(|it| it == function))
    }

    /// The table of an operation, such as `[client.read]`.
    pub fn request(&self, operation: &str) -> Option<&Request> {
        Some(&self.requests.get(operation)?.request)
    }

    pub(super) fn operations(&self) -> &BTreeMap<&'static str, Operation> {
        &self.requests
    }

    /// Every operation that has a table.
    pub fn requests(&self) -> impl Iterator<Item = (&'static str, &Request)> {
        OPERATIONS.iter().filter_map(|operation| Some((*operation, self.request(operation)?)))
    }

    pub fn set(&mut self, key: &'static str, value: Value) {
        self.values.insert(key, value);
    }

    /// Moves a value to another key, for [`ClientDriver::expand`].
    pub fn rename(&mut self, from: &str, to: &'static str) {
        if let Some(value) = self.values.remove(from) {
            self.values.insert(to, value);
        }
    }

    /// Gives an operation a table unless it has one, for [`ClientDriver::expand`].
    pub fn default_request(&mut self, operation: &'static str, request: Request) {
        self.requests.entry(operation).or_insert(request.into());
    }

    pub fn default_operation(&mut self, name: &'static str, operation: Operation) {
        self.requests.entry(name).or_insert(operation);
    }

    /// How often an indeterminate request of this operation is sent again.
    pub fn retries(&self, operation: &str) -> u8 {
        self.requests.get(operation).and_then(|it| it.retry).or(self.get(RETRY.name)).unwrap_or(0)
    }

    /// Whether a header of this operation names its value, so that a server can tell a repetition.
    pub fn has_idempotency_key(&self, operation: &str) -> bool {
        self.requests
            .get(operation)
            .is_some_and(|it| it.headers.values().any(|text| text.contains("{value")))
    }

    /// The same without secrets: what may be stored or shown.
    pub fn redacted(&self) -> Self {
        let mut redacted = self.clone();
        redacted.values.retain(|name, value| {
            let has = |secrecy| declarations(name).any(|key| key.secrecy == secrecy);
            if let (true, Value::String(url)) = (has(Secrecy::PasswordInUrl), value) {
                *url = without_password(url);
            }
            !has(Secrecy::Secret)
        });
        redacted.requests.values_mut().for_each(Operation::redact);
        redacted
    }

    /// Whether an operation may take several requests, not counting redirects.
    pub fn has_sequence(&self, operation: &str) -> bool {
        self.requests
            .get(operation)
            .is_some_and(|it| !it.then.is_empty() || it.again.is_some() || it.needs_version())
    }

    /// The keys that are not operations, with their values.
    pub(super) fn settings(&self) -> impl Iterator<Item = (&'static str, &Value)> {
        self.values.iter().map(|(key, value)| (*key, value))
    }

    /// The values of the keys that are declared as secret.
    pub(super) fn secret_values(&self) -> impl Iterator<Item = &Value> {
        let is_secret = |name| declarations(name).any(|key| key.secrecy == Secrecy::Secret);
        self.values.iter().filter(move |(name, _)| is_secret(name)).map(|(_, value)| value)
    }

    /// Applies the rules that follow from the declarations of keys.
    pub fn check_keys(&self, selected: &dyn ClientDriver) -> Result<(), ConfigError> {
        for key in selected.keys() {
            let Some(value) = self.values.get(key.name) else { continue };
            // Reading accepted the type of any driver that has such a key.
            (key.check_type)(value).map_err(|error| format!("[client] {}: {error}", key.name))?;
            let url = value.as_str().filter(|_| key.secrecy == Secrecy::PasswordInUrl);
            if url.is_some_and(|url| without_password(url) != url) {
                return Err(ConfigError::LiteralPassword { key: key.name });
            }
        }
        for driver in all() {
            let is_unused = |key: &&Key| {
                let is_set = self.has(key.name) && self.get(key.name) != Some(false);
                let is_read = selected.keys().iter().any(|read| read.name == key.name);
                is_set && !is_read && !COMMON_KEYS.contains(&key.name)
            };
            if let Some(key) = driver.keys().iter().find(is_unused) {
                return Err(ConfigError::UnusedKey { key: key.name, driver: driver.name() });
            }
        }
        Ok(())
    }

    /// Validates the operation tables.
    pub(super) fn check_requests(&self) -> Result<(), ConfigError> {
        for (name, operation) in &self.requests {
            let has_version = self.requests.get("read").is_some_and(|read| read.version.is_some());
            let checked = match *name {
                "read" if operation.needs_version() => {
                    Err("cannot use {version}, which it fetches".into())
                }
                _ if operation.needs_version() && !has_version => {
                    Err("uses {version}, so [client.read] needs a version, such as version = \
                         \"{header:ETag}\""
                        .into())
                }
                name if name != "read" && operation.version.is_some() => {
                    Err("version belongs in [client.read]".into())
                }
                _ => operation.check(),
            };
            checked.map_err(|error: ConfigError| error.within(&format!("[client.{name}]")))?;
        }
        Ok(())
    }
}

impl fmt::Debug for ClientConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { timeout, values, requests, .. } = self.redacted();
        f.debug_map().entry(&TIMEOUT, &timeout).entries(values).entries(requests).finish()
    }
}

// Keys and values are validated while they are read, so that an error has its line in the file.
impl<'de> Deserialize<'de> for ClientConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(TableVisitor)
    }
}

struct TableVisitor;

impl<'de> Visitor<'de> for TableVisitor {
    type Value = ClientConfig;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a table")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<ClientConfig, A::Error> {
        let mut config = ClientConfig::default();
        while let Some(KnownKey(name)) = map.next_key()? {
            if name == TIMEOUT {
                config.timeout = map.next_value()?;
            } else if name == SAFE {
                config.safe = map.next_value()?;
            } else if OPERATIONS.contains(&name) {
                config.requests.extend(map.next_value::<Option<_>>()?.map(|one| (name, one)));
            } else {
                config.values.extend(map.next_value_seed(ValueOf(name))?.map(|one| (name, one)));
            }
        }
        Ok(config)
    }
}

/// The name of a key that `[client]` may have.
struct KnownKey(&'static str);

impl<'de> Deserialize<'de> for KnownKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        let declared = all().flat_map(ClientDriver::keys).map(Key::name);
        let known: Vec<_> =
            declared.chain([TIMEOUT, SAFE]).chain(OPERATIONS.iter().copied()).collect();
        known.iter().copied().find(|known| *known == name).map(Self).ok_or_else(|| {
            let distinct = known.iter().enumerate().filter(|(at, it)| !known[..*at].contains(it));
            let known = Vec::from_iter(distinct.map(|(_, it)| *it)).join("`, `");
            de::Error::custom(format!("unknown field `{name}`, expected one of `{known}`"))
        })
    }
}

/// Reads the value of a key, which must have a type that some driver declares for it.
struct ValueOf(&'static str);

impl<'de> DeserializeSeed<'de> for ValueOf {
    type Value = Option<Value>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        let Some(value) = Option::deserialize(deserializer)? else { return Ok(None) };
        let checks = declarations(self.0).map(|key| (key.check_type)(&value));
        checks.reduce(Result::or).transpose().map_err(de::Error::custom)?;
        Ok(Some(value))
    }
}
