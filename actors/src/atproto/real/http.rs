//! `GET` requests that name the program, accept gzip, and honour each host's rate limits.

use super::admission::{Waits, lock, wall};
use super::body::Body;
use super::dial::Dialer;
use atproto::wire::retry_after;
use http_body_util::Empty;
use hyper::body::Bytes;
use hyper::header::{ACCEPT_ENCODING, DATE, HeaderMap, HeaderValue, LOCATION, RETRY_AFTER, USER_AGENT};
use hyper::{Request, Response, StatusCode, Uri};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

/// The `User-Agent` of all requests. Common firewalls refuse a request without one.
pub(crate) const AGENT: &str = concat!("stormproof/", env!("CARGO_PKG_VERSION"));
/// A `RateLimit-Reset` from this value on is a Unix time, as the reference server sends it. A lower one is a number of seconds.
const UNIX_TIME_MIN: Duration = Duration::from_secs(1_000_000_000);
/// How long a reply may take, and how long a request waits for the end of a `Retry-After`.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Some servers assemble a whole repository before they reply.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(30);
const REDIRECTS_MAX: usize = 3;
/// The shortest wait after a 429.
const LEAST_WAIT: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Http {
    client: Client<Dialer, Empty<Bytes>>,
    waits: Waits,
    clock_lag: Arc<Mutex<Duration>>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum HttpError {
    /// The server has replied with an error, or its `Retry-After` has not passed yet.
    #[error("{url}: {status}")]
    Status { url: String, status: StatusCode },
    /// There is no complete reply.
    #[error("{url}: {cause}")]
    Transport { url: String, cause: String },
}

/// The result of a request that has not failed.
pub(crate) enum Opened {
    Response(Box<Response<Body>>),
    /// The host wants no request for this long.
    Paused(Duration),
}

impl HttpError {
    fn transport(url: &str, cause: impl std::fmt::Display) -> HttpError {
        HttpError::Transport { url: url.to_owned(), cause: cause.to_string() }
    }
}

impl Http {
    pub(crate) fn new(dialer: Dialer) -> Http {
        let client = Client::builder(TokioExecutor::new()).pool_timer(TokioTimer::new()).build(dialer);
        Http { client, waits: Waits::default(), clock_lag: Arc::default() }
    }

    /// How far the date of the last response that had one was behind our clock.
    pub(crate) fn clock_lag(&self) -> Duration {
        *lock(&self.clock_lag)
    }

    /// `None` if there is nothing at `url`. A body of more than `bytes_max` is an error.
    pub(crate) async fn get(&self, url: &str, bytes_max: usize) -> Result<Option<Bytes>, HttpError> {
        self.get_with(url, bytes_max, |_, _| true).await
    }

    /// Like [`Self::get`]. A reply that says there is nothing is an error unless `is_proof` accepts its status and body.
    pub(crate) async fn get_with(
        &self,
        url: &str,
        bytes_max: usize,
        is_proof: fn(StatusCode, &[u8]) -> bool,
    ) -> Result<Option<Bytes>, HttpError> {
        let (uri, quota) = parse(url)?;
        let began = Instant::now();
        while let Some(wait) = self.waits.left(&quota, Instant::now()) {
            if is_export(&uri) || began.elapsed() + wait > TIMEOUT {
                return Err(HttpError::Status { url: url.to_owned(), status: StatusCode::TOO_MANY_REQUESTS });
            }
            sleep(wait).await;
        }
        let reply = self.send(uri, &quota, TIMEOUT).await?;
        let get = async {
            let status = reply.status();
            let body = reply.into_body().read_to_end(bytes_max).await;
            match status {
                StatusCode::OK => Ok(Some(body.map_err(|error| HttpError::transport(url, error))?)),
                // Some servers report an unknown account with 400.
                StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND | StatusCode::GONE
                    if is_proof(status, body.as_deref().unwrap_or_default()) =>
                {
                    Ok(None)
                }
                status => Err(HttpError::Status { url: url.to_owned(), status }),
            }
        };
        timeout(TIMEOUT, get).await.map_err(|_| HttpError::transport(url, "no answer"))?
    }

    /// Follows redirects, and returns the response before its body is read. The dialer checks each address.
    /// A download never waits for a rate limit, so that its caller can turn to other hosts.
    pub(crate) async fn download(&self, url: &str) -> Result<Opened, HttpError> {
        let mut url = url.to_owned();
        for _ in 0..=REDIRECTS_MAX {
            let (uri, quota) = parse(&url)?;
            if let Some(wait) = self.waits.left(&quota, Instant::now()) {
                return Ok(Opened::Paused(wait));
            }
            let reply = self.send(uri, &quota, EXPORT_TIMEOUT).await?;
            if let Some(wait) = self.waits.left(&quota, Instant::now()).filter(|_| is_overload(reply.status())) {
                return Ok(Opened::Paused(wait));
            }
            let location = reply.headers().get(LOCATION).and_then(|location| location.to_str().ok());
            let Some(location) = location.filter(|_| reply.status().is_redirection()) else {
                return Ok(Opened::Response(Box::new(reply)));
            };
            let origin_len = url.match_indices('/').nth(2).map_or(url.len(), |(at, _)| at);
            url.replace_range(if location.starts_with('/') { origin_len.. } else { 0.. }, location);
        }
        Err(HttpError::transport(&url, "too many redirects"))
    }

    /// Sends one request, and notes the pause that its response asks for.
    async fn send(&self, uri: Uri, quota: &str, limit: Duration) -> Result<Response<Body>, HttpError> {
        let url = uri.to_string();
        let mut request = Request::new(Empty::new());
        request.uri_mut().clone_from(&uri);
        request.headers_mut().insert(USER_AGENT, HeaderValue::from_static(AGENT));
        request.headers_mut().insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
        let reply =
            timeout(limit, self.client.request(request)).await.map_err(|_| HttpError::transport(&url, "no answer"))?;
        let reply = reply.map_err(|error| HttpError::transport(&url, cause(&error)))?;
        if let Some(date) = date(reply.headers()) {
            *lock(&self.clock_lag) = Duration::from_micros(u64::try_from(wall().saturating_sub(date)).unwrap_or(0));
        }
        let least = (reply.status() == StatusCode::TOO_MANY_REQUESTS && !is_export(&uri)).then_some(LEAST_WAIT);
        if let Some(wait) = named_pause(reply.status(), reply.headers(), wall()).max(least) {
            self.waits.extend(quota, wait, Instant::now());
        }
        Ok(Body::decoding(reply))
    }
}

/// Parses a URL, and names the quota that its requests count against.
fn parse(url: &str) -> Result<(Uri, String), HttpError> {
    let uri: Uri = url.parse().map_err(|error| HttpError::transport(url, error))?;
    let host = uri.authority().map_or("", |it| it.as_str());
    let quota = if is_export(&uri) { format!("{host}/export") } else { host.to_owned() };
    Ok((uri, quota))
}

/// The crawler finds the export's limit by exceeding it, which must not stop lookups.
fn is_export(uri: &Uri) -> bool {
    uri.path() == "/export"
}

fn is_overload(status: StatusCode) -> bool {
    matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE)
}

/// The date of a response, in microseconds since 1970.
fn date(headers: &HeaderMap) -> Option<i64> {
    i64::try_from(retry_after(headers.get(DATE)?.to_str().ok()?, 0)?.as_micros()).ok()
}

/// The pause that a response asks for. `wall` is in microseconds since 1970.
pub(crate) fn named_pause(status: StatusCode, headers: &HeaderMap, wall: i64) -> Option<Duration> {
    let header = |name: &str| headers.get(name)?.to_str().ok();
    // The host names times by its own clock, which may be wrong.
    let now = date(headers).unwrap_or(wall);
    let pause = |name| retry_after(header(name)?, now);
    if let Some(pause) = pause(RETRY_AFTER.as_str()).filter(|_| is_overload(status)) {
        return Some(pause);
    }
    let is_used_up = status == StatusCode::TOO_MANY_REQUESTS || header("ratelimit-remaining") == Some("0");
    let reset = pause("ratelimit-reset").filter(|_| is_used_up)?;
    if reset < UNIX_TIME_MIN { Some(reset) } else { reset.checked_sub(Duration::from_micros(now.try_into().ok()?)) }
}

/// The root cause of an error, which says more.
fn cause(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(error.source(), |error| error.source());
    causes.last().map_or_else(|| error.to_string(), ToString::to_string)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::atproto::real::dial::Reach;
    use flate2::{Compression, write::GzEncoder};
    use std::io::Write;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    /// The URL of a server that answers one request, if that names the program and accepts gzip.
    async fn serve_once(head: &str, body: &[u8]) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let response = [format!("HTTP/1.1 {head}\r\ncontent-length: {}\r\n\r\n", body.len()).as_bytes(), body].concat();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = [0; 1_000];
            let len = stream.read(&mut request).await.unwrap();
            let request = String::from_utf8_lossy(&request[..len]);
            assert!(request.contains("user-agent: stormproof/") && request.contains("accept-encoding: gzip"));
            stream.write_all(&response).await.unwrap();
        });
        url
    }

    #[tokio::test]
    async fn gzip_is_decoded_within_the_limit_and_only_if_it_is_whole() {
        let http = Http::new(Dialer::new(Reach::Everywhere).unwrap());
        let text = b"0123456789".repeat(20_000);
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&text).unwrap();
        let gzip = encoder.finish().unwrap();
        let get = async |body: &[u8], limit| {
            http.get(&serve_once("200 OK\r\ncontent-encoding: gzip", body).await, limit).await
        };
        assert!(get(&gzip, text.len()).await.unwrap().unwrap() == text);
        assert!(get(&gzip, text.len() - 1).await.is_err());
        for broken in [&gzip[..gzip.len() - 1], &gzip[..gzip.len() / 2], &gzip[1..]] {
            assert!(get(broken, text.len()).await.is_err());
        }
    }

    #[tokio::test]
    async fn a_paused_host_gets_no_request() {
        let http = Http::new(Dialer::new(Reach::Everywhere).unwrap());
        let url = serve_once("429 Too Many Requests\r\nratelimit-reset: 600", b"").await;
        for _ in 0..2 {
            assert!(matches!(http.download(&url).await, Ok(Opened::Paused(wait)) if wait.as_secs() > 500));
        }
        assert!(matches!(http.get(&url, 0).await, Err(HttpError::Status { .. })));
    }

    #[test]
    fn a_pause_is_read_from_either_header_by_the_clock_of_its_host() {
        for (status, lines, seconds) in [
            (429, "ratelimit-reset: 20", Some(20)),
            (429, "ratelimit-reset: 2000000020", Some(20)),
            (429, "ratelimit-reset: 1999999999", None),
            (429, "ratelimit-reset: soon", None),
            (429, "ratelimit-reset: 20\nretry-after: 5", Some(5)),
            (429, "ratelimit-reset: 1000000020\ndate: Sun, 09 Sep 2001 01:46:40 GMT", Some(20)),
            (200, "ratelimit-reset: 20\nratelimit-remaining: 0", Some(20)),
            (200, "ratelimit-reset: 20\nratelimit-remaining: 1\nretry-after: 5", None),
            (503, "retry-after: 5", Some(5)),
        ] {
            let pairs = lines.lines().map(|line| line.split_once(": ").unwrap());
            let headers = pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
            let pause = named_pause(StatusCode::from_u16(status).unwrap(), &headers, 2_000_000_000_000_000);
            assert_eq!(pause, seconds.map(Duration::from_secs), "{status} {lines}");
        }
    }
}
