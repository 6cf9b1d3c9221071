//! Snapshots: from the start of the upload to garbage collection.
//!
//! ```text
//!   begin           verify            commit             the next commit      collect
//!   -----> UPLOADING ----> VERIFYING ------> COMMITTED ----------> SUPERSEDED ----> (gone)
//!              |               |  collect
//!              +---------------+--------> (gone)
//! ```
//!
//! A commit is one transaction over the new record, the previous one and `latest/{territory}`, so a territory has
//! exactly one committed snapshot from the first commit on (invariant S2).

use super::{Found, Invalid, Record, create, guarded, if_absent, keys, put, remove, replace, unchanged};
use crate::rcs::message::{Step, Transaction};
use component::facts::Field;
use contract::Value;
use serde::{Deserialize, Serialize};

/// The state of a snapshot, in the only order in which it takes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum State {
    /// Its object may be incomplete.
    Uploading,
    /// Its object is complete, and is being read back.
    Verifying,
    /// Recovery uses this snapshot.
    Committed,
    /// A newer one is committed; its object may be collected after a while.
    Superseded,
}

/// As a fact for oracles.
impl Field for State {
    fn into_value(self) -> Option<Value> {
        Some(Value::from(self.word()))
    }
    fn from_value(value: Option<&Value>) -> Option<Self> {
        let Some(Value::Text(word)) = value else { return None };
        [State::Uploading, State::Verifying, State::Committed, State::Superseded]
            .into_iter()
            .find(|it| it.word() == word)
    }
}

impl State {
    /// Its name in facts.
    pub fn word(self) -> &'static str {
        match self {
            State::Uploading => "Uploading",
            State::Verifying => "Verifying",
            State::Committed => "Committed",
            State::Superseded => "Superseded",
        }
    }
}

/// A snapshot of a territory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The territory.
    pub territory_id: String,
    /// Its unique id.
    pub snapshot_uuid: String,
    /// Its state.
    pub state: State,
    /// The last log sequence number that it contains.
    pub lsn: u64,
    /// The object, from [`State::Verifying`] on.
    pub object: Option<Object>,
    /// When the record was last changed, in RFC 3339 format.
    pub last_updated_ts: String,
}

/// The object that holds a snapshot's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// Its name in the object store.
    pub location: String,
    /// Its checksum, as computed by the client of the object store.
    pub checksum: String,
    /// Its length in bytes.
    pub bytes: u64,
}

/// Names a territory's committed snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Latest {
    /// Its id.
    pub snapshot_uuid: String,
}

impl Record for Snapshot {
    const NAME: &'static str = "snapshot";
}

impl Record for Latest {
    const NAME: &'static str = "latest snapshot";
}

/// Starts a snapshot; has no effect if there is one with this id.
pub fn begin(territory: &str, snapshot: &str, lsn: u64, now: &str) -> Result<Transaction, Invalid> {
    let record = Snapshot {
        territory_id: territory.to_owned(),
        snapshot_uuid: snapshot.to_owned(),
        state: State::Uploading,
        lsn,
        object: None,
        last_updated_ts: now.to_owned(),
    };
    Ok(create(keys::snapshot(territory, snapshot)?, &record))
}

/// Records that the object is complete; has no effect if the record has changed since `found`.
///
/// # Errors
/// If it is not being uploaded.
pub fn verify(found: &Found<Snapshot>, object: Object, now: &str) -> Result<Transaction, Invalid> {
    let verifying = found.step(State::Uploading, State::Verifying, Some(object), now)?;
    Ok(replace(found.record.key()?, found, &verifying))
}

/// Records that the upload or the check goes on, so that it does not look abandoned. Has no effect if the record has
/// changed since `found`.
///
/// # Errors
/// If it is neither being uploaded nor being verified.
pub fn renew(found: &Found<Snapshot>, now: &str) -> Result<Transaction, Invalid> {
    let state = found.record.state;
    if !matches!(state, State::Uploading | State::Verifying) {
        return Err(Invalid(format!(
            "snapshot {} is {state:?}, so it has no upload to renew",
            found.record.snapshot_uuid
        )));
    }
    let renewed = found.step(state, state, found.record.object.clone(), now)?;
    Ok(replace(found.record.key()?, found, &renewed))
}

/// Commits a snapshot whose object was read back and is correct. From now on recovery uses this one, and the one before
/// it is superseded. Has no effect if any of the three records has changed since it was read.
///
/// # Errors
/// If it is not being verified, or `before` is not the committed snapshot that `latest` names.
pub fn commit(
    found: &Found<Snapshot>,
    latest: Option<&Found<Latest>>,
    before: Option<&Found<Snapshot>>,
    now: &str,
) -> Result<Transaction, Invalid> {
    let committed = found.step(State::Verifying, State::Committed, found.record.object.clone(), now)?;
    let named = latest.map(|latest| (&found.record.territory_id, &latest.record.snapshot_uuid));
    if named != before.map(|before| (&before.record.territory_id, &before.record.snapshot_uuid)) {
        return Err(Invalid("the previous snapshot is not the committed one: read both again".to_owned()));
    }
    let key = found.record.key()?;
    let pointer = keys::latest(&found.record.territory_id)?;
    let mut compare =
        vec![unchanged(&key, found.modified), unchanged(&pointer, latest.map_or(0, |latest| latest.modified))];
    let name = Latest { snapshot_uuid: committed.snapshot_uuid.clone() };
    let mut then = vec![put(key.clone(), &committed), put(pointer, &name)];
    if let Some(before) = before {
        let superseded = before.step(State::Committed, State::Superseded, before.record.object.clone(), now)?;
        compare.push(unchanged(&superseded.key()?, before.modified));
        then.push(put(superseded.key()?, &superseded));
    }
    Ok(guarded(compare, key, then))
}

/// Deletes the record of a snapshot whose object is gone or was never created. Has no effect if the record has changed
/// since `found`.
///
/// # Errors
/// If it is the committed one.
pub fn collect(found: &Found<Snapshot>) -> Result<Transaction, Invalid> {
    if found.record.state == State::Committed {
        return Err(Invalid(format!("snapshot {} is the committed one", found.record.snapshot_uuid)));
    }
    Ok(remove(found.record.key()?, found))
}

/// Registers a reader of a territory's snapshots, for as long as its lease runs. What it finds in a read that begins
/// after this transaction is not collected meanwhile.
pub fn register(territory: &str, reader: &str, lease: u64) -> Result<Transaction, Invalid> {
    let key = keys::reader(territory, reader)?;
    Ok(if_absent(key.clone(), Step::Put { key, value: territory.as_bytes().into(), lease }))
}

impl Snapshot {
    fn key(&self) -> Result<contract::Blob, Invalid> {
        keys::snapshot(&self.territory_id, &self.snapshot_uuid)
    }
}

impl Found<Snapshot> {
    fn step(&self, from: State, to: State, object: Option<Object>, now: &str) -> Result<Snapshot, Invalid> {
        let Snapshot { snapshot_uuid, state, .. } = &self.record;
        if *state != from {
            return Err(Invalid(format!(
                "snapshot {snapshot_uuid} is {state:?}, but must be {from:?} to become {to:?}"
            )));
        }
        Ok(Snapshot { state: to, object, last_updated_ts: now.to_owned(), ..self.record.clone() })
    }
}
