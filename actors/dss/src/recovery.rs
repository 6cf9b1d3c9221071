//! Reads a territory's newest snapshot, or the one before it if that one cannot be used.
//!
//! ```text
//!              lease            reader           records              last part, checksum
//!   Granting ---------> Registering ---> Finding ---------> Reading ----------------------> done, still registered
//!                                                            |   ^
//!                                                            +---+ unusable: the next one
//! ```
//!
//! As long as the reader is registered, its snapshot and the log after it are not collected. It stays registered until
//! [`Recovery::release`], so that the log can be replayed. If it is too slow to renew its lease, it may find that parts are
//! gone, and starts over.

use crate::access::{Access, Reply, Transfer, User};
use crate::fact::Fact;
use crate::records::{Listing, log_needed_from, usable};
use crate::stream::{Fault, Stream};
use component::Ctx;
use consensus::rcs::client::Outcome;
use consensus::rcs::message::{Answer, Done, Operation};
use consensus::rcs::schema::snapshot::register;
use consensus::rcs::schema::{Found, Snapshot, keys};
use contract::{Time, mark};
use std::sync::Arc;

/// A recovery under way.
#[derive(Clone, Debug)]
pub struct Recovery {
    transfer: Arc<Transfer>,
    territory: String,
    /// The lease under which the reader is registered; 0 for none.
    lease: u64,
    renewed: Time,
    /// Whether the log can stand in for a snapshot.
    log_is_whole: bool,
    phase: Phase,
}

#[derive(Clone, Debug)]
enum Phase {
    /// The lease is being granted.
    Granting,
    /// The reader is being registered.
    Registering,
    /// The records are being read.
    Finding(Listing),
    /// The last of these snapshots is being read. The others are usable too, the best one last.
    Reading { left: Vec<Snapshot>, stream: Stream },
}

/// How a recovery ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// All parts of this snapshot were read and are correct. The log continues behind it.
    Loaded(Snapshot),
    /// There is none, and the log was complete a moment ago.
    Nothing,
    /// Start over after a while.
    Failed,
}

impl Recovery {
    /// Starts a recovery. The territory's name can be part of a key.
    pub fn begin<U: User>(
        transfer: &Arc<Transfer>,
        territory: &str,
        access: &mut Access,
        ctx: &mut Ctx<'_, U>,
    ) -> Self {
        let ttl_ms = u64::try_from(transfer.ttl.as_millis()).unwrap_or(u64::MAX);
        access.write(Operation::Grant { ttl_ms }, ctx);
        let transfer = Arc::clone(transfer);
        let territory = territory.to_owned();
        let renewed = ctx.now();
        Recovery { transfer, territory, lease: 0, renewed, log_is_whole: false, phase: Phase::Granting }
    }

    /// Handles the reply to its last request, and passes each part of a snapshot to `load`, with its number. Part 0
    /// begins a snapshot; earlier parts then no longer count. Returns how the recovery ended, if it did.
    pub fn hear<U: User>(
        &mut self,
        reply: Reply,
        access: &mut Access,
        ctx: &mut Ctx<'_, U>,
        load: impl FnOnce(u32, &[u8]),
    ) -> Option<Ended> {
        let ended = match reply {
            Reply::Service(Outcome::Answered(answer)) => self.on_service(answer, access, ctx),
            Reply::Service(_) => Some(Ended::Failed),
            Reply::Objects(answer) => {
                let Phase::Reading { stream, .. } = &mut self.phase else { unreachable!("only then it reads objects") };
                match stream.take(answer) {
                    Ok(part) => {
                        if let Some((number, bytes)) = part {
                            load(number, &bytes);
                        }
                        self.read_on(access, ctx)
                    }
                    Err(fault) => self.on_fault(fault, access, ctx),
                }
            }
        };
        if ended == Some(Ended::Failed) {
            ctx.mark(mark!("dss.recovery_failed"));
            self.release(access, ctx);
        }
        ended
    }

    /// Renews the registration if that is due. Call it now and then while the log is being replayed.
    pub fn keep<U: User>(&mut self, access: &mut Access, ctx: &mut Ctx<'_, U>) {
        if self.lease != 0 && self.transfer.is_due(self.renewed, ctx) {
            self.renewed = ctx.now();
            access.write_aside(Operation::Renew { lease: self.lease }, ctx);
        }
    }

    /// Ends the registration. Call it once the log has been replayed.
    pub fn release<U: User>(&mut self, access: &mut Access, ctx: &mut Ctx<'_, U>) {
        let lease = std::mem::take(&mut self.lease);
        if lease != 0 {
            ctx.emit(Fact::Released { lease });
            access.write_aside(Operation::Revoke { lease }, ctx);
        }
    }

    fn on_service<U: User>(&mut self, answer: Answer, access: &mut Access, ctx: &mut Ctx<'_, U>) -> Option<Ended> {
        match (&mut self.phase, answer) {
            (Phase::Granting, Answer::Done { done: Done::Granted { lease, .. }, .. }) => {
                self.lease = lease;
                self.renewed = ctx.now();
                let Ok(register) = register(&self.territory, &lease.to_string(), lease) else {
                    unreachable!("{:?} can be part of a key", self.territory)
                };
                self.phase = Phase::Registering;
                access.write(Operation::Transact(register), ctx);
            }
            (Phase::Registering, Answer::Done { done: Done::Transacted { held: true, .. }, .. }) => {
                // Not before: only what is found from now on is kept for this reader.
                let Ok(keys) = keys::snapshots_of(&self.territory) else { unreachable!("it was part of a key before") };
                let listing = Listing::new(keys);
                access.read(listing.next(), ctx);
                self.phase = Phase::Finding(listing);
            }
            (Phase::Finding(listing), Answer::Range(page)) => {
                if !listing.take(page) {
                    access.read(listing.next(), ctx);
                    return None;
                }
                let records: Vec<Found<Snapshot>> = listing.snapshots().map(|(found, _)| found).collect();
                self.log_is_whole = log_needed_from(&records) == 1;
                let left = usable(&records).into_iter().rev().map(|found| found.record.clone()).collect();
                return self.start(left, access, ctx);
            }
            (Phase::Reading { .. }, Answer::Done { done: Done::Renewed { .. }, .. }) => {
                self.renewed = ctx.now();
                return self.read_on(access, ctx);
            }
            // The lease has ended, or the records that were being read are forgotten.
            _ => return Some(Ended::Failed),
        }
        None
    }

    /// Starts to read the last of these snapshots.
    fn start<U: User>(&mut self, left: Vec<Snapshot>, access: &mut Access, ctx: &mut Ctx<'_, U>) -> Option<Ended> {
        let Some(Snapshot { territory_id, snapshot_uuid, lsn, object: Some(object), .. }) = left.last() else {
            return Some(if self.log_is_whole { Ended::Nothing } else { Ended::Failed });
        };
        assert!(self.lease != 0, "a reader is registered before it reads");
        assert!(*territory_id == self.territory, "it reads its own territory");
        let territory = territory_id.clone();
        let snapshot = snapshot_uuid.clone();
        ctx.emit(Fact::Reading { territory, snapshot, lsn: *lsn, lease: self.lease });
        self.phase = Phase::Reading { stream: Stream::new(object.clone()), left };
        self.read_on(access, ctx)
    }

    /// Reads the next range, unless the lease has to be renewed first.
    fn read_on<U: User>(&mut self, access: &mut Access, ctx: &mut Ctx<'_, U>) -> Option<Ended> {
        let Phase::Reading { left, stream } = &self.phase else { unreachable!("a snapshot is being read") };
        let Some(question) = stream.next(self.transfer.read_bytes) else {
            return left.last().cloned().map(Ended::Loaded);
        };
        if self.transfer.is_due(self.renewed, ctx) {
            access.write(Operation::Renew { lease: self.lease }, ctx);
        } else {
            access.ask(question, ctx);
        }
        None
    }

    /// Gives up the current snapshot, and reads the next one.
    fn on_fault<U: User>(&mut self, fault: Fault, access: &mut Access, ctx: &mut Ctx<'_, U>) -> Option<Ended> {
        let Phase::Reading { left, .. } = &mut self.phase else { unreachable!("a snapshot is being read") };
        let Some(Snapshot { territory_id, snapshot_uuid, .. }) = left.pop() else { unreachable!("it is the last one") };
        let why = fault.word().to_owned();
        ctx.emit(Fact::Unusable { territory: territory_id, snapshot: snapshot_uuid, lease: self.lease, why });
        let left = std::mem::take(left);
        self.start(left, access, ctx)
    }
}
