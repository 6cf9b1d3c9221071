//! `GET` requests that honour `Retry-After`.

use crate::admission::{Waits, wall};
use crate::dial::Dialer;
use atproto::wire::retry_after;
use http_body_util::{BodyExt, Collected, Empty, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{LOCATION, RETRY_AFTER};
use hyper::{Response, StatusCode, Uri};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

/// How long a reply may take, and how long a request waits for the end of a `Retry-After`.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Some servers assemble a whole repository before they reply.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(25);
const REDIRECTS_MAX: usize = 3;
/// The wait after a 429 that names none.
const DEFAULT_WAIT: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Http {
    client: Client<Dialer, Empty<Bytes>>,
    waits: Waits,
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

impl HttpError {
    fn transport(url: &str, cause: impl std::fmt::Display) -> HttpError {
        HttpError::Transport { url: url.to_owned(), cause: cause.to_string() }
    }
}

impl Http {
    pub(crate) fn new(dialer: Dialer) -> Http {
        let client = Client::builder(TokioExecutor::new()).pool_timer(TokioTimer::new()).build(dialer);
        Http { client, waits: Waits::default() }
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
        let reply = self.open(url, TIMEOUT).await?;
        let get = async {
            let status = reply.status();
            let body = Limited::new(reply.into_body(), bytes_max).collect().await.map(Collected::to_bytes);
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
    pub(crate) async fn download(&self, url: &str) -> Result<Response<Incoming>, HttpError> {
        let mut url = url.to_owned();
        for _ in 0..=REDIRECTS_MAX {
            let reply = self.open(&url, EXPORT_TIMEOUT).await?;
            let location = reply.headers().get(LOCATION).and_then(|location| location.to_str().ok());
            let Some(location) = location.filter(|_| reply.status().is_redirection()) else { return Ok(reply) };
            let origin_len = url.match_indices('/').nth(2).map_or(url.len(), |(at, _)| at);
            url.replace_range(if location.starts_with('/') { origin_len.. } else { 0.. }, location);
        }
        Err(HttpError::transport(&url, "too many redirects"))
    }

    async fn open(&self, url: &str, limit: Duration) -> Result<Response<Incoming>, HttpError> {
        let uri: Uri = url.parse().map_err(|error| HttpError::transport(url, error))?;
        // The crawler finds the export's limit by exceeding it, which must not stop lookups.
        let is_export = uri.path() == "/export";
        let host =
            format!("{}{}", uri.authority().map_or("", |it| it.as_str()), if is_export { "/export" } else { "" });
        let began = Instant::now();
        while let Some(wait) = self.waits.left(&host, Instant::now()) {
            if is_export || began.elapsed() + wait > TIMEOUT {
                return Err(HttpError::Status { url: url.to_owned(), status: StatusCode::TOO_MANY_REQUESTS });
            }
            sleep(wait).await;
        }
        let reply = timeout(limit, self.client.get(uri)).await.map_err(|_| HttpError::transport(url, "no answer"))?;
        let reply = reply.map_err(|error| HttpError::transport(url, cause(&error)))?;
        let status = reply.status();
        let named = reply.headers().get(RETRY_AFTER).and_then(|header| retry_after(header.to_str().ok()?, wall()));
        let wait = match status {
            StatusCode::TOO_MANY_REQUESTS if !is_export => named.or(Some(DEFAULT_WAIT)),
            StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => named,
            _ => None,
        };
        if let Some(wait) = wait {
            self.waits.extend(&host, wait, Instant::now());
        }
        Ok(reply)
    }
}

/// The root cause of an error, which says more.
fn cause(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(error.source(), |error| error.source());
    causes.last().map_or_else(|| error.to_string(), ToString::to_string)
}
