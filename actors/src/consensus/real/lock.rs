//! Locks: one holder at a time, with a fencing token.
//!
//! The lock is a key that its holder creates under a lease, as in [`consensus::rcs::schema::election`].
//!
//! A client of etcd queues for the lock `NAME` with the key `NAME/LEASE`. Each kind of holder waits for the older keys of
//! the other kind, so they exclude each other. The etcd server does the waiting for its clients.

use super::{Client, Error, Keys, Lease, Row, Transaction};
use consensus::rcs::message::{Answer, Operation};
use consensus::rcs::schema::Invalid;
use consensus::rcs::schema::election::{self, Guard, Standing};
use consensus::rcs::schema::keys;
use contract::Duration;
use std::time::UNIX_EPOCH;

/// Keys in one read of the queue of etcd clients.
const QUEUE_PAGE: u64 = 64;
/// The date of a restore may be rounded down to a second, and clocks differ a little.
const DATE_MARGIN: Duration = Duration::from_secs(2);

/// A lock that this program holds until it drops this value, dies, or is cut off from the service for too long.
///
/// A program can be paused between [`Lock::is_held`] and what it does next. Send [`Lock::token`] along with every request
/// to what the lock protects, and let it refuse tokens lower than the highest that it has seen.
#[derive(Debug)]
pub struct Lock {
    pub(crate) lease: Lease,
    name: String,
    token: u64,
}

impl Client {
    /// Waits until nobody else holds the lock `name`, and takes it. `holder` says who has it. If the holder dies, the
    /// lock is free after `ttl`. It is also not free until `ttl` has passed since a restore, which may have lost a holder.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn lock(&self, name: &str, holder: &str, ttl: Duration) -> Result<Lock, Error> {
        let key = keys::election(name)?;
        loop {
            let lease = self.lease(ttl).await?;
            // The lease ends while this waits if the service is away for too long.
            let taken = loop {
                match self.stand(name, holder, lease.number()).await {
                    Ok((Standing::Won { token }, _)) => break Some(token),
                    Ok((Standing::Lost(_), revision)) => {
                        match self.watch(Keys::One(key.clone()), revision + 1).next().await {
                            Ok(_) | Err(Error::Compacted(_)) => {}
                            Err(error) => return Err(error),
                        }
                    }
                    Err(Error::LeaseEnded) => break None,
                    Err(error) => return Err(error),
                }
            };
            if let Some(token) = taken
                && self.outwait_other_holders(name, token, ttl).await?
            {
                return Ok(Lock { lease, name: name.to_owned(), token });
            }
        }
    }

    /// Waits for holders that a restore has lost, and for the etcd clients that asked for the lock before `token`. Returns
    /// whether that token still holds it.
    async fn outwait_other_holders(&self, name: &str, token: u64, ttl: Duration) -> Result<bool, Error> {
        let queue = Keys::Prefix(format!("{name}/").into_bytes().into());
        let is_queued = |row: &Row| queued_for(&row.key, row.lease) == Some(name);
        let mut unread = Some(queue.clone());
        let mut has_waited = outwait_lost_holders(token, ttl).await;
        while let Some(keys) = unread {
            let page = self.read(keys, 0, QUEUE_PAGE).await?;
            for row in page.rows.iter().filter(|row| is_queued(row)) {
                has_waited |= self.outwait(&row.key, token).await?;
            }
            // Ordinary keys block etcd's locks for good, so a prefix that is full of them is no queue.
            let goes_on = page.more && page.rows.iter().any(|row| row.lease > 0);
            unread = page.rows.last().filter(|_| goes_on).map(|last| queue.after(&last.key));
        }
        Ok(!has_waited || self.get(&*keys::election(name)?).await?.is_some_and(|row| row.created == token))
    }

    /// Waits while `key` has a lease and is older than `revision`. Returns whether it had to wait.
    pub(crate) async fn outwait(&self, key: &[u8], revision: u64) -> Result<bool, Error> {
        let mut has_waited = false;
        loop {
            let found = self.read(Keys::One(key.into()), 0, 0).await?;
            if !found.rows.iter().any(|row| row.lease > 0 && row.created < revision) {
                return Ok(has_waited);
            }
            has_waited = true;
            match self.watch(Keys::One(key.into()), found.revision + 1).next().await {
                Ok(_) | Err(Error::Compacted(_)) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Tries to take the lock once; also returns the revision as of which the reply is true.
    async fn stand(&self, name: &str, holder: &str, lease: u64) -> Result<(Standing, u64), Error> {
        let written = self.write(Operation::Transact(election::stand(name, holder, lease)?), self.deadline).await?;
        let revision = written.revision;
        let answer = Answer::Done { revision, done: written.done };
        Ok((election::standing(&answer)?, revision))
    }
}

/// A restore forgets the leases granted since the backup, but their holders trust them until they expire. Their time to
/// live is lost too, so the caller's stands in for it. Returns whether it had to wait.
pub(crate) async fn outwait_lost_holders(token: u64, ttl: Duration) -> bool {
    let Some(wait) = wait_after_restore(token, ttl) else { return false };
    tokio::time::sleep(wait).await;
    true
}

/// What is left of `ttl` since the latest restore, which has raised all revisions to its date in microseconds.
pub(crate) fn wait_after_restore(token: u64, ttl: Duration) -> Option<Duration> {
    let span = ttl.saturating_add(DATE_MARGIN);
    let left = Duration::from_micros(token).saturating_add(span).checked_sub(UNIX_EPOCH.elapsed().ok()?)?;
    // A date far in the future comes from a wrong clock, and would delay every lock until then.
    (left <= span.saturating_mul(2)).then_some(left.min(span))
}

/// The name of the lock, if this is the key with which an etcd client queues for it.
pub(crate) fn queued_for(key: &[u8], lease: u64) -> Option<&str> {
    let (name, id) = std::str::from_utf8(key).ok()?.rsplit_once('/')?;
    (lease > 0 && u64::from_str_radix(id, 16) == Ok(lease)).then_some(name)
}

impl Lock {
    /// The fencing token. Each holder's is higher than that of the one before.
    pub fn token(&self) -> u64 {
        self.token
    }

    /// Whether it is certainly held. Check right before acting, not after a wait.
    pub fn is_held(&self) -> bool {
        self.lease.is_held()
    }

    /// Waits until it may no longer be held.
    pub async fn lost(&self) {
        self.lease.lost().await;
    }

    /// Adds a condition to `transaction`: it changes nothing once the lock has another holder.
    ///
    /// # Errors
    /// Never for a lock that was taken.
    pub fn guard(&self, transaction: Transaction) -> Result<Transaction, Error> {
        Ok(Guard::new(&self.name, self.token)?.over(transaction))
    }

    /// Releases it and waits until others can take it. Dropping the lock does the same in the background.
    ///
    /// # Errors
    /// If it is unknown whether it is released. It is when the time to live is over.
    pub async fn release(self) -> Result<(), Error> {
        self.lease.end().await
    }
}

impl From<Invalid> for Error {
    fn from(Invalid(why): Invalid) -> Error {
        Error::Invalid(why)
    }
}
