//! The keys in which other components keep their data. Commands change them only with `--force`.

use super::failure;
use crate::{Client, Cluster, Keys};
use client::cli::Failure;

/// The keys with one of these prefixes are in use if the cluster has one of these roles.
struct Reserved {
    prefixes: &'static [&'static str],
    roles: &'static [&'static str],
    owner: &'static str,
}

const RESERVED: [Reserved; 2] = [
    Reserved {
        prefixes: &["posts/", "routes/subgraphs/", "migrations/", "policies/", "vertex-names/"],
        roles: &["manager", "territory"],
        owner: "the graph's territories",
    },
    Reserved {
        prefixes: &["snapshots/", "latest/", "readers/"],
        roles: &["dss_store", "dss_controller"],
        owner: "the snapshot store",
    },
];

fn owner(cluster: &Cluster, key: &str) -> Option<&'static str> {
    let has = |role: &str| cluster.role(role).is_ok();
    match key.split('/').collect::<Vec<_>>()[..] {
        ["logs", number] if number.parse::<u32>().is_ok() && has("rls") => Some("the replicated log"),
        ["elections", "manager"] if has("manager") => Some("the graph's managers"),
        // Any role may have named actors.
        ["names", _, _, .., "owner" | "state"] => Some("a named actor"),
        _ => RESERVED
            .iter()
            .find(|it| it.prefixes.iter().any(|prefix| key.starts_with(prefix)) && it.roles.iter().copied().any(has))
            .map(|it| it.owner),
    }
}

/// Refuses to write or delete keys if one of them belongs to a component, or is a lock that is held.
pub(super) async fn check_change(cluster: &Cluster, client: &Client, keys: Keys) -> Result<(), Failure> {
    let check = |key: &[u8], is_leased: bool| {
        let key = String::from_utf8_lossy(key);
        let holder = (is_leased && key.starts_with("elections/")).then_some("the holder of a lock");
        let Some(owner) = owner(cluster, &key).or(holder) else { return Ok(()) };
        let error = format!("key {key:?} belongs to {owner}, and changing it can lose data");
        Err(failure(5, error, "nothing was changed: use another key or prefix, or --force for a repair"))
    };
    if let Keys::One(key) = &keys {
        check(key, false)?;
        if !key.starts_with(b"elections/") {
            return Ok(());
        }
    }
    client.list(keys).await?.rows.iter().try_for_each(|row| check(&row.key, row.lease != 0))
}

/// Refuses a lock with which a component elects its leader.
pub(super) fn check_lock(cluster: &Cluster, name: &str) -> Result<(), Failure> {
    let Some(owner) = owner(cluster, &format!("elections/{name}")) else { return Ok(()) };
    Err(failure(5, format!("lock {name:?} belongs to {owner}, which cannot work without it"), "use another name"))
}
