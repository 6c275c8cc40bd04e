//! Requests to S3: AWS Signature Version 4, and the errors that concern the setup and not a key.

use super::super::{ClientConfig, ConfigError, Key, login_refused};
use super::exchange::Response;
use super::{HttpClient, Message, OBJECT_READ, headers};
use crate::template;
use aws_credential_types::Credentials;
use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SignableBody, SignableRequest, SigningSettings,
    UriPathNormalizationMode, sign,
};
use aws_sigv4::sign::v4::SigningParams;
use checkers_core::history::{Datum, Op, Outcome};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::SystemTime;
use tokio::time::Instant;

pub(super) const KEY: Key = Key::secret::<Settings>("sigv4");
pub(super) const CREATE_BUCKET: Key = Key::new::<bool>("create-bucket");

const REJECTED_CREDENTIALS: [&str; 6] = [
    "InvalidTokenId",
    "SignatureDoesNotMatch",
    "InvalidAccessKeyId",
    "AuthorizationHeaderMalformed",
    "InvalidToken",
    "ExpiredToken",
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Settings {
    access_key: String,
    secret_key: String,
    session_token: Option<String>,
    region: Option<String>,
}

#[derive(Debug)]
pub(super) struct Signer {
    credentials: Credentials,
    region: String,
    creates_bucket: bool,
    has_written: AtomicBool,
}

/// Whether each key is an object, which a `DELETE` removes.
pub(super) fn stores_objects(client: &ClientConfig) -> bool {
    client.has(KEY.name()) && client.request("read").is_some_and(|read| read.send == OBJECT_READ)
}

/// The path as a server encodes it before it verifies the signature.
pub(super) fn canonical_path(path_and_query: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~')
        .remove(b'/')
        .remove(b'%');
    let (path, query) =
        path_and_query.split_at(path_and_query.find('?').unwrap_or(path_and_query.len()));
    format!("{}{query}", utf8_percent_encode(path, RESERVED))
}

impl Signer {
    pub(super) fn of(client: &ClientConfig) -> Result<Option<Self>, ConfigError> {
        let Some(settings) = client.get::<Settings>(KEY.name()) else { return Ok(None) };
        let fill = |text: &str| template::fill(text, headers::VARIABLES, &headers::environment);
        let token = settings.session_token.as_deref().map(fill).transpose()?;
        Ok(Some(Self {
            credentials: Credentials::new(
                fill(&settings.access_key)?,
                fill(&settings.secret_key)?,
                token,
                None,
                "tribunal",
            ),
            region: fill(settings.region.as_deref().unwrap_or("us-east-1"))?,
            creates_bucket: client.get(CREATE_BUCKET.name()) == Some(true),
            has_written: AtomicBool::new(false),
        }))
    }

    /// Nothing if a header is not text.
    pub(super) fn sign<B>(&self, request: &mut hyper::Request<B>, body: &[u8]) -> Option<()> {
        let mut settings = SigningSettings::default();
        settings.payload_checksum_kind = PayloadChecksumKind::XAmzSha256;
        settings.percent_encoding_mode = PercentEncodingMode::Single;
        settings.uri_path_normalization_mode = UriPathNormalizationMode::Disabled;
        let identity = self.credentials.clone().into();
        let parameters =
            SigningParams::builder().identity(&identity).region(&self.region).name("s3");
        let parameters = parameters.time(SystemTime::now()).settings(settings).build().ok()?;
        let headers =
            request.headers().iter().map(|(name, it)| Some((name.as_str(), it.to_str().ok()?)));
        let headers = headers.collect::<Option<Vec<_>>>()?.into_iter();
        let signable = SignableRequest::new(
            request.method().as_str(),
            request.uri().to_string(),
            headers,
            SignableBody::Bytes(body),
        );
        let (instructions, _) = sign(signable.ok()?, &parameters.into()).ok()?.into_parts();
        instructions.apply_to_request_http1x(request);
        Some(())
    }
}

impl HttpClient {
    /// The outcome of an error that the status alone would misrepresent.
    pub(super) async fn s3_error(
        &mut self,
        (node, op): (usize, &Op),
        response: &Response,
        deadline: Instant,
    ) -> Option<Outcome> {
        let (signer, is_read) = (self.plan.signer.as_ref()?, op.f == "read");
        let body = String::from_utf8_lossy(&response.body);
        let code = body.split_once("<Code>").and_then(|it| Some(it.1.split_once("</Code>")?.0));
        match (response.status, code) {
            (200, Some(code)) if !is_read => {
                Some(Outcome::Info(format!("answered 200 with {code:.40}").into()))
            }
            (200, None) if !is_read => {
                signer.has_written.store(true, Ordering::Relaxed);
                None
            }
            // The bucket has vanished, and so has the object.
            (404, _) if is_read && signer.has_written.load(Ordering::Relaxed) => None,
            (400..500, Some(code)) => {
                Some(Outcome::Fail(self.rejection(node, code, deadline).await?.into()))
            }
            _ => None,
        }
    }

    /// Why S3 has not looked at the key, if so. The 404 of a missing bucket is no empty register.
    async fn rejection(&mut self, node: usize, code: &str, deadline: Instant) -> Option<String> {
        let signer = self.plan.signer.as_ref()?;
        match code {
            "ConditionalRequestConflict" => Some(code.to_owned()),
            "AccessDenied" => Some(login_refused(&format!(
                "{code}: the user needs s3:GetObject and s3:PutObject, and s3:ListBucket to see that a key is absent"
            ))),
            "NoSuchBucket" if signer.creates_bucket => {
                self.send_without_body("PUT", String::new(), (node, deadline)).await;
                Some(format!("{code}: to be created, it must be the whole path of the address"))
            }
            "NoSuchBucket" => {
                Some(format!("{code}: create it, or set create-bucket = true in [client]"))
            }
            "RequestTimeTooSkewed" => {
                Some(format!("{code}: the node's clock rejects the signature"))
            }
            _ => REJECTED_CREDENTIALS
                .contains(&code)
                .then(|| login_refused(&format!("{code}: check the keys and the region of sigv4"))),
        }
    }

    pub(super) async fn delete_object(
        &mut self,
        node: usize,
        op: &Op,
        deadline: Instant,
    ) -> Outcome {
        // Without a key, the path would name the bucket.
        let Some(path) = self.plan.fill_text("/{key}", op, &Default::default(), str::to_owned)
        else {
            return Outcome::Ok(Datum::Nil);
        };
        match self.send_without_body("DELETE", path, (node, deadline)).await {
            Some(200..300) => Outcome::Ok(Datum::Nil),
            _ => Outcome::Info("the request did not succeed".into()),
        }
    }

    async fn send_without_body(
        &mut self,
        method: &str,
        path: String,
        (node, deadline): (usize, Instant),
    ) -> Option<u16> {
        let target = self.plan.target(node, &path);
        let message =
            Message { method, path, headers: hyper::HeaderMap::new(), body: bytes::Bytes::new() };
        Some(self.exchange(&message, &target, deadline).await.ok()?.status)
    }
}
