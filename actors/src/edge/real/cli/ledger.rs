//! `stormproof edge ledger` and `stormproof edge trim` print and shorten the primary's ledger.

use super::{LedgerArgs, TrimArgs};
use crate::edge::real::status::PRIMARY;
use client::cli::{Common, Failure, UNAVAILABLE, UNKNOWN, bytes};
use client::{AskError, Client};
use contract::Duration;
use contract::calls::Retry;
use edge::cursor::{Cursor, Follow, Followed, Measure, Numbers};
use edge::ledger::REUSED_FROM;
use edge::message::{Record, Rows, Scan};
use edge::trim::{Trim, Trimmed};
use serde_json::json;
use std::process::ExitCode;

const REFUSED: u8 = 5;
const REPLACED: &str = "the ledger was replaced or restored meanwhile";
const SEE_LOGS: &str = "look for a stopped primary or a damaged ledger: stormproof cluster logs primary-0";

pub(super) async fn print(args: &LedgerArgs) -> Result<ExitCode, Failure> {
    let common = &args.common;
    let primary = connect(common)?;
    let mut left = args.limit.unwrap_or(u64::MAX);
    let (mut cursor, mut page) = match (args.after, args.from.unwrap_or(1)) {
        (Some(after), _) => follow(&primary, after, left, common).await?,
        (None, from) => {
            check_number(&primary, from, "go on with `--after LSN:ID` of the last record that you have read", common)
                .await?;
            (Cursor::START, scan(&primary, from, left, common).await?)
        }
    };
    let mut expected = args.from.or(args.after.map(|after| after.lsn + 1));
    loop {
        for (lsn, record) in &page.rows {
            if let Some(first) = expected.replace(lsn + 1).filter(|first| first < lsn && !common.is_json()) {
                eprintln!("note: LSN {first} to {} are trimmed, or lost to damage", lsn - 1);
            }
            cursor = cursor.after(*lsn, record);
            left -= 1;
            if print_row(*lsn, record, common).is_err() || left == 0 {
                return Ok(ExitCode::SUCCESS);
            }
        }
        if page.next.is_none() {
            return Ok(ExitCode::SUCCESS);
        }
        (cursor, page) = follow(&primary, cursor, left, common).await?;
    }
}

async fn follow(primary: &Client, cursor: Cursor, limit: u64, common: &Common) -> Result<(Cursor, Rows), Failure> {
    match primary.ask(Follow::new(cursor, limit), retry(common)).await {
        Ok(Followed::Rows { cursor, page, .. }) => Ok((cursor, page)),
        Ok(_) => Err(refused(REPLACED, "read it again from its start")),
        Err(error) => Err(unreadable(cursor.lsn.saturating_add(1), &error)),
    }
}

/// Refuses a bare number that may be from before the ledger went back.
async fn check_number(primary: &Client, lsn: u64, remedy: &str, common: &Common) -> Result<(), Failure> {
    if lsn <= 1 {
        return Ok(());
    }
    match primary.ask(Measure, retry(common)).await.map_err(|error| unreadable(lsn, &error))? {
        Numbers { reused_from: Some(first), .. } if lsn > first => Err(refused(
            &format!("the ledger has lost records, so the numbers from {first} on may stand for others than before"),
            &format!(
                "{remedy}. Once no reader has an old number, remove the files {REUSED_FROM}* of the primary's disk"
            ),
        )),
        Numbers { next, .. } if lsn > next => Err(refused(
            &format!("the ledger ends before LSN {next}"),
            &format!("if it went further before, it was replaced or restored: {remedy}"),
        )),
        _ => Ok(()),
    }
}

pub(super) async fn trim(args: &TrimArgs) -> Result<ExitCode, Failure> {
    let TrimArgs { before: (before, id), force, common } = args;
    let primary = connect(common)?;
    let Some((lsn, record)) = scan(&primary, *before, 1, common).await?.rows.pop() else {
        let remedy = "name the first record to keep, as `stormproof edge ledger` numbers it";
        return Err(refused(&format!("the ledger ends before LSN {before}"), remedy));
    };
    if id.is_none() {
        check_number(&primary, *before, "name the first record to keep as `--before LSN:ID`", common).await?;
    }
    let mut trim = Trim::new(id.map_or(Cursor::new(lsn, record.id, None), |id| Cursor::new(*before, id, None)));
    trim.is_forced = *force;
    let mut progress = None;
    let outcome = loop {
        match primary.ask(trim, retry(common)).await {
            Ok(Trimmed::Unfinished(first)) => progress = Some(first),
            outcome => break outcome,
        }
    };
    let mut failure = match outcome {
        Ok(Trimmed::BeginsAt(first)) => {
            let _ = common.print(format!("the ledger begins at LSN {first}").as_bytes(), &json!({ "first": first }));
            return Ok(ExitCode::SUCCESS);
        }
        Ok(Trimmed::IntakeIsAt(at)) => refused(
            &format!("the intake has confirmed only {at} records to this primary"),
            "wait for the intake, or trim less; with --force, the graph never gets the others",
        ),
        Ok(Trimmed::HoldsEvidence) => refused(
            "the ledger has the evidence of the outbound gateway, which `outbound show` and the reports read",
            "take a backup if you need that evidence, and then add --force",
        ),
        Ok(Trimmed::NoSpace) => {
            refused("the primary's disk is too full to finish the trim", "free 8 MiB, and repeat it")
        }
        Ok(_) => refused(REPLACED, "check the LSN again"),
        Err(error) => Failure {
            code: if progress.is_some() || matches!(error, AskError::Unanswered(_) | AskError::Unreadable(_)) {
                UNKNOWN
            } else {
                UNAVAILABLE
            },
            error: format!("the primary has not confirmed the trim: {error}"),
            remedy: "repeat the command, which is safe".to_owned(),
        },
    };
    if let Some(first) = progress {
        failure.error = format!("the records before LSN {first} were deleted, but {}", failure.error);
    }
    Err(failure)
}

fn print_row(lsn: u64, record: &Record, common: &Common) -> std::io::Result<()> {
    let id = format!("{:016x}", record.id);
    let mut object = json!({ "lsn": lsn, "id": id, "taken_at_ms": record.taken_at.0 / 1_000_000 });
    bytes(&mut object, "record", &record.payload);
    // Escapes keep a binary record on its line, and away from the terminal.
    let text = match std::str::from_utf8(&record.payload) {
        Ok(text) if !text.contains(char::is_control) => format!("{lsn} {id} {text}"),
        _ => format!("{lsn} {id} {}", record.payload.escape_ascii()),
    };
    common.print(text.as_bytes(), &object)
}

async fn scan(primary: &Client, from: u64, limit: u64, common: &Common) -> Result<Rows, Failure> {
    primary.ask(Scan { from, limit }, retry(common)).await.map_err(|error| unreadable(from, &error))
}

fn connect(common: &Common) -> Result<Client, Failure> {
    Ok(Client::new(&common.read_cluster()?.role(PRIMARY)?))
}

fn retry(common: &Common) -> Retry {
    Retry { first: Duration::from_millis(500), longest: Duration::from_secs(2), deadline: Some(common.deadline()) }
}

fn unreadable(lsn: u64, error: &AskError) -> Failure {
    Failure { code: UNAVAILABLE, error: format!("cannot read from LSN {lsn} on: {error}"), remedy: SEE_LOGS.to_owned() }
}

fn refused(error: &str, remedy: &str) -> Failure {
    Failure { code: REFUSED, error: error.to_owned(), remedy: remedy.to_owned() }
}
