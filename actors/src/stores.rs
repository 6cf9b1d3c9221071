//! How the files of each shipped role are verified, repaired and carried across a restore.

use crate::archive::real::Mapped;
use crate::archive::real::folder::{Error, Folder};
use component::operator::{RESTORED, restore_record};
use contract::{Disk, Halt, Open, Wall};
use host::storage::Mapping;
use std::fs::File;
use std::io;
use std::path::Path;
use stormproof_node::node::Store;

const IDENTITIES: &str = "identities-";
const RESTORED_DRAFT: &str = "restored-new";
const REPLICA: &str =
    "replace its disk with `cluster replace`, and its peers refill it; without peers, restore a backup";

/// For [`Catalog::stores`](stormproof_node::node::Catalog::stores). The other roles keep nothing but logs.
pub const STORES: &[Store] = &[
    Store::of("edge")
        .check(|_, disk| edge::buffer::verify(disk), &["backlog1.log", "receipts1"], &["edge.file_missing"])
        .starts_without_files()
        .remedy(
            "put a missing file back and restart the edge, or give it up by removing its receipt from the disk; \
             find lost records with `edge status ID...`, and send them again",
        ),
    Store::of("primary")
        .check(|_, disk| edge::ledger::verify(disk), &["ledger1.records", "ledger1.manifest"], &["edge.ledger_rot"])
        .carry("records of its ledger that the backup lacks", |present, restored, random, ends| {
            edge::ledger::carry(present, restored, random, ends.get(edge::ledger::LOG).copied())
        })
        .on_rollback(|disk, _| edge::ledger::roll_back(disk))
        .remedy(
            "restore a backup with `cluster restore`, which keeps the newer records; or give up the unreadable ones \
             with `skip_damage_at = LSN` under [settings.primary]",
        ),
    Store::of("boundary").carry("pieces of evidence that the backup lacks", |present, restored, random, _| {
        Ok((outbound::boundary::carry(present, restored, random)?, None))
    }),
    Store::of("purse").carry("changes of its budgets that the backup lacks", |present, restored, random, _| {
        Ok((outbound::purse::carry(present, restored, random)?, None))
    }),
    Store::of("rcs")
        .check(|_, disk| consensus::wal::recovery::verify(disk), &["snapshot"], &[])
        .losses(&["wal.disk_forgotten"])
        .starts_without_files()
        .remedy(REPLICA),
    Store::of("bookie").starts_without_files().remedy(REPLICA),
    Store::of("dss_store")
        .check(
            |_, disk| dss::store::verify(disk),
            &[],
            &["objects.damaged", "objects.file_damaged", "objects.unreadable"],
        )
        .starts_without_files()
        .remedy(
            "find the snapshots with `snapshot verify`, and put newer ones, as a graph's hosts do by themselves; \
             or replace its disk with `cluster replace`",
        ),
    Store::of("territory")
        .check(|_, disk| territory::host::verify_spares(disk), &[], &[])
        .remedy("remove that file, which is only a copy of a snapshot"),
    Store::of("relay")
        .check(|_, disk| atproto::stream::store::verify(disk), &[], &[])
        .on_rollback(skip_numbers)
        .mapped(IDENTITIES, map),
    Store::of("mesh").check(|_, disk| atproto::stream::store::verify(disk), &[], &[]).mapped(IDENTITIES, map),
    Store::of("archive").check(verify_archive, &[], &["archive.lost", "archive.log_damaged"]).remedy(
        "copy a segment's file back from a backup, or remove a file archive.index1-*; otherwise run `cluster restore`",
    ),
    Store::of("rls").stateless(),
    Store::of("dss_controller").stateless(),
    Store::of("manager").stateless(),
    Store::of("egress").stateless(),
    Store::of("proxy").stateless(),
    Store::of("observer").stateless(),
    Store::of("shadow").stateless(),
    Store::of("team").stateless(),
];

#[allow(clippy::needless_pass_by_value, reason = "a store takes a function of this type")]
fn map(file: File) -> io::Result<Box<dyn Mapping>> {
    Ok(Box::new(Mapped::of_node(&file)?))
}

/// After a restore, a relay's numbers jump to the time. So a consumer's cursor never names another event.
fn skip_numbers(disk: &mut Disk<'_>, now: Wall) -> Result<(), Halt> {
    let file = disk.open(RESTORED_DRAFT, Open::Create)?;
    disk.truncate(file, 0)?;
    disk.append_all(file, &restore_record(now))?;
    disk.sync(file)?;
    disk.rename(RESTORED_DRAFT, RESTORED)?;
    Ok(disk.sync_dir(".")?)
}

/// Does what `archive verify` does.
fn verify_archive(folder: &Path, disk: &mut Disk<'_>) -> Result<(), Halt> {
    if !disk.list(".")?.iter().any(|name| name.starts_with("archive")) {
        return Ok(());
    }
    let verified = Folder::read_only(folder).and_then(|mut archive| {
        (0..archive.segments().len()).try_for_each(|index| archive.verify(index))?;
        archive.verify_deletions()
    });
    verified.map_err(|error| match error {
        Error::None(_) => Halt::new("archive.log is missing"),
        error => Halt::new(error.to_string()),
    })
}
