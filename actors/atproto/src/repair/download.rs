//! An HTTP `GET` through the gateway to the servers, one chunk for each request.
//!
//! The request is a [`Subscribe`] whose `server` is no address.

use crate::message::{Batch, Subscribe};
use component::{Ctx, Reply, Service, To};
use contract::calls::Retry;
use contract::{Blob, Duration, Time, codec};
use serde::{Deserialize, Serialize};

const PREFIX: &str = "#get/1 ";
/// Reserved in each reply for its envelope.
const OVERHEAD: usize = 512;
/// The deadline exceeds the 30 s for which the gateway waits for a response.
const RETRY: Retry =
    Retry { first: Duration::from_secs(1), longest: Duration::from_secs(3), deadline: Some(Duration::from_secs(35)) };
/// After this time, a server must keep up [`BYTES_PER_SECOND`]. Otherwise a few slow ones could block all repairs.
const GRACE: Duration = Duration::from_secs(30);
const BYTES_PER_SECOND: usize = 64 << 10;

/// A request for the next bytes of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChunkRequest<'a> {
    /// The URL to download.
    pub url: &'a str,
    /// How many bytes the sender has.
    pub offset: usize,
    /// How many fit into the reply.
    pub bytes_max: usize,
}

impl<'a> ChunkRequest<'a> {
    /// `None` if `request` is for something else.
    pub fn of(request: &'a Subscribe) -> Option<Self> {
        let (bytes_max, url) = request.server.strip_prefix(PREFIX)?.split_once(' ')?;
        Some(ChunkRequest { url, offset: request.cursor?.try_into().ok()?, bytes_max: bytes_max.parse().ok()? })
    }
}

/// The reply to a [`ChunkRequest`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the fields are those of HTTP")]
pub enum Chunk {
    /// A part of the response.
    Body { status: u16, date: String, bytes: Blob, is_last: bool },
    /// The request has failed for this reason.
    Failed(String),
    /// The server wants no request for this long.
    RateLimited(Duration),
}

impl From<Chunk> for Batch {
    fn from(chunk: Chunk) -> Batch {
        Batch { messages: codec::encode(&chunk).into_iter().map(Blob::from).collect(), cursor: 0 }
    }
}

/// Why a download has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FetchError {
    /// Try again later.
    #[error("{0}")]
    Transient(String),
    /// The server itself says no, with the name of an XRPC error. The name may tell what became of the account.
    #[error("the server refuses the request with the error {0:?}")]
    Refused(String),
    /// Try again with a higher limit.
    #[error("the response has more than {0} bytes")]
    TooLarge(usize),
    /// Send this server no request for this long. The request itself was not wrong.
    #[error("the server limits the rate of requests, and asks for a pause of {0:.0?}")]
    RateLimited(Duration),
}

/// A download in progress.
#[derive(Clone, Debug)]
pub struct Download {
    gateway: To<Subscribe>,
    url: String,
    connection: u64,
    began: Time,
    bytes_max: usize,
    /// The length of the response so far, including what [`Self::take_body`] has handed over.
    received: usize,
    body: Vec<u8>,
    /// When the response came.
    pub(crate) date: String,
    /// The response's HTTP status, or 0 before it has come.
    pub(crate) status: u16,
}

impl Download {
    /// Requests the first chunk.
    pub fn start<S>(gateway: To<Subscribe>, url: String, bytes_max: usize, ctx: &mut Ctx<'_, S>) -> Download
    where
        S: Service<Heard: From<Reply<Subscribe>>>,
    {
        let connection = ctx.random();
        let began = ctx.now();
        let download = Download {
            gateway,
            url,
            connection,
            began,
            bytes_max,
            received: 0,
            body: Vec::new(),
            date: String::new(),
            status: 0,
        };
        download.request(ctx);
        download
    }

    fn request<S: Service<Heard: From<Reply<Subscribe>>>>(&self, ctx: &mut Ctx<'_, S>) {
        let server = format!("{PREFIX}{} {}", ctx.message_bytes_max().saturating_sub(OVERHEAD).max(1), self.url);
        let request = Subscribe { server, connection: self.connection, cursor: Some(self.received as u64) };
        ctx.request(self.gateway, request, RETRY);
    }

    /// Whether a request belongs to this download.
    pub fn has_sent(&self, request: &Subscribe) -> bool {
        request.connection == self.connection
    }

    /// Hands over the bytes that have arrived since the last call, so that a large response need not fit into memory.
    pub fn take_body(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.body)
    }

    /// Takes in a reply. Returns the body, less what was [taken](Self::take_body), or `None` after requesting the next chunk.
    pub fn advance<S>(&mut self, reply: Option<Batch>, ctx: &mut Ctx<'_, S>) -> Result<Option<Vec<u8>>, FetchError>
    where
        S: Service<Heard: From<Reply<Subscribe>>>,
    {
        let (status, is_last) = match reply.and_then(|batch| codec::decode(batch.messages.first()?).ok()) {
            None => return Err(FetchError::Transient("the server does not reply".to_owned())),
            Some(Chunk::Failed(why)) => return Err(FetchError::Transient(why)),
            Some(Chunk::RateLimited(pause)) => return Err(FetchError::RateLimited(pause)),
            Some(Chunk::Body { status, date, bytes, is_last }) => {
                self.received += bytes.len();
                self.body.extend_from_slice(&bytes);
                self.date = date;
                self.status = status;
                (status, is_last)
            }
        };
        if status != 200 {
            return Err(failure(status, &self.body));
        }
        if self.received > self.bytes_max {
            return Err(FetchError::TooLarge(self.bytes_max));
        }
        if is_last {
            return Ok(Some(self.take_body()));
        }
        if ctx.now().since(self.began) > GRACE + Duration::from_secs((self.received / BYTES_PER_SECOND) as u64) {
            return Err(FetchError::Transient("the server sends too slowly".to_owned()));
        }
        self.request(ctx);
        Ok(None)
    }
}

/// A proxy's error page says nothing about the account, so only JSON counts as a refusal.
pub(super) fn failure(status: u16, body: &[u8]) -> FetchError {
    match serde_json::from_slice::<serde_json::Value>(body) {
        Ok(json) if matches!(status, 400..=405 | 410 | 501) => {
            FetchError::Refused(json["error"].as_str().unwrap_or_default().chars().take(64).collect())
        }
        _ => FetchError::Transient(format!("the server replies with status {status}")),
    }
}
