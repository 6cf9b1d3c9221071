//! The log of all territories, as far as snapshots need one: where it begins and ends. It never fails.
//!
//! It watches the records of the snapshots, and trims each territory's log up to what a recovery may still need. It
//! states everything that it sees, in order and without gaps, which is what the oracle knows of the records.

use crate::fact::Fact;
use crate::records::{Listing, log_needed_from};
use component::{Ctx, Service};
use consensus::rcs::client::{self, Client, Ended, Outcome};
use consensus::rcs::message::{Answer, Ask, Change, Row, Watch};
use consensus::rcs::schema::{Found, Snapshot, keys};
use contract::{Blob, Duration, Halt, mark};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Appends entries to a territory's log. The reply is the number of its last entry, or `None` if the entries from
/// `from` on are not all there any more.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Follow {
    /// The territory.
    pub territory: String,
    /// The first entry that the sender lacks.
    pub from: u64,
    /// How many entries to append.
    pub append: u64,
}
component::request!(Follow => Option<u64> = "dss.follow/1");

component::config! {
    /// Configuration of the log.
    pub struct Config {
        service: Arc<client::Config> = part(),
        look_every: Duration = millis(50, 1..=10_000, "time between two polls of the snapshot records, on average"),
    }
}

component::hears! {
    /// Messages that the log receives.
    pub enum Heard {
        /// From hosts.
        Follow(component::Request<Follow>),
        /// From the routing service.
        Service(component::Reply<Ask>),
    }
}

/// The log.
#[derive(Clone, Debug)]
pub struct Log {
    config: Arc<Config>,
    service: Client,
    /// By territory.
    entries: BTreeMap<String, Span>,
    /// The records by key, and the revision up to which they are known.
    records: BTreeMap<Blob, Found<Snapshot>>,
    revision: u64,
    /// The records are being read anew.
    listing: Option<Listing>,
}

/// The numbers of a territory's first and last entry.
#[derive(Clone, Copy, Debug)]
struct Span {
    first: u64,
    end: u64,
}

const EMPTY: Span = Span { first: 1, end: 0 };

impl Service for Log {
    type Config = Config;
    type Heard = Heard;
    /// Time for the next look at the records.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let service = Client::with_backoff(Arc::clone(&config.service), ctx);
        let config = Arc::clone(config);
        let entries = BTreeMap::new();
        let records = BTreeMap::new();
        let mut log = Log { config, service, entries, records, revision: 0, listing: None };
        log.list(ctx);
        Ok(log)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Follow(component::Request { call, question: Follow { territory, from, append } }) => {
                let Span { first, end } = self.entries.entry(territory).or_insert(EMPTY);
                assert!(from <= *end + 1, "nobody has entries that were never appended");
                *end += append;
                call.reply((from >= *first).then_some(*end), ctx);
            }
            Heard::Service(heard) => {
                if let Some(ended) = self.service.hear(heard, ctx) {
                    self.on_ended(ended, ctx);
                }
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.service.watch(Watch { keys: keys::snapshots(), from: self.revision + 1, limit: 100 }, ctx);
        Ok(())
    }
}

impl Log {
    fn list(&mut self, ctx: &mut Ctx<'_, Self>) {
        let listing = Listing::new(keys::snapshots());
        self.service.read(listing.next(), ctx);
        self.listing = Some(listing);
    }

    fn on_ended(&mut self, ended: Ended, ctx: &mut Ctx<'_, Self>) {
        match (ended.outcome, self.listing.take()) {
            (Outcome::Answered(Answer::Range(page)), Some(mut listing)) => {
                if !listing.take(page) {
                    self.service.read(listing.next(), ctx);
                    self.listing = Some(listing);
                    return;
                }
                ctx.emit(Fact::Listed {});
                self.records.clear();
                for row in &listing.rows {
                    self.on_record(row, ctx);
                }
                self.told(listing.revision, ctx);
            }
            (Outcome::Answered(Answer::Changes { until, changes, .. }), None) => {
                for change in changes {
                    let revision = change.revision();
                    if revision > self.revision + 1 {
                        self.told(revision - 1, ctx);
                    }
                    match change {
                        Change::Put(row) => self.on_record(&row, ctx),
                        Change::Deleted { key, .. } => self.on_deleted(&key, ctx),
                    }
                }
                self.told(until.max(self.revision), ctx);
            }
            // It did not answer in time, or has forgotten the changes that are missing here.
            _ => return self.list(ctx),
        }
        ctx.set_timer_about((), self.config.look_every);
    }

    fn on_record(&mut self, row: &Row, ctx: &mut Ctx<'_, Self>) {
        let found = Found::<Snapshot>::read(row).unwrap_or_else(|why| panic!("everybody writes sound records: {why}"));
        let Snapshot { territory_id: territory, snapshot_uuid: snapshot, state, lsn, .. } = found.record.clone();
        if self.records.is_empty() {
            // Not before: a run ends when everybody who has begun is done, and others may not have begun yet.
            ctx.mark(mark!("workload.done"));
        }
        ctx.emit(Fact::Recorded { territory, snapshot, generation: row.created, state, lsn });
        self.records.insert(row.key.clone(), found);
    }

    fn on_deleted(&mut self, key: &Blob, ctx: &mut Ctx<'_, Self>) {
        let Some(Found { record, .. }) = self.records.remove(key) else { return };
        ctx.emit(Fact::Dropped { territory: record.territory_id, snapshot: record.snapshot_uuid });
    }

    /// Every change up to `revision` is stated. Trims what no recovery needs any more.
    fn told(&mut self, revision: u64, ctx: &mut Ctx<'_, Self>) {
        assert!(revision >= self.revision, "a watch does not go back");
        self.revision = revision;
        ctx.emit(Fact::Told { revision });
        let territories: BTreeSet<&String> = self.records.values().map(|found| &found.record.territory_id).collect();
        for territory in territories {
            let records: Vec<&Found<Snapshot>> =
                self.records.values().filter(|found| found.record.territory_id == *territory).collect();
            let needed = log_needed_from(records);
            let Span { first, .. } = self.entries.entry(territory.clone()).or_insert(EMPTY);
            if needed > *first {
                *first = needed;
                ctx.emit(Fact::Trimmed { territory: territory.clone(), first: needed });
            }
        }
    }
}
