//! Commands change the keys of components, and held locks, only with `--force`.

use super::failure;
use crate::consensus::real::owners::{Owners, below};
use crate::consensus::real::{Client, Cluster, Keys};
use client::cli::Failure;

/// Refuses to write or delete keys if one of them belongs to a component, or is a lock that is held.
pub(super) async fn check_change(cluster: &Cluster, client: &Client, keys: Keys) -> Result<(), Failure> {
    let refuse =
        |error| Err(failure(5, error, "nothing was changed: use another key or prefix, or --force for a repair"));
    if let Some(objection) = Owners::of(cluster).objection(client, &keys).await? {
        return refuse(objection);
    }
    let Some(locks) = below(&keys, "elections/") else { return Ok(()) };
    let Some(held) = client.list(locks).await?.rows.into_iter().find(|row| row.lease != 0) else { return Ok(()) };
    let key = String::from_utf8_lossy(&held.key);
    refuse(format!("key {key:?} belongs to the holder of a lock, and changing it can lose data"))
}

/// Refuses a lock with which a component elects its leader.
pub(super) async fn check_lock(cluster: &Cluster, name: &str) -> Result<(), Failure> {
    let key = Keys::One(format!("elections/{name}").into_bytes().into());
    if Owners::of(cluster).objection(&Client::new(cluster)?, &key).await?.is_none() {
        return Ok(());
    }
    let error = format!("lock {name:?} belongs to the graph's managers, which cannot work without it");
    Err(failure(5, error, "use another name"))
}
