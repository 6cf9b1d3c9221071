//! Finds out whether an append timed out on full disks. The log's protocol has no reply for that, so the bookies are asked.

use super::{Error, Log};
use client::Client;
use contract::Duration;
use contract::calls::Retry;
use rls::message::{BookieReply, BookieRequest, LedgerId};

/// Short, because the caller's deadline has passed.
const TIMEOUT: Duration = Duration::from_millis(500);

impl Log {
    /// Adds the names of full bookies to a timeout.
    pub(crate) async fn diagnose(&self, mut error: Error) -> Error {
        let (Error::Unknown(why) | Error::Unavailable(why), Some(bookies)) = (&mut error, &self.bookies) else {
            return error;
        };
        // No ledger precedes this one, so the greeting trims nothing.
        let start = LedgerId { log: self.territory, epoch: 0, roll: 0 };
        let retry = Retry { first: TIMEOUT, longest: TIMEOUT, deadline: Some(TIMEOUT) };
        let greet =
            |bookie: Client| async move { bookie.ask(BookieRequest::Hello { start, writes: None }, retry).await };
        let mut full = Vec::new();
        for (node, reply) in Client::new(bookies).each(greet).await {
            if matches!(reply, Ok(BookieReply::Lacks(_))) {
                full.push(node.name);
            }
        }
        if !full.is_empty() {
            *why = format!("the disk is full on {}: trim the logs or add space ({why})", full.join(", "));
        }
        error
    }
}
