//! Reads a server's stream in replies that fit into a message between nodes.

use super::upstream::Upstream;
use atproto::message::Batch;
use atproto::stream::parts;
use atproto::wire::Frame;
use atproto::wire::frame::Notice;
use contract::Blob;
use futures_util::FutureExt;
use std::time::Duration;
use tokio::time::timeout;

/// Messages in one reply.
const BATCH: usize = 200;
/// A reply ends after so many bytes, because the replies of all servers share one link.
const BATCH_BYTES: usize = 96 * 1024;
/// Larger events are split.
const REPLY_BYTES: usize = 256 * 1024;
/// A reader gets a reply after this time, even if nothing has happened.
const KEEP_ALIVE: Duration = Duration::from_secs(3);

/// A connection, and its place in the stream.
pub(crate) struct Batches {
    upstream: Upstream,
    /// The last event that was sent whole.
    cursor: u64,
    /// Messages that were read but not sent whole, each with the cursor after it.
    unsent: Vec<(u64, Blob)>,
    /// Why the connection has ended.
    ended: Option<String>,
}

impl Batches {
    pub(crate) fn new(upstream: Upstream, cursor: u64) -> Batches {
        Batches { upstream, cursor, unsent: Vec::new(), ended: None }
    }

    /// Whether the connection can serve a request with this cursor.
    pub(crate) fn is_at(&self, asked: u64) -> bool {
        self.cursor == parts::plain(asked)
    }

    /// Why the connection has ended, once everything from it is sent.
    pub(crate) fn end(&mut self) -> Option<String> {
        self.ended.take_if(|_| self.unsent.is_empty())
    }

    /// Waits for a message, and returns what has come with it; `None` if the connection ends first.
    pub(crate) async fn next(&mut self, asked: u64) -> Option<Batch> {
        if self.unsent.is_empty() {
            self.read().await;
        }
        if self.unsent.is_empty() && self.ended.is_some() {
            return None;
        }
        let batch = parts::page(asked, self.unsent.iter().cloned(), REPLY_BYTES);
        if batch.cursor == parts::plain(batch.cursor) {
            self.cursor = batch.cursor;
            self.unsent = self.unsent.split_off(batch.messages.len());
        }
        Some(batch)
    }

    async fn read(&mut self) {
        let mut cursor = self.cursor;
        let mut bytes = 0;
        let mut next = timeout(KEEP_ALIVE, self.upstream.next()).await.ok();
        while let Some(read) = next {
            let payload = match read {
                Ok(payload) => payload,
                Err(error) => {
                    if error.is_frame_too_long() {
                        self.unsent.push((cursor + 1, skipped(&error.to_string())));
                    }
                    self.ended = Some(error.to_string());
                    return;
                }
            };
            let frame = Frame::decode(&payload);
            cursor = frame.as_ref().ok().and_then(Frame::seq).unwrap_or(cursor);
            self.unsent
                .push((cursor, frame.map_or_else(|error| skipped(&error.to_string()), |_| Blob::from(&*payload))));
            bytes += payload.len();
            let is_full = self.unsent.len() >= BATCH || bytes >= BATCH_BYTES;
            next = if is_full { None } else { self.upstream.next().now_or_never() };
        }
    }
}

/// Takes the place of a frame that the protocol does not allow.
fn skipped(why: &str) -> Blob {
    let why: String = why.chars().take(200).collect();
    Frame::Info(Notice { name: parts::SKIPPED, message: Some(&why) }).encode().into()
}
