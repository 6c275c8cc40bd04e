//! Connections that are encrypted: who is trusted, and who we are.
//!
//! ```toml
//! [client]
//! http        = "https://{ip}:8443"
//! ca          = "ca.pem"          # who has signed the nodes' certificates
//! server-name = "kv.internal"     # the name in them; the node's address if nothing is said
//! certificate = "client.pem"      # ours and its key, if nodes ask for one
//! key         = "client.key"
//! ```
//!
//! Paths begin at the folder of the description. A certificate that is not signed by that
//! authority, or is of another name, is refused. The machine's own authorities are not trusted.

use super::ClientConfig;
use openssl::ssl::{Ssl, SslConnector, SslFiletype, SslMethod, SslVerifyMode};
use openssl::x509::store::X509StoreBuilder;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::pin::Pin;
use tokio_openssl::SslStream;

/// What connections of one system have in common.
#[derive(Clone)]
pub(super) struct Tls {
    connector: SslConnector,
    name: Option<String>,
    checks_name: bool,
    offers_http2: bool,
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tls").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Tls {
    /// Reads the files that `[client]` names.
    ///
    /// # Errors
    /// A file that cannot be read, or holds something else.
    pub(super) fn new(folder: &Path, client: &ClientConfig) -> Result<Self, String> {
        let wrong = |name: &str, path: &str, error: &dyn std::fmt::Display| {
            format!("[client] {name} = {path:?}: {error}")
        };
        let at = |name: &str, path: &str| {
            let whole = folder.join(path);
            // OpenSSL would only say that there is no such thing.
            std::fs::metadata(&whole).map_err(|error| wrong(name, path, &error)).map(|_| whole)
        };
        let mut builder = SslConnector::builder(SslMethod::tls()).map_err(|e| e.to_string())?;
        builder.set_verify(SslVerifyMode::PEER);
        // The builder has loaded the default roots, including those of `SSL_CERT_FILE`.
        builder.set_cert_store(X509StoreBuilder::new().map_err(|e| e.to_string())?.build());
        let text = |key| client.get::<String>(key);
        let ca = &text("ca").ok_or("[client] TLS needs ca = \"ca.pem\", the CA to trust")?;
        let read = builder.set_ca_file(at("ca", ca)?);
        read.map_err(|_| wrong("ca", ca, &"it contains no PEM certificate"))?;
        if let (Some(certificate), Some(key)) = (&text("certificate"), &text("key")) {
            let read = builder.set_certificate_chain_file(at("certificate", certificate)?);
            let no_pem = "it contains no PEM certificate";
            read.map_err(|_| wrong("certificate", certificate, &no_pem))?;
            let path: &Path = &at("key", key)?;
            let read = builder.set_private_key_file(path, SslFiletype::PEM);
            let no_key = "it contains no PEM private key that matches the certificate";
            read.map_err(|_| wrong("key", key, &no_key))?;
        }
        Ok(Self {
            connector: builder.build(),
            name: text("server-name"),
            checks_name: true,
            offers_http2: false,
        })
    }

    pub(super) fn for_http2(&self) -> Self {
        Self { offers_http2: true, ..self.clone() }
    }

    /// Whether the certificate must also have the node's name, as it must by default.
    #[cfg(feature = "postgres")]
    pub(super) fn checking_name(self, checks_name: bool) -> Self {
        Self { checks_name, ..self }
    }

    /// The same settings for the MySQL driver, which takes a client certificate only as PKCS #12.
    #[cfg(feature = "mysql")]
    pub(super) fn for_mysql(
        &self,
        folder: &Path,
        client: &ClientConfig,
    ) -> io::Result<mysql_async::SslOpts> {
        use openssl::{pkcs12::Pkcs12, stack::Stack, x509::X509};
        let read = |key| std::fs::read(folder.join(client.get::<String>(key).unwrap_or_default()));
        let mut roots = Vec::new();
        for root in X509::stack_from_pem(&read("ca")?)? {
            roots.push(root.to_der()?.into());
        }
        let options = mysql_async::SslOpts::default()
            .with_root_certs(roots)
            .with_disable_built_in_roots(true)
            .with_danger_tls_hostname_override(self.name.clone());
        let context = self.connector.context();
        let Some((certificate, key)) = context.certificate().zip(context.private_key()) else {
            return Ok(options);
        };
        let mut chain = Stack::new()?;
        for intermediate in X509::stack_from_pem(&read("certificate")?)?.into_iter().skip(1) {
            chain.push(intermediate)?;
        }
        let archive =
            Pkcs12::builder().cert(certificate).pkey(key).ca(chain).build2("")?.to_der()?;
        Ok(options.with_client_identity(Some(mysql_async::ClientIdentity::new(archive.into()))))
    }

    fn session(&self, address: IpAddr) -> io::Result<Ssl> {
        let address = address.to_string();
        let name = self.name.as_deref().unwrap_or(&address);
        let mut ssl =
            self.connector.configure()?.verify_hostname(self.checks_name).into_ssl(name)?;
        if self.offers_http2 {
            ssl.set_alpn_protos(b"\x02h2")?;
        }
        Ok(ssl)
    }

    /// Encrypts a connection to this address.
    pub(super) async fn wrap(
        &self,
        stream: tokio::net::TcpStream,
        address: IpAddr,
    ) -> io::Result<SslStream<tokio::net::TcpStream>> {
        let mut stream = SslStream::new(self.session(address)?, stream)?;
        Pin::new(&mut stream).connect().await.map_err(io::Error::other)?;
        Ok(stream)
    }
}
