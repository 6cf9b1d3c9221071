//! Requests and replies that fit into no message: the protocol of [`consensus::rcs::bulk`], for async callers.

use super::{Client, member, retry};
use client::AskError;
use consensus::rcs::bulk::{Progress, Reply, Request, Transfer};
use contract::Duration;
use contract::codec::{BODY_MAX, CodecError};
use tokio::time::Instant;

impl Client {
    /// Sends a request and fetches its reply. Also returns how often a member may have received all of it.
    pub(crate) async fn bulk(
        &self,
        request: &Request,
        poll_time: Duration,
        deadline: Option<Duration>,
    ) -> Result<(Reply, u32), AskError> {
        let unsendable = |error: CodecError| AskError::Unsendable(error.to_string());
        let mut transfer = Transfer::new(self.asks.random(), request, BODY_MAX / 2).map_err(unsendable)?;
        let began = Instant::now();
        let mut attempts = 0;
        loop {
            let left = deadline.map(|deadline| deadline.saturating_sub(began.elapsed()));
            let step = async {
                let mut asking = self.asks.open(transfer.step(), retry(left)).await?.patient(poll_time);
                loop {
                    match asking.next().await? {
                        Progress::Retry { leader } => asking.elsewhere(leader.map(member).as_deref()),
                        progress => return Ok((progress, asking.attempts())),
                    }
                }
            };
            let (progress, sent) = step.await.map_err(|error| match error {
                // An earlier step may have had an effect.
                AskError::Unreached(tried) if attempts > 0 => AskError::Unanswered(tried),
                AskError::Refused(why) if attempts > 0 => AskError::Unreadable(why),
                error => error,
            })?;
            attempts += if transfer.completes_request() { sent } else { 0 };
            if let Some(reply) = transfer.hear(progress).map_err(unsendable)? {
                return Ok((reply, attempts));
            }
        }
    }
}
