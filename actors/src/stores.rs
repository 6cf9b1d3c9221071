//! How the files of each shipped role are verified, repaired and carried across a restore.

use crate::archive::real::folder::{Error, Folder};
use contract::{Disk, Halt};
use std::path::Path;
use stormproof_node::node::Store;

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
        .carry("records of its ledger that the backup lacks", edge::ledger::carry)
        .remedy(
            "restore a backup with `cluster restore`, which keeps the newer records; or give up the unreadable ones \
             with `skip_damage_at = LSN` under [settings.primary]",
        ),
    Store::of("boundary").carry("pieces of evidence that the backup lacks", outbound::boundary::carry),
    Store::of("purse").carry("changes of its budgets that the backup lacks", outbound::purse::carry),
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
    Store::of("relay").check(|_, disk| atproto::stream::store::verify(disk), &[], &[]),
    Store::of("mesh").check(|_, disk| atproto::stream::store::verify(disk), &[], &[]),
    Store::of("archive").check(verify_archive, &[], &["archive.lost", "archive.log_damaged"]).remedy(
        "copy a segment's file back from a backup, or remove a file archive.index1-*; otherwise run `cluster restore`",
    ),
];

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
