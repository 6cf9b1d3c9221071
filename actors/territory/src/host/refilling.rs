//! Puts [spares](super::spare) back into a store that has lost or damaged them, and removes those of retired snapshots.
//!
//! A host does this for every territory that it has served, because after a crash the territory may be another host's.

use super::spare::Spare;
use super::{Host, name};
use component::Ctx;
use consensus::rcs::client::Outcome;
use consensus::rcs::message;
use consensus::rcs::schema::{Found, Snapshot, keys};
use contract::{Duration, Time, mark};
use dss::access::{Access, Reply};
use dss::objects::{Answer, Ask, part};
use dss::records::{Listing, usable};
use std::collections::BTreeSet;

const ROUND_EVERY: Duration = Duration::from_secs(4);

/// Compares the spares with the store, in rounds.
#[derive(Clone, Debug)]
pub(super) struct Refiller {
    pub access: Access,
    /// When the last round began.
    began: Option<Time>,
    /// The territory that the host served at that time. It needs no refill, because the host takes new snapshots instead.
    served: Option<u32>,
    /// Spares whose records this round has not read yet.
    unread: Vec<Spare>,
    /// The running read of one territory's snapshot records.
    listing: Option<Listing>,
    /// The spares to compare with the store. The last pass is the running one.
    passes: Vec<Pass>,
    /// Spares that the store may hold only in part. For all others, the first part stands for the rest.
    doubtful: BTreeSet<Spare>,
}

/// One walk over the parts of a spare.
#[derive(Clone, Debug)]
struct Pass {
    spare: Spare,
    location: String,
    /// The part that the store is asked about, and its bytes.
    number: u32,
    bytes: Vec<u8>,
    /// Where the next part is in the file.
    offset: u64,
    /// The store lacked some part.
    has_put: bool,
}

impl Refiller {
    pub fn new(access: Access) -> Refiller {
        Refiller {
            access,
            began: None,
            served: None,
            unread: Vec::new(),
            listing: None,
            passes: Vec::new(),
            doubtful: BTreeSet::new(),
        }
    }

    /// Starts a round if one is due.
    pub fn poll(&mut self, served: Option<u32>, ctx: &mut Ctx<'_, Host>) {
        let is_early = self.began.is_some_and(|began| ctx.now().since(began) < ROUND_EVERY);
        if is_early || self.listing.is_some() || !self.passes.is_empty() {
            return;
        }
        let Ok(spares) = Spare::list(&mut ctx.disk()) else { return };
        if self.began.replace(ctx.now()).is_none() {
            // A crash may have interrupted a refill.
            self.doubtful.extend(spares.iter().cloned());
        }
        self.unread = spares;
        self.served = served;
        self.ask_next(ctx);
    }

    pub fn hear(&mut self, reply: Option<Reply>, ctx: &mut Ctx<'_, Host>) {
        match reply {
            None => {}
            Some(Reply::Objects(answer)) => self.on_object(&answer, ctx),
            Some(Reply::Service(Outcome::Answered(message::Answer::Range(page)))) => {
                let Some(listing) = &mut self.listing else { unreachable!("only a listing reads records") };
                if !listing.take(page) {
                    return self.access.read(listing.next(), ctx);
                }
                let records: Vec<Found<Snapshot>> = listing.snapshots().map(|(found, _)| found).collect();
                self.listing = None;
                self.on_records(&records, ctx);
                self.ask_next(ctx);
            }
            // The next round tries again.
            Some(Reply::Service(_)) => self.listing = None,
        }
    }

    /// Queues a pass for each spare of one territory that a recovery could need, and deletes the retired ones.
    fn on_records(&mut self, records: &[Found<Snapshot>], ctx: &mut Ctx<'_, Host>) {
        let usable = usable(records);
        let territory = self.unread.last().map(|spare| spare.territory);
        while let Some(spare) = self.unread.pop_if(|spare| Some(spare.territory) == territory) {
            if let Some(location) = usable.iter().find_map(|found| spare.location_of(&found.record)) {
                // A recovery ends with a new snapshot. Until then, damage to any part of this one may be holding it up.
                if territory != self.served && spare.location_of(&usable[0].record).is_some() {
                    self.doubtful.insert(spare.clone());
                }
                if territory != self.served || self.doubtful.contains(&spare) {
                    let location = location.to_owned();
                    self.passes.push(Pass { spare, location, number: 0, bytes: Vec::new(), offset: 0, has_put: false });
                }
            } else if let Some(committed) = usable.first() {
                let has_record = records.iter().any(|found| found.record.lsn == spare.lsn);
                let may_commit = has_record && spare.lsn > committed.record.lsn;
                if !may_commit && ctx.disk().unlink(&spare.file()).is_ok() {
                    self.doubtful.remove(&spare);
                }
            }
        }
    }

    fn on_object(&mut self, answer: &Answer, ctx: &mut Ctx<'_, Host>) {
        let Some(pass) = self.passes.last_mut() else { unreachable!("only a pass asks the store") };
        if matches!(answer, Answer::Absent | Answer::Damaged) {
            pass.has_put = true;
            self.doubtful.insert(pass.spare.clone());
            let bytes = std::mem::take(&mut pass.bytes).into();
            return self.access.ask(Ask::Put { key: part(&pass.location, pass.number), bytes }, ctx);
        }
        pass.number += 1;
        if !self.doubtful.contains(&pass.spare) {
            self.passes.pop();
        }
        self.ask_next(ctx);
    }

    fn ask_next(&mut self, ctx: &mut Ctx<'_, Host>) {
        while let Some(pass) = self.passes.last_mut() {
            let read = pass.spare.read(&mut pass.offset, &mut ctx.disk());
            match read {
                Ok(Some(bytes)) => {
                    pass.bytes = bytes;
                    return self.access.ask(Ask::Get { key: part(&pass.location, pass.number), from: 0, len: 1 }, ctx);
                }
                // It stays doubtful until a pass finds every part, since the store may have lost another disk.
                Ok(None) if pass.has_put => ctx.mark(mark!("territory.refilled", file = pass.spare.file())),
                Ok(None) => _ = self.doubtful.remove(&pass.spare),
                Err(error) => ctx.mark(mark!("territory.spare_failed", why = error.to_string())),
            }
            self.passes.pop();
        }
        if let Some(spare) = self.unread.last() {
            let keys = keys::snapshots_of(&name(spare.territory));
            let listing = Listing::new(keys.unwrap_or_else(|why| unreachable!("the name is valid: {why}")));
            self.access.read(listing.next(), ctx);
            self.listing = Some(listing);
        }
    }
}
