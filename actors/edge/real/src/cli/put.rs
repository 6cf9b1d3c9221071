//! `stormproof edge put`: hands in arguments or lines, many at a time, and prints their ids in order.

use super::{PutArgs, connect};
use crate::Error;
use client::cli::Failure;
use serde_json::json;
use std::collections::VecDeque;
use std::io;
use std::process::ExitCode;
use tokio::sync::mpsc::Receiver;

/// Records that are handed in at the same time.
const WINDOW: usize = 64;
/// The longest line: no edge accepts longer records.
const LINE_MAX: usize = 65_536;

pub(super) async fn run(args: &PutArgs) -> Result<ExitCode, Failure> {
    let client = connect(&args.common)?;
    let mut records = args.records.read(WINDOW, LINE_MAX, args.common.is_json());
    let mut in_flight = VecDeque::new();
    let mut number = 0_usize;
    let mut failed = None;
    loop {
        // After a failure, only what is on its way is waited for.
        let next =
            if failed.is_none() && in_flight.len() < WINDOW { next(&mut records, &in_flight).await } else { None };
        match next {
            Some(Ok(record)) => {
                let client = client.clone();
                in_flight.push_back(tokio::spawn(async move { client.put(record).await }));
                continue;
            }
            Some(Err(error)) => {
                failed = Some(Failure { code: 2, error: error.to_string(), remedy: String::new() });
            }
            None => {}
        }
        let Some(first) = in_flight.pop_front() else { break };
        number += 1;
        match first.await {
            Ok(Ok(id)) => {
                let id = format!("{id:016x}");
                // Records are handed in even if nobody reads their ids.
                let _ = args.common.print(id.as_bytes(), &json!({ "id": id }));
            }
            Ok(Err(error)) => failed = failed.or_else(|| Some(failure(number, &error))),
            Err(error) => {
                failed = failed.or_else(|| Some(Failure { code: 1, error: error.to_string(), remedy: String::new() }));
            }
        }
    }
    failed.map_or(Ok(ExitCode::SUCCESS), Err)
}

/// The next record to hand in. `None` at the end of the input, or if none is there yet and others wait for their replies.
async fn next<T>(records: &mut Receiver<io::Result<Vec<u8>>>, in_flight: &VecDeque<T>) -> Option<io::Result<Vec<u8>>> {
    if in_flight.is_empty() { records.recv().await } else { records.try_recv().ok() }
}

fn failure(number: usize, error: &Error) -> Failure {
    let (code, remedy) = match error {
        Error::Unconfirmed { id, .. } => (
            3,
            format!(
                "it may have been accepted: stormproof edge status {id:016x}\n  the records after it may be missing, too"
            ),
        ),
        Error::TooLong { .. } => (5, "split it; the records after it may be missing, too".to_owned()),
    };
    Failure { code, error: format!("record {number}: {error}"), remedy }
}
