//! Checks that the object store still has a territory's [usable](crate::records) snapshots.
//!
//! Records and objects are on different disks, so a record does not prove that its snapshot exists. An audit reads one byte of
//! each snapshot's first part. That part was stored first, so a store that has lost its disk since any part lacks it. Damage to
//! later parts is not detected.

use crate::access::{Access, Reply, User};
use crate::objects::{Answer, Ask, part};
use crate::records::{Listing, usable};
use component::Ctx;
use consensus::rcs::client::Outcome;
use consensus::rcs::message;
use consensus::rcs::schema::{Found, Invalid, Snapshot, keys};
use contract::mark;

/// An audit under way.
#[derive(Clone, Debug)]
pub struct Audit {
    records: Listing,
    /// The committed snapshot, then the fallback.
    usable: Vec<Snapshot>,
    /// How many of them the store has confirmed.
    confirmed: usize,
}

/// The result of an audit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finding {
    /// The store has every usable snapshot.
    Intact {
        /// The LSN of the fallback, up to which the log may be released; 0 if there is none.
        fallback: u64,
    },
    /// One is missing or damaged. Keep the log, take a snapshot and audit again.
    Lost {
        /// The LSN of the committed snapshot. The new one needs a higher one.
        committed: u64,
    },
    /// The records could not be read.
    Unknown,
}

impl Audit {
    /// Starts an audit.
    ///
    /// # Errors
    /// If the territory's name cannot be part of a key.
    pub fn begin<U: User>(territory: &str, access: &mut Access, ctx: &mut Ctx<'_, U>) -> Result<Self, Invalid> {
        let records = Listing::new(keys::snapshots_of(territory)?);
        access.read(records.next(), ctx);
        Ok(Audit { records, usable: Vec::new(), confirmed: 0 })
    }

    /// Handles the reply to its last request. Returns the result once there is one.
    pub fn hear<U: User>(&mut self, reply: Reply, access: &mut Access, ctx: &mut Ctx<'_, U>) -> Option<Finding> {
        match reply {
            Reply::Service(Outcome::Answered(message::Answer::Range(page))) => {
                if !self.records.take(page) {
                    access.read(self.records.next(), ctx);
                    return None;
                }
                let records: Vec<Found<Snapshot>> = self.records.snapshots().map(|(found, _)| found).collect();
                self.usable = usable(&records).into_iter().map(|found| found.record.clone()).collect();
            }
            Reply::Service(_) => return Some(Finding::Unknown),
            Reply::Objects(Answer::Bytes { .. }) => self.confirmed += 1,
            Reply::Objects(_) => return Some(self.lost(ctx)),
        }
        let Some(next) = self.usable.get(self.confirmed) else {
            return Some(Finding::Intact { fallback: self.usable.get(1).map_or(0, |fallback| fallback.lsn) });
        };
        let Some(object) = &next.object else { return Some(self.lost(ctx)) };
        access.ask(Ask::Get { key: part(&object.location, 0), from: 0, len: 1 }, ctx);
        None
    }

    fn lost<U: User>(&self, ctx: &mut Ctx<'_, U>) -> Finding {
        let Snapshot { territory_id, snapshot_uuid, .. } = &self.usable[self.confirmed];
        ctx.mark(mark!("dss.snapshot_lost", territory = territory_id.as_str(), snapshot = snapshot_uuid.as_str()));
        Finding::Lost { committed: self.usable[0].lsn }
    }
}
