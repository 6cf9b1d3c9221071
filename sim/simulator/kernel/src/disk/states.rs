//! Enumerates every state that a crash may legally leave, to try all of them instead of drawing one.
//!
//! [`FileSystem::fates`] knows what a profile allows and asks a [`Chooser`]; the one here tries every
//! option in turn. **Bounds.** A write is torn in at most one place: at a sector boundary, with one side
//! lost, or in one sector of garbage. Several writes may each be torn, and lengths survive without data
//! where the profile allows it. Lost bytes read as the old contents or as zeros, never as another file's
//! data. A call is one change: a power loss can tear it, but the death of a process cannot split it.

use super::change::{Change, Pending};
use super::fates::{Chooser, Fate, Fates, Sector, Tear, sectors};
use super::image::{NEAR_PAGES, PAGE};
use super::linux::Ledger;
use super::{Body, FileSystem, Ino, Inode, ROOT};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use xxhash_rust::xxh3::Xxh3;

/// A time at which every sync that has begun is over.
const LATER: u64 = u64::MAX - 1;

/// Combinations beyond the limit are counted only up to this number: counting one takes about as long as trying it.
const COUNT_MAX: u64 = 1_000;

impl FileSystem {
    /// The disk after all processes have died: every change survives, and no handle is open.
    pub fn after_death(&self) -> FileSystem {
        let mut left = self.clone();
        left.close_all();
        left
    }

    /// The disk after a power loss with these fates. Nothing is pending and nothing is open.
    pub fn after_power_loss(&self, fates: &Fates) -> FileSystem {
        let mut left = self.clone();
        left.leave(self.crash_time(), fates);
        left.close_all();
        left
    }

    /// Calls `visit` with at most `limit` of the combinations of fates that the profile allows within the bounds
    /// above, in a fixed order, likely ones first. Returns how many more there are (counted up to a thousand).
    pub fn every_power_loss(&self, limit: usize, visit: &mut dyn FnMut(&Fates)) -> u64 {
        let mut every = EveryWay::default();
        let at = self.crash_time();
        let mut visited = 0;
        let mut omitted = 0;
        while omitted < COUNT_MAX {
            let fates = self.fates(at, &mut every);
            if visited < limit {
                visited += 1;
                visit(&fates);
            } else {
                omitted += 1;
            }
            if !every.advance() {
                break;
            }
        }
        omitted
    }

    /// Drops the undo data of all durable changes.
    pub fn settle_all(&mut self) {
        for inode in self.inodes.iter_mut().flatten() {
            inode.settle(LATER);
        }
    }

    /// When the newest change that is still pending took effect; 0 if there is none.
    /// On a Linux file system the latest sync counts too, because it may have committed changes of other files.
    pub fn latest_stamp(&self) -> u64 {
        let pending = self.pending().flat_map(|(_, pending)| pending);
        pending.map(|pending| pending.stamp).chain(self.linux_ledger().map(|it| it.last_sync)).max().unwrap_or(0)
    }

    /// A time at which every sync is over. Linux writes old changes back, so there it must be the earliest such time.
    fn crash_time(&self) -> u64 {
        if self.profile.linux().is_some() { self.latest_stamp() } else { LATER }
    }

    fn linux_ledger(&self) -> Option<&Ledger> {
        self.profile.linux().and(self.ledger.as_deref())
    }

    /// A hash of the visible state and the pending changes. Equal states have equal digests,
    /// whatever their inode numbers and the times of their changes.
    pub fn digest(&self) -> u128 {
        let orders: BTreeSet<u64> = self.pending().flat_map(|(_, pending)| pending).map(|it| it.order()).collect();
        let rank: BTreeMap<u64, u64> = orders.into_iter().zip(0..).collect();
        let mut digest = Digest { hash: Xxh3::new(), numbers: BTreeMap::from([(ROOT, 0)]), found: vec![ROOT] };
        let mut next = 0;
        while let Some(&ino) = digest.found.get(next) {
            next += 1;
            let Ok(inode) = self.inode(ino) else { continue };
            digest.inode(inode);
            for pending in &inode.pending {
                digest.number(rank[&pending.order()]);
                digest.change(pending.change());
                if let Some(ledger) = self.linux_ledger() {
                    digest.protection(ledger, ino, pending);
                }
            }
        }
        digest.hash.digest128()
    }

    fn close_all(&mut self) {
        for inode in self.inodes.iter_mut().flatten() {
            inode.handles = 0;
        }
        self.collect();
    }
}

/// Tries every combination of options, like an odometer with a wheel for each choice.
#[derive(Default)]
struct EveryWay {
    wheels: Vec<Wheel>,
    /// The wheel of the next choice.
    at: usize,
}

struct Wheel {
    taken: usize,
    ways: usize,
}

impl EveryWay {
    fn turn(&mut self, ways: usize) -> usize {
        if self.at == self.wheels.len() {
            self.wheels.push(Wheel { taken: 0, ways });
        }
        self.at += 1;
        self.wheels[self.at - 1].taken
    }

    /// Moves on to the next combination; `false` if there is none.
    fn advance(&mut self) -> bool {
        self.at = 0;
        while let Some(Wheel { taken, ways }) = self.wheels.pop() {
            if taken + 1 < ways {
                self.wheels.push(Wheel { taken: taken + 1, ways });
                return true;
            }
        }
        false
    }
}

impl Chooser for EveryWay {
    fn pick(&mut self, weights: &[u32]) -> usize {
        let open: Vec<usize> = (0..weights.len()).rev().filter(|way| weights[*way] > 0).collect();
        open[self.turn(open.len())]
    }

    fn manner(&mut self, weights: &[u32]) -> usize {
        weights.len() - 1
    }

    fn prefix(&mut self, len: usize) -> usize {
        len - self.turn(len + 1)
    }

    fn sectors(&mut self, count: usize, garbage: bool) -> Vec<Sector> {
        let ways = tears(count, garbage);
        ways[self.turn(ways.len())].clone()
    }

    fn tear(&mut self, offset: usize, len: usize) -> Tear {
        let mut ways: Vec<Tear> = Vec::new();
        for sectors in tears(sectors(offset, len).count(), true) {
            // If the last sector is there, so is the length.
            let open = sectors.last() == Some(&Sector::Lost);
            ways.push(Tear { grown_to: 0, sectors: sectors.clone() });
            if open {
                ways.push(Tear { grown_to: offset + len, sectors });
            }
        }
        let way = self.turn(ways.len());
        ways.swap_remove(way)
    }
}

/// The ways to tear a write of `count` sectors: all lost; all kept; everything after a
/// boundary lost, or everything before it; one sector garbage.
fn tears(count: usize, garbage: bool) -> Vec<Vec<Sector>> {
    let lost = |range: Range<usize>, fate| {
        let mut sectors = vec![Sector::Kept; count];
        sectors[range].fill(fate);
        sectors
    };
    let mut ways = vec![lost(0..0, Sector::Lost)];
    ways.extend((0..count).map(|boundary| lost(boundary..count, Sector::Lost)));
    ways.extend((1..count).map(|boundary| lost(0..boundary, Sector::Lost)));
    if garbage {
        ways.extend((0..count).map(|nth| lost(nth..nth + 1, Sector::Garbage(1))));
    }
    ways
}

/// The same fates in short form: a write that is not really torn counts as kept or dropped.
pub fn in_short(fates: &Fates) -> Fates {
    let short = |fate: &Fate| match fate {
        Fate::Torn(tear) => tear.clone().in_short(),
        other => other.clone(),
    };
    fates.iter().map(|(ino, fates)| (*ino, fates.iter().map(short).collect())).collect()
}

/// Hashes inodes by the order in which a walk from the root finds them, instead of by their numbers.
struct Digest {
    hash: Xxh3,
    numbers: BTreeMap<Ino, u64>,
    found: Vec<Ino>,
}

impl Digest {
    fn number(&mut self, number: u64) {
        self.hash.update(&number.to_le_bytes());
    }

    fn text(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.hash.update(bytes);
    }

    fn ino(&mut self, ino: Option<Ino>) {
        let number = match ino {
            None => u64::MAX,
            Some(ino) => {
                let next = self.numbers.len() as u64;
                let found = &mut self.found;
                *self.numbers.entry(ino).or_insert_with(|| {
                    found.push(ino);
                    next
                })
            }
        };
        self.number(number);
    }

    fn inode(&mut self, inode: &Inode) {
        match &inode.body {
            Body::File(image) => {
                self.number(0);
                self.text(&image.slice(0, NEAR_PAGES * PAGE));
                if image.len() > NEAR_PAGES * PAGE {
                    self.number(image.len() as u64);
                    for (number, page) in image.far_tail(0).into_iter().filter(|(_, page)| **page != [0; PAGE]) {
                        self.number(number as u64);
                        self.text(&*page);
                    }
                }
            }
            Body::Directory(entries) => {
                self.number(1 + entries.len() as u64);
                for (name, ino) in entries {
                    self.text(name.as_bytes());
                    self.ino(Some(*ino));
                }
            }
        }
        self.number(inode.pending.len() as u64);
    }

    /// Hashes what earlier syncs and renames mean for the fate of a change on a Linux file system.
    fn protection(&mut self, ledger: &Ledger, ino: Ino, pending: &Pending) {
        let order = pending.order();
        self.number(pending.is_durable(LATER).into());
        self.number(ledger.tree_log.has((order, ino), LATER).into());
        self.number(ledger.tree_log.may_have(order).into());
        self.number((pending.is_metadata() && order <= ledger.journal.reach(LATER)).into());
        self.number(ledger.replacements.range(order..).filter(|(_, (renamed, _))| *renamed == ino).count() as u64);
    }

    fn change(&mut self, change: &Change) {
        match change {
            Change::Write { offset, len, old, old_len } => {
                for number in [*offset, *len, *old_len] {
                    self.number(number as u64);
                }
                self.text(old);
            }
            Change::Resize { len, old_len, tail } => {
                for number in [*len, *old_len] {
                    self.number(number as u64);
                }
                self.text(tail);
            }
            Change::Attributes(_) => self.number(u64::MAX),
            Change::Entries(entries) => {
                for (name, before, now) in entries {
                    self.text(name.as_bytes());
                    self.ino(*before);
                    self.ino(*now);
                }
            }
        }
    }
}
