//! Changes of keys as they happen, without a gap.

use super::{Client, Error};
use consensus::rcs::message::{self, Answer, Ask, Change, Keys};
use contract::Duration;

/// Changes in one reply, at most; those of one revision are never split.
const CHANGES_MAX: u64 = 1_000;
/// A member answers a watch after 2 s although nothing has changed.
const POLL_TIME: Duration = Duration::from_secs(4);

/// The changes of some keys, from one revision on. It survives the loss of members and leaders.
#[derive(Clone, Debug)]
pub struct Watch {
    client: Client,
    keys: Keys,
    from: u64,
    /// The store has had this revision.
    seen: u64,
}

impl Watch {
    pub(crate) fn new(client: Client, keys: Keys, from: u64) -> Watch {
        // The store's first revision is 1.
        Watch { client, keys, from: from.max(1), seen: 0 }
    }

    /// Waits for the next changes, in revision order, as long as it takes. Cancel safe: a dropped call loses nothing.
    ///
    /// # Errors
    /// [`Error::Compacted`] if changes that this watch has not seen are no longer stored, or if the history that it
    /// has seen was replaced. Read the keys again, and start a new watch after the revision of that read.
    pub async fn next(&mut self) -> Result<Vec<Change>, Error> {
        loop {
            let watch = message::Watch { keys: self.keys.clone(), from: self.from, limit: CHANGES_MAX };
            match self.client.request(Ask::Watch(watch), POLL_TIME, None).await {
                Ok((Answer::Changes { until, changes, .. }, _)) => {
                    if until >= self.from {
                        self.seen = until;
                    } else {
                        self.check_history().await?;
                    }
                    self.from = self.from.max(until + 1);
                    if !changes.is_empty() {
                        return Ok(changes);
                    }
                }
                Ok((answer, _)) => return Err(Error::of(answer)),
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// A store that went back answers like one that is idle, so this reads its revision.
    async fn check_history(&mut self) -> Result<(), Error> {
        let Ok(range) = self.client.read(Keys::One(b"status".as_slice().into()), 0, 1).await else { return Ok(()) };
        if range.revision < self.seen {
            return Err(Error::Compacted(range.revision));
        }
        self.seen = range.revision;
        Ok(())
    }

    /// The first revision that has not been reported. To resume after a restart, store it and pass it to
    /// [`Client::watch`].
    pub fn from(&self) -> u64 {
        self.from
    }
}
