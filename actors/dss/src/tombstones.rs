//! Tombstones: the keys that allow the controller to delete the objects of a snapshot.
//!
//! A missing record proves nothing, because the routing service may be empty, or older than the object store. So the
//! transaction that deletes a record also writes `snapshots-collected/{territory}/{snapshot}.{generation}`.

use crate::objects::location;
use consensus::rcs::message::{Keys, Row, Step, Transaction};
use consensus::rcs::schema::Snapshot;
use std::collections::BTreeSet;

const PREFIX: &str = "snapshots-collected/";
/// This many tombstones outlive their objects, for parts that arrive late.
const KEPT: usize = 256;
/// The most tombstones that one transaction removes.
const PRUNED_AT_ONCE: usize = 4;

pub(crate) fn all() -> Keys {
    Keys::Prefix(PREFIX.as_bytes().into())
}

/// The key of the tombstone that covers an object.
pub(crate) fn key_for(object: &str) -> String {
    format!("{PREFIX}{}", object.rsplit_once('/').map_or(object, |(location, _)| location))
}

/// The step that writes a snapshot's tombstone.
pub(crate) fn put(snapshot: &Snapshot, generation: u64) -> Step {
    let key = format!("{PREFIX}{}", location(&snapshot.territory_id, &snapshot.snapshot_uuid, generation));
    Step::Put { key: key.into_bytes().into(), value: Vec::new().into(), lease: 0 }
}

/// Removes the objects that have a tombstone from `objects`, and returns them.
pub(crate) fn take_covered(objects: &mut Vec<String>, tombstones: &[Row]) -> Vec<String> {
    let keys: BTreeSet<&[u8]> = tombstones.iter().map(|row| &*row.key).collect();
    objects.extract_if(.., |object| keys.contains(key_for(object).as_bytes())).collect()
}

/// The transactions that remove surplus tombstones, oldest first. Those after revision `swept` may still have objects.
pub(crate) fn prune(mut tombstones: Vec<Row>, swept: u64) -> Vec<Transaction> {
    tombstones.sort_by_key(|row| row.modified);
    tombstones.truncate(tombstones.len().saturating_sub(KEPT));
    tombstones.retain(|row| row.modified <= swept);
    let mut transactions = Vec::new();
    for rows in tombstones.as_chunks::<PRUNED_AT_ONCE>().0 {
        let then = rows.iter().map(|row| Step::Delete(Keys::One(row.key.clone()))).collect();
        transactions.push(Transaction { then, ..Transaction::default() });
    }
    transactions
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tombstone(revision: u64) -> Row {
        let key = key_for(&format!("t/s.{revision}/0")).into_bytes().into();
        Row { key, value: Vec::new().into(), created: revision, modified: revision, version: 1, lease: 0 }
    }

    #[test]
    fn a_tombstone_covers_only_its_own_upload() {
        let mut objects = ["t/s.1/0", "t/s.1/7", "t/s.10/0", "u/s.1/0"].map(String::from).to_vec();
        assert_eq!(take_covered(&mut objects, &[tombstone(1)]), ["t/s.1/0", "t/s.1/7"]);
        assert_eq!(objects, ["t/s.10/0", "u/s.1/0"]);
    }

    #[test]
    fn recent_and_unswept_tombstones_stay() {
        let all: Vec<Row> = (1..=KEPT as u64 + 8).rev().map(tombstone).collect();
        assert_eq!([0, 4, u64::MAX].map(|swept| prune(all.clone(), swept).len()), [0, 1, 2]);
        assert_eq!(prune(all, 4)[0].then[0], Step::Delete(Keys::One(tombstone(1).key)));
    }
}
