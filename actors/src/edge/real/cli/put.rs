//! `stormproof edge put`: hands in arguments or lines, many at a time, and prints their ids in order.

use super::{PutArgs, connect};
use crate::edge::real::{Client, Error};
use client::cli::{Failure, Input, RetryToken, UNAVAILABLE, UNKNOWN};
use serde_json::json;
use std::collections::VecDeque;
use std::process::ExitCode;
use tokio::task::JoinHandle;

/// Records that are handed in at the same time.
const WINDOW: usize = 64;
/// The longest line: no edge accepts longer records.
const LINE_MAX: usize = 65_536;
/// No edge can be set to refuse a record of this length.
const ALWAYS_FITS: usize = 1_024;

/// A record that waits for its confirmation.
struct InFlight {
    line: u64,
    id: u64,
    bytes: usize,
    token: RetryToken,
    /// The outcome, and whether the record has reached no edge.
    outcome: JoinHandle<(Result<(), Error>, bool)>,
}

pub(super) async fn run(args: &PutArgs) -> Result<ExitCode, Failure> {
    let client = connect(&args.common)?;
    let mut input = Input::read(&args.records, WINDOW, LINE_MAX, args.common.is_json());
    let mut in_flight: VecDeque<InFlight> = VecDeque::new();
    let mut next_id = client.edges.random();
    let mut retry = args.retry;
    let mut longest_accepted = ALWAYS_FITS;
    loop {
        // Nothing follows a record that may be too long, so that its refusal leaves no gap.
        let has_room = in_flight.len() < WINDOW && in_flight.back().is_none_or(|last| last.bytes <= longest_accepted);
        if has_room && let Some((line, record)) = input.next(in_flight.is_empty()).await {
            if let Some(token) = retry.take() {
                (next_id, _) = token.open(&record)?;
            }
            in_flight.push_back(send(client.clone(), line, next_id, record));
            next_id = next_id.wrapping_add(1);
            continue;
        }
        let Some(InFlight { line, id, bytes, token, outcome }) = in_flight.pop_front() else {
            // The earlier attempt may have come further than this one.
            return Ok(input.finish(retry.or(args.retry.map(|_| RetryToken::unchecked(next_id, 0)))));
        };
        // The tasks are never cancelled, so an error is a panic.
        let (result, is_unsent) = outcome.await.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
        if let Err(error) = result {
            let others_may_be_stored = args.retry.is_some() || any_was_sent(in_flight).await;
            let (code, remedy, token) = match error {
                Error::TooLong { .. } if others_may_be_stored => {
                    (5, "shorten it, or raise `record_bytes_max`", Some(RetryToken::unchecked(id, 0)))
                }
                Error::TooLong { .. } => (5, "split it, or raise `record_bytes_max`", None),
                Error::Unconfirmed { .. } if is_unsent && !others_may_be_stored => {
                    (UNAVAILABLE, "look at the edges: stormproof edge status", Some(token))
                }
                Error::Unconfirmed { .. } => {
                    (UNKNOWN, "it and the records after it may still be accepted", Some(token))
                }
            };
            return Ok(input.fail(line, Failure { code, error: error.to_string(), remedy: remedy.to_owned() }, token));
        }
        input.stored(line);
        longest_accepted = longest_accepted.max(bytes);
        let id = format!("{id:016x}");
        // Records are handed in even if nobody reads their ids.
        let _ = args.common.print(id.as_bytes(), &json!({ "id": id }));
    }
}

fn send(client: Client, line: u64, id: u64, record: Vec<u8>) -> InFlight {
    let bytes = record.len();
    let token = RetryToken::new(id, 0, &record);
    let outcome = tokio::spawn(async move {
        let mut is_unsent = false;
        (client.offer(id, record.into(), &mut is_unsent).await, is_unsent)
    });
    InFlight { line, id, bytes, token, outcome }
}

async fn any_was_sent(records: VecDeque<InFlight>) -> bool {
    for record in records {
        if !matches!(record.outcome.await, Ok((_, true))) {
            return true;
        }
    }
    false
}
