//! Finds the records that earlier attempts of one `log append` have stored.
//!
//! All attempts share the upper half of their producer ids, the *series*. Opening the log fences the earlier attempts, so
//! what they have not stored by then will never be stored.

use crate::rls::real::{Error, Log, READ_TIMEOUT};
use contract::Blob;
use rls::message::{Action, Record, Reply};
use std::collections::VecDeque;
use std::ops::Range;

/// The number of records that are read at once.
const PAGE: u64 = 1_024;

pub(super) fn series_of(producer: u64) -> u64 {
    producer >> 32
}

/// Draws the producer id for another attempt of `series`.
pub(super) fn new_producer(log: &Log, series: u64) -> u64 {
    (series << 32) | (log.asks.random() >> 32)
}

/// The stored records of a series that have not been matched with the input yet.
pub(super) struct Earlier {
    series: u64,
    unread: Range<u64>,
    found: VecDeque<(u64, Blob)>,
}

impl Earlier {
    pub(super) fn new(series: u64, lsns: Range<u64>) -> Earlier {
        Earlier { series, unread: lsns, found: VecDeque::new() }
    }

    /// The LSN at which an earlier attempt has stored the input's next record; `None` if none came that far.
    pub(super) async fn find(&mut self, log: &Log, record: &[u8]) -> Result<Option<u64>, Error> {
        while self.found.is_empty() && !self.unread.is_empty() {
            let page = read(log, self.unread.start, PAGE).await?;
            if page.is_empty() {
                return Err(Error::Unknown(format!("LSN {} cannot be read yet", self.unread.start)));
            }
            for (stored, lsn) in page.into_iter().zip(&mut self.unread) {
                if series_of(stored.producer) == self.series {
                    self.found.push_back((lsn, stored.payload));
                }
            }
        }
        match self.found.pop_front() {
            Some((lsn, stored)) if *stored != *record => {
                Err(Error::Invalid(format!("the failed command had another record here, which is at LSN {lsn}")))
            }
            found => Ok(found.map(|(lsn, _)| lsn)),
        }
    }
}

/// Whether another program's record is at `lsn`. An owner's records have no gaps, so none of its own can follow.
pub(super) async fn is_foreign(log: &Log, series: u64, lsn: u64) -> bool {
    read(log, lsn, 1).await.is_ok_and(|page| page.first().is_some_and(|record| series_of(record.producer) != series))
}

async fn read(log: &Log, from: u64, limit: u64) -> Result<Vec<Record>, Error> {
    match log.request(Action::Read { from, limit }, READ_TIMEOUT, Some(log.deadline)).await? {
        Reply::Rows { records, .. } => Ok(records),
        Reply::Trimmed { start } => {
            Err(Error::Unknown(format!("the log was trimmed up to LSN {start}, so only its readers can tell")))
        }
        reply => Err(Error::of(reply)),
    }
}
