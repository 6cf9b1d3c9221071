//! The keys in which components keep their data, and the check that a write leaves them alone.

use super::{Client, Cluster, Error, Keys, ROLE, Step, Transaction};
use consensus::rcs::bulk::{Reply, Request};
use contract::{Blob, Duration};
use std::collections::BTreeSet;
use std::ops::Bound;

/// How long the members are asked for their roles. An engine never answers.
pub(crate) const ROLES_TIMEOUT: Duration = Duration::from_secs(2);

/// Keys that are in use if the cluster has one of these roles.
struct Reserved {
    prefixes: &'static [&'static str],
    /// Whether a key is reserved, by what follows the prefix; `None` if all are.
    pattern: Option<fn(&str) -> bool>,
    /// Empty for any role but the routing service's own.
    roles: &'static [&'static str],
    owner: &'static str,
}

static RESERVED: [Reserved; 5] = [
    Reserved {
        prefixes: &["posts/", "routes/subgraphs/", "migrations/", "policies/", "vertex-names/", "vertex-index/"],
        pattern: None,
        roles: &["manager", "territory"],
        owner: "the graph's territories",
    },
    Reserved {
        prefixes: &["snapshots/", "snapshots-collected/", "latest/", "readers/"],
        pattern: None,
        roles: &["dss_store", "dss_controller"],
        owner: "the snapshot store",
    },
    Reserved {
        prefixes: &["logs/"],
        pattern: Some(|rest| rest.split_once("/pages/").map_or(rest, |(log, _)| log).parse::<u32>().is_ok()),
        roles: &["rls"],
        owner: "the replicated log",
    },
    Reserved {
        prefixes: &["elections/manager"],
        pattern: Some(str::is_empty),
        roles: &["manager"],
        owner: "the graph's managers",
    },
    Reserved {
        prefixes: &["names/"],
        pattern: Some(|rest| matches!(rest.split('/').collect::<Vec<_>>()[..], [_, _, .., "owner" | "state"])),
        roles: &[],
        owner: "a named actor",
    },
];

/// A client's view of the components in its cluster.
#[derive(Clone, Debug)]
pub(crate) struct Owners {
    pub(crate) roles: BTreeSet<String>,
    /// Whether any role may have named actors, and not only the shipped one.
    has_own_names: bool,
    /// Whether these are all roles. A client's cluster file may list only the nodes that it talks to.
    pub(crate) is_complete: bool,
}

impl Owners {
    pub(crate) fn of(cluster: &Cluster) -> Owners {
        let roles = cluster.nodes().iter().filter_map(|node| node.name.rsplit_once('-'));
        Owners { roles: roles.map(|(role, _)| role.to_owned()).collect(), has_own_names: true, is_complete: false }
    }

    /// Only the shipped components among all `roles` of a cluster.
    pub(crate) fn shipped(mut roles: BTreeSet<String>) -> Owners {
        // A graph has both roles. One alone is an application's own.
        let graph = ["manager", "territory"];
        if !graph.iter().all(|role| roles.contains(*role)) {
            roles.retain(|role| !graph.contains(&role.as_str()));
        }
        Owners { roles, has_own_names: false, is_complete: true }
    }

    /// Whether anything but the routing service may run in the cluster.
    pub(crate) fn may_exist(&self) -> bool {
        !self.is_complete || self.roles.iter().any(|role| role != ROLE)
    }

    /// Says why `keys` must not be changed, if one of them belongs to a component.
    pub(crate) async fn objection(&self, client: &Client, keys: &Keys) -> Result<Option<String>, Error> {
        let mut reported = None;
        for reserved in &RESERVED {
            for prefix in reserved.prefixes {
                let Some(part) = below(keys, prefix) else { continue };
                if self.is_in_use(reserved, client, &mut reported).await
                    && let Some(key) = reserved.find(client, prefix, part).await?
                {
                    let key = String::from_utf8_lossy(&key);
                    let owner = reserved.owner;
                    return Ok(Some(format!("key {key:?} belongs to {owner}, and changing it can lose data")));
                }
            }
        }
        Ok(None)
    }

    /// The same for all keys that either branch changes.
    pub(crate) async fn objection_to(
        &self,
        client: &Client,
        transaction: &Transaction,
    ) -> Result<Option<String>, Error> {
        for step in transaction.then.iter().chain(&transaction.otherwise) {
            let Some(keys) = changed_by(step) else { continue };
            if let Some(objection) = self.objection(client, &keys).await? {
                return Ok(Some(objection));
            }
        }
        Ok(None)
    }

    /// `reported` keeps the members' roles, once they were asked.
    async fn is_in_use(&self, reserved: &Reserved, client: &Client, reported: &mut Option<Vec<String>>) -> bool {
        if reserved.roles.is_empty() {
            return if self.has_own_names { self.may_exist() } else { self.roles.contains("team") };
        }
        let uses = |role: &String| reserved.roles.contains(&role.as_str());
        if reported.is_none() && !self.is_complete && !self.roles.iter().any(uses) {
            let reply = Box::pin(client.bulk(&Request::Roles, Duration::ZERO, Some(ROLES_TIMEOUT))).await;
            *reported = Some(if let Ok((Reply::Roles(roles), _)) = reply { roles } else { Vec::new() });
        }
        self.roles.iter().chain(reported.iter().flatten()).any(uses)
    }
}

impl Reserved {
    /// The first reserved key of `part`, all of which has `prefix`.
    async fn find(&self, client: &Client, prefix: &str, part: Keys) -> Result<Option<Blob>, Error> {
        let matches = |key: &Blob| self.pattern.is_none_or(|it| it(&String::from_utf8_lossy(&key[prefix.len()..])));
        Ok(match part {
            Keys::One(key) => Some(key).filter(matches),
            Keys::Between(first, _) if self.pattern.is_none() => Some(first),
            range => Box::pin(client.list(range)).await?.rows.into_iter().map(|row| row.key).find(matches),
        })
    }
}

fn changed_by(step: &Step) -> Option<Keys> {
    match step {
        Step::Put { key, .. } => Some(Keys::One(key.clone())),
        Step::Delete(keys) => Some(keys.clone()),
        Step::Range { .. } => None,
    }
}

/// Whether the transaction may change a key with the prefix of any component.
pub(crate) fn may_be_reserved(transaction: &Transaction) -> bool {
    for keys in transaction.then.iter().chain(&transaction.otherwise).filter_map(changed_by) {
        if RESERVED.iter().flat_map(|reserved| reserved.prefixes).any(|prefix| below(&keys, prefix).is_some()) {
            return true;
        }
    }
    false
}

/// Those of `keys` that have this prefix, if there can be any.
pub(crate) fn below(keys: &Keys, prefix: &str) -> Option<Keys> {
    if let Keys::One(key) = keys {
        return key.starts_with(prefix.as_bytes()).then(|| keys.clone());
    }
    let (Bound::Included(mut first), Bound::Excluded(mut end)) = Keys::Prefix(prefix.as_bytes().into()).span() else {
        unreachable!("a prefix of text has an end")
    };
    let (from, to) = keys.span();
    if let Bound::Included(from) = from {
        first = first.max(from);
    }
    if let Bound::Excluded(to) = to {
        end = end.min(to);
    }
    (first < end).then_some(Keys::Between(first, end))
}
