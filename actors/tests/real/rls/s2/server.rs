//! A stand-in for S2 on the loopback interface, with one basin and the streams of one log. As in S2, a read silently skips expired
//! records, and a `PUT` overwrites the configuration.

use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::net::TcpListener;

#[derive(Default)]
pub struct State {
    /// The configurations of what exists, by name.
    pub configs: BTreeMap<String, Value>,
    pub log: Stream,
    pub epochs: Stream,
    /// Whether retention is limited to 28 days.
    pub is_free_tier: bool,
}

#[derive(Default)]
pub struct Stream {
    pub records: BTreeMap<u64, Vec<u8>>,
    pub tail: u64,
    pub reads: usize,
}

pub struct Server {
    pub url: String,
    state: Arc<Mutex<State>>,
}

impl Server {
    pub async fn start() -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server =
            Server { url: format!("s2://{}/test-basin", listener.local_addr().unwrap()), state: Arc::default() };
        let state = Arc::clone(&server.state);
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                socket.set_nodelay(true).unwrap();
                let state = Arc::clone(&state);
                let service = service_fn(move |request| serve(Arc::clone(&state), request));
                tokio::spawn(http2::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(socket), service));
            }
        });
        server
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

type Reply = Response<Full<Bytes>>;

fn reply(status: u16, body: impl Into<Bytes>) -> Reply {
    Response::builder().status(status).body(Full::new(body.into())).unwrap()
}

async fn serve(state: Arc<Mutex<State>>, request: Request<Incoming>) -> hyper::Result<Reply> {
    let (head, body) = request.into_parts();
    let body = body.collect().await?.to_bytes();
    let mut state = state.lock().unwrap();
    let State { configs, log, epochs, is_free_tier } = &mut *state;
    let path: Vec<&str> = head.uri.path().split('/').skip(2).collect();
    let stream = if head.uri.path().contains("epochs") { epochs } else { log };
    let sent: Value = serde_json::from_slice(&body).unwrap_or_default();
    let name = path.get(1).copied().or(sent["stream"].as_str()).or(sent["basin"].as_str()).unwrap();
    let retention = &sent.get("config").unwrap_or(&sent)["retention_policy"];
    let is_long = retention.get("infinite").is_some() || retention["age"].as_u64() > Some(28 * 86_400);
    Ok(match (head.method.as_str(), &path[..]) {
        _ if *is_free_tier && is_long => {
            reply(422, json!({ "code": "invalid", "message": "too long for the free tier" }).to_string())
        }
        ("POST", [_]) if configs.contains_key(name) => {
            reply(409, json!({ "code": "resource_already_exists", "message": "exists" }).to_string())
        }
        ("POST", [_]) | ("PUT", [_, _]) => {
            configs.insert(name.to_owned(), sent["config"].clone());
            reply(201, json!({ "name": name, "created_at": "2026-01-01T00:00:00Z", "deleted_at": null }).to_string())
        }
        ("PATCH", [_, _]) => {
            configs.get_mut(name).unwrap()["retention_policy"] = sent["retention_policy"].clone();
            reply(200, configs[name].to_string())
        }
        ("GET", [_, _]) => reply(200, configs[name].to_string()),
        ("GET", [.., "tail"]) => reply(200, json!({ "tail": { "seq_num": stream.tail, "timestamp": 0 } }).to_string()),
        ("GET", [.., "records"]) => stream.read(head.uri.query().unwrap()),
        ("POST", [.., "records"]) => stream.append(Append::decode(body).unwrap()),
        other => panic!("unexpected request {other:?}"),
    })
}

impl Stream {
    fn read(&mut self, query: &str) -> Reply {
        self.reads += 1;
        let number = |key| query.split('&').find_map(|pair| pair.strip_prefix(key)?.parse::<usize>().ok());
        let found = self.records.range(number("seq_num=").unwrap() as u64..).take(number("count=").unwrap());
        let fitting = found.scan(number("bytes=").unwrap_or(1 << 20), |left, (&seq_num, body)| {
            *left = left.checked_sub(body.len())?;
            Some(Stored { seq_num, body: body.clone() })
        });
        let records = fitting.collect();
        reply(200, Rows { records }.encode_to_vec())
    }

    fn append(&mut self, append: Append) -> Reply {
        if append.match_seq_num.is_some_and(|end| end != self.tail) {
            return reply(412, json!({ "seq_num_mismatch": self.tail }).to_string());
        }
        let start = Position { seq_num: self.tail };
        for record in append.records {
            self.records.insert(self.tail, record.body);
            self.tail += 1;
        }
        let end = Position { seq_num: self.tail };
        reply(200, Ack { start, end, tail: end }.encode_to_vec())
    }
}

#[derive(Message)]
struct Append {
    #[prost(message, repeated)]
    records: Vec<Submitted>,
    #[prost(uint64, optional)]
    match_seq_num: Option<u64>,
}

#[derive(Message)]
struct Submitted {
    #[prost(bytes = "vec", tag = "3")]
    body: Vec<u8>,
}

#[derive(Message)]
struct Ack {
    #[prost(message, required)]
    start: Position,
    #[prost(message, required)]
    end: Position,
    #[prost(message, required)]
    tail: Position,
}

#[derive(Clone, Copy, Message)]
struct Position {
    #[prost(uint64)]
    seq_num: u64,
}

#[derive(Message)]
struct Rows {
    #[prost(message, repeated)]
    records: Vec<Stored>,
}

#[derive(Message)]
struct Stored {
    #[prost(uint64)]
    seq_num: u64,
    #[prost(bytes = "vec", tag = "4")]
    body: Vec<u8>,
}
