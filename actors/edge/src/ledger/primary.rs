//! The ledger as the primary runs it: it also checks cursors, can be trimmed, and can go on after damage.

use super::timelines::Timelines;
use super::upkeep::Unserved;
use super::{Config, Heard, Ledger, conclude, planted, recovery};
use crate::cursor::{Follow, Followed};
use crate::message::{Fetch, Locate, Scan, Submit};
use crate::planted::storage::{Defect, Planted};
use crate::trim::{Trim, Trimmed};
use component::config::Place;
use component::{Call, Ctx, Request, Service};
use contract::knobs::Knob;
use contract::mark::Meaning;
use contract::plan::PlanError;
use contract::{DiskError, Halt, ProcessId, mark};
use std::sync::Arc;

component::config! {
    /// Configuration of the primary.
    pub(crate) struct NodeConfig {
        ledger: Arc<Config> = part(),
        skip_damage_at: u64 = count(0, 0..=1 << 40, "gives up the unreadable records of a ledger that is damaged at this LSN; 0 for never"),
        defects: Planted = planted(),
        trim_defects: planted::Planted = planted(),
        readers: Readers = part(),
    }
}

/// Who follows the ledger. Only an intake needs timelines, which cost a file for each start.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Readers {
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

component::hears! {
    /// [`Heard`], and the messages that were added later.
    pub(crate) enum Input {
        Submit(Request<Submit>),
        Scan(Request<Scan>),
        Fetch(Request<Fetch>),
        Locate(Request<Locate>),
        Follow(Request<Follow>),
        Trim(Request<Trim>),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Primary {
    ledger: Ledger,
    config: Arc<NodeConfig>,
    /// The intake has brought all records up to this one into the graph.
    intake_lsn: u64,
    timelines: Timelines,
    /// Whether this start must still begin its timeline.
    needs_timeline: bool,
}

impl Service for Primary {
    type Config = NodeConfig;
    type Heard = Input;
    type Timer = ();

    fn boot(config: &Arc<NodeConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let ledger = recovery::recover(&config.ledger, config.skip_damage_at, config.trim_defects, &mut ctx.lend())?;
        let needs_timeline = config.readers.has_intake;
        let timelines = if needs_timeline { Timelines::read(&mut ctx.disk())? } else { Timelines::default() };
        Ok(Primary { ledger, config: Arc::clone(config), intake_lsn: 0, timelines, needs_timeline })
    }

    fn hear(&mut self, input: Input, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let served = self.serve(input, ctx);
        conclude(served, &mut ctx.lend())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.ledger.wake((), &mut ctx.lend())
    }
}

impl Primary {
    fn serve(&mut self, input: Input, ctx: &mut Ctx<'_, Self>) -> Result<(), Unserved> {
        let heard = match input {
            Input::Submit(ask) => {
                if self.needs_timeline && self.ledger.lsn_of(ask.question.0.id, &mut ctx.lend())?.is_none() {
                    let id = ctx.random();
                    if let Err(error) = self.timelines.begin(self.ledger.index.next(), id, &mut ctx.disk()) {
                        // The edge retries.
                        ctx.mark(mark!("edge.ledger_write_failed", error = error.to_string()));
                        return Ok(());
                    }
                    self.needs_timeline = false;
                }
                Heard::Submit(ask)
            }
            Input::Scan(ask) => Heard::Scan(ask),
            Input::Fetch(ask) => Heard::Fetch(ask),
            Input::Locate(ask) => Heard::Locate(ask),
            Input::Follow(Request { call, question }) => return self.on_follow(call, question, ctx),
            Input::Trim(Request { call, question }) => {
                if let Some(trimmed) = self.on_trim(question, ctx)? {
                    call.reply(trimmed, ctx);
                }
                return Ok(());
            }
        };
        self.ledger.serve(heard, &mut ctx.lend())
    }

    /// Returns `None` if the disk has refused a write, so that the sender retries.
    fn on_trim(&mut self, trim: Trim, ctx: &mut Ctx<'_, Self>) -> Result<Option<Trimmed>, Unserved> {
        let Some(keep_from) = self.ledger.check(trim.keep_from, &mut ctx.lend())? else {
            return Ok(Some(Trimmed::Replaced));
        };
        if !trim.is_forced
            && let Some(refusal) = self.objection(keep_from.lsn)
        {
            ctx.mark(mark!("edge.ledger_trim_declined", lsn = keep_from.lsn));
            return Ok(Some(refusal));
        }
        match self.ledger.trim(keep_from.lsn, &mut ctx.lend()) {
            Err(Unserved::Refused(error)) => {
                self.ledger.pause_upkeep(error, &mut ctx.lend());
                return Ok((error == DiskError::NoSpace).then_some(Trimmed::NoSpace));
            }
            trimmed => trimmed?,
        }
        let first = self.ledger.sealed.manifest().first;
        ctx.mark(mark!("edge.ledger_trimmed", first_lsn = first).with_meaning(Meaning::Notice));
        Ok(Some(if first < keep_from.lsn { Trimmed::Unfinished(first) } else { Trimmed::BeginsAt(first) }))
    }

    /// Says who still needs a record before `lsn`. The intake's last record stays too, since it proves its cursor.
    fn objection(&self, lsn: u64) -> Option<Trimmed> {
        let Readers { has_intake, has_gateway, .. } = self.config.readers;
        if lsn <= self.ledger.sealed.manifest().first {
            None
        } else if has_intake
            && self.intake_lsn < lsn
            && !self.config.trim_defects.has(planted::Defect::TrimIgnoresIntake)
        {
            Some(Trimmed::IntakeIsAt(self.intake_lsn))
        } else {
            has_gateway.then_some(Trimmed::HoldsEvidence)
        }
    }

    fn on_follow(&mut self, call: Call<Follow>, follow: Follow, ctx: &mut Ctx<'_, Self>) -> Result<(), Unserved> {
        let trusted = self.config.defects.has(Defect::TrustsCursor).then_some(follow.cursor);
        let checked = trusted.or(self.ledger.check(follow.cursor, &mut ctx.lend())?);
        if self.config.readers.intake == Some(call.from) {
            // An intake asks for more only after the hosts have confirmed all that it has read.
            self.intake_lsn = checked.map_or(0, |cursor| cursor.lsn);
        }
        let Some(cursor) = checked else {
            call.reply(Followed::Replaced, ctx);
            return Ok(());
        };
        let scan = Scan { from: cursor.lsn + 1, limit: follow.limit };
        let mut page = self.ledger.scan(scan, &mut ctx.lend())?;
        let timeline = page.rows.first().and_then(|(lsn, _)| self.timelines.of(*lsn));
        if let Some(end) = page.rows.iter().position(|(lsn, _)| self.timelines.of(*lsn) != timeline) {
            page.next = Some(page.rows[end].0);
            page.rows.truncate(end);
        }
        let timeline = timeline.unwrap_or_else(|| self.ledger.origin());
        call.reply(Followed::Rows { cursor, page, timeline }, ctx);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cursor::Cursor;
    use crate::message::{Record, Submitted};
    use component::alone::Alone;
    use contract::{Disk, Wall};
    use kit::FakeDisk;

    fn boot(skip_damage_at: u64, disk: &mut FakeDisk) -> Result<Alone<Primary>, String> {
        Alone::boot(NodeConfig { skip_damage_at, ..crate::ledger::tests::config() }, &mut Disk::new(disk))
    }

    fn submit(ledger: &mut Alone<Primary>, id: u8, disk: &mut FakeDisk) -> Option<Submitted> {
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
