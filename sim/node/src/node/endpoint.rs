//! The HTTP endpoint of a node: `/metrics` for Prometheus, `/healthz` and `/readyz` for supervisors.

use super::monitor::Monitor;
use super::series::{Point, Series};
use host::tls::Credentials;
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder, text};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::exemplar::Exemplar;
use prometheus_client::registry::Registry;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// With TLS, a reader needs the certificate of a client of this role.
pub(crate) const METRICS_ROLE: &str = "metrics";
/// Connections at a time; more are closed.
const CONNECTIONS: usize = 64;
/// How long a client may take to send the head of a request.
const HEAD_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a connection may last. Prometheus opens a new one when it is closed.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(300);
/// The wait after a failed accept, for example when too many files are open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The format of `/metrics`.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

type NoLabels = [(&'static str, &'static str); 0];

/// Listens on `address`. The returned future answers requests until it is dropped.
pub(crate) async fn listen(
    address: SocketAddr,
    monitor: Arc<Monitor>,
    tls: Option<Credentials>,
) -> io::Result<impl Future<Output = ()>> {
    let listener = TcpListener::bind(address).await?;
    let mut registry = Registry::default();
    registry.register_collector(Box::new(NodeMetrics(Arc::clone(&monitor))));
    let registry = Arc::new(registry);
    Ok(async move {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                accepted = listener.accept() => match accepted {
                    Ok((stream, _)) if connections.len() < CONNECTIONS => {
                        connections.spawn(admit(stream, tls.clone(), Arc::clone(&monitor), Arc::clone(&registry)));
                    }
                    Ok(_) => tracing::debug!(%address, "too many connections for metrics"),
                    Err(_) => sleep(ACCEPT_PAUSE).await,
                },
                Some(_) = connections.join_next() => {}
            }
        }
    })
}

async fn admit(stream: TcpStream, tls: Option<Credentials>, monitor: Arc<Monitor>, registry: Arc<Registry>) {
    let Some(credentials) = tls else { return serve(stream, monitor, registry).await };
    if let Ok(Ok(stream)) = timeout(HEAD_TIMEOUT, credentials.accept(METRICS_ROLE, "http/1.1", stream)).await {
        serve(stream, monitor, registry).await;
    }
}

async fn serve(stream: impl AsyncRead + AsyncWrite + Unpin, monitor: Arc<Monitor>, registry: Arc<Registry>) {
    let answer = service_fn(|request: Request<Incoming>| {
        let response = respond(request.method(), request.uri().path(), &monitor, &registry);
        async move { Ok::<_, !>(response) }
    });
    let connection = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT)
        .serve_connection(TokioIo::new(stream), answer);
    // A client that breaks off has no use for an error, and asks again.
    let _ = timeout(CONNECTION_TIMEOUT, connection).await;
}

fn respond(method: &Method, path: &str, monitor: &Monitor, registry: &Registry) -> Response<Full<Bytes>> {
    let plain = "text/plain; charset=utf-8";
    let (status, kind, body) = match path {
        _ if method != Method::GET && method != Method::HEAD => {
            (StatusCode::METHOD_NOT_ALLOWED, plain, "method not allowed: use GET or HEAD\n".to_owned())
        }
        "/metrics" => {
            let mut body = String::new();
            match text::encode(&mut body, registry) {
                Ok(()) => (StatusCode::OK, OPEN_METRICS, body),
                Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, plain, format!("{error}\n")),
            }
        }
        "/healthz" => (StatusCode::OK, plain, "ok\n".to_owned()),
        "/readyz" if monitor.is_ready() => (StatusCode::OK, plain, "ready\n".to_owned()),
        "/readyz" => (StatusCode::SERVICE_UNAVAILABLE, plain, format!("not ready: {}\n", monitor.status().says)),
        _ => (StatusCode::NOT_FOUND, plain, "not found: use /metrics, /healthz or /readyz\n".to_owned()),
    };
    let mut response = Response::new(Full::from(body));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}

/// The metrics of a node, for the encoder.
struct NodeMetrics(Arc<Monitor>);

impl fmt::Debug for NodeMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("NodeMetrics").field(&self.0.node).finish()
    }
}

impl Collector for NodeMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for Series { name, about, points } in self.0.series() {
            let kind = match points[0].1 {
                Point::Counter(_) => MetricType::Counter,
                Point::Gauge(_) => MetricType::Gauge,
                Point::Histogram { .. } => MetricType::Histogram,
            };
            let mut one = encoder.encode_descriptor(name, about, None, kind)?;
            for (labels, point) in &points {
                if labels.is_empty() {
                    encode(point, &mut one)
                } else {
                    encode(point, &mut one.encode_family(labels)?)
                }?;
            }
        }
        Ok(())
    }
}

fn encode(point: &Point, encoder: &mut MetricEncoder<'_>) -> fmt::Result {
    match point {
        Point::Counter(count) => encoder.encode_counter(count, None::<&Exemplar<NoLabels, f64>>),
        Point::Gauge(value) => encoder.encode_gauge(&(*value as f64)),
        Point::Histogram { sum, buckets } => {
            encoder.encode_histogram::<NoLabels>(*sum, buckets.iter().map(|(_, count)| count).sum(), buckets, None)
        }
    }
}
