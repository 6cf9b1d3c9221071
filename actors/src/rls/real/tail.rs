//! A log from one LSN on, record by record, as it grows.

use super::{Entry, Error, Log, READ_TIMEOUT};
use contract::Duration;
use rls::message::{Action, Reply};

/// Records in one answer, at most.
const PAGE: u64 = 1_000;

/// The records of a log from one LSN on. It goes on when the log moves to another process.
#[derive(Clone, Debug)]
pub struct Tail {
    log: Log,
    next: u64,
    epoch: Option<u64>,
}

impl Tail {
    pub(crate) fn new(log: Log, from: u64) -> Tail {
        Tail { log, next: from.max(1), epoch: None }
    }

    /// The same tail, for a position that was stored together with this [`Tail::epoch`].
    #[must_use]
    pub fn since(self, epoch: u64) -> Tail {
        Tail { epoch: Some(epoch), ..self }
    }

    /// Waits for the next records, as long as it takes. Cancel safe: a dropped call loses nothing.
    ///
    /// # Errors
    /// [`Error::Trimmed`] if records that were not returned yet are gone. Go on with [`Log::tail`] from there.
    /// [`Error::Replaced`] if a backup was restored. Records that were returned may be gone, so start over.
    /// [`Error::Invalid`] if the log was restored earlier, and the position needs [`Tail::since`].
    pub async fn next(&mut self) -> Result<Vec<Entry>, Error> {
        loop {
            let entries = self.page(PAGE, None).await?;
            if !entries.is_empty() {
                return Ok(entries);
            }
        }
    }

    /// Returns up to `limit` records; none if none come for a while.
    pub(crate) async fn page(&mut self, limit: u64, deadline: Option<Duration>) -> Result<Vec<Entry>, Error> {
        if self.epoch.is_none() {
            self.epoch = Some(self.log.first_epoch(self.next, deadline).await?);
        }
        let reply = self.log.request(Action::Read { from: self.next, limit }, READ_TIMEOUT, deadline).await?;
        self.epoch = Some(self.log.epoch_since(self.epoch, deadline).await?);
        match reply {
            Reply::Rows { from, records } if from == self.next => {
                self.next += records.len() as u64;
                Ok((from..).zip(records).map(|(lsn, record)| Entry { lsn, payload: record.payload }).collect())
            }
            reply => Err(Error::of(reply)),
        }
    }

    /// The LSN of the next record. To resume after a restart, store it with the [`Tail::epoch`].
    pub fn position(&self) -> u64 {
        self.next
    }

    /// The log's epoch at the last read. Store it with the position and pass it to [`Tail::since`], which tells whether
    /// a restore has happened while your program was down.
    pub fn epoch(&self) -> Option<u64> {
        self.epoch
    }
}
