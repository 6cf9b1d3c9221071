//! Routes: which territory is the primary of a subgraph.

use super::{Found, Invalid, Record, create, keys, remove, replace};
use crate::rcs::message::Transaction;
use serde::{Deserialize, Serialize};

/// Where a subgraph lives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The primary.
    pub primary_territory_id: String,
    /// Counts the changes of this route, from 1. A holder refuses requests with a lower version than the one it knows.
    pub version: u64,
    /// When it was last changed, in RFC 3339 format.
    pub last_updated_ts: String,
}

impl Record for Route {
    const NAME: &'static str = "route";
}

/// Registers a subgraph's first route; has no effect if it already has one.
pub fn register(subgraph: &str, territory: &str, now: &str) -> Result<Transaction, Invalid> {
    Ok(create(keys::route(subgraph)?, &first(territory, now)))
}

/// Makes `territory` the primary; has no effect if the route has changed since `found`.
pub fn flip(subgraph: &str, found: &Found<Route>, territory: &str, now: &str) -> Result<Transaction, Invalid> {
    Ok(replace(keys::route(subgraph)?, found, &found.record.next(territory, now)?))
}

/// Deletes the route; has no effect if it has changed since `found`.
pub fn retire(subgraph: &str, found: &Found<Route>) -> Result<Transaction, Invalid> {
    Ok(remove(keys::route(subgraph)?, found))
}

fn first(territory: &str, now: &str) -> Route {
    Route { primary_territory_id: territory.to_owned(), version: 1, last_updated_ts: now.to_owned() }
}

impl Route {
    /// The route after a flip to `territory`.
    pub(super) fn next(&self, territory: &str, now: &str) -> Result<Route, Invalid> {
        let Some(version) = self.version.checked_add(1) else {
            return Err(Invalid("the route's version cannot rise any more".to_owned()));
        };
        Ok(Route { version, ..first(territory, now) })
    }
}
