//! Measures outages with the elected manager's monotonic clock, and hands them to the next term through the routing service.
//!
//! Time in which no manager watched does not count: the hosts may have served, and only a date could say how long it was.

use super::downtime::{Booked, Downtime, millis};
use super::upgrade::Upgrade;
use super::{ELECTION, Manager, Phase, valid};
use crate::event::Outage;
use crate::fact::OutageFact;
use crate::message::{Duty, Report};
use crate::planted::Defect;
use component::Ctx;
use consensus::rcs::message::{Answer, Operation, Row};
use consensus::rcs::schema::{self, Found, Guard, Swap};
use contract::{Duration, Halt, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Readers of posts skip this key, because it does not end in a number.
const KEY: &[u8] = b"posts/handover";
/// A manager that crashes loses this much of a running outage.
const SAVE_EVERY: Duration = Duration::from_secs(1);
/// After a longer gap between two events, the manager itself was stalled.
const STALL: Duration = Duration::from_secs(3);

/// The record that one leader leaves for the next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Handover {
    /// The format that all nodes read. See [`Upgrade`].
    format: u8,
    /// The election of its writer.
    token: u64,
    /// The downtime that is not in the logs yet, by territory.
    down_ms: BTreeMap<u32, Booked>,
}

impl schema::Record for Handover {
    const NAME: &'static str = "handover";
}

/// The measurements of one term.
#[derive(Clone, Debug, Default)]
pub(super) struct Watch {
    token: u64,
    pub has_resigned: bool,
    pub upgrade: Upgrade,
    /// The downtime of each territory, up to `counted_at`.
    down: BTreeMap<u32, Downtime>,
    counted_at: Time,
    /// The record in the routing service; `None` while a write may change it.
    stored: Option<Handover>,
    /// The revision of that record; 0 if there is none.
    revision: u64,
    saving: Option<PendingSave>,
    saved_at: Time,
    /// When the last [`OutageFact::Watched`] was emitted.
    marked_at: Time,
    /// The territories that were up since then.
    heard: BTreeSet<u32>,
    /// The territories among them that had no outage left to log.
    settled: BTreeSet<u32>,
}

#[derive(Clone, Debug)]
struct PendingSave {
    ticket: u64,
    record: Handover,
}

impl Watch {
    pub fn awaits(&self, ticket: u64) -> bool {
        self.saving.as_ref().is_some_and(|save| save.ticket == ticket)
    }

    /// Whether the format has yet to reach the routing service for the first time.
    pub fn owes_format(&self) -> bool {
        self.revision == 0
    }

    pub fn on_saved(&mut self, answer: Option<&Answer>) {
        let written = self.saving.take().map(|save| save.record);
        match answer.map(Swap::<Handover>::read) {
            Some(Ok(Swap::Made { revision })) => (self.stored, self.revision) = (written, revision),
            Some(Ok(Swap::Lost(there))) => self.revision = there.map_or(0, |found| found.modified),
            Some(Err(_)) | None => {}
        }
    }
}

impl Manager {
    /// Takes over from the last term, unless this one only reads the records again.
    pub(super) fn begin_watch(&mut self, token: u64, rows: &[Row], now: Time) -> Result<(), Halt> {
        if token == self.watch.token {
            return Ok(());
        }
        let row = rows.iter().find(|row| row.key[..] == *KEY);
        let found = row.map(Found::read).transpose().map_err(|why| Halt::new(format!("{why}: delete that key")))?;
        let Found { record, modified } = found.unwrap_or(Found { record: Handover::default(), modified: 0 });
        // A manager that reaches too few hosts resigns again and again. If no other one took over, the outages went on.
        let pause = now.since(self.watch.saved_at);
        let went_on = self.watch.has_resigned && record.token == self.watch.token && pause <= self.config.resign_after;
        let upgrade = Upgrade::from_format(record.format, &self.config.readers);
        self.watch = Watch { token, upgrade, revision: modified, counted_at: now, ..Watch::default() };
        for (territory, post) in &self.view.posts {
            let Some(booked) = record.down_ms.get(territory) else { continue };
            let down = self.watch.down.entry(*territory).or_insert(Downtime::resume(booked));
            if went_on {
                down.pass(post.record.epoch, pause);
            }
        }
        self.watch.stored = Some(record);
        Ok(())
    }

    /// Books the time since the last call.
    fn count(&mut self, now: Time) {
        let time = now.since(std::mem::replace(&mut self.watch.counted_at, now));
        if time <= STALL.max(2 * self.config.tell_every) {
            for (territory, post) in &self.view.posts {
                self.watch.down.entry(*territory).or_default().pass(post.record.epoch, time);
            }
        }
    }

    /// Ends a territory's downtime, if this report says that its current host is up.
    pub(super) fn watch_report(&mut self, report: &Report, now: Time) {
        let (Phase::Leading { .. }, Some((territory, epoch))) = (&self.phase, report.serves) else { return };
        if !report.is_up || self.view.posts.get(&territory).is_none_or(|post| post.record.epoch != epoch) {
            return;
        }
        self.count(now);
        let Watch { down, stored, heard, settled, .. } = &mut self.watch;
        let down = down.entry(territory).or_default();
        down.up(epoch, report.outage);
        heard.insert(territory);
        let is_stored = stored.as_ref().is_none_or(|stored| stored.down_ms.contains_key(&territory));
        if epoch <= report.outage.max(1) && !is_stored {
            settled.insert(territory);
        }
    }

    /// Notes a new host. The view must still have the old post, because the time until now is booked under its epoch.
    pub(super) fn watch_appointment(&mut self, territory: u32, epoch: u64, ctx: &mut Ctx<'_, Self>) {
        self.count(ctx.now());
        self.watch.down.entry(territory).or_default().appoint(epoch);
        self.emit_watch(ctx);
        ctx.emit(OutageFact::Appointed { token: self.watch.token, territory, epoch });
    }

    /// Books the time since the last round of orders, and saves the downtimes if that is due.
    pub(super) fn keep_watch(&mut self, ctx: &mut Ctx<'_, Self>) {
        let now = ctx.now();
        self.count(now);
        self.watch.upgrade.poll(ctx);
        if now.since(self.watch.marked_at) >= SAVE_EVERY {
            self.emit_watch(ctx);
        }
        let resigns_soon = now.since(self.majority_heard_at) + 2 * self.config.tell_every > self.config.resign_after;
        let is_due = resigns_soon || self.watch.owes_format() || now.since(self.watch.saved_at) >= SAVE_EVERY;
        if is_due && self.watch.saving.is_none() {
            self.save_watch(ctx);
        }
    }

    fn save_watch(&mut self, ctx: &mut Ctx<'_, Self>) {
        let watch = &mut self.watch;
        let mut record = Handover { format: watch.upgrade.format(), token: watch.token, down_ms: BTreeMap::new() };
        for (territory, down) in &watch.down {
            // The gaps between a healthy host's reports are not worth a write.
            if down.total() >= SAVE_EVERY.max(4 * self.config.tell_every) {
                record.down_ms.insert(*territory, down.booked());
            }
        }
        if watch.stored.as_ref().is_some_and(|it| it.format == record.format && it.down_ms == record.down_ms) {
            return;
        }
        let before = Found { record: watch.stored.take().unwrap_or_default(), modified: watch.revision };
        let transaction = valid(Guard::new(ELECTION, watch.token)).over(schema::replace(KEY.into(), &before, &record));
        let ticket = self.service.write(Operation::Transact(transaction), 0, ctx);
        watch.saving = Some(PendingSave { ticket, record });
        watch.saved_at = ctx.now();
    }

    fn emit_watch(&mut self, ctx: &mut Ctx<'_, Self>) {
        let heard = std::mem::take(&mut self.watch.heard);
        let silent = self.view.posts.keys().copied().filter(|territory| !heard.contains(territory)).collect();
        let settled = std::mem::take(&mut self.watch.settled).into_iter().collect();
        self.watch.marked_at = ctx.now();
        ctx.emit(OutageFact::Watched { token: self.watch.token, silent, settled });
    }

    /// The outage of a duty with its measured length, in place of the difference between two dates.
    pub(super) fn measured(&self, duty: &Duty) -> Option<Outage> {
        let outage = duty.outage?;
        if self.config.planted.has(Defect::OutageByDates) {
            return Some(outage);
        }
        let lasted = self.watch.down.get(&duty.territory)?.outage(duty.epoch)?;
        Some(Outage { lost_ms: outage.back_ms.saturating_sub_unsigned(millis(lasted)), ..outage })
    }
}
