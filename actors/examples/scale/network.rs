//! Stand-ins on loopback for the servers and the directory, and a consumer.

use crate::traffic;
use crate::usage::SURPRISE;
use atproto::wire::Frame;
use futures_util::{SinkExt, StreamExt};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use stormproof_systems::atproto::real::dial::{Dialer, Reach};
use stormproof_systems::atproto::real::upstream::{News, Server, follow};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio_websockets::{Message, ServerBuilder};

type Events = Vec<Arc<[u8]>>;

pub struct Network {
    pub servers: Vec<String>,
    pub directory: String,
    pub lookups: Arc<AtomicU64>,
    streams: Vec<watch::Sender<Events>>,
}

impl Network {
    pub async fn start(count: usize) -> Network {
        let lookups = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&lookups);
        let directory = listen(move |stream| count_lookup(stream, Arc::clone(&counter))).await;
        let (mut servers, mut streams) = (Vec::new(), Vec::new());
        for _ in 0..count {
            let (sender, events) = watch::channel(Events::new());
            servers.push(listen(move |stream| serve(stream, events.clone())).await);
            streams.push(sender);
        }
        Network { servers, directory, lookups, streams }
    }

    /// Puts commits on their servers' streams, all at once.
    pub fn publish(&self, commits: &[Arc<[u8]>], numbers: impl Iterator<Item = usize>) {
        for number in numbers {
            self.streams[number % self.streams.len()].send_modify(|events| events.push(Arc::clone(&commits[number])));
        }
    }
}

pub async fn listen<F>(handle: impl Fn(TcpStream) -> F + Send + 'static) -> String
where
    F: Future<Output = Option<()>> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await.expect(SURPRISE);
    let address = format!("http://{}", listener.local_addr().expect(SURPRISE));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(handle(stream));
        }
    });
    address
}

async fn count_lookup(mut stream: TcpStream, lookups: Arc<AtomicU64>) -> Option<()> {
    let mut request = [0; 1_024];
    let len = stream.read(&mut request).await.ok()?;
    lookups.fetch_add(u64::from(request[..len].starts_with(b"GET /did")), Ordering::Relaxed);
    stream.write_all(b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 2\r\n\r\n{}").await.ok()
}

async fn serve(stream: TcpStream, mut events: watch::Receiver<Events>) -> Option<()> {
    let (request, mut socket) = ServerBuilder::new().accept(stream).await.ok()?;
    let mut seq: usize = request.uri().query()?.strip_prefix("cursor=")?.parse().ok()?;
    loop {
        let next = async { Some(Arc::clone(&events.wait_for(|events| events.len() > seq).await.ok()?[seq])) };
        let frame = tokio::select! {
            frame = next => frame?,
            ping = socket.next() => {
                ping?.ok()?;
                continue;
            }
        };
        let Ok(Frame::Commit(mut event)) = Frame::decode(&frame) else { unreachable!() };
        seq += 1;
        event.seq = seq as u64;
        socket.send(Message::binary(Frame::Commit(event).encode())).await.ok()?;
    }
}

/// Which commits have come, and how often.
#[derive(Clone, Default)]
pub struct Tally {
    pub seen: std::collections::BTreeSet<usize>,
    pub doubled: usize,
    pub last_seq: u64,
}

impl Tally {
    pub fn count(&mut self, message: &[u8]) {
        if let Some(number) = traffic::number(message) {
            self.doubled += usize::from(!self.seen.insert(number));
            self.last_seq = Frame::decode(message).expect(SURPRISE).seq().expect(SURPRISE);
        }
    }
}

/// Follows the relay from its first event, and resumes from its cursor when the connection breaks.
pub fn consume(front: &str) -> watch::Receiver<Tally> {
    let ((news, mut heard), (tally, watched)) = (mpsc::channel(1_000), watch::channel(Tally::default()));
    let front = Server { address: format!("ws://{front}"), cursor: Some(0) };
    follow(vec![front], &Dialer::new(Reach::Everywhere).expect(SURPRISE), &news);
    tokio::spawn(async move {
        while let Some(news) = heard.recv().await {
            if let News::Message(_, _, message) = news {
                tally.send_modify(|tally| tally.count(&message));
            }
        }
    });
    watched
}
