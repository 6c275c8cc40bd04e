//! The URL at which clients reach a node, such as `redis://user:{env:PASSWORD}@{ip}:6379`.

use crate::description::{NODE_PLACES, without_password};
use crate::seat::Seat;
use crate::template::{self, Fill, UnknownPlace};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use url::Url;

/// What is escaped in a login. The first colon ends the user name, also inside a variable.
const ESCAPED_IN_LOGIN: &AsciiSet = &NON_ALPHANUMERIC.remove(b':');

/// Why a URL is refused. No message contains the value of a variable.
#[derive(Debug, thiserror::Error)]
pub(super) enum AddressError {
    #[error(transparent)]
    Placeholder(UnknownPlace),
    #[error("expected {}://...", .0.join("://... or "))]
    Scheme(&'static [&'static str]),
    #[error("{0}")]
    Syntax(#[from] url::ParseError),
    #[error("expected one host")]
    SeveralHosts,
    #[error("its host is not the node: use {{ip}}, or the name of a proxy role")]
    OtherHost,
}

/// A URL whose host is the node. Nothing else is ever contacted.
pub(super) struct NodeUrl {
    pub(super) url: Url,
    ip: IpAddr,
}

impl fmt::Debug for NodeUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeUrl").field("ip", &self.ip).finish_non_exhaustive()
    }
}

impl NodeUrl {
    /// The URL of a node.
    pub(super) fn of(
        template: &str,
        schemes: &'static [&'static str],
        seat: Seat<'_>,
    ) -> Result<Self, AddressError> {
        let place = |name: &str, argument: Option<&str>| {
            let argument = argument.map_or_default(|argument| format!(":{argument}"));
            seat.fill(&format!("{{{name}{argument}}}")).ok()
        };
        Self::parse(template, schemes, seat.nodes[seat.me].ip(), &place)
    }

    /// The URL of the node at `ip`, with placeholders filled in by `place`.
    pub(super) fn parse(
        template: &str,
        schemes: &'static [&'static str],
        ip: IpAddr,
        place: Fill<'_>,
    ) -> Result<Self, AddressError> {
        let filled = fill(template, place).map_err(|error| {
            AddressError::Placeholder(UnknownPlace { text: without_password(template), ..error })
        })?;
        if !filled.split_once("://").is_some_and(|(scheme, _)| schemes.contains(&scheme)) {
            return Err(AddressError::Scheme(schemes));
        }
        let url = Url::parse(&filled)?;
        if url.host_str().is_some_and(|host| host.contains(',')) {
            return Err(AddressError::SeveralHosts);
        }
        if host_ip(&url) != Some(ip) {
            return Err(AddressError::OtherHost);
        }
        Ok(Self { url, ip })
    }

    pub(super) fn socket(&self, default_port: u16) -> SocketAddr {
        SocketAddr::new(self.ip, self.url.port_or_known_default().unwrap_or(default_port))
    }

    pub(super) fn user(&self) -> Option<String> {
        Some(decode(self.url.username())).filter(|user| !user.is_empty())
    }

    pub(super) fn password(&self) -> Option<String> {
        self.url.password().map(decode)
    }
}

/// The host of a URL, if it is an IP address.
pub(super) fn host_ip(url: &Url) -> Option<IpAddr> {
    url.host_str()?.trim_matches(['[', ']']).parse().ok()
}

/// Fills in a URL. Values in the login are percent-encoded, so a password may have any character.
fn fill(template: &str, place: Fill<'_>) -> Result<String, UnknownPlace> {
    let start = template.find("://").map_or(0, |at| at + "://".len());
    let authority = template[start..].split(['/', '?']).next().unwrap_or_default();
    let (login, rest) = template.split_at(authority.rfind('@').map_or(0, |at| start + at));
    let encoded = |name: &str, argument: Option<&str>| {
        Some(utf8_percent_encode(&place(name, argument)?, ESCAPED_IN_LOGIN).to_string())
    };
    Ok(template::fill(login, NODE_PLACES, &encoded)? + &template::fill(rest, NODE_PLACES, place)?)
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::{AddressError, NodeUrl};

    fn parse(template: &str, variable: &str) -> Result<NodeUrl, AddressError> {
        let place = |name: &str, _: Option<&str>| {
            Some(if name == "ip" { "10.0.0.2" } else { variable }.to_owned())
        };
        NodeUrl::parse(template, &["db"], [10, 0, 0, 2].into(), &place)
    }

    #[test]
    fn a_password_from_a_variable_may_have_any_character() {
        for password in ["pa@ss", "%41", "a/b?c#d", "x:y", " tab\there ", "größe", "{ip}", "a=b&c"]
        {
            let url = parse("db://a%40b:{env:P}@{ip}:81/main?note=x@y", password).unwrap();
            assert_eq!(url.password().as_deref(), Some(password));
            assert_eq!(url.user().as_deref(), Some("a@b"));
            assert_eq!(url.socket(1).to_string(), "10.0.0.2:81");
        }
    }

    #[test]
    fn an_error_does_not_show_the_password() {
        for template in [
            "db://me:{env:P}@10.9.9.9",
            "db://me:{env:P}@{ip}:port",
            "other://me:{env:P}@{ip}",
            "db://me:{env:P}",
        ] {
            let error = parse(template, "top@secret").unwrap_err();
            assert!(!format!("{error} {error:?}").contains("secret"), "{error}");
        }
    }
}
