//! Many servers, a WebSocket for each (`com.atproto.sync.subscribeRepos`).
//!
//! A connection that fails is made again, after a pause that gets longer. It goes on after the last event that has come.

use super::dial::{Dialer, Target};
use super::handshake::{Recorded, ResponseHead};
use super::http::AGENT;
use atproto::wire::Frame;
use atproto::wire::frame::FRAME_BYTES_MAX;
use futures_util::{SinkExt, StreamExt};
use hyper::Uri;
use hyper::header::{HeaderValue, USER_AGENT};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use tokio::sync::mpsc::Sender;
use tokio::time::{sleep, timeout, timeout_at};
use tokio_websockets::{ClientBuilder, Limits, Message, Payload, WebSocketStream};

/// Connections that are made at the same time, so that a mass disconnect does not end in another one.
pub(crate) const DIALS: usize = 200;
/// How long a server may take to become a WebSocket.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Relays have this in the name that they give themselves.
pub(crate) const RELAY: &str = "atproto-relay";
/// A server that is silent for so long is asked for a sign of life, and is lost after twice that time.
const SILENCE: Duration = Duration::from_secs(30);
/// The first pause after a failure, and the longest.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// A frame beyond the protocol's limit is still read up to this size, so that the connection survives it.
const READ_BYTES_MAX: usize = 2 * FRAME_BYTES_MAX;

/// A server to follow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Server {
    /// Its address, as `wss://HOST` or `ws://HOST:PORT`.
    pub address: String,
    /// The last event that is known; 0 for all that it still has, `None` for new ones only.
    pub cursor: Option<u64>,
}

/// Where a server's stream of events is. Accounts state the address of their server with `https:`.
///
/// # Errors
/// If the address is malformed. The text shows the expected form.
pub fn stream(address: &str, cursor: Option<u64>) -> Result<Uri, String> {
    let socket = address.replacen("http", "ws", usize::from(address.starts_with("http")));
    let socket = socket.trim_end_matches('/');
    let cursor = cursor.map_or_default(|cursor| format!("?cursor={cursor}"));
    let uri = format!("{socket}/xrpc/com.atproto.sync.subscribeRepos{cursor}").parse::<Uri>().ok();
    let uri = uri.filter(|uri| socket.matches('/').count() == 2 && Target::of(uri).is_ok());
    uri.ok_or_else(|| format!("{address}: write wss://HOST or ws://HOST:PORT"))
}

/// An event on the connection to a server, which is named by its place in the list.
#[derive(Debug)]
pub enum News {
    /// There is a connection.
    Open(usize),
    /// A message, and when it came.
    Message(usize, Instant, Payload),
    /// There is none any more, or it could not be made.
    Closed(usize, String),
}

/// Follows servers for as long as somebody receives what they send. If that one is slow, they have to wait.
pub fn follow(servers: Vec<Server>, dialer: &Dialer, news: &Sender<News>) {
    let dials = Arc::new(Semaphore::new(DIALS));
    for (place, server) in servers.into_iter().enumerate() {
        tokio::spawn(stay_connected(place, server, dialer.clone(), news.clone(), Arc::clone(&dials)));
    }
}

/// Keeps up the connection to a server.
async fn stay_connected(place: usize, mut server: Server, dialer: Dialer, news: Sender<News>, dials: Arc<Semaphore>) {
    let mut backoff = Backoff::new(place);
    loop {
        let before = server.cursor;
        let why = match connect(&server, &dialer, &dials).await {
            Ok(upstream) => {
                if news.send(News::Open(place)).await.is_err() {
                    return;
                }
                match read(place, upstream, &mut server.cursor, &news).await {
                    Some(why) => why,
                    None => return,
                }
            }
            Err(error) => error.to_string(),
        };
        if news.send(News::Closed(place, why)).await.is_err() {
            return;
        }
        sleep(backoff.next(server.cursor != before)).await;
    }
}

/// Reads until the connection ends, and says why; `None` if nobody wants to know more.
async fn read(place: usize, mut upstream: Upstream, cursor: &mut Option<u64>, news: &Sender<News>) -> Option<String> {
    loop {
        match upstream.next().await {
            Ok(payload) => {
                // A malformed frame leaves the cursor alone. The receiver reports it.
                *cursor = Frame::decode(&payload).ok().and_then(|frame| frame.seq()).or(*cursor);
                news.send(News::Message(place, Instant::now(), payload)).await.ok()?;
            }
            Err(why) => {
                *cursor = cursor.map(|cursor| cursor + u64::from(why.is_frame_too_long()));
                return Some(why.to_string());
            }
        }
    }
}

/// The pauses after failures get longer, and are back at the shortest one after a connection that was of use.
pub(crate) struct Backoff {
    began: Instant,
    place: u32,
    pause: Duration,
}

impl Backoff {
    pub(crate) fn new(place: usize) -> Backoff {
        Backoff { began: Instant::now(), place: place as u32, pause: PAUSE_MIN }
    }

    pub(crate) fn next(&mut self, made_progress: bool) -> Duration {
        self.pause = if made_progress { PAUSE_MIN } else { PAUSE_MAX.min(self.pause * 2) };
        // Jitter, so that connections that failed together do not return together.
        let random = (self.began.elapsed().subsec_nanos() / 64).wrapping_add(self.place.wrapping_mul(7_919)) % 500;
        self.pause * (500 + random) / 1_000
    }
}

/// Why a connection to a server has ended, or could not be made.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UpstreamError {
    #[error("{0}")]
    Dial(String),
    #[error("it does not answer as a WebSocket should")]
    HandshakeTimeout,
    #[error("it refuses connections, and asks for a pause of {} s", .0.as_secs())]
    Paused(Duration),
    #[error("{0}")]
    Socket(tokio_websockets::Error),
    #[error("the server has closed the connection")]
    Closed,
    #[error("silent for {} s", 2 * SILENCE.as_secs())]
    Silent,
}

impl UpstreamError {
    /// Whether the next frame is too long to read. Its number is unknown, so each new connection skips one more number.
    pub(crate) fn is_frame_too_long(&self) -> bool {
        matches!(self, UpstreamError::Socket(tokio_websockets::Error::PayloadTooLong { .. }))
    }
}

/// A connection to a server.
pub(crate) struct Upstream {
    socket: WebSocketStream<Recorded>,
    /// The last sign of life.
    heard: Instant,
    /// Whether the server was asked for one.
    is_pinged: bool,
    /// Whether it is a relay, which passes on what others say.
    pub(crate) is_relay: bool,
}

/// Waits first for as long as the server has asked in its last refusal.
pub(crate) async fn connect(server: &Server, dialer: &Dialer, dials: &Semaphore) -> Result<Upstream, UpstreamError> {
    while let Some(wait) = dialer.stream_waits.left(&server.address, Instant::now()) {
        sleep(wait).await;
    }
    // The semaphore is never closed, so this holds a permit.
    let _permit = dials.acquire().await;
    let uri = stream(&server.address, server.cursor).map_err(UpstreamError::Dial)?;
    let target = Target::of(&uri).map_err(UpstreamError::Dial)?;
    let head = ResponseHead::default();
    let stream = head.record(dialer.dial(&target).await.map_err(UpstreamError::Dial)?);
    let limits = Limits::default().max_payload_len(Some(READ_BYTES_MAX));
    let client = ClientBuilder::from_uri(uri).limits(limits);
    let client = client.add_header(USER_AGENT, HeaderValue::from_static(AGENT)).map_err(UpstreamError::Socket)?;
    let handshake =
        timeout(HANDSHAKE_TIMEOUT, client.connect_on(stream)).await.map_err(|_| UpstreamError::HandshakeTimeout)?;
    if handshake.is_err()
        && let Some(pause) = head.pause()
    {
        dialer.stream_waits.extend(&server.address, pause, Instant::now());
        return Err(UpstreamError::Paused(pause));
    }
    let (socket, response) = handshake.map_err(UpstreamError::Socket)?;
    let name = response.headers().get("server").and_then(|name| name.to_str().ok()).unwrap_or_default();
    Ok(Upstream { socket, heard: Instant::now(), is_pinged: false, is_relay: name.contains(RELAY) })
}

impl Upstream {
    /// The next message. Can be given up at any time.
    pub(crate) async fn next(&mut self) -> Result<Payload, UpstreamError> {
        loop {
            let silence = if self.is_pinged { 2 * SILENCE } else { SILENCE };
            match timeout_at((self.heard + silence).into(), self.socket.next()).await {
                Ok(Some(Ok(message))) => {
                    self.heard = Instant::now();
                    self.is_pinged = false;
                    if message.is_binary() {
                        return Ok(message.into_payload());
                    }
                }
                Ok(Some(Err(error))) => return Err(UpstreamError::Socket(error)),
                Ok(None) => return Err(UpstreamError::Closed),
                Err(_) if self.is_pinged => return Err(UpstreamError::Silent),
                Err(_) => {
                    self.is_pinged = true;
                    self.socket.send(Message::ping("")).await.map_err(UpstreamError::Socket)?;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::atproto::real::dial::Reach;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_refused_handshake_is_not_repeated_before_the_time_that_it_names() {
        let (dialer, dials) = (Dialer::new(Reach::Everywhere).unwrap(), Semaphore::new(1));
        for head in [
            "429 Slow Down\r\nRetry-After: 600",
            "503 Busy\r\nretry-after:600",
            "429 \r\nRateLimit-Reset: 600",
            "429 Slow Down\r\nRetry-After: 600\r\nnot a header",
        ] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let server = Server { address: format!("ws://{}", listener.local_addr().unwrap()), cursor: None };
            tokio::spawn(async move {
                while let Ok((mut stream, _)) = listener.accept().await {
                    assert!(stream.read(&mut [0; 1_000]).await.unwrap() > 0);
                    stream.write_all(format!("HTTP/1.1 {head}\r\n\r\n").as_bytes()).await.unwrap();
                }
            });
            let refused = connect(&server, &dialer, &dials).await;
            assert!(matches!(refused, Err(UpstreamError::Paused(pause)) if pause.as_secs() == 600), "{head}");
            let mut again = Box::pin(connect(&server, &dialer, &dials));
            assert!(futures_util::FutureExt::now_or_never(&mut again).is_none());
            assert_eq!(dials.available_permits(), 1, "it waits without dialling");
        }
    }

    #[test]
    fn an_address_leads_to_the_stream() {
        let path = "xrpc/com.atproto.sync.subscribeRepos";
        assert_eq!(stream("https://a.test/", None).unwrap().to_string(), format!("wss://a.test/{path}"));
        assert_eq!(stream("ws://a:1", Some(7)).unwrap().to_string(), format!("ws://a:1/{path}?cursor=7"));
        for wrong in ["a.test", "ftp://a.test", "wss://a.test/x"] {
            assert!(stream(wrong, None).unwrap_err().contains("write wss://HOST"), "{wrong}");
        }
    }
}
