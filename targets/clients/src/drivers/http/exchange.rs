//! One HTTP request and its response, for clients and for the readiness probe.

use super::super::address::host_ip;
use super::super::tls::Tls;
use super::super::transport::{certificate_rejection, connect, secure};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper::header::{CONTENT_LENGTH, HOST, HeaderMap, LOCATION, TRANSFER_ENCODING};
use hyper_util::rt::{TokioExecutor, TokioIo};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};
use url::{Position, Url};

/// The longest body that is read.
pub const BODY_BYTES_MAX: usize = 1 << 20;

/// How long the sockets of a killed process may take to close, one after the other.
const CLOSES_WITHIN: Duration = Duration::from_millis(100);
const PROBE_EVERY: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    Http1,
    /// Only for gRPC.
    Http2,
}

/// A connection.
#[derive(Debug)]
pub(super) enum Sender {
    Http1(http1::SendRequest<Full<Bytes>>),
    Http2(http2::SendRequest<Full<Bytes>>),
}

impl Sender {
    pub(super) async fn can_send(&mut self, protocol: Protocol) -> bool {
        match self {
            Self::Http1(sender) => protocol == Protocol::Http1 && sender.ready().await.is_ok(),
            Self::Http2(sender) => protocol == Protocol::Http2 && sender.ready().await.is_ok(),
        }
    }

    /// Sends a request, and waits for the head of its response.
    pub(super) async fn begin(
        &mut self,
        request: hyper::Request<Full<Bytes>>,
    ) -> Result<hyper::Response<Incoming>, Failed> {
        let sent = match self {
            Self::Http1(sender) => sender.try_send_request(request).await,
            Self::Http2(sender) => sender.try_send_request(request).await,
        };
        sent.map_err(|mut error| {
            match (error.take_message(), certificate_rejection(&error.into_error())) {
                (_, Some(why)) => Failed::NoLogin(why.to_owned()),
                (Some(_), None) => Failed::NotSent("the connection was closed"),
                (None, None) => Failed::Open("connection broken"),
            }
        })
    }
}

/// Why there is no response.
pub(super) enum Failed {
    /// The request was certainly not sent.
    NotSent(&'static str),
    /// It may have arrived.
    Open(&'static str),
    /// The login before it failed, so it was not executed.
    NoLogin(String),
    /// The server rejected its credentials.
    Denied(String),
}

/// How a body ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BodyEnd {
    /// Where the response said it would.
    Declared,
    /// With the connection, which is also how it ends when the server is killed.
    Closed,
    /// It exceeds the limit, and the rest was not read.
    Oversized,
}

pub(super) struct Response {
    pub(super) status: u16,
    pub(super) headers: HeaderMap,
    pub(super) body: Vec<u8>,
    pub(super) end: BodyEnd,
}

/// Where a request goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) node: usize,
    /// The path and the query.
    pub(super) path: String,
}

/// Opens a connection. A TLS handshake takes round trips and CPU time, so only TCP has to connect
/// by the earlier instant.
pub(super) async fn open(
    address: SocketAddr,
    tls: Option<&Tls>,
    protocol: Protocol,
    (connect_by, deadline): (Instant, Instant),
) -> Result<Sender, Failed> {
    let stream = connect(address, connect_by).await.map_err(Failed::NotSent)?;
    handshake(stream, address, tls, protocol, deadline).await
}

/// Opens a connection that may stay silent for long. Only keepalive shows that its server is gone.
pub(super) async fn open_for_streaming(
    address: SocketAddr,
    tls: Option<&Tls>,
    protocol: Protocol,
    until: Instant,
) -> Result<Sender, Failed> {
    let stream = connect(address, until).await.map_err(Failed::NotSent)?;
    let probes = socket2::TcpKeepalive::new().with_time(PROBE_EVERY).with_interval(PROBE_EVERY);
    let _ = socket2::SockRef::from(&stream).set_tcp_keepalive(&probes);
    handshake(stream, address, tls, protocol, until).await
}

async fn handshake(
    stream: tokio::net::TcpStream,
    address: SocketAddr,
    tls: Option<&Tls>,
    protocol: Protocol,
    until: Instant,
) -> Result<Sender, Failed> {
    let for_http2 = tls.filter(|_| protocol == Protocol::Http2).map(Tls::for_http2);
    let stream = timeout_at(until, secure(stream, address.ip(), for_http2.as_ref().or(tls))).await;
    let stream = stream.unwrap_or(Err("connecting timed out")).map_err(Failed::NotSent)?;
    let (stream, failed) = (TokioIo::new(stream), |_| Failed::NotSent("no connection"));
    if protocol == Protocol::Http2 {
        let (sender, connection) =
            http2::handshake(TokioExecutor::new(), stream).await.map_err(failed)?;
        tokio::spawn(connection);
        return Ok(Sender::Http2(sender));
    }
    let (sender, connection) = http1::handshake(stream).await.map_err(failed)?;
    tokio::spawn(connection);
    Ok(Sender::Http1(sender))
}

/// Builds a request. `headers` may replace `Host`.
pub(super) fn request(
    method: &str,
    (address, path): (SocketAddr, &str),
    headers: &HeaderMap,
    body: Bytes,
) -> Result<hyper::Request<Full<Bytes>>, Failed> {
    let head = hyper::Request::builder().method(method).uri(path).header(HOST, address.to_string());
    let request = head.body(Full::new(body));
    let mut request =
        request.map_err(|_| Failed::NotSent("cannot build a request for the operation"))?;
    request.headers_mut().extend(headers.clone());
    Ok(request)
}

/// Sends a request and reads the response. A body that ends before its declared end is a failure.
pub(super) async fn send(
    sender: &mut Sender,
    request: hyper::Request<Full<Bytes>>,
) -> Result<Response, Failed> {
    let (head, mut incoming) = sender.begin(request).await?.into_parts();
    let (status, mut headers) = (head.status.as_u16(), head.headers);
    let is_declared = status == 204
        || matches!(sender, Sender::Http2(_))
        || headers.contains_key(CONTENT_LENGTH)
        || headers.contains_key(TRANSFER_ENCODING);
    let mut end = if is_declared { BodyEnd::Declared } else { BodyEnd::Closed };
    let mut body = Vec::new();
    while let Some(frame) = incoming.frame().await {
        let frame = frame.map_err(|_| Failed::Open("malformed response"))?;
        body.extend_from_slice(frame.data_ref().map_or(&[], Bytes::as_ref));
        headers.extend(frame.into_trailers().unwrap_or_default());
        if body.len() > BODY_BYTES_MAX {
            end = BodyEnd::Oversized;
            break;
        }
    }
    Ok(Response { status, headers, body, end })
}

impl Response {
    pub(super) fn header(&self, name: &str) -> Option<String> {
        Some(self.headers.get(name)?.to_str().ok()?.to_owned())
    }

    /// `Retry-After`, which is a number of seconds or a date (RFC 9110, section 10.2.3).
    pub(super) fn retry_after_seconds(&self) -> Option<u64> {
        let value = self.header("retry-after")?;
        let date = |text: &str| DateTimeParser::new().parse_timestamp(text).ok();
        value.trim().parse().ok().or_else(|| {
            // A fault may have skewed the server's clock.
            let sent = self.header("date").and_then(|it| date(&it)).unwrap_or_else(Timestamp::now);
            (date(&value)?.as_second() - sent.as_second()).try_into().ok()
        })
    }

    /// Whether the body may be the beginning of a longer one, given the server's death.
    pub(super) fn may_be_truncated(&self) -> bool {
        let json = || serde_json::from_slice::<serde::de::IgnoredAny>(&self.body);
        self.end == BodyEnd::Closed && json().is_err_and(|error| error.is_eof())
    }

    /// Resolves `Location` against the request (RFC 9110, section 10.2.2). There is no target
    /// unless it is one of `nodes`, with the same scheme.
    pub(super) fn redirect(
        &self,
        from: &Target,
        nodes: &[SocketAddr],
        is_encrypted: bool,
        sent: &HeaderMap,
    ) -> Option<Target> {
        let scheme = if is_encrypted { "https" } else { "http" };
        let host = sent.get(HOST).and_then(|host| host.to_str().ok());
        let host = host.map_or_else(|| nodes[from.node].to_string(), str::to_owned);
        let base = Url::parse(&format!("{scheme}://{host}{}", from.path)).ok()?;
        let url = base.join(self.headers.get(LOCATION)?.to_str().ok()?).ok()?;
        let node = if url.origin() == base.origin() {
            from.node
        } else {
            let address = SocketAddr::new(host_ip(&url)?, url.port_or_known_default()?);
            nodes.iter().position(|node| *node == address && url.scheme() == scheme)?
        };
        let path = &url[Position::BeforePath..Position::AfterQuery];
        // Some servers name only their leader's address.
        let path = if path == "/" && node != from.node { &from.path } else { path };
        Some(Target { node, path: path.to_owned() })
    }
}

/// Whether a server accepts a connection and keeps it open, as a killed one does not.
pub(super) async fn is_alive(address: SocketAddr, connect_timeout: Duration) -> bool {
    let Ok(stream) = connect(address, Instant::now() + connect_timeout).await else { return false };
    timeout(CLOSES_WITHIN, stream.peek(&mut [0])).await.is_err()
}

#[cfg(test)]
mod tests {
    use super::{BodyEnd, HOST, HeaderMap, LOCATION, Response, Target};

    #[test]
    fn retry_after_is_a_number_of_seconds_or_a_date() {
        for (value, seconds) in
            [("3", Some(3)), ("Sun, 06 Nov 1994 08:49:41 GMT", Some(4)), ("-1", None)]
        {
            let mut headers = HeaderMap::new();
            headers.insert("date", "Sun, 06 Nov 1994 08:49:37 GMT".parse().unwrap());
            headers.insert("retry-after", value.parse().unwrap());
            let response = Response { status: 503, headers, body: vec![], end: BodyEnd::Declared };
            assert_eq!(response.retry_after_seconds(), seconds, "{value}");
        }
    }

    #[test]
    fn a_redirect_is_followed_with_its_whole_location_and_only_to_a_node() {
        let nodes = ["10.0.0.1:8080".parse().unwrap(), "10.0.0.2:80".parse().unwrap()];
        let from = Target { node: 0, path: "/kv/3?a=1".to_owned() };
        let (plain, named) =
            (HeaderMap::new(), HeaderMap::from_iter([(HOST, "kv.test".parse().unwrap())]));
        for (sent, location, expected) in [
            (&plain, "/kv/3/", Some((0, "/kv/3/"))),
            (&plain, "v2/3?b=2#top", Some((0, "/kv/v2/3?b=2"))),
            (&plain, "http://10.0.0.2/shard/3", Some((1, "/shard/3"))),
            (&plain, "//10.0.0.2:80/kv/3", Some((1, "/kv/3"))),
            (&plain, "http://10.0.0.2", Some((1, "/kv/3?a=1"))),
            (&named, "http://kv.test/kv/3/", Some((0, "/kv/3/"))),
            (&plain, "http://kv.test/kv/3/", None),
            (&plain, "http://10.0.0.2:81/kv/3", None),
            (&plain, "http://10.0.0.3/kv/3", None),
            (&plain, "https://10.0.0.1:8080/kv/3", None),
        ] {
            let headers = HeaderMap::from_iter([(LOCATION, location.parse().unwrap())]);
            let response = Response { status: 307, headers, body: vec![], end: BodyEnd::Declared };
            let expected = expected.map(|(node, path)| Target { node, path: path.to_owned() });
            assert_eq!(response.redirect(&from, &nodes, false, sent), expected, "{location}");
        }
    }
}
