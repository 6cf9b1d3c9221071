//! Leases that are kept alive in the background.
//!
//! How long a holder can trust its lease is decided by [`consensus::rcs::lease::Lease`].

use super::{Client, Error, NO_DATE, Written, now};
use consensus::planted::Planted;
use consensus::rcs::lease;
use consensus::rcs::message::{Answer, Done, Operation};
use contract::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// By how much two clocks may differ in rate, in millionths: the default of the members' `drift_ppm`.
const DRIFT_PPM: u64 = 50_000;
/// Wait before a failed renewal is repeated.
const PAUSE: Duration = Duration::from_millis(50);

/// A lease that is renewed until this value is dropped. The service then deletes the keys that were written under it.
#[derive(Debug)]
pub struct Lease {
    client: Client,
    /// `None` once the service has ended it.
    held: watch::Receiver<Option<lease::Lease>>,
    number: u64,
    renewals: JoinHandle<()>,
    runtime: Handle,
    /// The service has confirmed its end.
    ended: bool,
}

impl Client {
    /// Takes a lease that outlives this program by at most `ttl`.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn lease(&self, ttl: Duration) -> Result<Lease, Error> {
        let sent = now();
        let ttl_ms = u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX);
        let (number, ttl_ms) = match self.write(Operation::Grant { ttl_ms }, self.deadline).await? {
            Written { done: Done::Granted { lease, ttl_ms }, .. } => (lease, ttl_ms),
            Written { revision, done } => return Err(Error::of(Answer::Done { revision, done })),
        };
        let lease = lease::Lease::granted(number, ttl_ms, sent, NO_DATE, DRIFT_PPM, Planted::default());
        let (sender, held) = watch::channel(Some(lease));
        let renewals = tokio::spawn(renew(self.clone(), lease, Duration::from_millis(ttl_ms), sender));
        Ok(Lease { client: self.clone(), held, number, renewals, runtime: Handle::current(), ended: false })
    }
}

/// Renews the lease until the service or the clock has ended it.
async fn renew(client: Client, mut lease: lease::Lease, ttl: Duration, held: watch::Sender<Option<lease::Lease>>) {
    while lease.is_held(now(), NO_DATE) {
        tokio::time::sleep(lease.renew_at().since(now())).await;
        let sent = now();
        match client.write(Operation::Renew { lease: lease.number }, ttl / 3).await {
            Ok(_) => {
                lease.renewed(sent, NO_DATE);
                held.send_replace(Some(lease));
            }
            Err(Error::LeaseEnded) => break,
            Err(_) => tokio::time::sleep(PAUSE).await,
        }
    }
    held.send_replace(None);
}

impl Lease {
    /// Its number, for [`Step::Put`](super::Step::Put).
    pub fn number(&self) -> u64 {
        self.number
    }

    /// Whether it certainly runs. Check right before acting, not after a wait.
    pub fn is_held(&self) -> bool {
        self.held.borrow().is_some_and(|lease| lease.is_held(now(), NO_DATE))
    }

    /// A function that tells, on any thread, for how much longer it certainly runs.
    #[cfg(feature = "cli")]
    pub(crate) fn countdown(&self) -> impl Fn() -> Duration + Send + use<> {
        let held = self.held.clone();
        move || held.borrow().map_or(Duration::ZERO, |lease| lease.until().since(now()))
    }

    /// Waits until it may have ended: this program was paused, or cut off from the service, for too long.
    pub async fn lost(&self) {
        let mut held = self.held.clone();
        loop {
            let lease = *held.borrow_and_update();
            let Some(left) = lease.map(|lease| lease.until().since(now())).filter(|left| !left.is_zero()) else {
                return;
            };
            tokio::select! {
                _ = held.changed() => {}
                () = tokio::time::sleep(left) => {}
            }
        }
    }

    /// Ends it now, and deletes its keys. Dropping the lease does the same in the background.
    ///
    /// # Errors
    /// If it is unknown whether the service has ended it. It does so when the time to live is over.
    pub async fn end(mut self) -> Result<(), Error> {
        self.renewals.abort();
        match self.client.write(Operation::Revoke { lease: self.number }, self.client.deadline).await {
            Ok(_) | Err(Error::LeaseEnded) => self.ended = true,
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.renewals.abort();
        if self.ended {
            return;
        }
        let client = self.client.clone();
        let lease = self.number;
        // If it cannot be sent, the lease ends by itself.
        self.runtime.spawn(async move { client.write(Operation::Revoke { lease }, client.deadline).await });
    }
}
