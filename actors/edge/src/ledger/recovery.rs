//! Boot reads the manifest and the log, and refuses a damaged log until an operator has decided what to do.
//!
//! A ledger of release 0.1.1 or earlier is just a long log, which its first boot seals file by file.

use super::index::{Index, filler};
use super::sealed::Sealed;
use super::timelines::Timelines;
use super::upkeep::{SEAL_RECORDS, Unserved};
use super::{Config, LOG, Ledger, PLACE};
use crate::message::Record;
use crate::planted::Defect;
use crate::storage::sync_seals;
use component::Ctx;
use contract::fact::Meaning;
use contract::{DiskError, Halt, Time, mark};
use log::{Failure, Log, Reserve};
use std::sync::Arc;

/// Gives up the unreadable records if the first of them has the number `skip_damage_at`.
pub(super) fn recover(config: &Arc<Config>, ctx: &mut Ctx<'_, Ledger>) -> Result<Ledger, Halt> {
    assert!(config.group_records > 0 && config.scan_records > 0, "knobs have their least values");
    let random = ctx.random();
    let listing = list_and_sync_seals(config, ctx);
    let mut sealed = Sealed::open(listing.as_deref().unwrap_or_default(), config.planted, &mut ctx.disk())?;
    let mut opened = open_log(config, &sealed, random, ctx);
    if matches!(opened, Err(Failure::Damaged { entry, .. }) if entry == config.skip_damage_at) {
        log::patch(LOG, &filler(), &mut ctx.disk())?;
        opened = open_log(config, &sealed, ctx.random(), ctx);
    }
    if let Err(Failure::Damaged { file, entry: lsn }) = opened {
        // Without the lost ids the ledger cannot recognize their duplicates, so it answers nothing.
        ctx.mark(mark!("edge.ledger_rot", lsn = lsn).with_meaning(Meaning::Damage));
        return Err(Halt::new(remedy(lsn, &file)));
    }
    let (log, index) = opened?;
    let lsn = sealed.manifest().next();
    if !(log.start()..=log.next()).contains(&lsn) {
        listing?;
        ctx.mark(mark!("edge.ledger_rot", lsn = lsn).with_meaning(Meaning::Damage));
        let file = if lsn < log.start() { "ledger1.manifest" } else { LOG };
        return Err(Halt::new(format!("the ledger's file {file}-* is missing or out of date: restore the ledger")));
    }
    assert!(index.next() == log.next(), "sequence numbers are dense");
    sealed.remove_unused(&mut ctx.disk());
    sealed.skip_damage_at(config.skip_damage_at, &mut ctx.disk())?;
    let mut ledger = Ledger {
        config: Arc::clone(config),
        log,
        index,
        sealed,
        paused_until: Time::ZERO,
        reserve: Reserve::default(),
        group: Vec::new(),
        burst: 0,
        submitted_at: Time::ZERO,
        intake_lsn: 0,
        timelines: Timelines::default(),
        needs_timeline: config.readers.has_intake,
    };
    report(&mut ledger, ctx)?;
    while ledger.is_seal_due(ctx) && ledger.upkeep(ctx)? {}
    Ok(ledger)
}

pub(super) fn remedy(lsn: u64, file: &str) -> String {
    format!(
        "the ledger is damaged at lsn {lsn}: an operator must restore it, or set skip_damage_at = {lsn} \
         under [settings.primary] to go on without the unreadable records (file {file})"
    )
}

/// Stored simulations depend on the number of disk calls, so a failed listing is not repeated.
fn list_and_sync_seals(config: &Config, ctx: &mut Ctx<'_, Ledger>) -> Result<Vec<String>, DiskError> {
    if config.planted.has(Defect::TrustsPageCache) { Ok(Vec::new()) } else { sync_seals(LOG, &mut ctx.disk()) }
}

fn open_log(
    config: &Config,
    sealed: &Sealed,
    random: u64,
    ctx: &mut Ctx<'_, Ledger>,
) -> Result<(Log<Record>, Index), Failure> {
    let mut index = Index::after(sealed.manifest().end);
    let mut twice = None;
    let each = |lsn, record: Record| {
        // After a crash, the log may still have records that are sealed.
        if lsn >= sealed.manifest().next() && !index.add(lsn, &record) {
            twice = Some(lsn);
        }
    };
    let log = (LOG, config.file_bytes);
    let log = if config.planted.has(Defect::TrustsPageCache) {
        Log::recover_with_defect(log, random, &mut ctx.disk(), each)
    } else {
        Log::reopen(log, random, &mut ctx.disk(), each)
    }?;
    twice.map_or(Ok((log, index)), |entry| Err(Failure::Damaged { file: LOG.to_owned(), entry }))
}

fn report(ledger: &mut Ledger, ctx: &mut Ctx<'_, Ledger>) -> Result<(), Halt> {
    if ledger.log.torn() > 0 {
        ctx.mark(mark!("edge.ledger_tail_repaired", bytes = ledger.log.torn()).with_meaning(Meaning::TornWrite));
    }
    let manifest = ledger.sealed.manifest();
    let mut unread = manifest.records();
    if let Some(first) = manifest.lost.first().map(|range| range.start).or(ledger.index.lost.first().copied()) {
        let records = manifest.end.lsn - unread + ledger.index.lost.len() as u64;
        let given_up = mark!("edge.ledger_records_damaged", records = records, first_lsn = first, settled = true);
        ctx.mark(given_up.with_meaning(Meaning::Damage));
    }
    let mut ids = Vec::from_iter(ledger.index.lsn_of.keys().copied());
    // A short index is as cheap to read as the log, and the oracles then see what is really on the disk.
    if unread < SEAL_RECORDS as u64 {
        match ledger.with_index(ctx, |sealed, ctx| sealed.ids(&mut ctx.disk())) {
            Ok(sealed) => {
                ids.extend(sealed);
                unread = 0;
            }
            Err(Unserved::Refused(_)) => {}
            Err(Unserved::Halt(halt)) => return Err(halt),
        }
    }
    ledger.config.places.found_in_part(PLACE, ids, unread, ctx);
    ledger.config.places.recovered(ctx);
    Ok(())
}
