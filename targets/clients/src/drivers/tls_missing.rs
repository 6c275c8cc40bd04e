//! What stands for [`super::tls`] in a program that was built without OpenSSL.

use super::ClientConfig;
use std::io;
use std::net::IpAddr;
use std::path::Path;

/// Nobody has one of these.
#[derive(Clone, Debug)]
pub(super) enum Tls {}

impl Tls {
    /// # Errors
    /// Always.
    pub(super) fn new(_: &Path, _: &ClientConfig) -> Result<Self, String> {
        Err("TLS: this binary was built without OpenSSL; rebuild it with the default features"
            .into())
    }

    pub(super) fn for_http2(&self) -> Self {
        match *self {}
    }

    #[cfg(feature = "postgres")]
    pub(super) fn checking_name(self, _: bool) -> Self {
        match self {}
    }

    #[cfg(feature = "mysql")]
    pub(super) fn for_mysql(&self, _: &Path, _: &ClientConfig) -> io::Result<mysql_async::SslOpts> {
        match *self {}
    }

    #[allow(clippy::unused_async, reason = "the other one has to wait")]
    pub(super) async fn wrap(
        &self,
        _: tokio::net::TcpStream,
        _: IpAddr,
    ) -> io::Result<tokio::net::TcpStream> {
        match *self {}
    }
}
