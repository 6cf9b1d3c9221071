//! Keeps a bookie's seals and trims in the names of empty files, while its disk has no byte left.
//!
//! Another program can use up the reserve. A log must still be sealed before it is read, and the journal's oldest file
//! can only go once the state in it is durable elsewhere. Empty files need no data block.
//!
//! `bookie.note-1-SALT-HEX` holds one [`Item`], in format 1. Notes are removed once the journal has their contents.

use super::store::Item;
use contract::{Disk, DiskError, Open, codec};
use log::Failure;
use std::collections::BTreeSet;
use std::fmt::Write;

const PREFIX: &str = "bookie.note-1-";

#[derive(Clone, Debug)]
pub(super) struct Notes {
    /// Each start uses new names, because the last sync of the old ones may have failed.
    salt: u64,
    paths: BTreeSet<String>,
}

impl Notes {
    pub(super) fn find(salt: u64, disk: &mut Disk<'_>) -> Result<Notes, Failure> {
        let mut paths = BTreeSet::from_iter(disk.list(".").map_err(Failure::Refused)?);
        paths.retain(|path| parse(path).is_some());
        Ok(Notes { salt, paths })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.paths.is_empty()
    }

    pub(super) fn items(&self) -> impl Iterator<Item = Item> + '_ {
        self.paths.iter().filter_map(|path| parse(path))
    }

    /// Makes `items` durable, then removes all other notes.
    pub(super) fn replace(&mut self, items: &[Item], disk: &mut Disk<'_>) -> Result<(), Failure> {
        let mut wanted = BTreeSet::new();
        for item in items {
            let path = name(self.salt, item)?;
            if !self.paths.contains(&path) {
                match disk.open(&path, Open::CreateNew) {
                    Ok(file) => disk.close(file),
                    Err(DiskError::Exists) => {}
                    Err(error) => return Err(Failure::Refused(error)),
                }
                self.paths.insert(path.clone());
            }
            wanted.insert(path);
        }
        disk.sync_dir(".").map_err(Failure::Unknown)?;
        self.keep_only(wanted, disk);
        Ok(())
    }

    pub(super) fn clear(&mut self, disk: &mut Disk<'_>) {
        self.keep_only(BTreeSet::new(), disk);
    }

    fn keep_only(&mut self, wanted: BTreeSet<String>, disk: &mut Disk<'_>) {
        for path in self.paths.difference(&wanted) {
            // If the removal fails, the next start repeats it.
            let _ = disk.unlink(path);
        }
        self.paths = wanted;
    }
}

fn name(salt: u64, item: &Item) -> Result<String, Failure> {
    assert!(item.place().is_none(), "records are only kept in the journal");
    let mut path = format!("{PREFIX}{salt:x}-");
    for byte in codec::encode(item).map_err(|_| Failure::TooLong)? {
        let _ = write!(path, "{byte:02x}");
    }
    Ok(path)
}

fn parse(path: &str) -> Option<Item> {
    let (_, hex) = path.strip_prefix(PREFIX)?.split_once('-')?;
    let mut bytes = Vec::new();
    for at in (0..hex.len()).step_by(2) {
        bytes.push(u8::from_str_radix(hex.get(at..at + 2)?, 16).ok()?);
    }
    codec::decode(&bytes).ok().filter(|item: &Item| item.place().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::LedgerId;
    use proptest::test_runner::{Config, RngSeed};

    proptest::proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]
        #[test]
        fn a_note_reads_back_and_other_names_do_no_harm(log: u32, epoch: u64, roll: u64, other in "[0-3fé-]{0,20}") {
            let item = Item::Sealed(LedgerId { log, epoch, roll });
            assert_eq!(parse(&name(roll, &item).unwrap()), Some(item));
            parse(&format!("{PREFIX}7-{other}"));
        }
    }
}
