//! Keeps programs from changing the keys of the shipped components in their cluster.

use super::owners::{Owners, ROLES_TIMEOUT, may_be_reserved};
use super::{Client, Cluster, Error, Transaction};
use consensus::rcs::bulk::{Reply, Request};
use contract::Duration;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

/// The check of [`Client::new`].
#[derive(Debug)]
pub(crate) struct Guard {
    /// The roles in the client's cluster file, which count if the members do not report theirs.
    listed: BTreeSet<String>,
    /// Whether the service runs and ignores the request, as engines do.
    is_silent: AtomicBool,
}

impl Guard {
    pub(crate) fn of(cluster: &Cluster) -> Guard {
        Guard { listed: Owners::of(cluster).roles, is_silent: AtomicBool::new(false) }
    }

    /// Costs no request unless a key has the prefix of a component.
    pub(crate) async fn check(&self, client: &Client, transaction: &Transaction) -> Result<(), Error> {
        if !may_be_reserved(transaction) {
            return Ok(());
        }
        let owners = Owners::shipped(self.roles(client).await?);
        let Some(objection) = owners.objection_to(client, transaction).await? else { return Ok(()) };
        Err(Error::Invalid(format!(
            "{objection}: use another key, `Client::unguarded`, or `etcd_guard = false` under [settings.rcs]"
        )))
    }

    async fn roles(&self, client: &Client) -> Result<BTreeSet<String>, Error> {
        if !self.is_silent.load(Ordering::Relaxed) {
            // Otherwise an outage would pass for silence.
            client.get("elections/manager").await?;
            match client.bulk(&Request::GuardedRoles, Duration::ZERO, Some(ROLES_TIMEOUT)).await {
                Ok((Reply::Roles(roles), _)) => return Ok(roles.into_iter().collect()),
                Ok(_) => {}
                Err(_) => self.is_silent.store(true, Ordering::Relaxed),
            }
        }
        Ok(self.listed.clone())
    }
}
