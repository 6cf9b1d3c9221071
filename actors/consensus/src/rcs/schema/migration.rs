//! Migrations: moving a subgraph from one territory to another.
//!
//! ```text
//!   begin          Stream               flip             CatchUp             Synced           Commit
//!   -----> PENDING -----> SNAPSHOT_STREAMING -> ROUTE_FLIPPED -> CATCHUP_STREAMING -> SYNC_COMPLETE -> COMMITTED
//!            |   ^ Retry        |
//!            +---+-- FAILED <---+ Fail
//! ```
//!
//! Only the states before the route flip lead to FAILED, and from there back to PENDING. Once the route is
//! flipped, the destination takes writes that the source never sees, and starting again from the source would lose
//! them. So after the flip a migration only goes forward: a territory that is lost then is replaced, and the log is
//! replayed (invariant T3, defect P40).

use super::{Found, Invalid, Record, Route, create, guarded, keys, put, replace, unchanged};
use crate::rcs::message::Transaction;
use serde::{Deserialize, Serialize};

/// The state of a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum State {
    /// Nothing has been moved yet.
    Pending,
    /// The snapshot is being sent.
    SnapshotStreaming,
    /// The destination is the primary; it queues writes.
    RouteFlipped,
    /// The log since the snapshot is being sent.
    CatchupStreaming,
    /// The destination has everything.
    SyncComplete,
    /// Done.
    Committed,
    /// Aborted before the flip; the source is still the primary.
    Failed,
}

/// All transitions between states, and when they are taken.
pub const TRANSITIONS: [(State, State, &str); 9] = [
    (State::Pending, State::SnapshotStreaming, "the source has a copy"),
    (State::SnapshotStreaming, State::RouteFlipped, "the destination has the copy, and follows the source's log"),
    (State::RouteFlipped, State::CatchupStreaming, "the source's log says that the subgraph has left"),
    (State::CatchupStreaming, State::SyncComplete, "the destination's log says that it has joined"),
    (State::SyncComplete, State::Committed, "at once"),
    (State::Pending, State::Failed, "one of the territories is down"),
    (State::SnapshotStreaming, State::Failed, "one of the territories is down, or the source has lost the copy"),
    (State::Failed, State::Pending, "both territories are up again"),
    (State::Committed, State::Pending, "the subgraph moves once more"),
];

/// The steps of a migration, except the flip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// The source has taken its snapshot at this log sequence number.
    Stream {
        /// The last log sequence number in the snapshot.
        snapshot_lsn: u64,
    },
    /// The source or the destination was lost before the flip.
    Fail,
    /// Start again, in the next epoch.
    Retry,
    /// The log since the snapshot is being sent.
    CatchUp,
    /// The destination has everything.
    Synced,
    /// The migration is done.
    Commit,
}

/// A migration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Migration {
    /// The subgraph that moves.
    pub subgraph_id: String,
    /// Counts the attempts, from 1; messages of earlier attempts are ignored.
    pub migration_epoch: u64,
    /// The source.
    pub source_territory_id: String,
    /// The destination.
    pub destination_territory_id: String,
    /// Its state.
    pub state: State,
    /// The last log sequence number in the snapshot.
    pub snapshot_lsn: Option<u64>,
    /// The last log sequence number that the destination has made durable.
    pub last_acknowledged_lsn_by_dest: Option<u64>,
    /// When the record was last changed, in RFC 3339 format.
    pub last_updated_ts: String,
}

impl Record for Migration {
    const NAME: &'static str = "migration";
}

/// Starts a migration; has no effect if the subgraph already has one.
///
/// # Errors
/// If source and destination are the same.
pub fn begin(subgraph: &str, from: &str, to: &str, now: &str) -> Result<Transaction, Invalid> {
    Ok(create(keys::migration(subgraph)?, &first(subgraph, from, to, 1, now)?))
}

/// Starts another migration of a subgraph whose last one is done.
///
/// # Errors
/// If it is not done, or source and destination are the same.
pub fn again(found: &Found<Migration>, from: &str, to: &str, now: &str) -> Result<Transaction, Invalid> {
    let Migration { subgraph_id, migration_epoch, state, .. } = &found.record;
    if *state != State::Committed {
        return Err(found.astray("another migration", *state));
    }
    let next = first(subgraph_id, from, to, migration_epoch.saturating_add(1), now)?;
    Ok(replace(keys::migration(subgraph_id)?, found, &next))
}

fn first(subgraph: &str, from: &str, to: &str, epoch: u64, now: &str) -> Result<Migration, Invalid> {
    if from == to {
        return Err(Invalid(format!("subgraph {subgraph} is in {to} already")));
    }
    Ok(Migration {
        subgraph_id: subgraph.to_owned(),
        migration_epoch: epoch,
        source_territory_id: from.to_owned(),
        destination_territory_id: to.to_owned(),
        state: State::Pending,
        snapshot_lsn: None,
        last_acknowledged_lsn_by_dest: None,
        last_updated_ts: now.to_owned(),
    })
}

/// Takes a step; has no effect if the record has changed since `found`.
///
/// # Errors
/// If the migration's state does not allow the step.
pub fn advance(found: &Found<Migration>, step: Step, now: &str) -> Result<Transaction, Invalid> {
    let mut next = Migration { last_updated_ts: now.to_owned(), ..found.record.clone() };
    next.state = match step {
        Step::Stream { snapshot_lsn } => {
            next.snapshot_lsn = Some(snapshot_lsn);
            State::SnapshotStreaming
        }
        Step::Fail => State::Failed,
        Step::Retry => {
            next.migration_epoch = next.migration_epoch.saturating_add(1);
            next.snapshot_lsn = None;
            next.last_acknowledged_lsn_by_dest = None;
            State::Pending
        }
        Step::CatchUp => State::CatchupStreaming,
        Step::Synced => State::SyncComplete,
        Step::Commit => State::Committed,
    };
    let from = found.record.state;
    let to = next.state;
    // After a migration that is done, another one begins: see [`again`].
    let is_over = from == State::Committed;
    if is_over || !TRANSITIONS.iter().any(|(before, after, _)| (*before, *after) == (from, to)) {
        return Err(found.astray(&format!("{step:?}"), from));
    }
    Ok(replace(keys::migration(&next.subgraph_id)?, found, &next))
}

/// Makes the destination the primary, in one transaction over the route and the migration. Has no effect if either has
/// changed since it was read.
///
/// # Errors
/// If the snapshot is not being sent, or the route does not lead to the source.
pub fn flip(found: &Found<Migration>, route: &Found<Route>, now: &str) -> Result<Transaction, Invalid> {
    let Migration { subgraph_id, source_territory_id, destination_territory_id, state, .. } = &found.record;
    if *state != State::SnapshotStreaming || route.record.primary_territory_id != *source_territory_id {
        return Err(found.astray("the flip", *state));
    }
    let key = keys::migration(subgraph_id)?;
    let path = keys::route(subgraph_id)?;
    let flipped = Migration { state: State::RouteFlipped, last_updated_ts: now.to_owned(), ..found.record.clone() };
    let then = vec![put(key.clone(), &flipped), put(path.clone(), &route.record.next(destination_territory_id, now)?)];
    Ok(guarded(vec![unchanged(&key, found.modified), unchanged(&path, route.modified)], key, then))
}

/// Records that the destination has made everything up to `lsn` durable. Has no effect if the record has changed since
/// `found`.
///
/// # Errors
/// If the migration is not in progress, or `lsn` is lower than the last one.
pub fn acknowledge(found: &Found<Migration>, lsn: u64, now: &str) -> Result<Transaction, Invalid> {
    let Migration { subgraph_id, state, last_acknowledged_lsn_by_dest: before, .. } = &found.record;
    let under_way = matches!(state, State::SnapshotStreaming | State::RouteFlipped | State::CatchupStreaming);
    if !under_way || before.is_some_and(|before| lsn < before) {
        return Err(found.astray(&format!("the acknowledgement of {lsn}"), *state));
    }
    let next =
        Migration { last_acknowledged_lsn_by_dest: Some(lsn), last_updated_ts: now.to_owned(), ..found.record.clone() };
    Ok(replace(keys::migration(subgraph_id)?, found, &next))
}

impl Found<Migration> {
    fn astray(&self, step: &str, state: State) -> Invalid {
        Invalid(format!("migration of {}: {step} does not lead on from {state:?}", self.record.subgraph_id))
    }
}
