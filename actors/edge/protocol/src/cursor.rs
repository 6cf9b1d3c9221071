//! Reading the ledger from a position that another ledger cannot be mistaken for.
//!
//! A new or restored ledger uses log sequence numbers again. A ledger is therefore identified by its content: a cursor
//! has a digest of all record ids up to its position.

use crate::message::{Record, Rows, Scan};
use component::request;
use serde::{Deserialize, Serialize};

/// The position of a reader. Store it with the results of reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cursor {
    /// The log sequence number of the last record; 0 at the start.
    pub lsn: u64,
    /// The id of that record.
    pub record: u64,
    /// The digest of all ids up to it. Without one, the ledger checks only the last record.
    pub digest: Option<u64>,
}

impl Cursor {
    /// The start of any ledger.
    pub const START: Cursor = Cursor::new(0, 0, Some(0));

    /// A cursor from its parts.
    pub const fn new(lsn: u64, record: u64, digest: Option<u64>) -> Cursor {
        Cursor { lsn, record, digest }
    }

    /// The cursor behind the next row. Behind a gap, which damage leaves, there is no digest.
    #[must_use]
    pub fn after(self, lsn: u64, record: &Record) -> Cursor {
        let digest = self.digest.filter(|_| self.lsn.checked_add(1) == Some(lsn));
        Cursor { lsn, record: record.id, digest: digest.map(|digest| mix(mix(digest) ^ record.id)) }
    }

    /// Asks for the last record again. A reader that must use [`Scan`] sends this after reading the next page, and uses
    /// that page only if [`Cursor::matches`] the reply.
    pub const fn probe(self) -> Scan {
        Scan { from: self.lsn, limit: 1 }
    }

    /// Whether the reply to [`Cursor::probe`] has the same record, or a gap that damage has left in its place.
    pub fn matches(self, answer: &Rows) -> bool {
        self.lsn == 0 || answer.rows.first().is_some_and(|(lsn, record)| *lsn > self.lsn || record.id == self.record)
    }
}

/// One step of splitmix64. Readers store digests, so this must never change.
fn mix(value: u64) -> u64 {
    let mut word = value.wrapping_add(0x9e37_79b9_7f4a_7c15);
    word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

/// A reader asks for the rows behind its cursor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Follow {
    /// The reader's position.
    pub cursor: Cursor,
    /// The maximum number of rows.
    pub limit: u64,
}
request!(Follow => Followed = "edge.follow/1");

impl Follow {
    /// Asks for up to `limit` rows behind `cursor`.
    pub const fn new(cursor: Cursor, limit: u64) -> Follow {
        Follow { cursor, limit }
    }
}

/// The ledger's reply to [`Follow`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Followed {
    /// The ledger begins with what the reader has read.
    Rows {
        /// The reader's cursor with the ledger's digest. Advance it with [`Cursor::after`].
        cursor: Cursor,
        /// The rows behind it.
        page: Rows,
        /// The timeline of these rows. Unlike a ledger, a timeline never uses a log sequence number twice. Only the primary
        /// of a cluster with an intake begins new timelines.
        timeline: u64,
    },
    /// The ledger is new or was restored, and does not begin with what the reader has read.
    Replaced,
}

/// A reader that has only a log sequence number asks whether that still means what it did.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measure;
request!(Measure => Numbers = "edge.measure/1");

/// The ledger's reply to [`Measure`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Numbers {
    /// The number of the next record.
    pub next: u64,
    /// From this number on, the ledger has had other records before.
    pub reused_from: Option<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{Cordon, CordonControl, Cordoned};
    use contract::codec::{decode, encode};
    use serde::de::DeserializeOwned;

    #[test]
    fn the_digest_is_pinned_and_ends_at_a_gap() {
        let record = Record { id: 7, taken_at: contract::Wall(0), payload: vec![1].into() };
        assert_eq!(Cursor::START.after(1, &record), Cursor::new(1, 7, Some(0x64bf_61b5_12ff_abe7)));
        assert_eq!(Cursor::START.after(2, &record).after(3, &record), Cursor::new(3, 7, None));
    }

    #[test]
    fn a_probe_tells_another_ledger_from_a_gap() {
        let page = |lsn, id| {
            let record = Record { id, taken_at: contract::Wall(0), payload: vec![1].into() };
            Rows { rows: vec![(lsn, record)], next: None }
        };
        let answers = [page(2, 7), page(3, 8), page(2, 8), Rows { rows: Vec::new(), next: None }];
        assert_eq!(answers.map(|answer| Cursor::new(2, 7, None).matches(&answer)), [true, true, false, false]);
    }

    /// The message survives the codec, and so does whatever a damaged copy decodes to.
    fn check_codec<M: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(message: &M, seed: u64) {
        let intact = encode(message).unwrap();
        assert_eq!(&decode::<M>(&intact).unwrap(), message, "seed {seed}");
        for at in 0..intact.len() {
            assert!(decode::<M>(&intact[..at]).is_err(), "seed {seed}");
            let mut damaged = intact.clone();
            damaged[at] = mix(mix(seed) ^ at as u64) as u8;
            if let Ok(decoded) = decode::<M>(&damaged) {
                assert_eq!(decode::<M>(&encode(&decoded).unwrap()).unwrap(), decoded, "seed {seed}");
            }
        }
    }

    #[test]
    fn follow_and_cordon_decode_any_bytes_without_a_panic() {
        for seed in 0..300 {
            let [lsn, id, other] = [0, 1, 2].map(|nth| mix(3 * seed + nth) >> (seed % 64));
            let cursor = Cursor::new(lsn, id, (seed % 3 > 0).then_some(other));
            let record = Record { id, taken_at: contract::Wall(0), payload: vec![7; seed as usize % 9].into() };
            let page = Rows { rows: vec![(lsn, record); seed as usize % 4], next: cursor.digest };
            check_codec(&Follow::new(cursor, other), seed);
            check_codec(&Numbers { next: lsn, reused_from: cursor.digest }, seed);
            check_codec(&[Followed::Rows { cursor, page, timeline: other }, Followed::Replaced], seed);
            check_codec(&[Cordon::default(), Cordon::PROVISIONAL], seed);
            let lasts = contract::Duration::from_nanos(other);
            check_codec(&[Cordoned::Empty(lasts), Cordoned::Holds(id), Cordoned::NotDurable], seed);
            check_codec(&[CordonControl::Query, CordonControl::Limit(lasts), CordonControl::Lift], seed);
        }
    }
}
