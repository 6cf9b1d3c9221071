//! Serves those who follow the ledger, and trims only what none of them needs.

use super::Ledger;
use super::upkeep::Unserved;
use crate::cursor::{Follow, Followed};
use crate::message::Scan;
use crate::planted::Defect;
use crate::trim::{Trim, Trimmed};
use component::config::Place;
use component::{Call, Ctx};
use contract::fact::Meaning;
use contract::knobs::Knob;
use contract::plan::PlanError;
use contract::{DiskError, ProcessId, mark};

/// Who follows the ledger. Only an intake needs timelines, which cost a file for each start.
#[derive(Clone, Copy, Debug, Default)]
pub struct Readers {
    pub(super) has_intake: bool,
    /// The intake's process is unknown if a program's own role gives it another name.
    pub(super) intake: Option<ProcessId>,
    pub(super) has_gateway: bool,
}

impl component::Settings for Readers {
    fn knobs() -> Vec<Knob> {
        Vec::new()
    }

    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        let directory = place.site.directory;
        Ok(Readers {
            has_intake: directory.count("intake") > 0,
            intake: directory.entries().iter().find(|it| it.role == "intake" && it.process == "intake").map(|it| it.id),
            has_gateway: directory.count("boundary") > 0,
        })
    }
}

impl Ledger {
    /// Begins this start's timeline before its first new record. Returns false if the disk refuses, so that the edge retries.
    pub(super) fn begin_timeline(&mut self, record: u64, ctx: &mut Ctx<'_, Self>) -> Result<bool, Unserved> {
        if self.needs_timeline && self.lsn_of(record, ctx)?.is_none() {
            let id = ctx.random();
            if let Err(error) = self.timelines.begin(self.index.next(), id, &mut ctx.disk()) {
                ctx.mark(mark!("edge.ledger_write_failed", error = error.to_string()));
                return Ok(false);
            }
            self.needs_timeline = false;
        }
        Ok(true)
    }

    /// Returns `None` if the disk has refused a write, so that the sender retries.
    pub(super) fn on_trim(&mut self, trim: Trim, ctx: &mut Ctx<'_, Self>) -> Result<Option<Trimmed>, Unserved> {
        let Some(keep_from) = self.check(trim.keep_from, ctx)? else {
            return Ok(Some(Trimmed::Replaced));
        };
        if !trim.is_forced
            && let Some(refusal) = self.objection(keep_from.lsn)
        {
            ctx.mark(mark!("edge.ledger_trim_declined", lsn = keep_from.lsn));
            return Ok(Some(refusal));
        }
        match self.trim(keep_from.lsn, ctx) {
            Err(Unserved::Refused(error)) => {
                self.pause_upkeep(error, ctx);
                return Ok((error == DiskError::NoSpace).then_some(Trimmed::NoSpace));
            }
            trimmed => trimmed?,
        }
        let first = self.sealed.manifest().first;
        ctx.mark(mark!("edge.ledger_trimmed", first_lsn = first).with_meaning(Meaning::Notice));
        Ok(Some(if first < keep_from.lsn { Trimmed::Unfinished(first) } else { Trimmed::BeginsAt(first) }))
    }

    /// Says who still needs a record before `lsn`. The intake's last record stays too, since it proves its cursor.
    fn objection(&self, lsn: u64) -> Option<Trimmed> {
        let Readers { has_intake, has_gateway, .. } = self.config.readers;
        if lsn <= self.sealed.manifest().first {
            None
        } else if has_intake && self.intake_lsn < lsn && !self.config.planted.has(Defect::TrimIgnoresIntake) {
            Some(Trimmed::IntakeIsAt(self.intake_lsn))
        } else {
            has_gateway.then_some(Trimmed::HoldsEvidence)
        }
    }

    pub(super) fn on_follow(
        &mut self,
        call: Call<Follow>,
        follow: Follow,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Unserved> {
        let trusted = self.config.planted.has(Defect::TrustsCursor).then_some(follow.cursor);
        let checked = trusted.or(self.check(follow.cursor, ctx)?);
        if self.config.readers.intake == Some(call.from) {
            // An intake asks for more only after the hosts have confirmed all that it has read.
            self.intake_lsn = checked.map_or(0, |cursor| cursor.lsn);
        }
        let Some(cursor) = checked else {
            call.reply(Followed::Replaced, ctx);
            return Ok(());
        };
        let scan = Scan { from: cursor.lsn + 1, limit: follow.limit };
        let mut page = self.scan(scan, ctx)?;
        let timeline = page.rows.first().and_then(|(lsn, _)| self.timelines.of(*lsn));
        if let Some(end) = page.rows.iter().position(|(lsn, _)| self.timelines.of(*lsn) != timeline) {
            page.next = Some(page.rows[end].0);
            page.rows.truncate(end);
        }
        let timeline = timeline.unwrap_or_else(|| self.origin());
        call.reply(Followed::Rows { cursor, page, timeline }, ctx);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cursor::Cursor;
    use crate::ledger::Config;
    use crate::message::{Record, Submit, Submitted};
    use component::alone::Alone;
    use contract::{Disk, Wall};
    use kit::FakeDisk;

    fn boot(skip_damage_at: u64, disk: &mut FakeDisk) -> Result<Alone<Ledger>, String> {
        Alone::boot(Config { skip_damage_at, ..crate::testing::crash_points::ledger::config() }, &mut Disk::new(disk))
    }

    fn submit(ledger: &mut Alone<Ledger>, id: u8, disk: &mut FakeDisk) -> Option<Submitted> {
        let record = Record { id: id.into(), taken_at: Wall(0), payload: vec![id; 8].into() };
        ledger.ask(Submit(record), &mut Disk::new(disk)).unwrap()
    }

    #[test]
    fn an_operator_can_give_up_any_damaged_record_and_the_others_keep_their_numbers() {
        for (lost, kept) in [(1, [2, 3, 4]), (2, [1, 3, 4]), (3, [1, 2, 4])] {
            let mut disk = FakeDisk::default();
            let mut ledger = boot(0, &mut disk).unwrap();
            for id in 1..=3 {
                submit(&mut ledger, id, &mut disk);
            }
            let file = disk.file(crate::ledger::LOG);
            let payload = disk.bytes(&file).windows(8).position(|bytes| bytes == [lost; 8]).unwrap();
            disk.change(&file, |bytes| bytes[payload] ^= 0x80);
            assert!(boot(9, &mut disk).is_err_and(|why| why.contains(&format!("skip_damage_at = {lost}"))));
            boot(lost.into(), &mut disk).unwrap();
            disk.power_loss();
            let mut ledger = boot(0, &mut disk).unwrap();
            assert_eq!(submit(&mut ledger, lost, &mut disk), Some(Submitted::Applied(4)));
            let read = ledger.ask(Follow::new(Cursor::START, 9), &mut Disk::new(&mut disk));
            let Ok(Some(Followed::Rows { page, .. })) = read else { panic!("{read:?}") };
            assert_eq!(Vec::from_iter(page.rows.iter().map(|(lsn, _)| *lsn)), kept);
        }
    }
}
