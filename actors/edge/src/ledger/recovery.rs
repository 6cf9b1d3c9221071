//! Boot: reads the whole ledger, and refuses a damaged one until an operator has decided what to do.

use super::index::{Index, filler};
use super::{Config, LOG, Ledger, PLACE};
use crate::message::Record;
use crate::planted::Defect;
use crate::storage::sync_seals;
use component::Ctx;
use contract::mark::Meaning;
use contract::{Halt, Time, mark};
use journal::{Failure, Log, Reserve};
use std::sync::Arc;

/// Gives up the unreadable records if the first of them has the number `skip_damage_at`.
pub(super) fn recover(config: &Arc<Config>, skip_damage_at: u64, ctx: &mut Ctx<'_, Ledger>) -> Result<Ledger, Halt> {
    assert!(config.group_records > 0 && config.scan_records > 0, "knobs have their least values");
    let mut opened = open(config, ctx);
    if matches!(opened, Err(Failure::Damaged { entry, .. }) if entry == skip_damage_at) {
        journal::patch(LOG, &filler(), &mut ctx.disk())?;
        opened = open(config, ctx);
    }
    if let Err(Failure::Damaged { file, entry: lsn }) = opened {
        // Without the lost ids the ledger cannot recognize their duplicates, so it answers nothing.
        ctx.mark(mark!("edge.ledger_rot", lsn = lsn).with_meaning(Meaning::Damage));
        return Err(Halt::new(format!(
            "the ledger is damaged at lsn {lsn}: an operator must restore it, or set skip_damage_at = {lsn} \
             under [settings.primary] to go on without the unreadable records (file {file})"
        )));
    }
    let ledger = opened?;
    let Ledger { log, index, .. } = &ledger;
    if log.torn() > 0 {
        ctx.mark(mark!("edge.ledger_tail_repaired", bytes = log.torn()).with_meaning(Meaning::TornWrite));
    }
    if let Some(&first) = index.lost.first() {
        ctx.mark(
            mark!("edge.ledger_records_damaged", records = index.lost.len(), first_lsn = first)
                .with_meaning(Meaning::Damage),
        );
    }
    config.places.found(PLACE, index.lsn_of.keys(), ctx);
    config.places.recovered(ctx);
    assert!(index.next() == log.next(), "sequence numbers are dense");
    Ok(ledger)
}

fn open(config: &Arc<Config>, ctx: &mut Ctx<'_, Ledger>) -> Result<Ledger, Failure> {
    let random = ctx.random();
    let mut index = Index::new();
    let mut twice = None;
    let each = |lsn, record: Record| {
        if !index.add(lsn, &record) {
            twice = Some(lsn);
        }
    };
    let log = (LOG, config.file_bytes);
    let mut disk = ctx.disk();
    let log = if config.planted.has(Defect::TrustsPageCache) {
        #[expect(deprecated, reason = "this is the defect that it exists for")]
        Log::recover_trusting(log, random, &mut disk, each)
    } else {
        sync_seals(LOG, &mut disk);
        Log::reopen(log, random, &mut disk, each)
    }?;
    if let Some(entry) = twice {
        return Err(Failure::Damaged { file: LOG.to_owned(), entry });
    }
    let config = Arc::clone(config);
    let reserve = Reserve::default();
    Ok(Ledger { config, log, index, reserve, group: Vec::new(), burst: 0, submitted_at: Time::ZERO })
}
