//! Streams HTTP responses to the relay and the archive. Each download keeps one chunk, and reads on when the next is requested.

use super::admission::wall;
use super::body::Body;
use super::http::{Http, Opened};
use super::servers::Done;
use atproto::identity::syntax::Datetime;
use atproto::message::Subscribe;
use atproto::repair::{Chunk, ChunkRequest};
use component::{ReplyMessage, RequestMessage};
use host::ProcessHandle;
use hyper::Response;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::{Instant, timeout, timeout_at};

/// Downloads at a time. Further requests are dropped, and come again.
const DOWNLOADS_MAX: usize = 1_024;
/// How long a chunk may take to fill.
const FILL: Duration = Duration::from_secs(2);
/// Requests are repeated after about twice this time.
const SLOW: Duration = Duration::from_millis(500);
/// How long a download waits for the next request.
const IDLE: Duration = Duration::from_secs(15);
/// How long a download that has ended waits for a copy of its last request.
const LINGER: Duration = Duration::from_secs(4);

/// The running downloads, by connection.
#[derive(Default)]
pub(crate) struct Downloads(BTreeMap<u64, Sender<RequestMessage<Subscribe>>>);

impl Downloads {
    pub(crate) fn serve(&mut self, asked: RequestMessage<Subscribe>, http: &Http, mailbox: &ProcessHandle) {
        self.0.retain(|_, download| !download.is_closed());
        let connection = asked.question.connection;
        if !self.0.contains_key(&connection) && self.0.len() < DOWNLOADS_MAX {
            let (sender, requests) = channel(1);
            tokio::spawn(run(requests, http.clone(), mailbox.clone()));
            self.0.insert(connection, sender);
        }
        if let Some(download) = self.0.get(&connection) {
            drop(download.try_send(asked));
        }
    }
}

async fn run(mut requests: Receiver<RequestMessage<Subscribe>>, http: Http, mailbox: ProcessHandle) {
    let mut download = Download::default();
    let mut last: Option<ReplyMessage<Subscribe>> = None;
    let mut idle = IDLE;
    while let Ok(Some(asked)) = timeout(idle, requests.recv()).await {
        // A late copy of an earlier request has had its reply.
        let Some(request) = ChunkRequest::of(&asked.question).filter(|it| it.offset >= download.offset) else {
            continue;
        };
        // The reply to a repeated request is usually ignored, so it must not be the one that ends the download.
        if let Some(last) = last.as_ref().filter(|last| last.id == asked.id) {
            mailbox.put(Done::Answered(asked.reply_to, last.clone()));
            continue;
        }
        let began = Instant::now();
        let chunk = download.chunk(request, &http).await.unwrap_or_else(|error| Chunk::Failed(format!("{error:#}")));
        let has_more = matches!(chunk, Chunk::Body { status: 200, is_last: false, .. });
        let reply = last.insert(ReplyMessage { id: asked.id, answer: chunk.into() });
        mailbox.put(Done::Answered(asked.reply_to, reply.clone()));
        // A copy of a slow request may be on its way, and would start the download again.
        if !has_more && began.elapsed() < SLOW {
            return;
        }
        idle = if has_more { IDLE } else { LINGER };
    }
}

#[derive(Default)]
struct Download {
    response: Option<Response<Body>>,
    /// The body from `offset` on, as far as it was read.
    buffer: Vec<u8>,
    offset: usize,
}

impl Download {
    async fn chunk(&mut self, request: ChunkRequest<'_>, http: &Http) -> anyhow::Result<Chunk> {
        anyhow::ensure!(request.offset <= self.offset + self.buffer.len(), "the download was interrupted");
        self.buffer.drain(..request.offset - self.offset);
        self.offset = request.offset;
        let response = match &mut self.response {
            Some(response) => response,
            None => match http.download(request.url).await? {
                Opened::Response(response) => self.response.insert(*response),
                Opened::Paused(pause) => return Ok(Chunk::RateLimited(pause)),
            },
        };
        let deadline = Instant::now() + FILL;
        let mut is_last = false;
        while !is_last && self.buffer.len() < request.bytes_max {
            let Ok(next) = timeout_at(deadline, response.body_mut().next()).await else { break };
            match next? {
                Some(bytes) => self.buffer.extend_from_slice(&bytes),
                None => is_last = true,
            }
        }
        let date = Datetime::new(wall()).map_or_default(|now| now.to_string());
        let bytes = self.buffer[..self.buffer.len().min(request.bytes_max)].into();
        Ok(Chunk::Body { status: response.status().as_u16(), date, bytes, is_last })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::atproto::real::dial::{Dialer, Reach};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    /// Downloads ten bytes in chunks of three, from a server that redirects once and announces `length`.
    async fn download(length: usize) -> anyhow::Result<Vec<u8>> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = format!("#get/1 3 http://{}/", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let redirect = "302 Found\r\nlocation: /moved\r\nconnection: close\r\n\r\n".to_owned();
            for response in [redirect, format!("200 OK\r\ncontent-length: {length}\r\n\r\n0123456789")] {
                let (mut stream, _) = listener.accept().await.unwrap();
                assert!(stream.read(&mut [0; 1_000]).await.unwrap() > 0);
                stream.write_all(format!("HTTP/1.1 {response}").as_bytes()).await.unwrap();
            }
        });
        let http = Http::new(Dialer::new(Reach::Everywhere).unwrap());
        let (mut download, mut body) = (Download::default(), Vec::new());
        loop {
            let request = Subscribe { server: server.clone(), connection: 1, cursor: Some(body.len() as u64) };
            let chunk = download.chunk(ChunkRequest::of(&request).unwrap(), &http).await?;
            let Chunk::Body { bytes, is_last, .. } = chunk else { panic!("{chunk:?}") };
            assert!(bytes.len() <= 3);
            body.extend_from_slice(&bytes);
            if is_last {
                return Ok(body);
            }
        }
    }

    #[tokio::test]
    async fn a_response_arrives_in_chunks_and_fails_if_it_is_cut_off() {
        assert_eq!(download(10).await.unwrap(), b"0123456789");
        assert!(download(11).await.is_err());
    }
}
