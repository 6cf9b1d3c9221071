//! The ingest buffer: takes custody of records and gives them up only once they are durable elsewhere.
//!
//! A record is accepted once it is synced in the active log or, if that fails, in the quarantine log. If both fail, it
//! stays in memory as a volatile write error, and its client waits and retries. The two phases of a pass (`drain`,
//! `commit`) run under one gate; `recovery` runs at boot. Records that exceed one segment wait in the `backlog`.

mod backlog;
mod commit;
mod cordon;
mod drain;
mod planted;
mod recovery;
mod stranded;
mod waiting;

pub use backlog::verify;

use crate::gate::Gate;
use crate::message::{
    Commit, Cordon, CordonControl, Drain, ENVELOPE_BYTES, Ended, Ingest, Ingested, Locate, Located, Nudge, Place,
    ROW_BYTES, Record,
};
use crate::places::Places;
use crate::planted::{Defect, Planted};
use crate::storage::{Store, weight};
use backlog::Backlog;
use component::{Call, Ctx, Service};
use contract::{Addr, Duration, Halt, mark};
use log::{Names, Reserve};
use std::collections::BTreeMap;
use std::sync::Arc;
use stranded::Stranded;
use waiting::{Request, Waiting};

/// Takes new records.
pub const ACTIVE: Store = Store::absent("active", "active.log");
/// Takes new records when the active log refuses them.
pub const QUARANTINE: Store = Store::absent("quarantine", "quarantine.log");
/// Holds the records that a pass drains.
pub const STAGING: Store = Store::absent("staging", "staging.log");

component::config! {
    /// Configuration of an ingest buffer.
    pub struct Config {
        places: Places = node(),
        workers: Vec<Addr<Nudge>> = here("worker"),
        segment_bytes: u64 = bytes(65_536, 1_024..=1 << 20, "size of the active and quarantine logs at which they move to the backlog"),
        record_bytes_max: usize = bytes(4_096, 1_024..=65_536, "longest payload of a record"),
        records_max: usize = count(4_096, 64..=100_000_000, "records in custody at which new records wait"),
        volatile_max: usize = count(256, 1..=4_096, "most unacknowledged records that are kept in memory"),
        batch_records: usize = count(32, 1..=64, "records in a page of a pass"),
        batch_bytes: usize = bytes(65_536, 1_024..=262_144, "payload in a page of a pass; one record is always given"),
        gate_timeout: Duration = millis(10_000, 500..=60_000, "timeout after which another worker takes over a pass"),
        cordon_for: Duration = millis(900_000, 5_000..=86_400_000, "how long a cordon lasts whose `cluster check` has not said yes"),
        planted: Planted = planted(),
    }
}

component::hears! {
    /// Messages that the buffer handles.
    pub enum Heard {
        /// A client hands in a record.
        Ingest(component::Request<Ingest>),
        /// A worker asks for a page.
        Drain(component::Request<Drain>),
        /// A worker ends a pass.
        Commit(component::Request<Commit>),
        /// A program asks where records are.
        Locate(component::Request<Locate>),
        /// An operator wants to take the disk away.
        Cordon(component::Request<Cordon>),
        /// An operator inspects, shortens or lifts the cordon.
        Control(component::Request<CordonControl>),
    }
}

/// The ingest buffer of one edge node.
#[derive(Clone, Debug)]
pub struct Buffer {
    config: Arc<Config>,
    names: Names,
    active: Store,
    quarantine: Store,
    staging: Store,
    backlog: Backlog,
    stranded: Stranded,
    reserve: Reserve,
    cordon: cordon::State,
    /// Records that no file took, by id.
    volatile: BTreeMap<u64, Volatile>,
    waiting: Waiting,
    gate: Gate,
    /// Whether a worker has been nudged and has not opened a pass since.
    nudged: bool,
}

/// A record that no file took.
#[derive(Clone, Debug)]
struct Volatile {
    record: Record,
    /// The request that waits for its acknowledgement. Without one, the record was accepted before and is in staging.
    call: Option<Call<Ingest>>,
}

impl Service for Buffer {
    type Config = Config;
    type Heard = Heard;
    /// The buffer sets no timers.
    type Timer = !;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut buffer = recovery::recover(config, ctx)?;
        buffer.resume_cordon(ctx)?;
        Ok(buffer)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.expire_cordon(ctx);
        self.check();
        if !matches!(heard, Heard::Cordon(_) | Heard::Control(_)) {
            self.waiting.expire(ctx.now());
        }
        match heard {
            Heard::Cordon(component::Request { call, question }) => {
                call.reply(self.on_cordon(question, ctx), ctx);
                return Ok(());
            }
            Heard::Control(component::Request { call, question }) => {
                call.reply(self.on_control(question, ctx), ctx);
                return Ok(());
            }
            Heard::Ingest(component::Request { call, question: Ingest(record) }) => {
                // Before it turns a record away, the buffer must be sure that it has not accepted that record earlier.
                let is_unwelcome = self.is_too_long(&record, ctx) || self.held() >= self.config.records_max;
                if !is_unwelcome || self.search_backlog(&[record.id], ctx)? {
                    self.on_ingest(call, record, ctx);
                }
            }
            Heard::Drain(component::Request { call, question }) => call.reply(self.on_drain(call, question, ctx)?, ctx),
            Heard::Commit(component::Request { call, question }) => {
                let ended = self.on_commit(call.from, &question, ctx);
                call.reply(ended, ctx);
                // A nudge during the pass had no effect. After a pass without progress, the workers' timers back off.
                let has_more = !self.waiting.is_empty() || self.backlog.len() > 0;
                if ended == Ended::Committed && !question.delivered.is_empty() && has_more {
                    self.nudged = false;
                    self.nudge(ctx);
                }
            }
            Heard::Locate(component::Request { call, question }) => {
                if self.search_backlog(&question.0, ctx)? {
                    call.reply(self.locate(&question), ctx);
                }
            }
        }
        self.admit_waiting(ctx);
        self.check();
        Ok(())
    }
}

impl Buffer {
    /// Answers once the record is durable. Otherwise it stays silent, and the client retries.
    fn on_ingest(&mut self, call: Call<Ingest>, mut record: Record, ctx: &mut Ctx<'_, Self>) {
        let id = record.id;
        // A retry may be for a record that was stored under a higher limit.
        let is_known = self.is_durable(id) || self.stranded.records.contains_key(&id);
        if self.is_too_long(&record, ctx) && !is_known {
            ctx.mark(mark!("edge.record_too_long", id = id, bytes = record.payload.len()));
            return call.reply(Ingested::TooLong, ctx);
        }
        if self.is_cordoned() {
            return self.wait(call, record, ctx);
        }
        if self.is_durable(id) {
            ctx.mark(mark!("edge.asked_again", id = id));
        } else if !self.volatile.contains_key(&id)
            && let Some(limit) = self.limit_for(weight(&record), ctx)
        {
            ctx.mark(mark!("edge.full", limit = limit));
            return self.wait(call, record, ctx);
        } else {
            record.taken_at = ctx.wall();
            if self.store(std::slice::from_ref(&record), ctx).is_none() {
                self.keep_in_memory(record, Some(call), ctx);
                return self.nudge(ctx);
            }
            self.volatile.remove(&id);
        }
        assert!(self.is_durable(id), "a promise is made only for what a file holds");
        self.accept(id, call, ctx);
    }

    fn is_too_long(&self, record: &Record, ctx: &Ctx<'_, Self>) -> bool {
        // A record that cannot be submitted or read back would stay in custody forever.
        let sendable = ctx.message_bytes_max().saturating_sub(ENVELOPE_BYTES + ROW_BYTES);
        record.payload.len() > self.config.record_bytes_max.min(sendable)
    }

    fn wait(&mut self, call: Call<Ingest>, record: Record, ctx: &mut Ctx<'_, Self>) {
        let capacity = self.config.volatile_max - self.volatile.len();
        self.waiting.push(Request { call, record, received: ctx.now() }, capacity);
        self.nudge(ctx);
    }

    fn admit_waiting(&mut self, ctx: &mut Ctx<'_, Self>) {
        while !self.is_cordoned()
            && let Some(bytes) = self.waiting.first().map(weight)
            && self.limit_for(bytes, ctx).is_none()
            && let Some(Request { call, record, .. }) = self.waiting.pop()
        {
            self.on_ingest(call, record, ctx);
        }
    }

    fn accept(&self, id: u64, call: Call<Ingest>, ctx: &mut Ctx<'_, Self>) {
        self.config.places.accepted(id, "buffer", ctx);
        call.reply(Ingested::Accepted, ctx);
    }

    /// The number of records in custody. A record in two places counts twice.
    fn held(&self) -> usize {
        let stored = self.active.ids().len() + self.quarantine.ids().len() + self.staging.ids().len();
        stored + self.backlog.len() + self.stranded.records.len() + self.volatile.len()
    }

    /// The limit that makes a new record of `bytes` wait for a drain, if any. Spills a full segment to make room.
    fn limit_for(&mut self, bytes: usize, ctx: &mut Ctx<'_, Self>) -> Option<&'static str> {
        if self.held() >= self.config.records_max {
            return Some("records_max");
        }
        // A pass, a spill or a boot may write the records outside the backlog once more.
        let copy = self.active.bytes() + self.quarantine.bytes() + self.staging.bytes();
        if !self.config.planted.has(Defect::NeedsSpaceToDeliver) && !self.reserve.admits(copy + bytes as u64, ctx) {
            return Some("disk");
        }
        if self.is_segment_full() {
            self.spill_segment(ctx);
        }
        self.is_segment_full().then_some("disk")
    }

    /// Keeps a record that no file took in memory, if there is room.
    fn keep_in_memory(&mut self, record: Record, call: Option<Call<Ingest>>, ctx: &mut Ctx<'_, Self>) {
        let id = record.id;
        assert!(!self.active.holds(id) && !self.quarantine.holds(id), "only what no file took is kept in memory");
        if self.volatile.len() >= self.config.volatile_max && !self.volatile.contains_key(&id) {
            return ctx.mark(mark!("edge.volatile_full"));
        }
        ctx.mark(mark!("edge.volatile", id = id));
        let kept = self.volatile.entry(id).or_insert(Volatile { record, call });
        kept.call = call.or(kept.call);
    }

    fn locate(&self, question: &Locate) -> Located {
        // Clients take records in memory as a sign of a failing disk, so other waiting records do not count.
        let cannot_spill = self.is_segment_full() && self.held() < self.config.records_max;
        let is_disk_failing = self.reserve.is_full() || cannot_spill;
        let without_space = if is_disk_failing && !self.is_cordoned() { self.waiting.records().len() } else { 0 };
        let places = [
            (Place::Staged, self.staging.ids().len() + self.stranded.records.len()),
            (Place::Buffered, self.active.ids().len() + self.backlog.len()),
            (Place::Quarantined, self.quarantine.ids().len()),
            (Place::Memory, self.volatile.len() + without_space),
        ];
        Located::answer(question, &places, |id| self.place_of(id))
    }

    fn place_of(&self, id: u64) -> Option<Place> {
        // A client that waits takes any other place as a confirmation.
        if self.is_cordoned() && self.waiting.holds(id) {
            return Some(Place::Memory);
        }
        let stores =
            [(Place::Staged, &self.staging), (Place::Buffered, &self.active), (Place::Quarantined, &self.quarantine)];
        for (place, store) in stores {
            if store.holds(id) {
                return Some(place);
            }
        }
        if self.backlog.ids().contains(&id) {
            return Some(Place::Buffered);
        }
        let is_in_memory = self.volatile.contains_key(&id) || self.waiting.holds(id);
        self.stranded.place_of(id).or(is_in_memory.then_some(Place::Memory))
    }

    /// Whether a file holds the record durably.
    fn is_durable(&self, id: u64) -> bool {
        self.active.holds(id) || self.quarantine.holds(id) || self.staging.holds(id) || self.backlog.ids().contains(&id)
    }

    /// Makes the records durable in the active log or, failing that, in quarantine; returns the place that took them.
    fn store(&mut self, records: &[Record], ctx: &mut Ctx<'_, Self>) -> Option<&'static str> {
        assert!(!records.is_empty(), "there is something to store");
        for store in [&mut self.active, &mut self.quarantine] {
            // The first batch of a file needs no seal, as it is synced before the file gets its name.
            let is_new = !store.exists();
            match store.append(records, &mut self.names, &mut ctx.disk()) {
                Ok(()) => {
                    self.config.places.stored(store.place, records, ctx);
                    if !is_new {
                        store.guard(&mut ctx.disk());
                    }
                    return Some(store.place);
                }
                Err(failure) => {
                    ctx.mark(mark!("edge.write_failed", place = store.place, error = failure.to_string()));
                }
            }
        }
        None
    }

    /// Tells a random worker to drain now, unless a nudge is outstanding.
    fn nudge(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.nudged || self.config.workers.is_empty() {
            return;
        }
        let which = ctx.random_below(self.config.workers.len() as u64) as usize;
        ctx.send(self.config.workers[which], Nudge);
        self.nudged = true;
    }

    /// Checks what must hold between any two events.
    fn check(&self) {
        assert!(self.volatile.len() <= self.config.volatile_max, "the write-error list is bounded");
        if let Some(pass) = self.gate.holder() {
            assert!(!pass.records.is_empty(), "a pass that holds the gate yields something");
        }
    }
}
