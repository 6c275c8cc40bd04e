//! Where a database is and who asks it: `postgres://user:password@{ip}:5432/database`.
//!
//! An address leads to the node that is asked, and nowhere else: a list of hosts would let the
//! driver choose.

use super::super::ClientConfig;
use super::super::address::{AddressError, NodeUrl};
use super::PORT;
use crate::description::{NODE_PLACES, without_password};
use crate::seat::Seat;
use std::net::{Ipv4Addr, SocketAddr};
use std::str::FromStr;
use tokio_postgres::Config;

const SCHEMES: &[&str] = &["postgres", "postgresql"];

/// What an address looks like.
const EXAMPLE: &str = "postgres://postgres@{ip}:5432/postgres";

/// What the parameter `sslmode` asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SslMode {
    Disable,
    /// No mode, `allow` or `prefer`: TLS if `ca` is set.
    Optional,
    /// TLS, with any name in the certificate.
    VerifyCa,
    /// `verify-full`, and `require`, since a certificate is always verified.
    VerifyFull,
}

impl SslMode {
    fn parse(name: &str) -> Option<Self> {
        match name {
            "disable" => Some(Self::Disable),
            "allow" | "prefer" => Some(Self::Optional),
            "verify-ca" => Some(Self::VerifyCa),
            "require" | "verify-full" => Some(Self::VerifyFull),
            _ => None,
        }
    }

    pub(super) fn is_encrypted(self, client: &ClientConfig) -> bool {
        match self {
            Self::Disable => false,
            Self::Optional => client.has("ca"),
            Self::VerifyCa | Self::VerifyFull => true,
        }
    }
}

/// An address with its places filled in.
#[derive(Debug)]
pub(super) struct Address {
    pub(super) socket: SocketAddr,
    /// Who asks, and which database.
    pub(super) config: Config,
    pub(super) ssl_mode: SslMode,
}

impl Address {
    /// Looks for mistakes that can be seen without a node.
    pub(super) fn check(template: &str) -> Result<SslMode, String> {
        let fill = |name: &str, argument: Option<&str>| {
            let known = NODE_PLACES.iter().any(|place| place.split(':').next() == Some(name));
            (known || name == "saved").then(|| match (name, argument) {
                ("ip", _) => Ipv4Addr::LOCALHOST.to_string(),
                // A stored run is opened without its variables. A number fits wherever a port does.
                ("env", Some(name)) => std::env::var(name).unwrap_or_else(|_| PORT.to_string()),
                _ => PORT.to_string(),
            })
        };
        let url = NodeUrl::parse(template, SCHEMES, Ipv4Addr::LOCALHOST.into(), &fill);
        Ok(Self::read(template, url)?.ssl_mode)
    }

    /// Where this node is asked.
    pub(super) fn of(template: &str, me: usize, nodes: &[SocketAddr]) -> Result<Self, String> {
        Self::read(template, NodeUrl::of(template, SCHEMES, Seat::new(me, nodes)))
    }

    fn read(template: &str, url: Result<NodeUrl, AddressError>) -> Result<Self, String> {
        if template.contains("password=") {
            return Err("postgres: put the password after the user name: \
                        postgres://user:{env:PASSWORD}@{ip}:5432/database"
                .to_owned());
        }
        // What is filled in may be a secret, so the template is shown.
        let wrong = |what: &str| {
            format!("postgres = {:?}: {what}; write {EXAMPLE}", without_password(template))
        };
        let node = url.map_err(|error| wrong(&error.to_string()))?;
        let mut ssl_mode = SslMode::Optional;
        for (name, value) in node.url.query_pairs() {
            match &*name {
                "sslmode" => {
                    ssl_mode = SslMode::parse(&value).ok_or_else(|| wrong("unknown sslmode"))?;
                }
                "host" | "hostaddr" => return Err(wrong(&format!("{name} is not the node"))),
                "sslrootcert" | "sslcert" | "sslkey" => {
                    return Err(wrong("set the files with ca, certificate and key in [client]"));
                }
                _ => {}
            }
        }
        // The driver reads the database and the other parameters. It never negotiates TLS itself.
        let parameters = node.url.query().unwrap_or_default().split('&');
        let others = parameters.filter(|one| !one.is_empty() && !one.starts_with("sslmode="));
        let others: Vec<&str> = others.chain(["sslmode=disable"]).collect();
        let rest = format!("postgres://@{}?{}", node.url.path(), others.join("&"));
        let mut config = Config::from_str(&rest).map_err(|error| {
            wrong(&std::error::Error::source(&error).unwrap_or(&error).to_string())
        })?;
        if config.get_user().is_none_or(str::is_empty) {
            config.user(node.user().ok_or_else(|| wrong("the user name is missing"))?);
        }
        if let Some(password) = node.password() {
            config.password(password);
        }
        let port = config.get_ports().first().copied().unwrap_or(PORT);
        Ok(Self { socket: node.socket(port), config, ssl_mode })
    }
}

#[cfg(test)]
mod tests {
    use super::{Address, SslMode};

    #[test]
    fn an_address_leads_to_the_node_and_to_nobody_else() {
        for (address, mode) in [
            ("postgres://postgres@{ip}:5432/postgres", SslMode::Optional),
            ("postgresql://tester:{env:PASSWORD}@{ip}/kv?connect_timeout=1", SslMode::Optional),
            ("postgres://a@{ip}?sslmode=require&application_name=b", SslMode::VerifyFull),
            ("postgres://{ip}/b?user=a&sslmode=verify-ca", SslMode::VerifyCa),
        ] {
            assert_eq!(Address::check(address), Ok(mode), "{address}");
        }
        for (address, said) in [
            ("http://{ip}:5432", "expected postgres://"),
            ("postgres://a@10.1.2.3/b", "is not the node"),
            ("postgres://a@{ip},10.1.2.3/b", "expected one host"),
            ("postgres://a@{ip}/b?hostaddr=10.1.2.3", "is not the node"),
            ("postgres://{ip}/b", "the user name is missing"),
            ("postgres://a@{ip}/b?sslmode=maybe", "unknown sslmode"),
            ("postgres://a@{ip}/b?sslrootcert=ca.pem", "ca, certificate and key"),
            ("postgres://a@{ip}/b?password=secret", "put the password after the user name"),
            ("postgres://a@{host}/b", "{host}"),
        ] {
            let error = Address::check(address).unwrap_err();
            assert!(error.contains(said) && !error.contains("secret"), "{address}: {error}");
        }
    }
}
