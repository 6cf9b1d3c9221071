//! The reconciliation controller: the only one who deletes snapshots.
//!
//! A round takes these steps for each page of objects. The second one alone deletes objects:
//!
//! 1. Records that nothing needs any more are deleted: those of uploads that have not moved for a while, and those of
//!    [retired](crate::records) snapshots after a grace period, unless someone may still be reading them.
//!    Each leaves a tombstone.
//! 2. Objects with a tombstone and without a record are deleted. Those that have neither are *unclaimed*: they are kept and
//!    reported. The objects are listed *before* the records are read, so those of a new upload never look unclaimed.
//!
//! So a crash at any point leaves only objects that the next round deletes, and so does an upload whose last parts arrive
//! late. Every deletion of a record requires that the record has not changed since it was read, so several controllers
//! do not disturb each other, and an upload that only looked abandoned fails instead of losing its objects unnoticed.
//!
//! A reader registers before it reads the records, so it can only have found snapshots that were retired later. The
//! controller reads the records before it looks for readers. So a reader that it does not see yet will find them retired.

use crate::access::{self, Access, Reply};
use crate::objects::{self, owner};
use crate::planted::{Defect, Planted};
use crate::records::{Listing, retired_at};
use crate::tombstones;
use component::{Ctx, Service};
use consensus::rcs::client::Outcome;
use consensus::rcs::message::{Answer, Ask, Operation, Row, Transaction};
use consensus::rcs::schema::snapshot::{State, collect};
use consensus::rcs::schema::{Found, Snapshot, keys};
use contract::{Duration, Halt, Time, mark};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

component::config! {
    /// Configuration of a controller.
    pub struct Config {
        access: Arc<access::Config> = part(),
        every: Duration = millis(500, 50..=3_600_000, "time between two rounds of garbage collection, on average"),
        stale: Duration = millis(10_000, 500..=86_400_000, "time without progress after which an upload is abandoned"),
        grace: Duration = millis(5_000, 0..=604_800_000, "how long a superseded snapshot is kept at least"),
        planted: Planted = planted(),
    }
}

component::hears! {
    /// Messages that a controller receives.
    pub enum Heard {
        /// From the routing service.
        Service(component::Reply<Ask>),
        /// From the object store.
        Objects(component::Reply<objects::Ask>),
    }
}

/// A controller.
#[derive(Clone, Debug)]
pub struct Controller {
    config: Arc<Config>,
    access: Access,
    /// The last object that this round has looked at, if there are more.
    cursor: String,
    /// By territory and snapshot id.
    seen: BTreeMap<(String, String), Sighting>,
    phase: Phase,
    round: Round,
    /// The revision at which the records were last read.
    revision: u64,
    /// The objects of all tombstones up to this revision were deleted.
    swept: u64,
    /// The number of unclaimed objects, as last reported.
    unclaimed: usize,
}

/// A record's version, and when this controller first saw it. Ages count from then, so no clocks are compared.
#[derive(Clone, Copy, Debug)]
struct Sighting {
    modified: u64,
    since: Time,
}

/// The state of the current pass over all objects.
#[derive(Clone, Debug, Default)]
struct Round {
    /// A revision from before its first listing.
    began_after: u64,
    has_skipped_page: bool,
    unclaimed: usize,
    /// The tombstone that one of the unclaimed objects lacks.
    example: String,
}

/// The steps of a round.
#[derive(Clone, Debug)]
enum Phase {
    Resting,
    /// Some objects are being listed.
    Objects,
    /// The records are being read.
    Records {
        objects: Vec<String>,
        records: Listing,
    },
    /// The readers are being read.
    Readers {
        objects: Vec<String>,
        records: Listing,
        readers: Listing,
    },
    /// The tombstones are being read, because some objects have no record.
    Tombstones {
        orphans: Vec<String>,
        due: Vec<Transaction>,
        tombstones: Listing,
    },
    /// Objects are being deleted. These transactions follow.
    Collecting(Vec<Transaction>),
}

impl Service for Controller {
    type Config = Config;
    type Heard = Heard;
    /// Time for the next round.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let access = Access::new(&config.access, ctx);
        ctx.set_timer_about((), config.every);
        Ok(Controller {
            config: Arc::clone(config),
            access,
            cursor: String::new(),
            seen: BTreeMap::new(),
            phase: Phase::Resting,
            round: Round::default(),
            revision: 0,
            swept: 0,
            unclaimed: 0,
        })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let reply = match heard {
            Heard::Service(heard) => self.access.hear_service(heard, ctx),
            Heard::Objects(heard) => self.access.hear_objects(heard),
        };
        if let Some(reply) = reply {
            self.on_reply(reply, ctx);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        assert!(matches!(self.phase, Phase::Resting), "one round at a time");
        self.list(ctx);
        Ok(())
    }
}

impl Controller {
    fn list(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.cursor.is_empty() {
            self.round = Round { began_after: self.revision, ..Round::default() };
        }
        self.access.ask(objects::Ask::List { after: self.cursor.clone() }, ctx);
        self.phase = Phase::Objects;
    }

    fn on_reply(&mut self, reply: Reply, ctx: &mut Ctx<'_, Self>) {
        match (std::mem::replace(&mut self.phase, Phase::Resting), reply) {
            (Phase::Objects, Reply::Objects(objects::Answer::Keys { keys: objects, more })) => {
                self.cursor = objects.last().filter(|_| more).cloned().unwrap_or_default();
                let records = Listing::new(keys::snapshots());
                self.access.read(records.next(), ctx);
                self.phase = Phase::Records { objects, records };
            }
            (Phase::Records { objects, mut records }, Reply::Service(Outcome::Answered(Answer::Range(page)))) => {
                let readers = Listing::new(keys::readers());
                let complete = records.take(page);
                self.access.read(if complete { readers.next() } else { records.next() }, ctx);
                self.phase = match complete {
                    true => Phase::Readers { objects, records, readers },
                    false => Phase::Records { objects, records },
                };
            }
            (
                Phase::Readers { objects, records, mut readers },
                Reply::Service(Outcome::Answered(Answer::Range(page))),
            ) => {
                if !readers.take(page) {
                    self.access.read(readers.next(), ctx);
                    self.phase = Phase::Readers { objects, records, readers };
                    return;
                }
                self.revision = records.revision;
                let due = collections(&self.due(&records, &readers.rows, ctx.now()), &records, ctx);
                let orphans = orphans(objects, &records);
                if orphans.is_empty() {
                    return self.collect(due, ctx);
                }
                let tombstones = Listing::new(tombstones::all());
                self.access.read(tombstones.next(), ctx);
                self.phase = Phase::Tombstones { orphans, due, tombstones };
            }
            (
                Phase::Tombstones { orphans, due, mut tombstones },
                Reply::Service(Outcome::Answered(Answer::Range(page))),
            ) => {
                if tombstones.take(page) {
                    return self.delete(orphans, tombstones.rows, due, ctx);
                }
                self.access.read(tombstones.next(), ctx);
                self.phase = Phase::Tombstones { orphans, due, tombstones };
            }
            (Phase::Collecting(due), Reply::Objects(_) | Reply::Service(Outcome::Answered(_))) => {
                self.collect(due, ctx);
            }
            // The routing service does not answer, or forgets the revision that was being read.
            _ => {
                self.round.has_skipped_page = true;
                self.rest(ctx);
            }
        }
    }

    /// Deletes those of the objects without a record that have a tombstone.
    fn delete(
        &mut self,
        mut orphans: Vec<String>,
        tombstones: Vec<Row>,
        mut due: Vec<Transaction>,
        ctx: &mut Ctx<'_, Self>,
    ) {
        let keys = tombstones::take_covered(&mut orphans, &tombstones);
        if let Some(unclaimed) = orphans.first() {
            self.round.unclaimed += orphans.len();
            self.round.example = tombstones::key_for(unclaimed);
        }
        due.extend(tombstones::prune(tombstones, self.swept));
        if keys.is_empty() {
            return self.collect(due, ctx);
        }
        ctx.mark(mark!("dss.orphans", count = keys.len()));
        self.access.ask(objects::Ask::Delete { keys }, ctx);
        self.phase = Phase::Collecting(due);
    }

    /// Sends the next of these transactions. Whether it succeeds shows in the next round.
    fn collect(&mut self, mut due: Vec<Transaction>, ctx: &mut Ctx<'_, Self>) {
        let Some(transaction) = due.pop() else {
            return if self.cursor.is_empty() { self.end_round(ctx) } else { self.list(ctx) };
        };
        self.access.write(Operation::Transact(transaction), ctx);
        self.phase = Phase::Collecting(due);
    }

    fn end_round(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.rest(ctx);
        let Round { began_after, has_skipped_page: false, unclaimed, example } = std::mem::take(&mut self.round) else {
            return;
        };
        self.swept = began_after;
        if std::mem::replace(&mut self.unclaimed, unclaimed) == unclaimed {
            return;
        }
        ctx.mark(mark!("dss.unclaimed", objects = unclaimed));
        if unclaimed > 0 {
            let remedy =
                format!("bring back the routing service's data, or put the key {example} to delete that snapshot");
            ctx.mark(mark!("dss.records_lost", objects = unclaimed, remedy = remedy));
        }
    }

    fn rest(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.phase = Phase::Resting;
        ctx.set_timer_about((), self.config.every);
    }

    /// The records that nothing needs any more.
    fn due(&mut self, records: &Listing, readers: &[Row], now: Time) -> Vec<Found<Snapshot>> {
        let mut territories: BTreeMap<String, Vec<Found<Snapshot>>> = BTreeMap::new();
        for (found, _) in records.snapshots() {
            territories.entry(found.record.territory_id.clone()).or_default().push(found);
        }
        let before = std::mem::take(&mut self.seen);
        let planted = self.config.planted;
        let mut due = Vec::new();
        for (territory, records) in &territories {
            let readers = readers.iter().filter(|row| *row.value == *territory.as_bytes());
            let first_reader = readers.map(|row| row.created).min().unwrap_or(u64::MAX);
            for found in records {
                let id = (territory.clone(), found.record.snapshot_uuid.clone());
                let sighting = match before.get(&id) {
                    Some(known) if known.modified == found.modified => *known,
                    _ => Sighting { modified: found.modified, since: now },
                };
                let age = now.since(self.seen.entry(id).or_insert(sighting).since);
                let is_due = match found.record.state {
                    State::Uploading | State::Verifying if planted.has(Defect::KeepsAbandonedUploads) => false,
                    State::Uploading | State::Verifying => age >= self.config.stale,
                    State::Superseded if planted.has(Defect::CollectsUnderReaders) => {
                        retired_at(found, records).is_some()
                    }
                    State::Superseded => retired_at(found, records)
                        .is_some_and(|retired| retired < first_reader && age >= self.config.grace),
                    State::Committed => false,
                };
                if is_due {
                    due.push(found.clone());
                }
            }
        }
        assert!(due.len() <= records.rows.len(), "a record is due once");
        assert!(due.iter().all(|found| found.record.state != State::Committed), "a committed snapshot stays");
        due
    }
}

/// The transactions that replace these records by their tombstones.
fn collections(due: &[Found<Snapshot>], records: &Listing, ctx: &mut Ctx<'_, Controller>) -> Vec<Transaction> {
    let mut transactions = Vec::new();
    for found in due {
        let Ok(mut transaction) = collect(found) else { unreachable!("the committed snapshot is never due") };
        let Some(unchanged) = transaction.compare.first() else { unreachable!("only an unchanged record is deleted") };
        // A record that was stored under another key than its own cannot be collected.
        let Some(row) = records.rows.iter().find(|row| row.key == unchanged.key) else { continue };
        transaction.then.push(tombstones::put(&found.record, row.created));
        ctx.mark(mark!("dss.collected", state = found.record.state.word()));
        transactions.push(transaction);
    }
    transactions
}

/// The objects whose records are gone. Objects that no upload has created are left alone.
fn orphans(mut objects: Vec<String>, records: &Listing) -> Vec<String> {
    // By key, so that a record that cannot be read counts as well.
    let path = |row: &Row| Some(format!("{}.{}", keys::snapshot_path(&row.key)?, row.created));
    let known: BTreeSet<String> = records.rows.iter().filter_map(path).collect();
    objects.retain(|key| {
        let is_known = key.rsplit_once('/').is_some_and(|(location, _)| known.contains(location));
        !is_known && owner(key).is_some_and(|(territory, snapshot, _)| keys::snapshot(territory, snapshot).is_ok())
    });
    objects
}
