//! The ledger as the primary runs it: it also checks cursors, and can go on after damage.

use super::timelines::Timelines;
use super::{Config, Heard, Ledger, recovery};
use crate::cursor::{Follow, Followed};
use crate::message::{Fetch, Locate, Scan, Submit};
use crate::planted::storage::{Defect, Planted};
use component::config::Place;
use component::{Call, Ctx, Request, Service};
use contract::knobs::Knob;
use contract::plan::PlanError;
use contract::{Halt, mark};
use std::sync::Arc;

component::config! {
    /// Configuration of the primary.
    pub(crate) struct NodeConfig {
        ledger: Arc<Config> = part(),
        skip_damage_at: u64 = count(0, 0..=1 << 40, "gives up the unreadable records of a ledger that is damaged at this LSN; 0 for never"),
        defects: Planted = planted(),
        readers: Readers = part(),
    }
}

/// Who follows the ledger. Only an intake needs timelines, which cost a file for each start.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Readers {
    has_intake: bool,
}

impl component::Settings for Readers {
    fn knobs() -> Vec<Knob> {
        Vec::new()
    }

    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        Ok(Readers { has_intake: place.site.directory.count("intake") > 0 })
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
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Primary {
    ledger: Ledger,
    defects: Planted,
    timelines: Timelines,
    /// Whether this start must still begin its timeline.
    needs_timeline: bool,
}

impl Service for Primary {
    type Config = NodeConfig;
    type Heard = Input;
    type Timer = ();

    fn boot(config: &Arc<NodeConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let ledger = recovery::recover(&config.ledger, config.skip_damage_at, &mut ctx.lend())?;
        let needs_timeline = config.readers.has_intake;
        let timelines = if needs_timeline { Timelines::read(&mut ctx.disk())? } else { Timelines::default() };
        Ok(Primary { ledger, defects: config.defects, timelines, needs_timeline })
    }

    fn hear(&mut self, input: Input, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let heard = match input {
            Input::Submit(ask) => {
                if self.needs_timeline && !self.ledger.index.lsn_of.contains_key(&ask.question.0.id) {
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
        };
        self.ledger.hear(heard, &mut ctx.lend())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.ledger.wake((), &mut ctx.lend())
    }
}

impl Primary {
    fn on_follow(&mut self, call: Call<Follow>, follow: Follow, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let trusted = self.defects.has(Defect::TrustsCursor).then_some(follow.cursor);
        let Some(cursor) = trusted.or(self.ledger.index.check(follow.cursor)) else {
            call.reply(Followed::Replaced, ctx);
            return Ok(());
        };
        let scan = Scan { from: cursor.lsn + 1, limit: follow.limit };
        let Some(mut page) = self.ledger.scan(scan, &mut ctx.lend())? else { return Ok(()) };
        let timeline = page.rows.first().and_then(|(lsn, _)| self.timelines.of(*lsn));
        if let Some(end) = page.rows.iter().position(|(lsn, _)| self.timelines.of(*lsn) != timeline) {
            page.next = Some(page.rows[end].0);
            page.rows.truncate(end);
        }
        let timeline = timeline.unwrap_or_else(|| self.ledger.index.origin());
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
        let ledger = Arc::new(crate::testing::crash_points::ledger::config());
        let readers = Readers { has_intake: false };
        Alone::boot(NodeConfig { ledger, readers, skip_damage_at, defects: Planted::default() }, &mut Disk::new(disk))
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
