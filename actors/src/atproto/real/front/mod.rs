//! The public front of a relay: its stream over WebSockets, and the requests of the protocol over HTTP.
//!
//! The relay is a process of a cluster; this is a client of it. Several may serve one relay.
//!
//! ```text
//!   consumers <--WebSocket-- feed: the last events, read once for all --+
//!        ^                                                              +--> relay
//!        +------------------ consumers who are behind ------------------+
//!                                                                       +--> archive
//! ```
//!
//! It speaks HTTP alone. For TLS, put a proxy in front of it, as for other servers of the protocol.

mod consumer;
mod feed;
pub(crate) mod xrpc;

use super::dial::Dialer;
use super::upstream::RELAY;
use client::Client;
use consumer::Consumer;
use feed::SharedFeed;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{self, HeaderValue};
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use xrpc::{Refusal, answer};

/// Connections at a time; more are closed.
const CONNECTIONS: usize = 5_000;
/// How long a client may take to send the head of a request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest body of a request.
const BODY_BYTES: usize = 64 * 1024;
/// The wait after a failed accept, for example when too many files are open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Hashed with the client's key in the handshake (RFC 6455).
const WEBSOCKET_GUID: &str = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

/// Configuration of a front.
pub struct Config {
    /// The relay.
    pub relay: Client,
    /// The archive that follows it. Without one, consumers get no older events than the relay has.
    pub archive: Option<Client>,
    /// Asks servers that want to be followed whether they are there.
    pub dialer: Dialer,
    /// Lets whoever knows it add any server.
    pub password: Option<String>,
    /// Whether `requestCrawl` works without the password.
    pub is_open: bool,
}

struct Front {
    config: Config,
    feed: Arc<SharedFeed>,
}

/// Serves until the listener fails for good.
pub async fn serve(listener: TcpListener, config: Config) {
    accept(listener, config, Arc::new(Semaphore::new(CONNECTIONS))).await;
}

async fn accept(listener: TcpListener, config: Config, permits: Arc<Semaphore>) {
    let feed = SharedFeed::begin(config.relay.clone());
    let front = Arc::new(Front { config, feed });
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Ok(permit) = Arc::clone(&permits).try_acquire_owned() else { continue };
        tokio::spawn(connection(Arc::clone(&front), stream, Arc::new(permit)));
    }
}

async fn connection(front: Arc<Front>, stream: TcpStream, permit: Arc<OwnedSemaphorePermit>) {
    // Without it, events wait for those that follow.
    let _ = stream.set_nodelay(true);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(Arc::clone(&permit));
        let front = Arc::clone(&front);
        async move { Ok::<_, !>(respond(&front, request).await) }
    });
    let connection = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    // A client that breaks off has no use for an error.
    let _ = connection.await;
}

async fn respond(front: &Arc<Front>, request: Request<Incoming>) -> Response<Full<Bytes>> {
    let response = match request.uri().path() {
        "/xrpc/com.atproto.sync.subscribeRepos" => subscribe(front, request),
        _ => {
            let (head, body) = request.into_parts();
            let body = Limited::new(body, BODY_BYTES).collect().await.map(|body| body.to_bytes());
            match body {
                Ok(body) => answer(&front.config, &head, &body).await,
                Err(_) => Err(Refusal::request(StatusCode::PAYLOAD_TOO_LARGE, "the body is too long")),
            }
        }
    };
    let mut response = response.unwrap_or_else(Refusal::into_response);
    // Other relays recognise it, and do not follow this one as if it were a server.
    let name = HeaderValue::from_static(concat!("stormproof/", env!("CARGO_PKG_VERSION"), " (atproto-relay)"));
    assert!(name.to_str().is_ok_and(|name| name.contains(RELAY)), "relays are recognised by their name");
    response.headers_mut().insert(header::SERVER, name);
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    response
}

/// Turns the connection into a stream of events.
fn subscribe(front: &Arc<Front>, mut request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Refusal> {
    let query = xrpc::query(request.uri());
    let cursor = query.get("cursor").map(|cursor| cursor.parse::<u64>());
    let cursor = cursor.transpose().map_err(|_| Refusal::invalid("cursor must be a sequence number"))?;
    let header = |name| request.headers().get(name).and_then(|value: &HeaderValue| value.to_str().ok());
    let is_socket = header(header::UPGRADE).is_some_and(|name| name.eq_ignore_ascii_case("websocket"));
    let Some(key) = header(header::SEC_WEBSOCKET_KEY).filter(|_| is_socket) else {
        return Err(Refusal::request(StatusCode::UPGRADE_REQUIRED, "this is a WebSocket: connect with wss:"));
    };
    let accepted = sha1_smol::Sha1::from(format!("{key}{WEBSOCKET_GUID}")).digest().bytes();
    let consumer =
        Consumer::new(Arc::clone(&front.feed), front.config.relay.clone(), front.config.archive.clone(), cursor);
    tokio::spawn(async move {
        // The HTTP connection ends at the upgrade. The request holds its permit for as long as the WebSocket is open.
        if let Ok(upgraded) = hyper::upgrade::on(&mut request).await {
            consumer.serve(tokio_websockets::ServerBuilder::new().serve(TokioIo::new(upgraded))).await;
        }
    });
    let mut response = Response::new(Full::default());
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
    headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
    let accepted = HeaderValue::from_str(&data_encoding::BASE64.encode(&accepted));
    headers
        .insert(header::SEC_WEBSOCKET_ACCEPT, accepted.map_err(|_| Refusal::invalid("Sec-WebSocket-Key is invalid"))?);
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::atproto::real::dial::Reach;
    use tokio::time::timeout;

    #[tokio::test]
    async fn an_empty_password_admits_nobody() {
        let silent_relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let relay = Client::new(&client::Cluster::new("test", [("relay-0", silent_relay.local_addr().unwrap())]));
        let dialer = Dialer::new(Reach::Public).unwrap();
        let mut config = Config { relay, archive: None, dialer, password: None, is_open: false };
        // An admitted request fails next for its empty body.
        for (password, given, status) in [("a", "a", 400), ("a", "b", 401), ("", "", 401)] {
            config.password = Some(password.to_owned());
            let login = format!("Basic {}", data_encoding::BASE64.encode(format!("admin:{given}").as_bytes()));
            let request = Request::post("/admin/pds/requestCrawl").header(header::AUTHORIZATION, &login);
            let (head, ()) = request.body(()).unwrap().into_parts();
            assert_eq!(answer(&config, &head, b"").await.unwrap_or_else(Refusal::into_response).status(), status);
        }
    }

    #[tokio::test]
    async fn a_consumer_counts_as_a_connection() {
        let silent_relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let relay = Client::new(&client::Cluster::new("test", [("relay-0", silent_relay.local_addr().unwrap())]));
        let dialer = Dialer::new(Reach::Public).unwrap();
        let config = Config { relay, archive: None, dialer, password: None, is_open: true };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("ws://{}/xrpc/com.atproto.sync.subscribeRepos", listener.local_addr().unwrap());
        tokio::spawn(accept(listener, config, Arc::new(Semaphore::new(1))));
        let consumer = tokio_websockets::ClientBuilder::new().uri(&url).unwrap();
        let _first = consumer.connect().await.unwrap();
        assert!(timeout(HEADER_TIMEOUT, consumer.connect()).await.unwrap().is_err());
    }
}
