//! Carries out the steps of a consumer's [`Session`] on its WebSocket.

use super::feed::{RETRY, SharedFeed};
use atproto::front::{End, Session, Step};
use client::Client;
use contract::Blob;
use futures_util::{FutureExt, SinkExt, StreamExt};
use hyper::body::Bytes;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_websockets::{CloseCode, Message, WebSocketStream};

/// A quiet consumer is asked for a sign of life after this time.
const PING: Duration = Duration::from_secs(30);
/// So many signs of life may be missing.
const MISSING: u32 = 4;
/// How long a consumer may take to read one event.
const WRITE: Duration = Duration::from_secs(30);

type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// A consumer.
pub(super) struct Consumer {
    feed: Arc<SharedFeed>,
    relay: Client,
    archive: Option<Client>,
    session: Session,
}

impl Consumer {
    pub(super) fn new(feed: Arc<SharedFeed>, relay: Client, archive: Option<Client>, cursor: Option<u64>) -> Consumer {
        let session = Session::new(cursor, archive.is_some(), &feed.news().borrow());
        Consumer { feed, relay, archive, session }
    }

    /// Sends events until the consumer or the relay ends it.
    pub(super) async fn serve(mut self, mut socket: Socket) {
        while self.step(&mut socket).await.is_some() {}
        let _ = timeout(WRITE, socket.close()).await;
    }

    /// `None` when the connection has ended.
    async fn step(&mut self, socket: &mut Socket) -> Option<()> {
        let mut news = self.feed.news();
        let step = self.session.step(&news.borrow_and_update());
        match step {
            Step::Send(events) => send(socket, events).await?,
            Step::AskRelay(request) => self.session.on_relay(self.relay.ask(request, RETRY).await.ok()),
            Step::AskArchive(request) => self.session.on_archive(self.archive.as_ref()?.ask(request, RETRY).await.ok()),
            Step::Wait => wait(&mut news, socket).await?,
            Step::Pause(pause) => sleep(pause).await,
            Step::Close(End::Refused(why)) => return end(socket, CloseCode::POLICY_VIOLATION, why).await,
            Step::Close(End::Failed(why)) => return end(socket, CloseCode::INTERNAL_SERVER_ERROR, why).await,
        }
        // The consumer's messages count only as a sign of life.
        match socket.next().now_or_never() {
            Some(None | Some(Err(_))) => None,
            _ => Some(()),
        }
    }
}

/// Waits for new events, as long as the consumer is there.
async fn wait<T>(news: &mut watch::Receiver<T>, socket: &mut Socket) -> Option<()> {
    let mut missing = 0;
    loop {
        tokio::select! {
            changed = news.changed() => return changed.ok(),
            heard = socket.next() => match heard {
                Some(Ok(_)) => missing = 0,
                _ => return None,
            },
            () = sleep(PING) => {
                missing += 1;
                if missing > MISSING {
                    return None;
                }
                timeout(WRITE, socket.send(Message::ping(""))).await.ok()?.ok()?;
            }
        }
    }
}

/// Lets all sockets send an event without a copy.
struct Shared(Blob);

impl AsRef<[u8]> for Shared {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

async fn send(socket: &mut Socket, events: Vec<Blob>) -> Option<()> {
    for event in events {
        timeout(WRITE, socket.feed(Message::binary(Bytes::from_owner(Shared(event))))).await.ok()?.ok()?;
    }
    timeout(WRITE, socket.flush()).await.ok()?.ok()
}

async fn end(socket: &mut Socket, code: CloseCode, reason: &str) -> Option<()> {
    let _ = timeout(WRITE, socket.send(Message::close(Some(code), reason))).await;
    None
}
