//! Stand-ins for servers and the directory, shared by the measurements.

pub mod usage;

use atproto::identity::syntax::Tid;
use atproto::testing::server::account::Account;
use atproto::testing::server::repository::Envelope;
use atproto::wire::Frame;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use usage::SURPRISE;

/// Handles each connection in a task of its own.
pub async fn listen<F>(host: &str, port: u16, handle: impl Fn(TcpStream) -> F + Send + 'static)
where
    F: Future<Output = ()> + Send + 'static,
{
    let listener = TcpListener::bind((host, port)).await.expect(SURPRISE);
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.expect(SURPRISE);
            tokio::spawn(handle(stream));
        }
    });
}

/// Serves DID documents, by DID.
pub async fn directory(port: u16, documents: BTreeMap<String, String>) {
    let documents = Arc::new(documents);
    listen("127.0.0.1", port, move |stream| answer(stream, Arc::clone(&documents))).await;
}

async fn answer(mut stream: TcpStream, documents: Arc<BTreeMap<String, String>>) {
    let mut request = [0; 1_024];
    while let Ok(read @ 1..) = stream.read(&mut request).await {
        let request = String::from_utf8_lossy(&request[..read]).into_owned();
        let did = request.split(' ').nth(1).and_then(|path| path.strip_prefix('/')).unwrap_or_default();
        let body = documents.get(did).map_or("{}", |it| it);
        let answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        if stream.write_all(answer.as_bytes()).await.is_err() {
            return;
        }
    }
}

/// Commits a post of 200 bytes of `filler`, and returns the event. It is about as long as a real one, which has 5 KB.
pub fn post(account: &mut Account, record_key: usize, filler: u8, rev: Tid) -> Vec<u8> {
    let record = [0x58, 200].into_iter().chain([filler; 200]).collect();
    let writes = BTreeMap::from([(format!("app.bsky.feed.post/{record_key}"), Some(record))]);
    let (key, _) = account.signer();
    let envelope = Envelope { seq: 1, did: &account.did, time: "2026-12-24T00:00:00Z" };
    let (frame, _) = account.repository.prepare(&writes, rev, &key, envelope).expect(SURPRISE);
    if let Ok(Frame::Commit(event)) = Frame::decode(&frame) {
        account.repository.take(&event);
    }
    frame
}
