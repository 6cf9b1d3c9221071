//! A request that has left, and its reply on the way to the client. The charge is reported however they end.

use super::coding::{Arrived, Decoder};
use super::now;
use super::permits::Permit;
use super::vault::{Owner, Vault};
use hyper::body::{Body, Bytes, Frame, Incoming};
use outbound::billing::Quote;
use outbound::message::{Outcome, Refusal};
use outbound::reply::Reply;
use outbound::signed::Witness;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};
use tokio::sync::OwnedSemaphorePermit;

/// How long a reply is read for its usage after the client has hung up. Until then the service generates and bills.
const LINGER: Duration = Duration::from_secs(2);

/// How far a request has come.
pub(super) enum Stage {
    Unsent,
    Waiting(Box<Quote>),
    Replying(Box<Reply>),
    /// The reply passes in an unknown encoding, so nothing can be estimated from it.
    Unreadable(Box<Reply>),
}

/// Computes the charge when it is dropped, because an estimate depends on the time.
pub(super) struct Call {
    pub permit: Permit,
    pub stage: Stage,
    pub began: Instant,
    pub _room: OwnedSemaphorePermit,
}

impl Drop for Call {
    fn drop(&mut self) {
        self.permit.receipt = match &self.stage {
            Stage::Unsent => Outcome::Refused(Refusal::Unsent).into(),
            Stage::Waiting(quote) => quote.unanswered(self.began.elapsed()),
            Stage::Replying(reply) => reply.receipt_after(self.began.elapsed()),
            Stage::Unreadable(reply) => reply.receipt(),
        };
    }
}

/// Stores the secrets that a destination writes into signed content, so that clients may send them back.
pub(super) struct Notary {
    pub witness: Witness,
    pub vault: Arc<Vault>,
    pub destination: Owner,
}

impl Notary {
    fn read(&mut self, bytes: &[u8], is_last: bool) {
        let marks = self.witness.push(bytes, is_last);
        if !marks.is_empty()
            && let Err(error) = tokio::task::block_in_place(|| self.vault.add_marks(self.destination, &marks, now()))
        {
            tracing::warn!("the signed content of a reply will be refused if its client sends it back: {error}");
        }
    }
}

struct Reading {
    notary: Notary,
    body: Incoming,
    decoder: Decoder,
    call: Call,
    has_ended: bool,
}

impl Reading {
    /// The next bytes for the client, which may be none.
    fn poll_step(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Vec<u8>>> {
        let (Stage::Replying(reply) | Stage::Unreadable(reply)) = &mut self.call.stage else {
            unreachable!("a body comes after its head")
        };
        let bytes = match self.decoder.read() {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                let frame = ready!(Pin::new(&mut self.body).poll_frame(cx)).transpose().map_err(io::Error::other)?;
                let has_ended = frame.is_none() || self.body.is_end_stream();
                let bytes = frame.and_then(|frame| frame.into_data().ok()).unwrap_or_default();
                *self.decoder.input() = Arrived { bytes, has_ended };
                return Poll::Ready(Ok(Vec::new()));
            }
            bytes => bytes?,
        };
        // A reply of known length is not polled again after its last byte.
        self.has_ended = bytes.is_empty() || matches!(self.decoder, Decoder::Identity(Arrived { has_ended: true, .. }));
        self.notary.read(&bytes, self.has_ended);
        let mut passed = reply.push(&bytes);
        if self.has_ended {
            passed.extend(reply.finish());
        }
        // The status has been sent, so only an incomplete body can tell the client.
        if reply.has_unrestored_values() {
            return Poll::Ready(Err(io::Error::other("it is too large to restore: ask for less in one request")));
        }
        Poll::Ready(Ok(passed))
    }

    fn lacks_usage(&self) -> bool {
        matches!(&self.call.stage, Stage::Replying(reply) if !self.has_ended && reply.receipt().cost.is_none())
    }

    async fn read_to_usage(mut self) {
        while self.lacks_usage() && poll_fn(|cx| self.poll_step(cx)).await.is_ok() {
            // The deadline must also end a reply that never pauses.
            tokio::task::yield_now().await;
        }
    }
}

/// The body of a destination's reply; `None` after an error.
pub(super) struct ReplyBody(Option<Reading>);

impl ReplyBody {
    pub fn new(body: Incoming, decoder: Decoder, call: Call, notary: Notary) -> ReplyBody {
        ReplyBody(Some(Reading { notary, body, decoder, call, has_ended: false }))
    }
}

impl Body for ReplyBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        while let Some(reading) = self.0.as_mut().filter(|reading| !reading.has_ended) {
            let bytes = ready!(reading.poll_step(cx)).inspect_err(|error| {
                tracing::warn!("a reply was aborted: {error}");
                self.0 = None;
            })?;
            if !bytes.is_empty() {
                return Poll::Ready(Some(Ok(Frame::data(bytes.into()))));
            }
        }
        Poll::Ready(None)
    }
}

impl Drop for ReplyBody {
    fn drop(&mut self) {
        if let Some(reading) = self.0.take().filter(Reading::lacks_usage)
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            // A runtime that is stopping drops the task, which reports an estimate.
            runtime.spawn(async { tokio::time::timeout(LINGER, reading.read_to_usage()).await });
        }
    }
}
