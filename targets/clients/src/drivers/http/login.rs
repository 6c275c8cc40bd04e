//! The requests of a login, and what responses say about credentials. It does no I/O.

use super::super::address::NodeUrl;
use super::super::request::Operation;
use super::super::{ClientConfig, ConfigError, Key, login_refused};
use super::exchange::{Failed, Response};
use super::headers::{self, Templates};
use super::sequence::{Saved, Stage, saved_value, values_to_save};
use super::{Message, is_etcd};
use crate::answer::{Meaning, found};
use crate::description::{Meanings, Request};
use crate::drivers::unconfined::{self, Unconfined};
use crate::exact_json;
use crate::seat::Seat;
use crate::template::{self, escape_for_json, escape_for_url};
use checkers_core::history::{Datum, Op};
use hyper::header::{CONTENT_TYPE, COOKIE, HeaderMap, HeaderName, HeaderValue, SET_COOKIE};
use serde::Deserialize;
use serde::de::Error as _;
use serde_json::{Map, Value, json};
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use targets_core::saved_values::names_in;
use targets_core::secrets::{mask_quoted, register_token};

pub(super) const KEY: Key = Key::secret::<Settings>("login");

const UNAUTHORIZED: u16 = 401;
const FORBIDDEN: u16 = 403;
/// With other statuses a server says that it cannot log anybody in at present.
const LOGIN_REFUSALS: [u16; 4] = [400, UNAUTHORIZED, FORBIDDEN, 422];
const SESSION_PLACEHOLDERS: &[&str] = &["body:/POINTER", "header:NAME", "cookies", "saved:NAME"];
const REASON_CHARS_MAX: usize = 200;

// etcd's API identifies errors by their text (`api/v3rpc/rpctypes`), since codes are shared.
const ETCD_STALE_TOKEN: [&str; 3] =
    ["invalid auth token", "user name is empty", "revision of auth store is old"];
const ETCD_DENIED: [&str; 2] = ["permission denied", "authentication failed"];
const ETCD_NEEDS_NO_LOGIN: &str = "authentication is not enabled";

/// `[client.login]`: an operation, and two keys for its session.
#[derive(Deserialize)]
#[serde(try_from = "Map<String, Value>")]
struct Settings {
    requests: Operation,
    session: Templates,
    rejected: Option<Vec<u16>>,
}

impl TryFrom<Map<String, Value>> for Settings {
    type Error = serde_json::Error;

    /// `flatten` would accept unknown keys.
    fn try_from(mut table: Map<String, Value>) -> Result<Self, Self::Error> {
        let session =
            table.remove("session").ok_or_else(|| Self::Error::missing_field("session"))?;
        Ok(Self {
            session: serde_json::from_value(session)?,
            rejected: serde_json::from_value(table.remove("rejected").unwrap_or_default())?,
            requests: serde_json::from_value(table.into())?,
        })
    }
}

/// Why a server did not execute a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// A new login may help.
    StaleSession,
    /// The user is not allowed to do this.
    Denied,
}

impl Refusal {
    pub(super) fn of_etcd_error(text: &str) -> Option<Self> {
        let is_one_of =
            |errors: &[&str]| errors.iter().any(|it| text.contains(&format!("etcdserver: {it}")));
        if is_one_of(&ETCD_STALE_TOKEN) {
            return Some(Self::StaleSession);
        }
        is_one_of(&ETCD_DENIED).then_some(Self::Denied)
    }
}

/// How to get the headers of a session.
#[derive(Clone, PartialEq)]
pub(super) struct Login {
    stages: Arc<[Stage]>,
    session: Vec<(HeaderName, String)>,
    rejected: Vec<u16>,
    is_etcd: bool,
}

/// A login that is under way. Its caller sends each message, and passes the response back.
pub(super) struct LoginAttempt<'a> {
    login: &'a Login,
    position: usize,
    saved: Saved,
    /// The `NAME=VALUE` pairs that its responses have set.
    cookies: Vec<String>,
}

/// How a login goes on after a response.
pub(super) enum LoginStep {
    Next,
    /// The same request is sent again after a pause.
    Again,
    Done(HeaderMap),
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").finish_non_exhaustive()
    }
}

/// The statuses that reject credentials. 403 does if some are sent (RFC 9110, section 15.5.4),
/// unless an operation gives it another meaning.
pub(super) fn rejecting_statuses(client: &ClientConfig) -> Vec<u16> {
    let has_credentials =
        client.has(KEY.name()) || client.has("certificate") || headers::may_hold_secret(client);
    let requests = client.operations().values().flat_map(Operation::sequence);
    let lists = requests.flat_map(|it| [&it.request.ok, &it.request.fail]);
    let is_listed =
        lists.flat_map(Meanings::rules).flatten().any(|it| it.status == Some(FORBIDDEN));
    if has_credentials && !is_listed { vec![UNAUTHORIZED, FORBIDDEN] } else { vec![UNAUTHORIZED] }
}

impl ClientConfig {
    /// The names of `{saved:NAME}` that no request saves, so that steps have to.
    pub fn values_needed_from_steps(&self) -> Vec<String> {
        let of_keys = self.settings().flat_map(|(key, value)| match key == KEY.name() {
            true => Settings::deserialize(value).map_or(Vec::new(), |it| it.unsaved_names()),
            false => names_in(&value.to_string()).map(str::to_owned).collect(),
        });
        of_keys.chain(self.operations().values().flat_map(Operation::unsaved_names)).collect()
    }

    /// Gives a redacted table its login back, for the requests of steps.
    pub fn restore_login(&mut self, whole: &Self) {
        if let Some(login) = whole.get(KEY.name()) {
            self.set(KEY.name(), login);
        }
    }
}

impl Settings {
    /// The names of `{saved:NAME}` that none of its earlier requests saves.
    fn unsaved_names(&self) -> Vec<String> {
        let is_saved = |name: &str| self.requests.sequence().any(|it| it.saves.contains_key(name));
        let of_session = self.session.values().flat_map(|text| names_in(text));
        let of_session = of_session.filter(|name| !is_saved(name)).map(str::to_owned);
        of_session.chain(self.requests.unsaved_names()).collect()
    }
}

/// Unlike an operation, a login has no arguments, and its variables are escaped for its media type.
fn login_message<'a>(operation: &'a Operation, saved: &Saved) -> Result<Message<'a>, ConfigError> {
    let fill = |text: &str, escape: template::Escape| {
        template::fill(text, headers::VARIABLES, &|name, argument| {
            let own = saved.get(argument?).filter(|_| name == "saved").cloned();
            Some(escape(&own.or_else(|| headers::environment(name, argument))?))
        })
    };
    let (method, path) = operation.request.parts()?;
    let body = operation.request.body.as_deref().unwrap_or_default();
    let mut headers = HeaderMap::new();
    for (name, value) in &operation.headers {
        let value = fill(value, str::to_owned)?.replace('{', "{{");
        let (name, value) = headers::resolve_one(name, &value)?;
        headers.insert(name, value);
    }
    if !body.is_empty() {
        let is_json = serde_json::from_str::<Value>(body).is_ok();
        let default =
            if is_json { "application/json" } else { "application/x-www-form-urlencoded" };
        headers.entry(CONTENT_TYPE).or_insert(HeaderValue::from_static(default));
    }
    let escape = match headers.get(CONTENT_TYPE).and_then(|it| it.to_str().ok()) {
        Some(media_type) if media_type.contains("json") => escape_for_json,
        Some(media_type) if media_type.contains("urlencoded") => escape_for_url,
        _ => str::to_owned,
    };
    let (path, body) = (fill(path, escape_for_url)?, fill(body, escape)?.into());
    Ok(Message { method, path, headers, body })
}

impl Login {
    /// The login of `[client.login]`.
    pub(super) fn declared(client: &ClientConfig) -> Result<Option<Self>, ConfigError> {
        let login = client.get(KEY.name()).map(|it| Self::from_settings(it, client)).transpose();
        login.map_err(|error| error.within("[client.login]"))
    }

    /// Its requests that may write. A login may also register a user, or end other sessions.
    pub(super) fn unconfined(client: &ClientConfig) -> Vec<Unconfined> {
        let settings = client.get::<Settings>(KEY.name());
        settings.map_or_default(|it| unconfined::of_sequence(KEY.name(), &it.requests, &[], true))
    }

    /// The login of the user in etcd's address.
    pub(super) fn of_etcd(client: &ClientConfig, nodes: &[SocketAddr]) -> Option<Self> {
        let address = client.get::<String>("http").filter(|_| is_etcd(client))?;
        let url = NodeUrl::of(&address, &["http", "https"], Seat::new(0, nodes)).ok()?;
        let body = json!({ "name": url.user()?, "password": url.password()? }).to_string();
        let request = Request {
            send: "POST /v3/auth/authenticate".to_owned(),
            body: Some(body.replace('{', "{{")),
            ok: Meanings::default(),
            fail: Meanings::default(),
        };
        let headers = [(CONTENT_TYPE.to_string(), "application/json".to_owned())].into();
        Some(Self {
            stages: Stage::all_of(&Operation::with_headers(request, headers), None).ok()?.into(),
            session: vec![(hyper::header::AUTHORIZATION, "{body:/token}".to_owned())],
            rejected: vec![UNAUTHORIZED],
            is_etcd: true,
        })
    }

    fn from_settings(settings: Settings, client: &ClientConfig) -> Result<Self, ConfigError> {
        let Settings { requests, session, rejected } = settings;
        requests.check_as_login()?;
        for request in requests.sequence() {
            login_message(request, &Saved::new())?;
        }
        if session.is_empty() {
            return Err(
                "session needs a header, as in { Authorization = \"Bearer {body:/token}\" }".into(),
            );
        }
        let rejected = rejected.unwrap_or_else(|| rejecting_statuses(client));
        if let Some(status) = rejected.iter().find(|status| !(300..500).contains(*status)) {
            return Err(format!(
                "rejected: a request that gets {status} may take effect, so it cannot be sent again"
            )
            .into());
        }
        Ok(Self {
            stages: Stage::all_of(&requests, None)?.into(),
            session: session.into_iter().map(session_header).collect::<Result<_, _>>()?,
            rejected,
            is_etcd: false,
        })
    }

    pub(super) fn begin(&self) -> LoginAttempt<'_> {
        LoginAttempt { login: self, position: 0, saved: Saved::new(), cookies: Vec::new() }
    }

    /// Whether a response to another request says that its session is not valid.
    pub(super) fn is_rejected(&self, response: &Response) -> bool {
        self.rejected.contains(&response.status)
    }
}

impl<'a> LoginAttempt<'a> {
    /// The next request. Like a browser, it returns the cookies of the earlier ones.
    pub(super) fn message(&self) -> Result<Message<'a>, Failed> {
        let message = login_message(&self.login.stages[self.position].operation, &self.saved);
        let mut message = message.map_err(|_| Failed::NotSent("cannot build the login request"))?;
        if let Ok(cookies) = HeaderValue::try_from(self.cookies.join("; "))
            && !cookies.is_empty()
        {
            message.headers.entry(COOKIE).or_insert(cookies);
        }
        Ok(message)
    }

    /// Takes the response to the last message.
    pub(super) fn receive(&mut self, response: &Response) -> Result<LoginStep, Failed> {
        let stage = &self.login.stages[self.position];
        self.keep_cookies(response);
        if stage.asks_again(response.heard()) {
            return Ok(LoginStep::Again);
        }
        // A login form answers with a redirect and a cookie.
        let succeeds_by_default = stage.operation.request.ok == Meanings::default()
            && (200..304).contains(&response.status);
        let text = String::from_utf8_lossy(&response.body);
        let failure = match stage.table.meaning(response.heard()) {
            Meaning::Done(_) => None,
            Meaning::NeverDone => Some(login_refused(&reason(response))),
            _ if succeeds_by_default => None,
            _ if self.login.is_etcd && text.contains(ETCD_NEEDS_NO_LOGIN) => {
                return Ok(LoginStep::Done(HeaderMap::new()));
            }
            _ if LOGIN_REFUSALS.contains(&response.status) => {
                Some(login_refused(&reason(response)))
            }
            // The body of a success may hold a token.
            _ if response.status < 300 => Some(format!(
                "the login returned status {}, but not as `ok` lists it",
                response.status
            )),
            _ => Some(format!("the login failed with {}", reason(response))),
        };
        if let Some(why) = failure {
            return Err(Failed::NoLogin(why));
        }
        let op = Op { f: "login", key: None, value: Datum::Nil };
        let values = values_to_save(&stage.operation.saves, &op, response, &self.saved)
            .map_err(|name| lacks_value(response, name))?;
        values.values().for_each(|value| register_token(value));
        self.saved.extend(values);
        self.position += 1;
        if self.position < self.login.stages.len() {
            return Ok(LoginStep::Next);
        }
        self.session(response).map(LoginStep::Done)
    }

    fn keep_cookies(&mut self, response: &Response) {
        let all = response.headers.get_all(SET_COOKIE).iter();
        for pair in all.filter_map(|it| it.to_str().ok()?.split(';').next()) {
            self.cookies.retain(|earlier| earlier.split('=').next() != pair.split('=').next());
            self.cookies.push(pair.to_owned());
        }
    }

    fn session(&self, response: &Response) -> Result<HeaderMap, Failed> {
        let text = String::from_utf8_lossy(&response.body);
        let json = exact_json::parse(&text).ok();
        let place = |name: &str, argument: Option<&str>| {
            let token = match name {
                "cookies" => self.cookies.join("; "),
                "saved" => saved_value(&self.saved, argument?)?,
                "header" => response.header(argument?)?,
                _ => found(&text, json.as_ref(), argument.unwrap_or_default())?,
            };
            register_token(&token);
            Some(token).filter(|token| !token.is_empty())
        };
        let header = |(name, wanted): &(HeaderName, String)| {
            let value = template::fill(wanted, &[], &place).ok().and_then(|it| it.parse().ok());
            let mut value: HeaderValue = value.ok_or_else(|| lacks_value(response, wanted))?;
            value.set_sensitive(true);
            Ok((name.clone(), value))
        };
        self.login.session.iter().map(header).collect()
    }
}

/// The body is not shown, because the token may be elsewhere in it.
fn lacks_value(response: &Response, wanted: &str) -> Failed {
    let status = response.status;
    Failed::NoLogin(login_refused(&format!(
        "the login returned status {status}, but no value for `{wanted}`"
    )))
}

/// The status, and what the server said with it.
pub(super) fn reason(response: &Response) -> String {
    let text = match String::from_utf8_lossy(&response.body).trim() {
        "" => response.header("www-authenticate").unwrap_or_default(),
        body => body.to_owned(),
    };
    let json = serde_json::from_str::<Value>(&text).unwrap_or_default();
    let text = mask_quoted(json["message"].as_str().unwrap_or(&text));
    let text = Vec::from_iter(text.split_whitespace().take(REASON_CHARS_MAX)).join(" ");
    let separator = if text.is_empty() { "" } else { ": " };
    format!("status {}{separator}{text:.REASON_CHARS_MAX$}", response.status)
}

fn session_header((name, value): (String, String)) -> Result<(HeaderName, String), ConfigError> {
    let is_known =
        |name: &str| SESSION_PLACEHOLDERS.iter().any(|it| it.split(':').next() == Some(name));
    template::fill(&value, SESSION_PLACEHOLDERS, &|name, _| is_known(name).then(String::new))?;
    Ok((name.parse().map_err(|_| format!("{name:?} is not a valid header name"))?, value))
}
